/** Plays and judges the history of a seed.  */
import { Effect, Random } from "effect"
import { randomUUID } from "node:crypto"
import * as NodeTransport from "../../src/NodeTransport.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { ofPulsar, ofTestBroker } from "../conformance/broker.ts"
import { prepareCrash, unloadWithoutAckSets } from "../support/forgetfulBroker.ts"
import { topicName } from "../support/memoryClient.ts"
import { runToEnd } from "../sweep/time.ts"
import { type History, historyOf, type Variant, variantOf } from "./history.ts"
import { explain, faultsOf, repeatsOf } from "./judge.ts"
import { longestMinutes, play } from "./play.ts"
import { Record } from "./record.ts"

export interface Verdict {
  /** The explanation of the faults, if there are any. */
  readonly faults: string | undefined
  /** Whether a key has ended on an older message. */
  readonly isStale: boolean
  readonly repeats: number
}

const verdictOf = (history: History, record: Record, noticeMillis: number): Verdict => {
  const faults = faultsOf(history, record, noticeMillis)
  return {
    faults: faults.length === 0 ? undefined : explain(history, record, faults),
    isStale: faults.some(({ text }) => text.startsWith("stale")),
    repeats: repeatsOf(record)
  }
}

export const checkOnTestBroker = async (seed: number, variant?: Variant) => {
  const history = historyOf(seed, { isReal: false, joinersWait: false }, variant)
  const record = new Record()
  const program = Effect.gen(function*() {
    const { ackSets } = history
    const serverVersion = ackSets === "stored" ? "Pulsar Server5.0.2" : undefined
    const broker = yield* TestBroker.make({ transport: "memory", batchIndexAcks: ackSets !== "ignored", serverVersion })
    const unload = async (part: string) =>
      ackSets === "forgotten" ? unloadWithoutAckSets(broker, part) : broker.unload(part)
    const crash = (pick: number) =>
      Effect.suspend(() =>
        Effect.delay(Effect.sync(prepareCrash(broker, topicName, ackSets !== "forgotten")), 100 * pick)
      )
    const refuseProducers = (topic: string) =>
      broker.on("PRODUCER", "always", TestBroker.replyError("NotAllowedError"), {
        where: ({ command }) => command.producer!.topic === topic
      })
    const stage = { ...ofTestBroker(broker), topic: topicName, refuseProducers, unload, crash }
    yield* Effect.provide(play(stage, history, record), TestBroker.layerTransport(broker))
  })
  const exit = await runToEnd(Random.withSeed(Effect.scoped(program), seed), longestMinutes)
  if (exit === undefined) record.faults.push("endless: a call never returns, or the client spins")
  // A Failover consumer hears of a takeover a second later.
  return verdictOf(history, record, history.type === "failover" ? 1500 : 500)
}

export const historyOnPulsar = (seed: number, version: string, crashes: boolean) => {
  const major = Number.parseInt(version)
  const limits = { isReal: true, joinersWait: major < 4, ackSets: major < 5 ? "forgotten" : "stored" } as const
  return historyOf(seed, limits, { ...variantOf(seed), crashAt: crashes ? 2500 : undefined })
}

/**
 * The broker needs transactions and batch index acknowledgement. Other histories share it, so a history has a crash only if it gets
 * `crash`, and then always at the same time.
 */
export const checkOnPulsar = async (
  seed: number,
  broker: { readonly serviceUrl: string; readonly adminUrl: string; readonly version: string },
  crash?: () => Promise<void>
) => {
  const history = historyOnPulsar(seed, broker.version, crash !== undefined)
  const record = new Record()
  const stage = {
    ...ofPulsar(broker.serviceUrl, broker.adminUrl),
    topic: `${topicName}-${seed}-${randomUUID()}`,
    crash: () => Effect.promise(crash!)
  }
  await Effect.runPromise(Effect.provide(play(stage, history, record), NodeTransport.layer))
  return verdictOf(history, record, 3000)
}

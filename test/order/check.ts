/** Plays and judges the history of a seed. */
import { Effect, Random } from "effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import { HttpClient } from "effect/http/HttpClient"
import { randomUUID } from "node:crypto"
import * as NodeTransport from "../../src/NodeTransport.ts"
import * as PulsarAdmin from "../../src/PulsarAdmin.ts"
import { memoryHttpClient } from "../../src/testing/internal/admin/http.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { ofPulsar, ofTestBroker } from "../conformance/broker.ts"
import { prepareCrash, unloadWithoutAckSets } from "../support/forgetfulBroker.ts"
import { topicName } from "../support/memoryClient.ts"
import { runToEnd } from "../sweep/time.ts"
import { expectationOf, type ExpectedFailure } from "./expectedFailures.ts"
import { explain } from "./explain.ts"
import { historyOf, inMemory } from "./history.ts"
import { faultsOf } from "./judge.ts"
import { type Facts, hasSucceeded } from "./judge/facts.ts"
import { longestMinutes, play } from "./play.ts"
import { Record } from "./record.ts"
import { topicsOf } from "./stage.ts"

export interface Verdict {
  /** The explanation of the faults that are not expected, if there are any. */
  readonly faults: string | undefined
  readonly expected: ReadonlySet<ExpectedFailure>
  /** How many successes were not their message's first. */
  readonly repeats: number
}

const verdictOf = (facts: Facts): Verdict => {
  const byExpectation = Map.groupBy(faultsOf(facts), (fault) => expectationOf(facts, fault))
  const unexpected = byExpectation.get(undefined)
  const succeeded = facts.record.attempts.filter(hasSucceeded).map(({ send }) => send)
  return {
    faults: unexpected && explain(facts, unexpected),
    expected: new Set([...byExpectation.keys()].filter((it) => it !== undefined)),
    repeats: succeeded.length - new Set(succeeded).size
  }
}

export const playOnTestBroker = async (seed: number): Promise<Facts> => {
  const history = historyOf(seed, inMemory)
  const record = new Record()
  const program = Effect.gen(function*() {
    const { ackSets } = history
    const serverVersion = ackSets === "stored" ? "Pulsar Server5.0.2" : undefined
    const broker = yield* TestBroker.make({ transport: "memory", batchIndexAcks: ackSets !== "ignored", serverVersion })
    const unload = async (part: string) =>
      ackSets === "forgotten" ? unloadWithoutAckSets(broker, part) : broker.unload(part)
    const crash = (pick: number) =>
      Effect.suspend(() => {
        const crashes = topicsOf(topicName, history.topics).map((it) =>
          prepareCrash(broker, it, ackSets !== "forgotten")
        )
        return Effect.delay(Effect.sync(() => crashes.forEach((crash) => crash())), 100 * pick)
      })
    const refuseProducers = (topic: string) =>
      broker.on("PRODUCER", "always", TestBroker.replyError("NotAllowedError"), {
        where: ({ command }) => command.producer!.topic === topic
      })
    const admin = yield* PulsarAdmin.make({ adminUrl: "http://localhost", maxRetries: 0 }).pipe(
      Effect.provideService(HttpClient, memoryHttpClient(broker.broker))
    )
    const stage = { ...ofTestBroker(broker), topic: topicName, admin, refuseProducers, unload, crash }
    yield* Effect.provide(play(stage, history, record), TestBroker.layerTransport(broker))
  })
  const exit = await runToEnd(Random.withSeed(Effect.scoped(program), seed), longestMinutes)
  if (exit === undefined) record.faults.push("endless: a call never returns, or the client spins")
  return { history, record, noticeMillis: 100 }
}

export const checkOnTestBroker = async (seed: number) => verdictOf(await playOnTestBroker(seed))

export const historyOnPulsar = (seed: number, version: string, crashes: boolean) => {
  const major = Number.parseInt(version)
  const ackSets = major < 5 ? "forgotten" : "stored"
  return historyOf(seed, { isReal: true, handsOverInOrder: major >= 4, ackSets, crashAt: crashes ? 2500 : undefined })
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
  const program = Effect.gen(function*() {
    const stage = {
      ...ofPulsar(broker.serviceUrl, broker.adminUrl),
      topic: `${topicName}-${seed}-${randomUUID()}`,
      admin: yield* PulsarAdmin.make({ adminUrl: broker.adminUrl, maxRetries: 0 }),
      crash: () => Effect.promise(crash!)
    }
    const onEndless = Effect.sync(() => record.faults.push("endless: a call never returns"))
    yield* Effect.timeoutOrElse(play(stage, history, record), { duration: "8 minutes", orElse: () => onEndless })
  })
  await Effect.runPromise(Effect.provide(program, [NodeTransport.layer, FetchHttpClient.layer]))
  return verdictOf({ history, record, noticeMillis: 3000 })
}

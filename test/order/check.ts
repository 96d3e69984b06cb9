/** Plays and judges the history of a seed. The result is the explanation of its faults, or undefined. */
import { Effect, Random } from "effect"
import { randomUUID } from "node:crypto"
import * as NodeTransport from "../../src/NodeTransport.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { ofPulsar, ofTestBroker } from "../conformance/broker.ts"
import { topicName } from "../support/memoryClient.ts"
import { runToEnd } from "../sweep/time.ts"
import { type History, historyOf, type Variant } from "./history.ts"
import { explain, faultsOf } from "./judge.ts"
import { longestMinutes, play } from "./play.ts"
import { Record } from "./record.ts"

const verdictOf = (history: History, record: Record, noticeMillis: number) => {
  const faults = faultsOf(history, record, noticeMillis)
  return faults.length === 0 ? undefined : explain(history, record, faults)
}

export const checkOnTestBroker = async (seed: number, variant?: Variant) => {
  const history = historyOf(seed, { isReal: false, joinersWait: false }, variant)
  const record = new Record()
  const program = Effect.gen(function*() {
    const broker = yield* TestBroker.make({ transport: "memory", batchIndexAcks: true })
    const refuseProducers = (topic: string) =>
      broker.on("PRODUCER", "always", TestBroker.replyError("NotAllowedError"), {
        where: ({ command }) => command.producer!.topic === topic
      })
    const stage = { ...ofTestBroker(broker), topic: topicName, refuseProducers }
    yield* Effect.provide(play(stage, history, record), TestBroker.layerTransport(broker))
  })
  const exit = await runToEnd(Random.withSeed(Effect.scoped(program), seed), longestMinutes)
  if (exit === undefined) record.faults.push("endless: a call never returns, or the client spins")
  // A Failover consumer hears of a takeover a second later.
  return verdictOf(history, record, history.type === "failover" ? 1500 : 500)
}

/** The broker needs transactions and batch index acknowledgement. */
export const checkOnPulsar = async (
  seed: number,
  broker: { readonly serviceUrl: string; readonly adminUrl: string; readonly version: string }
) => {
  const history = historyOf(seed, { isReal: true, joinersWait: Number.parseInt(broker.version) < 4 })
  const record = new Record()
  const stage = { ...ofPulsar(broker.serviceUrl, broker.adminUrl), topic: `${topicName}-${seed}-${randomUUID()}` }
  await Effect.runPromise(Effect.provide(play(stage, history, record), NodeTransport.layer))
  return verdictOf(history, record, 3000)
}

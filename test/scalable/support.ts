/**
 * What the suites of scalable topics share.
 */
import { assert } from "@effect/vitest"
import { Effect, type Scope } from "effect"
import { randomUUID } from "node:crypto"
import { Codec, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { testOn } from "../conformance/support.ts"
import { eventually } from "../support/eventually.ts"
import { keepingNamespace, type ScalableBroker } from "./broker.ts"

export type Suite = (title: string, getBroker: () => ScalableBroker) => void

type Body = (broker: ScalableBroker) => Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>

export const runsSlowTests = process.env["SCALABLE"] === "all"

/** `slow` is for a test that waits for a real broker's timers, or runs for long. Only `npm run verify -- scalable` runs those. */
export const testsOn = (getBroker: () => ScalableBroker) => {
  const within = (millis: number) => (title: string, body: Body, options?: Omit<PulsarClient.Options, "serviceUrl">) =>
    testOn(getBroker, millis)(title, () => body(getBroker()), options)
  return { test: within(90_000), slow: runsSlowTests ? within(1_200_000) : () => {} }
}

export const scalableName = (namespace = keepingNamespace) => `topic://${namespace}/t-${randomUUID()}`

/** Creates a topic of texts. */
export const scalableTopic = (broker: ScalableBroker, segments = 1, namespace?: string) =>
  Effect.promise(async () => {
    const topic = Topic.make(scalableName(namespace), { codec: Codec.string })
    await broker.createScalable(topic.name, segments)
    return topic
  })

/** Waits until only so many segments are left. */
export const untilPruned = (broker: ScalableBroker, topic: string, left: number) =>
  eventually("pruned", () => broker.prune(topic).then(() => broker.segments(topic)), (it) => it.length === left, 130)

/** The values `KEY:N` from `from` on, which go round some keys. */
export const keyed = (count: number, keys = 20, from = 0): ReadonlyArray<string> =>
  Array.from({ length: count }, (_, i) => `key${(from + i) % keys}:${from + i}`)

export const byKey = (value: string) => ({ key: value.split(":")[0] })

/** Each message once, and each key's messages in the order of their sending. */
export const assertWhole = (received: ReadonlyArray<string>, sent: ReadonlyArray<string>): void => {
  const grouped = (values: ReadonlyArray<string>) => ({ ...Object.groupBy(values, (value) => byKey(value).key) })
  assert.strictEqual(received.length, sent.length, "the number of messages")
  assert.deepStrictEqual(grouped(received), grouped(sent))
}

/** Sends keyed values in four parts, while a topic of one segment splits, merges and is rebucketed. */
export const sendAcrossChanges = Effect.fnUntraced(
  function*(broker: ScalableBroker, topic: Topic.Topic<string>, count: number) {
    const producer = yield* Producer.make({ topic, compression: "lz4" })
    const sent = keyed(count)
    const changes = [
      () => broker.split(topic.name, 0),
      () => broker.merge(topic.name, 1, 2),
      () => broker.rebucket(topic.name, 3, 8)
    ]
    const send = (i: number) => producer.sendAll(sent.slice(i * count / 4, (i + 1) * count / 4), byKey)
    yield* send(0)
    for (const [i, change] of changes.entries()) {
      yield* Effect.all([Effect.promise(change), send(i + 1)], { concurrency: 2 })
    }
    return sent
  },
  Effect.scoped
)

/** Makes the client lose its connection to the topic's broker. */
export const cutConnection = Effect.fnUntraced(function*(topic: string) {
  const { lookup, pool } = (yield* PulsarClient.PulsarClient).internals
  const connection = yield* pool.get(yield* lookup.broker(topic))
  connection.lookupRejected(1, Infinity)
}, Effect.scoped)

/** The non-durable cursor that a real broker keeps through a seek. */
import { assert, it } from "@effect/vitest"
import { Effect, Struct } from "effect"
import { describe, inject } from "vitest"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Reader, Topic } from "../../../../src/index.ts"
import { topicName } from "../../../conformance/support.ts"
import { admin } from "../../../pulsar/admin.ts"
import { tap } from "../../../Transaction/tap.ts"
import { numbered } from "../../../Warnings/support.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("the cursor of a seek", () => {
  if ("missing" in given) return
  const ask = admin(given.adminUrl)

  it.live("is not moved by a read that was in flight", () =>
    Effect.gen(function*() {
      const topic = Topic.make(topicName(), { codec: Codec.string })
      const values = numbered(10)
      yield* Effect.promise(() => ask.createSubscription(topic.name, "keeper", "earliest"))
      // Many small ledgers make the read for the first seek outlast the second.
      for (const value of values) {
        yield* Effect.scoped(Effect.flatMap(Producer.make({ topic }), (producer) => producer.send(value)))
        yield* Effect.promise(() => ask.unload(topic.name))
      }
      const read = Effect.gen(function*() {
        const reader = yield* Reader.make({ topic, start: "latest" })
        yield* Effect.replicateEffect(reader.seek("earliest"), 2)
        for (const value of values) assert.strictEqual((yield* reader.readNext).value, value)
      })
      yield* Effect.replicateEffect(Effect.scoped(read), 5)
      for (const [i, type] of (["shared", "keyShared", "failover", "shared", "keyShared"] as const).entries()) {
        const consumer = yield* Consumer.make({ topic, subscription: `s${i}`, type, durable: false })
        yield* Effect.replicateEffect(consumer.seek("earliest"), 2)
        for (const value of values) assert.strictEqual((yield* consumer.receive).value, value)
      }
    }).pipe(Effect.provide(PulsarClient.layer({ serviceUrl: given.serviceUrl })), Effect.provide(NodeTransport.layer)))

  const kinds = ["reader", "exclusive", "failover", "shared", "keyShared"] as const
  const firsts = { "earliest": "m0", "an id": "m1", "latest": "new" }
  const starts = kinds.flatMap((kind) => Struct.keys(firsts).map((start) => ({ kind, start })))
  for (const { kind, start } of starts) {
    it.live(`doesn't place the next ${kind} of that name that starts at ${start}, after a close during the seek`, () =>
      Effect.gen(function*() {
        const { client, onEach } = yield* tap(given.serviceUrl)
        const use = Effect.provideService(PulsarClient.PulsarClient, client)
        const options = { topic: Topic.make(topicName(), { codec: Codec.string }), subscription: "named" }
        yield* Effect.promise(() => ask.createSubscription(options.topic.name, "keeper", "earliest"))
        const producer = yield* use(Producer.make({ topic: options.topic, batching: false }))
        yield* producer.sendAll(numbered(3))
        const firstId = yield* Effect.scoped(Effect.gen(function*() {
          const reader = yield* use(Reader.make({ ...options, start: "earliest" }))
          const [first, second] = [yield* reader.readNext, yield* reader.readNext]
          const resubscribes = Effect.callback<void>((resume) => void onEach("SUBSCRIBE", () => resume(Effect.void)))
          yield* Effect.raceFirst(resubscribes, reader.seek(second.messageId))
          return first.messageId
        }))
        onEach("SUBSCRIBE", (forward) => forward())
        const position = start === "an id" ? { startAfter: firstId } : { initialPosition: start }
        const next = kind === "reader"
          ? (yield* use(Reader.make({ ...options, start: position.startAfter ?? position.initialPosition }))).readNext
          : (yield* use(Consumer.make({ ...options, ...position, type: kind, durable: false }))).receive
        yield* producer.send("new")
        assert.strictEqual((yield* next).value, firsts[start])
      }))
  }
})

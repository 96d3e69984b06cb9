/** The non-durable cursor that a real broker keeps through a seek. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { describe, inject } from "vitest"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Reader, Topic } from "../../src/index.ts"
import { topicName } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"
import { tap } from "../Transaction/tap.ts"
import { numbered } from "../Warnings/support.ts"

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
    }).pipe(Effect.provide(PulsarClient.layer({ serviceUrl: given.serviceUrl })), Effect.provide(NodeTransport.layer)))

  for (const kind of ["reader", "consumer"]) {
    it.live(`doesn't place the next ${kind} of that name, after a close during the seek`, () =>
      Effect.gen(function*() {
        const { client, onEach } = yield* tap(given.serviceUrl)
        const use = Effect.provideService(PulsarClient.PulsarClient, client)
        const options = { topic: Topic.make(topicName(), { codec: Codec.string }), subscription: "named" }
        yield* Effect.promise(() => ask.createSubscription(options.topic.name, "keeper", "earliest"))
        const producer = yield* use(Producer.make({ topic: options.topic, batching: false }))
        yield* producer.sendAll(numbered(3))
        const openReader = use(Reader.make({ ...options, start: "earliest" }))
        yield* Effect.scoped(Effect.gen(function*() {
          const reader = yield* openReader
          const { messageId } = yield* reader.readNext
          const resubscribes = Effect.callback<void>((resume) => void onEach("SUBSCRIBE", () => resume(Effect.void)))
          yield* Effect.raceFirst(resubscribes, reader.seek(messageId))
        }))
        onEach("SUBSCRIBE", (forward) => forward())
        const openConsumer = Consumer.make({
          ...options,
          type: "exclusive",
          durable: false,
          initialPosition: "earliest"
        })
        const first = kind === "reader"
          ? yield* (yield* openReader).readNext
          : yield* (yield* use(openConsumer)).receive
        assert.strictEqual(first.value, "m0")
      }))
  }
})

/** A seek on a real broker that is still reading for the last one. Many small ledgers make that read outlast the seek. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { describe, inject } from "vitest"
import { Codec, NodeTransport, Producer, PulsarClient, Reader, Topic } from "../../src/index.ts"
import { topicName } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"
import { numbered } from "../Warnings/support.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a read in flight during a seek", () => {
  if ("missing" in given) return
  const ask = admin(given.adminUrl)

  it.live("makes a reader skip nothing", () =>
    Effect.gen(function*() {
      const topic = Topic.make(topicName(), { codec: Codec.string })
      const values = numbered(10)
      yield* Effect.promise(() => ask.createSubscription(topic.name, "keeper", "earliest"))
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
})

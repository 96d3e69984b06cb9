/**
 * A table view of a topic that a real broker has compacted.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Stream } from "effect"
import { randomUUID } from "node:crypto"
import { inject } from "vitest"
import { Codec, NodeTransport, Producer, PulsarClient, Reader, TableView, Topic } from "../src/index.ts"
import { admin } from "./pulsar/admin.ts"
import { eventually } from "./support/eventually.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a table view on a real broker", () => {
  if ("missing" in given) return
  const { adminUrl, serviceUrl } = given
  const api = admin(adminUrl)
  const client = PulsarClient.layer({ serviceUrl }).pipe(Layer.provide(NodeTransport.layer))

  it.live("a table view has the compacted values and all later ones", () =>
    Effect.gen(function*() {
      const topic = Topic.make(`persistent://public/default/table-${randomUUID()}`, {
        codec: Codec.nullable(Codec.string)
      })
      const producer = yield* Producer.make({ topic, batching: { mixKeys: true } })
      const keys = Array.from({ length: 100 }, (_, i) => `key-${i}`)
      for (const round of ["old", "new"]) yield* producer.sendAll(keys.map(() => round), (_, i) => ({ key: keys[i] }))
      yield* producer.send(null, { key: "key-0" })
      yield* Effect.promise(() => api.compact(topic.name))
      yield* producer.send("newest", { key: "key-1" })

      const reader = yield* Reader.make({ topic, start: "earliest", readCompacted: true })
      const left = yield* Stream.runCollect(reader.messagesToEnd)
      assert.strictEqual(left.length, 100)

      const view: TableView.TableView<string> = yield* TableView.make({ topic })
      const expected = new Map(keys.slice(1).map((key) => [key, key === "key-1" ? "newest" : "new"]))
      assert.deepStrictEqual(new Map([...yield* view.entries].sort()), new Map([...expected].sort()))
      yield* producer.send("back", { key: "key-0" })
      yield* eventually("the next value", () => Effect.runPromise(view.get("key-0")), (value) => value === "back")
    }).pipe(Effect.scoped, Effect.provide(client)), 60_000)
})

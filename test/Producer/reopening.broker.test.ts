/** A producer that opens again, after its connection has broken at the client's end. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Layer, Stream } from "effect"
import { inject } from "vitest"
import { NodeTransport, Producer, PulsarClient, Reader } from "../../src/index.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { textTopic } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"
import { type Relay, scopedProxy, transportThrough } from "../support/proxy.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a producer that reconnects", () => {
  if ("missing" in given) return
  const { adminUrl, serviceUrl } = given
  const ask = admin(adminUrl)
  const direct = Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer)
  const through = Effect.fnUntraced(function*(relay?: Relay) {
    const proxy = yield* scopedProxy(serviceUrl, relay)
    const layer = Layer.provide(PulsarClient.layer({ serviceUrl }), transportThrough(proxy))
    return { proxy, client: yield* Layer.build(layer) }
  })

  it.live("goes on if its topic is unloaded while the broker checks the old connection", () =>
    Effect.gen(function*() {
      const topic = textTopic()
      const checked = Promise.withResolvers<void>()
      const breaks: Array<() => void> = []
      const { client } = yield* through((near, dial) => {
        const far = dial()
        near.pipe(far, { end: false }).pipe(near)
        breaks.push(() => {
          far.unpipe()
          near.destroy()
          // The broker's ping is the start of its check.
          far.once("data", () => checked.resolve()).resume()
        })
      })
      const producer = yield* Effect.provide(Producer.make({ topic, sendTimeout: "20 seconds" }), client)
      yield* producer.send("before")
      for (const cut of breaks.splice(0)) cut()
      yield* Effect.promise(() => checked.promise)
      yield* Effect.promise(() => ask.unload(topic.name))
      assert.strictEqual((yield* producer.send("after"))._tag, "MessageId")
    }), 60_000)

  it.live(
    "reports no success for a sequence id that another producer of its name has used meanwhile",
    () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const { client, proxy } = yield* through()
        const producer = yield* Effect.provide(Producer.make({ topic, name: "p" }), client)
        const reader = yield* Reader.make({ topic, start: "earliest" })
        yield* Effect.promise(() => ofPulsar(serviceUrl, adminUrl).deduplicate(topic.name))
        yield* producer.send("first")
        yield* Effect.promise(() => proxy.set("hanging up"))
        yield* Stream.runHead(Stream.filter(producer.connection.changes, ({ _tag }) => _tag === "Reconnecting"))
        const waiting = yield* Effect.forkChild(Effect.flip(producer.send("waiting")))
        const other = Effect.flatMap(Producer.make({ topic, name: "p" }), (it) => it.send("other"))
        yield* Effect.retry(Effect.scoped(other), { while: ({ reason }) => reason._tag === "BusyError" })
        yield* Effect.promise(() => proxy.set("open"))
        assert.include((yield* Fiber.join(waiting)).message, "send the message again")
        yield* producer.send("again")
        const values = (yield* Stream.runCollect(reader.messagesToEnd)).map(({ value }) => value)
        assert.deepStrictEqual(values, ["first", "other", "again"])
      }).pipe(Effect.provide(direct)),
    60_000
  )
})

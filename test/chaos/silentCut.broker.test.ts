/**
 * A network that swallows everything for longer than the operation timeout, in front of a real broker.
 */
import { assert, it } from "@effect/vitest"
import { Effect, Layer, Stream } from "effect"
import { describe, inject } from "vitest"
import { Consumer, NodeTransport, Producer, PulsarClient } from "../../src/index.ts"
import { receiveN, textTopic } from "../conformance/support.ts"
import { ChaosProxy } from "./Proxy.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a connection that is cut silently", () => {
  if ("missing" in given) return
  it.live("500 messages that are acknowledged during the cut are not redelivered", () =>
    Effect.gen(function*() {
      const proxy = yield* Effect.acquireRelease(
        Effect.promise(() => ChaosProxy.start(Number(new URL(given.serviceUrl).port))),
        (proxy) => Effect.promise(() => proxy.stop())
      )
      const client = PulsarClient.layer({
        serviceUrl: proxy.serviceUrl,
        keepAliveInterval: "3 seconds",
        operationTimeout: "2 seconds"
      })
      yield* Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Effect.retry(Consumer.make({ topic, subscription: "s" }), { times: 10 })
        const producer = yield* Effect.retry(Producer.make({ topic, batching: false }), { times: 10 })
        yield* producer.sendAll(Array.from({ length: 500 }, () => "before"))
        const messages = yield* receiveN(consumer, 500)
        proxy.inflict({ _tag: "SilentCut", at: 0, forMillis: 6000 })
        yield* consumer.ackAll(messages)
        yield* Stream.runDrain(Stream.takeUntil(consumer.connection.changes, ({ _tag }) => _tag === "Reconnecting"))
        yield* producer.send("after")
        assert.strictEqual((yield* consumer.receive).value, "after")
      }).pipe(Effect.scoped, Effect.provide(Layer.provide(client, NodeTransport.layer)))
    }))
})

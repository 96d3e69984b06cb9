import { assert, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Producer, PulsarAdmin, Reader, Topic } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"

it.effect("a reader goes back when the broker skips its backlog right after a subscribe", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    const topic = Topic.make("skipped", { codec: Codec.string })
    yield* (yield* Producer.make({ topic, batching: false })).sendAll(["a", "b", "c"])
    const reader = yield* Reader.make({ topic, start: "earliest" })
    assert.strictEqual((yield* reader.readNext).value, "a")
    broker.on("GET_LAST_MESSAGE_ID", 1, TestBroker.delay("2 seconds"))
    broker.unload(topic.name)
    yield* TestClock.adjust("1 second")
    yield* (yield* PulsarAdmin.PulsarAdmin).subscriptions.skipAll(topic.name, reader.subscription)
    yield* TestClock.adjust("5 seconds")
    assert.deepStrictEqual((yield* Stream.runCollect(reader.messagesToEnd)).map(({ value }) => value), ["b", "c"])
  }).pipe(Effect.provide(TestBroker.layer())), 10_000)

import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { Codec, Producer, Reader, Topic } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"

const topic = Topic.make("non-persistent://public/default/t", { codec: Codec.string })

it.effect("a reader from a time subscribes only once to a non-persistent topic", () =>
  Effect.gen(function*() {
    const reader = yield* Reader.make({ topic, start: new Date(0) })
    yield* (yield* Producer.make({ topic })).send("a")
    assert.strictEqual((yield* reader.readNext).value, "a")
    assert.lengthOf(yield* (yield* TestBroker.TestBroker).received("SUBSCRIBE"), 1)
  }).pipe(Effect.scoped, Effect.provide(TestBroker.layer())))

it.effect("a seek keeps the subscription of a non-persistent topic, which a broker could delete after a resubscribe", () =>
  Effect.gen(function*() {
    const reader = yield* Reader.make({ topic, start: "latest" })
    const producer = yield* Producer.make({ topic })
    yield* producer.send("old")
    yield* reader.seek("earliest")
    yield* producer.send("new")
    assert.strictEqual((yield* reader.readNext).value, "new")
    assert.lengthOf(yield* (yield* TestBroker.TestBroker).received("SUBSCRIBE"), 1)
  }).pipe(Effect.scoped, Effect.provide(TestBroker.layer())))

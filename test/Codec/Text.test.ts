/**
 * A producer encodes text in its own way. Nobody may see a difference.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"

const texts = ["", "plain", "\ufeffGrüße 🙂", "half \ud83d pair", "\0", "é".repeat(100_000)]
const codecs: Record<string, Codec.Codec<string>> = {
  string: Codec.string,
  json: Codec.json(Schema.String),
  "a copy with its own encode": { ...Codec.string, encode: (text) => Codec.string.encode(text.toUpperCase()) }
}

describe.each(Object.entries(codecs))("text encoded by %s", (_, codec) => {
  it.live.each([{}, false as const])(
    "the sent payload equals the result of encode, with batching %j",
    (batching) =>
      Effect.gen(function*() {
        const topic = Topic.make("t", { codec })
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* (yield* Producer.make({ topic, batching })).sendAll(texts)
        for (const text of texts) assert.deepStrictEqual((yield* consumer.receive).payload, yield* codec.encode(text))
      }).pipe(Effect.provide(TestBroker.layer()))
  )

  it.effect("a direct caller of encode gets a buffer of its own", () =>
    Effect.map(codec.encode("plain"), (bytes) => assert.strictEqual(bytes!.buffer.byteLength, bytes!.length)))
})

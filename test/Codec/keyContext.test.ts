/** The key of a separated pair is encoded with the same services as its value. */
import { assert, it } from "@effect/vitest"
import { Context, Effect, Stream } from "effect"
import * as CodecRun from "../../src/Codec/codecRun.ts"
import { Codec, type Producer, Topic } from "../../src/index.ts"
import { start } from "../support/producing.ts"

const Tenant = Context.Reference("test/keyContext/Tenant", { defaultValue: () => "default" })
const part = { ...Codec.string, encode: () => Effect.map(Tenant, (name) => Buffer.from(name)) }
const codec = Codec.keyValue(part, part, { encoding: "separated" })
const pair: Codec.KeyValue<string, string> = { key: "", value: "" }

const ways = {
  send: ({ send }: Producer.Producer<typeof pair>) => Effect.asVoid(send(pair)),
  sendAll: ({ sendAll }: Producer.Producer<typeof pair>) => Effect.asVoid(sendAll([pair])),
  sink: ({ sink }: Producer.Producer<typeof pair>) => Stream.run(Stream.make(pair), sink)
}

it.effect.each(["send", "sendAll", "sink"] as const)(
  "with %s, a key gets the sender's Reference, or else that of the producer's creation",
  (way) =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const making = producer({ topic: Topic.make("t", { codec }), batching: false })
      const send = ways[way](yield* Effect.provideService(making, Tenant, "maker"))
      yield* Effect.provideService(send, Tenant, "sender")
      yield* send
      assert.deepStrictEqual(
        broker.entries("t").map(({ metadata, payload }) => `${atob(metadata.partitionKey)} ${Buffer.from(payload)}`),
        ["sender sender", "maker maker"]
      )
    })
)

it.effect("the outbox's key encoder has the caller's Reference too", () =>
  Effect.gen(function*() {
    const encodeKey = CodecRun.keyEncoder(codec, Context.empty())!
    const key = yield* Effect.provideService(Effect.sync(() => encodeKey(pair)), Tenant, "sender")
    assert.strictEqual(Buffer.from(key as Uint8Array).toString(), "sender")
  }))

/**
 * Plain JavaScript can give a constructor anything, and a codec can throw. The error names the argument or the cause.
 */
import { assert, describe, it } from "@effect/vitest"
import { Context, Effect, Schema, SchemaGetter } from "effect"
import { vi } from "vitest"
import * as ClaimCheck from "../../src/ClaimCheck.ts"
import * as Codec from "../../src/Codec.ts"
import * as CodecRun from "../../src/Codec/codecRun.ts"
import * as PulsarError from "../../src/PulsarError.ts"
import * as Topic from "../../src/Topic.ts"
import { decode, encode } from "./golden.ts"

/** The parts of a zod schema that a constructor could look at. */
const zod = { "~standard": { vendor: "zod", version: 1 }, type: "object", encode: String, decode: String }
const [C, T]: Array<any> = [Codec, Topic]

describe("a wrong argument", () => {
  it.each<[() => unknown, string]>([
    [() => T.make("t"), "codec is missing"],
    [() => T.make("t", { codec: zod }), "codec is a schema of another library"],
    [() => T.make("t", { codec: Schema.String }), "codec is an Effect Schema"],
    [() => T.make("t", { codec: Codec.json }), "codec is a function"],
    [() => T.matching("t.*"), "codec is missing"],
    [() => T.matching("t.*", { codec: "string" }), "codec is a string"],
    [() => C.json(), "schema is missing"],
    [() => C.json(zod), "schema is a schema of another library; it must be an Effect Schema"],
    [() => C.json({ id: Schema.String }, { definition: false }), "schema is another object"],
    [() => C.avro(), "schema is missing"],
    [() => C.avro(zod), "schema is a schema of another library"],
    [() => C.make(), "options argument is missing"],
    [() => C.make({ contentType: "text/csv" }), "the functions encode and decode"],
    [() => C.make({ ...Codec.string, contentType: 1 }), "contentType is a number"],
    [() => C.keyValue(zod, Codec.string), "key codec is a schema of another library"],
    [() => C.keyValue(Codec.string), "value codec is missing"],
    [() => C.nullable(zod), "codec is a schema of another library"],
    [() => C.withoutSchema(), "codec is missing"],
    [() => C.encoded(Schema.String), "codec is an Effect Schema"],
    [() => ClaimCheck.wrap(zod as never), "ClaimCheck.wrap: the codec is a schema of another library"],
    [() => ClaimCheck.wrap(undefined as never), "the codec is missing"]
  ])("is named: %s", (call, problem) => {
    assert.throws(call, PulsarError.PulsarError, problem)
  })
})

describe("a partial argument", () => {
  it("Codec.make needs no content type", () => {
    const codec = Codec.make({ encode: Codec.string.encode, decode: Codec.string.decode })
    assert.strictEqual(decode(codec, encode(codec, "a")), "a")
    assert.strictEqual(codec.contentType, "application/octet-stream")
  })

  it("a codec that only reads makes a topic", () => {
    const parts = { contentType: "text/plain", decode: Codec.string.decode }
    for (const codec of [parts, C.make(parts)]) assert.strictEqual(T.make("t", { codec }).codec, codec)
  })

  it("a topic without a codec is refused", () => {
    assert.throws(() => T.make("t", Codec.string), "Topic.make: the option codec is missing")
  })
})

describe("a codec that throws", () => {
  const expired = new RangeError("card expired")
  const raise = (): never => {
    throw expired
  }
  const Throwing = Schema.Struct({
    card: Schema.String.pipe(
      Schema.decodeTo(Schema.String, { decode: SchemaGetter.transform(raise), encode: SchemaGetter.transform(raise) })
    )
  })
  const failing = (run: () => Effect.Effect<never, unknown>): Codec.Codec<any> =>
    C.make({ ...Codec.bytes, encode: run, decode: run })
  const bytes = Buffer.from(`{"card":"1"}`)

  it.effect.each<[string, Codec.Codec<any>]>([
    ["in Effect.try", failing(() => Effect.try(raise))],
    ["in Effect.tryPromise", failing(() => Effect.tryPromise(async () => raise()))],
    ["in Effect.try, as a defect", failing(() => Effect.orDie(Effect.try(raise)))],
    ["outside an effect", failing(raise)],
    ["in a transformation of its schema", Codec.json(Throwing)]
  ])("%s gives typed errors with the cause's name and message", ([, codec]) =>
    Effect.gen(function*() {
      const encode = CodecRun.encoder(codec, Context.empty(), (reason) => PulsarError.make("send", reason))
      const errors = [
        (yield* Effect.flip(encode({ card: "1" }, undefined))).reason,
        yield* Effect.flip(CodecRun.decoder(codec, Context.empty())(bytes, {}))
      ]
      assert.deepStrictEqual(errors.map(({ _tag }) => _tag), ["EncodeError", "DecodeError"])
      for (const { cause, message } of errors) {
        assert.include(message, "RangeError: card expired")
        assert.strictEqual(cause, expired)
      }
    }))

  const rejecting = [async () => raise(), () => Promise.reject(expired)].map((run) => failing(run as never))

  it.effect.each<[string, Codec.Codec<any>]>([
    ["as an async function", rejecting[0]],
    ["in a promise", rejecting[1]],
    ["in a promise for a part of a pair", Codec.keyValue(rejecting[1], rejecting[1])],
    ["in a promise inside a claim check", ClaimCheck.wrap(rejecting[1])],
    ["as an async function inside another codec", {
      ...Codec.bytes,
      encode: (value) => Effect.suspend(() => rejecting[0].encode(value)),
      decode: (bytes) => Effect.suspend(() => rejecting[0].decode(bytes))
    }]
  ])("%s leaves no unhandled rejection, and the errors name Effect.tryPromise", ([, codec]) =>
    Effect.gen(function*() {
      const onUnhandled = vi.fn()
      process.on("unhandledRejection", onUnhandled)
      yield* Effect.addFinalizer(() => Effect.sync(() => process.off("unhandledRejection", onUnhandled)))
      const encode = CodecRun.encoder(codec, Context.empty(), (reason) => PulsarError.make("send", reason))
      const errors = [
        (yield* Effect.flip(encode({ key: 1, value: 1 }, undefined))).reason,
        yield* Effect.flip(CodecRun.decoder(codec, Context.empty())(new Uint8Array(8), {}))
      ]
      yield* Effect.promise(() => new Promise(setImmediate))
      assert.lengthOf(onUnhandled.mock.calls, 0)
      for (const { message } of errors) assert.include(message, "Effect.tryPromise")
    }))

  it("in Effect.try for a key gives an EncodeError", () => {
    const codec = C.make({ ...Codec.bytes, encodeKey: () => Effect.try(raise) })
    const error = CodecRun.keyEncoder(codec, Context.empty())!(bytes)
    assert.instanceOf(error, PulsarError.EncodeError)
    assert.include(error.message, "RangeError: card expired")
  })

  it("in a transformation of an Avro schema gives the cause's message", () => {
    assert.include(Effect.runSync(Effect.flip(Codec.avro(Throwing).encode({ card: "1" }))).message, "card expired")
  })
})

/**
 * What `produce` does about the topic's schema: it encodes JSON by the schema, or warns of bytes that consumers can't decode.
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { getSchema } from "../../Client/schemas/schemas.ts"
import { problemOf } from "../../Codec/mismatch.ts"
import { isObject } from "../../Codec/plainData.ts"
import { fromWire } from "../../Codec/schemaInfo.ts"
import { PulsarClient } from "../../PulsarClient.ts"
import { readJson } from "../input/json.ts"
import type { Copy } from "../messages/copies.ts"
import * as Errors from "../output/errors.ts"
import { fullName } from "../output/table.ts"
import { jsonCodecOf } from "./jsonValue.ts"

const latestSchema = Effect.fnUntraced(function*(name: string) {
  const { internals } = yield* PulsarClient
  const topic = fullName(name)
  const stored = yield* getSchema(yield* internals.pool.get(yield* internals.lookup.broker(topic)), topic)
  return stored && fromWire(stored.schema)
}, Effect.scoped)

/**
 * Warns when raw bytes go to a topic with an Avro or Protobuf schema. Silent if the broker can't be asked, as the send
 * reports its own errors.
 */
export const warnOfRawBytes = Effect.fnUntraced(function*(topic: string) {
  const type = (yield* Effect.orElseSucceed(latestSchema(topic), () => undefined))?.type
  if (type !== "AVRO" && type !== "PROTOBUF" && type !== "PROTOBUF_NATIVE") return
  yield* Effect.logWarning(
    `${fullName(topic)} has a schema of the type ${type}, and these bytes are sent as they are; ` +
      `consumers cannot decode text or JSON there${type === "PROTOBUF" ? "" : "; --encode encodes JSON by the schema"}`
  )
})

const parse = (bytes: Uint8Array) => Effect.fromResult(readJson(bytes))

/**
 * Makes the functions that encode JSON input with the topic's latest schema. They fail with a sentence that says what is
 * wrong with the input.
 */
export const makeEncoder = Effect.fnUntraced(function*(topic: string) {
  const schema = yield* latestSchema(topic)
  if (schema === undefined) {
    return yield* Errors.failure(`${topic} has no schema; check the name, or leave out --encode`)
  }
  const made = Result.try(() => jsonCodecOf(schema))
  if (made._tag === "Failure") return yield* Errors.failure(`can't encode for ${topic}: ${problemOf(made.failure)}`)
  const codec = made.success
  const encode = Effect.fnUntraced(function*(value: unknown, fields: Copy["fields"]) {
    const payload = yield* codec.encode(value)
    if (codec.encodeKey === undefined) return { payload, schema, fields }
    const key = yield* codec.encodeKey(value)
    return { payload, schema, fields: { ...fields, key: key ?? undefined, nullKey: key === null } }
  }, Effect.mapError(({ message }) => message))
  return {
    /** Whether the codec sets the message's key, as a separated key/value schema does. */
    setsKey: codec.encodeKey !== undefined,
    ofValue: (bytes: Uint8Array): Effect.Effect<Copy, string> =>
      Effect.flatMap(parse(bytes), ({ text, value }) =>
        // Send JSON text unchanged. Parsing and writing it again would change the digits of a decimal.
        schema.type === "JSON"
          ? Effect.succeed({ payload: Buffer.from(text), schema, fields: {} })
          : encode(value, {})),
    /** Encodes the `value` of a line of `read --json` in place of its bytes. A tombstone has none. */
    ofLine: (text: Uint8Array, copy: Copy): Effect.Effect<Copy, string> =>
      Effect.flatMap(parse(text), ({ value: line }) =>
        isObject(line) && line.value !== undefined
          ? encode(line.value, copy.fields)
          : copy.payload === null
          ? Effect.succeed(copy)
          : Effect.fail("the line has no value to encode"))
  }
})

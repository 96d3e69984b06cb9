/**
 * What `produce` does about the topic's schema: it encodes JSON by the schema, or objects to bytes that consumers can't decode.
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { problemOf } from "../../Codec/mismatch.ts"
import { isObject, parseJsonKeepingNumbers } from "../../Codec/plainData.ts"
import { readHistory } from "../../Producer/topicDefinition.ts"
import { readJson } from "../input/json.ts"
import type { Copy } from "../messages/copies.ts"
import * as Errors from "../output/errors.ts"
import { fullName } from "../output/table.ts"
import { jsonCodecOf } from "./jsonValue.ts"

const latestOf = (topic: string) => readHistory(fullName(topic), () => 1)

const rawBytesText = (topic: string, type: string) =>
  `${fullName(topic)} has a schema of the type ${type}, and these bytes have none, so ` +
  `consumers cannot decode text or JSON there${type === "PROTOBUF" ? "" : "; --encode encodes JSON by the schema"}`

/** Java would read any bytes on an Avro topic as values. Protobuf needs no schema version, so its bytes may be right. */
export const admitRawBytes = Effect.fnUntraced(function*(topic: string) {
  const type = (yield* latestOf(topic)).versions[0]?.type
  if (type === "AVRO") return yield* Errors.failure(`nothing was sent: ${rawBytesText(topic, type)}`)
  if (type?.startsWith("PROTOBUF")) yield* Effect.logWarning(rawBytesText(topic, type))
})

/** A copy is sent as it was stored, so it only draws a warning. */
export const warnOfRawBytes = Effect.fnUntraced(function*(topic: string) {
  const type = (yield* latestOf(topic)).versions[0]?.type
  if (type === "AVRO" || type?.startsWith("PROTOBUF")) {
    yield* Effect.logWarning(rawBytesText(topic, type))
  }
}, (warning) => Effect.ignore(warning))

/** Numbers keep their spelling, which holds the digits of a decimal, and tells the seconds of Java's `Instant` from a count. */
const parse = (bytes: Uint8Array) =>
  Effect.map(Effect.fromResult(readJson(bytes)), ({ text }) => ({ text, value: parseJsonKeepingNumbers(text) }))

/**
 * Makes the functions that encode JSON input with the topic's latest schema. They fail with a sentence that says what is
 * wrong with the input.
 */
export const makeEncoder = Effect.fnUntraced(function*(topic: string) {
  const { failure, versions: [schema] } = yield* latestOf(topic)
  if (failure !== undefined) return yield* failure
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
        // Send JSON text unchanged.
        schema.type === "JSON"
          ? Effect.as(encode(value, {}), { payload: Buffer.from(text), schema, fields: {} })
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

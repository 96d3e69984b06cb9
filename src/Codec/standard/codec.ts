/**
 * The JSON codec for a Standard Schema, such as one of zod, valibot or ArkType.
 *
 * Such a schema only reads. So a message holds the schema's input, and `encode` validates the very JSON that it stores, as a
 * consumer will.
 */
import * as Effect from "effect/Effect"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { DecodeError, EncodeError } from "../../PulsarError.ts"
import { parseType, type Type } from "../avro/type.ts"
import { Budget } from "../decodeLimit.ts"
import { jsonText, spendOnJson } from "../json/text.ts"
import { failDecoding, failEncoding, mismatch, problemOf, tombstone } from "../mismatch.ts"
import type { DecodeLimit } from "../options.ts"
import { formatJson } from "../plainData.ts"
import { makeEncode } from "../pooledEncoding.ts"
import { registerOf, type SchemaInfo } from "../schemaInfo.ts"
import { encodeNeedsTopic, warningAt, withRules } from "../topicRules.ts"
import { completed, isSame, type Rules } from "./completion.ts"
import { readJson, writeJson } from "./json.ts"
import { outlineOf } from "./outline.ts"
import { makeValidate } from "./validation.ts"

/**
 * How the codec of a Standard Schema describes itself to the broker.
 *
 * @category models
 */
export interface StandardOptions extends DecodeLimit {
  /**
   * The Avro definition of the schema's input, as an object or as the text of an `.avsc` file. It is registered as a
   * `JSON` schema, which Java's `Schema.JSON` needs. It is not compared with the values. Default: none, so nothing is
   * registered.
   */
  readonly definition?: Readonly<Record<string, unknown>> | string | undefined
  /**
   * Whether the codec may add its definition to a topic. Default `true`. Set `false` for another team's topic. A producer
   * then uses an existing schema version of the topic, or fails: that of `definition`, or else the latest.
   */
  readonly register?: boolean | undefined
}

const typeOf = (definition: Uint8Array): Type => {
  try {
    return parseType(definition)
  } catch (thrown) {
    return mismatch(`the option definition is no Avro definition: ${problemOf(thrown)}`)
  }
}

const schemaInfoOf = (options: StandardOptions): SchemaInfo | undefined => {
  const { definition } = options
  if (definition === undefined) return undefined
  const data = new TextEncoder().encode(typeof definition === "string" ? definition.trim() : formatJson(definition))
  const type = typeOf(data)
  if (type.kind !== "record") return mismatch("the option definition must be an Avro record")
  return { type: "JSON", name: type.fullName.split(".").at(-1)!, data, properties: {}, ...registerOf(options) }
}

const requireJson = ({ type }: SchemaInfo): void => {
  if (type !== "JSON") mismatch(`the schema is ${type}, and not JSON`)
}

export const makeStandard = <I, A>(schema: StandardSchemaV1<I, A>, options: StandardOptions) => {
  const validate = makeValidate(schema)

  // A transform adds and removes keys too. So only declared keys are defaults there, and none of them is dropped.
  const { fields, hasTransform } = outlineOf(schema)
  const keeps = (key: string) => hasTransform && fields.has(key)
  const attempts: ReadonlyArray<Rules> = [
    { keeps, fills: (key) => !hasTransform || fields.has(key) },
    // A default need not be a valid input.
    { keeps, fills: () => false }
  ]

  const textOf = (value: unknown): string | undefined => {
    try {
      return writeJson(value, schema).text
    } catch {
      return undefined
    }
  }

  /** The JSON with the schema's defaults and without the keys that it drops, as far as the schema reads the same from that. */
  const completedText = (text: string, input: unknown, output: A, attempt = 0): Effect.Effect<string> => {
    const candidate = attempt < attempts.length ? completed(input, output, attempts[attempt]) : input
    if (candidate === input) return Effect.succeed(text)
    const next = () => completedText(text, input, output, attempt + 1)
    const written = textOf(candidate)
    return written === undefined ? next() : Effect.flatMapEager(validate(readJson(written)), (read) => {
      if (read.problem !== undefined) return next()
      if (isSame(output, read.value)) return Effect.succeed(written)
      return Effect.flatMapEager(
        validate(readJson(text)),
        (again) =>
          again.problem === undefined && isSame(output, read.value, again.value) ? Effect.succeed(written) : next()
      )
    })
  }

  const encode = makeEncode((value: I): Effect.Effect<string, EncodeError> => {
    try {
      const { isConverted, text } = writeJson(value, schema)
      const input = readJson(text)
      return Effect.flatMapEager(validate(input), (it) => {
        if (it.problem === undefined) return completedText(text, input, it.value)
        const hint = isConverted ? ". A Date or a bigint is sent as text, so the schema has to accept text for it" : ""
        return Effect.fail(new EncodeError({ message: `the value doesn't fit its schema: ${it.problem}${hint}` }))
      })
    } catch (thrown) {
      return failEncoding("the value can't be written as JSON", thrown)
    }
  })

  const decode = (bytes: Uint8Array | null): Effect.Effect<A, DecodeError> => {
    if (bytes === null) return Effect.fail(tombstone)
    try {
      const limit = options.maxDecodedSize
      if (Budget.measures(bytes, limit)) spendOnJson(new Budget(bytes, limit), bytes)
    } catch (thrown) {
      return failDecoding("the message can't be read", thrown)
    }
    let input: unknown
    try {
      input = readJson(jsonText.decode(bytes))
    } catch {
      // The parser's error quotes the text, so it is no cause.
      return Effect.fail(new DecodeError({ message: "the message is not JSON in UTF-8" }))
    }
    return Effect.flatMapEager(validate(input), (it) =>
      it.problem === undefined
        ? Effect.succeed(it.value)
        : Effect.fail(new DecodeError({ message: `the message doesn't fit its schema: ${it.problem}` })))
  }

  const takesDefinition = options.register === false && options.definition === undefined
  return withRules({
    contentType: "application/json",
    schemaInfo: schemaInfoOf(options),
    encode: takesDefinition ? encodeNeedsTopic<I>() : encode,
    decode
  }, {
    takesDefinition,
    isStrict: false,
    readFindings: (writer) => {
      requireJson(writer)
      return [warningAt("", "a Standard Schema can't be compared with a definition; only decoding tells")]
    },
    writeBy: (stored) => (requireJson(stored), { encode }),
    unitConflicts: undefined
  })
}

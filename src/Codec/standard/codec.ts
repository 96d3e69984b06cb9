/**
 * The JSON codec for a Standard Schema, such as one of zod, valibot or ArkType.
 *
 * Such a schema only reads. So a message holds the schema's input, and `encode` validates the very JSON that it stores, as a
 * consumer will.
 */
import * as Effect from "effect/Effect"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { Buffer } from "node:buffer"
import { DecodeError, EncodeError } from "../../PulsarError.ts"
import { warnOfIgnoredTypes } from "../avro/ignoredTypes.ts"
import { parseType, type Type } from "../avro/type.ts"
import { Doubts } from "../doubts.ts"
import { jsonTypeOf, jsonTypesOf } from "../json/generic.ts"
import { jsonText, sizeOfJson, spendOnJson } from "../json/text.ts"
import { definedTimeConflictsOf } from "../json/timeConflicts.ts"
import { type ValueCheck, valueCheckOf } from "../json/valueCheck.ts"
import { Budget, sizes } from "../memory/decodeLimit.ts"
import { makeEncode } from "../memory/pooledEncoding.ts"
import { failDecoding, failEncoding, Mismatch, mismatch, problemOf, tombstone } from "../mismatch.ts"
import type { Checked, DecodeLimit } from "../options.ts"
import { formatJson } from "../plainData.ts"
import { encodeNeedsTopic, type Versions, warningAt, withRules } from "../registry/topicRules.ts"
import { registerOf, type SchemaInfo } from "../schemaInfo.ts"
import { makeCompletion } from "./completion.ts"
import { areGapsHarmless, makeConversionCheck } from "./conversions.ts"
import { inheritedFields, withGetters } from "./getters.ts"
import { located, readJson, tagOf, writeJson, type Written } from "./json.ts"
import { fieldPath } from "./paths.ts"
import { shapeOf } from "./shapeReading.ts"
import { makeValidate } from "./validation.ts"

/**
 * How the codec of a Standard Schema describes itself to the broker.
 *
 * @category models
 */
export interface StandardOptions extends DecodeLimit {
  /**
   * The Avro definition of the schema's input, as an object or as the text of an `.avsc` file. It is registered as a
   * `JSON` schema, which Java's `Schema.JSON` needs. A send fails for a value that doesn't fit an `int`, a `long` or a Java
   * class, or lacks a required number or boolean. Default: none, so nothing is registered. A topic's own definition then still checks
   * whole numbers and Java classes.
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

const refuse = (problem: string, { conversions }: Written) => {
  const hint = conversions.some(({ original }) => ["Date", "BigInt"].includes(tagOf(original)))
    ? ". A Date or a bigint is sent as text, so the schema has to accept text for it"
    : ""
  return Effect.fail(new EncodeError({ message: `the value doesn't fit its schema: ${problem}${hint}` }))
}

export const makeStandard = <I, A>(schema: StandardSchemaV1<I, A>, options: Checked<StandardOptions>) => {
  const validate = makeValidate(schema)
  const doubts = new Doubts("Codec.standard")
  const checkConversions = makeConversionCheck(schema, validate, doubts)
  const completion = makeCompletion(schema, validate, doubts)
  const shape = shapeOf(schema)
  const limit = options.maxDecodedSize

  // A consumer may have a higher limit, so the send goes on.
  const warnIfTooLarge = (text: string): void => {
    if (!Budget.measures(text, limit) || new Budget(text, limit).allows(text.length * sizes.object)) return
    const bytes = Buffer.from(text)
    if (new Budget(bytes, limit).allows(sizeOfJson(bytes))) return
    doubts.warn("a value is too large for this codec to decode; raise maxDecodedSize, or send smaller values")
  }

  const finish = (text: string) => {
    warnIfTooLarge(text)
    return doubts.logBefore(Effect.succeed(text))
  }

  type Encoding = Effect.Effect<string, EncodeError>

  const write = (value: I, store: (written: Written) => Encoding): Encoding => {
    try {
      const written = writeJson(value, schema, shape)
      if (written.gaps.length === 0) return store(written)
      const [{ keys, problem }] = written.gaps
      return Effect.flatMapEager(
        areGapsHarmless(written, validate),
        (isHarmless) =>
          isHarmless
            ? store({ ...written, gaps: [] })
            : failEncoding(
              "the value can't be written as JSON",
              located(new Mismatch(problem), keys, value, schema, shape)
            )
      )
    } catch (thrown) {
      return failEncoding("the value can't be written as JSON", thrown)
    }
  }

  const store = (written: Written): Encoding =>
    Effect.flatMapEager(completion.validate(written), (it) => {
      if (it.problem !== undefined) return refuse(it.problem, written)
      const checked = checkConversions(written, it.value)
      return Effect.flatMapEager(Effect.flatMapEager(checked, () => completion.complete(written, it)), finish)
    })

  const storeWithGetters = (written: Written): Encoding =>
    Effect.flatMapEager(withGetters(schema, validate, written), ({ unwritable: [keys], whole }) => {
      if (whole !== undefined && keys === undefined) return store(whole)
      const problem = keys === undefined
        ? "its getters have no end"
        : `the getter ${fieldPath(schema, keys)} throws, or JSON can't carry its value`
      return Effect.fail(
        new EncodeError({ message: `the value can't be written as JSON: ${problem}; send a plain object` })
      )
    })

  const schemaInfo = schemaInfoOf(options)
  if (schemaInfo && options.register !== false) warnOfIgnoredTypes(typeOf(schemaInfo.data), doubts)

  const encodeBy = (info: SchemaInfo | undefined, readers?: Versions) => {
    const type = info && jsonTypeOf(info.data)
    return encodeWith(type && valueCheckOf(type, jsonTypesOf(readers), "names"))
  }

  const encodeWith = (values: ValueCheck | undefined) =>
    makeEncode((value: I) =>
      write(value, (written) => {
        const encoding = written.conversions.some((it) => inheritedFields(schema, it).length > 0)
          ? storeWithGetters(written)
          : store(written)
        return values === undefined ? encoding : Effect.flatMapEager(encoding, (text) => {
          try {
            // Getters and defaults may have added fields.
            values.check(text === written.text ? written.json : JSON.parse(text))
            return Effect.succeed(text)
          } catch (thrown) {
            return failEncoding("the value doesn't fit its schema", thrown)
          }
        })
      })
    )

  const decode = (bytes: Uint8Array | null): Effect.Effect<A, DecodeError> => {
    if (bytes === null) return Effect.fail(tombstone)
    try {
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
    return Effect.flatMapEager(validate(input, bytes.length), (it) =>
      it.problem === undefined
        ? Effect.succeed(it.value)
        : Effect.fail(new DecodeError({ message: `the message doesn't fit its schema: ${it.problem}` })))
  }

  const takesDefinition = options.register === false && options.definition === undefined
  return withRules({
    contentType: "application/json",
    schemaInfo,
    encode: takesDefinition ? encodeNeedsTopic<I>() : encodeBy(schemaInfo),
    decode
  }, {
    takesDefinition,
    readFindings: (writer) => {
      requireJson(writer)
      return [warningAt("", "a Standard Schema can't be compared with a definition; only decoding tells")]
    },
    writeBy: (stored, readers) => (requireJson(stored), { encode: encodeBy(stored, readers) }),
    checkedBy: (values) => ({ encode: encodeWith(values) }),
    inUnitsOf: schemaInfo && ((_stored, _versions, readers) => ({ encode: encodeBy(schemaInfo, readers) })),
    unitConflicts: schemaInfo &&
      ((stored) =>
        stored.type !== "JSON" ? [] : definedTimeConflictsOf(typeOf(schemaInfo.data), typeOf(stored.data))
          .map((it) => ({ ...it, isDefault: false })))
  })
}

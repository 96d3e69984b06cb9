/**
 * The Avro codec: it writes by its own definition, and reads by the definition of each message's writer.
 *
 * Without the writer's schema the codec refuses a message. Avro bytes read by another schema give wrong values, and no error.
 */
import * as Exit from "effect/Exit"
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import { DecodeError } from "../../PulsarError.ts"
import { definitionOf } from "../avroDefinition.ts"
import { failDecoding, failEncoding, mismatch, tombstone } from "../mismatch.ts"
import { formatJson } from "../plainData.ts"
import { makeSchemaEncoder } from "../schemaEncoder.ts"
import { type DecodeContext, javaProperties, perSchema, type SchemaInfo } from "../schemaInfo.ts"
import { bindType } from "./binding.ts"
import { makeReader } from "./reader.ts"
import { parseType, type Type } from "./type.ts"
import { makeWriter } from "./writer.ts"

/**
 * An Avro definition: the text of an `.avsc` file, or the parsed object.
 *
 * @category models
 * @since 0.1.0
 */
export type AvroDefinition = string | Readonly<Record<string, unknown>>

/**
 * @category models
 * @since 0.1.0
 */
export interface AvroOptions {
  /** The record's name. Default: the schema's identifier (of a class its name), else `Record`. */
  readonly name?: string | undefined
  /** The namespace of the records; for a Java class its package. Default none. */
  readonly namespace?: string | undefined
  /** The definition to register and to write by, instead of the one that is made from the schema. */
  readonly definition?: AvroDefinition | undefined
  /** Java's `withJSR310ConversionEnabled`: a `Date` is in milliseconds. Default `false`: in microseconds. */
  readonly jsr310?: boolean | undefined
  /** Java's `withAlwaysAllowNull`: the definition lets text, bytes, times, lists, maps and records be null. Default `true`. */
  readonly alwaysAllowNull?: boolean | undefined
  /** Reads a message without a schema version by the codec's own definition. Default `false`: it is undecodable. */
  readonly assumeOwnSchema?: boolean | undefined
}

/** Reads the messages of a writer's schema as a type; by default as the writer's own. */
export const avroReaderOf = (schema: SchemaInfo, reader?: Type): (bytes: Uint8Array) => unknown => {
  if (schema.type !== "AVRO") mismatch(`its writer's schema is ${schema.type}`)
  // Kafka Connect leaves its header in front of the value.
  const offset = schema.properties.__AVRO_READ_OFFSET__ ?? "0"
  if (!/^\d+$/.test(offset)) mismatch(`__AVRO_READ_OFFSET__ of its writer's schema is no number`)
  const writer = parseType(schema.data)
  return makeReader(writer, reader ?? writer, Number(offset))
}

const withoutWriter = (context: DecodeContext | undefined) =>
  new DecodeError({
    message: context === undefined || context.schemaVersion !== undefined
      ? "Avro needs the writer's schema: call decode(bytes, { schema }); a wrapper passes on the context and needsSchema"
      : "the message has no schema version, so its Avro definition is unknown; " +
        "set assumeOwnSchema if its writer used the codec's definition"
  })

export const makeAvro = (source: Schema.Codec<unknown, unknown> | AvroDefinition, options: AvroOptions) => {
  const schema = Schema.isSchema(source) ? source as Schema.Codec<unknown, unknown> : undefined
  const given = schema === undefined ? source : options.definition
  const text = typeof given === "string"
    ? given.trim()
    : formatJson(given ?? definitionOf(schema!.ast, "AVRO", options))
  const data = new TextEncoder().encode(text)
  const schemaInfo: SchemaInfo = { type: "AVRO", name: "", data, properties: javaProperties(options) }
  const parsed = parseType(data)
  if (parsed.kind === "union") mismatch("brokers refuse a union at the top; put it into a field of a record")
  const type = schema === undefined ? parsed : bindType(parsed, schema.ast)
  const write = makeWriter(type)
  const readerOf = perSchema((writer) => avroReaderOf(writer, type))
  const toEncoded = schema === undefined ? Result.succeed : makeSchemaEncoder(schema)
  const fromEncoded = schema === undefined ? Result.succeed : Schema.decodeUnknownResult(schema)
  return {
    contentType: "application/avro",
    schemaInfo,
    needsSchema: true,
    encode: (value: unknown) => {
      try {
        return Exit.succeed(write(Result.getOrThrow(toEncoded(value))))
      } catch (thrown) {
        return failEncoding("the value doesn't fit its schema", thrown)
      }
    },
    decode: (bytes: Uint8Array | null, context?: DecodeContext): Exit.Exit<unknown, DecodeError> => {
      if (bytes === null) return Exit.fail(tombstone)
      const isAssumed = options.assumeOwnSchema === true && context?.schemaVersion === undefined
      const writer = context?.schema ?? (isAssumed ? schemaInfo : undefined)
      if (writer === undefined) return Exit.fail(withoutWriter(context))
      try {
        return Exit.succeed(Result.getOrThrow(fromEncoded(readerOf(writer)(bytes))))
      } catch (thrown) {
        return failDecoding("the message can't be read as AVRO", thrown)
      }
    }
  }
}

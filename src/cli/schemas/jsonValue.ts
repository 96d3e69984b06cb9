/**
 * Encodes a JSON value by a topic's schema: the way back from the field `value` of `read --json`. Pure.
 *
 * JSON lacks bytes and times, so they come as Base64 and in ISO 8601. Nothing else is converted, and a value that doesn't fit
 * is refused.
 */
import * as Effect from "effect/Effect"
import protobuf from "protobufjs/minimal.js"
import * as Codec from "../../Codec.ts"
import { headerSizeOf } from "../../Codec/avro/codec.ts"
import { valueChecksOf } from "../../Codec/avro/javaClasses.ts"
import { nameOf, parseType, source, type Type, unitOf } from "../../Codec/avro/type.ts"
import { makeWriteOf, makeWriter } from "../../Codec/avro/writer.ts"
import { Doubts } from "../../Codec/doubts.ts"
import { bytesOfBase64, typeAt } from "../../Codec/json/javaForms.ts"
import { saysSeparated, splitSchema } from "../../Codec/keyValue.ts"
import { failEncoding, inField, maxDepth, mismatch, tooDeep } from "../../Codec/mismatch.ts"
import { formatJson, isObject, type PlainObject, withPlainNumbers } from "../../Codec/plainData.ts"
import { overflowsFloat } from "../../Codec/primitives.ts"
import { rootShapeOf } from "../../Codec/protobuf/nativeSchema.ts"
import { type FieldShape, integerRanges, lengthDelimited, type Shape, wireTypes } from "../../Codec/protobuf/wire.ts"
import { definitionCheckOf } from "../../Codec/registry/definitionCheck.ts"
import { parseTime } from "../input/values.ts"

const bytesOf = (json: unknown): Uint8Array =>
  (typeof json === "string" ? bytesOfBase64(json) : undefined) ?? mismatch("expected bytes in Base64")

const dateOf = (json: unknown, defaultZone?: "Z"): Date =>
  (typeof json === "string" ? parseTime(json, defaultZone) : undefined) ??
    mismatch("expected a time like 2026-01-31T09:00:00Z")

/** A date, a local timestamp and Debezium's timestamps count as if they were in UTC, so the machine's zone must not move them. */
const defaultZoneOf = (type: Type) =>
  /^(date$|local-)/.test(unitOf(type)?.name ?? "") || String(type[source]?.["connect.name"]).startsWith("io.debezium.")
    ? "Z"
    : undefined

const floatOf = (json: unknown): unknown =>
  typeof json === "bigint" || (typeof json === "string" && /^(NaN|-?Infinity)$/.test(json)) ? Number(json) : json

const integerOf = (json: unknown): unknown => Number.isSafeInteger(json) ? BigInt(json as number) : json

const mapFields = <A>(object: PlainObject, convert: (json: unknown, key: string) => A): Array<[string, A]> =>
  Object.entries(object).map(([key, json]) => {
    try {
      return [key, convert(json, key)]
    } catch (thrown) {
      throw inField(key, thrown)
    }
  })

/** Nothing is doubtful here, because an unknown key is refused before the writer meets it. */
const writerOf = (type: Type) => makeWriter(type, makeWriteOf(new Doubts("--encode"), false, valueChecksOf(type, [])))

/** Chooses a union's branch, which JSON doesn't name. A string prefers a text branch, and an object must fit exactly one. */
const branchValueOf = (json: unknown, branches: ReadonlyArray<Type>): unknown => {
  const others = branches.filter(({ kind }) => kind !== "null")
  if (others.length === 1) return avroValueOf(json, others[0])
  if (typeof json === "string" && others.some(({ kind }) => kind === "string")) return json
  const fitting = others.flatMap((type) => {
    try {
      const value = avroValueOf(json, type)
      writerOf(type)(value)
      return [{ type, value }]
    } catch {
      return []
    }
  })
  if (fitting.length === 0) return json
  // A time of day is meant for a timestamp, and so is read in that branch's zone.
  const hasClock = typeof json === "string" && json.includes(":")
  const timestamp = hasClock ? fitting.find(({ type }) => unitOf(type)?.name.includes("timestamp")) : undefined
  if (!isObject(json)) return (timestamp ?? fitting[0]).value
  const names = fitting.map(({ type }) => nameOf(type))
  return names.length > 1
    ? mismatch(`the object fits ${names.join(" and ")}, and JSON can't say which is meant`)
    : Codec.asBranch(names[0], fitting[0].value as object)
}

const avroValueOf = (json: unknown, type: Type | undefined): unknown => {
  if (json === null) return null
  switch (type?.kind) {
    case "union":
      return branchValueOf(json, type.branches)
    case "bytes":
    case "fixed":
      return type.decimal === undefined ? bytesOf(json) : json
    case "int":
    case "long":
      return typeof json === "string" && unitOf(type)?.since === "1970" ? dateOf(json, defaultZoneOf(type)) : json
    case "float":
    case "double":
      return floatOf(json)
    case "array":
      return Array.isArray(json) ? json.map((item) => avroValueOf(item, type.items)) : json
    case "map":
    case "record":
      if (!isObject(json)) return json
      for (const key in json) {
        if (typeAt(type, key) === undefined) mismatch(`${nameOf(type).replace(/^.*\./, "")} has no field ${key}`)
      }
      return Object.fromEntries(mapFields(json, (part, key) => avroValueOf(part, typeAt(type, key))))
    default:
      return json
  }
}

const writeScalar = (writer: protobuf.Writer, { symbols, type }: FieldShape, json: unknown): unknown => {
  if (type === "bytes") return writer.bytes(bytesOf(json))
  if (type === "string") {
    return typeof json === "string"
      ? writer.string(json.toWellFormed())
      : mismatch("expected a string")
  }
  if (type === "bool") return typeof json === "boolean" ? writer.bool(json) : mismatch("expected a boolean")
  if (type === "float" || type === "double") {
    const number = floatOf(json)
    if (type === "float" && overflowsFloat(number as number)) mismatch(`${number} is out of the range of float`)
    return typeof number === "number" ? writer[type](number) : mismatch("expected a number")
  }
  if (type === "message" || type === "group") return mismatch("the field's type is not described, or is a group")
  const kind = type === "enum" ? "int32" : type
  const number = integerOf([...symbols ?? []].find(([, name]) => name === json)?.[0] ?? json)
  const [least, most] = integerRanges[kind]
  if (typeof number !== "bigint" || number < least || number > most) {
    return mismatch(type === "enum" ? "expected a symbol of the enum" : `expected a whole number of the type ${type}`)
  }
  return writer[kind](kind.endsWith("64") ? String(number) as never : Number(number))
}

/** The items of a repeated field. The key of a map is text in JSON, whatever its type. */
const itemsOf = ({ message }: FieldShape, json: unknown): ReadonlyArray<unknown> => {
  if (!message?.isMapEntry) return Array.isArray(json) ? json : mismatch("expected an array")
  const { type } = message.fields.get(1)!
  const keyOf = (key: string) =>
    type === "string" ? key : /^-?\d+$/.test(key) ? BigInt(key) : key === "true" || (key === "false" ? false : key)
  return isObject(json)
    ? Object.entries(json).map(([key, value]) => ({ key: keyOf(key), value }))
    : mismatch("expected an object")
}

const writeMessage = (shape: Shape, json: unknown, depth = 0): Uint8Array => {
  if (depth > maxDepth) tooDeep()
  if (!isObject(json)) return mismatch(`expected an object for ${shape.fullName}`)
  const writer = new protobuf.Writer()
  const oneofs = new Set<number>()
  mapFields(json, (part, key) => {
    const [number, field] = [...shape.fields].find(([, { name }]) => name === key) ??
      mismatch(`${shape.fullName} has no such field`)
    if (part === null) return
    if (field.oneof !== undefined && oneofs.has(field.oneof)) mismatch("another field of its oneof is set")
    if (field.oneof !== undefined) oneofs.add(field.oneof)
    for (const item of field.isRepeated ? itemsOf(field, part) : [part]) {
      const inner = field.type === "message" ? field.message : undefined
      writer.uint32(number * 8 + (inner === undefined ? wireTypes[field.type] : lengthDelimited))
      if (inner === undefined) writeScalar(writer, field, item)
      else writer.bytes(writeMessage(inner, item, depth + 1))
    }
  })
  return writer.finish()
}

const through = (convert: (json: unknown) => unknown, codec: Codec.Codec<any>): Codec.Codec<unknown> => ({
  ...codec,
  encode: (json) =>
    Effect.suspend(() => {
      try {
        return codec.encode(convert(json))
      } catch (thrown) {
        return failEncoding("the value doesn't fit the topic's schema", thrown)
      }
    })
})

/** The codec for a schema whose messages hold no JSON text. */
const typedCodecOf = (schema: Codec.SchemaInfo | undefined): Codec.Codec<any> => {
  switch (schema?.type) {
    case undefined:
      return through(bytesOf, Codec.bytes)
    case "AVRO": {
      if (headerSizeOf(schema) > 0) mismatch("its messages begin with a header of Kafka Connect")
      const type = parseType(schema.data)
      const write = writerOf(type)
      return through((json) => write(avroValueOf(json, type)), Codec.bytes)
    }
    case "PROTOBUF_NATIVE": {
      const shape = rootShapeOf(schema.data)
      return through((json) => writeMessage(shape, json), Codec.bytes)
    }
    case "STRING":
      return /^utf-?8$/i.test(schema.properties.__charset ?? "UTF-8") ? Codec.string : mismatch("its text is not UTF-8")
    case "FLOAT":
    case "DOUBLE":
      return through(floatOf, schema.type === "FLOAT" ? Codec.float : Codec.double)
    case "INT64":
    case "INSTANT":
      return through(integerOf, schema.type === "INT64" ? Codec.int64 : Codec.instant)
    case "DATE":
    case "TIME":
    case "TIMESTAMP":
      return through(dateOf, Codec.timestamp)
    default:
      return [
        Codec.boolean,
        Codec.int8,
        Codec.int16,
        Codec.int32,
        Codec.localDate,
        Codec.localTime,
        Codec.localDateTime
      ]
        .find(({ schemaInfo }) => schemaInfo?.type === schema!.type) ??
        mismatch(`a schema of the type ${schema!.type} doesn't say how to write a value`)
  }
}

/** A codec whose `encode` takes a result of `parseJsonKeepingNumbers`. Throws a `Mismatch` for a schema that it can't write. */
export const jsonCodecOf = (schema: Codec.SchemaInfo | undefined): Codec.Codec<any> => {
  if (schema?.type === "KEY_VALUE") {
    const { key, value } = splitSchema(schema)
    const encoding = saysSeparated(schema) ? "separated" : "inline"
    return Codec.keyValue(jsonCodecOf(key), jsonCodecOf(value), { encoding })
  }
  if (schema?.type !== "JSON") return through(withPlainNumbers, typedCodecOf(schema))
  const check = definitionCheckOf(schema, false)
  return through((json) => (check(withPlainNumbers(json)), formatJson(json)), Codec.string)
}

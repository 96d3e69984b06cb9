/**
 * Checks whether a schema is valid to register, and whether a stored schema is equivalent to it.
 *
 * Whether two different schemas are compatible is the broker's decision.
 */
import { isDeepStrictEqual } from "node:util"
import type { Schema } from "../../Protocol/PulsarApiGenerated.js"
import { parseType } from "../avro/type.ts"
import { splitParts, splitSchema } from "../keyValue.ts"
import { rootShapeOf } from "../protobuf/nativeSchema.ts"
import { fromWire, isSchemaType, perSchema, type SchemaInfo } from "../schemaInfo.ts"

/**
 * Why a schema must not be registered: the broker would not respond, close the connection, or store an unusable schema.
 */
export const faultOf = perSchema((schema): string | undefined => {
  if (!isSchemaType(schema.type)) return `the codec's schema has the unknown type ${schema.type}`
  if (schema.type === "KEY_VALUE" && splitParts(schema.data) === undefined) {
    return "the lengths in the codec's KEY_VALUE schema don't add up; make the codec with Codec.keyValue"
  }
  try {
    if (schema.type === "PROTOBUF_NATIVE") rootShapeOf(schema.data)
    return undefined
  } catch {
    return "the codec's PROTOBUF_NATIVE schema has no complete descriptor set; make the codec with Codec.protobufNative"
  }
})

/**
 * Serializes a type and the types in it to text, for comparison. A named type is spelled out only once, because it may be
 * recursive.
 */
const spellOut = (root: object): string => {
  const seen = new Set<unknown>()
  return JSON.stringify(root, (key, part) => {
    if (key === "aliases" && Array.isArray(part)) return undefined
    // Protobuf's `required` and defaults change no bytes.
    if ((key === "isRequired" || key === "otherDefault") && "isMapEntry" in root) return undefined
    if (typeof part === "bigint") return String(part)
    if (part instanceof Map) return [...part].sort(([a], [b]) => a - b)
    if (typeof part?.fullName !== "string") return part
    return seen.has(part) ? part.fullName : (seen.add(part), part)
  })
}

/** A schema without the parts that change no message: comments, hints for Java, the files of a descriptor set. */
const meaningOf = perSchema((schema): unknown => {
  switch (schema.type) {
    case "AVRO":
    case "JSON":
    case "PROTOBUF":
      return [schema.type, spellOut(parseType(schema.data)), schema.properties.__AVRO_READ_OFFSET__]
    case "PROTOBUF_NATIVE":
      return [schema.type, spellOut(rootShapeOf(schema.data))]
    case "KEY_VALUE":
      return Object.values(splitSchema(schema)).map((part) => part && meaningOf(part))
    default:
      return schema.type
  }
})

/** Whether two schemas are equivalent, so that messages written with one may carry the schema version of the other. */
export const meanTheSame = (own: SchemaInfo | undefined, stored: SchemaInfo | undefined): boolean => {
  try {
    return isDeepStrictEqual(own && meaningOf(own), stored && meaningOf(stored))
  } catch {
    return false
  }
}

export const meansTheSame = (own: Schema, stored: Schema): boolean =>
  own.type === stored.type && meanTheSame(fromWire(own), fromWire(stored))

/**
 * The size of the header that readers skip before the Avro value (`__AVRO_READ_OFFSET__`). A key/value schema has one for
 * each Avro part.
 */
export const headersOf = (schema: SchemaInfo | undefined): ReadonlyArray<string> => {
  if (schema?.type === "AVRO") return [schema.properties.__AVRO_READ_OFFSET__ ?? "0"]
  try {
    return schema?.type === "KEY_VALUE" ? Object.values(splitSchema(schema)).flatMap(headersOf) : []
  } catch {
    return []
  }
}

/**
 * Describes the conflict if readers of a stored schema skip another number of header bytes than the codec writes. Brokers
 * don't notice that, because they compare definitions and not properties.
 */
export const headerConflictOf = (own: SchemaInfo | undefined, stored: SchemaInfo | undefined): string | undefined => {
  const [written, skipped] = [headersOf(own), headersOf(stored)]
  return written.length !== skipped.length || written.every((size, i) => Number(size) === Number(skipped[i]))
    ? undefined
    : `readers of the topic's schema skip ${skipped.join(" and ")} bytes (__AVRO_READ_OFFSET__), and the codec's ` +
      `messages have a header of ${written.join(" and ")}; write to another topic`
}

/**
 * Finds a default that a broker would store, and then fail to load.
 *
 * A broker checks no default of a topic's first schema. For each later producer it parses all stored versions with that check, so one
 * wrong default refuses every producer, until the schema is deleted. The rules here are those of Java's Avro library.
 */
import { branchesOf, type Field, mustBeNested, nameOf, parseType, partsOf, type Type } from "../avro/type.ts"
import { memoize } from "../effectSchema/members.ts"
import { maxDepth, problemOf, tooDeep } from "../mismatch.ts"
import { formatJson, isJsonNumber, isObject, parseJsonKeepingNumbers } from "../plainData.ts"
import type { SchemaInfo } from "../schemaInfo.ts"

export interface Unloadable {
  /** Names the field and the cure. */
  readonly message: string
  /** Whether the default only belongs to a later member of a union, which newer brokers allow. */
  readonly isOfLaterMember: boolean
}

const isInteger = (json: unknown, bits: number): boolean =>
  (typeof json === "bigint" || Number.isInteger(json)) &&
  BigInt.asIntN(bits, BigInt(json as number)) === BigInt(json as number)

const isFields = (json: unknown): json is Record<string, unknown> => isObject(json) && !isJsonNumber(json)

const fits = (type: Type, json: unknown, anyMember: boolean, depth: number): boolean => {
  if (depth > maxDepth) tooDeep()
  const fitsPart = (part: Type, json: unknown) => fits(part, json, anyMember, depth + 1)
  switch (type.kind) {
    case "null":
      return json === null
    case "boolean":
      return typeof json === "boolean"
    case "int":
    case "long":
      return isInteger(json, type.kind === "int" ? 32 : 64)
    case "float":
    case "double":
      return typeof json === "number" || typeof json === "bigint" || isJsonNumber(json)
    case "union":
      return type.branches.slice(0, anyMember ? undefined : 1).some((branch) => fitsPart(branch, json))
    case "array":
      return Array.isArray(json) && json.every((item) => fitsPart(type.items, item))
    case "map":
      return isFields(json) && Object.values(json).every((item) => fitsPart(type.values, item))
    case "record":
      return isFields(json) &&
        type.fields.every((it) => fitsPart(it.type, Object.hasOwn(json, it.name) ? json[it.name] : defaultOf(it)))
    default:
      return typeof json === "string"
  }
}

/** Java turns the text of a `float` or `double` field into a number, so that its default can be `"NaN"`. */
const defaultOf = ({ default: json, type }: Field): unknown =>
  typeof json === "string" && (type.kind === "float" || type.kind === "double") ? Number(json) : json

const unloadableOf = (field: Field, path: string): ReadonlyArray<Unloadable> => {
  const json = defaultOf(field)
  if (json === undefined || fits(field.type, json, false, 0)) return []
  const start = `${path}: the default ${formatJson(json)} doesn't fit`
  const harm = "would store the definition, and then refuse every producer"
  if (!fits(field.type, json, true, 0)) {
    const message = `${start} ${nameOf(field.type)}, so a broker ${harm}; correct or remove the default`
    return [{ message, isOfLaterMember: false }]
  }
  const member = branchesOf(field.type).find((branch) => fits(branch, json, false, 0))
  const message = `${start} the first member of its union, so a broker before Pulsar 4.1 ${harm}; ` +
    `put ${member === undefined ? "the default's type" : nameOf(member)} first in the union, or change the default`
  return [{ message, isOfLaterMember: true }]
}

/** The result is kept, because each partition asks at each reconnect. */
const findIn = memoize((data: Uint8Array): ReadonlyArray<Unloadable> => {
  try {
    const types = new Set([parseType(data, parseJsonKeepingNumbers)])
    for (const outer of types) for (const part of partsOf(outer)) types.add(part)
    return [...types].flatMap((it) =>
      it.kind === "record" ? it.fields.flatMap((field) => unloadableOf(field, `${it.name}.${field.name}`)) : []
    )
  } catch (thrown) {
    // Pulsar 4.0.8 doesn't answer a JSON definition with this mistake. Any other is left to the broker, which also takes JSON Schema.
    const message = problemOf(thrown)
    return message.includes(mustBeNested) ? [{ message, isOfLaterMember: false }] : []
  }
})

/** A broker doesn't load the parts of a key/value schema in this way. */
export const unloadableDefaultsOf = ({ data, type }: SchemaInfo): ReadonlyArray<Unloadable> =>
  type === "AVRO" || type === "JSON" || type === "PROTOBUF" ? findIn(data) : []

/** Why a schema must not be registered on a broker. `anyMember`: it takes a default of any member of a union. */
export const whyUnloadable = (schema: SchemaInfo, anyMember: boolean): string | undefined =>
  unloadableDefaultsOf(schema).find((it) => !(it.isOfLaterMember && anyMember))?.message

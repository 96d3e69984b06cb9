/**
 * Checks a value against a definition alone, for messages that arrive encoded. The values are those of `Codec.auto`, or parsed
 * JSON. Each check throws a `Mismatch`.
 */
import { valueChecksOf } from "../avro/javaClasses.ts"
import { parseType, takesNull, type Type } from "../avro/type.ts"
import { makeWriteOf, makeWriter } from "../avro/writer.ts"
import { Doubts } from "../doubts.ts"
import { jsonTypeOf, jsonTypesOf } from "../json/generic.ts"
import { fieldAt, onlyBranchOf, otherKeysOf, partAtAny } from "../json/javaForms.ts"
import { valueCheckOf } from "../json/valueCheck.ts"
import { splitSchema } from "../keyValue.ts"
import { inField, mismatch } from "../mismatch.ts"
import { hasFields, ownField, type PlainObject } from "../plainData.ts"
import { perSchema, type SchemaInfo } from "../schemaInfo.ts"
import { unlessBroken } from "./topicRules.ts"

type Check = (value: unknown) => void

const within = (name: string, check: () => void): void => {
  try {
    check()
  } catch (thrown) {
    throw inField(name, thrown)
  }
}

const inParts = (schema: SchemaInfo, checkOf: (part: "key" | "value", schema: SchemaInfo) => Check): Check => {
  const checks = (["key", "value"] as const).flatMap((part) => {
    const inner = splitSchema(schema)[part]
    return inner === undefined ? [] : { part, check: checkOf(part, inner) }
  })
  return (pair) => {
    for (const { check, part } of checks) {
      const value = (pair as PlainObject)[part]
      if (value !== null) within(part, () => check(value))
    }
  }
}

/** Checks the numbers of JSON, and the values for which the schema or one of `readers` names a Java class. */
export const classCheckOf = (schema: SchemaInfo, readers: ReadonlyArray<SchemaInfo> = []): Check => {
  const alike = readers.filter(({ type }) => type === schema.type)
  if (schema.type === "KEY_VALUE") {
    return inParts(schema, (part, inner) => classCheckOf(inner, alike.flatMap((it) => splitSchema(it)[part] ?? [])))
  }
  const type = schema.type === "JSON" || schema.type === "AVRO" ? jsonTypeOf(schema.data) : undefined
  if (type === undefined) return () => {}
  if (schema.type === "JSON") return valueCheckOf(type, jsonTypesOf(alike), "integers")?.check ?? (() => {})
  const checks = valueChecksOf(type, alike.flatMap(({ data }) => unlessBroken(() => [parseType(data)])))
  return checks.size === 0 ? () => {} : makeWriter(type, makeWriteOf(new Doubts(""), false, checks))
}

/** Java reads a missing number as 0. It has JSON of its own for some classes, so an inner record needn't be an object. */
const checkFields = (json: unknown, declared: Type | undefined, allowsOtherKeys: boolean): void => {
  const type = onlyBranchOf(declared)
  if (type?.kind === "array" && Array.isArray(json)) {
    for (const item of json) checkFields(item, type.items, allowsOtherKeys)
  }
  if (!hasFields(json)) return
  if (type?.kind === "map") { for (const item of Object.values(json)) checkFields(item, type.values, allowsOtherKeys) }
  // Java describes a class for any JSON, such as `Object`, as a record without fields.
  if (type?.kind !== "record" || type.fields.length === 0) return
  const other = allowsOtherKeys ? undefined : Object.keys(json).find((key) => fieldAt(type, key) === undefined)
  if (other !== undefined) {
    mismatch(`${type.name} has no field ${other}; if Java's JSON has this name, leave out --encode`)
  }
  for (const field of type.fields) {
    const own = ownField(json, field.name)
    const value = own !== undefined || takesNull(field.type) ? own : partAtAny(json, otherKeysOf(type, field))
    const isMissing = value === null || (value === undefined && field.default === undefined)
    within(
      field.name,
      () =>
        isMissing && !takesNull(field.type)
          ? mismatch("this field needs a value")
          : checkFields(value, field.type, allowsOtherKeys)
    )
  }
}

const fieldCheckOf = (schema: SchemaInfo, allowsOtherKeys: boolean): Check => {
  if (schema.type === "KEY_VALUE") return inParts(schema, (_, inner) => fieldCheckOf(inner, allowsOtherKeys))
  const type = schema.type === "JSON" ? jsonTypeOf(schema.data) : undefined
  return (json) => {
    if (type?.kind === "record" && type.fields.length > 0 && !hasFields(json)) {
      mismatch(`expected an object for ${type.name}`)
    }
    checkFields(json, type, allowsOtherKeys)
  }
}

/** The check of a value that nothing else has compared with the topic's schema. */
export const definitionCheckOf = (schema: SchemaInfo, allowsOtherKeys: boolean): Check => {
  const [ofFields, ofClasses] = [fieldCheckOf(schema, allowsOtherKeys), classCheckOf(schema)]
  return (value) => (ofFields(value), ofClasses(value))
}

export const lenientCheckOf = perSchema((schema) => definitionCheckOf(schema, true))

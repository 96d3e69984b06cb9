/**
 * Turns an Avro definition as the user gives it into the data of a schema.
 *
 * An `.avsc` file may be a list of named types that refer to each other. Brokers take only one record, so the others are written out where
 * that record first uses them. Numbers keep their spelling, because a broker makes a new version for the default `0` in place of `0.0`.
 */
import { mismatch } from "../mismatch.ts"
import { formatJson, isObject, parseJsonKeepingNumbers, type PlainObject } from "../plainData.ts"
import { isSchemaType } from "../schemaInfo.ts"
import { fullNameOf, lastPart, parseDefinition, qualify } from "./type.ts"

/**
 * An Avro definition: the text of an `.avsc` file, or what it parses to. Of a list of named types, the option `name` chooses the record.
 *
 * @category models
 */
export type AvroDefinition = string | Readonly<Record<string, unknown>> | ReadonlyArray<unknown>

const isRecord = (json: unknown): json is PlainObject =>
  isObject(json) && ["record", "error"].includes(json.type as string)

const isNamed = (json: unknown): json is PlainObject =>
  isRecord(json) || (isObject(json) && ["enum", "fixed"].includes(json.type as string))

const namespaceOf = (fullName: string): string => fullName.slice(0, Math.max(0, fullName.lastIndexOf(".")))

/** Changes the types directly within a type. What is malformed stays, so that the parser describes it. */
const mapParts = (json: unknown, namespace: string, change: (part: unknown, namespace: string) => unknown): unknown => {
  if (Array.isArray(json)) return json.map((branch) => change(branch, namespace))
  if (!isObject(json)) return json
  if (json.type === "array") return { ...json, items: change(json.items, namespace) }
  if (json.type === "map") return { ...json, values: change(json.values, namespace) }
  if (!isRecord(json) || !Array.isArray(json.fields)) return json
  const inner = namespaceOf(fullNameOf(json, namespace))
  return { ...json, fields: json.fields.map((it) => isObject(it) ? { ...it, type: change(it.type, inner) } : it) }
}

/** The named types at any depth, by their full names. */
const namedTypesIn = (list: ReadonlyArray<unknown>): ReadonlyMap<string, PlainObject> => {
  const types = new Map<string, PlainObject>()
  const collect = (json: unknown, namespace: string): void => {
    if (isNamed(json)) {
      const fullName = fullNameOf(json, namespace)
      if (types.has(fullName)) mismatch(`the name ${fullName} is defined twice`)
      types.set(fullName, json)
    }
    mapParts(json, namespace, collect)
  }
  collect(list, "")
  return types
}

/** The definition of one of some named types, in which each other one is defined at its first use. */
const standingAlone = (root: string, types: ReadonlyMap<string, PlainObject>): unknown => {
  const defined = new Set<string>()
  const nameIn = (json: unknown, namespace: string): string | undefined => {
    if (isNamed(json)) return fullNameOf(json, namespace)
    const reference = isObject(json) ? json.type : json
    return typeof reference === "string"
      ? [qualify(reference, namespace), reference].find((it) => types.has(it))
      : undefined
  }
  const write = (json: unknown, namespace: string): unknown => {
    const fullName = nameIn(json, namespace)
    if (fullName === undefined) return mapParts(json, namespace, write)
    if (defined.has(fullName)) return isNamed(json) ? fullName : json
    defined.add(fullName)
    const type = types.get(fullName)!
    // A type may have had its namespace from the place where the list defines it.
    const placed = fullNameOf(type, namespace) === fullName ? type : { ...type, namespace: namespaceOf(fullName) }
    return mapParts(placed, namespace, write)
  }
  return write(root, "")
}

const recordOfList = (list: ReadonlyArray<unknown>, name: string | undefined, naming: string): unknown => {
  const types = namedTypesIn(list)
  const records = [...types.keys()].filter((it) => isRecord(types.get(it)))
  const [found, ...others] = records.includes(name!) ? [name!] : records.filter((it) => lastPart(it) === name)
  return found !== undefined && others.length === 0 ? standingAlone(found, types) : mismatch(
    `the definition is a list of types, and brokers take one record; choose it with ${naming}, from ${
      records.join(", ")
    }`
  )
}

/** The field that holds the definition, in a schema's upload file, in an answer of the admin API or in a `SchemaInfo`. */
const fieldWithDefinition = (json: unknown): string | undefined => {
  if (!isObject(json)) return undefined
  const inner = fieldWithDefinition(json.schemaInfo)
  if (inner !== undefined) return `schemaInfo.${inner}`
  const isSchema = json.type === undefined || isSchemaType(json.type as string)
  return isSchema ? ["schema", "data", "text"].find((it) => it in json) : undefined
}

const encoder = new TextEncoder()

/** `name` chooses the record of a list, and `naming` tells the user how to give it. Any other definition keeps its text. */
export const dataOfDefinition = (
  given: AvroDefinition,
  name: string | undefined,
  naming = "the option name"
): Uint8Array => {
  if (ArrayBuffer.isView(given)) mismatch(`the definition is bytes; give its text, as from readFileSync(path, "utf8")`)
  const data = encoder.encode(typeof given === "string" ? given.trim() : formatJson(given))
  const json = parseDefinition(data, parseJsonKeepingNumbers)
  const field = fieldWithDefinition(json)
  if (field !== undefined) {
    mismatch(`this is a whole schema of Pulsar, such as an upload file; the definition is its field ${field}`)
  }
  if (!Array.isArray(json)) return data
  if (!json.some(isRecord)) mismatch("brokers refuse a union at the top; make it the type of a field of a record")
  return encoder.encode(formatJson(recordOfList(json, name, naming)))
}

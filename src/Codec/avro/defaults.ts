/**
 * The default of a field, from its JSON to Avro bytes. Readers and writers then treat a default like any other value.
 */
import { Buffer } from "node:buffer"
import { maxDepth, mismatch, tooDeep } from "../mismatch.ts"
import { formatJson, isObject } from "../plainData.ts"
import { Output } from "./binary.ts"
import { type Field, nameOf, type Type } from "./type.ts"

/** Writes the JSON as a value of the type. False when the JSON doesn't fit. */
const writeJson = (output: Output, type: Type, json: unknown, depth: number): boolean => {
  if (depth > maxDepth) tooDeep()
  switch (type.kind) {
    case "null":
      return json === null
    case "boolean":
      output.writeBoolean(json === true)
      return typeof json === "boolean"
    case "int":
    case "long": {
      if (typeof json !== "bigint" && !Number.isSafeInteger(json)) return false
      const value = BigInt(json as number | bigint)
      if (BigInt.asIntN(type.kind === "int" ? 32 : 64, value) !== value) return false
      output.writeLong(value)
      return true
    }
    case "float":
    case "double":
      output.writeFloat(Number(json), type.kind === "float" ? 4 : 8)
      return typeof json === "number" || typeof json === "bigint" || /^(NaN|-?Infinity)$/.test(String(json))
    case "string":
      output.writeString(String(json).toWellFormed())
      return typeof json === "string"
    case "bytes":
    case "fixed":
      if (typeof json !== "string" || /[^\x00-\xff]/.test(json)) return false
      if (type.kind === "bytes") output.writeLong(json.length)
      output.writeFixed(Buffer.from(json, "latin1"))
      return type.kind === "bytes" || json.length === type.size
    case "enum":
      output.writeLong(type.symbols.indexOf(json as string))
      return type.symbols.includes(json as string)
    case "union": {
      for (const [index, branch] of type.branches.entries()) {
        const bytes = tryJson(branch, json, depth)
        if (bytes === undefined) continue
        output.writeLong(index)
        output.writeFixed(bytes)
        return true
      }
      return false
    }
    case "array":
    case "map": {
      if (!(type.kind === "array" ? Array.isArray(json) : isObject(json))) return false
      const entries = Object.entries(json as object)
      if (entries.length > 0) output.writeLong(entries.length)
      for (const [key, value] of entries) {
        if (type.kind === "map") output.writeString(key.toWellFormed())
        if (!writeJson(output, type.kind === "map" ? type.values : type.items, value, depth + 1)) return false
      }
      output.writeLong(0)
      return true
    }
    case "record":
      if (!isObject(json)) return false
      return type.fields.every((field) =>
        writeJson(output, field.type, Object.hasOwn(json, field.name) ? json[field.name] : field.default, depth + 1)
      )
  }
}

const tryJson = (type: Type, json: unknown, depth: number): Uint8Array | undefined => {
  const output = new Output()
  const fits = writeJson(output, type, json, depth)
  const bytes = output.finish()
  return fits ? bytes : undefined
}

/** Whether some JSON could be a default of the type. */
export const fitsType = (type: Type, json: unknown): boolean => tryJson(type, json, 0) !== undefined

/**
 * Encodes a field's default. Undefined if it has no valid default. A union's default uses the first branch that it
 * fits.
 */
export const encodeDefault = ({ default: json, type }: Field): Uint8Array | undefined =>
  json === undefined ? undefined : tryJson(type, json, 0)

/** Checks a field's default. Brokers accept invalid defaults, so only a codec's own definition is checked. */
export const checkDefault = (field: Field): void => {
  if (field.default === undefined || encodeDefault(field) !== undefined) return
  mismatch(`the default ${formatJson(field.default)} doesn't fit ${nameOf(field.type)}`)
}

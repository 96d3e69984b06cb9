/**
 * Generates a function that checks a value and writes its Avro bytes in one pass.
 *
 * It generates the code for records, arrays and nullable types. Every other type is written by its function from `writer.ts`.
 */
import type { Generated } from "../generated/onceUsedOften.ts"
import type { Field, Shape, Struct, Union } from "../generated/shape.ts"
import { gaveUp, quoted, Source } from "../generated/source.ts"
import { pathTo } from "../mismatch.ts"
import { Output } from "./binary.ts"
import type { ValueChecks } from "./javaClasses.ts"
import { branchesOf, type Field as AvroField, type RecordType, takesNull, type Type } from "./type.ts"
import type { WriteOf } from "./writer.ts"

export const generateAvroWriter = (
  root: Shape,
  rootType: Type,
  writeOf: WriteOf,
  checks?: ValueChecks
): Generated<unknown, Uint8Array> | undefined => {
  if (root.kind === "delegated") return undefined
  const source = new Source(root)

  /** An expression that writes a value as it is, and gives true. */
  const writeAsIs = (type: Type, path: string, value: string) =>
    `(${source.constant(writeOf(type, path))}(out, ${value}), true)`

  const writeParsed = (shape: Shape, type: Type, path: string) =>
    `(it = ${source.encoder(shape)}(it)) !== gaveUp && ${writeAsIs(type, path, "it")}`

  /** An expression that checks and writes the variable `it`. */
  const write = (shape: Shape, type: Type, path: string): string => {
    if (shape.kind === "delegated") return writeParsed(shape, type, path)
    if (shape.kind !== "union") return `${source.test(shape, "it")} && ${writeTested(shape, type, path)}`
    const cases = shape.members.map((member) => `${source.test(member, "it")} ? ${writeTested(member, type, path)} : `)
    return `(${cases.join("")}${writeParsed(shape, type, path)})`
  }

  const writeField = (
    { isOptional, shape }: Field,
    { hasThreeStates, name, nullAs, type }: AvroField,
    outer: string
  ): string => {
    const path = pathTo(outer, name)
    const isAbsent = `it === undefined && !(${quoted(name)} in struct)`
    // `writer.ts` has the rules for a missing value that is not simply null: a default, or a refusal.
    const isWritten = nullAs === undefined || hasThreeStates === true
      ? `it !== undefined && ${write(shape, type, path)} && it !== undefined`
      : `${isAbsent} ? ${isOptional ? writeAsIs(type, path, "undefined") : "false"} : ${write(shape, type, path)}`
    return `it = struct[${quoted(name)}]
      if (!(${isWritten})) return false`
  }

  /** Undefined unless each Avro field is a field of the struct, and the struct's other fields are constants, such as a `_tag`. */
  const writeFields = (struct: Struct, record: RecordType, path: string): string | undefined => {
    const left = new Map(struct.fields.map((field) => [field.name, field]))
    const lines: Array<string> = []
    for (const avroField of record.fields) {
      const field = left.get(avroField.name)
      if (field === undefined) return undefined
      left.delete(field.name)
      lines.push(writeField(field, avroField, path))
    }
    for (const { name, shape } of left.values()) {
      if (shape.kind !== "constant") return undefined
      lines.push(`if (!${source.test(shape, `struct[${quoted(name)}]`)}) return false`)
    }
    return lines.join("\n")
  }

  /** Like `write`, for a value that has passed `source.test`. */
  const writeTested = (shape: Union["members"][number], type: Type, path: string): string => {
    const call = (body: () => string) => `${source.define(shape, () => `(out, value) { ${body()} }`, type)}(out, it)`
    const kind = type.adapter === undefined ? type.kind : undefined
    if (kind === "union" && shape.kind !== "constant" && branchesOf(type).length === 2 && takesNull(type)) {
      const index = branchesOf(type).findIndex((branch) => branch.kind !== "null")
      return `(out.writeLong(${index}), ${writeTested(shape, branchesOf(type)[index], path)})`
    }
    if (shape.kind === "string" && kind === "string" && !checks?.has(type)) return "(out.writeString(it), true)"
    if (shape.kind === "number" && kind === "double") return "(out.writeFloat(it, 8), true)"
    if (shape.kind !== "list" && shape.kind !== "struct") return writeAsIs(type, path, "it")
    if (shape.kind === "list" && type.kind === "array" && kind !== undefined) {
      return call(() => `out.enter()
        if (value.length > 0) out.writeLong(value.length)
        for (let i = 0; i < value.length; i++) {
          let it = value[i]
          if (!(${write(shape.item, type.items, path)}) || it === undefined) return false
        }
        out.writeLong(0)
        out.leave()
        return true`)
    }
    if (shape.kind === "struct" && type.kind === "record" && kind !== undefined && type.member !== undefined) {
      return call(() => {
        const fields = writeFields(shape, type, path)
        return fields === undefined
          ? `let it = value; return ${writeParsed(shape, type, path)}`
          : `const struct = value
            let it
            out.enter()
            ${fields}
            out.leave()
            return true`
      })
    }
    return `(${writeParsed(shape, type, path)})`
  }

  const run = source.evaluate<(out: Output, value: unknown) => boolean>(`(out, it) => ${write(root, rootType, "")}`)
  return (value) => {
    const out = new Output()
    const isWritten = run(out, value)
    const bytes = out.finish()
    return isWritten ? bytes : gaveUp
  }
}

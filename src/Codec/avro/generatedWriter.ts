/**
 * Generates a function that checks a value and writes its Avro bytes in one pass.
 *
 * It generates the code for records, arrays and nullable types. Every other type is written by its function from `writer.ts`.
 */
import type { Generated } from "../generated/onceUsedOften.ts"
import type { Field, Shape, Struct } from "../generated/shape.ts"
import { gaveUp, quoted, Source } from "../generated/source.ts"
import { pathTo } from "../mismatch.ts"
import { Output } from "./binary.ts"
import { type RecordType, takesNull, type Type } from "./type.ts"
import type { WriteOf } from "./writer.ts"

const isLeaf = ({ kind }: Shape): boolean => kind !== "list" && kind !== "struct" && kind !== "union"

/** Whether each Avro field is a field of the struct, and the struct's other fields are constants, such as a `_tag`. */
const haveSameFields = ({ fields }: Struct, type: RecordType): boolean =>
  type.member !== undefined && type.fields.every(({ name }) => fields.some((field) => field.name === name)) &&
  fields.every(({ name, shape }) => shape.kind === "constant" || type.fields.some((field) => field.name === name))

export const generateAvroWriter = (
  root: Shape,
  rootType: Type,
  writeOf: WriteOf
): Generated<unknown, Uint8Array> | undefined => {
  if (root.kind === "delegated") return undefined
  const source = new Source()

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

  const writeField = ({ isOptional, name, shape }: Field, record: RecordType, outer: string): string => {
    const field = record.fields.find((it) => it.name === name)
    const path = pathTo(outer, name)
    const take = `it = struct[${quoted(name)}]\n`
    if (field === undefined) {
      return `${take}if (!Object.is(it, ${source.constant((shape as { value?: unknown }).value)})) return false`
    }
    // `writer.ts` has the rules for a missing value that is not simply null: a default, or a warning.
    if (field.nullAs === undefined || field.hasThreeStates === true) {
      return `${take}if (it === undefined || !(${write(shape, field.type, path)}) || it === undefined) return false`
    }
    const writeAbsent = isOptional ? writeAsIs(field.type, path, "undefined") : "false"
    return `${take}if (!(it === undefined && !(${quoted(name)} in struct) ? ${writeAbsent} : ${
      write(shape, field.type, path)
    })) return false`
  }

  const writeTested = (shape: Shape, type: Type, path: string): string => {
    const call = (text: () => string) => `${source.define(shape, text, type)}(out, it)`
    if (type.adapter === undefined && type.kind === "union" && type.branches.length === 2 && takesNull(type)) {
      const index = type.branches[0].kind === "null" ? 1 : 0
      if (shape.kind !== "constant") {
        return `(out.writeLong(${index}), ${writeTested(shape, type.branches[index], path)})`
      }
    }
    if (type.adapter === undefined && shape.kind === "string" && type.kind === "string") {
      return "(out.writeString(it), true)"
    }
    if (type.adapter === undefined && shape.kind === "number" && type.kind === "double") {
      return "(out.writeFloat(it, 8), true)"
    }
    if (isLeaf(shape)) return writeAsIs(type, path, "it")
    if (type.adapter === undefined && shape.kind === "list" && type.kind === "array") {
      return call(() =>
        `(out, list) {
          out.enter()
          if (list.length > 0) out.writeLong(list.length)
          for (let i = 0; i < list.length; i++) {
            let it = list[i]
            if (!(${write(shape.item, type.items, path)}) || it === undefined) return false
          }
          out.writeLong(0)
          out.leave()
          return true
        }`
      )
    }
    if (
      type.adapter === undefined && shape.kind === "struct" && type.kind === "record" && haveSameFields(shape, type)
    ) {
      const place = ({ name }: Field) => type.fields.findIndex((it) => it.name === name)
      return call(() =>
        `(out, struct) {
          let it
          out.enter()
          ${shape.fields.toSorted((a, b) => place(a) - place(b)).map((it) => writeField(it, type, path)).join("\n")}
          out.leave()
          return true
        }`
      )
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

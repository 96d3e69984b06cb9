/**
 * Generates a function that reads and checks an Avro message in one pass.
 *
 * It generates the code for records, arrays and unions. Every other type is read by its function from `reader.ts`, which also
 * decides how the writer's type and the reader's fit together.
 */
import { Budget } from "../budget.ts"
import type { Doubts } from "../doubts.ts"
import type { Generated } from "../generated/onceUsedOften.ts"
import { type List, type Shape, type Struct, tagsOf } from "../generated/shape.ts"
import { gaveUp, Source } from "../generated/source.ts"
import { literalsOf } from "../members.ts"
import { pathTo } from "../mismatch.ts"
import { Input } from "./binary.ts"
import { type Branch, Resolver } from "./reader.ts"
import type { Read } from "./readValues.ts"
import type { Field, RecordType, Type } from "./type.ts"

/** Where a value goes in the generated code. */
interface Target {
  readonly variable: string
  readonly shape: Shape
  readonly nullAs?: Field["nullAs"]
}

const membersOf = (shape: Shape): ReadonlyArray<Shape> => shape.kind === "union" ? shape.members : [shape]

const structFor = ({ member }: RecordType, shape: Shape): Struct | undefined => {
  const literals = new Map(member && literalsOf(member).map(({ literal, name }) => [name, literal]))
  return membersOf(shape).filter((it) => it.kind === "struct")
    .find((struct) => tagsOf(struct).every(([name, tag]) => literals.get(name) === tag))
}

export const generateAvroReader = (
  root: Shape,
  [written, wanted]: readonly [Type, Type],
  offset: number,
  doubts: Doubts
): Generated<Uint8Array, unknown> | undefined => {
  if (root.kind === "delegated") return undefined
  const source = new Source()
  const resolver = new Resolver(doubts)

  const assign = ({ variable }: Target, value: string) => `if ((${variable} = ${value}) === gaveUp) return gaveUp`

  /** An expression that decodes the encoded value in the variable `it`. */
  const decode = (shape: Shape): string => {
    const checks = () =>
      membersOf(shape).map((member) =>
        member.kind === "list" || member.kind === "struct" || member.kind === "union" || member.kind === "delegated"
          ? ""
          : `if (${source.test(member, "it")}) return it`
      )
    const otherwise = () => "filters" in shape || "value" in shape ? "gaveUp" : `${source.decoder(shape)}(it)`
    return `${source.define(shape, () => `(it) { ${checks().join("\n")}; return ${otherwise()} }`)}(it)`
  }

  /** Statements that decode the value of an expression. */
  const decodeInto = (target: Target, encoded: string): string =>
    `it = ${encoded}${target.nullAs === "undefined" ? " ?? undefined" : ""}
    ${target.nullAs === "absent" ? "if (it !== null)" : ""} ${assign(target, decode(target.shape))}`

  const call = (read: Read) => `${source.constant(read)}(input)`

  const readList = ({ item }: List, written: Type, wanted: Type, path: string): string =>
    // `readValues.ts` has the limits for items that take no bytes.
    `const list = new Array(input.readBlockOfItems())
    let it, item
    input.enter(0)
    for (let i = 0; i < list.length;) {
      const { remaining } = input
      ${read({ variable: "item", shape: item }, written, wanted, path)}
      if (input.remaining === remaining) return gaveUp
      list[i++] = item
      if (i === list.length && (it = input.readBlockOfItems()) > 0) list.length += it
    }
    input.leave()
    return list`

  const readStruct = (struct: Struct, writer: RecordType, reader: RecordType, path: string): string => {
    const targets = new Map(struct.fields.map(({ name, shape }, i) => [name, { variable: `v${i}`, shape }]))
    const constants = Object.entries(reader.constants ?? {})
      .map(([name, value]) => decodeInto(targets.get(name)!, source.constant(value)))
    const fields = resolver.stepsOf(writer, reader, path).map(({ name, read: readPlain, target: field }, i) => {
      if (field === undefined) return call(readPlain)
      const target = { ...targets.get(field.name)!, nullAs: field.nullAs }
      return i < writer.fields.length
        ? read(target, writer.fields[i].type, field.type, pathTo(path, name))
        : decodeInto(target, call(readPlain))
    })
    return `let it, ${struct.fields.map((_, i) => `v${i} = gaveUp`)}
      input.enter(${writer.fields.length})
      ${[...constants, ...fields].join("\n")}
      input.leave()
      ${source.build(struct)}`
  }

  const readBranch = (target: Target, { read, reader, writer }: Branch, path: string): string => {
    const readBy = (shape: Shape, body: () => string) =>
      assign(target, `${source.define(shape, () => `(input) { ${body()} }`, read)}(input)`)
    if (writer.kind === "array" && reader?.kind === "array" && reader.asSet !== true) {
      const list = membersOf(target.shape).find((it) => it.kind === "list")
      if (list !== undefined) return readBy(list, () => readList(list, writer.items, reader.items, path))
    }
    if (writer.kind === "record" && reader?.kind === "record") {
      const struct = structFor(reader, target.shape)
      if (struct !== undefined) return readBy(struct, () => readStruct(struct, writer, reader, path))
    }
    return decodeInto(target, call(read))
  }

  /** Statements that read a value, or return `gaveUp`. */
  const read = (target: Target, written: Type, wanted: Type, path: string): string => {
    const branches = resolver.branchesOf(written, wanted, path).map((branch) => readBranch(target, branch, path))
    if (written.kind !== "union") return branches[0]
    return `switch (input.readInt()) {
      ${branches.map((statements, i) => `case ${i}: ${statements}; break`).join("\n")}
      default: return gaveUp
    }`
  }

  const run = source.evaluate<(input: Input) => unknown>(`(input) => {
    let it, value
    ${read({ variable: "value", shape: root }, written, wanted, "")}
    return value
  }`)
  return (bytes) => {
    const input = new Input(bytes, new Budget(bytes))
    input.skip(offset)
    const value = run(input)
    return input.remaining === 0 ? value : gaveUp
  }
}

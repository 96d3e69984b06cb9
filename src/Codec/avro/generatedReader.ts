/**
 * Generates a function that reads and checks an Avro message in one pass.
 *
 * It follows the `parts` of the plain reader, and generates the code for records, arrays and unions. For every other value it
 * calls the plain reader's function. So `reader.ts` alone decides how the writer's type and the reader's fit together.
 */
import { literalsOf } from "../effectSchema/members.ts"
import type { Generated } from "../generated/onceUsedOften.ts"
import { type Constant, type List, type Primitive, type Shape, type Struct, tagsOf } from "../generated/shape.ts"
import { Source } from "../generated/source.ts"
import { Budget, sizes } from "../memory/decodeLimit.ts"
import { mismatch } from "../mismatch.ts"
import type { Input } from "./binary.ts"
import { makeReader } from "./reader.ts"
import type { Read, RecordParts } from "./readValues.ts"
import type { Field, RecordType } from "./type.ts"

/** Where a value goes in the generated code. */
interface Target {
  readonly variable: string
  readonly shape: Shape
  readonly nullAs?: Field["nullAs"]
}

const alternativesOf = (shape: Shape): ReadonlyArray<Shape> => shape.kind === "union" ? shape.members : [shape]

const isScalar = (shape: Shape): shape is Primitive | Constant => "filters" in shape || shape.kind === "constant"

/** The struct with a record's tags. A union's struct without tags is its only member for objects. */
const structFor = ({ member }: RecordType, shape: Shape): Struct | undefined => {
  const literals = new Map(member && literalsOf(member).map(({ literal, name }) => [name, literal]))
  return alternativesOf(shape).filter((it) => it.kind === "struct")
    .find((struct) => tagsOf(struct).every(([name, tag]) => literals.get(name) === tag))
}

/** Reads the number of items in an array's next block. It charges the memory budget at least what the plain reader does. */
const readBlock = (input: Input): number => {
  const count = input.readBlockCount()
  input.budget.spend(sizes.list + (count + 16) * sizes.slot)
  return count <= input.remaining ? count : mismatch("a block has more items than bytes")
}

export const generateAvroReader = (
  root: Shape,
  plain: Read,
  offset: number
): Generated<Uint8Array, unknown> | undefined => {
  if (root.kind === "delegated") return undefined
  const source = new Source()

  const call = (f: (input: Input) => unknown) => `${source.constant(f)}(input)`

  const assign = ({ variable }: Target, value: string) => `if ((${variable} = ${value}) === gaveUp) return gaveUp`

  /** The name of the function that decodes a value of the plain reader. */
  const decoderOf = (shape: Shape): string =>
    source.define(shape, () => {
      if (isScalar(shape)) return `(it) { return ${source.test(shape, "it")} ? it : gaveUp }`
      const tests = alternativesOf(shape).filter(isScalar).map((member) => `${source.test(member, "it")} ? it : `)
      return `(it) { return ${tests.join("")}${source.decoder(shape)}(it) }`
    })

  /** Statements that decode the value of an expression. */
  const decode = (
    target: Target,
    encoded: string
  ): string => `it = ${encoded}${target.nullAs === "undefined" ? " ?? undefined" : ""}
    ${target.nullAs === "absent" ? "if (it !== null)" : ""} ${assign(target, `${decoderOf(target.shape)}(it)`)}`

  /** Gives up at an item that takes no bytes, because the plain reader has the limit for those. */
  const readList = ({ item }: List, readItem: Read): string => `const list = new Array(${call(readBlock)})
    let it, item
    input.enter(0)
    for (let i = 0; i < list.length;) {
      const { remaining } = input
      ${read({ variable: "item", shape: item }, readItem)}
      if (input.remaining === remaining) return gaveUp
      list[i++] = item
      if (i === list.length && (it = ${call(readBlock)}) > 0) list.length += it
    }
    input.leave()
    return list`

  const readStruct = (struct: Struct, { enter, reader, steps }: RecordParts): string => {
    const targets = new Map(struct.fields.map(({ name, shape }, i) => [name, { variable: `v${i}`, shape }]))
    const constants = Object.entries(reader.constants ?? {})
      .map(([name, value]) => decode(targets.get(name)!, source.constant(value)))
    const fields = steps().map(({ read: readField, target }) =>
      target === undefined ? call(readField) : read({ ...targets.get(target.name)!, nullAs: target.nullAs }, readField)
    )
    return `let it, ${struct.fields.map((_, i) => `v${i} = gaveUp`)}
      ${[call(enter), ...constants, ...fields].join("\n")}
      input.leave()
      ${source.build(struct)}`
  }

  /** Statements that do the work of `plain` and decode its value, or return `gaveUp`. */
  const read = (target: Target, plain: Read): string => {
    const { parts } = plain
    const readBy = (shape: Shape, body: () => string) =>
      assign(target, `${source.define(shape, () => `(input) { ${body()} }`, plain)}(input)`)
    if (parts?.kind === "choice") {
      const cases = Array.from(parts.cases, ([key, it]) => `case ${source.constant(key)}: ${read(target, it)}; break`)
      return `switch (${call(parts.choose)}) {
        ${cases.join("\n")}
        default: return gaveUp
      }`
    }
    if (parts?.kind === "array") {
      const list = alternativesOf(target.shape).find((it) => it.kind === "list")
      if (list !== undefined) return readBy(list, () => readList(list, parts.readItem))
    }
    if (parts?.kind === "record") {
      const struct = structFor(parts.reader, target.shape)
      if (struct !== undefined) return readBy(struct, () => readStruct(struct, parts))
    }
    return decode(target, call(plain))
  }

  const readMessage = makeReader(
    source.evaluate(`(input) => {
      let it, value
      ${read({ variable: "value", shape: root }, plain)}
      return value
    }`),
    offset
  )
  return (bytes) => readMessage(bytes, new Budget(bytes))
}

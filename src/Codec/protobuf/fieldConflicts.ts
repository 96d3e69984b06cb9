/**
 * Compares the fields of a producer's Protobuf message with those of the topic.
 *
 * A Java reader decodes by the numbers and types of its own class. Brokers compare only the message's name for
 * PROTOBUF_NATIVE, and for PROTOBUF an Avro definition, which has neither the numbers nor the encodings of integers.
 */
import { pathTo } from "../mismatch.ts"
import { errorAt, type Finding, warningAt } from "../registry/topicRules.ts"
import type { SchemaInfo } from "../schemaInfo.ts"
import { fieldTypes } from "./descriptors.ts"
import { rootShapeOf } from "./nativeSchema.ts"
import { type FieldShape, type FieldType, integerRanges, type Shape } from "./wire.ts"

const advice = "use the .proto file of the topic's owner"

/** The types of one group have the same bytes for the values that both hold. */
const groups: ReadonlyArray<ReadonlyArray<FieldType>> = [
  ["int32", "int64", "uint32", "uint64", "bool", "enum"],
  ["sint32", "sint64"],
  ["fixed32", "sfixed32"],
  ["fixed64", "sfixed64"],
  ["bytes", "string"],
  ["bytes", "message"]
]

const rangeOf = (type: FieldType): ReadonlyArray<bigint> | undefined =>
  type === "bool" ? [0n, 1n] : integerRanges[type === "enum" ? "int32" : type]

const titleOf = ({ isRepeated, type }: FieldShape): string => isRepeated ? `repeated ${type}` : type

const typeConflictOf = (own: FieldShape, topic: FieldShape, path: string): Finding | undefined => {
  const contrast = `the topic has ${titleOf(topic)}, the codec has ${titleOf(own)}`
  const isAlike = own.type === topic.type || groups.some((it) => it.includes(own.type) && it.includes(topic.type))
  if (!isAlike || (own.isRepeated && !topic.isRepeated)) {
    return errorAt(path, `${contrast}, and Java doesn't convert; ${advice}`)
  }
  const [written, read] = [rangeOf(own.type), rangeOf(topic.type)]
  // Protobuf allows such a change, and most values survive it.
  return written && read && (written[0] < read[0] || written[1] > read[1])
    ? warningAt(path, `${contrast}, so Java misreads a number outside the range of ${topic.type}`)
    : undefined
}

const otherNumber = (path: string, own: number, topic: number): Finding =>
  errorAt(path, `the topic has the number ${topic}, the codec has ${own}, and Java reads by number; ${advice}`)

const symbolConflictsOf = (own: FieldShape, topic: FieldShape, path: string): ReadonlyArray<Finding> => {
  const numbers = new Map(Array.from(topic.symbols ?? [], ([number, name]) => [name, number]))
  return [...own.symbols ?? []].flatMap(([number, name]) => {
    const theirs = numbers.get(name) ?? number
    return theirs === number ? [] : otherNumber(pathTo(path, name), number, theirs)
  })
}

/** A PROTOBUF schema has the numbers only in a property, which leaves out nested messages and enums. */
const shapeOf = ({ data, properties, type }: SchemaInfo): Shape => {
  if (type === "PROTOBUF_NATIVE") return rootShapeOf(data)
  const fields = new Map<number, FieldShape>()
  for (const { label, name, number, type: typeName } of JSON.parse(properties.__PARSING_INFO__ ?? "[]")) {
    const type = fieldTypes.find((it) => it.toUpperCase() === typeName)
    if (type !== undefined) {
      fields.set(number, { name, type, isRepeated: label === "LABEL_REPEATED", isImplicit: false })
    }
  }
  return { fullName: "", isMapEntry: false, fields }
}

export const fieldConflictsOf = (ownSchema: SchemaInfo, stored: SchemaInfo): ReadonlyArray<Finding> => {
  const seen = new Map<Shape, Set<Shape>>()
  const visit = (own: Shape | undefined, topic: Shape | undefined, outer: string): ReadonlyArray<Finding> => {
    if (own === undefined || topic === undefined || seen.get(own)?.has(topic)) return []
    seen.set(own, (seen.get(own) ?? new Set<Shape>()).add(topic))
    const numbers = new Map(Array.from(own.fields, ([number, { name }]) => [name, number]))
    return [...topic.fields].flatMap(([number, theirs]) => {
      const [path, ownNumber] = [pathTo(outer, theirs.name), numbers.get(theirs.name) ?? number]
      if (ownNumber !== number) return otherNumber(path, ownNumber, number)
      const field = own.fields.get(number)
      if (field === undefined) {
        return theirs.isRequired ? errorAt(path, `the codec lacks this required field, so Java fails; ${advice}`) : []
      }
      return typeConflictOf(field, theirs, path) ??
        [...symbolConflictsOf(field, theirs, path), ...visit(field.message, theirs.message, path)]
    })
  }
  const [own, topic] = [shapeOf(ownSchema), shapeOf(stored)]
  // Brokers refuse another message themselves.
  return own.fullName === topic.fullName ? visit(own, topic, "") : []
}

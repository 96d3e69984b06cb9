/**
 * Compares the fields of a producer's Protobuf message with those of the topic.
 *
 * A Java reader decodes by the numbers and types of its own class. Brokers compare only the message's name for
 * PROTOBUF_NATIVE, and for PROTOBUF at most an Avro definition, which has neither the numbers nor the encodings of integers.
 */
import { plainName } from "../../internal/nearestName.ts"
import { pathTo } from "../mismatch.ts"
import { errorAt, type Finding } from "../registry/topicRules.ts"
import type { SchemaInfo } from "../schemaInfo.ts"
import { fieldTypes } from "./descriptors.ts"
import { rootShapeOf } from "./nativeSchema.ts"
import { type FieldShape, type FieldType, integerRanges, type Shape } from "./wire.ts"

const advice = "use the .proto file of the topic's owner"

/** The integers of one group have the same bytes for the values that both hold. */
const groups: ReadonlyArray<ReadonlyArray<FieldType>> = [
  ["int32", "int64", "uint32", "uint64", "bool", "enum"],
  ["sint32", "sint64"],
  ["fixed32", "sfixed32"],
  ["fixed64", "sfixed64"]
]

/** Every string and message can be read as bytes, but not the other way round. */
const isReadableAs = (own: FieldType, topic: FieldType): boolean =>
  own === topic || (topic === "bytes" && (own === "string" || own === "message")) ||
  groups.some((it) => it.includes(own) && it.includes(topic))

const rangeOf = (type: FieldType): ReadonlyArray<bigint> | undefined =>
  type === "bool" ? [0n, 1n] : integerRanges[type === "enum" ? "int32" : type]

const titleOf = ({ isRepeated, type }: FieldShape): string => isRepeated ? `repeated ${type}` : type

const typeConflictOf = (own: FieldShape, topic: FieldShape, path: string): Finding | undefined => {
  const contrast = `the topic has ${titleOf(topic)}, the codec has ${titleOf(own)}`
  if (!isReadableAs(own.type, topic.type) || (own.isRepeated && !topic.isRepeated)) {
    return errorAt(path, `${contrast}, and Java doesn't convert; ${advice}`)
  }
  const [written, read] = [rangeOf(own.type), rangeOf(topic.type)]
  return written && read && (written[0] < read[0] || written[1] > read[1])
    ? errorAt(path, `${contrast}, so Java misreads a number outside the range of ${topic.type}; ${advice}`)
    : undefined
}

/** Proto3 writes nothing for a zero or an empty string. For a proto2 reader that field is absent. */
const zeroConflictsOf = (
  own: FieldShape,
  { isRequired, otherDefault }: FieldShape,
  path: string
): ReadonlyArray<Finding> => {
  const omitsZero = own.isImplicit && !own.isRepeated && own.message === undefined
  if (!omitsZero || !(isRequired || otherDefault !== undefined)) return []
  const result = isRequired ? "fails on this required field" : `reads the topic's default ${otherDefault}`
  return [errorAt(path, `the codec leaves out a zero or empty value, so Java ${result}; ${advice}`)]
}

/** Finds the fields that the codec can send together, and of which Java keeps only the last. */
const oneofConflictsOf = (own: Shape, topic: Shape, outer: string): ReadonlyArray<Finding> => {
  const firsts = new Map<number, readonly [name: string, ownOneof: number | undefined]>()
  return [...topic.fields].flatMap(([number, { name, oneof }]) => {
    const field = own.fields.get(number)
    if (oneof === undefined || field === undefined) return []
    const first = firsts.get(oneof)
    if (first === undefined) firsts.set(oneof, [name, field.oneof])
    return first === undefined || (field.oneof !== undefined && field.oneof === first[1]) ? [] : errorAt(
      pathTo(outer, name),
      `the topic has this field in a oneof with ${first[0]}, so Java reads only one of them; ${advice}`
    )
  })
}

/** Finds the codec's number for a name of the topic. A protobufjs type may have `orderId` for the file's `order_id`. */
const numbersByName = (own: Shape, topic: Shape) => {
  const theirs = new Set(Array.from(topic.fields.values(), ({ name }) => name))
  const [exact, loose] = [new Map<string, number>(), new Map<string, number>()]
  for (const [number, { name }] of own.fields) {
    if (theirs.has(name)) exact.set(name, number)
    else loose.set(plainName(name), number)
  }
  return (name: string): number | undefined => exact.get(name) ?? loose.get(plainName(name))
}

/**
 * Finds the fields of the topic that the codec keeps under a new name, and whose name it gives to a new number. Java reads the old
 * field as before, and skips the new one.
 */
const retirementsIn = (own: Shape, topic: Shape) => {
  const names = new Set(Array.from(topic.fields.values(), ({ name }) => plainName(name)))
  const kindOf = (field: FieldShape) => `${titleOf(field)} ${field.isRequired === true} ${field.message?.fullName}`
  return (number: number, newNumber: number): boolean => {
    const field = own.fields.get(number)
    return field !== undefined && !names.has(plainName(field.name)) && !topic.fields.has(newNumber) &&
      kindOf(field) === kindOf(topic.fields.get(number)!)
  }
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

/** A PROTOBUF schema has the numbers only in a property, which leaves out nested messages, enums, oneofs and defaults. */
const shapeOf = ({ data, properties, type }: SchemaInfo): Shape => {
  if (type === "PROTOBUF_NATIVE") return rootShapeOf(data)
  const fields = new Map<number, FieldShape>()
  for (const { label, name, number, type: typeName } of JSON.parse(properties.__PARSING_INFO__ ?? "[]")) {
    const type = fieldTypes.find((it) => it.toUpperCase() === typeName)
    if (type !== undefined) {
      const [isRepeated, isRequired] = [label === "LABEL_REPEATED", label === "LABEL_REQUIRED"]
      fields.set(number, { name, type, isRepeated, isRequired, isImplicit: false })
    }
  }
  return { fullName: "", isMapEntry: false, fields }
}

export const fieldConflictsOf = (ownSchema: SchemaInfo, stored: SchemaInfo): ReadonlyArray<Finding> => {
  const seen = new Map<Shape, Set<Shape>>()
  const visit = (own: Shape | undefined, topic: Shape | undefined, outer: string): ReadonlyArray<Finding> => {
    if (own === undefined || topic === undefined || seen.get(own)?.has(topic)) return []
    seen.set(own, (seen.get(own) ?? new Set<Shape>()).add(topic))
    const [numberOf, isRetired] = [numbersByName(own, topic), retirementsIn(own, topic)]
    const ofFields = [...topic.fields].flatMap(([number, theirs]) => {
      const [path, ownNumber] = [pathTo(outer, theirs.name), numberOf(theirs.name) ?? number]
      if (ownNumber !== number && !isRetired(number, ownNumber)) return otherNumber(path, ownNumber, number)
      const field = own.fields.get(number)
      if (field === undefined) {
        return theirs.isRequired ? errorAt(path, `the codec lacks this required field, so Java fails; ${advice}`) : []
      }
      return typeConflictOf(field, theirs, path) ?? [
        ...zeroConflictsOf(field, theirs, path),
        ...symbolConflictsOf(field, theirs, path),
        ...visit(field.message, theirs.message, path)
      ]
    })
    return [...ofFields, ...oneofConflictsOf(own, topic, outer)]
  }
  const [own, topic] = [shapeOf(ownSchema), shapeOf(stored)]
  // Brokers refuse another message themselves.
  return own.fullName === topic.fullName ? visit(own, topic, "") : []
}

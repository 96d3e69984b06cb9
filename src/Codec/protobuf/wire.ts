/**
 * Reads Protobuf messages as plain objects, by a table of their fields.
 *
 * A table may come from a broker. The reflection of protobufjs would make code of its names, so only the library's
 * `Reader` is used here.
 */
import protobuf from "protobufjs/minimal.js"
import { keepShape } from "../../internal/keepShape.ts"
import type { Long } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import { inField, maxDepth, mismatch, tooDeep } from "../mismatch.ts"
import { type PlainObject, setOwn, utf8 } from "../plainData.ts"

/** The types of fields with their wire types, in the order of their numbers in a descriptor. */
// dprint-ignore
export const wireTypes = {
  double: 1, float: 5, int64: 0, uint64: 0, int32: 0, fixed64: 1, fixed32: 5, bool: 0, string: 2,
  group: 3, message: 2, bytes: 2, uint32: 0, enum: 0, sfixed32: 5, sfixed64: 1, sint32: 0, sint64: 0
} as const

export type FieldType = keyof typeof wireTypes

const rangeOf = (bits: bigint, isSigned: boolean): readonly [least: bigint, most: bigint] =>
  isSigned ? [-(1n << (bits - 1n)), (1n << (bits - 1n)) - 1n] : [0n, (1n << bits) - 1n]

// dprint-ignore
export const integerRanges: Readonly<Record<string, readonly [least: bigint, most: bigint]>> = {
  int32: rangeOf(32n, true), sint32: rangeOf(32n, true), sfixed32: rangeOf(32n, true),
  uint32: rangeOf(32n, false), fixed32: rangeOf(32n, false),
  int64: rangeOf(64n, true), sint64: rangeOf(64n, true), sfixed64: rangeOf(64n, true),
  uint64: rangeOf(64n, false), fixed64: rangeOf(64n, false)
}

export interface Shape {
  readonly fullName: string
  readonly isMapEntry: boolean
  /** The message's fields, by field number. */
  readonly fields: Map<number, FieldShape>
}

export interface FieldShape {
  readonly name: string
  readonly type: FieldType
  readonly isRepeated: boolean
  readonly isRequired?: boolean
  /** Whether writers omit the field when it has its type's zero value. */
  readonly isImplicit: boolean
  /** What readers get if the field is absent, unless that is its type's zero value. */
  readonly otherDefault?: string | undefined
  readonly oneof?: number | undefined
  readonly message?: Shape | undefined
  readonly symbols?: ReadonlyMap<number, string> | undefined
}

export const lengthDelimited = 2
export const endGroup = 4

const zeroOf = ({ symbols, type }: FieldShape): unknown => {
  if (type === "string") return ""
  if (type === "bytes") return new Uint8Array(0)
  return type === "bool" ? false : type.endsWith("64") ? 0n : symbols?.get(0) ?? 0
}

class MessageReader {
  private readonly reader: protobuf.Reader
  /**
   * How many more fields the reader may allocate. Two bytes can encode a message with any number of fields, so the
   * payload's size alone doesn't limit memory.
   */
  private fieldsLeft: number

  constructor(bytes: Uint8Array) {
    this.reader = new protobuf.Reader(bytes)
    this.fieldsLeft = 250_000 + 64 * bytes.length
  }

  newMessage({ fields, isMapEntry }: Shape): PlainObject {
    if ((this.fieldsLeft -= fields.size) < 0) mismatch(`${this.reader.len} bytes announce too many values`)
    const message: PlainObject = {}
    for (const field of fields.values()) {
      if (field.isRepeated) setOwn(message, field.name, field.message?.isMapEntry ? {} : [])
      else if ((field.isImplicit || isMapEntry) && !field.message) setOwn(message, field.name, zeroOf(field))
    }
    return message
  }

  /** Reads fields into a message, up to `end` or the end tag of a group. */
  readFields(shape: Shape, message: PlainObject, end: number, depth: number, isGroup = false): PlainObject {
    if (depth > maxDepth) tooDeep()
    const { reader } = this
    while (reader.pos < end) {
      const tag = reader.uint32()
      if (isGroup && (tag & 7) === endGroup) return message
      if (tag >>> 3 === 0) mismatch("a field has the number 0")
      const field = shape.fields.get(tag >>> 3)
      if (field === undefined) {
        reader.skipType(tag & 7)
        continue
      }
      if (field.oneof !== undefined) {
        for (const other of shape.fields.values()) {
          if (other !== field && other.oneof === field.oneof) delete message[other.name]
        }
      }
      try {
        this.readField(field, tag & 7, message, end, depth)
      } catch (thrown) {
        throw inField(field.name, thrown)
      }
    }
    return reader.pos === end && !isGroup ? message : mismatch("the bytes end too early")
  }

  private readEnd(limit: number): number {
    const end = this.reader.uint32() + this.reader.pos
    return end > limit ? mismatch("the bytes end too early") : end
  }

  private readField(field: FieldShape, wireType: number, message: PlainObject, limit: number, depth: number): void {
    const { isRepeated, message: inner, name, type } = field
    const before = Object.hasOwn(message, name) ? message[name] : undefined
    let value: unknown
    if (inner !== undefined && (wireType === lengthDelimited || wireType === wireTypes.group)) {
      // Protobuf merges a message field that occurs twice.
      const target = isRepeated || before === undefined ? this.newMessage(inner) : before as PlainObject
      const isGroup = wireType === wireTypes.group
      value = this.readFields(inner, target, isGroup ? limit : this.readEnd(limit), depth + 1, isGroup)
    } else if (wireType === wireTypes[type]) {
      value = this.readScalar(field)
    } else if (isRepeated && wireType === lengthDelimited) {
      const end = this.readEnd(limit)
      while (this.reader.pos < end) (before as Array<unknown>).push(this.readScalar(field))
      return this.reader.pos === end ? undefined : mismatch("the bytes end too early")
    } else {
      mismatch(`wire type ${wireType} is no ${type}`)
    }
    if (!isRepeated) setOwn(message, name, value)
    else if (Array.isArray(before)) before.push(value)
    else setOwn(before as PlainObject, String((value as PlainObject).key), (value as PlainObject).value ?? {})
  }

  private readScalar({ symbols, type }: FieldShape): unknown {
    const { reader } = this
    switch (type) {
      case "string":
        return utf8.decode(reader.bytes())
      case "bytes":
        return new Uint8Array(reader.bytes())
      case "enum": {
        const number = reader.int32()
        return symbols?.get(number) ?? number
      }
      case "uint64":
      case "fixed64":
        return BigInt.asUintN(64, Uint64.toBigInt(reader[type]() as Long))
      case "int64":
      case "sint64":
      case "sfixed64":
        return BigInt.asIntN(64, Uint64.toBigInt(reader[type]() as Long))
      case "message":
      case "group":
        return mismatch("the field's type is not described")
      default:
        return reader[type]()
    }
  }
}

keepShape(new MessageReader(new Uint8Array(0)))

export const readMessage = (shape: Shape, bytes: Uint8Array): PlainObject => {
  const reader = new MessageReader(bytes)
  return reader.readFields(shape, reader.newMessage(shape), bytes.length, 0)
}

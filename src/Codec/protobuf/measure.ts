/**
 * Estimates the memory of a decoded Protobuf message from its bytes, before a library builds it.
 *
 * Invalid bytes end the estimate. The decoder reports them afterwards.
 */
import protobuf from "protobufjs/minimal.js"
import { type Budget, sizes } from "../memory/decodeLimit.ts"
import { maxDepth, Mismatch, tooDeep } from "../mismatch.ts"
import { endGroup, type FieldShape, lengthDelimited, type Shape, wireTypes } from "./wire.ts"

const emptySizes = new WeakMap<Shape, number>()

/** The memory of an empty message: its lists, maps and zero values. */
const emptySizeOf = (shape: Shape): number => {
  if (!emptySizes.has(shape)) {
    const slot = shape.fields.size > 16 ? sizes.entry : sizes.slot
    const sizeOf = ({ isImplicit, isRepeated, type }: FieldShape) =>
      slot + (isRepeated ? sizes.list : isImplicit && type === "bytes" ? sizes.bytes : 0)
    emptySizes.set(shape, [...shape.fields.values()].reduce<number>((sum, field) => sum + sizeOf(field), sizes.object))
  }
  return emptySizes.get(shape)!
}

const scalarSizeOf = ({ type }: FieldShape): number =>
  sizes.slot + (type === "bytes" ? sizes.bytes : type === "string" ? sizes.text : type.endsWith("64") ? sizes.list : 0)

export const spendOnMessage = (budget: Budget, root: Shape, bytes: Uint8Array, keepsUnknown = false): void => {
  const reader = new protobuf.Reader(bytes)
  /** Peeks at the key of the map entry that starts here. Writers put the key first. */
  const peekKey = (entry: Shape): string => {
    const { pos } = reader
    const type = entry.fields.get(1)?.type
    const hasKey = reader.uint32() > 0 && reader.uint32() >>> 3 === 1 && type !== undefined && type !== "bool"
    const key = hasKey ? String(reader[type as "string"]()) : ""
    reader.pos = pos
    return key
  }
  const measure = (shape: Shape, end: number, depth: number): void => {
    if (depth > maxDepth) tooDeep()
    budget.spend(emptySizeOf(shape))
    let last: FieldShape | undefined
    let reach = 0
    while (reader.pos < end) {
      const tag = reader.uint32()
      const wireType = tag & 7
      if (wireType === endGroup) return
      const field = shape.fields.get(tag >>> 3)
      // V8 gives a growing array 17 slots at first, so the estimate counts them all.
      if (field?.isRepeated && field !== last) budget.spend(16 * sizes.slot)
      if (field?.message?.isMapEntry && wireType === lengthDelimited) {
        reach = budget.spendOnKey(peekKey(field.message), field === last ? reach : 0)
      }
      last = field
      if (field?.message !== undefined && (wireType === lengthDelimited || wireType === wireTypes.group)) {
        measure(field.message, wireType === lengthDelimited ? reader.uint32() + reader.pos : end, depth + 1)
      } else if (field?.isRepeated && wireType === lengthDelimited && wireTypes[field.type] !== lengthDelimited) {
        const packedEnd = reader.uint32() + reader.pos
        for (; reader.pos < packedEnd; reader.skipType(wireTypes[field.type])) budget.spend(scalarSizeOf(field))
      } else {
        const isKnown = field !== undefined && wireTypes[field.type] === wireType
        budget.spend(isKnown ? scalarSizeOf(field) : keepsUnknown ? sizes.object + sizes.bytes : 0)
        reader.skipType(wireType)
      }
    }
  }
  try {
    measure(root, bytes.length, 0)
  } catch (thrown) {
    if (thrown instanceof Mismatch) throw thrown
  }
}

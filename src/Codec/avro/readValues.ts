/**
 * Readers for the values of single Avro types. `reader.ts` chooses and combines them.
 */
import { callsBeforeCompiling } from "../effectSchema/schemaParser.ts"
import { sizes } from "../memory/decodeLimit.ts"
import { inField, mismatch } from "../mismatch.ts"
import { type PlainObject, setOwn } from "../plainData.ts"
import type { Input } from "./binary.ts"
import { generateReadFields, type ReadFields, type Step } from "./generatedFields.ts"
import { type Decimal, formatDecimal, toDate } from "./logicalTypes.ts"
import type { EnumType, IntegerType, RecordType } from "./type.ts"

export interface Read {
  (input: Input): unknown
  /** What the function does, for `generatedReader.ts`. A function that wraps this one has no parts, and is called as it is. */
  readonly parts?: Parts | undefined
}

export type Parts =
  | { readonly kind: "choice"; readonly choose: Read; readonly cases: ReadonlyMap<unknown, Read> }
  | { readonly kind: "array"; readonly readItem: Read }
  | RecordParts

export interface RecordParts {
  readonly kind: "record"
  readonly reader: RecordType
  /** Checks the limits on nesting and memory. `input.leave` must follow the fields. */
  readonly enter: (input: Input) => void
  readonly steps: () => ReadonlyArray<Step>
}

export const withParts = (parts: Parts | undefined, read: Read): Read => Object.assign(read, { parts })

export type ReadCount = (input: Input) => number | bigint

/** Wraps a reader so that each value charges `size` bytes to the memory budget. */
export const costing = (size: number, read: Read): Read => (input) => {
  input.budget.spend(size)
  return read(input)
}

const toSafeNumber = (value: number | bigint): number =>
  Number.isSafeInteger(Number(value))
    ? Number(value)
    : mismatch(`${value} is too large for a number; read the field as Schema.BigInt`)

export const readCountAs = (read: ReadCount, as: IntegerType["as"]): Read =>
  as === "Date"
    ? costing(sizes.date, (input) => toDate(read(input)))
    : as === "bigint"
    ? costing(sizes.number, (input) => BigInt(read(input)))
    : (input) => toSafeNumber(read(input))

export const readString: Read = (input) => {
  const text = input.readString()
  // V8 shares empty and one-character strings, so they cost no memory.
  if (text.length > 1) input.budget.spend(sizes.text)
  return text
}

/** Reads Avro `bytes`, or a `fixed` of the given `size`. */
export const readBytes = (size: number | undefined, decimal: Decimal | undefined): Read => {
  const read = (input: Input) => input.readFixed(size ?? input.readInt())
  return decimal === undefined
    ? costing(sizes.bytes, (input) => new Uint8Array(read(input)))
    : costing(4 * sizes.text + decimal.scale, (input) => formatDecimal(read(input), decimal))
}

export const readEnum = (writer: EnumType, reader: EnumType): Read => {
  const known = new Set(reader.symbols)
  return (input) => {
    const index = input.readInt()
    const symbol = writer.symbols[index] ?? mismatch(`${writer.name} has no symbol number ${index}`)
    return known.has(symbol)
      ? symbol
      : reader.default ?? mismatch(`the reader's ${reader.name} lacks the symbol ${symbol}, and has no default`)
  }
}

const checkCount = (count: number, bytes: number): void => {
  if (count > bytes) mismatch(`${count} items are announced, and ${bytes} bytes are left`)
}

/** Reads an Avro array as an array or a Set. With `as: "nothing"` the items are only skipped. */
export const readArray = (readItem: Read, as: "array" | "Set" | "nothing"): Read =>
  withParts(as === "array" ? { kind: "array", readItem } : undefined, (input) => {
    const items: Array<unknown> | undefined = as === "nothing" ? undefined : []
    input.enter(0)
    for (let count = input.readBlockCount(); count > 0; count = input.readBlockCount()) {
      const before = input.remaining
      const first = readItem(input)
      // Check the announced item count. The first item shows whether items take any bytes, because all values of a type do, or
      // none does.
      if (input.remaining === before) input.countEmptyItems(count)
      else checkCount(count, before)
      if (items === undefined) { while (--count > 0) readItem(input) }
      else {
        // V8 gives a growing array 17 slots at first, so charge the memory budget for 16 more.
        input.budget.spend((count + (items.length === 0 ? 16 : 0)) * (as === "Set" ? sizes.entry : sizes.slot))
        items.push(first)
        while (--count > 0) items.push(readItem(input))
      }
    }
    input.leave()
    if (items !== undefined) input.budget.spend(as === "Set" ? sizes.bytes : sizes.list)
    return as === "Set" ? new Set(items) : items
  })

export const readMap = (readValue: Read, as: "object" | "Map" | "nothing"): Read => (input) => {
  const map: Map<string, unknown> | PlainObject | undefined = as === "Map"
    ? new Map()
    : as === "object"
    ? {}
    : undefined
  let reach = 0
  input.enter(0)
  for (let count = input.readBlockCount(); count > 0; count = input.readBlockCount()) {
    checkCount(count, input.remaining)
    if (map !== undefined) input.budget.spend(sizes.bytes + count * (sizes.entry + sizes.text))
    for (; count > 0; count--) {
      const key = input.readString()
      const value = readValue(input)
      if (as === "object") reach = input.budget.spendOnKey(key, reach)
      if (map instanceof Map) map.set(key, value)
      else if (map !== undefined) setOwn(map, key, value)
    }
  }
  input.leave()
  if (map !== undefined) input.budget.spend(as === "Map" ? sizes.bytes : sizes.object)
  return map
}

const readIndex: Read = (input) => input.readInt()

export const readUnion = (branches: ReadonlyArray<Read>): Read =>
  withParts({ kind: "choice", choose: readIndex, cases: new Map(branches.entries()) }, (input) => {
    const index = input.readInt()
    return (branches[index] ?? mismatch(`the union has no branch number ${index}`))(input)
  })

const readEachField = (steps: ReadonlyArray<Step>, constants: PlainObject | undefined): ReadFields => (input) => {
  const record: PlainObject = constants === undefined ? {} : { ...constants }
  let i = 0
  try {
    for (; i < steps.length; i++) {
      const { read, target } = steps[i]
      const value = read(input)
      if (target === undefined) continue
      if (value !== null || target.nullAs === undefined) setOwn(record, target.name, value)
      else if (target.nullAs === "undefined") setOwn(record, target.name, undefined)
    }
  } catch (thrown) {
    throw inField(steps[i].name, thrown)
  }
  return record
}

/**
 * Reads a record, or skips it if there is no `reader` type. `plan` gives the steps that read the fields. It is called only
 * at the first value, because a record may be recursive.
 */
export const readRecord = (plan: () => ReadonlyArray<Step>, writer: RecordType, reader?: RecordType): Read => {
  const constants = reader?.constants
  const count = (reader?.fields.length ?? 0) + Object.keys(constants ?? {}).length
  // V8 keeps an object with more than 16 keys as a hash table, so each key is estimated at a higher memory cost.
  const size = reader === undefined ? 0 : sizes.object + count * (count > 16 ? sizes.entry : sizes.slot)
  const enter = (input: Input) => {
    input.enter(writer.fields.length)
    input.budget.spend(size)
  }
  let planned: ReadonlyArray<Step> | undefined
  const steps = () => planned ??= plan()
  let readFields: ReadFields | undefined
  let calls = 0
  return withParts(reader && { kind: "record", reader, enter, steps }, (input) => {
    readFields ??= readEachField(steps(), constants)
    // Without an Effect Schema the application gets these objects, and would see a different order of keys.
    if (calls <= callsBeforeCompiling && calls++ === callsBeforeCompiling && reader?.member !== undefined) {
      readFields = generateReadFields(steps(), constants) ?? readFields
    }
    enter(input)
    const record = readFields(input)
    input.leave()
    return record
  })
}

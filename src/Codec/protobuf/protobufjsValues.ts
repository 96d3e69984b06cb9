/**
 * Checks a value for a protobufjs type, where the library's `verify` lets wrong values pass: it ignores unknown keys, and
 * its encoder cuts a number to its field's bits, and makes bytes of anything that has a length.
 */
import { isUint8Array } from "node:util/types"
import type { Field, Type } from "protobufjs"
import protobuf from "protobufjs/minimal.js"
import type { Doubts } from "../doubts.ts"
import { memoize } from "../effectSchema/members.ts"
import { bytesOfBase64 } from "../json/javaForms.ts"
import { inField, maxDepth, mismatch, tooDeep } from "../mismatch.ts"
import { hasFields, isObject, type PlainObject, setOwn } from "../plainData.ts"
import { overflowsFloat } from "../primitives.ts"
import { signsOf, unknownKeyCheckOf } from "../unknownKeys.ts"
import { camelCase } from "./descriptors.ts"
import { type FieldType, integerRanges, wireTypes } from "./wire.ts"

const checkRange = (type: string, value: number | bigint): void => {
  const [least, most] = integerRanges[type]
  if (value < least || value > most) mismatch(`${value} is out of the range of ${type}`)
}

const isByte = (item: unknown): boolean => typeof item === "number" && (item & 255) === item

const checkedBytes = (value: unknown): unknown => {
  // Unlike `every`, `findIndex` visits the holes of a list.
  if (isUint8Array(value) || (Array.isArray(value) && value.findIndex((item) => !isByte(item)) < 0)) return value
  // PostgreSQL and MIME break base64 into lines.
  return (typeof value === "string" ? bytesOfBase64(value.replaceAll(/\r?\n/g, "")) : undefined) ??
    mismatch(
      "expected a Uint8Array, a list of bytes or exact base64; " +
        `send Buffer.from(text, "base64") for any other base64, also without padding or for URLs, ` +
        `and Buffer.from(text, "utf8") only for plain text`
    )
}

const isHalf = (half: unknown): half is number =>
  typeof half === "number" && (half === (half | 0) || half === half >>> 0)

/** Two halves without `unsigned` are only bits, which the field's type gives their meaning. */
const checkLong = (type: string, { high, low, unsigned }: PlainObject): void => {
  if (!isHalf(low) || !isHalf(high)) return mismatch("expected a whole number or a Long")
  if (typeof unsigned !== "boolean" || (high | 0) >= 0) return
  checkRange(type, (BigInt(unsigned ? high >>> 0 : high | 0) << 32n) + BigInt(low >>> 0))
}

const checkedItem = (field: Field, value: unknown, doubts: Doubts, depth: number): unknown => {
  const { resolvedType, type } = field
  if (resolvedType !== null) {
    return "fieldsArray" in resolvedType ? checkedMessage(resolvedType, value, doubts, depth + 1) : value
  }
  // protobufjs writes a lone surrogate in a short text as invalid UTF-8.
  if (type === "string" && typeof value === "string") return value.toWellFormed()
  if (type === "bytes") return checkedBytes(value)
  if (type.endsWith("64") && isObject(value)) checkLong(type, value)
  if (type === "float" && overflowsFloat(value as number)) {
    mismatch(`${value} is out of the range of float`)
  }
  if (!Object.hasOwn(integerRanges, type) || (typeof value !== "number" && typeof value !== "bigint")) return value
  checkRange(type, value)
  if (typeof value === "number") return value
  if (type.endsWith("32")) return Number(value)
  return { low: Number(BigInt.asIntN(32, value)), high: Number(BigInt.asIntN(32, value >> 32n)) }
}

const checkedField = (field: Field, value: unknown, doubts: Doubts, depth: number): unknown => {
  const checked = (item: unknown) => checkedItem(field, item, doubts, depth)
  if (field.repeated) return Array.isArray(value) ? value.map(checked) : value
  if (!field.map) return checked(value)
  if (!hasFields(value)) return mismatch("expected a plain object for the map")
  const { keyType } = field as unknown as { readonly keyType: string }
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => {
      // protobufjs decodes a 64-bit map key as eight characters, one per byte.
      if (Object.hasOwn(integerRanges, keyType) && /^-?\d+$/.test(key)) checkRange(keyType, BigInt(key))
      return [key.toWellFormed(), checked(item)]
    })
  )
}

const zeroFields = new WeakMap<Type, ReadonlyArray<readonly [field: Field, bytes: Uint8Array]>>()

/**
 * The fields whose zero value must be written explicitly. A type of a Protobuf edition is registered as proto2, where an
 * omitted field has no value and doesn't mean zero.
 */
const zerosOf = (type: Type) => {
  if (!zeroFields.has(type)) {
    // protobufjs resolves the features of a type's fields only in `setup`.
    type.setup()
    let outermost = type
    while (outermost.parent !== null && "fieldsArray" in outermost.parent) outermost = outermost.parent as Type
    const implicit = (outermost as { _edition?: string })._edition === "proto3" ?
      [] :
      type.fieldsArray.filter((field) =>
        !field.hasPresence && !field.repeated && !field.map &&
        !(field.resolvedType && "fieldsArray" in field.resolvedType)
      )
    zeroFields.set(
      type,
      implicit.map((field) => {
        const wireType = wireTypes[field.resolvedType === null ? field.type as FieldType : "enum"]
        const zero = new Uint8Array(wireType === wireTypes.double ? 8 : wireType === wireTypes.float ? 4 : 1)
        return [field, protobuf.Writer.create().uint32(field.id * 8 + wireType).raw(zero).finish()]
      })
    )
  }
  return zeroFields.get(type)!
}

const isZero = (value: unknown): boolean =>
  value == null || Object.is(value, 0) || value === false || (value as ArrayLike<unknown>).length === 0 ||
  (isObject(value) && value.low === 0 && value.high === 0)

/** Only own fields count as present, because a decoded message inherits the defaults of its absent ones. */
const keyCheckOf = memoize((type: Type) => unknownKeyCheckOf(type.name, Object.keys(type.fields)))

/** Whether a class gives its instances a getter of this name. The defaults that a decoded message inherits are plain values. */
const hasGetter = (prototype: object | null, name: string): boolean =>
  prototype !== null && prototype !== Object.prototype &&
  (Object.hasOwn(prototype, name)
    ? Object.getOwnPropertyDescriptor(prototype, name)!.get !== undefined
    : hasGetter(Object.getPrototypeOf(prototype), name))

/** A copy of the value that the library encodes without loss. */
export const checkedMessage = (type: Type, value: unknown, doubts: Doubts, depth = 0): PlainObject => {
  if (depth > maxDepth) tooDeep()
  if (!hasFields(value)) return mismatch(`expected an object with the fields of ${type.name}`)
  const message: PlainObject = {}
  for (const key of Object.keys(value)) {
    if (value[key] == null || key === "$unknowns") continue
    if (Object.hasOwn(type.fields, key)) {
      try {
        setOwn(message, key, checkedField(type.fields[key].resolve(), value[key], doubts, depth))
      } catch (thrown) {
        throw inField(key, thrown)
      }
      continue
    }
    const meant = type.fieldsArray.find(({ name }) =>
      signsOf(name) === signsOf(key) && camelCase(name) === camelCase(key)
    )?.name
    if (meant !== undefined && !Object.hasOwn(value, meant)) {
      mismatch(`${type.name} has no field ${key}; protobufjs calls it ${meant}`)
    }
    // protobufjs's `toObject` adds a key that names the chosen member of a oneof, so that key is allowed.
    if (!Object.hasOwn(type.oneofs ?? {}, key)) keyCheckOf(type)(value, key, doubts)
  }
  // protobufjs reads an inherited field only if it is repeated or required, and would drop the other getters of a class.
  const prototype = value.$type === type ? null : Object.getPrototypeOf(value)
  for (const field of type.fieldsArray) {
    if (!(field.repeated || field.required || hasGetter(prototype, field.name))) continue
    if (Object.hasOwn(value, field.name) || value[field.name] == null) continue
    setOwn(message, field.name, checkedField(field.resolve(), value[field.name], doubts, depth))
  }
  const zeros = zerosOf(type).filter(([{ name }]) => isZero(message[name])).map(([, bytes]) => bytes)
  const unknowns = value.$unknowns as ReadonlyArray<Uint8Array> | undefined
  if (zeros.length > 0 || unknowns !== undefined) message.$unknowns = [...zeros, ...unknowns ?? []]
  return message
}

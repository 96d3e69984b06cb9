/**
 * Converts values of Effect's classes, such as `Option` and `BigDecimal`, to Avro values and back.
 */
import * as BigDecimal from "effect/BigDecimal"
import * as DateTime from "effect/DateTime"
import * as Option from "effect/Option"
import { mismatch } from "../mismatch.ts"
import { isObject } from "../plainData.ts"
import { decimalText } from "./logicalTypes.ts"
import type { Adapter, Type } from "./type.ts"

const dateTime: Adapter = { is: DateTime.isDateTime, fromAvro: DateTime.fromDateUnsafe, toAvro: DateTime.toDateUtc }

const bigDecimal: Adapter = {
  is: BigDecimal.isBigDecimal,
  // Refuse an empty string, which Effect would parse as the decimal zero.
  fromAvro: (text: string) =>
    Option.getOrUndefined(text === "" ? Option.none() : BigDecimal.fromString(text)) ??
      mismatch("the text is no decimal"),
  toAvro: ({ scale, value }: BigDecimal.BigDecimal) => decimalText(value, scale)
}

export const adapterOfForm = (form: string): Adapter | undefined =>
  form === "DateTimeUtc" ? dateTime : form === "BigDecimal" ? bigDecimal : undefined

export const option: Adapter = { is: Option.isOption, fromAvro: Option.fromNullOr, toAvro: Option.getOrNull }

export const undefinedForNull: Adapter = { is: (value) => value == null, fromAvro: () => undefined, toAvro: () => null }

/**
 * Wraps a value as `{ _tag, value }`, to tell apart union branches with the same JavaScript values, such as `int` and
 * `double`.
 */
export const tagged = (_tag: unknown): Adapter => ({
  is: (box) => isObject(box) && box._tag === _tag,
  fromAvro: (value) => ({ _tag, value }),
  toAvro: (box) => box.value
})

/** Returns the type with `outer` as its adapter. If the type already has an adapter, the two are chained. */
export const adapted = (type: Type, outer: Adapter): Type => {
  const inner = type.adapter
  return {
    ...type,
    adapter: inner === undefined ? outer : {
      is: outer.is,
      fromAvro: (value) => outer.fromAvro(inner.fromAvro(value)),
      toAvro: (value) => inner.toAvro(outer.toAvro(value) ?? mismatch("the definition allows no null"))
    }
  }
}

/**
 * Compares the units of a producer's times with those of the topic.
 *
 * Brokers don't compare logical types, and a Java reader takes each number in its own unit. So a time that is written in
 * another unit than the topic's is read as 1970 or as the year 55840, without an error.
 */
import type { UnitConflict } from "../topicRules.ts"
import { meetingsOf } from "./resolution.ts"
import { describe, type Type, unitOf } from "./type.ts"

/** The unit of the numbers that a bound type writes. */
const nanosOf = (type: Type | undefined): bigint | undefined =>
  type && (("keepsCount" in type ? undefined : unitOf(type)?.nanos) ?? type.member?.nanos)

export const hasTimes = (type: Type): boolean => meetingsOf(type, type).some(({ from }) => nanosOf(from) !== undefined)

export const unitConflictsOf = (own: Type, topic: Type): ReadonlyArray<UnitConflict> =>
  meetingsOf(own, topic).flatMap(({ from, path, to }) => {
    if (from === undefined || to === undefined || !("unit" in from) || nanosOf(from) === undefined) return []
    const unit = unitOf(to)
    const isDefault = from.isDefaultUnit === true
    if (unit === undefined ? !isDefault : unit.nanos === nanosOf(from)) return []
    const written = unitOf(from) === undefined || from.keepsCount ? "a plain number" : unitOf(from)!.name
    const advice = unit === undefined
      ? "use Schema.DateFromMillis if the topic counts milliseconds"
      : from.keepsCount
      ? "set strict: true to convert it, unless the topic still has unconverted messages"
      : `set register: false, or annotate the field with { avro: { type: "${unit.kind}", logicalType: "${unit.name}" } }`
    return [{
      severity: "error",
      path,
      message: `the topic has ${describe(to)}, the codec has ${written}, and Java doesn't convert; ${advice}`,
      isDefault: unit !== undefined && (isDefault || unitOf(from) === undefined)
    }]
  })

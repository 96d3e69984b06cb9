/**
 * Compares the units of a producer's times with those of the topic.
 *
 * Brokers don't compare logical types, and a Java reader takes each number in its own unit. So a time that is written in
 * another unit than the topic's is read as 1970 or as the year 55840, without an error.
 */
import { isObject, type PlainObject } from "../plainData.ts"
import type { UnitConflict } from "../registry/topicRules.ts"
import { nanosPerMilli, type TimeUnit, timeUnitOf } from "./logicalTypes.ts"
import { meetingsOf } from "./resolution.ts"
import { describe, type IntegerType, source, type Type, unitOf } from "./type.ts"

/** The time unit, in nanoseconds, of the numbers that the codec writes for this type. */
const nanosOf = (type: Type | undefined): bigint | undefined => type && (unitOf(type)?.nanos ?? type.member?.nanos)

export const hasTimes = (type: Type): boolean => meetingsOf(type, type).some(({ from }) => nanosOf(from) !== undefined)

const timesOf = (own: Type, topic: Type) =>
  meetingsOf(own, topic).flatMap(({ from, path, to }) =>
    from !== undefined && to !== undefined && "unit" in from && nanosOf(from) !== undefined ? { from, path, to } : []
  )

/** Whether a time field may adopt the topic's time unit: the user chose no unit, and the topic's unit loses no precision. */
const mayTake = (time: IntegerType, unit: TimeUnit): boolean =>
  (time.isDefaultUnit === true || unitOf(time) === undefined) && unit.kind === time.kind &&
  unit.since === (time.member?.meaning === "Duration" ? "midnight" : "1970") &&
  unit.nanos <= (time.member?.nanos ?? nanosPerMilli)

/** The time units to adopt, keyed by the JSON of the codec's types. A time that keeps its own unit has undefined. */
type Units = ReadonlyMap<unknown, TimeUnit | undefined>

const unitsToTake = (own: Type, topic: Type): Units => {
  const units = new Map<unknown, TimeUnit | undefined>()
  for (const { from, to } of timesOf(own, topic)) {
    const unit = unitOf(to)
    // A record that is used in several fields may have different time units at those places on the topic. Its time then keeps
    // its own unit.
    const isAgreed = !units.has(from[source]) || units.get(from[source]) === unit
    const takes = unit !== undefined && isAgreed && unit.nanos !== nanosOf(from) && mayTake(from, unit)
    units.set(from[source], takes ? unit : undefined)
  }
  return units
}

/** Each time follows the first of the topic's types that has it. `own` is bound to the Effect Schema. */
export const unitsOfVersions = (own: Type, versions: ReadonlyArray<Type>): Units =>
  new Map(versions.toReversed().flatMap((topic) => [...unitsToTake(own, topic)]))

/** Milliseconds, which JSR-310 means for Java, for each time of a default unit that has no entry in `known`. */
export const jsr310Units = (own: Type, known: Units): Units =>
  new Map(
    timesOf(own, own)
      .filter(({ from }) => from.isDefaultUnit === true && !known.has(from[source]))
      .map(({ from }) => [from[source], timeUnitOf("long", "timestamp-millis")])
  )

/** Returns the JSON of the codec's definition with these time units. `parsed` is the parsed definition. */
export const definitionInUnits = (definition: unknown, parsed: Type, units: Units): unknown => {
  const change = (json: unknown, type: Type): unknown => {
    const unit = units.get(type[source])
    if (unit !== undefined) return { ...isObject(json) ? json : type[source], logicalType: unit.name }
    if (type.kind === "union") return type.branches.map((branch, i) => change((json as Array<unknown>)[i], branch))
    if (!isObject(json)) return json
    if (type.kind === "array") return { ...json, items: change(json.items, type.items) }
    if (type.kind === "map") return { ...json, values: change(json.values, type.values) }
    // A record's JSON without `fields` only refers to the record by name, so there is nothing to change in it.
    if (type.kind !== "record" || !Array.isArray(json.fields)) return json
    const fields = json.fields.map((it: PlainObject, i) => ({ ...it, type: change(it.type, type.fields[i].type) }))
    return { ...json, fields }
  }
  return [...units.values()].some((unit) => unit !== undefined) ? change(definition, parsed) : definition
}

export const unitConflictsOf = (own: Type, topic: Type): ReadonlyArray<UnitConflict> => {
  const taken = unitsToTake(own, topic)
  return timesOf(own, topic).flatMap(({ from, path, to }) => {
    const unit = unitOf(to)
    const fits = unit === undefined
      ? from.isDefaultUnit !== true
      : unit.nanos === nanosOf(from) && unit.since === (unitOf(from) ?? unit).since
    if (fits) return []
    const written = unitOf(from)?.name ?? "a plain number"
    const advice = unit === undefined
      ? "use Schema.DateFromMillis if the topic counts milliseconds"
      : `set register: false, or annotate the field with { avro: { type: "${unit.kind}", logicalType: "${unit.name}" } }`
    return [{
      severity: "error",
      path,
      message: `the topic has ${describe(to)}, the codec has ${written}, and Java doesn't convert; ${advice}`,
      isDefault: taken.get(from[source]) !== undefined
    }]
  })
}

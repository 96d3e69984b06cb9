/**
 * The validation of options, for all modules. A *rule* checks and converts one value, as plain JavaScript or a Config
 * may give it, and describes the values that it allows.
 *
 * Each options type has a table of rules, made by {@link struct}. The compiler demands a rule for each of the type's
 * keys. A check that involves two options stays with the module that knows both.
 */
import * as ByteSize from "effect/ByteSize"
import * as DateTime from "effect/DateTime"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Result from "effect/Result"
import { inspect } from "node:util"
import { plainName } from "../internal/nearestName.ts"
import { type Properties, recordOf } from "../internal/properties.ts"
import { invalidConfig, type PulsarError } from "../PulsarError.ts"
import { isPadded, paddedText, subscriptionCure } from "./padding.ts"
import { unknownKeysOf } from "./unknownKeys.ts"

export interface Rule<out A> {
  /** The allowed values, as text that completes the sentence "it must be". */
  readonly allowed: string
  /** Checks and converts an option's value. Throws a {@link Refusal} if it is invalid. */
  readonly read: (value: unknown, name: string) => A
}

/** The type of an option's value after its validation rule has checked and converted it. */
export type Checked<R> = R extends Rule<infer A> ? A : never

class Refusal extends Error {}

const show = (value: unknown): string =>
  Duration.isDuration(value)
    ? Duration.format(value)
    : typeof value === "string"
    ? JSON.stringify(value.length > 100 ? `${value.slice(0, 100)}…` : value)
    : inspect(value, { depth: 0, breakLength: Infinity, maxArrayLength: 5, maxStringLength: 40 })

/** Describes a value by its type only, for options that may hold a secret. */
const showKind = (value: unknown): string =>
  typeof value === "string"
    ? "text"
    : typeof value === "object"
    ? Array.isArray(value) ? "a list" : "another object"
    : show(value)

/** The end of the error text for an invalid time. */
export const dateTimeAdvice = (value: unknown): string =>
  DateTime.isDateTime(value) ? "; convert a DateTime with DateTime.toEpochMillis" : ""

/** The error text for an invalid option value. */
export const refusalOf = (name: string, value: unknown, allowed: string, shown = show): string =>
  `${name || "the options argument"} is ${shown(value)}; it must be ${allowed}`

/** Builds a validation rule for an optional, nullable option. `parse` rejects a value by returning undefined. */
export const rule = <A>(
  allowed: string,
  parse: (value: {}, name: string) => A | undefined,
  shown = show
): Rule<A | undefined> => ({
  allowed,
  read: (value, name) => {
    if (value === undefined || value === null) return undefined
    const parsed = parse(value, name)
    if (parsed === undefined) {
      throw new Refusal(refusalOf(name, value, allowed, shown))
    }
    return parsed
  }
})

/** Adds a default value to a validation rule. `otherwise` has the form in which a user would write the option. */
export const withDefault = <A>({ allowed, read }: Rule<A | undefined>, otherwise: {}): Rule<A> => {
  const parsed = read(otherwise, "")!
  return { allowed, read: (value, name) => read(value, name) ?? parsed }
}

export const required = <A>({ allowed, read }: Rule<A | undefined>): Rule<A> => ({
  allowed,
  read: (value, name) => {
    const parsed = read(value, name)
    if (parsed === undefined) throw new Refusal(`${name} is missing; it must be ${allowed}`)
    return parsed
  }
})

/** A validation rule that accepts anything, for an option that has its own parser, such as a topic name or a URL. */
export const parsedElsewhere = <A>(): Rule<A> => ({ allowed: "", read: (value) => value as A })

/** The validation rule for an object or function that is used as is. Its error doesn't show the value. */
export const shaped = <A>(allowed: string, is: (value: Readonly<Record<string, unknown>>) => boolean) =>
  rule(allowed, (value) => is(value) ? value as A : undefined, showKind)

/**
 * The validation rule for a `topic` option. It checks only that the value has a codec; the name is parsed elsewhere.
 */
export const topic = required(
  shaped("a topic with its codec, from Topic.make", ({ codec }) => typeof codec === "object")
)

export const callback = <F>() => shaped<F>("a function", (value) => typeof value === "function")

/**
 * Extends the validation rule `other` to accept further values. `special` is tried first, and returns undefined to
 * leave a value to `other`.
 */
export const or = <A, B>(other: Rule<A | undefined>, allowed: string, special: (value: unknown) => B | undefined) => ({
  allowed: `${other.allowed}, or ${allowed}`,
  read(value: unknown, name: string): A | B | undefined {
    try {
      return special(value) ?? other.read(value, name)
    } catch (error) {
      const isOwn = error instanceof Refusal && error.message.startsWith(`${name} is `)
      throw isOwn ? new Refusal(`${error.message}, or ${allowed}`) : error
    }
  }
})

const flagOf = (value: unknown): boolean | undefined => {
  const word = typeof value === "object" ? "" : String(value).toLowerCase()
  return word === "true" || word === "1" ? true : word === "false" || word === "0" ? false : undefined
}

export const flag = rule("true or false", flagOf)

/**
 * Matches `true` or `false`, as a boolean or as text. 0 and 1 don't match, because the option may also accept numbers.
 */
const isWord = (word: string, value: unknown) => typeof value !== "object" && String(value).toLowerCase() === word

export const orTrue = <A>(other: Rule<A | undefined>) =>
  or(other, "true", (value) => isWord("true", value) || undefined)

export const orFalse = <A>(other: Rule<A | undefined>) =>
  or(other, "false", (value) => isWord("false", value) ? false as const : undefined)

export const orFlag = <A>(table: Rule<A | undefined>) => or(table, "false", flagOf)

const textOf = (value: unknown) =>
  typeof value === "string" ? value : Number.isFinite(value) ? String(value) : undefined

export const text = rule("text", textOf)

export const nonEmptyText = rule("text that is not empty", (value) => textOf(value) || undefined)

/** Refuses a name with a blank or an invisible character around it. */
export const unpadded = ({ allowed, read }: Rule<string | undefined>, cure?: string): Rule<string | undefined> => ({
  allowed,
  read: (value, name) => {
    const given = read(value, name)
    if (given !== undefined && isPadded(given)) throw new Refusal(`${name} ${paddedText(given, cure)}`)
    return given
  }
})

/** The validation rule for a name that the broker gets, and that may be empty. */
export const name = unpadded(text)

export const subscriptionName = unpadded(nonEmptyText, subscriptionCure)

export const integer = (least: number, most = Number.MAX_SAFE_INTEGER) =>
  rule(
    most === Number.MAX_SAFE_INTEGER
      ? `a whole number of at least ${least}`
      : `a whole number from ${least} to ${most}`,
    (value) =>
      typeof value === "number" && Number.isInteger(value) && value >= least && value <= most ? value : undefined
  )

/** The validation rule for a number within limits. It also accepts a number as text. */
export const number = (least: number, most = Infinity) =>
  rule(most === Infinity ? `a number of at least ${least}` : `a number from ${least} to ${most}`, (value) => {
    const parsed = typeof value === "number" || (typeof value === "string" && value !== "") ? Number(value) : NaN
    return parsed >= least && parsed <= most ? parsed : undefined
  })

/** The validation rule for a size, given as a number or as text like `"5 MiB"`. The result is in bytes. */
export const byteSize = (least: number) =>
  rule(`a whole number of bytes, at least ${least}, or a size like "64 MiB"`, (value) => {
    const bytes = Option.getOrUndefined(Option.flatMap(ByteSize.fromInput(value as ByteSize.Input), ByteSize.toNumber))
    return bytes !== undefined && bytes >= least ? bytes : undefined
  })

const durationUnits = ["weeks", "days", "hours", "minutes", "seconds", "milliseconds", "microseconds", "nanoseconds"]

/** Parses a duration; undefined if it is invalid. `Duration.fromInput` alone reads NaN and unknown objects as zero. */
export const durationOf = (value: unknown): Duration.Duration | undefined => {
  if (Duration.isDuration(value)) return value
  const parts: ReadonlyArray<unknown> = typeof value !== "object" || value === null
    ? [value]
    : Array.isArray(value)
    ? value
    : durationUnits.map((unit) => Reflect.get(value, unit)).filter((part) => part !== undefined)
  const isNonsense = parts.length === 0 ||
    parts.some((part) => typeof value === "object" ? Number.isNaN(Number(part)) : Number.isNaN(part))
  return isNonsense ? undefined : Option.getOrUndefined(Duration.fromInput(value as Duration.Input))
}

export const durationWhere = (allowed: string, fits: (millis: number) => boolean) =>
  rule(`${allowed}, like "30 seconds"`, (value) => {
    const parsed = durationOf(value)
    return parsed !== undefined && fits(Duration.toMillis(parsed)) ? parsed : undefined
  })

export const duration = durationWhere("a duration of 0 or more", (millis) => millis >= 0)

export const positiveDuration = durationWhere("a duration above 0", (millis) => millis > 0)

/** The time until a deadline, which may have passed. */
export const timeLeft = durationWhere("a duration", () => true)

/** The choice that a text means in any spelling, such as `Key_Shared` for `keyShared`. */
export const choiceOf = <const C extends string>(choices: ReadonlyArray<C>, value: unknown): C | undefined =>
  typeof value === "string" ? choices.find((choice) => plainName(choice) === plainName(value)) : undefined

/** The validation rule for one of several strings. `aliases` are other accepted words, which errors don't list. */
export const oneOf = <const C extends string>(
  choices: ReadonlyArray<C>,
  aliases: Readonly<Record<string, NoInfer<C>>> = {}
) =>
  rule<C>(`one of ${choices.map((choice) => `"${choice}"`).join(", ")}`, (value) => {
    const alias = choiceOf(Object.keys(aliases), value)
    return alias === undefined ? choiceOf(choices, value) : aliases[alias]
  })

export const listOf = <A>(item: Rule<A | undefined>) =>
  rule<ReadonlyArray<A>>(
    "a list",
    (value, name) =>
      Array.isArray(value) ? value.map((one, i) => required(item).read(one, `${name}[${i}]`)) : undefined,
    showKind
  )

const propertyValue = required(rule("text", (value) => typeof value === "boolean" ? String(value) : textOf(value)))

export const properties = rule<Properties>(
  "an object of strings",
  (value, name) =>
    typeof value !== "object" || Array.isArray(value) ? undefined : Object.fromEntries(
      Object.entries(recordOf(value as Properties)).map((
        [key, one]
      ) => [key, propertyValue.read(one, `${name}.${key}`)])
    )
)

export const routePath = rule(
  "a path that begins with /",
  (path) => typeof path === "string" && path.startsWith("/") ? path as `/${string}` : undefined
)

type KeysOf<T> = T extends unknown ? keyof T : never

export type Fields<R> = { readonly [K in keyof R]: Checked<R[K]> }

/**
 * Builds the validation of the options type `T` from one rule per key. The value `false`, as from `condition && { ...
 * }`, counts as no options. Any other key is refused, unless `isOpen` says that another library makes the object.
 */
export const struct = <T>() => <R extends Readonly<Record<KeysOf<T>, Rule<unknown>>>>(rules: R, isOpen = false) => {
  const names = Object.keys(rules) as Array<keyof R & string>
  const whole = rule(`an object with the keys ${names.join(", ")}`, (given, name) => {
    if (typeof given !== "object" || Array.isArray(given)) return undefined
    const prefix = name === "" ? "" : `${name}.`
    const fields: Record<string, unknown> = {}
    const problems = isOpen ? [] : unknownKeysOf(given, rules, prefix)
    for (const key of names) {
      const field = read(rules[key], Reflect.get(given, key), prefix + key)
      if (field._tag === "Success") fields[key] = field.success
      else problems.push(field.failure)
    }
    if (problems.length > 0) throw new Refusal(problems.join(". "))
    return fields as Fields<R>
  }, showKind)
  const table: Rule<Fields<R> | undefined> = {
    allowed: whole.allowed,
    read: (value, name) => whole.read(value || undefined, name)
  }
  return table
}

export const defaultsOf = <A>(table: Rule<A | undefined>): A => table.read({}, "")!

/** Validates a value with a rule. Returns the checked value, or the error text for the user. */
export const read = <A>(rule: Rule<A>, value: unknown, name = ""): Result.Result<A, string> => {
  try {
    return Result.succeed(rule.read(value, name))
  } catch (error) {
    if (error instanceof Refusal) return Result.fail(error.message)
    throw error
  }
}

export interface Call {
  readonly operation: string
  readonly topic?: string | undefined
}

/** Checks a call's options. */
export const check = <A>(table: Rule<A | undefined>, given: unknown, call: Call): Effect.Effect<A, PulsarError> =>
  Effect.suspend(() => {
    const checked = read(table, given || {})
    return checked._tag === "Success"
      ? Effect.succeed(checked.success!)
      : Effect.fail(invalidConfig(call.operation, checked.failure, call.topic))
  })

/** Validates the options of a synchronous constructor. Invalid options go to `refuse`, which throws. */
export const checkSync = <A>(
  table: Rule<A | undefined>,
  given: unknown,
  operation: string,
  refuse = (problem: string): never => {
    throw new TypeError(`${operation}: ${problem}`)
  }
): A => Result.getOrElse(read(table, given || {}), refuse)!

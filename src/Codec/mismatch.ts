/**
 * The failure of code that walks a value, its bytes or its definition, with the path of the failing field.
 *
 * A walk throws a `Mismatch`. The functions here turn it into a typed error, so no `Mismatch` leaves a codec.
 */
import * as Cause from "effect/Cause"
import * as Exit from "effect/Exit"
import * as Predicate from "effect/Predicate"
import { causesOf, unwrapUnknown } from "../internal/unwrapUnknown.ts"
import { DecodeError, EncodeError, invalidConfig } from "../PulsarError.ts"

/** The deepest nesting of values and definitions. */
export const maxDepth = 1000
const maxPathLength = 200
const brand = "~effect-pulsar/Mismatch"

/**
 * A failure at a path in a value or definition. It is not an `Error`, because a stack trace would cost more than
 * decoding the message.
 */
export class Mismatch {
  readonly problem: string
  readonly [brand] = true
  path = ""

  /** A codec's topic rules may throw the mismatch of another copy of this package. */
  static [Symbol.hasInstance](value: unknown): boolean {
    return Predicate.hasProperty(value, brand)
  }

  constructor(problem: string) {
    this.problem = problem
  }
}

export const mismatch = (problem: string): never => {
  throw new Mismatch(problem)
}

export const tooDeep = (): never => mismatch(`the nesting is deeper than ${maxDepth} levels`)

/** Puts a field's name in front of a mismatch's path. */
export const inField = (name: string, thrown: unknown): unknown => {
  if (thrown instanceof Mismatch && thrown.path.length < maxPathLength) {
    thrown.path = thrown.path === "" ? name : `${name}.${thrown.path}`
  }
  return thrown
}

export const pathTo = (path: string, name: string): string =>
  path === "" ? name : path.length < maxPathLength ? `${path}.${name}` : path

/** What a check or a transformation threw. Effect's parsers wrap it in errors that don't describe it. */
export const unwrapped = (thrown: unknown): unknown =>
  thrown instanceof Error && thrown.name === "Error" && Cause.isCause(thrown.cause)
    ? unwrapped(Cause.squash(thrown.cause))
    : thrown

export const isStackOverflow = (thrown: unknown): boolean => {
  const error = unwrapped(thrown)
  return error instanceof RangeError && /call stack/i.test(error.message)
}

/** Whether a synchronous parser has met an asynchronous step, or an error has that cause. It says nothing about the value. */
export const isAsyncStep = (thrown: unknown): boolean => causesOf(unwrapped(thrown)).some(Cause.isAsyncFiberError)

const stepDefects = new WeakSet<object>()

/**
 * Marks the defect of a step of `Codec.effectful`, or a codec's interruption of itself. Either may be a service's outage. A defect that is
 * no object is wrapped.
 */
export const asStepDefect = (thrown: unknown): object => {
  const cause = unwrapUnknown(unwrapped(thrown))
  const defect = Predicate.isObjectKeyword(cause) ? cause : new Error(String(cause))
  stepDefects.add(defect)
  return defect
}

/** Whether a schema's step couldn't run, has died or was interrupted, so that its message may be valid. */
export const isUnfinishedStep = (error: DecodeError): boolean =>
  isAsyncStep(error) || causesOf(error).some((it) => Predicate.isObjectKeyword(it) && stepDefects.has(it))

const asyncStepDetails = (subject: string, thrown: unknown) => ({
  message: `${subject}: the schema has an asynchronous step; make the codec with Codec.effectful`,
  cause: unwrapped(thrown)
})

/** Describes a failure as text, prefixed with its path. */
export const problemOf = (thrown: unknown): string =>
  thrown instanceof Mismatch
    ? `${thrown.path === "" ? "" : `${thrown.path}: `}${thrown.problem}`
    : isStackOverflow(thrown)
    ? "the nesting is too deep, or has no end"
    : String(thrown instanceof Error ? thrown.message : thrown)

const detailsOf = (subject: string, thrown: unknown) => ({
  message: `${subject}: ${problemOf(unwrapped(thrown))}`,
  ...(thrown instanceof Mismatch ? undefined : { cause: thrown })
})

export const failDecoding = (subject: string, thrown: unknown): Exit.Exit<never, DecodeError> =>
  Exit.fail(new DecodeError(isAsyncStep(thrown) ? asyncStepDetails(subject, thrown) : detailsOf(subject, thrown)))

export const failEncoding = (subject: string, thrown: unknown): Exit.Exit<never, EncodeError> =>
  Exit.fail(
    new EncodeError(
      isAsyncStep(thrown) ? asyncStepDetails("the value can't be encoded", thrown) : detailsOf(subject, thrown)
    )
  )

/** Runs a codec's constructor. A failure is thrown as an `InvalidConfigError`. */
export const construct = <A>(operation: string, make: () => A): A => {
  try {
    return make()
  } catch (thrown) {
    throw invalidConfig(operation, detailsOf("the schema can't be used", thrown).message)
  }
}

export const tombstone = new DecodeError({
  message: "the message has no value (a tombstone); wrap the codec in Codec.nullable to receive it"
})

/**
 * The two forms in which the log shows an application's error: one line, or a copy with its stack. `errorText.ts` decides their text.
 */
import * as Cause from "effect/Cause"
import { BoundedMap } from "../boundedMap.ts"
import { causesOf, unwrapUnknown } from "../unwrapUnknown.ts"
import { type Facts, factsOf, factsText } from "./errorFacts.ts"
import { bounded, causesTextOf, fieldsOf, outerMessageOf, type Payloads, textOf, withDisposals } from "./errorText.ts"

/** The `name` of an object without a stack is a field like any other. */
const nameOf = (error: unknown): string =>
  bounded(textOf(error, "_tag") ?? (textOf(error, "stack") && textOf(error, "name")) ?? "Error")

/** A stack begins with the message, whose lines can look like frames. */
const framesOf = (error: unknown): ReadonlyArray<string> =>
  textOf(error, "stack")?.replace(textOf(error, "message") ?? "", "").match(/^ {4}at .*:\d+\)?$/gm) ?? []

const hasMessage = (error: unknown): boolean => textOf(error, "message") !== undefined

/** The causes below an error that have a name or a stack to show. */
const innerErrorsOf = (error: unknown): ReadonlyArray<unknown> =>
  [...new Set(causesOf(error))].slice(1).filter((it) => (textOf(it, "_tag") ?? textOf(it, "stack")) !== undefined)

/** An error without a message, as most tagged errors are, is described by the names of its fields, and such a cause by its name. */
const describe = (error: unknown, payloads: Payloads): string => {
  if (Object(error) !== error) return causesTextOf(String(error), payloads)
  const text = causesTextOf(error, payloads)
  const silent = innerErrorsOf(error).filter((it) => !hasMessage(it)).map(nameOf)
  const names = fieldsOf(error).filter((name) => !["_tag", "name", "message", "cause"].includes(name))
  const own = hasMessage(error) ? text : names.length > 0 && bounded(`{ ${names.join(", ")} }`)
  const causes = [...silent, !hasMessage(error) && text].filter(Boolean).join(": ")
  return [own, causes && `(cause: ${causes})`].filter(Boolean).join(" ")
}

/**
 * The text of a codec's failure. The package's own texts about a schema or a claim check stay whole, because the fields and the key
 * that they name are in the payload too.
 */
export const decodeErrorText = (error: { readonly message: string }, payloads: Payloads): string =>
  /^the message (doesn't fit its schema|can't be read as)/.test(error.message) || isOfClaimCheck(error)
    ? error.message
    : `${outerMessageOf(error, payloads)} ${bounded(factsText(factsOf(causesOf(error), payloads)))}`.trimEnd()

/** It goes by the full names of `ClaimCheck/errors.ts`, because an application's errors may have the same tags. */
export const isOfClaimCheck = (error: unknown): boolean =>
  causesOf(error).some((it) => textOf(it, "name")?.startsWith("effect-pulsar/ClaimCheck/"))

const originals = new WeakMap<object, unknown>()

/** The error of which this is the cleaned copy. Any other value is returned as it is. */
export const originalOf = (copy: unknown): unknown =>
  originals.has(copy as object) ? originals.get(copy as object) : copy

const classes = new BoundedMap<string, new(text: string, options?: ErrorOptions) => Error>(100)

/** pino and the console name an error by its constructor. The real class would bring its getters and its `toJSON` along. */
const classNamed = (name: string) => {
  if (!classes.has(name)) classes.set(name, Object.defineProperty(class extends Error {}, "name", { value: name }))
  return classes.get(name)!
}

const copyOf = (error: unknown, { className, ...fields }: Facts, text: string, cause: Error | undefined): Error => {
  // The copy gets the original's frames, so collecting its own would be wasted.
  const { stackTraceLimit } = Error
  Reflect.set(Error, "stackTraceLimit", 0)
  const copy = new (className === undefined ? Error : classNamed(className))(text, cause && { cause })
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit)
  Object.defineProperty(copy, "name", { value: nameOf(error) })
  copy.stack = [`${copy.name}: ${text}`, ...framesOf(error)].join("\n")
  return Object.assign(copy, fields)
}

/** An error on its way to the log. Cleaning reads the payloads, so it happens only when a form is asked for, and only once. */
export class LoggedError {
  readonly #failure: unknown
  readonly #payloads: Payloads
  #cleaned: { readonly text: string; readonly facts: ReadonlyMap<unknown, Facts> } | undefined

  constructor(failure: unknown, payloads: Payloads) {
    this.#failure = failure
    this.#payloads = payloads
  }

  #clean(error: unknown) {
    if (this.#cleaned !== undefined) return this.#cleaned
    const chain = causesOf(error)
    const facts = new Map(factsOf(chain, this.#payloads).map((it, i) => [chain[i], it]))
    return this.#cleaned = {
      text: withDisposals(describe(error, this.#payloads), this.#failure, this.#payloads),
      facts
    }
  }

  original(): unknown {
    return this.#failure
  }

  line(): string {
    const error = unwrapUnknown(this.#failure)
    const { facts, text } = this.#clean(error)
    if (Object(error) !== error) return typeof error === "string" ? `"${text}"` : text
    const name = nameOf(error) === "Error" ? facts.get(error)?.className ?? "Error" : nameOf(error)
    const known = bounded(factsText([...facts.values()]))
    if (hasMessage(error)) return `${name}: ${text} ${known}`.trimEnd()
    const place = framesOf(error).find((frame) => !/at new |node_modules.effect\b/.test(frame))
    return [name, text, place?.trim(), known].filter(Boolean).join(" ")
  }

  /** A copy that has only the error's name, its cleaned text, its facts and its frames, so that no way of printing it shows more. */
  copy(): Error {
    const error = unwrapUnknown(this.#failure)
    const { facts, text } = this.#clean(error)
    // The outer text has the causes' messages already.
    const cause = innerErrorsOf(error)
      .reduceRight<Error | undefined>((inner, it) => copyOf(it, facts.get(it) ?? {}, "", inner), undefined)
    const copy = copyOf(error, facts.get(error) ?? {}, text, cause)
    originals.set(copy, this.#failure)
    return copy
  }
}

export const errorLine = (failure: unknown, payloads: Payloads): string => new LoggedError(failure, payloads).line()

const cleanError = (failure: unknown, payloads: Payloads): unknown =>
  originals.has(failure as object) ? failure : new LoggedError(failure, payloads).copy()

export const cleanCause = (cause: Cause.Cause<unknown>, payloads: Payloads): Cause.Cause<unknown> =>
  Cause.fromReasons(cause.reasons.map((reason) => {
    if (reason._tag === "Interrupt") return reason
    const clean = reason._tag === "Fail"
      ? Cause.makeFailReason(cleanError(reason.error, payloads))
      : Cause.makeDieReason(cleanError(reason.defect, payloads))
    return clean.annotate(Cause.reasonAnnotations(reason))
  }))

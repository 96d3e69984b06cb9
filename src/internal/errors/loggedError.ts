/**
 * The two forms in which the log shows an application's error: one line, or a copy with its stack. `errorText.ts` decides their text.
 */
import * as Cause from "effect/Cause"
import { causesOf, unwrapUnknown } from "../unwrapUnknown.ts"
import { bounded, fieldsOf, messageOf, outerMessageOf, type Payloads, textOf } from "./errorText.ts"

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
  if (Object(error) !== error) return messageOf(String(error), payloads)
  const text = messageOf(error, payloads)
  const silent = innerErrorsOf(error).filter((it) => !hasMessage(it)).map(nameOf)
  const names = fieldsOf(error).filter((name) => !["_tag", "name", "message", "cause"].includes(name))
  const own = hasMessage(error) ? text : names.length > 0 && bounded(`{ ${names.join(", ")} }`)
  const causes = [...silent, !hasMessage(error) && text].filter(Boolean).join(": ")
  return [own, causes && `(cause: ${causes})`].filter(Boolean).join(" ")
}

export const errorLine = (failure: unknown, payloads: Payloads): string => {
  const error = unwrapUnknown(failure)
  const text = describe(error, payloads)
  if (Object(error) !== error) return typeof error === "string" ? `"${text}"` : text
  if (hasMessage(error)) return `${nameOf(error)}: ${text}`
  const place = framesOf(error).find((frame) => !/at new |node_modules.effect\b/.test(frame))
  return [nameOf(error), text, place?.trim()].filter(Boolean).join(" ")
}

/**
 * The text of a codec's failure. The package's own texts about a schema or a claim check stay whole, because the fields and the key
 * that they name are in the payload too.
 */
export const decodeErrorText = (error: { readonly message: string }, payloads: Payloads): string =>
  /^the message (doesn't fit its schema|can't be read as)/.test(error.message) || isOfClaimCheck(error)
    ? error.message
    : outerMessageOf(error, payloads)

/** It goes by the full names of `ClaimCheck/errors.ts`, because an application's errors may have the same tags. */
export const isOfClaimCheck = (error: unknown): boolean =>
  causesOf(error).some((it) => textOf(it, "name")?.startsWith("effect-pulsar/ClaimCheck/"))

const originals = new WeakMap<object, unknown>()

/** The error of which `cleanError` has made this copy. Any other value is returned as it is. */
export const originalOf = (copy: unknown): unknown =>
  originals.has(copy as object) ? originals.get(copy as object) : copy

const copyOf = (error: unknown, text: string, cause: Error | undefined): Error => {
  const copy = Object.defineProperty(new Error(text, cause && { cause }), "name", { value: nameOf(error) })
  copy.stack = [`${copy.name}: ${text}`, ...framesOf(error)].join("\n")
  return copy
}

/** A copy that has only the error's name, its cleaned text and its frames, so that no way of printing it shows more. */
export const cleanError = (failure: unknown, payloads: Payloads): unknown => {
  if (originals.has(failure as object)) return failure
  const error = unwrapUnknown(failure)
  // The outer text has the causes' messages already.
  const cause = innerErrorsOf(error).reduceRight<Error | undefined>((inner, it) => copyOf(it, "", inner), undefined)
  const copy = copyOf(error, describe(error, payloads), cause)
  originals.set(copy, failure)
  return copy
}

export const cleanCause = (cause: Cause.Cause<unknown>, payloads: Payloads): Cause.Cause<unknown> =>
  Cause.fromReasons(cause.reasons.map((reason) => {
    if (reason._tag === "Interrupt") return reason
    const clean = reason._tag === "Fail"
      ? Cause.makeFailReason(cleanError(reason.error, payloads))
      : Cause.makeDieReason(cleanError(reason.defect, payloads))
    return clean.annotate(Cause.reasonAnnotations(reason))
  }))

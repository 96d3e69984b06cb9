/**
 * The two forms in which the log shows an application's error: one line, or a copy with its stack. `errorText.ts` decides their text.
 */
import * as Cause from "effect/Cause"
import { unwrapUnknown } from "../unwrapUnknown.ts"
import { bounded, fieldsOf, messageOf, type Payloads, textOf } from "./errorText.ts"

/** The `name` of an object without a stack is a field like any other. */
const nameOf = (error: unknown): string =>
  bounded(textOf(error, "_tag") ?? (textOf(error, "stack") && textOf(error, "name")) ?? "Error")

/** A stack begins with the message, whose lines can look like frames. */
const framesOf = (error: unknown): ReadonlyArray<string> =>
  textOf(error, "stack")?.replace(textOf(error, "message") ?? "", "").match(/^ {4}at .*:\d+\)?$/gm) ?? []

/** An error without a message, as most tagged errors are, is described by the names of its fields. */
const describe = (error: unknown, payloads: Payloads): string => {
  if (Object(error) !== error) return messageOf(String(error), payloads)
  const text = messageOf(error, payloads)
  if (textOf(error, "message") !== undefined) return text
  const names = fieldsOf(error).filter((name) => !["_tag", "name", "message", "cause"].includes(name))
  return [names.length > 0 && bounded(`{ ${names.join(", ")} }`), text && `(cause: ${text})`].filter(Boolean).join(" ")
}

export const errorLine = (failure: unknown, payloads: Payloads): string => {
  const error = unwrapUnknown(failure)
  const text = describe(error, payloads)
  if (Object(error) !== error) return typeof error === "string" ? `"${text}"` : text
  if (textOf(error, "message") !== undefined) return `${nameOf(error)}: ${text}`
  const place = framesOf(error).find((frame) => !/at new |node_modules.effect\b/.test(frame))
  return [nameOf(error), text, place?.trim()].filter(Boolean).join(" ")
}

const originals = new WeakMap<object, unknown>()

/** The error of which `cleanError` has made this copy. Any other value is returned as it is. */
export const originalOf = (copy: unknown): unknown =>
  originals.has(copy as object) ? originals.get(copy as object) : copy

/** A copy that has only the error's name, its cleaned text and its frames, so that no way of printing it shows more. */
export const cleanError = (failure: unknown, payloads: Payloads): unknown => {
  if (originals.has(failure as object)) return failure
  const error = unwrapUnknown(failure)
  const copy = Object.defineProperty(new Error(describe(error, payloads)), "name", { value: nameOf(error) })
  copy.stack = [`${copy.name}: ${copy.message}`, ...framesOf(error)].join("\n")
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

import * as Cause from "effect/Cause"

/** How the placeholder text of `Effect.try` and `Effect.tryPromise` begins. */
const placeholder = "An error occurred in Effect."
/** A cause can be its own cause. */
const maxDepth = 8

/**
 * The error that the user's code threw inside `Effect.try` or `Effect.tryPromise`. Their `UnknownError` says nothing
 * about it. Any other error, and an `UnknownError` with a text of the user's, is returned as it is.
 */
export const unwrapUnknown = (error: unknown): unknown => {
  let inner = error
  try {
    for (let depth = 0; depth < maxDepth && Cause.isUnknownError(inner); depth++) {
      if (inner.cause == null || (inner.message !== "" && !inner.message.startsWith(placeholder))) break
      inner = inner.cause
    }
  } catch {
    // The user's error may be a proxy, or have a getter that throws.
  }
  return inner
}

/** Sequelize has the driver's error in `original`. Node has an error for each address of a host in an AggregateError. */
const causeOf = (error: { readonly cause?: unknown; readonly original?: unknown }): unknown =>
  error.cause ??
    (error instanceof AggregateError ? error.errors[0] : error.original instanceof Error ? error.original : undefined)

/** An error, followed by its cause, that one's cause, and so on. */
export const causesOf = (error: unknown): ReadonlyArray<unknown> => {
  const chain: Array<unknown> = []
  try {
    for (let it = error; it != null && chain.length < maxDepth; it = causeOf(it)) chain.push(it)
  } catch {
    // The user's error may be a proxy, or have a getter that throws.
  }
  return chain
}

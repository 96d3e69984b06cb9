import * as Cause from "effect/Cause"

/** How the placeholder text of `Effect.try` and `Effect.tryPromise` begins. */
const placeholder = "An error occurred in Effect."
/** A cause can be its own cause. */
const maxDepth = 8

/** What `using` throws if a disposal fails after another error. A compiler's helper makes one that is not of the global class. */
const isSuppression = (error: unknown): error is SuppressedError =>
  error instanceof Error && error.name === "SuppressedError" && "suppressed" in error

const wrappedIn = (error: unknown): unknown =>
  isSuppression(error)
    ? error.suppressed
    : Cause.isUnknownError(error) && (error.message === "" || error.message.startsWith(placeholder))
    ? error.cause
    : undefined

/**
 * The error that the user's code threw inside `Effect.try` or `Effect.tryPromise`, or before a failed disposal. Their `UnknownError` or
 * `SuppressedError` says nothing about it. Any other error, and an `UnknownError` with a text of the user's, is returned as it is.
 */
export const unwrapUnknown = (error: unknown): unknown => {
  let inner = error
  try {
    for (let depth = 0; depth < maxDepth && wrappedIn(inner) != null; depth++) inner = wrappedIn(inner)
  } catch {
    // The user's error may be a proxy, or have a getter that throws.
  }
  return inner
}

/** The message of what the user's code has thrown, for an error that wraps it. */
export const thrownText = (thrown: unknown): string => {
  const error = unwrapUnknown(thrown)
  return String((error as Error | undefined)?.message ?? error)
}

/** Sequelize has the driver's error in `original`. Node has an error for each address of a host in an AggregateError. */
const causeOf = (error: { readonly cause?: unknown; readonly original?: unknown }): unknown =>
  isSuppression(error) ? error.suppressed : error.cause ??
    (error instanceof AggregateError ? error.errors[0] : error.original instanceof Error ? error.original : undefined)

/** An error, followed by its cause, that one's cause, and so on. The cause of a `SuppressedError` is the error that came first. */
export const causesOf = (error: unknown): ReadonlyArray<unknown> => {
  const chain: Array<unknown> = []
  try {
    for (let it = error; it != null && chain.length < maxDepth; it = causeOf(it)) chain.push(it)
  } catch {
    // The user's error may be a proxy, or have a getter that throws.
  }
  return chain
}

/** The errors of the disposals that have failed after this error or one of its causes, the earliest first. They decide nothing. */
export const disposalErrorsOf = (error: unknown): ReadonlyArray<unknown> => {
  try {
    return causesOf(error).filter(isSuppression).map((it) => it.error).reverse()
  } catch {
    return []
  }
}

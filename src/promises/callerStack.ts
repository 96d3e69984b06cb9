/**
 * Gives an error the stack of the code that awaits it. The client makes its errors in fibers, whose stacks name no caller.
 */
import { PulsarError, TransactionError } from "../PulsarError.ts"

/** The errors that the application has seen or thrown. They keep their stack and their identity. */
const known = new WeakSet<object>()

export const keepAsItIs = (error: unknown): void => {
  if (error instanceof Error) known.add(error)
}

/** Call it after an `await`, where V8 knows who waits. The result is a copy, because one error can fail many calls. */
export const withCallerStack = (error: unknown): unknown => {
  if (!(error instanceof PulsarError || error instanceof TransactionError) || known.has(error)) return error
  const copy = error instanceof PulsarError ? new PulsarError({ ...error }) : new TransactionError({ ...error })
  Error.captureStackTrace(copy, withCallerStack)
  known.add(copy)
  return copy
}

/** A rejection to resolve a promise with. So only a failed call pays for an async function. */
export const rejection = async (error: unknown): Promise<never> => {
  // Wait two turns, because the caller's promise follows this one only after the first.
  await Promise.resolve().then()
  throw withCallerStack(error)
}

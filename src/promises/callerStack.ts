/**
 * Gives an error the stack of the code that awaits it. The client makes its errors in fibers, whose stacks name no caller.
 */
import { NodeInspectSymbol } from "effect/Inspectable"

/** The errors that the application has seen or thrown. They keep their stack and their identity. */
const known = new WeakSet<object>()

export const keepAsItIs = (error: unknown): void => {
  if (error instanceof Error) known.add(error)
}

const isOurs = (error: unknown): error is Error & { toJSON(): object } =>
  error instanceof Error && String(error.name).startsWith("effect-pulsar/")

/** Call it after an `await`, where V8 knows who waits. The result is a copy, because one error can fail many calls. */
export const withCallerStack = (error: unknown): unknown => {
  if (!isOurs(error) || known.has(error)) return error
  const copy: Error = Reflect.construct(error.constructor, [error.toJSON()])
  // Only a PulsarError prints its stack by itself. Node does that for the others, once they lack Effect's method.
  if (!("reason" in copy)) Object.defineProperty(copy, NodeInspectSymbol, { value: undefined })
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

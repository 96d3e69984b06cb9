/** Reads the result of an effect that is already an `Exit`, for code that must not suspend. */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"

/** Returns an effect's result if the effect is already an `Exit`, and otherwise undefined. */
export const immediateExit = <A, E>(effect: Effect.Effect<A, E>): Exit.Exit<A, E> | undefined =>
  // Check the tag first, for speed. `isExit` shares V8's inline cache with all other guards, and is ten times slower.
  (effect as Exit.Exit<A, E>)._tag === "Success" || Exit.isExit(effect) ? effect as Exit.Exit<A, E> : undefined

/**
 * A faster `Effect.isEffect` for code that runs per message. As a separate function, it gets its own inline cache in
 * V8.
 */
export const isEffect = (value: unknown): value is Effect.Effect<any, any, any> =>
  (value as Effect.Effect<unknown> | null | undefined)?.[Effect.TypeId] !== undefined

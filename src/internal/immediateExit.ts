/** Reads the result of an effect that is already an `Exit`, for code that must not suspend. */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"

/** The effect's outcome, when it has one already. */
export const immediateExit = <A, E>(effect: Effect.Effect<A, E>): Exit.Exit<A, E> | undefined =>
  // Check the tag first. `isExit` shares its inline cache with all other guards, and is ten times slower.
  (effect as Exit.Exit<A, E>)._tag === "Success" || Exit.isExit(effect) ? effect as Exit.Exit<A, E> : undefined

/** `Effect.isEffect` with an inline cache of its own, for the paths that each message takes. */
export const isEffect = (value: unknown): value is Effect.Effect<any, any, any> =>
  (value as Effect.Effect<unknown> | null | undefined)?.[Effect.TypeId] !== undefined

/**
 * Runs user code in a detached fiber, so that it can't delay a timeout or the closing of the client.
 *
 * When the caller stops waiting, that fiber is interrupted but not awaited, because it may be uninterruptible.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { sleepOnEitherClock } from "./sleepOnEitherClock.ts"

/** Forks the effect and passes its fiber to `use`. When `use` ends, the fiber is interrupted without waiting. */
export const useRunDetached = <A, E, R, B, E2, R2>(
  effect: Effect.Effect<A, E, R>,
  use: (fiber: Fiber.Fiber<A, E>) => Effect.Effect<B, E2, R2>
): Effect.Effect<B, E2, R | R2> =>
  Effect.acquireUseRelease(
    Effect.forkDetach(effect, { startImmediately: true }),
    use,
    (fiber) => Effect.sync(() => fiber.interruptUnsafe())
  )

export const runDetached = <A, E, R>(effect: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  useRunDetached(effect, Fiber.join)

/** Gives fibers a second to end. The process may exit right after an interruption or a close, but neither may hang. */
export const awaitBriefly = (fibers: ReadonlyArray<Fiber.Fiber<unknown, unknown>>): Effect.Effect<unknown> =>
  fibers.length === 0 ? Effect.void : Effect.raceFirst(Fiber.awaitAll(fibers), sleepOnEitherClock("1 second"))

/** Waits for a cleanup until `limit` or shortly after an interruption, and then leaves it running. `restore` allows the interruption. */
export const cleanUpWithin = (
  cleanup: Effect.Effect<void>,
  limit: Duration.Input,
  restore: <A>(effect: Effect.Effect<A>) => Effect.Effect<A>
): Effect.Effect<unknown> =>
  Effect.flatMap(Effect.forkDetach(cleanup, { startImmediately: true }), (fiber) =>
    fiber.pollUnsafe() ??
      Effect.onInterrupt(restore(Effect.timeoutOption(Fiber.join(fiber), limit)), () => awaitBriefly([fiber])))

/**
 * Runs user code in a detached fiber, so that it can't delay a timeout or the closing of the client.
 *
 * When the caller stops waiting, that fiber is interrupted but not awaited, because it may be uninterruptible.
 */
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"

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

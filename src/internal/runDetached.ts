/**
 * Runs user code in a detached fiber, so that it can't delay a timeout or the closing of the client.
 *
 * When the caller stops waiting, that fiber is interrupted but not awaited, because it may be uninterruptible.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { monotonicMillis } from "./monotonicMillis.ts"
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

/**
 * Limits cleanups from `closed` on, so that they keep no process alive. Each then gets a second. Once one has used that up, later
 * ones get no time to wait.
 */
export const briefAfter = (closed: Effect.Effect<void>) => {
  let hasHung = false
  const grace = Effect.suspend(() =>
    hasHung ? Effect.void : Effect.map(sleepOnEitherClock("1 second"), () => void (hasHung = true))
  )
  return (cleanup: Effect.Effect<void>): Effect.Effect<void> =>
    Effect.raceFirst(runDetached(cleanup), Effect.andThen(closed, grace))
}

/** Is told of each finished step of a cleanup. */
export const OnCleanupStep = Context.Reference<() => void>("effect-pulsar/OnCleanupStep", {
  defaultValue: () => () => {}
})

/**
 * Waits for a cleanup until `limit`, and then leaves it running. After an interruption, which `restore` allows, the wait also ends
 * with a second in which no step has finished.
 */
export const cleanUpWithin = Effect.fnUntraced(function*(
  cleanup: Effect.Effect<void>,
  limit: Duration.Input,
  restore: <A>(effect: Effect.Effect<A>) => Effect.Effect<A>
) {
  const clock = yield* Clock.Clock
  const deadline = monotonicMillis(clock) + Duration.toMillis(limit)
  let hasProgressed = false
  const counted = Effect.provideService(cleanup, OnCleanupStep, () => hasProgressed = true)
  const fiber = yield* Effect.forkDetach(counted, { startImmediately: true })
  const whileItProgresses: Effect.Effect<void> = Effect.suspend(() => {
    hasProgressed = false
    return Effect.flatMap(awaitBriefly([fiber]), () => hasProgressed ? whileItProgresses : Effect.void)
  })
  yield* fiber.pollUnsafe() ?? Effect.onInterrupt(
    restore(Effect.timeoutOption(Fiber.join(fiber), limit)),
    () => Effect.timeoutOption(whileItProgresses, Math.max(0, deadline - monotonicMillis(clock)))
  )
})

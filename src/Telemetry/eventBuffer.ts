/**
 * The bounded buffer between the client, which never waits, and the fiber that runs a user's telemetry effects.
 *
 * It counts what it drops, and limits how long closing takes. It doesn't know what an event is.
 */
import type * as Cause from "effect/Cause"
import type * as Context from "effect/Context"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Metric from "effect/Metric"
import * as Queue from "effect/Queue"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import { byConvention, counter, updateMetric } from "../internal/metrics/metricNames.ts"
import { sleepOnEitherClock } from "../internal/sleepOnEitherClock.ts"
import { handlerEffect } from "../internal/userResult.ts"
import { logError, logWarning } from "../Warnings/log.ts"

export interface Limits {
  readonly bufferSize: number
  readonly drainTimeout: Duration.Duration
}

const droppedEvents = counter(
  "pulsar_telemetry_dropped_events",
  "Events that did not reach a telemetry handler, or at which it failed"
)

const counterOf = (context: Context.Context<never>, reason: "buffer_full" | "closed") =>
  Metric.withAttributes(byConvention(droppedEvents, context), { reason })

/**
 * Turns an event handler into a function that runs it for each event of a Stream in turn. A failure loses only that
 * event.
 */
export const oneByOne = <A, R>(handler: (item: A) => Effect.Effect<unknown, unknown, R>) =>
  Effect.fnUntraced(function*(items: Stream.Stream<A>) {
    let hasWarned = false
    const onFailure = (cause: Cause.Cause<unknown>) => {
      const count = updateMetric(droppedEvents, 1, { reason: "handler_failed" })
      if (hasWarned) return count
      hasWarned = true
      return Effect.andThen(
        count,
        logWarning("telemetry_failed", undefined, "a telemetry handler failed; later failures are only counted", cause)
      )
    }
    yield* Stream.runForEach(
      items,
      (item) => Effect.catchCause(Effect.suspend(() => handlerEffect(handler(item))), onFailure)
    )
  })

/** Runs `read` on a Stream of the items until the scope closes. Returns the function that adds an item. */
export const make = Effect.fnUntraced(function*<A, R>(
  read: (items: Stream.Stream<A>) => Effect.Effect<unknown, unknown, R>,
  { bufferSize, drainTimeout }: Limits
): Effect.fn.Return<(item: A) => void, never, Exclude<R, Scope.Scope> | Scope.Scope> {
  const context = yield* Effect.context<never>()
  const queue = yield* Queue.dropping<A, Cause.Done>(bufferSize)
  const full = counterOf(context, "buffer_full")
  const closed = counterOf(context, "closed")
  let isOpen = true
  let hasWarned = false

  // Emit one event per pull, so that the buffer's size and the count of dropped events are exact.
  const items = Stream.fromPull(Effect.succeed(Effect.map(Queue.take(queue), (item) => [item] as const)))
  const reader = yield* Effect.suspend(() => read(items)).pipe(
    // Give the user's Stream processing its own scope, so that its resources stay open for the last events at shutdown.
    Effect.scoped,
    Effect.catchCause((cause) =>
      logError(
        "telemetry_failed",
        undefined,
        "the reader of the telemetry Stream failed, and gets no more events",
        cause
      )
    ),
    Effect.ensuring(Effect.sync(() => {
      isOpen = false
      const left = Queue.sizeUnsafe(queue)
      if (left > 0) closed.updateUnsafe(left, context)
    })),
    Effect.forkDetach({ startImmediately: true })
  )
  yield* Effect.addFinalizer(Effect.fnUntraced(function*() {
    isOpen = false
    yield* Queue.end(queue)
    if (reader.pollUnsafe() !== undefined) return
    yield* Effect.raceFirst(Fiber.await(reader), sleepOnEitherClock(drainTimeout))
    if (reader.pollUnsafe() !== undefined) return
    yield* logWarning(
      "telemetry_dropped",
      undefined,
      `a telemetry handler did not finish within drainTimeout; events left: ${Queue.sizeUnsafe(queue)}`
    )
    // Don't await the interruption: an uninterruptible handler must not block closing the scope.
    reader.interruptUnsafe()
  }))

  return (item) => {
    if (!isOpen) return closed.updateUnsafe(1, context)
    if (Queue.offerUnsafe(queue, item)) return
    full.updateUnsafe(1, context)
    if (hasWarned) return
    hasWarned = true
    Effect.runForkWith(context)(
      logWarning(
        "telemetry_dropped",
        undefined,
        `the telemetry buffer of ${bufferSize} events is full, so new events are dropped; speed up the handler, or raise bufferSize`
      )
    )
  }
})

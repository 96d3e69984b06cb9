/** Finds the promises that the Effect handlers of an ordered loop leave running, and the time limits that those handlers have given themselves. */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import * as Tracer from "effect/Tracer"
import type { Caller } from "../../internal/callersSends.ts"
import { fitsEffect, hasChildren, watchingPromises } from "../../internal/effectInternals.ts"
import type { Envelope } from "../../Message.ts"
import { logError } from "../../Warnings/log.ts"
import type { AbortedPromises } from "../order/abortedPromises.ts"

/** One worker of a loop, from its start to its interruption. */
interface Worker {
  readonly caller: Caller
  /** The fiber that calls the handler. */
  readonly fiber: () => Fiber.Fiber<unknown, unknown> | undefined
  /** Undefined between two jobs. */
  readonly messages: () => ReadonlyArray<Envelope> | undefined
  /** Whether the loop has interrupted the present call. */
  readonly isInterrupted: () => boolean
}

export interface WatchSettings {
  readonly aborted: AbortedPromises
  /** The option `timeout`. */
  readonly timeoutMillis?: number | undefined
}

/**
 * Lets a promise hold its handler's keys: at once if the loop has interrupted that handler, and otherwise if the call fails.
 *
 * Without the option `timeout`, a forked fiber counts as a time limit. It may be one, or the promise may wait for it. Only the sleeps that the
 * interruption ends give its length, so those of an earlier call's children don't.
 */
export const watchPromises = <A, E, R>(
  work: Effect.Effect<A, E, R>,
  worker: Worker,
  { aborted, timeoutMillis }: WatchSettings
): Effect.Effect<A, E, R> => {
  const sleeps = { longestMillis: 0 }
  const onSleepInterrupted = (millis: number) => {
    // An endless sleep is no limit. It is `Effect.never`.
    if (worker.isInterrupted() && millis < Infinity) sleeps.longestMillis = Math.max(sleeps.longestMillis, millis)
  }
  const onAbandoned = (running: Promise<void>, fiber: Fiber.Fiber<unknown, unknown>) => {
    const messages = worker.messages()
    if (messages === undefined) return
    if (!worker.isInterrupted()) return worker.caller.onLeft(running)
    const hasForked = fiber !== worker.fiber() || hasChildren(fiber)
    aborted.hold(messages, running, timeoutMillis ?? (hasForked ? sleeps : undefined))
  }
  const watched = Effect.updateService(work, Tracer.Tracer, (tracer) => watchingPromises(tracer, onAbandoned))
  return timeoutMillis !== undefined
    ? watched
    : Effect.updateService(watched, Clock.Clock, (clock) => watchingSleeps(clock, onSleepInterrupted))
}

/** The new clock inherits what a test's clock has beside the interface. Its methods call the clock itself, which may have private fields. */
const watchingSleeps = (clock: Clock.Clock, onInterrupted: (millis: number) => void): Clock.Clock => {
  const watching: Clock.Clock = {
    currentTimeMillis: clock.currentTimeMillis,
    currentTimeNanos: clock.currentTimeNanos,
    monotonicTimeNanos: clock.monotonicTimeNanos,
    currentTimeMillisUnsafe: () => clock.currentTimeMillisUnsafe(),
    currentTimeNanosUnsafe: () => clock.currentTimeNanosUnsafe(),
    monotonicTimeNanosUnsafe: () => clock.monotonicTimeNanosUnsafe(),
    sleep: (duration) =>
      Effect.onInterrupt(clock.sleep(duration), () => Effect.sync(() => onInterrupted(Duration.toMillis(duration))))
  }
  return Object.setPrototypeOf(watching, clock)
}

/** Logs an error if the installed Effect lacks the private fields that the watch reads. */
export const checkEffect = (topic: string): Effect.Effect<void> =>
  Effect.suspend(() =>
    fitsEffect() ? Effect.void : logError(
      "effect_unsupported",
      topic,
      `${topic}: this version of Effect hides what an ordered loop must see, so a promise that a handler leaves ` +
        "running may write out of order; upgrade effect-pulsar, or go back to your previous Effect"
    )
  )

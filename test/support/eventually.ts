/**
 * Polling, for a state that nothing announces, such as a broker's statistics.
 */
import { type Duration, Effect, Schedule } from "effect"

type Question<A, E, R> = Effect.Effect<A, E, R> | (() => A | Promise<A>)

/** Asks until the answer holds, and returns that answer. Only the test's time-out ends the wait. */
export const until = <A, E = never, R = never>(
  ask: Question<A, E, R>,
  holds: (answer: A) => boolean = Boolean,
  pause: Duration.Input | Schedule.Schedule<unknown> = "25 millis"
): Effect.Effect<A, E, R> =>
  Effect.repeat(Effect.isEffect(ask) ? ask : Effect.promise(async () => ask()), {
    until: (answer) => holds(answer),
    schedule: Schedule.isSchedule(pause) ? pause : Schedule.spaced(pause)
  })

/** `until` on a TestClock, where a pause would never end. `step` runs before each question in its place. */
export const stepUntil = (step: Effect.Effect<unknown>, isSo: () => boolean) =>
  until(Effect.map(step, isSo), Boolean, Schedule.forever)

/** `until` with a limit. Only the pauses count towards it, so a slow answer doesn't fail the test. */
export const eventually = Effect.fnUntraced(function*<A, E = never, R = never>(
  what: string,
  ask: Question<A, E, R>,
  holds: (answer: A) => boolean = Boolean,
  seconds = 10
) {
  let pauses = 0
  const answer = yield* until(ask, (answer) => holds(answer) || pauses++ >= seconds * 10, "100 millis")
  if (pauses > seconds * 10) throw new Error(`waited ${seconds} s for ${what}: ${JSON.stringify(answer)}`)
  return answer
})

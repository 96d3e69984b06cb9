/**
 * A clock for tests that runs like the real one, and can also skip ahead. Effect's TestClock stands still, and with it every
 * batch, reconnect and timeout would wait for the test.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"

export const makeSkippingClock = Effect.map(Clock.Clock, (real) => {
  let skipped = 0
  const nextSkip = Latch.makeUnsafe()
  const nanos = () => BigInt(Math.round(skipped * 1e6))
  const currentTimeMillisUnsafe = () => real.currentTimeMillisUnsafe() + skipped
  const currentTimeNanosUnsafe = () => real.currentTimeNanosUnsafe() + nanos()
  const monotonicTimeNanosUnsafe = () => real.monotonicTimeNanosUnsafe() + nanos()
  const now = () => Number(monotonicTimeNanosUnsafe()) / 1e6
  const sleepUntil = (end: number): Effect.Effect<void> =>
    Effect.flatMap(
      Effect.raceFirst(real.sleep(Duration.millis(Math.ceil(end - now()))), nextSkip.await),
      () => now() < end ? sleepUntil(end) : Effect.void
    )
  const clock: Clock.Clock = {
    currentTimeMillisUnsafe,
    currentTimeNanosUnsafe,
    monotonicTimeNanosUnsafe,
    currentTimeMillis: Effect.sync(currentTimeMillisUnsafe),
    currentTimeNanos: Effect.sync(currentTimeNanosUnsafe),
    monotonicTimeNanos: Effect.sync(monotonicTimeNanosUnsafe),
    sleep: (duration) => Effect.suspend(() => sleepUntil(now() + Duration.toMillis(duration)))
  }
  const skip = (millis: number) => Effect.andThen(Effect.sync(() => skipped += Math.ceil(millis)), nextSkip.release)
  return { clock, skip }
})

/**
 * Runs a program on a simulated clock, and moves that clock to the next timer whenever nothing else can happen.
 */
import { Clock, Duration, Effect, type Exit, Scheduler } from "effect"
import { setImmediate as turn } from "node:timers/promises"

const start = Date.UTC(2026, 0, 1)
/** A program that takes this many turns of the event loop for each minute of its limit spins without waiting. */
const maxTurns = 5000

/** A program wakes thousands of timers, and each costs less here than on Effect's `TestClock`. */
const makeClock = (limitMillis: number) => {
  let now = start
  const timers = new Set<{ readonly due: number; readonly wake: () => void }>()
  const millis = () => now
  const nanos = () => BigInt(start) * 1_000_000n + BigInt(Math.round((now - start) * 1_000_000))
  const clock: Clock.Clock = {
    currentTimeMillisUnsafe: millis,
    currentTimeMillis: Effect.sync(millis),
    currentTimeNanosUnsafe: nanos,
    currentTimeNanos: Effect.sync(nanos),
    monotonicTimeNanosUnsafe: nanos,
    monotonicTimeNanos: Effect.sync(nanos),
    sleep: (duration) =>
      Effect.callback((resume) => {
        const timer = { due: now + Duration.toMillis(duration), wake: () => resume(Effect.void) }
        if (timer.due <= now) return timer.wake()
        timers.add(timer)
        return Effect.sync(() => timers.delete(timer))
      })
  }
  /** Wakes the earliest timers, in the order in which they were set. Returns false if none is due within the limit. */
  const advance = async () => {
    let next = Infinity
    for (const { due } of timers) next = Math.min(next, due)
    if (next > start + limitMillis) return false
    now = next
    for (const timer of timers) {
      if (timer.due > now) continue
      timers.delete(timer)
      timer.wake()
      await turn()
    }
    return true
  }
  return { clock, advance }
}

/** The program's exit, or undefined if it is endless. */
export const runToEnd = async <A, E>(
  program: Effect.Effect<A, E>,
  limitMinutes = 20
): Promise<Exit.Exit<A, E> | undefined> => {
  const { advance, clock } = makeClock(limitMinutes * 60_000)
  const plain = new Scheduler.MixedScheduler()
  let steps = 0
  const scheduler: Scheduler.Scheduler = {
    executionMode: plain.executionMode,
    makeDispatcher: () => plain.makeDispatcher(),
    shouldYield: (fiber) => {
      steps++
      return plain.shouldYield(fiber)
    }
  }
  const fiber = Effect.runFork(Effect.provideService(program, Clock.Clock, clock), { scheduler })
  for (let turns = 0; turns < limitMinutes * maxTurns && fiber.pollUnsafe() === undefined; turns++) {
    const before = steps
    await turn()
    await turn()
    if (steps === before && !await advance()) break
  }
  const exit = fiber.pollUnsafe()
  fiber.interruptUnsafe()
  return exit
}

/** The warning of a blocked event loop, in a process that is short of CPU time for minutes. */
import { assert, it } from "@effect/vitest"
import { Clock, Duration, Effect } from "effect"
import { TestClock } from "effect/testing"
import { watch } from "../../src/Client/observing/eventLoop.ts"
import type { Pulse } from "../../src/Client/observing/pulse.ts"
import { logged } from "./support.ts"

it.effect("event_loop_blocked comes at most once a minute, and its lines add up to all blocks", () =>
  logged(Effect.fnUntraced(function*(log) {
    const clock = yield* Clock.Clock
    let [blocks, events] = [0, 0]
    // The first 30 timers take 8 seconds each.
    const starved: Clock.Clock = Object.assign(Object.create(clock), {
      sleep: (duration: Duration.Duration) => clock.sleep(blocks++ < 30 ? Duration.seconds(8) : duration)
    })
    const watching = watch(
      () => ({ recheck: () => {}, size: () => 1 }),
      Duration.seconds(30),
      {} as Pulse,
      () => void events++
    )
    yield* Effect.provideService(watching, Clock.Clock, starved)
    yield* TestClock.adjust("6 minutes")

    assert.deepStrictEqual([log.codes(), events], [Array(5).fill("event_loop_blocked"), 30])
    const millis = log.lines.map(({ text }) => Number(/for (\d+) ms/.exec(text)![1]))
    assert.deepStrictEqual(millis, [8000, 64_000, 64_000, 64_000, 40_000])
    assert.include(log.lines[0].text, "throttled")
  })))

/**
 * A client's pulse on a TestClock. That clock never freezes, so the pulse reads it directly. No timer fires late on it either, so the event
 * loop's monitor can end, whose ticks would take seconds for a simulated day.
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Pulse } from "../../Client/observing/pulse.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"

/** The monitor still ticks for this long. Each tick lets promises proceed during a `TestClock.adjust`, and tests of redeliveries rely on that. */
const tickingMillis = 900_000

export class TestPulse implements Pulse {
  private readonly clock: Clock.Clock
  private readonly start: number

  constructor(clock: Clock.Clock) {
    this.clock = clock
    this.start = monotonicMillis(clock)
  }

  private get millis(): number {
    return monotonicMillis(this.clock) - this.start
  }

  get seconds(): number {
    return Math.floor(this.millis / 1000)
  }

  get wantsTicks(): boolean {
    return this.millis < tickingMillis
  }

  every(interval: number, listener: () => void) {
    const period = 1000 * interval
    const untilDue = Effect.suspend(() => this.clock.sleep(Duration.millis(period - this.millis % period)))
    return Effect.forkScoped(Effect.forever(Effect.map(untilDue, listener), { disableYield: true }))
  }
}

/**
 * A client's pulse on a TestClock. That clock never freezes, so the pulse reads it directly. No timer fires late on it either, so the event
 * loop's monitor can rest while nothing happens. Its ticks would take seconds for a simulated day.
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Pulse } from "../../Client/observing/pulse.ts"
import { Completion } from "../../internal/completion.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"

/**
 * The monitor ticks for this long after the start or the broker's last activity. Each tick lets promises proceed during a `TestClock.adjust`,
 * and tests of redeliveries and reconnects rely on that.
 */
const tickingMillis = 900_000

export class TestPulse implements Pulse {
  private readonly clock: Clock.Clock
  private readonly start: number
  private activeAt = 0
  private nextActivity: Completion | undefined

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

  get rest(): Effect.Effect<void> | undefined {
    return this.millis - this.activeAt < tickingMillis ? undefined : (this.nextActivity ??= new Completion()).await
  }

  readonly onActivity = (): void => {
    const { nextActivity } = this
    this.activeAt = this.millis
    this.nextActivity = undefined
    nextActivity?.resolve(Effect.void)
  }

  every(interval: number, listener: () => void) {
    const period = 1000 * interval
    const untilDue = Effect.suspend(() => this.clock.sleep(Duration.millis(period - this.millis % period)))
    return Effect.forkScoped(Effect.forever(Effect.map(untilDue, listener), { disableYield: true }))
  }
}

import type * as Clock from "effect/Clock"
import type * as TestClock from "effect/testing/TestClock"

export const isTestClock = (clock: Clock.Clock): clock is TestClock.TestClock => "adjust" in clock

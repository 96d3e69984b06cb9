/**
 * The delay between retries: exponential, bounded, and with jitter.
 */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import * as Backoff from "../../../src/Client/sessions/backoff.ts"

describe("Backoff", () => {
  it("the default backoff doubles from 100 ms up to 10 seconds", () => {
    const steps = Array.from({ length: 12 }, (_, attempt) => Backoff.delayMillis(Backoff.defaults, attempt, 0.5))
    assert.deepStrictEqual(steps, [100, 200, 400, 800, 1600, 3200, 6400, 10000, 10000, 10000, 10000, 10000])
  })

  it("the backoff keeps to custom initial and maximum delays", () => {
    const backoff = { initialMillis: 10, maxMillis: 25 }
    assert.deepStrictEqual([0, 1, 2, 3].map((attempt) => Backoff.delayMillis(backoff, attempt, 0.5)), [10, 20, 25, 25])
  })

  it.prop(
    "jitter keeps every backoff delay within 20 % of its step",
    [
      Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 1_000_000 })),
      Schema.Finite.check(Schema.isBetween({ minimum: 0, maximum: 0.999_999 }))
    ],
    ([attempt, random]) => {
      const middle = Backoff.delayMillis(Backoff.defaults, attempt, 0.5)
      const delay = Backoff.delayMillis(Backoff.defaults, attempt, random)
      assert.isTrue(Number.isSafeInteger(delay) && delay >= middle * 0.8 - 1 && delay <= middle * 1.2 + 1)
    }
  )
})

/**
 * Metrics as tests look at them.
 */
import { assert } from "@effect/vitest"
import { Effect, Metric } from "effect"

/** The states of one metric, with their attributes. */
export const states = (id: string): Effect.Effect<ReadonlyArray<Record<string, unknown>>> =>
  Effect.map(
    Metric.snapshot,
    (all) => all.filter((one) => one.id === id).map(({ attributes, state }) => ({ ...attributes, ...state }))
  )

/** The series of a counter that have counted something. */
export const countedIn = (id: string) => Effect.map(states(id), (all) => all.filter(({ count }) => count !== 0))

export const one = <A>(values: ReadonlyArray<A>): A => {
  assert.strictEqual(values.length, 1)
  return values[0]
}

/** A gauge's value or a counter's count, where there is one series. */
export const numberOf = (id: string): Effect.Effect<unknown> =>
  Effect.map(states(id), (all) => one(all)["value"] ?? one(all)["count"])

/** Runs a test with metrics of its own. */
export const ownRegistry = <A, E, R>(test: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  Effect.suspend(() => Effect.provideService(test, Metric.MetricRegistry, new Map()))

import { assert, describe, it } from "@effect/vitest"
import { Context, Metric } from "effect"
import { Meter } from "../../src/internal/meter.ts"

const histogram = Metric.histogram("h", { boundaries: [1, 10] })

const start = () => {
  const registry = new Map()
  const context = Context.make(Metric.MetricRegistry, registry)
  const updates = ["a", "b", "a"].map((topic) => new Meter({ topic }, context).histogram(histogram))
  const sums = () =>
    Metric.snapshotUnsafe(context).map((
      series
    ) => [series.attributes?.topic, "sum" in series.state && series.state.sum])
  return { registry, sums, updateAll: () => updates.forEach((update, i) => update(10 ** i)) }
}

describe("a meter's histogram", () => {
  it("a histogram records in its own series when several meters alternate", () => {
    const { sums, updateAll } = start()
    for (let i = 0; i < 3; i++) updateAll()
    assert.deepStrictEqual(sums(), [["a", 303], ["b", 30]])
  })

  it("a histogram restarts after the application has cleared the registry", () => {
    const { registry, sums, updateAll } = start()
    updateAll()
    registry.clear()
    updateAll()
    assert.deepStrictEqual(sums(), [["a", 101], ["b", 10]])
  })
})

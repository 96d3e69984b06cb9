import { assert, describe, it } from "@effect/vitest"
import { Context, Metric } from "effect"
import { Meter } from "../../src/internal/metrics/meter.ts"
import { MetricConvention } from "../../src/internal/metrics/metricNames.ts"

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

it("meters of different conventions share the series that have the same name, until the last one closes", () => {
  const context = Context.make(Metric.MetricRegistry, new Map())
  const meters = (["compatible", "compatible", "prometheus"] as const).map((convention, i) => {
    const meter = new Meter({ topic: "a" }, Context.add(context, MetricConvention, convention))
    meter.gauge(Metric.gauge("g"), () => 10 ** i)
    meter.counter(Metric.counter("c"), () => 10 ** i)
    return meter
  })
  const series = () => Metric.snapshotUnsafe(context).map(({ id, state }) => `${id} ${Object.values(state)[0]}`)
  assert.deepStrictEqual(series(), ["g 111", "c 11", "c_total 100"])
  meters[0].close()
  assert.deepStrictEqual(series(), ["g 110", "c 11", "c_total 100"])
  for (const meter of meters) meter.close()
  assert.deepStrictEqual(series(), [])
})

describe("a meter's histogram", () => {
  it("a histogram records in its own series when several meters alternate", () => {
    const { sums, updateAll } = start()
    for (let i = 0; i < 3; i++) updateAll()
    assert.deepStrictEqual(sums(), [["a", 303], ["b", 30]])
  })

  it("a value that comes after the meter's close leaves no series behind", () => {
    const context = Context.make(Metric.MetricRegistry, new Map())
    const meter = new Meter({ topic: "a" }, context)
    const update = meter.histogram(histogram)
    update(1)
    meter.close()
    update(1)
    assert.deepStrictEqual(Metric.snapshotUnsafe(context), [])
  })

  it("a histogram restarts after the application has cleared the registry", () => {
    const { registry, sums, updateAll } = start()
    updateAll()
    registry.clear()
    updateAll()
    assert.deepStrictEqual(sums(), [["a", 101], ["b", 10]])
  })
})

/**
 * Exports the numbers of producers and consumers as metrics while they are open. Gauges and counters are read from
 * their owners at each snapshot. Histograms are updated with each value.
 *
 * Attributes are few, and stable across runs of a program. So several producers or consumers may have the same
 * attributes. They then form one series, which shows their sum. `sharedMeter.ts` makes that cheap for thousands.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Metric from "effect/Metric"
import type * as Scope from "effect/Scope"
import { updaterOf } from "./effectInternals.ts"
import { byConvention, hasMillis } from "./metricNames.ts"

export type Attributes = Readonly<Record<string, string>>

interface Series {
  /** One function per contributor to the series, which reads its current value. */
  readonly parts: Set<() => number>
  /** The total counted by contributors that have since closed. */
  before: number
  readonly remove: () => void
}

/** All series of a registry of metrics, by name and attributes. */
const registries = new WeakMap<object, Map<string, Series>>()

/** The number of series that meters have in the current registry. */
export const countSeries: Effect.Effect<number> = Effect.map(
  Metric.MetricRegistry,
  (registry) => registries.get(registry)?.size ?? 0
)

const ignore = () => {}

export class Meter {
  private readonly attributes: Attributes
  private readonly context: Context.Context<never>
  private readonly series: Map<string, Series>
  private readonly leave: Array<() => void> = []
  private isClosed = false

  constructor(attributes: Attributes, context: Context.Context<never>) {
    this.attributes = attributes
    this.context = context
    const registry = Context.get(context, Metric.MetricRegistry)
    this.series = registries.get(registry) ?? new Map()
    registries.set(registry, this.series)
  }

  /** Contributes to a series. The first contributor creates the series, and the last one to close removes it. */
  private join<State>(
    metric: Metric.Metric<number, State>,
    more: Attributes,
    read: () => number,
    make: (metric: Metric.Metric<number, State>, sum: () => number) => () => void,
    combine = (a: number, b: number) => a + b
  ): void {
    if (this.isClosed) return
    const attributes = { ...this.attributes, ...more }
    const named = byConvention(metric, this.context)
    const key = JSON.stringify([
      named.id,
      named.attributes,
      attributes,
      Context.get(this.context, Metric.CurrentMetricAttributes)
    ])
    let series = this.series.get(key)
    if (series === undefined) {
      const sum = () => [...series!.parts].reduce((sum, part) => combine(sum, part()), series!.before)
      series = { parts: new Set(), before: 0, remove: make(Metric.withAttributes(named, attributes), sum) }
      this.series.set(key, series)
    }
    const { parts, remove } = series
    parts.add(read)
    this.leave.push(() => {
      parts.delete(read)
      if (metric.type === "Counter") series.before += read()
      if (parts.size > 0) return
      this.series.delete(key)
      remove()
    })
  }

  /** Exports a gauge. The values of a series' contributors are summed, unless `combine` is given. */
  gauge(metric: Metric.Gauge<number>, read: () => number, combine?: (a: number, b: number) => number): void {
    this.join(metric, {}, read, (metric, sum) =>
      Metric.registerUnsafe(metric, this.context, {
        get: () => ({ value: sum() }),
        update: ignore,
        modify: ignore
      }).remove, combine)
  }

  counter(metric: Metric.Counter<number>, read: () => number, more: Attributes = {}): void {
    this.join(metric, more, read, (metric, sum) =>
      Metric.registerUnsafe(metric, this.context, {
        get: () => ({ count: sum(), incremental: true }),
        update: ignore,
        modify: ignore
      }).remove)
  }

  /** One series for each key of `counts`. Each begins at zero, so that an alert on its increase sees the first event. */
  counters(metric: Metric.Counter<number>, attribute: string, counts: Readonly<Record<string, number>>): void {
    for (const key of Object.keys(counts)) this.counter(metric, () => counts[key], { [attribute]: key })
  }

  /** Returns the function that records a value in the histogram. */
  histogram(metric: Metric.Histogram<number>): (value: number) => void {
    const { context } = this
    const bound = Metric.withAttributes(byConvention(metric, context), this.attributes)
    this.join(metric, {}, () => 0, (metric) => () => Metric.removeUnsafe(metric, context))
    const update = updaterOf(bound, context)
    // An update after closing would register the series again, and nothing would remove it.
    return (value) => this.isClosed ? undefined : update(value)
  }

  /**
   * Returns the function that records a duration in milliseconds. One update serves both the seconds and the
   * milliseconds histogram.
   */
  duration(seconds: Metric.Histogram<number>, millis: Metric.Histogram<number>): (millis: number) => void {
    if (!hasMillis(this.context)) {
      const update = this.histogram(seconds)
      return (value) => update(value / 1000)
    }
    const source = Metric.withAttributes(millis, this.attributes)
    const get = (): Metric.HistogramState => {
      const { buckets, count, max, min, sum } = source.valueUnsafe(this.context)
      return {
        buckets: buckets.map(([bound, n]) => [bound / 1000, n]),
        count,
        min: min / 1000,
        max: max / 1000,
        sum: sum / 1000
      }
    }
    this.join(
      seconds,
      {},
      () => 0,
      (metric) => Metric.registerUnsafe(metric, this.context, { get, update: ignore, modify: ignore }).remove
    )
    return this.histogram(millis)
  }

  close(): void {
    this.isClosed = true
    for (const leave of this.leave.splice(0)) leave()
  }
}

/** Calls `show` with a meter on which it registers metrics, and exports those metrics until the scope closes. */
export const metered = (
  attributes: Attributes,
  show: (meter: Meter) => void
): Effect.Effect<void, never, Scope.Scope> =>
  Effect.asVoid(Effect.acquireRelease(
    Effect.map(Effect.context<never>(), (context) => {
      const meter = new Meter(attributes, context)
      show(meter)
      return meter
    }),
    (meter) => Effect.sync(() => meter.close())
  ))

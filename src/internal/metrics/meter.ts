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
import { updaterOf } from "../effectInternals.ts"
import { byConvention } from "./metricNames.ts"

export type Attributes = Readonly<Record<string, string>>

type Read = () => number
/** A contributor to a series. */
export interface Part {
  read(): number
}
type Combine = (a: number, b: number) => number
/** Puts a new series into Effect's registry. */
type Register<State> = (
  metric: Metric.Metric<number, State>,
  context: Context.Context<never>,
  series: Series
) => Metric.Registration

export const add: Combine = (a, b) => a + b

/** A producer has dozens of series, so each keeps few objects, and no closure that would keep its `Metric`. */
class Series {
  readonly name: string
  readonly isCounter: boolean
  readonly combine: Combine
  parts: ReadonlyArray<Part> = []
  /** The total counted by contributors that have since closed. */
  before = 0
  registration: Metric.Registration | undefined

  constructor(name: string, isCounter: boolean, combine: Combine) {
    this.name = name
    this.isCounter = isCounter
    this.combine = combine
  }

  get sum(): number {
    return this.parts.reduce((sum, part) => this.combine(sum, part.read()), this.before)
  }
}

interface AllSeries {
  /** By the attributes of their meters, and then by name. */
  readonly groups: Map<string, Map<string, Series>>
  count: number
}

const registries = new WeakMap<object, AllSeries>()

/** The number of series that meters have in the current registry. */
export const countSeries: Effect.Effect<number> = Effect.map(
  Metric.MetricRegistry,
  (registry) => registries.get(registry)?.count ?? 0
)

const ignore = () => {}
const zero: Part = { read: () => 0 }
const partOf = (source: Read | Part): Part => typeof source === "function" ? { read: source } : source

/** The names are few, and all meters share one copy of each. */
const names = new Map<string, string>()

const nameOf = (id: string, more: Attributes): string => {
  const name = JSON.stringify([id, more])
  return names.get(name) ?? names.set(name, name).get(name)!
}

const readWith = <State>(get: (this: Series) => State): Register<State> => (metric, context, series) =>
  Metric.registerUnsafe(metric, context, { get: get.bind(series), update: ignore, modify: ignore })

const asGauge = readWith(function() {
  return { value: this.sum }
})

const asCounter = readWith<Metric.CounterState<number>>(function() {
  return { count: this.sum, incremental: true }
})

export class Meter {
  private readonly attributes: Attributes
  private readonly context: Context.Context<never>
  private readonly all: AllSeries
  private readonly key: string
  private readonly joined: Array<{ readonly series: Series; readonly part: Part }> = []
  private isClosed = false

  constructor(attributes: Attributes, context: Context.Context<never>) {
    this.attributes = attributes
    this.context = context
    this.key = JSON.stringify([attributes, Context.get(context, Metric.CurrentMetricAttributes)])
    const registry = Context.get(context, Metric.MetricRegistry)
    this.all = registries.get(registry) ?? { groups: new Map(), count: 0 }
    registries.set(registry, this.all)
  }

  /** Contributes to a series. The first contributor creates the series, and the last one to close removes it. */
  private join<State>(
    metric: Metric.Metric<number, State>,
    more: Attributes,
    part: Part,
    register: Register<State>,
    combine = add
  ): void {
    if (this.isClosed) return
    const { all, context, key } = this
    const named = byConvention(metric, context)
    const name = nameOf(named.id, more)
    const group = all.groups.get(key) ?? new Map<string, Series>()
    let series = group.get(name)
    if (series === undefined) {
      series = new Series(name, metric.type === "Counter", combine)
      series.registration = register(Metric.withAttributes(named, { ...this.attributes, ...more }), context, series)
      all.groups.set(key, group.set(name, series))
      all.count++
    }
    series.parts = series.parts.concat(part)
    this.joined.push({ series, part })
  }

  private leave(series: Series, part: Part): void {
    const { all, key } = this
    series.parts = series.parts.toSpliced(series.parts.indexOf(part), 1)
    if (series.isCounter) series.before += part.read()
    if (series.parts.length > 0) return
    series.registration!.remove()
    all.count--
    const group = all.groups.get(key)!
    group.delete(series.name)
    if (group.size === 0) all.groups.delete(key)
  }

  /** Exports a gauge. The values of a series' contributors are summed, unless `combine` is given. */
  gauge(metric: Metric.Gauge<number>, source: Read | Part, combine?: Combine): void {
    this.join(metric, {}, partOf(source), asGauge, combine)
  }

  counter(metric: Metric.Counter<number>, source: Read | Part, more: Attributes = {}): void {
    this.join(metric, more, partOf(source), asCounter)
  }

  /** One series for each key of `counts`. Each begins at zero, so that an alert on its increase sees the first event. */
  counters(metric: Metric.Counter<number>, attribute: string, counts: Readonly<Record<string, number>>): void {
    for (const key of Object.keys(counts)) this.counter(metric, () => counts[key], { [attribute]: key })
  }

  /** Returns the function that records a value in the histogram. */
  histogram(metric: Metric.Histogram<number>): (value: number) => void {
    const { context } = this
    const bound = Metric.withAttributes(byConvention(metric, context), this.attributes)
    this.join(metric, {}, zero, () => ({ remove: () => Metric.removeUnsafe(bound, context) }))
    // A value after closing counts while another meter keeps the series. It must not register a series that nothing would remove.
    return updaterOf(bound, context, () => !this.isClosed)
  }

  close(): void {
    this.isClosed = true
    for (const { part, series } of this.joined.splice(0)) this.leave(series, part)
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

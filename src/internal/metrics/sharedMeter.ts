/**
 * Exports many sessions under the same attributes at the cost of one. They share a `Meter`, whose series add them up when they
 * are read, so a further session takes only its place in a set.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Metric from "effect/Metric"
import type * as Scope from "effect/Scope"
import { add, type Attributes, Meter, type Part } from "./meter.ts"
import { MetricConvention } from "./metricNames.ts"

class Total<Member> implements Part {
  /** For a counter: what the members that have left had counted. */
  before = 0
  readonly ofMember: (member: Member) => number
  private readonly members: ReadonlySet<Member>
  private readonly combine: typeof add

  constructor(members: ReadonlySet<Member>, ofMember: (member: Member) => number, combine: typeof add) {
    this.members = members
    this.ofMember = ofMember
    this.combine = combine
  }

  read(): number {
    let total = this.before
    for (const member of this.members) total = this.combine(total, this.ofMember(member))
    return total
  }
}

export class SharedMeter<Member> {
  /** For the series that don't read the members. */
  readonly meter: Meter
  readonly members = new Set<Member>()
  private readonly counters: Array<Total<Member>> = []

  constructor(meter: Meter) {
    this.meter = meter
  }

  gauge(metric: Metric.Gauge<number>, read: (member: Member) => number, combine = add): void {
    this.meter.gauge(metric, new Total(this.members, read, combine), combine)
  }

  counter(metric: Metric.Counter<number>, read: (member: Member) => number, more?: Attributes): void {
    const counter = new Total(this.members, read, add)
    this.counters.push(counter)
    this.meter.counter(metric, counter, more)
  }

  leave(member: Member): void {
    for (const counter of this.counters) counter.before += counter.ofMember(member)
    this.members.delete(member)
  }
}

/**
 * Returns the function that exports a member until its scope closes. `define` registers the series for the first member with
 * given attributes, and all of them get its result.
 */
export const sharedMetering = <Member, Hooks>(define: (shared: SharedMeter<Member>) => Hooks) => {
  const registries = new WeakMap<object, Map<string, { readonly shared: SharedMeter<Member>; readonly hooks: Hooks }>>()
  return (attributes: Attributes, member: Member): Effect.Effect<Hooks, never, Scope.Scope> =>
    Effect.contextWith((context: Context.Context<never>) => {
      const registry = Context.get(context, Metric.MetricRegistry)
      const groups = registries.get(registry) ?? registries.set(registry, new Map()).get(registry)!
      const key = JSON.stringify([
        attributes,
        Context.get(context, MetricConvention),
        Context.get(context, Metric.CurrentMetricAttributes)
      ])
      const join = Effect.sync(() => {
        if (!groups.has(key)) {
          const shared = new SharedMeter<Member>(new Meter(attributes, context))
          groups.set(key, { shared, hooks: define(shared) })
        }
        const group = groups.get(key)!
        group.shared.members.add(member)
        return group
      })
      const joined = Effect.acquireRelease(join, ({ shared }) =>
        Effect.sync(() => {
          shared.leave(member)
          if (shared.members.size > 0) return
          groups.delete(key)
          shared.meter.close()
        }))
      return Effect.map(joined, ({ hooks }) => hooks)
    })
}

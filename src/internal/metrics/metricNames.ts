/**
 * The names and units of metrics under the convention that the application has chosen.
 *
 * A counter has one name only: a collector adds `_total` by itself, and would then see two series of the same name.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Metric from "effect/Metric"

/**
 * How metrics are named. Provide it where the client, producers and consumers are made and used.
 *
 * - `"compatible"`, the default: counters have no suffix.
 * - `"prometheus"`: counters end in `_total`.
 * - `"opentelemetry"`: each metric has a unit.
 *
 * @category services
 */
export const MetricConvention: Context.Reference<"compatible" | "prometheus" | "opentelemetry"> = Context.Reference(
  "effect-pulsar/Telemetry/MetricConvention",
  { defaultValue: (): "compatible" | "prometheus" | "opentelemetry" => "compatible" }
)

export const counter = (name: string, description: string | undefined) =>
  Metric.counter(name, { description, incremental: true })

export const gauge = (name: string, description: string) => Metric.gauge(name, { description })

/** Effect's exporter gives a metric without a unit the unit 1, which means a ratio. */
const units: Readonly<Record<string, string>> = { seconds: "s", bytes: "By", ratio: "1" }
const unitOf = (name: string): string => units[name.slice(name.lastIndexOf("_") + 1)] ?? "{count}"

export const byConvention = <State>(
  metric: Metric.Metric<number, State>,
  context: Context.Context<never>
): Metric.Metric<number, State> => {
  const { description, id, type } = metric
  const convention = Context.get(context, MetricConvention)
  if (convention === "opentelemetry") return Metric.withAttributes(metric, { unit: unitOf(id) })
  return convention === "prometheus" && type === "Counter"
    ? counter(`${id}_total`, description) as Metric.Metric<number, unknown> as typeof metric
    : metric
}

/** Like `Metric.update`, with the metric named by the application's `MetricConvention`. */
export const updateMetric = <State>(
  metric: Metric.Metric<number, State>,
  value: number,
  attributes?: Readonly<Record<string, string>>
): Effect.Effect<void> =>
  Effect.contextWith((context: Context.Context<never>) => {
    const named = byConvention(metric, context)
    return Metric.update(attributes === undefined ? named : Metric.withAttributes(named, attributes), value)
  })

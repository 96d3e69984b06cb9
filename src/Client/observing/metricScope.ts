/**
 * Chooses the attribute by which a client's producers and consumers form series, and warns when those become too many.
 */
import * as Effect from "effect/Effect"
import { type Attributes, countSeries } from "../../internal/metrics/meter.ts"
import * as TopicName from "../../TopicName.ts"
import { logWarning } from "../../Warnings/log.ts"

/** That is about 300 topics, and a page of 2 MB for Prometheus. */
const manySeries = 5000

export class MetricScope {
  readonly by: "topic" | "namespace" | "none"
  private hasWarned = false

  constructor(by: MetricScope["by"]) {
    this.by = by
  }

  /** The attribute of a topic's series, or undefined if the client exports none. */
  of(baseTopic: string): Attributes | undefined {
    if (this.by === "none") return undefined
    return this.by === "topic" ? { topic: baseTopic } : { namespace: TopicName.namespaceIn(baseTopic) }
  }

  /** Run it after a producer or consumer has added its series. */
  readonly warnIfMany: Effect.Effect<void> = Effect.flatMap(countSeries, (count) => {
    if (this.hasWarned || this.by !== "topic" || count < manySeries) return Effect.void
    this.hasWarned = true
    return logWarning(
      "many_metric_series",
      undefined,
      `producers and consumers have ${count} metric series, which cost memory and slow each export; ` +
        `give the client metrics: "namespace" or "none"`
    )
  })
}

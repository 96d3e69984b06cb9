/**
 * The metrics of what waits in one consumer. They are totals over its topics, of which it may have thousands. A topic has a series here only
 * while it is stopped or paused.
 */
import * as Effect from "effect/Effect"
import * as Metric from "effect/Metric"
import type * as Scope from "effect/Scope"
import { Meter, metered } from "../internal/metrics/meter.ts"
import { gauge } from "../internal/metrics/metricNames.ts"
import type { Holds } from "./order/holds.ts"
import type { Runs } from "./run/activeRuns.ts"

const waiting = gauge(
  "pulsar_consumer_waiting_messages",
  "Messages that wait in memory for their key, for another attempt, or for their delivery time"
)
const waitingBytes = gauge(
  "pulsar_consumer_waiting_bytes",
  "Bytes that the waiting messages count against their budget"
)
const budgetUsed = gauge("pulsar_consumer_budget_used_ratio", "The share of maxReceiveBytes that waiting messages use")
const stopped = gauge("pulsar_consumer_stopped_partitions", "Partitions that a pile-up of failed messages has stopped")
const paused = gauge(
  "pulsar_consumer_paused_topics",
  "Topics that a handler has paused, until one of their calls passes, and those that wait for their retries"
)
const stuck = gauge("pulsar_consumer_stuck_topic", "Above zero while this topic is paused, or has a stopped partition")
const firstAttemptSeconds = Metric.histogram("pulsar_consumer_first_attempt_age_seconds", {
  description: "The time from a message's publishing, or its delivery time, to its first attempt",
  boundaries: [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800, 7200]
})

/** Exports them until the scope closes. */
export const meterBacklog = (
  subscription: string,
  holds: Holds,
  runs: Pick<Runs<unknown>, "onFirstAttempt">
): Effect.Effect<void, never, Scope.Scope> =>
  Effect.flatMap(Effect.context<never>(), (context) =>
    metered({ subscription }, (meter) => {
      const { budget } = holds
      meter.gauge(waiting, () => budget.messages)
      meter.gauge(waitingBytes, () => budget.bytes)
      meter.gauge(budgetUsed, () => budget.bytes / budget.maxBytes, Math.max)
      meter.gauge(stopped, () => holds.stuck.count("full"))
      meter.gauge(paused, () => holds.stuck.count("paused"))
      const seconds = meter.histogram(firstAttemptSeconds)
      runs.onFirstAttempt = (ageMillis) => seconds(ageMillis / 1000)
      holds.stuck.onNamed = (topic, reason, isStill) => {
        const own = new Meter({ topic, subscription, reason }, context)
        own.gauge(stuck, () => Number(isStill()))
        return () => own.close()
      }
    }))

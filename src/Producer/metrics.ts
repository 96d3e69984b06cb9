/**
 * A producer's metrics, and its view for the inspector. Histograms are updated once per entry.
 */
import * as Effect from "effect/Effect"
import * as Metric from "effect/Metric"
import type * as Scope from "effect/Scope"
import { type Activity, showView } from "../Client/observing/inspectorViews.ts"
import type { MetricScope } from "../Client/observing/metricScope.ts"
import { counter, gauge } from "../internal/metrics/metricNames.ts"
import { type SharedMeter, sharedMetering } from "../internal/metrics/sharedMeter.ts"
import type { Reason } from "../PulsarError.ts"
import type { ProducerSession } from "./session.ts"

const pending = gauge("pulsar_producer_pending_messages", "Messages that hold a queue slot and await a receipt")
const pendingBytes = gauge(
  "pulsar_producer_pending_bytes",
  "Payload bytes of the client's memory limit that this producer has taken"
)
const waiting = gauge("pulsar_producer_waiting_messages", "Messages whose senders wait for a queue slot or for memory")
const disconnected = gauge(
  "pulsar_producer_disconnected",
  "Topics, or partitions of them, whose producer is not connected"
)
const receipts = counter("pulsar_producer_receipts", "Messages with a receipt")
const deduplicated = counter("pulsar_producer_deduplicated", "Messages that the broker dropped as duplicates")
const resent = counter("pulsar_producer_resent_entries", "Entries that were written again on a new connection")
const failures = counter("pulsar_producer_failures", "Messages that failed, by reason")
/**
 * The failure reasons whose counters are exported from the start, at zero. An alert on a counter's increase would
 * otherwise miss the first failure.
 */
const usualReasons = [
  "TimeoutError",
  "QueueFullError",
  "QuotaExceededError",
  "MessageTooLargeError",
  "ConnectionError",
  "AuthenticationError",
  "AuthorizationError",
  "NotAllowedError",
  "ProducerFencedError",
  "TopicTerminatedError",
  "TopicNotFoundError",
  "IncompatibleSchemaError",
  "ServerError"
] as const
const batchMessages = Metric.histogram("pulsar_producer_entry_messages", {
  description: "Messages in an entry that has its receipt",
  boundaries: [1, 2, 5, 10, 25, 50, 100, 250, 500, 1000]
})
const sendSeconds = Metric.histogram("pulsar_producer_send_duration_seconds", {
  description: "From the send of an entry's oldest message to its receipt",
  boundaries: [0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30]
})

/** Registers a producer session with the inspector until the scope closes. */
export const inspect = (session: ProducerSession, activity: Activity, id: number) => {
  const { sessionState, pipeline, settings: { topic } } = session
  pipeline.stats.onFailure = (reason) => activity.record(topic, `a send failed with ${reason}`)
  return showView(activity.producers, () => ({
    id,
    topic,
    name: session.name,
    broker: sessionState.connection?.name ?? null,
    pending: pipeline.pendingMessages,
    pendingBytes: pipeline.inventory.bytes,
    waiting: pipeline.inventory.waiting,
    receipts: pipeline.stats.receipts,
    failures: [...pipeline.stats.failures.values()].reduce((sum, count) => sum + count, 0)
  }))
}

const meterSession = sharedMetering((shared: SharedMeter<ProducerSession>) => {
  shared.gauge(pending, ({ pipeline }) => pipeline.pendingMessages)
  shared.gauge(pendingBytes, ({ pipeline }) => pipeline.inventory.bytes)
  shared.gauge(waiting, ({ pipeline }) => pipeline.inventory.waiting)
  shared.gauge(disconnected, ({ sessionState }) => sessionState.connection === undefined ? 1 : 0)
  shared.counter(receipts, ({ pipeline }) => pipeline.stats.receipts)
  shared.counter(deduplicated, ({ pipeline }) => pipeline.stats.deduplicated)
  shared.counter(resent, ({ pipeline }) => pipeline.stats.resent)
  const reasons = new Set<Reason["_tag"]>()
  const onNewReason = (reason: Reason["_tag"]) => {
    if (reasons.has(reason)) return
    reasons.add(reason)
    shared.counter(failures, ({ pipeline }) => pipeline.stats.failures.get(reason) ?? 0, { reason })
  }
  for (const reason of usualReasons) onNewReason(reason)
  const messages = shared.meter.histogram(batchMessages)
  const seconds = shared.meter.histogram(sendSeconds)
  const onEntry = (count: number, millis: number) => {
    messages(count)
    seconds(millis / 1000)
  }
  return { onEntry, onNewReason }
})

/** Registers the metrics of a producer on one topic or partition, until the scope closes. */
export const register = (session: ProducerSession, scope: MetricScope): Effect.Effect<void, never, Scope.Scope> => {
  const { pipeline: { stats }, settings: { baseTopic, name } } = session
  const attributes = scope.of(baseTopic)
  if (attributes === undefined) return Effect.void
  // Label only with a name that the user chose: a broker-assigned name changes with each start. A namespace's series have no
  // name, because each of its topics may have its own.
  const producer = name === undefined || scope.by !== "topic" ? undefined : { producer: name }
  return Effect.flatMap(meterSession({ ...attributes, ...producer }, session), ({ onEntry, onNewReason }) => {
    stats.onEntry = onEntry
    stats.onNewReason = onNewReason
    for (const reason of stats.failures.keys()) onNewReason(reason)
    return scope.warnIfMany
  })
}

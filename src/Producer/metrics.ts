/**
 * A producer's metrics, and its view for the inspector. Histograms are updated once per entry.
 */
import type * as Effect from "effect/Effect"
import * as Metric from "effect/Metric"
import type * as Scope from "effect/Scope"
import { type Activity, showView } from "../Client/inspectorViews.ts"
import { metered } from "../internal/meter.ts"
import { counter, gauge } from "../internal/metricNames.ts"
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
const sendBoundaries = [1, 2, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000]
const sendSeconds = Metric.histogram("pulsar_producer_send_duration_seconds", {
  description: "From the send of an entry's oldest message to its receipt",
  boundaries: sendBoundaries.map((millis) => millis / 1000)
})
const sendMillis = Metric.histogram("pulsar_producer_send_millis", {
  description: "From the send of an entry's oldest message to its receipt, in milliseconds",
  boundaries: sendBoundaries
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

/** Registers the metrics of a producer on one topic or partition, until the scope closes. */
export const register = (
  { sessionState, pipeline, settings }: ProducerSession
): Effect.Effect<void, never, Scope.Scope> => {
  const { baseTopic, name } = settings
  // Label only with a name that the user chose: a broker-assigned name changes with each start.
  return metered({ topic: baseTopic, ...(name === undefined ? undefined : { producer: name }) }, (meter) => {
    const { stats } = pipeline
    meter.gauge(pending, () => pipeline.pendingMessages)
    meter.gauge(pendingBytes, () => pipeline.inventory.bytes)
    meter.gauge(waiting, () => pipeline.inventory.waiting)
    meter.gauge(disconnected, () => sessionState.connection === undefined ? 1 : 0)
    meter.counter(receipts, () => stats.receipts)
    meter.counter(deduplicated, () => stats.deduplicated)
    meter.counter(resent, () => stats.resent)
    for (const reason of usualReasons) stats.failures.set(reason, stats.failures.get(reason) ?? 0)
    stats.onNewReason = (reason) => meter.counter(failures, () => stats.failures.get(reason) ?? 0, { reason })
    for (const reason of stats.failures.keys()) stats.onNewReason(reason)
    const messages = meter.histogram(batchMessages)
    const millis = meter.duration(sendSeconds, sendMillis)
    stats.onEntry = (count, took) => {
      messages(count)
      millis(took)
    }
  })
}

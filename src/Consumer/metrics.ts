/**
 * A consumer's metrics, and the data that the inspector web page shows about it. Each message costs one addition, and each
 * handler call one histogram update.
 */
import * as Effect from "effect/Effect"
import * as Metric from "effect/Metric"
import type * as Scope from "effect/Scope"
import { type Activity, type ConsumerView, showView } from "../Client/observing/inspectorViews.ts"
import type { MetricScope } from "../Client/observing/metricScope.ts"
import { counter, gauge } from "../internal/metrics/metricNames.ts"
import { type SharedMeter, sharedMetering } from "../internal/metrics/sharedMeter.ts"
import type { Pause } from "./messages/entryRecord.ts"
import type { HeldKey } from "./order/heldKeys.ts"
import type { ConsumerSession } from "./session/interfaces.ts"
import type { ReceiveStats } from "./stats.ts"

const received = counter("pulsar_consumer_received", "Messages received from the broker, redeliveries included")
const redelivered = counter("pulsar_consumer_redelivered", "Received messages that had been delivered before")
const acknowledged = counter(
  "pulsar_consumer_acknowledged",
  "Messages that were acknowledged; a cumulative acknowledgement counts as one"
)
const nacked = counter("pulsar_consumer_nacked", "Messages that were nacked; those of a batch count as one")
const timedOut = counter("pulsar_consumer_ack_timeouts", "Messages that were redelivered because of the ack timeout")
const queued = gauge("pulsar_consumer_queued_messages", "Messages in the receiver queue")
const queuedBytes = gauge("pulsar_consumer_queued_bytes", "Bytes in the receiver queue, metadata included")
const permits = gauge("pulsar_consumer_permits", "Messages that the broker may send now")
const disconnected = gauge(
  "pulsar_consumer_disconnected",
  "Topics, or partitions of them, that are not subscribed at the moment"
)
const handlers = gauge("pulsar_consumer_handlers", "Messages whose handler is running")
const oldestUnsettled = gauge(
  "pulsar_consumer_oldest_unsettled_age_seconds",
  "How long the application has had its oldest unsettled message"
)
const heldKeys = gauge("pulsar_consumer_held_keys", "Keys whose later messages wait for a failed one")
const oldestHeld = gauge(
  "pulsar_consumer_oldest_held_age_seconds",
  "The time since the first failure of the oldest held key"
)
const outageMessages = gauge(
  "pulsar_consumer_outage_messages",
  "Messages that pause because a dependency or a send has had an outage"
)
const pausedMessages = gauge(
  "pulsar_consumer_paused_messages",
  "Messages that pause for retryAfter or the option retry"
)
const handlerFailures = counter(
  "pulsar_consumer_handler_failures",
  "Messages whose handler failed, died or was interrupted"
)
const letters = counter(
  "pulsar_consumer_letters",
  "Messages written to a dead letter or retry topic, and those that could not be"
)
const handlerSeconds = Metric.histogram("pulsar_consumer_handler_duration_seconds", {
  description: "How long handlers took, whatever their outcome",
  boundaries: [0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300]
})
const assembling = gauge("pulsar_consumer_assembling_messages", "Chunked messages that wait for more chunks")
const assemblingBytes = gauge("pulsar_consumer_assembling_bytes", "Bytes that chunked messages hold while they wait")
const assemblingAge = gauge(
  "pulsar_consumer_assembling_age_seconds",
  "The age of the oldest chunked message that waits"
)
const completed = counter("pulsar_consumer_assemblies_completed", "Chunked messages that were assembled")
const givenUp = counter("pulsar_consumer_assemblies_given_up", "Chunked messages that were given up, by reason")
const abandoned = counter(
  "pulsar_consumer_assemblies_abandoned",
  "Chunked messages that were removed, because they can never be complete"
)
const assemblySeconds = Metric.histogram("pulsar_consumer_assembly_duration_seconds", {
  description: "The time from the first to the last chunk of a whole message",
  boundaries: [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300]
})

const meterChunks = (shared: SharedMeter<Member>): ReceiveStats["onAssembled"] => {
  const { meter } = shared
  shared.gauge(assembling, ({ session }) => session.assemblies.length)
  shared.gauge(
    assemblingBytes,
    ({ session }) => session.assemblies.reduce((sum, { heldBytes }) => sum + heldBytes, 0)
  )
  shared.gauge(assemblingAge, ({ session }) => (session.assemblies.at(0)?.ageMillis ?? 0) / 1000, Math.max)
  let [whole, dead] = [0, 0]
  const failures = { expired: 0, invalid: 0, memory_limit: 0, queue_full: 0 }
  meter.counter(completed, () => whole)
  meter.counter(abandoned, () => dead)
  meter.counters(givenUp, "reason", failures)
  const seconds = meter.histogram(assemblySeconds)
  return (outcome, millis) => {
    if (outcome === "abandoned") return void dead++
    if (outcome !== "completed") return void failures[outcome]++
    whole++
    seconds(millis / 1000)
  }
}

interface Member {
  readonly session: ConsumerSession
  readonly work: Work
}

/** What the application does with one session's messages. */
export interface Work {
  readonly countHandlers: () => number
  readonly heldKeys: () => ReadonlyArray<HeldKey>
  readonly countPaused: (...reasons: ReadonlyArray<Pause["reason"]>) => number
  readonly oldestUnsettled: () => ConsumerView["oldestUnsettled"]
}

/** Shows a session to the inspector, until the scope closes. */
export const inspect = (
  session: ConsumerSession,
  name: string,
  work: Work,
  activity: Activity,
  id: number
) =>
  Effect.suspend(() => {
    const { settings: { topic }, state, stats } = session
    stats.onIncident = (text) => activity.record(topic, `${name}: ${text}`)
    return showView(activity.consumers, () => ({
      id,
      topic,
      subscription: name,
      broker: state.connection?.name ?? null,
      permits: Math.max(0, session.permits.available),
      queued: session.permits.queued,
      queuedBytes: session.permits.queuedBytes,
      unacknowledged: Number.isNaN(stats.unsettled) ? null : stats.unsettled,
      oldestUnsettled: work.oldestUnsettled(),
      handlers: work.countHandlers(),
      received: stats.received,
      redelivered: stats.redelivered,
      assemblies: session.assemblies
    }))
  })

const meterSession = sharedMetering((shared: SharedMeter<Member>) => {
  shared.counter(received, ({ session }) => session.stats.received)
  shared.counter(redelivered, ({ session }) => session.stats.redelivered)
  shared.counter(acknowledged, ({ session }) => session.stats.acknowledged)
  shared.counter(nacked, ({ session }) => session.stats.nacked)
  shared.counter(timedOut, ({ session }) => session.stats.timedOut)
  shared.gauge(queued, ({ session }) => session.permits.queued)
  shared.gauge(queuedBytes, ({ session }) => session.permits.queuedBytes)
  shared.gauge(permits, ({ session }) => Math.max(0, session.permits.available))
  shared.gauge(disconnected, ({ session }) => session.state.connection === undefined ? 1 : 0)
  shared.gauge(handlers, ({ work }) => work.countHandlers())
  shared.gauge(oldestUnsettled, ({ work }) => (work.oldestUnsettled()?.ageMillis ?? 0) / 1000, Math.max)
  shared.gauge(heldKeys, ({ work }) => work.heldKeys().length)
  shared.gauge(oldestHeld, ({ work }) => (work.heldKeys().at(0)?.ageMillis ?? 0) / 1000, Math.max)
  shared.gauge(outageMessages, ({ work }) => work.countPaused("outage"))
  shared.gauge(pausedMessages, ({ work }) => work.countPaused("retryAfter", "retry"))
  for (const kind of ["error", "defect", "interrupted"] as const) {
    shared.counter(handlerFailures, ({ session }) => session.stats.handlerFailures[kind], { kind })
  }
  for (const outcome of ["dead_lettered", "reconsumed_later", "failed"] as const) {
    shared.counter(letters, ({ session }) => session.stats.letters[outcome], { outcome })
  }
  const seconds = shared.meter.histogram(handlerSeconds)
  return { onHandled: (millis: number) => seconds(millis / 1000), onAssembled: meterChunks(shared) }
})

/** Registers the metrics of one topic or partition of a consumer, until the scope closes. */
export const register = (
  session: ConsumerSession,
  subscription: string,
  work: Work,
  scope: MetricScope
): Effect.Effect<void, never, Scope.Scope> => {
  const attributes = scope.of(session.settings.baseTopic)
  if (attributes === undefined) return Effect.void
  return Effect.flatMap(meterSession({ ...attributes, subscription }, { session, work }), (hooks) => {
    Object.assign(session.stats, hooks)
    return scope.warnIfMany
  })
}

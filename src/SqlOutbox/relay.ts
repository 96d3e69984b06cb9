/**
 * The relay: it moves rows to their topic in rounds, and retries whatever fails.
 *
 * After a failure a round takes one row, and each good round takes twice as many. So the rows before a bad one are sent, the
 * log can name the bad one, and no row behind it is sent again and again.
 */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as Metric from "effect/Metric"
import * as References from "effect/References"
import * as Schedule from "effect/Schedule"
import * as Stream from "effect/Stream"
import * as Codec from "../Codec.ts"
import { metered } from "../internal/meter.ts"
import * as O from "../internal/options.ts"
import * as Producer from "../Producer.ts"
import type { Lenient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import { outsideTransaction, reasonOf } from "../Sql/table.ts"
import * as Topic from "../Topic.ts"
import * as TopicSchema from "../TopicSchema.ts"
import * as Transaction from "../Transaction.ts"
import { messagesOf } from "./row.ts"
import type { Rows, StoredRow } from "./rows.ts"

/**
 * The options of the relay's producer. The producer has no name, so that any number of relays can run.
 *
 * @category models
 * @since 0.1.0
 */
export type ProducerOptions = Lenient<
  Omit<Producer.Options<Codec.Encoded>, "topic" | "name" | "initialSequenceId">
>

/**
 * The options of a relay.
 *
 * @category models
 * @since 0.1.0
 */
export interface RelayOptions {
  /**
   * The options of the relay's producer. Default: `sending: "auto"`, batches by key, and a `sendTimeout` of half the
   * `lockTimeout`.
   */
  readonly producer?: ProducerOptions | undefined
  /** How often the relay looks for rows of other processes. A commit in its own process wakes it at once. Default 1 second. */
  readonly pollInterval?: Duration.Input | undefined
  /**
   * How long an unresponsive relay keeps its lock before another takes over. It must be longer than the producer's
   * `sendTimeout`. Default 1 minute.
   */
  readonly lockTimeout?: Duration.Input | undefined
}

/** Whether an error ends the relay. An `InvalidConfigError` from a send doesn't, because it concerns only one row. */
const isFinal = ({ operation, reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ProducerFencedError" || reason._tag === "AlreadyClosedError" ||
  (reason._tag === "InvalidConfigError" && operation === "createProducer")

const maxRows = 500
const minPauseMillis = 100
const maxPauseMillis = 10_000
/** Counting a large backlog is slow, so the gauges are read once in this many poll intervals. */
const pollsPerCount = 5

const rowsGauge = Metric.gauge("pulsar_outbox_waiting_rows", {
  description: "Rows of the outbox that wait for a relay"
})
const ageGauge = Metric.gauge("pulsar_outbox_oldest_row_age_seconds", {
  description: "The age of the oldest row that waits for a relay"
})

const rules = O.struct<RelayOptions>()({
  producer: O.withDefault(
    O.shaped<ProducerOptions>(
      "the options of a producer, without topic, name and initialSequenceId",
      (it) =>
        typeof it === "object" && !Array.isArray(it) && (it.topic ?? it.name ?? it.initialSequenceId) === undefined
    ),
    {}
  ),
  pollInterval: O.withDefault(O.positiveDuration, "1 second"),
  lockTimeout: O.withDefault(
    O.durationWhere("a duration from 1 millisecond to 24 days", (millis) => millis >= 1 && millis < 2 ** 31),
    "1 minute"
  )
})

/** The relays that run in this process, so that a commit can wake them at once. */
const running = new Set<{ readonly rows: Rows; readonly wake: Latch.Latch }>()

export const wakeRelays = ({ table, topic }: Rows): Effect.Effect<void> =>
  Effect.sync(() => {
    for (const { rows, wake } of running) if (rows.table === table && rows.topic === topic) wake.openUnsafe()
  })

const showBacklog = Effect.fnUntraced(function*(rows: Rows, interval: Duration.Duration) {
  let backlog = { count: 0, seconds: 0 }
  yield* metered({ topic: rows.topic }, (meter) => {
    meter.gauge(rowsGauge, () => backlog.count, Math.max)
    meter.gauge(ageGauge, () => backlog.seconds, Math.max)
  })
  // Ignore errors here, because the relay's rounds already report a failing database.
  const count = Effect.ignoreCause(Effect.map(rows.backlog, (counted) => void (backlog = counted)))
  yield* Effect.forkScoped(Effect.repeat(count, Schedule.spaced(interval)))
})

/**
 * Warns of time fields whose unit differs from the topic's, since an outbox can't convert them as a producer does. It
 * finds them by running `TopicSchema.check` on the codec with `register: false`. A finding without a field path means that
 * the schemas differ in some other way, and then nothing is logged.
 */
const warnOfTimeUnits = Effect.fnUntraced(function*<A>(name: string, codec: Codec.Codec<A>) {
  if (codec.schemaInfo?.type !== "AVRO" && codec.schemaInfo?.type !== "KEY_VALUE") return
  const fixed = { ...codec, schemaInfo: { ...codec.schemaInfo, register: false as const } }
  const findings = (yield* TopicSchema.check(Topic.make(name, { codec: fixed }))).findings
    .filter(({ use }) => use === "write")
  if (findings.length === 0 || findings.some(({ path }) => path === "")) return
  const fields = findings.map(({ message, path }) => `${path}: ${message}`).join("; ")
  yield* Effect.logWarning(`${name}: the outbox writes times in other units than the topic has: ${fields}`)
})

const producerOptionsOf = (topic: string, given: ProducerOptions, sendTimeout: Duration.Duration) => {
  const sending = given.sending ?? "auto"
  const batching = given.batching ?? (sending !== "chunk" && {})
  return {
    ...given,
    topic: Topic.make(topic, { codec: Codec.encodedAs("message") }),
    sending,
    batching: typeof batching === "object" ? { ...batching, byKey: Reflect.get(batching, "byKey") ?? true } : batching,
    sendTimeout
  } as Producer.Options<Codec.Encoded>
}

/**
 * Waits until the producer has reconnected, before the relay reads rows. Sending them would wait for the broker too, but
 * would meanwhile hold a database connection that the application needs.
 */
const reconnected = (producer: Producer.Producer<Codec.Encoded>, duration: Duration.Duration) =>
  Effect.timeoutOrElse(
    Stream.runHead(Stream.filter(producer.connection.changes, ({ _tag }) => _tag !== "Reconnecting")),
    {
      duration,
      orElse: () =>
        Effect.flatMap(producer.connection.state, (state) => {
          const why = state._tag === "Reconnecting" && state.lastError ? `: ${state.lastError.message}` : ""
          return Effect.fail(new Error(`its producer is reconnecting${why}`))
        })
    }
  )

export const relay = <A>(rows: Rows, codec: Codec.Codec<A>, given: RelayOptions | undefined) =>
  Effect.gen(function*() {
    const { table, topic } = rows
    const options = yield* O.check(rules, given, { operation: "relay", topic })
    const lockMillis = Math.ceil(Duration.toMillis(options.lockTimeout))
    const sendTimeout = O.durationOf(options.producer.sendTimeout ?? lockMillis / 2)
    if (
      sendTimeout === undefined || !Duration.isPositive(sendTimeout) || Duration.toMillis(sendTimeout) >= lockMillis
    ) {
      return yield* PulsarError.invalidConfig(
        "relay",
        "producer.sendTimeout must be above 0 and below lockTimeout",
        topic
      )
    }
    const self = { rows, wake: Latch.makeUnsafe() }
    yield* Effect.acquireRelease(Effect.sync(() => running.add(self)), () => Effect.sync(() => running.delete(self)))
    // Trace no polls of the outbox table, because their spans would drown the application's own.
    const withoutSpans = Effect.withTracerEnabled(false)
    const withCallersSpans = Effect.withTracerEnabled(yield* References.TracerEnabled)
    yield* withoutSpans(showBacklog(rows, Duration.times(options.pollInterval, pollsPerCount)))

    let limit = maxRows
    let failures = 0
    let isHeldUp = false
    let taken: ReadonlyArray<StoredRow> = []

    const round = (producer: Producer.Producer<Codec.Encoded>) =>
      withoutSpans(rows.whileLocked(
        lockMillis,
        Effect.gen(function*() {
          taken = yield* rows.oldest(limit)
          if (taken.length === 0) return
          const messages = yield* Effect.fromResult(messagesOf(taken))
          yield* withCallersSpans(producer.sendAll(messages, (_, index) => messages[index].options))
          yield* rows.remove(taken)
        })
      ))

    const afterRound = Effect.suspend(() => {
      const isIdle = taken.length === 0
      // After a failure the relay takes fewer rows per round. If it got as many as it asked for, the bad row may be the next
      // one, so don't report recovery yet.
      const hasRecovered = isHeldUp && (taken.length < limit || limit === maxRows)
      if (hasRecovered) isHeldUp = false
      const recovered = hasRecovered ? Effect.logInfo(`${topic}: the relay of ${table} works again`) : Effect.void
      taken = []
      failures = 0
      if (isIdle) return Effect.andThen(recovered, Effect.timeoutOption(self.wake.await, options.pollInterval))
      limit = Math.min(2 * limit, maxRows)
      return recovered
    })

    const afterFailure = Effect.fnUntraced(function*(cause: Cause.Cause<unknown>) {
      const error = Cause.squash(cause)
      if (PulsarError.isPulsarError(error) && isFinal(error)) return yield* error
      const [first, count] = [taken.at(0)?.id, taken.length]
      const where = count === 0 ? "" : count === 1 ? ` at row ${first}` : ` at ${count} rows from row ${first}`
      yield* Effect.logWarning(`${topic}: the relay of ${table} is held up${where}, and will retry: ${reasonOf(cause)}`)
      taken = []
      limit = 1
      isHeldUp = true
      yield* Effect.sleep(Math.min(minPauseMillis * 2 ** failures++, maxPauseMillis))
    })

    /**
     * Relays with one producer until that has failed permanently. The producer is not replaced earlier, because a new one
     * could fence another relay's producer.
     */
    const withOneProducer = Effect.scoped(Effect.gen(function*() {
      const producer = yield* Producer.make(producerOptionsOf(topic, options.producer, sendTimeout))
      yield* Effect.ignore(warnOfTimeUnits(topic, codec))
      while (true) {
        const state = yield* producer.connection.state
        if (state._tag === "Failed") return yield* state.error
        if (state._tag === "Reconnecting") {
          yield* Effect.catchCause(reconnected(producer, sendTimeout), afterFailure)
          continue
        }
        self.wake.closeUnsafe()
        yield* Effect.matchCauseEffect(round(producer), { onSuccess: () => afterRound, onFailure: afterFailure })
      }
    }))

    return yield* Effect.forever(Effect.catch(withOneProducer, (error) => afterFailure(Cause.fail(error))))
  }).pipe(Effect.scoped, outsideTransaction(rows.sql), Transaction.outside)

/**
 * Readers read a topic from a position that you choose. A reader is typed and scoped, and the broker keeps no state for
 * it once it is closed. After a reconnect it resumes after the last message that it delivered.
 *
 * A reader has no acknowledgements, and a reconnect to the same cluster repeats no message. If your application must
 * not lose a message when it stops while processing it, use a consumer, or store the reader's `checkpoint`.
 */
import * as Clock from "effect/Clock"
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import * as Struct from "effect/Struct"
import { randomUUID } from "node:crypto"
import { type Checkpoint, isCheckpoint } from "./Checkpoint.ts"
import * as ChunkAssembler from "./Chunking/chunkAssembler.ts"
import * as Supervisor from "./Client/sessions/supervisor.ts"
import type * as ConnectionState from "./ConnectionState.ts"
import * as Consumer from "./Consumer.ts"
import { open as openConsumer } from "./Consumer/open.ts"
import { receivingRules } from "./Consumer/optionRules.ts"
import type { Destination } from "./Consumer/position.ts"
import * as TopicPosition from "./Consumer/position.ts"
import type { ConsumerSession } from "./Consumer/session/interfaces.ts"
import * as Topics from "./Consumer/topics.ts"
import type * as Encryption from "./Encryption.ts"
import { withInspection } from "./internal/withInspection.ts"
import type { Delivery, Message } from "./Message.ts"
import { type Configurable, readConfigs } from "./options/configurable.ts"
import * as O from "./options/rules.ts"
import type { Size } from "./options/size.ts"
import { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import { type Excuse, makeAdmission } from "./Reader/admission.ts"
import { destinationOf, unfitForPartitions, unfitForTopics } from "./Reader/checkpoints.ts"
import { type After, errorOf, type Omission, type Queued, Reports } from "./Reader/omissions.ts"
import { type Deps as PositionDeps, ReaderPosition } from "./Reader/readerPosition.ts"
import { makeStreams } from "./Reader/readerStreams.ts"
import { classicReading, type Reading, startsOf } from "./Reader/reading.ts"
import { areScalable, ofClassicTopics, ScalableReading } from "./Reader/segments/reading.ts"
import { makeTaking } from "./Reader/taking.ts"
import { makeTopicEnd } from "./Reader/topicEnd.ts"
import type { Readable } from "./Topic.ts"
import { logWarning } from "./Warnings/log.ts"

export type { Destination, Position } from "./Consumer/position.ts"

/**
 * The options of a reader. Those that a consumer has too, such as `maxReceiveBytes`, have more details in
 * `Consumer.Options`.
 *
 * @category models
 */
export interface Options<A> {
  /** The topic or topics to read, but no pattern. See the consumer's option `topic`. */
  readonly topic: Readable<A> | ReadonlyArray<Readable<A>>
  /**
   * Where to start: `"earliest"`, `"latest"`, a `Checkpoint`, a message id or a time. A time is a `Date`, milliseconds since 1970 or
   * `{ ago: "2 hours" }`, and selects the messages published then or later. Pass an Effect `DateTime` as
   * `DateTime.toEpochMillis(time)`. A message id belongs to one partition of one topic. With several partitions or
   * topics, pass a function that returns the position for each. A scalable topic takes no message id.
   *
   * A partition that a checkpoint lacks is read from its beginning. A checkpoint with a topic or a partition that the reader
   * lacks is an `InvalidConfigError`. That of a scalable topic doesn't name its topic.
   *
   * If a chunked message begins before the start id and ends after it, the reader goes back for its earlier chunks.
   * With `readCompacted`, a time before the stored messages reads the compacted topic from its beginning.
   *
   * The broker's search for a time can land too late during a long upload, so the client checks it through a temporary
   * subscription. If that fails, or takes more than a sixth of `operationTimeout`, a reader or non-durable consumer
   * reads from the earliest message, and leaves out those before the time. A seek on a durable subscription fails
   * instead, and so does the call on a scalable topic, after half of `operationTimeout`.
   */
  readonly start: Destination | Checkpoint
  /**
   * Whether to read the message that `start` names: the message with that id, or with `"latest"` the topic's last
   * message. Default false: reading starts after it. A checkpoint ignores it.
   *
   * With `"latest"`, a reader gets no last message if an unfinished upload follows it, although `hasNext` is true.
   */
  readonly inclusive?: boolean | undefined
  /**
   * The subscription name, which only one reader can use at a time. Default: `subscriptionPrefix` and a random suffix.
   */
  readonly subscription?: string | undefined
  /** Whether the broker may create a missing topic. With `false` a missing topic is a `TopicNotFoundError`. Default true. */
  readonly createTopic?: boolean | undefined
  /** The prefix of the generated subscription name. Default `"reader"`, and for a table view `"table-view"`. */
  readonly subscriptionPrefix?: string | undefined
  /** The reader's name in the broker's statistics. Default: the host name and the process id. */
  readonly readerName?: string | undefined
  /** Another name for `readerName`. */
  readonly name?: string | undefined
  /** Read the compacted topic: only the last message of each key. Default false. */
  readonly readCompacted?: boolean | undefined
  /** The number of messages to prefetch per partition, at most 50,000 over all partitions. Default 1000. */
  readonly receiverQueueSize?: number | undefined
  /** The limit on received but unread bytes, over all partitions. 0 means no limit. Default 64 MiB. */
  readonly maxReceiveBytes?: Size | undefined
  /**
   * How many messages may be decoded at once; see the consumer's option. With 1, nothing is read ahead. Default: 64 objects
   * are fetched at once from this package's S3 and file stores.
   */
  readonly decodeConcurrency?: number | undefined
  /** The largest size that a message or batch is decompressed to, in bytes. A larger one is undecodable. Default 2 GiB. */
  readonly maxUncompressedSize?: Size | undefined
  /**
   * How to decrypt messages; see the consumer's option. With `onFailure: "fail"`, the default, the reader requests
   * redelivery of an undecryptable message for as long as it is open, and `messagesToEnd` waits for that message.
   */
  readonly encryption?: Encryption.ConsumerOptions | undefined
  /**
   * How chunked messages are assembled. `onIncomplete` decides what `readNext` and `messages` do with an incomplete
   * message: `"ack"` skips it, and `"redeliver"` requests redelivery, without limit. By default a read fails once, with an
   * `IncompleteError`, at a message that is invalid or too large, or that compaction has destroyed. A message whose
   * chunks don't arrive is skipped with a warning, but still delivered if its producer finishes it later.
   */
  readonly chunks?: ChunkAssembler.ChunkOptions | undefined
  /**
   * What `readNext` and `messages` do with a message that the codec can't decode, and all reads with a damaged entry. `"fail"`, the default, fails with a
   * `DecodeError`, and the next read continues after that message. `"skip"` skips it with a warning. If a claim
   * check's store fails, the read always fails, and the next one tries the same message. Only then can the error be retryable.
   */
  readonly onUndecodable?: "fail" | "skip" | undefined
  /**
   * What happens if the broker has certainly deleted messages before the reader got them. With `"fail"`, the default, one read fails
   * with a `MessagesMissedError`, after the earlier messages. The next read goes on. With `"skip"` the reader only warns.
   * With `"failInDoubt"` a read also fails wherever the reader would only warn of a loss, so it fails for the false alarms below too.
   *
   * The reader can be sure of a loss only if it has seen the id of one of the deleted messages. It learns the id of the
   * topic's last message when it starts, and again when `messagesToEnd` starts. A start or seek gives such an id if it is
   * `inclusive` or lies inside a batch, except with `readCompacted`. When the reader isn't sure, it only warns with
   * `reader_missed_messages`. That is the case before Pulsar 3.2.3, and at any other gap in the ids, which may have
   * held only a transaction's marker.
   *
   * It also warns if the broker has deleted the message after which it starts, or the last one that it got before an outage,
   * even if it has missed nothing. After an outage it can warn for a partition that has had no message, because the
   * broker deletes an empty ledger whatever the retention.
   *
   * If a TTL moves a slow reader's cursor forward, the reader goes back for the messages that are still stored. With
   * transactions it notices that move only while it has unread messages queued.
   */
  readonly onMissed?: "fail" | "failInDoubt" | "skip" | undefined
  /**
   * How often to check a partitioned topic for new partitions. A new partition is read from its beginning, or from the
   * position that a `start` function returns. `Duration.infinity` turns the check off. Default 1 minute.
   */
  readonly partitionUpdateInterval?: Duration.Input | undefined
  /** Gives the reader its own connection to each of its brokers; see the consumer's option. Default false. */
  readonly dedicatedConnection?: boolean | undefined
  /** Metadata for the reader in the broker's statistics. Default none. */
  readonly properties?: Readonly<Record<string, string>> | undefined
}

/**
 * An open reader. All its reads share one position: two streams, or a stream and a `readNext`, each get a part of the
 * messages. If a stream ends early, the next read gets the messages that it didn't emit.
 *
 * This is what a read does at a message that it can't deliver:
 *
 * | problem | `readNext` and `messages` | `deliveries` |
 * | --- | --- | --- |
 * | The codec fails, or the message stays encrypted | fail once with a `DecodeError`, unless `onUndecodable` is `"skip"` | `Undecodable` |
 * | The entry is damaged | fail once with a `DecodeError`, unless `onUndecodable` is `"skip"` | the same |
 * | The broker has deleted unread messages | fail once with a `MessagesMissedError`, unless `onMissed` is `"skip"` | the same |
 * | A claim check's store has an outage, or refuses the object | fail and stay at the message, also with `"skip"` | `Undecodable` |
 * | A chunked message is invalid or too large, or compaction has destroyed it | fail once with an `IncompleteError`, unless `chunks.onIncomplete` is set | `Incomplete` |
 * | Chunks expire | skip the message with a warning. It still arrives if its producer finishes it | `Incomplete` |
 * | A chunked message exceeds the pending limits | get the message in the right order, by reading it again. With `chunks.onIncomplete: "ack"` they skip it | `Incomplete` |
 * | Decryption fails, with `onFailure: "fail"` | retry a minute later, out of order. `messagesToEnd` waits for it | the same |
 *
 * A read that fails once comes after the earlier messages, and the next read goes on behind the problem.
 *
 * @category models
 */
export interface Reader<out A> {
  /** The topic's full name. With several topics, their names separated by commas. */
  readonly topic: string
  /** The name of the reader's non-durable subscription. On the broker, a generated name may get a suffix later. */
  readonly subscription: string
  /** The reader's connection state, combined over all partitions. */
  readonly connection: ConnectionState.Connection
  /** Waits for the next message and returns it. Interrupting the wait loses no message, and the next read continues its decoding. */
  readonly readNext: Effect.Effect<Message<A>, PulsarError.PulsarError>
  /**
   * Tells whether the topic has an unread message. It asks the broker, and never waits for a message to be published.
   * It is also true for a message that will be skipped, and `readNext` then waits for a later message. So prefer
   * `messagesToEnd` to a loop of `hasNext` and `readNext`.
   */
  readonly hasNext: Effect.Effect<boolean, PulsarError.PulsarError>
  /** Streams the messages from the current position. The stream ends only if the topic is terminated. */
  readonly messages: Stream.Stream<Message<A>, PulsarError.PulsarError>
  /**
   * Streams the messages up to the end that each partition has when the stream starts, and then ends. With several
   * partitions it may also emit some messages that were published later. It doesn't wait for a chunked message that is
   * unfinished at the start. If that message is finished later, a later read gets it.
   *
   * If the broker deletes messages that the stream has yet to get, it fails with a `MessagesMissedError`; see `onMissed`.
   */
  readonly messagesToEnd: Stream.Stream<Message<A>, PulsarError.PulsarError>
  /**
   * Like `messages`, but also emits undecodable and incomplete messages. It parks no chunked message, so a message that
   * exceeds the pending limits of `chunks` counts as incomplete.
   */
  readonly deliveries: Stream.Stream<Delivery<A>, PulsarError.PulsarError>
  /** Like `deliveries`, but ends as `messagesToEnd` does. If the topic ends inside a chunked message, it waits for that or its expiry. */
  readonly deliveriesToEnd: Stream.Stream<Delivery<A>, PulsarError.PulsarError>
  /**
   * Moves the reader to another position; see `Consumer.seek`. It completes when reading continues from there. With
   * `"latest"` and `inclusive`, the topic's last message is read next. Pass an Effect `DateTime` as
   * `DateTime.toEpochMillis(time)`.
   */
  readonly seek: (
    to: Destination | Checkpoint,
    options?: { readonly inclusive?: boolean | undefined }
  ) => Effect.Effect<void, PulsarError.PulsarError>
  /**
   * The position after the messages that were read so far, for `start` or `seek`. It needs no request. It includes the last message
   * read, so take it after your work on that message, and before an operator that reads ahead, such as `Stream.buffer`. For the same
   * reason, run only one read at a time.
   *
   * While a message awaits redelivery, the checkpoint stays before it, so the later ones come twice. After a start at a time inside an
   * upload, it may lie before that time. A reader of a non-persistent topic or of several scalable topics has no checkpoint.
   */
  readonly checkpoint: Effect.Effect<Checkpoint, PulsarError.PulsarError>
  /** Fetches the id of the last message of each partition. See `Consumer.lastMessageIds`. */
  readonly lastMessageIds: Consumer.Consumer<A>["lastMessageIds"]
  /** The number of bytes that were received and not yet read. */
  readonly queuedBytes: Effect.Effect<number>
}

/**
 * Creates a reader. It succeeds when the broker has accepted the subscription on each partition and the reader is at
 * its start position. From then on the reader reconnects automatically. Closing the scope closes the reader and removes
 * its subscription from the broker.
 *
 * Fails with an `InvalidConfigError`, a `TopicNotFoundError`, an `AuthorizationError`, a `BusyError` (another reader
 * uses the subscription name), or any other error that prevents the broker from answering within the operation timeout.
 *
 * @example Reading a topic to its end
 * ```ts
 * import { Effect, Stream } from "effect"
 * import { Codec, Reader, Topic } from "effect-pulsar"
 *
 * const audit = Topic.make("audit", { codec: Codec.string })
 *
 * const program = Effect.scoped(Effect.gen(function*() {
 *   const reader = yield* Reader.make({ topic: audit, start: "earliest" })
 *   yield* Stream.runForEach(reader.messagesToEnd, (message) => Effect.log(message.value))
 * }))
 * ```
 *
 * @category constructors
 */
export const make = <A>(
  options: Options<A>
): Effect.Effect<Reader<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  Effect.map(makeWithInternals(options), ({ reader }) => reader)

/** @internal A reader, with the internals that a table view and the command line need. */
export interface Internals<out A> {
  readonly reader: Reader<A>
  readonly sessions: ReadonlyArray<ConsumerSession>
  /** As `deliveries`, but a message that lacks room or its last chunks is parked, as for `messages`. */
  readonly patientDeliveries: (toEnd: boolean) => Stream.Stream<Delivery<A>, PulsarError.PulsarError>
  /**
   * Calls `use` synchronously as each message is taken, so an interruption loses no message. `excuse` gets each message that would
   * fail one read, and returns whether to go on instead.
   */
  readonly forEach: (
    use: (message: Message<A>) => void,
    excuse: Excuse<A>,
    toEnd: boolean
  ) => Effect.Effect<void, PulsarError.PulsarError>
}

/** @internal */
export interface Hooks {
  readonly positionOf?: (deps: PositionDeps) => ReaderPosition
  /**
   * Gets what the reader leaves out, in place of the warning and the error. A read calls it after the earlier messages of that
   * partition, and before it emits a later one or ends.
   */
  readonly onOmitted?: ((omission: Omission) => void) | undefined
}

/** @internal */
export const makeWithInternals = <A>(
  options: Options<A>,
  hooks: Hooks = {}
): Effect.Effect<Internals<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  // Close the reader again if it can't seek to its start position.
  Effect.flatMap(
    PulsarClient,
    (client) => Supervisor.allOrNothing(Effect.provideService(open(options, hooks), PulsarClient, client))
  )

const rules = O.struct<Options<unknown>>()({
  ...receivingRules,
  start: O.required({
    ...O.parsedElsewhere<Destination | Checkpoint | undefined>(),
    allowed: "a position, like \"earliest\""
  }),
  inclusive: O.withDefault(O.flag, false),
  subscription: O.unpadded(O.nonEmptyText),
  subscriptionPrefix: O.withDefault(O.name, "reader"),
  readerName: O.name,
  onUndecodable: O.withDefault(O.oneOf(["fail", "skip"]), "fail"),
  onMissed: O.withDefault(O.oneOf(["fail", "failInDoubt", "skip"]), "fail")
})

/** The error text for a checkpoint of other topics. It comes before any request, which could create a topic. */
const unfitFor = <A>(checkpoint: Checkpoint, topic: Options<A>["topic"], isScalable: boolean): string | undefined => {
  if (isScalable) return checkpoint.partitions === undefined ? undefined : ofClassicTopics
  const topics = Topics.resolve(topic)
  return Result.isSuccess(topics) ? unfitForTopics(checkpoint, topics.success.named) : undefined
}

const open = Effect.fnUntraced(function*<A>(
  given: Options<A>,
  { onOmitted: hook, positionOf = (deps) => new ReaderPosition(deps) }: Hooks
): Effect.fn.Return<Internals<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const { internals } = yield* PulsarClient
  const clock = yield* Clock.Clock
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const options = yield* O.check(rules, given, { operation: "createReader" })
  const { name, readerName = name, subscriptionPrefix } = options
  if (name !== undefined && name !== readerName) {
    const message = "readerName and name are two names for one option, and differ; leave out one of them"
    return yield* PulsarError.invalidConfig("createReader", message)
  }
  const isScalable = yield* areScalable(given.topic)
  const checkpoint = isCheckpoint(options.start) ? options.start : undefined
  const unfit = checkpoint && unfitFor(checkpoint, given.topic, isScalable)
  if (unfit !== undefined) return yield* PulsarError.invalidConfig("createReader", unfit)
  const classicCheckpoint = isScalable ? undefined : checkpoint
  const inclusive = options.inclusive && checkpoint === undefined
  /** The start of the classic topics. */
  const start = isScalable ? "earliest" : checkpoint ? destinationOf(checkpoint) : options.start as Destination
  const isNamed = options.subscription !== undefined
  const subscription = options.subscription ?? `${subscriptionPrefix}-${randomUUID().slice(0, 10)}`

  /** One callback per stream that waits for the topic's end. Each checks whether the end has been reached. */
  const endChecks = new Set<() => void>()
  // Nothing arrives or waits before the consumer is open.
  const queued: Queued = { has: () => false, wakeTakers: () => {} }
  const reports = new Reports(queued)
  const onOmitted = (omission: Omission, after?: After): void => {
    if (hook !== undefined) return reports.add(() => void hook(omission), after)
    runFork(logWarning(omission.code, omission.topic, `${omission.topic}: ${omission.text}`))
    const error = errorOf(omission, options)
    if (error !== undefined) reports.add(() => error, after)
  }
  const { consumer, deadline, segments, sessions, showIncomplete, supply } = yield* openConsumer<A>({
    ...Struct.pick(options, Struct.keys(receivingRules)),
    topic: given.topic,
    subscription,
    type: "exclusive",
    durable: false,
    consumerName: readerName,
    deliverIncomplete: true,
    // Stay paused until the reader is at its start position, so that nothing arrives from another position.
    startPaused: true
  }, {
    name: options.subscription ?? subscriptionPrefix,
    positionOf: (session, isLate) =>
      positionOf({ clock, isLate, isNamed, onOmitted, queued, reports, runFork, session }),
    startOf: (partitions) => {
      const unfit = classicCheckpoint && unfitForPartitions(classicCheckpoint, partitions)
      return unfit === undefined
        ? startsOf(partitions, start, inclusive, clock.currentTimeMillisUnsafe())
        : Result.fail(unfit)
    },
    startOfNew: (partition) => {
      // Read a new partition from its beginning, unless a `start` function returns a position for it. If the function returns
      // a time, read from the beginning too.
      if (typeof start !== "function") return TopicPosition.everything
      const requested = startsOf([partition], start, inclusive, clock.currentTimeMillisUnsafe())
      const place = Result.isSuccess(requested) ? requested.success[0] : TopicPosition.everything
      return place._tag === "Place" ? place : TopicPosition.everything
    },
    onRead: () => {
      endChecks.forEach((checkEnd) => checkEnd())
      reports.wake()
    },
    onOmitted
  })
  queued.wakeTakers = supply.wake
  queued.has = supply.has
  const { connection, topic } = consumer
  const limit = internals.operationTimeout
  const reading: Reading = isScalable ? new ScalableReading(segments, topic, limit) : classicReading(consumer, sessions)
  const deps = { limit, reading, reports, runFork, sessions, showIncomplete, supply }
  const { admitAny, admitDecoded } = makeAdmission(options, deps)
  const taking = makeTaking(deps)
  const end = makeTopicEnd(deps)
  const stream = makeStreams({ ...deps, end, endChecks, taking })

  yield* reading.start(options.start, inclusive, deadline)
  yield* consumer.resume

  const forEach: Internals<A>["forEach"] = (use, excuse, toEnd) =>
    Stream.runForEachArray(
      stream((delivery) => {
        const admitted = admitDecoded(delivery, excuse)
        if (admitted !== undefined && !PulsarError.isPulsarError(admitted)) use(admitted)
        return admitted
        // A backlog would otherwise keep the event loop until the queue is empty.
      }, toEnd),
      (used) => used.length < 100 ? Effect.void : Effect.yieldNow
    )

  const reader = withInspection<Reader<A>>({
    topic,
    subscription,
    connection,
    readNext: taking.readNext(admitDecoded, topic),
    hasNext: end.hasNext,
    messages: stream(admitDecoded, false),
    messagesToEnd: stream(admitDecoded, true),
    deliveries: stream(admitAny, false, true),
    deliveriesToEnd: stream(admitAny, true, true),
    seek: taking.seek,
    checkpoint: reading.checkpoint,
    lastMessageIds: consumer.lastMessageIds,
    queuedBytes: consumer.queuedBytes
  }, () => ({ _id: "Reader", topic, subscription, connection }))
  return { reader, sessions, forEach, patientDeliveries: (toEnd) => stream(admitAny, toEnd) }
})

/**
 * Creates a layer that provides a reader as the given service.
 *
 * @example A reader as a service
 * ```ts
 * import { Context } from "effect"
 * import { Codec, Reader, Topic } from "effect-pulsar"
 *
 * const audit = Topic.make("audit", { codec: Codec.string })
 *
 * class Audit extends Context.Service<Audit, Reader.Reader<string>>()("app/Audit") {
 *   static readonly layer = Reader.layer(this, { topic: audit, start: "earliest" })
 * }
 * ```
 *
 * @category layers
 */
export const layer = <I, A>(
  service: Context.Key<I, Reader<A>>,
  options: Options<A>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * Like {@link layer}, but any option, nested option or the whole object can be a `Config`.
 *
 * @example How far back, from the environment
 * ```ts
 * import { Config, Context } from "effect"
 * import { Codec, Reader, Topic } from "effect-pulsar"
 *
 * const audit = Topic.make("audit", { codec: Codec.string })
 *
 * class Audit extends Context.Service<Audit, Reader.Reader<string>>()("app/Audit") {
 *   static readonly layer = Reader.layerConfig(this, { topic: audit, start: { ago: Config.Duration("AUDIT_SINCE") } })
 * }
 * ```
 *
 * @category layers
 */
export const layerConfig = <I, A>(
  service: Context.Key<I, Reader<A>>,
  options: Configurable<Options<A>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(service, Effect.flatMap(readConfigs<Options<A>>(options), (options) => make(options)))

/**
 * Readers read a topic from a position that you choose. A reader is typed and scoped, and the broker keeps no state for
 * it once it is closed. After a reconnect it resumes after the last message that it delivered.
 *
 * A reader has no acknowledgements, and a reconnect to the same cluster repeats no message. If your application must
 * not lose a message when it stops while processing it, use a consumer, or store the position yourself.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as Layer from "effect/Layer"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import * as Struct from "effect/Struct"
import { randomUUID } from "node:crypto"
import { type Checkpoint, isCheckpoint } from "./Checkpoint.ts"
import * as ChunkAssembler from "./Chunking/chunkAssembler.ts"
import * as ChunkAssembly from "./Chunking/reducer.ts"
import { isStoreOutage } from "./ClaimCheck/errors.ts"
import * as Supervisor from "./Client/sessions/supervisor.ts"
import type * as ConnectionState from "./ConnectionState.ts"
import * as Consumer from "./Consumer.ts"
import { payloadsOf } from "./Consumer/messages/payloadHead.ts"
import { open as openConsumer } from "./Consumer/open.ts"
import { receivingRules } from "./Consumer/optionRules.ts"
import * as TopicPosition from "./Consumer/position.ts"
import type { Destination } from "./Consumer/position.ts"
import type { ConsumerSession } from "./Consumer/session/interfaces.ts"
import type * as Encryption from "./Encryption.ts"
import { Completion } from "./internal/completion.ts"
import { decodeErrorText } from "./internal/errors/loggedError.ts"
import { undoOnFailure } from "./internal/undoOnFailure.ts"
import { withInspection } from "./internal/withInspection.ts"
import type { Delivery, Message } from "./Message.ts"
import * as MessageId from "./MessageId.ts"
import { type Configurable, readConfigs } from "./options/configurable.ts"
import * as O from "./options/rules.ts"
import type { Size } from "./options/size.ts"
import { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import { type After, errorOf, notRetryable, type Omission, type Queued, Reports } from "./Reader/omissions.ts"
import { type Deps as PositionDeps, ReaderPosition } from "./Reader/readerPosition.ts"
import { classicReading, noCheckpoint, type Reading, startsOf } from "./Reader/reading.ts"
import { areScalable, ScalableReading } from "./Reader/segments/reading.ts"
import * as Targets from "./Reader/targets.ts"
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
   * Where to start: `"earliest"`, `"latest"`, a message id or a time. A time is a `Date`, milliseconds since 1970 or
   * `{ ago: "2 hours" }`, and selects the messages published then or later. Pass an Effect `DateTime` as
   * `DateTime.toEpochMillis(time)`. A message id belongs to one partition of one topic. With several partitions or
   * topics, pass a function that returns the position for each. On a scalable topic a `Checkpoint` takes the place of a
   * message id.
   */
  readonly start: Destination | Checkpoint
  /**
   * Whether to read the message that `start` names: the message with that id, or with `"latest"` the topic's last
   * message. Default false: reading starts after it.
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
   */
  readonly onMissed?: "fail" | "skip" | undefined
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
  /** The position after the messages that were read so far, for `start` or `seek`. Only a reader of one scalable topic has it. */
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
export type Excuse<A> = (unreadable: Exclude<Delivery<A>, Message<A>>, why: string) => boolean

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
  Effect.flatMap(PulsarClient, (client) =>
    Supervisor.allOrNothing(Effect.provideService(open(options, hooks), PulsarClient, client)))

const isVoid = ({ received }: Delivery<unknown>): boolean =>
  (received.session as ConsumerSession).position.isVoid(received)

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
  onMissed: O.withDefault(O.oneOf(["fail", "skip"]), "fail")
})

const open = Effect.fnUntraced(function*<A>(
  given: Options<A>,
  { onOmitted: hook, positionOf = (deps) => new ReaderPosition(deps) }: Hooks
): Effect.fn.Return<Internals<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const { internals } = yield* PulsarClient
  const clock = yield* Clock.Clock
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const options = yield* O.check(rules, given, { operation: "createReader" })
  const { inclusive, name, onUndecodable, readerName = name, subscriptionPrefix } = options
  if (name !== undefined && name !== readerName) {
    const message = "readerName and name are two names for one option, and differ; leave out one of them"
    return yield* PulsarError.invalidConfig("createReader", message)
  }
  const isScalable = yield* areScalable(given.topic)
  if (!isScalable && isCheckpoint(options.start)) return yield* noCheckpoint("createReader", undefined)
  /** The start of the classic topics. */
  const start = isScalable ? "earliest" : options.start as Destination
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
  const { consumer, deadline, messageDelivery, queue, segments, sessions, showIncomplete } = yield* openConsumer<A>({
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
    startOf: (partitions) => startsOf(partitions, start, inclusive, clock.currentTimeMillisUnsafe()),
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
  queued.wakeTakers = () => queue.wakeTakers()
  queued.has = (session) =>
    queue.has(session) || messageDelivery.decodings.awaited.some(({ received }) => received.session === session)
  const { connection, topic } = consumer
  const limit = internals.operationTimeout
  const reading: Reading = isScalable ? new ScalableReading(segments, topic, limit) : classicReading(consumer, sessions)
  const { checkpoint, horizon } = reading

  // From the call of a seek on, no read hands over a message of the old position, unless the seek fails.
  let seeks = 0
  const afterSeeks = Latch.makeUnsafe(true)
  const seek: Reading["seek"] = (to, options) =>
    Effect.acquireUseRelease(
      Effect.sync(() => seeks++ === 0 && afterSeeks.closeUnsafe()),
      () => reading.seek(to, options),
      () => Effect.sync(() => --seeks === 0 && afterSeeks.openUnsafe())
    )

  /** Fetches the last message id of each partition that has messages. */
  const lastIds = Effect.suspend(() => Targets.askForAll(sessions, limit))

  const confirmEnd = Effect.suspend(() => {
    const oneOfEachTopic = new Map(sessions.map((session) => [session.settings.baseTopic, session])).values()
    return Effect.forEach(oneOfEachTopic, ({ end }) => end.requireNotMigrated?.(limit) ?? Effect.void, {
      discard: true
    })
  })
  const finish = Effect.andThen(confirmEnd, Cause.done())

  /**
   * Whether an unread message exists. Undefined if what is left may be only a marker entry, which old brokers report as
   * the last message but never deliver, or a sealed segment whose end is not yet announced. The caller then asks again.
   */
  const askForNext = Effect.gen(function*() {
    const ending = (yield* horizon).sessions()
    const ends = yield* Targets.askForAll(ending ?? [], limit)
    if (!queue.isEmpty || !reports.isEmpty) return true
    if (ending === undefined) return undefined
    const left = ends.filter((end) => !Targets.isReached(end, true))
    return left.length > 0 &&
        left.every(({ session }) => session.end.mayBeMarker && !session.flow.permits.isExhausted)
      ? undefined
      : left.length > 0
  })
  const hasNext = Effect.gen(function*() {
    for (let wait = 10; queue.isEmpty && reports.isEmpty; wait *= 2) {
      const answer = yield* askForNext
      if (answer === false) yield* confirmEnd
      if (answer !== undefined || wait > Duration.toMillis(limit) / 2) return answer ?? true
      yield* Effect.sleep(wait)
    }
    return true
  })

  yield* reading.start(options.start, inclusive, deadline)
  yield* consumer.resume

  const maxChunkedMessageSize = options.chunks?.maxChunkedMessageSize ?? ChunkAssembly.defaultConfig.maxTotalSize

  const warn = (delivery: Delivery<A>, why: string): void =>
    void runFork(
      logWarning(
        "message_skipped",
        delivery.topic,
        `${delivery.topic}: message ${delivery.messageId} is skipped: ${why}`
      )
    )

  /** Acknowledges a message as soon as it is read. The ack of a message from before a seek is ignored. */
  const settle = (delivery: Delivery<A>): void => {
    delivery.received.ack(delivery.batchIndex)
    reading.onRead?.(delivery)
  }

  type Admitted<B> = B | undefined | PulsarError.PulsarError

  /** Passes a message that can't be read, and fails this one read for it. */
  const pass = (
    delivery: Exclude<Delivery<A>, Message<A>>,
    why: string,
    reason: PulsarError.Reason | undefined,
    excuse: Excuse<A> | undefined
  ): Admitted<never> => {
    settle(delivery)
    if (reason === undefined || excuse?.(delivery, why) === true) return void warn(delivery, why)
    // A view's error stays as retryable as its cause, because a new view reads the message again.
    return PulsarError.make("read", excuse === undefined ? notRetryable(reason) : reason, delivery.topic)
  }

  const admitDecoded = (delivery: Delivery<A>, excuse?: Excuse<A>): Admitted<Message<A>> => {
    switch (delivery._tag) {
      case "Message":
        settle(delivery)
        return delivery
      case "Undecodable": {
        const { error, messageId } = delivery
        const why = decodeErrorText(error, payloadsOf(delivery))
        const reasonFor = (problem: string) =>
          new PulsarError.DecodeError({ message: `message ${messageId} ${problem}: ${why}`, cause: error })
        if (!isStoreOutage(error)) {
          return pass(delivery, why, onUndecodable === "fail" ? reasonFor("can't be decoded") : undefined, excuse)
        }
        messageDelivery.putBack([delivery])
        return PulsarError.make(
          "read",
          reasonFor("can't be fetched now, and the next read tries it again"),
          delivery.topic
        )
      }
      case "Incomplete": {
        const { messageId, raw, reason, topic } = delivery
        const { onIncomplete } = options.chunks ?? {}
        const size = raw[0].totalChunkMsgSize
        const isRemnant = options.readCompacted === true && reason === "expired" &&
          raw[0].chunkId === raw[0].numChunksFromMsg - 1
        const why = isRemnant
          ? "only its last chunk is left, probably because compaction has removed the others"
          : `incomplete (${reason}): ${ChunkAssembler.explain(reason, size, maxChunkedMessageSize)}`
        if (
          ChunkAssembler.isForRoom(reason, size, maxChunkedMessageSize) && onIncomplete !== "ack" &&
          delivery.received.session.settings.isPersistent
        ) {
          // Every later read must fail too, or it would pass over this message.
          messageDelivery.putBack([delivery])
          const message = `message ${messageId} is ${why}. It can't be read again in its place; raise that option, ` +
            "or let the broker accept further Exclusive subscriptions"
          return PulsarError.make("read", new PulsarError.IncompleteError({ message, reason }), topic)
        }
        if (onIncomplete === "redeliver") {
          void runFork(
            logWarning("message_incomplete", topic, `${topic}: message ${messageId} will be redelivered: ${why}`)
          )
          return void messageDelivery.nack(delivery)
        }
        // A reader that starts later may begin inside an upload. And the late chunks of a refused message come apart from its first.
        const isLost = isRemnant
          ? delivery.key !== undefined && (delivery.received.session as ConsumerSession).reader!.cursor.isFromEarliest
          : raw[0].chunkId === 0 && (reason === "invalid" || size > maxChunkedMessageSize)
        const message = `message ${messageId} can't be read: ${why}. The next read goes on after it; ` +
          `to go on without an error, set chunks.onIncomplete: "ack"`
        const fails = isLost && onIncomplete !== "ack"
        return pass(delivery, why, fails ? new PulsarError.IncompleteError({ message, reason }) : undefined, excuse)
      }
    }
  }

  const all = (delivery: Delivery<A>): Admitted<Delivery<A>> => {
    settle(delivery)
    return delivery
  }

  let hasShownIncomplete = false
  const beforeWholeMessages = (): void => {
    if (hasShownIncomplete) sessions.forEach(({ chunks }) => chunks.recoverGivenUp())
    hasShownIncomplete = false
  }

  /** Like `MessageDelivery.take`, but gives no messages as soon as a report is due. */
  const takeUpTo = (
    most: number,
    keep: (deliveries: Array<Delivery<A>>) => unknown,
    onDecoding?: (is: boolean) => void
  ) =>
    Effect.catchIf(
      messageDelivery.take(most, keep, { isOver: reports.hasDue, onDecoding }),
      (error) => Cause.isDone(error) && (queue.ending === undefined || reports.hasDue()),
      () => Effect.void
    )

  const next = Effect.suspend(() => {
    beforeWholeMessages()
    let taken: Message<A> | undefined
    let deliveries: ReadonlyArray<Delivery<A>> = []
    const take: Effect.Effect<Message<A>, PulsarError.PulsarError | Cause.Done> = Effect.suspend(() => {
      if (seeks > 0) return Effect.andThen(afterSeeks.await, take)
      const error = reports.isEmpty ? undefined : reports.makeDue(deliveries)
      if (error !== undefined) return Effect.fail(error)
      const [delivery] = deliveries
      if (delivery === undefined) return Effect.flatMap(takeUpTo(1, (it) => deliveries = it), () => take)
      deliveries = []
      if (isVoid(delivery)) return take
      const admitted = admitDecoded(delivery)
      if (admitted === undefined) return take
      return PulsarError.isPulsarError(admitted) ? Effect.fail(admitted) : Effect.succeed(taken = admitted)
    })
    return undoOnFailure(take, () => {
      if (taken === undefined) return messageDelivery.putBack(deliveries)
      messageDelivery.putBackSettled(taken)
      reading.onPutBack?.(taken)
    })
  })

  const stream = <B>(
    admit: (delivery: Delivery<A>) => Admitted<B>,
    toEnd: boolean,
    showsIncomplete = false
  ): Stream.Stream<B, PulsarError.PulsarError> =>
    Stream.unwrap(Effect.gen(function*() {
      if (showsIncomplete) yield* showIncomplete
      else beforeWholeMessages()
      hasShownIncomplete = showsIncomplete
      // Messages are taken from the queue in groups, but emitted one at a time, so that the next read continues exactly where
      // this stream stopped.
      let taken: ReadonlyArray<Delivery<A>> = []
      let at = 0
      let ahead = toEnd ? yield* horizon : undefined
      /** Undefined until the horizon gives the sessions to ask. */
      let targets: ReadonlyArray<Targets.Target> | undefined
      let emitted = new WeakMap<ConsumerSession, MessageId.MessageId>()
      const isReached = (end: Targets.Target): boolean => {
        if (Targets.isStale(end)) return false
        const { last, session } = end
        const position = emitted.get(session)
        return (position !== undefined && Targets.isAtLast(end, position) &&
          !session.reader!.cursor.wantsUpTo(last)) ||
          (at === taken.length && Targets.isReached(end, queue.isEmpty && (!showsIncomplete || session.chunks.isIdle)))
      }
      /** The target that was last found unreached. Beginning there saves a walk over the finished ones for each message. */
      let awaited = 0
      const isDone = (): boolean => {
        if (targets === undefined) return false
        for (let left = targets.length; left > 0; left--, awaited++) {
          if (!isReached(targets[awaited %= targets.length])) return false
        }
        return true
      }

      const updateTargets = Effect.suspend(() =>
        targets === undefined ? Effect.void : Effect.map(lastIds, (now) => {
          if (targets!.some(Targets.isStale)) emitted = new WeakMap()
          targets = Targets.remaining(targets!, now)
        })
      )
      const needsTargets = () =>
        ahead !== undefined && (ahead.isOutdated() || (targets === undefined && ahead.sessions() !== undefined))
      const findTargets = Effect.gen(function*() {
        if (ahead!.isOutdated()) ahead = yield* horizon
        const ending = ahead!.sessions()
        targets = ending && (yield* Targets.askForAll(ending, limit))
      })
      if (toEnd) yield* findTargets

      // A message that is being decoded has already left the queue, and the Stream must not end before it is emitted.
      let isDecoding = false
      const onDecoding = (isSo: boolean) => void (isDecoding = isSo)
      // Store the messages in the same step that takes them, so that none is lost if `take` loses a race.
      const take = takeUpTo(messageDelivery.most, (deliveries) => {
        at = 0
        return taken = deliveries
      }, onDecoding)
      const more = !toEnd
        ? take
        : Effect.suspend(() => {
          const end = new Completion()
          const checkEnd = () => {
            if (!isDecoding && (needsTargets() || isDone())) end.resolve(Effect.void)
          }
          const refresh = Effect.map(updateTargets, checkEnd)
          endChecks.add(checkEnd)
          return Effect.raceFirst(
            take,
            Effect.raceFirst(end.await, Effect.schedule(refresh, Targets.askAgain(sessions)))
          ).pipe(Effect.ensuring(Effect.sync(() => endChecks.delete(checkEnd))))
        })

      const pull: Effect.Effect<readonly [B, ...Array<B>], PulsarError.PulsarError | Cause.Done> = Effect.suspend(
        () => {
          while (true) {
            if (seeks > 0) return Effect.andThen(afterSeeks.await, pull)
            const error = reports.isEmpty ? undefined : reports.makeDue(taken.slice(at))
            if (error !== undefined) return Effect.fail(error)
            if (needsTargets()) return Effect.andThen(findTargets, pull)
            if (targets?.[0] !== undefined && Targets.isStale(targets[0])) {
              return Effect.andThen(updateTargets, pull)
            }
            if (toEnd && isDone()) return finish
            if (at >= taken.length) break
            const delivery = taken[at++]
            if (isVoid(delivery)) continue
            emitted.set(delivery.received.session as ConsumerSession, delivery.messageId)
            const admitted = admit(delivery)
            if (admitted === undefined) continue
            return PulsarError.isPulsarError(admitted) ? Effect.fail(admitted) : Effect.succeed([admitted] as const)
          }
          // A cluster switch shows in the first target. A closed topic affects a single partition, so all are checked here.
          return Effect.flatMap(targets?.some(Targets.isStale) ? updateTargets : more, () => pull)
        }
      )
      yield* Effect.addFinalizer(() => Effect.sync(() => messageDelivery.putBack(taken.slice(at))))
      return Stream.fromPull(Effect.succeed(pull))
    }))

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
    readNext: Effect.catchIf(next, Cause.isDone, () =>
      Effect.fail(PulsarError.make(
        "read",
        new PulsarError.TopicTerminatedError({ message: "the topic is terminated and read to its end" }),
        topic
      ))),
    hasNext,
    messages: stream(admitDecoded, false),
    messagesToEnd: stream(admitDecoded, true),
    deliveries: stream(all, false, true),
    deliveriesToEnd: stream(all, true, true),
    seek,
    checkpoint,
    lastMessageIds: consumer.lastMessageIds,
    queuedBytes: consumer.queuedBytes
  }, () => ({ _id: "Reader", topic, subscription, connection }))
  return { reader, sessions, forEach, patientDeliveries: (toEnd) => stream(all, toEnd) }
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

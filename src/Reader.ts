/**
 * Readers: typed, scoped resources that read a topic from a position of their own. The broker keeps nothing of a reader
 * once it is gone; while it is there it goes on, after a reconnect, behind what it has handed over.
 *
 * What is read is read: there is nothing to acknowledge, and nothing comes twice. An application that must not lose a
 * message when it stops in the middle of it wants a consumer, or keeps the position by itself.
 *
 * @since 0.1.0
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import { randomUUID } from "node:crypto"
import * as ChunkAssembler from "./Chunking/chunkAssembler.ts"
import * as ChunkAssembly from "./Chunking/reducer.ts"
import * as Supervisor from "./Client/supervisor.ts"
import type * as ConnectionState from "./ConnectionState.ts"
import * as Consumer from "./Consumer.ts"
import { open as openConsumer } from "./Consumer/open.ts"
import { receivingRules } from "./Consumer/optionRules.ts"
import * as TopicPosition from "./Consumer/position.ts"
import type { Destination } from "./Consumer/position.ts"
import { movesOf } from "./Consumer/seek.ts"
import type { ConsumerSession } from "./Consumer/session/session.ts"
import { requireNotMigrated } from "./Consumer/session/termination.ts"
import * as TopicEnds from "./Consumer/topicEnds.ts"
import type * as Encryption from "./Encryption.ts"
import { resolve } from "./internal/callUserCode.ts"
import type { Lenient } from "./internal/lenient.ts"
import * as O from "./internal/options.ts"
import { undoOnFailure } from "./internal/undoOnFailure.ts"
import { withInspection } from "./internal/withInspection.ts"
import type { Delivery, Message } from "./Message.ts"
import * as MessageId from "./MessageId.ts"
import { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import type { Readable } from "./Topic.ts"

export type { Destination, Position } from "./Consumer/position.ts"

/**
 * @category models
 * @since 0.1.0
 */
export interface Options<A> {
  /** One topic, or several; see the consumer's option. */
  readonly topic: Readable<A> | ReadonlyArray<Readable<A>>
  /**
   * Where to begin: an end of the topic, a message id, a time (a `Date`, milliseconds since 1970, `{ ago: "2 hours" }`:
   * what was published then or later). Where there are partitions, or several topics, a message id is of one of them; a
   * function gives each its position.
   */
  readonly start: Destination
  /**
   * Whether the message that `start` names is read: a message id's, or with `"latest"` the last one that is there.
   * Default false: the one behind it is the first.
   */
  readonly inclusive?: boolean | undefined
  /** The subscription's name. Only one reader can have it at a time. Default: `subscriptionPrefix` and a random part. */
  readonly subscription?: string | undefined
  /** `false`: a missing topic is a `TopicNotFoundError`, even where the broker would create it. Default true. */
  readonly createTopic?: boolean | undefined
  /** Default `"reader"`. */
  readonly subscriptionPrefix?: string | undefined
  /** Shown in the broker's statistics. Default: the host's name and the process id. */
  readonly readerName?: string | undefined
  /** Another name for `readerName`. */
  readonly name?: string | undefined
  /** Read the compacted topic: only the last message of each key. Default false. */
  readonly readCompacted?: boolean | undefined
  /** Messages that the broker may send ahead of a partition, over all partitions at most 50,000. Default 1000. */
  readonly receiverQueueSize?: number | undefined
  /** Bytes that may wait here, not yet read, over all partitions. 0: any number. Default 64 MiB. */
  readonly maxReceiveBytes?: number | undefined
  /** The largest size that a message or batch is decompressed to, in bytes. A larger one is undecodable. Default 2 GiB. */
  readonly maxUncompressedSize?: number | undefined
  /**
   * How encrypted messages are decrypted, see the consumer's option. With `onFailure: "fail"`, the default, a message that
   * can't be is asked for again, for as long as the reader is there, and `messagesToEnd` waits for it.
   */
  readonly encryption?: Encryption.ConsumerOptions | undefined
  /**
   * How chunked messages are put together. `onIncomplete` says what `readNext` and `messages` do with one that can't be:
   * `"ack"` passes over it, `"redeliver"` asks for it again, for ever if need be. By default it is asked for again when
   * there was no room for it, and passed over, with a warning, when it is broken or its chunks don't come.
   */
  readonly chunks?: ChunkAssembler.ChunkOptions | undefined
  /**
   * What `readNext` and `messages` do with a message that the codec can't decode: fail with a `DecodeError` (the default;
   * the reader stands behind it then and can go on) or pass over it with a warning.
   */
  readonly onUndecodable?: "fail" | "skip" | undefined
  /**
   * How often a partitioned topic is looked at for new partitions, which are then read from their beginning, or from where
   * a `start` that is a function says; `Duration.infinity`: never. Default 1 minute.
   */
  readonly partitionUpdateInterval?: Duration.Input | undefined
  /** Gives the reader its own connection to each of its brokers; see the consumer's option. Default false. */
  readonly dedicatedConnection?: boolean | undefined
  /** Shown in the broker's statistics. */
  readonly properties?: Readonly<Record<string, string>> | undefined
}

/**
 * Everything that reads takes from the same place: of two streams, or a stream and a `readNext`, each gets some messages.
 * A stream that ends early leaves what it hasn't emitted to whoever reads next.
 *
 * @category models
 * @since 0.1.0
 */
export interface Reader<out A> {
  /** The topic's whole name; of several topics their names, with commas. */
  readonly topic: string
  readonly subscription: string
  /** Whether it is connected, and since when; on a partitioned topic all of its partitions together. */
  readonly connection: ConnectionState.Connection
  /** The next message. Waits for it; an interrupted wait takes nothing. */
  readonly readNext: Effect.Effect<Message<A>, PulsarError.PulsarError>
  /**
   * Whether the topic has a message that wasn't read. Asks the broker, and never waits for a message. True also for
   * something that will be passed over: `messagesToEnd` knows better than a loop of `hasNext` and `readNext`.
   */
  readonly hasNext: Effect.Effect<boolean, PulsarError.PulsarError>
  /** From here on, for as long as the topic is not terminated. */
  readonly messages: Stream.Stream<Message<A>, PulsarError.PulsarError>
  /**
   * Up to the messages that are the last ones when the stream begins to run, of each partition; then it ends. With several
   * partitions some that came meanwhile may be among them.
   */
  readonly messagesToEnd: Stream.Stream<Message<A>, PulsarError.PulsarError>
  /** As `messages`, and also what can't be decoded or put together. */
  readonly deliveries: Stream.Stream<Delivery<A>, PulsarError.PulsarError>
  /** As `deliveries`, with the end of `messagesToEnd`. */
  readonly deliveriesToEnd: Stream.Stream<Delivery<A>, PulsarError.PulsarError>
  /**
   * Moves the reader; see `Consumer.seek`. Done when it reads from there. With `"latest"` and `inclusive` the last message
   * is the next one.
   */
  readonly seek: Consumer.Consumer<A>["seek"]
  /** See `Consumer.lastMessageIds`. */
  readonly lastMessageIds: Consumer.Consumer<A>["lastMessageIds"]
  /** Bytes that have come and were not read yet. */
  readonly queuedBytes: Effect.Effect<number>
}

/**
 * Makes a reader. Succeeds when the broker has accepted its subscription (one on each partition) and it stands at its
 * start; from then on it reconnects by itself. The scope's end closes it, and nothing of it stays on the broker.
 *
 * Fails with an `InvalidConfigError`, `TopicNotFoundError`, `AuthorizationError`, `BusyError` (there is a reader of that
 * name), and whatever else keeps the broker from answering within the operation timeout.
 *
 * @category constructors
 * @since 0.1.0
 */
export const make = <A>(
  options: Lenient<Options<A>>
): Effect.Effect<Reader<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  Effect.map(makeWithInternals(options), ({ reader }) => reader)

/** @internal A reader, and what a table view needs of it. */
export interface Internals<out A> {
  readonly reader: Reader<A>
  readonly sessions: ReadonlyArray<ConsumerSession>
  /** Called whenever something has arrived. */
  readonly listeners: Set<() => void>
  /** Calls `use` in the step that takes the message, so an interruption loses none. */
  readonly forEach: (use: (message: Message<A>) => void, toEnd: boolean) => Effect.Effect<void, PulsarError.PulsarError>
}

/** @internal */
export const makeWithInternals = <A>(
  options: Lenient<Options<A>>
): Effect.Effect<Internals<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> =>
  // A reader that can't be moved to its start is not to be left open.
  Effect.flatMap(PulsarClient, (client) =>
    Supervisor.allOrNothing(Effect.provideService(open(options), PulsarClient, client)))

const rules = O.struct<Options<unknown>>()({
  ...receivingRules,
  start: O.required({ ...O.parsedElsewhere<Destination | undefined>(), allowed: "a position, like \"earliest\"" }),
  inclusive: O.withDefault(O.flag, false),
  subscription: O.nonEmptyText,
  subscriptionPrefix: O.withDefault(O.text, "reader"),
  readerName: O.text,
  onUndecodable: O.withDefault(O.oneOf(["fail", "skip"]), "fail")
})

const open = Effect.fnUntraced(function*<A>(
  given: Lenient<Options<A>>
): Effect.fn.Return<Internals<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const { internals } = yield* PulsarClient
  const clock = yield* Clock.Clock
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const options = yield* O.check(rules, given, { operation: "createReader" })
  const { inclusive, onUndecodable, start, subscriptionPrefix } = options
  const subscription = options.subscription ?? `${subscriptionPrefix}-${randomUUID().slice(0, 10)}`

  /** A stream that waits for its end looks whether it is there. */
  const waiting = new Set<() => void>()
  const { consumer, deadline, receiveQueue, queue, sessions } = yield* openConsumer<A>({
    topic: given.topic,
    subscription,
    type: "exclusive",
    durable: false,
    createTopic: options.createTopic,
    consumerName: options.readerName ?? options.name,
    readCompacted: options.readCompacted,
    receiverQueueSize: options.receiverQueueSize,
    maxReceiveBytes: options.maxReceiveBytes,
    maxUncompressedSize: options.maxUncompressedSize,
    encryption: options.encryption,
    chunks: options.chunks,
    partitionUpdateInterval: options.partitionUpdateInterval,
    dedicatedConnection: options.dedicatedConnection,
    deliverIncomplete: true,
    properties: options.properties,
    // Nothing is to come from where it doesn't begin.
    startPaused: true
  }, {
    name: options.subscription ?? subscriptionPrefix,
    startOf: (partitions) => startsOf(partitions, start, inclusive, clock.currentTimeMillisUnsafe()),
    startOfNew: (partition) => {
      // All of it is new, unless a function knows better. A time from before it was there says nothing.
      if (typeof start !== "function") return TopicPosition.everything
      const said = startsOf([partition], start, inclusive, clock.currentTimeMillisUnsafe())
      const place = Result.isSuccess(said) ? said.success[0] : TopicPosition.everything
      return place._tag === "Place" ? place : TopicPosition.everything
    },
    onRead: () => waiting.forEach((look) => look())
  })
  const { connection, topic } = consumer
  const limit = internals.operationTimeout

  /** The last message of each partition, where there is one. */
  const lasts = Effect.suspend(() => TopicEnds.askForEnds(sessions, limit))

  const confirmEnd = Effect.suspend(() => requireNotMigrated(sessions[0], internals))
  const finish = Effect.andThen(confirmEnd, Cause.done())

  /** Undefined while an old broker's last entry may be a marker: then a message comes, or the mark moves. */
  const askForNext = Effect.map(lasts, (ends) => {
    if (!queue.isEmpty) return true
    const left = ends.filter((end) => !TopicEnds.isReached(end, true))
    return left.length > 0 &&
        left.every(({ session }) => TopicEnds.mayEndInMarker(session) && !session.buffer.permits.isExhausted)
      ? undefined
      : left.length > 0
  })
  const hasNext = Effect.gen(function*() {
    for (let wait = 10; queue.isEmpty; wait *= 2) {
      const answer = yield* askForNext
      if (answer === false) yield* confirmEnd
      if (answer !== undefined || wait > Duration.toMillis(limit) / 2) return answer ?? true
      yield* Effect.sleep(wait)
    }
    return true
  })

  const seekToLast = Effect.flatMap(
    lasts,
    (lasts) =>
      consumer.seek(({ topic }) => lasts.find(({ session }) => session.settings.topic === topic)?.last ?? "latest", {
        inclusive: true
      })
  )

  const seek: Reader<A>["seek"] = (to, options) =>
    Result.getOrUndefined(O.read(O.flag, options?.inclusive)) === true && isLatest(to)
      ? seekToLast
      : consumer.seek(to, options)

  const inTime = (move: Effect.Effect<void, PulsarError.PulsarError>) =>
    Supervisor.lastStep(move, deadline, "createReader", topic)
  if (inclusive && isLatest(start)) {
    yield* inTime(seekToLast)
  } else {
    const moves = movesOf(sessions, start, inclusive, clock.currentTimeMillisUnsafe())
    const times = new Map(
      Result.getOrThrow(moves).flatMap(({ session, to }) =>
        to._tag === "Time" ? [[session.settings.topic, to.millis] as const] : []
      )
    )
    if (times.size > 0) yield* inTime(consumer.seek(({ topic }) => times.get(topic)))
  }
  yield* consumer.resume

  const maxChunkedMessageSize = options.chunks?.maxChunkedMessageSize ?? ChunkAssembly.defaultConfig.maxTotalSize

  const warn = (delivery: Delivery<A>, why: string): void =>
    void runFork(Effect.logWarning(`${delivery.topic}: message ${delivery.messageId} is skipped: ${why}`))

  /** What is read is done, as far as the broker is concerned. Before a seek it is of no interest any more. */
  const settle = (delivery: Delivery<A>): void => void delivery.received.ack(delivery.batchIndex)

  type Admitted<B> = B | undefined | PulsarError.PulsarError

  const whole = (delivery: Delivery<A>): Admitted<Message<A>> => {
    switch (delivery._tag) {
      case "Message":
        settle(delivery)
        return delivery
      case "Undecodable": {
        settle(delivery)
        const { error, messageId } = delivery
        if (onUndecodable === "fail") {
          const message = `message ${messageId} can't be decoded: ${error.message}`
          return PulsarError.make("read", new PulsarError.DecodeError({ message, cause: error }), delivery.topic)
        }
        warn(delivery, error.message)
        return undefined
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
        // For one that is too large there never is.
        const noRoom = reason === "queue_full" || (reason === "memory_limit" && size <= maxChunkedMessageSize)
        if (noRoom ? onIncomplete !== "ack" : onIncomplete === "redeliver") {
          void runFork(Effect.logWarning(`${topic}: message ${messageId} will be redelivered: ${why}`))
          receiveQueue.nack(delivery)
        } else {
          warn(delivery, why)
          settle(delivery)
        }
        return undefined
      }
    }
  }

  const all = (delivery: Delivery<A>): Admitted<Delivery<A>> => {
    settle(delivery)
    return delivery
  }

  const next = Effect.suspend(() => {
    let taken: Message<A> | undefined
    const take: Effect.Effect<Message<A>, PulsarError.PulsarError | Cause.Done> = Effect.flatMap(
      receiveQueue.take(1, ([delivery]) => delivery),
      (delivery) => {
        const admitted = whole(delivery)
        if (admitted === undefined) return take
        return PulsarError.isPulsarError(admitted) ? Effect.fail(admitted) : Effect.succeed(taken = admitted)
      }
    )
    return undoOnFailure(take, () => taken && receiveQueue.putBackSettled(taken))
  })

  const stream = <B>(
    admit: (delivery: Delivery<A>) => Admitted<B>,
    toEnd: boolean
  ): Stream.Stream<B, PulsarError.PulsarError> =>
    Stream.unwrap(Effect.gen(function*() {
      // One at a time from what was taken together: where a stream is left, the next one goes on.
      let taken: ReadonlyArray<Delivery<A>> = []
      let at = 0
      let targets: ReadonlyArray<TopicEnds.TopicEnd> = toEnd ? yield* lasts : []
      const emitted = new Map<ConsumerSession, MessageId.MessageId>()
      const isDone = (): boolean =>
        targets.every((end) => {
          if (TopicEnds.isForeign(end)) return false
          const { last, session } = end
          const position = emitted.get(session)
          return (position !== undefined && MessageId.Order(last, position) <= 0 && !session.wantsUpTo(last)) ||
            (at === taken.length && TopicEnds.isReached(end, queue.isEmpty))
        })

      const updateTargets = Effect.map(lasts, (now) => {
        if (targets.some(TopicEnds.isForeign)) emitted.clear()
        targets = TopicEnds.remainingEnds(targets, now)
      })

      // They are the stream's at once, whatever becomes of a race that they come out of.
      const take = Effect.map(receiveQueue.take(receiveQueue.most, (deliveries) => deliveries), (deliveries) => {
        taken = deliveries
        at = 0
      })
      const more = !toEnd
        ? take
        : Effect.suspend(() => {
          const end = Deferred.makeUnsafe<void>()
          const look = () => {
            if (isDone()) resolve(end, Effect.void)
          }
          const refresh = Effect.map(updateTargets, look)
          waiting.add(look)
          return Effect.raceFirst(
            take,
            Effect.raceFirst(Deferred.await(end), Effect.schedule(refresh, TopicEnds.askAgain(sessions)))
          ).pipe(Effect.ensuring(Effect.sync(() => waiting.delete(look))))
        })

      const pull: Effect.Effect<readonly [B, ...Array<B>], PulsarError.PulsarError | Cause.Done> = Effect.suspend(
        () => {
          while (true) {
            if (targets.length > 0 && TopicEnds.isForeign(targets[0])) return Effect.andThen(updateTargets, pull)
            if (toEnd && isDone()) return finish
            if (at >= taken.length) break
            const delivery = taken[at++]
            const session = delivery.received.session as ConsumerSession
            if (session.isVoid(delivery.received)) continue
            emitted.set(session, delivery.messageId)
            const admitted = admit(delivery)
            if (admitted === undefined) continue
            return PulsarError.isPulsarError(admitted) ? Effect.fail(admitted) : Effect.succeed([admitted] as const)
          }
          return Effect.flatMap(more, () => pull)
        }
      )
      yield* Effect.addFinalizer(() => Effect.sync(() => receiveQueue.putBack(taken.slice(at))))
      return Stream.fromPull(Effect.succeed(pull))
    }))

  const forEach: Internals<A>["forEach"] = (use, toEnd) =>
    Stream.runDrain(stream((delivery) => {
      const admitted = whole(delivery)
      if (admitted !== undefined && !PulsarError.isPulsarError(admitted)) use(admitted)
      return admitted
    }, toEnd))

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
    messages: stream(whole, false),
    messagesToEnd: stream(whole, true),
    deliveries: stream(all, false),
    deliveriesToEnd: stream(all, true),
    seek,
    lastMessageIds: consumer.lastMessageIds,
    queuedBytes: consumer.queuedBytes
  }, () => ({ _id: "Reader", topic, subscription, connection }))
  return { reader, sessions, listeners: waiting, forEach }
})

const isLatest = (to: Destination): boolean =>
  TopicPosition.endOf(to) === "latest" || (MessageId.isMessageId(to) && MessageId.Order(to, MessageId.latest) === 0)

/** Every partition needs a start. */
const startsOf = (
  partitions: ReadonlyArray<{ readonly topic: string; readonly partition: number }>,
  start: Destination,
  inclusive: boolean,
  now: number
): Result.Result<ReadonlyArray<TopicPosition.TopicPosition | TopicPosition.PublishTime>, string> => {
  const sessions = partitions.map((settings) => ({ settings }))
  const moves = movesOf(sessions, start, inclusive, now)
  if (moves._tag === "Failure") return Result.fail(moves.failure)
  const starts: Array<TopicPosition.TopicPosition | TopicPosition.PublishTime> = []
  for (const session of sessions) {
    const move = moves.success.find((move) => move.session === session)
    if (move === undefined) {
      return Result.fail(
        `start says nothing of ${session.settings.topic}; a function can give each partition its position`
      )
    }
    starts.push(move.to)
  }
  return Result.succeed(starts)
}

/**
 * A reader as a layer for a service of yours.
 *
 * **Example** (A reader as a service)
 *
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
 * @since 0.1.0
 */
export const layer = <I, A>(
  service: Context.Key<I, Reader<A>>,
  options: Lenient<Options<A>>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * A reader as a layer, its options made from Config.
 *
 * **Example** (How far back, from the environment)
 *
 * ```ts
 * import { Config, Context } from "effect"
 * import { Codec, Reader, Topic } from "effect-pulsar"
 *
 * const audit = Topic.make("audit", { codec: Codec.string })
 *
 * class Audit extends Context.Service<Audit, Reader.Reader<string>>()("app/Audit") {
 *   static readonly layer = Reader.layerConfig(
 *     this,
 *     Config.map(Config.Duration("AUDIT_SINCE"), (ago) => ({ topic: audit, start: { ago } }))
 *   )
 * }
 * ```
 *
 * @category layers
 * @since 0.1.0
 */
export const layerConfig = <I, A>(
  service: Context.Key<I, Reader<A>>,
  options: Config.Config<Lenient<Options<A>>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(
    service,
    Effect.gen(function*() {
      return yield* make(yield* options)
    })
  )

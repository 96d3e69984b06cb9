/**
 * A consumer as the application has it. A type only: `open.ts` makes one.
 */
import type * as Duration from "effect/Duration"
import type * as Effect from "effect/Effect"
import type * as Stream from "effect/Stream"
import type * as ConnectionState from "../ConnectionState.ts"
import type { Lenient } from "../internal/lenient.ts"
import type { Delivery, Envelope, Message } from "../Message.ts"
import type * as MessageId from "../MessageId.ts"
import type * as PulsarError from "../PulsarError.ts"
import type { ActiveState } from "./activeState.ts"
import type { ReceiveBatchOptions, RunBatchesOptions, RunOptions, RunTransactionsOptions } from "./options.ts"
import type { Destination, TopicMessageId } from "./position.ts"

/**
 * @category models
 * @since 0.1.0
 */
export interface Consumer<out A> {
  /** The topic's whole name; of several topics their names, with commas; or the pattern. */
  readonly topic: string
  readonly subscription: string
  /** Whether it is connected, and since when; on a partitioned topic all of its partitions together. */
  readonly connection: ConnectionState.Connection
  /**
   * Whether the broker delivers to this consumer: the present state, then each change, until the consumer is closed. A
   * Failover consumer is active where the broker has chosen it; every other consumer where it is subscribed. This is no
   * lock: for a moment two consumers may both count as active.
   */
  readonly active: Stream.Stream<ActiveState>
  /** The present value of `active`. */
  readonly activeState: Effect.Effect<ActiveState>
  /** Whole, decoded messages, to be acknowledged by whoever takes them. Ends when the topic is terminated and read. */
  readonly messages: Stream.Stream<Message<A>, PulsarError.PulsarError>
  /** As `messages`, and also what can't be decoded and (with `deliverIncomplete`) what is incomplete. */
  readonly deliveries: Stream.Stream<Delivery<A>, PulsarError.PulsarError>
  /** The next message. Waits for it; an interrupted wait takes nothing. */
  readonly receive: Effect.Effect<Message<A>, PulsarError.PulsarError>
  /**
   * Messages until there are enough of them, or of bytes, or of time; none when none came in that time. The messages of
   * an interrupted wait stay.
   */
  readonly receiveBatch: (options?: Lenient<ReceiveBatchOptions>) => Effect.Effect<
    ReadonlyArray<Message<A>>,
    PulsarError.PulsarError
  >
  /**
   * Handles every message: acknowledges it when the handler succeeds, without waiting for the broker's word; when it
   * fails or dies, asks for the message again or does what `onFailure` says, logs what becomes of it (a failure that
   * `onFailure` has judged at the level info, others as a warning, a defect as an error), and counts it (metric
   * `pulsar_consumer_handler_failures`). Runs until it is interrupted, the consumer is closed, or the topic ends; then it waits
   * for the handlers that are at work.
   */
  readonly run: <E, R>(
    handler: (message: Message<A>) => Effect.Effect<unknown, E, R>,
    options?: RunOptions<A, E>
  ) => Effect.Effect<void, PulsarError.PulsarError, R>
  /**
   * Handles messages in groups, for a bulk insert for example. A success acknowledges the group. After a failure the handler is
   * called again with each half, until the bad messages fail alone, as they would in `run`. So the handler must be atomic, or safe
   * to repeat.
   *
   * A timeout, or an error whose `isRetryable` is true, fails the whole group without halving. A message becomes a dead letter
   * only after it has failed alone.
   */
  readonly runBatches: <E, R>(
    handler: (messages: ReadonlyArray<Message<A>>) => Effect.Effect<unknown, E, R>,
    options?: Lenient<RunBatchesOptions<A, E>>
  ) => Effect.Effect<void, PulsarError.PulsarError, R>
  /**
   * Handles every message exactly once, as far as Pulsar topics are concerned. The handler gets several messages in a
   * transaction. When it succeeds, its sends commit together with the acknowledgements of all these messages. Otherwise
   * the transaction aborts, and the messages come again after `nackDelay`. The handler may run more than once for a message.
   *
   * Runs until it is interrupted, the consumer is closed, or the topic ends. Fails with a `NotAllowedError` on a cluster
   * without transactions.
   */
  readonly runTransactions: <E, R>(
    handler: (messages: ReadonlyArray<Message<A>>) => Effect.Effect<unknown, E, R>,
    options?: Lenient<RunTransactionsOptions>
  ) => Effect.Effect<void, PulsarError.PulsarError, R>
  /**
   * The message is done: the broker will not deliver it again to this subscription, unless it crashes before it has
   * written that down.
   *
   * Also by id, for instance one that was stored. Fails with a `NotAllowedError` where an id can't say which entries
   * are meant: of a chunked message that came from bytes (it knows two of its chunks), of a message of a batch without
   * `batchIndexAck`, of another partition, of one of several topics without saying which; and for a message that another
   * consumer received. Ids are of the topic: a message of the retry topic is settled by itself, its id would name nothing.
   */
  readonly ack: (
    message: Envelope | MessageId.MessageId | TopicMessageId
  ) => Effect.Effect<void, PulsarError.PulsarError>
  /** As `ack`, for each of them. When one of them can't be acknowledged, none is. */
  readonly ackAll: (
    messages: Iterable<Envelope | MessageId.MessageId | TopicMessageId>
  ) => Effect.Effect<void, PulsarError.PulsarError>
  /**
   * This message and all before it on its partition are done. For Exclusive and Failover; the others fail with a
   * `NotAllowedError`, because there nobody knows who got the ones before. It takes along what was asked for again.
   */
  readonly ackCumulative: (
    message: Envelope | MessageId.MessageId | TopicMessageId
  ) => Effect.Effect<void, PulsarError.PulsarError>
  /**
   * The message is wanted again, after `nackDelay` or `nackBackoff`; a chunked one whole, one of a batch with its batch.
   * Acknowledging it before then calls it off. On Exclusive and Failover all comes again that isn't acknowledged. By id
   * as for `ack`.
   */
  readonly nack: (
    message: Envelope | MessageId.MessageId | TopicMessageId
  ) => Effect.Effect<void, PulsarError.PulsarError>
  /**
   * The message is wanted again after `delay`: it is written to the retry topic, with `properties` added, and then
   * acknowledged. When it was retried `maxRedeliverCount` times it goes to the dead letter topic instead. The consumer
   * receives it from there like any other. Delays are kept to about a second.
   *
   * Succeeds when the broker has stored it. When that fails the message is as it was, to be settled by you. Fails with a
   * `NotAllowedError` without `deadLetter.retryTopic`, for a message that is acknowledged or asked for again already, and
   * for what arrived of a chunked one that isn't whole.
   */
  readonly reconsumeLater: (
    message: Envelope,
    delay: Duration.Input,
    properties?: Readonly<Record<string, string>>
  ) => Effect.Effect<void, PulsarError.PulsarError>
  /**
   * The message can't be handled: it is written to the dead letter topic, with `properties` added, and then
   * acknowledged. Succeeds and fails as `reconsumeLater`; needs `deadLetter`.
   */
  readonly deadLetter: (
    message: Envelope,
    properties?: Readonly<Record<string, string>>
  ) => Effect.Effect<void, PulsarError.PulsarError>
  /**
   * Asks at once for everything that this consumer has received and not acknowledged, what waits to be received
   * included. Between connections there is nothing to ask for: all of it comes with the next one.
   */
  readonly redeliverUnacknowledged: Effect.Effect<void, PulsarError.PulsarError>
  /**
   * Asks the broker for nothing more, until `resume`. What it was asked for before still comes; what has come can be
   * received.
   */
  readonly pause: Effect.Effect<void>
  readonly resume: Effect.Effect<void>
  /**
   * Moves the subscription to another position: behind a message (or to it, `inclusive`), to what was published at a
   * time or later, or to an end of the topic. On a topic with partitions an end or a time moves all of them, a message id
   * its own partition; a function is asked for the position of each, `undefined` leaves one where it is. With several
   * topics an id needs its topic.
   *
   * Done when messages come from there. None from before comes out once this is called, and those that were received
   * before can't be acknowledged any more: it does nothing. Other consumers of the subscription are moved as well, except
   * that one message of a batch, or between the chunks of another, is found by this one only. One seek at a time, others
   * wait for it.
   *
   * Fails with an `InvalidConfigError` for a position that means nothing here, a `TimeoutError`, or what the broker says;
   * the consumer goes on from where it was then, except for partitions that have been moved.
   */
  readonly seek: (
    to: Destination,
    options?: { readonly inclusive?: boolean | undefined }
  ) => Effect.Effect<void, PulsarError.PulsarError>
  /**
   * The last message of the topic, or of each partition, as the broker has it now: of a chunked one the last chunk, which
   * equals the message's id. Of an empty topic the entry is -1 (2^64-1).
   */
  readonly lastMessageIds: Effect.Effect<ReadonlyArray<TopicMessageId>, PulsarError.PulsarError>
  /** Bytes that have come and that nobody has received yet, metadata included. */
  readonly queuedBytes: Effect.Effect<number>
  /** The permit account of each partition, and of the retry topic. */
  readonly permits: Effect.Effect<ReadonlyArray<PermitAccount>>
  /** Sends gathered acknowledgements now. */
  readonly flushAcks: Effect.Effect<void>
  /**
   * Removes the subscription from the broker. The consumer is closed then.
   *
   * Fails with a `ConnectionError` when it isn't connected to all partitions at the moment; nothing is changed then. When
   * the broker refuses on one of several partitions, those before it are done and read no more: call it again for the rest.
   */
  readonly unsubscribe: Effect.Effect<void, PulsarError.PulsarError>
  /**
   * As `unsubscribe`. With `force` the broker removes the subscription although other consumers use it. Those consumers
   * reconnect, and so create a new subscription of the same name. Pulsar 2.10 ignores `force`.
   */
  readonly unsubscribeWith: (
    options: { readonly force?: boolean | undefined }
  ) => Effect.Effect<void, PulsarError.PulsarError>
}

/**
 * How much the broker may send to a consumer on one topic or partition.
 *
 * @category models
 * @since 0.1.0
 */
export interface PermitAccount {
  /** The full name, with `-partition-n` on a partitioned topic. */
  readonly topic: string
  /** -1 on a topic without partitions. */
  readonly partition: number
  /**
   * Permits that are granted and not spent: the broker's `availablePermits`, once nothing is in flight. Negative after a batch that
   * was larger than the rest, and 0 without a connection.
   */
  readonly available: number
  /** Messages that have arrived and that the application has not taken. */
  readonly queued: number
  readonly queuedBytes: number
  /** This partition's share of the option. */
  readonly receiverQueueSize: number
  readonly isPaused: boolean
}

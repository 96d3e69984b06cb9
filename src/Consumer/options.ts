/**
 * The options of a consumer and of its calls, as users write them. Types only: `optionRules.ts` checks them and fills in the
 * defaults.
 */
import type * as Duration from "effect/Duration"
import type * as Stream from "effect/Stream"
import type * as ChunkAssembler from "../Chunking/chunkAssembler.ts"
import type * as Encryption from "../Encryption.ts"
import type { Message } from "../Message.ts"
import type * as MessageId from "../MessageId.ts"
import type * as PulsarError from "../PulsarError.ts"
import type * as DeadLetter from "./deadLetter/policy.ts"
import type { KeySharedOptions } from "./keyShared.ts"
import type { Topics } from "./topics.ts"

/**
 * The way in which a subscription spreads its messages:
 *
 * - `"exclusive"`: one consumer gets all, a second one is refused.
 * - `"failover"`: one consumer gets all (of a partition), the next one takes over when it leaves.
 * - `"shared"`: each message goes to one of the consumers; no order.
 * - `"keyShared"`: as shared, but the messages of a key go to the same consumer, in order.
 *
 * @category models
 * @since 0.1.0
 */
export type SubscriptionType = "exclusive" | "failover" | "shared" | "keyShared"

/**
 * A wait that grows with the count of deliveries: `min`, `min * multiplier`, `min * multiplier ** 2`, ..., and at most
 * `max`.
 *
 * @category models
 * @since 0.1.0
 */
export interface RedeliveryBackoff {
  readonly min: Duration.Input
  readonly max: Duration.Input
  /** At least 1. Default 2. */
  readonly multiplier?: number | undefined
}

/**
 * A message's bytes, array by array, to be read once.
 *
 * It ends well when all bytes were read, and only then is it known that they are the whole message: an
 * `IncompleteError` before that says that what was read is to be thrown away. Whoever leaves it early on purpose
 * (`Stream.take`) has seen enough, the message is still his to acknowledge; who breaks off by a failure or an interruption
 * gets the message again.
 *
 * @category models
 * @since 0.1.0
 */
export type ByteStream = Stream.Stream<Uint8Array, PulsarError.PulsarError>

/**
 * The options of a consumer whose messages' values are streams of bytes.
 *
 * @category models
 * @since 0.1.0
 */
export interface StreamOptions extends
  Omit<
    Options<Uint8Array>,
    "assembly" | "deadLetter" | "deliverIncomplete" | "durable" | "poolMessages" | "startAfter"
  >
{
  /**
   * A chunked message is handed out when its first chunk has come, and read while the others are on their way: memory
   * stays at a few chunks (`maxReceiveBytes`, here 8 MiB by default), whatever its size. It is acknowledged as a whole:
   * an `ack` in the middle takes effect when the last chunk has come, a `nack` asks for all of it again.
   *
   * A message that is compressed, or stays encrypted, can't be read in parts; it is put together first, within the limits
   * of `chunks`, and so are messages of one entry. What `sendStream` sends is never compressed.
   *
   * The topic's codec has to be `Codec.bytes`.
   */
  readonly assembly: "stream"
  /**
   * `true`: the arrays of a stream are good until the next one is asked for, and their memory is used again then. That
   * keeps a program that writes them away at once, to a file or a socket, at its smallest; whatever keeps them
   * (`Stream.runCollect`, `Stream.buffer`) must copy them first. Default false: each is the application's own.
   */
  readonly reuseBuffers?: boolean | undefined
}

/**
 * @category models
 * @since 0.1.0
 */
export interface Options<A> {
  /**
   * One topic, several, or all that match a pattern (`Topic.matching`). Each message is decoded by its own topic's codec,
   * and says where it is from (`topic`). When one of several topics can't be subscribed to, no consumer is made; later
   * the others go on, and `connection` tells of it.
   */
  readonly topic: Topics<A>
  /** How a chunked message is handed out: when it is whole. For the other way see {@link StreamOptions}. */
  readonly assembly?: "whole" | undefined
  readonly subscription: string
  /** Default `"exclusive"`. */
  readonly type?: SubscriptionType | undefined
  /** Where a subscription that is new begins. Default `"latest"`: behind the messages that are there. */
  readonly initialPosition?: "earliest" | "latest" | undefined
  /**
   * `false`: the broker remembers nothing of this subscription once its consumer is gone, and acknowledging only keeps
   * this consumer's own account. Default true.
   */
  readonly durable?: boolean | undefined
  /** `false`: a missing topic is a `TopicNotFoundError`, even where the broker would create it. Default true. */
  readonly createTopic?: boolean | undefined
  /** With `durable: false`: begin behind this message. */
  readonly startAfter?: MessageId.MessageId | undefined
  /** For Key_Shared: how its keys are spread over the consumers. All of a subscription must agree on it. */
  readonly keyShared?: KeySharedOptions | undefined
  /**
   * `true`: brokers copy the subscription's position to the other clusters of a geo-replicated namespace. Needs a durable
   * subscription. `false` doesn't switch it off for a subscription that has it. Default false.
   */
  readonly replicateSubscription?: boolean | undefined
  /**
   * Shown in the broker's statistics. Failover deals out partitions in the order of these names. On a topic without
   * partitions their order decides nothing: use `priorityLevel` to prefer a consumer. Default: the host's name and the process id.
   */
  readonly consumerName?: string | undefined
  /** Another name for `consumerName`. */
  readonly name?: string | undefined
  /** Consumers of a lower number get the messages first. Default 0. */
  readonly priorityLevel?: number | undefined
  /** Read the compacted topic: only the last message of each key. For Exclusive and Failover. Default false. */
  readonly readCompacted?: boolean | undefined
  /**
   * Messages that the broker may send ahead of a partition, over all partitions at most 50,000. Default 1000. With 0 it
   * sends one when somebody waits for it, and none ahead: for messages that take long to handle. Then batches of more
   * than one message can't be consumed, nor several partitions or topics.
   */
  readonly receiverQueueSize?: number | undefined
  /**
   * Bytes of messages, metadata included, that may wait here, not yet taken by the application, over all partitions; the
   * broker is asked for no more than what is likely to fit, but for one entry a partition. 0: any number. Default 64 MiB.
   */
  readonly maxReceiveBytes?: number | undefined
  /**
   * The largest size that a message or a batch is decompressed to, in bytes. A few kilobytes on the wire can stand for gigabytes.
   * A larger message is undecodable, and no memory is allocated for it. Default 2 GiB, the most that the protocol allows.
   */
  readonly maxUncompressedSize?: number | undefined
  /** Begin as if `pause` had been called. Default false. */
  readonly startPaused?: boolean | undefined
  /** How acknowledgements are gathered into one command. Default up to 1000 of them or for 100 milliseconds. */
  readonly ackGrouping?: {
    readonly maxMessages?: number | undefined
    /** 0: each is sent at once. */
    readonly maxDelay?: Duration.Input | undefined
  } | undefined
  /**
   * Whether messages of a batch are acknowledged one by one, so that after a reconnect, or a `nack` of one of them, the
   * acknowledged ones don't come again. Needs `acknowledgmentAtBatchIndexLevelEnabled` on the broker, which otherwise
   * ignores it. Default false: a batch is acknowledged when all its messages are, and comes again as a whole.
   */
  readonly batchIndexAck?: boolean | undefined
  /**
   * Whether `ack`, `ackAll` and `ackCumulative` wait until the broker has confirmed. They fail with a `TimeoutError`
   * when it hasn't within the operation timeout of the client; then acknowledge again. Acknowledgements are still
   * gathered (`ackGrouping`), so one after the other takes its `maxDelay` each. Default false: they succeed when they are
   * noted. Either way they are kept until the broker has confirmed them, and told again after a reconnect.
   */
  readonly ackReceipt?: boolean | undefined
  /** From a negative acknowledgement to asking for the message again. Default 1 minute. */
  readonly nackDelay?: Duration.Input | undefined
  /**
   * Instead of `nackDelay`: a delay that grows with the message's `redeliveryCount`. Only Shared and Key_Shared
   * subscriptions count; on the others it stays at `min`.
   */
  readonly nackBackoff?: RedeliveryBackoff | undefined
  /**
   * A message that isn't acknowledged (or asked for again) this long after it was handed over is asked for again. At
   * least 1 second. Rounded up by at most a tenth, and never by more than a second. Default, and 0: never.
   */
  readonly ackTimeout?: Duration.Input | undefined
  /** Waits longer than `ackTimeout`, by this much: it grows with the message's `redeliveryCount`. */
  readonly ackTimeoutBackoff?: RedeliveryBackoff | undefined
  /** The fate of messages that can't be handled. Default: they come again, for ever. */
  readonly deadLetter?: DeadLetter.DeadLetterOptions | undefined
  /**
   * What `messages`, `receive` and `run` do with a message that the codec can't decode: ask for it again (`"nack"`, the
   * default, as the next version of this program may be able to), acknowledge it, or write it to the dead letter topic
   * (needs `deadLetter`). In any case a warning is logged. `deliveries` hands it out instead.
   */
  readonly onUndecodable?: "nack" | "ack" | "deadLetter" | undefined
  /**
   * How encrypted messages are decrypted. Default: not at all; `deliveries` hands them out as `Undecodable`, and
   * `onUndecodable` says what everything else does with them.
   */
  readonly encryption?: Encryption.ConsumerOptions | undefined
  /** How chunked messages are put together. */
  readonly chunks?: ChunkAssembler.ChunkOptions | undefined
  /**
   * Whether the buffer of an acknowledged chunked message takes a later message. That saves CPU time and memory. But after
   * its acknowledgement a message's `payload` shows other bytes, and so does a value that is a view of it, as with
   * `Codec.bytes`. Default false.
   */
  readonly poolMessages?: boolean | undefined
  /**
   * Whether incomplete chunked messages are handed out by `deliveries`, to be settled by the application. Default
   * false: `chunks.onIncomplete` settles them.
   */
  readonly deliverIncomplete?: boolean | undefined
  /**
   * How often is looked for new partitions of a topic that has some, and for topics that match a pattern, which are then
   * read from their beginning; `Duration.infinity`: never. Default 1 minute.
   */
  readonly partitionUpdateInterval?: Duration.Input | undefined
  /**
   * Gives the consumer its own connection to each of its brokers, so a rate-limited producer can't hold up its permits and
   * acknowledgements. Its producers of dead letters and retries get their own too. Default false.
   */
  readonly dedicatedConnection?: boolean | undefined
  /** Whether `run` handles each message in a span, a child of the one it was sent in. Default: what the client says. */
  readonly tracing?: boolean | undefined
  /** Shown in the broker's statistics. */
  readonly properties?: Readonly<Record<string, string>> | undefined
  /** Kept with the subscription when this consumer creates it. */
  readonly subscriptionProperties?: Readonly<Record<string, string>> | undefined
}

/**
 * When `receiveBatch` has enough.
 *
 * @category models
 * @since 0.1.0
 */
export interface ReceiveBatchOptions {
  /** Default 100. */
  readonly maxMessages?: number | undefined
  /** The bytes of their payloads; one message may be larger. Default 10 MiB. */
  readonly maxBytes?: number | undefined
  /** From the call on. Default 100 milliseconds. */
  readonly maxWait?: Duration.Input | undefined
}

/**
 * The fate of a message whose handler failed: `"nack"` asks for it again, after `nackDelay` or `nackBackoff`; `"ack"`
 * is done with it; `"deadLetter"` writes it to the dead letter topic; `{ reconsumeLater }` writes it to the retry topic,
 * to come again after that time. The last two need the option `deadLetter` of the consumer. Without it, or when they
 * can't be done, an error is logged and the message is asked for again.
 *
 * @category models
 * @since 0.1.0
 */
export type FailureAction = "nack" | "ack" | "deadLetter" | { readonly reconsumeLater: Duration.Input }

/**
 * @category models
 * @since 0.1.0
 */
export interface RunOptions<in A, in E> {
  /** Messages that are handled at the same time. Default 1. */
  readonly concurrency?: number | undefined
  /**
   * What is handled one at a time, in the order it was received, when `concurrency` is above 1: the messages of a key
   * (`orderingKey`, else `key`; those without one in any order), those of a partition, or nothing (`"none"`, the
   * default). Up to half of `receiverQueueSize` wait here for others of their key or partition. A message that is asked
   * for again comes later than those that were behind it.
   */
  readonly ordering?: "key" | "partition" | "none" | undefined
  /**
   * The action for a message whose handler failed with this error. Default `"nack"`. A handler that dies, or whose
   * failure this can't judge because it dies itself, is answered by `"nack"`.
   */
  readonly onFailure?: ((error: E, message: Message<A>) => FailureAction) | undefined
  /**
   * How long handlers that are at work may go on when `run` is interrupted or the consumer closed; then they are
   * interrupted, and their messages come again. 0: at once. Default 10 seconds.
   */
  readonly drainTimeout?: Duration.Input | undefined
}

/**
 * The options of `consumer.runBatches`.
 *
 * @category models
 * @since 0.1.0
 */
export interface RunBatchesOptions<in A, in E> extends Pick<RunOptions<A, E>, "drainTimeout"> {
  /** The most messages in one call of the handler. Default 100. */
  readonly maxMessages?: number | undefined
  /** The most bytes of payload in one call. A single message may be larger. Default 10 MiB. */
  readonly maxBytes?: number | undefined
  /** How long the first message waits for others. Default 100 milliseconds. */
  readonly maxWait?: Duration.Input | undefined
  /** The number of calls at the same time. Above 1 there is no order. Default 1. */
  readonly concurrency?: number | undefined
  /**
   * The action for a message that has failed, as in `run`. Default `"nack"`. After a timeout or a retryable error it is called for
   * each message of the group. A message that it would acknowledge or dead-letter then is first tried alone.
   */
  readonly onFailure?: ((error: E, message: Message<A>) => FailureAction) | undefined
}

/**
 * The options of `consumer.runTransactions`.
 *
 * @category models
 * @since 0.1.0
 */
export interface RunTransactionsOptions {
  /** A transaction takes no further entry once it has so many messages. Only `batchIndexAck` lets it cut a batch. Default 500. */
  readonly maxMessages?: number | undefined
  /** The same limit for the bytes of the payloads. Default 10 MiB. */
  readonly maxBytes?: number | undefined
  /** How long the first message waits for others. Default 100 milliseconds. */
  readonly maxWait?: Duration.Input | undefined
  /** The number of transactions at the same time. Above 1 the output has no order. Default 1. */
  readonly concurrency?: number | undefined
  /** The time limit of one handler call; see `Transaction.Options`. Default 1 minute. */
  readonly timeout?: Duration.Input | undefined
}

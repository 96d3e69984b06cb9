/**
 * The configuration, events and outputs of the chunk reducer. Types only, public through `reducer.ts`.
 */
import type { EntryId } from "../MessageId.ts"
import type { ConsumerChunkEvent, ConsumerSource } from "./chunkTelemetry.ts"

/**
 * What happens to a chunked message that can't be completed. `"redeliver"` requests its chunks again, and `"ack"`
 * acknowledges them, which loses the message. `"deadLetter"` writes them to the dead letter topic, and `"handOver"`
 * delivers them to the application. The reducer's outputs carry out the first two; its caller must do the others.
 *
 * @category models
 */
export type OnIncomplete = "redeliver" | "ack" | "deadLetter" | "handOver"

/**
 * Why a chunked message was given up. The options in the table are those of `chunks`.
 *
 * | reason | cause | remedy |
 * | --- | --- | --- |
 * | `expired` | The producer died, retention deleted the first chunks, or a seek went into the middle of the message | Raise `expireIncompleteAfter` only if the producer is slow |
 * | `queue_full` | More than `maxPendingChunkedMessages` messages were unfinished, and the message was not parked | Raise that option, or send fewer large messages at once |
 * | `memory_limit` | The same for `maxPendingChunkBytes`, or the message exceeds `maxChunkedMessageSize` | Raise the option that the warning names, or use streaming |
 * | `invalid` | The chunks contradict each other, or exceed `maxChunks` | Raise `maxChunks` if the message is correct |
 *
 * @category models
 */
export type IncompleteReason = "queue_full" | "memory_limit" | "expired" | "invalid"

/**
 * The limits and policies of the reducer. Times are in milliseconds, and sizes in bytes.
 *
 * @category models
 */
export interface Config {
  /** The most messages under assembly at once, per topic. 0 means no limit. */
  readonly maxPendingChunkedMessages: number
  /**
   * The memory limit for the chunks of incomplete messages, in bytes, for all topics together. One message per topic is
   * always kept, however large. 0 means no limit.
   */
  readonly maxPendingChunkBytes: number
  /** How long a message may wait for its next chunk. `Infinity` means no limit. */
  readonly expireIncompleteAfter: number
  /** How long the assembly of a message may take from its first chunk on. `Infinity` means no limit. */
  readonly maxIncompleteAge: number
  /** The most chunks that a message may have. One that declares more is given up with reason `invalid`. */
  readonly maxChunks: number
  /** The largest total size that a message may have. One that declares more is given up with reason `memory_limit`. */
  readonly maxTotalSize: number
  /** How many completed or given-up messages are remembered, to recognize chunks of them that arrive later. */
  readonly rememberedMessages: number
  /** What happens to a message that is given up. */
  readonly onIncomplete: OnIncomplete
  /** Whether uncompressed, unencrypted messages are emitted chunk by chunk, as {@link Flow}. */
  readonly streaming: boolean
  /**
   * Whether the duplicate chunks of a completed message are collected and acknowledged together. Set it for a Shared
   * subscription, whose broker can stall if only some are acknowledged. With `false` each duplicate is acknowledged on
   * arrival, unless it may belong to another message with the same uuid.
   */
  readonly gathersCopies: boolean
  /** Whether the reducer produces telemetry events, as {@link Emit} outputs. */
  readonly telemetry: boolean
  /**
   * Whether the pending limits only delay a message. The reducer then parks it (see `Chunk.isStored`), or else requests its
   * redelivery, also with `onIncomplete: "deadLetter"`. With `false` the message is given up.
   */
  readonly waitsForRoom: boolean
  /** Whether an expired message that lacks only its last chunks is parked, and not given up. */
  readonly keepsExpired: boolean
}

/**
 * The event for a chunk that has arrived. `M` is the type of any data that the caller attaches to a chunk. The reducer
 * doesn't read that data, and passes it back with the assembled message.
 *
 * @category events
 */
export interface Chunk<out M> {
  readonly _tag: "Chunk"
  /**
   * The consumer session that received the chunk. It identifies the topic, and each topic's chunks are assembled
   * separately.
   */
  readonly source: ConsumerSource
  /** The name of the message's producer. */
  readonly producerName: string
  /** The id that all chunks of the message share. */
  readonly uuid: string
  /** The chunk's index in its message, from 0. */
  readonly chunkId: number
  /** The number of chunks of the whole message. */
  readonly numChunks: number
  /**
   * The size of all chunk payloads of the message together, in bytes: `total_chunk_msg_size`, plus a 16-byte
   * authentication tag per chunk if the chunks are still encrypted.
   */
  readonly totalSize: number
  /**
   * The publish time in milliseconds. A resent chunk keeps it, while a new message that reuses the uuid has a later
   * one.
   */
  readonly publishTime: number
  /**
   * The entry's checksum. It distinguishes a duplicate from another message with the same uuid, size and publish time.
   */
  readonly checksum?: number | undefined
  /**
   * Whether the consumer reads the compacted topic. Compaction keeps only a message's last chunk, so a message whose
   * last chunk arrives first is then given up at once.
   */
  readonly isCompactedRead?: boolean | undefined
  /**
   * Whether the caller can read the entry again. The reducer may then *park* the message: it drops the bytes, and keeps the ids.
   */
  readonly isStored?: boolean | undefined
  /** Whether the caller has no memory for another message, so that one which begins with this stored chunk is parked. */
  readonly lacksRoom?: boolean | undefined
  /** Whether the payload can be read chunk by chunk, as when it is neither compressed nor encrypted. */
  readonly isPlain: boolean
  /**
   * The entry's `num_messages_in_batch`, which is the number of flow permits that the broker used for it. Chunks are
   * never batched, so more than 1 makes the chunk invalid.
   */
  readonly batchSize: number
  /** The id of the chunk's entry. */
  readonly entry: EntryId
  /** The chunk's payload, not decompressed. It is kept without copying, so a view keeps its whole buffer in memory. */
  readonly payload: Uint8Array
  /** The bytes that the chunk counts against `maxPendingChunkBytes`: the size of its payload and its metadata. */
  readonly heldBytes: number
  /** Any data that the caller attaches to this chunk. The reducer passes it back in `Parts.metadata`. */
  readonly metadata: M
  /** The broker's redelivery count of the entry. */
  readonly redeliveryCount: number
  /** The time of the event, in milliseconds. */
  readonly now: number
}

/**
 * The event that makes the reducer give up a topic's expired messages. Send it periodically for each topic, with a time
 * from the same clock as that topic's chunks.
 *
 * @category events
 */
export interface Sweep {
  readonly _tag: "Sweep"
  /** The uuids of the messages that don't wait for their producer, and so don't reach `expireIncompleteAfter`. */
  readonly except?: ReadonlySet<string> | undefined
  /** The full name of the topic or partition. */
  readonly topic: string
  /** The time of the event, in milliseconds. */
  readonly now: number
}

/**
 * The event for a resubscribe, seek or redeliver-all, after which the broker redelivers everything unacknowledged. The
 * topic's pending and given-up messages are forgotten. Completed messages stay remembered.
 *
 * @category events
 */
export interface Epoch {
  readonly _tag: "Epoch"
  /** Whether the messages that were kept after their expiry stay, because the broker won't redeliver them. */
  readonly sparesExpired?: boolean | undefined
  /** The full name of the topic or partition. */
  readonly topic: string
}

/**
 * The event that tells the reducer that an assembled message was acknowledged. From then on, the reducer has every
 * duplicate chunk of that message acknowledged. Until then it accepts duplicates that precede the message's last entry,
 * because it may need them to assemble a redelivery.
 *
 * @category events
 */
export interface Acknowledged {
  readonly _tag: "Acknowledged"
  /** The full name of the topic or partition. */
  readonly topic: string
  /** The name of the message's producer. */
  readonly producerName: string
  /** The id that all chunks of the message share. */
  readonly uuid: string
}

/**
 * The event that reports that the broker has stopped delivering in the middle of a chunked message, as happens on
 * Shared subscriptions. The reducer drops the messages without progress since `before`, and requests their redelivery,
 * which ends the stall. The redelivery doesn't restart their expiry time.
 *
 * @category events
 */
export interface Stalled {
  readonly _tag: "Stalled"
  /** The full name of the topic or partition. */
  readonly topic: string
  /**
   * Messages whose last progress was at or before this time count as stalled. In milliseconds, on the same clock as
   * `Chunk.now`.
   */
  readonly before: number
  /** Limits the event to these messages. */
  readonly uuids?: ReadonlySet<string> | undefined
}

/**
 * The event for a streamed chunk that the application has read. It frees the chunk's bytes, and counts as progress of
 * its message.
 *
 * @category events
 */
export interface Taken {
  readonly _tag: "Taken"
  /** The full name of the topic or partition. */
  readonly topic: string
  /** The name of the message's producer. */
  readonly producerName: string
  /** The id that all chunks of the message share. */
  readonly uuid: string
  /** The id of the streamed message that the chunk belongs to, from its {@link Flow} output. */
  readonly flow: number
  /** The chunk's index in its message, from 0. */
  readonly chunkId: number
  /** The time of the event, in milliseconds. */
  readonly now: number
}

/**
 * The topic is terminated, and lacks the last chunk of this message. Its held chunks are acknowledged, whatever `onIncomplete` says.
 *
 * @category events
 */
export interface Cut {
  readonly _tag: "Cut"
  /** The topic or segment. */
  readonly topic: string
  /** The name of the message's producer. */
  readonly producerName: string
  /** The id that all chunks of the message share. */
  readonly uuid: string
}

/**
 * What the caller has learnt of a message by reading the topic.
 *
 * @category events
 */
export interface Verdict {
  readonly _tag: "Verdict"
  /** The full name of the topic or partition. */
  readonly topic: string
  /** The name of the message's producer. */
  readonly producerName: string
  /** The id that all chunks of the message share. */
  readonly uuid: string
  /**
   * `"expired"` and `"memory_limit"` act as if that limit were reached. `"dead"` means that no further chunk will come, and leaves
   * the entries to the caller.
   */
  readonly verdict: "expired" | "memory_limit" | "dead"
  /** The time of the event, in milliseconds. */
  readonly now: number
}

/**
 * An input of the reducer.
 *
 * @category events
 */
export type Event<M> = Chunk<M> | Sweep | Epoch | Acknowledged | Stalled | Taken | Cut | Verdict

/**
 * The received chunks of a message, in the order of their chunk ids. The same index in `payloads`, `entries` and
 * `metadata` refers to the same chunk.
 *
 * @category models
 */
export interface Parts<out M> {
  /** The consumer session that received the chunks. */
  readonly source: ConsumerSource
  /** The name of the message's producer. */
  readonly producerName: string
  /** The id that all chunks of the message share. */
  readonly uuid: string
  /** The number of chunks of the whole message. */
  readonly numChunks: number
  /** The declared size of all chunk payloads together, in bytes. */
  readonly totalSize: number
  /** The payload of each chunk. */
  readonly payloads: ReadonlyArray<Uint8Array>
  /** For a parked message, whose `payloads` are empty: the size of each payload that the caller must read again. */
  readonly parkedSizes?: ReadonlyArray<number> | undefined
  /** The entry id of each chunk. */
  readonly entries: ReadonlyArray<EntryId>
  /** The data that the caller attached to each chunk as `Chunk.metadata`. Use the first for the whole message. */
  readonly metadata: ReadonlyArray<M>
  /** The entries of duplicate chunks. Acknowledge or redeliver them together with `entries`. */
  readonly stale: ReadonlyArray<EntryId>
  /** The memory that the message's chunks take, in bytes: the sum of their `heldBytes`. */
  readonly heldBytes: number
  /** The redelivery count of the last chunk, or for an incomplete message the highest of any chunk. */
  readonly redeliveryCount: number
  /** The highest redelivery count of any chunk. */
  readonly highestRedeliveryCount?: number | undefined
  /** The arrival time of the message's first chunk, in milliseconds. */
  readonly firstArrival: number
  /** The time since `firstArrival`, in milliseconds. */
  readonly age: number
}

/**
 * The output for a complete message. `payloads` has all its chunks, which add up to `totalSize` bytes.
 *
 * @category outputs
 */
export interface Deliver<out M> extends Parts<M> {
  readonly _tag: "Deliver"
  /**
   * The flow permits that the message's final chunk used. Give them back to the broker once the application has
   * received the message, or the message is dropped.
   */
  readonly permits: number
}

/**
 * The output for a message that was given up. `payloads` has the chunks that arrived.
 *
 * @category outputs
 */
export interface Incomplete<out M> extends Parts<M> {
  readonly _tag: "Incomplete"
  /** Why the message was not completed. */
  readonly reason: IncompleteReason
  /** The chunk id of each payload. */
  readonly chunkIds: ReadonlyArray<number>
  /**
   * Who acknowledges or redelivers the message's entries. With `"policy"` the same step has an {@link AckStale} or
   * {@link AskAgain} output for them. With `"shell"` it has none, and the reducer's caller must do it.
   */
  readonly settledBy: "policy" | "shell"
  /** `"kept"`: nothing is settled, because of `keepsExpired`. `"dead"`: the cause is that {@link Verdict}. */
  readonly fate?: "kept" | "dead" | undefined
}

/**
 * The output for the next chunk of a streamed message. Chunks are emitted once each, in order, and the first begins the
 * message. A chunk counts against `maxPendingChunkBytes` until the caller reports with {@link Taken} that it was read.
 *
 * @category outputs
 */
export interface Flow<out M> {
  readonly _tag: "Flow"
  /**
   * The id of the streamed message that this chunk belongs to. It is unique across topics. If the message begins again
   * from its first chunk, it gets a new id.
   */
  readonly flow: number
  /** The chunk, with its payload. */
  readonly chunk: Chunk<M>
  /**
   * For a parked message: the payload's size. The reducer doesn't keep the payload, which is empty unless the chunk has just arrived.
   */
  readonly parkedSize?: number | undefined
  /** The arrival time of the message's first chunk, in milliseconds. */
  readonly firstArrival: number
  /** The flow permits to give back to the broker when the application reads the chunk. */
  readonly permits: number
}

/**
 * The output that follows the last chunk of a streamed message. `payloads` is empty, because the chunks were already
 * emitted. Acknowledge or redeliver all the message's `entries` together.
 *
 * @category outputs
 */
export interface FlowEnd<out M> extends Parts<M> {
  readonly _tag: "FlowEnd"
  /** The id of the streamed message that has ended, as in its {@link Flow} outputs. */
  readonly flow: number
}

/**
 * The output for a streamed message that will not be completed, because it was given up, restarted or dropped for
 * redelivery. It only tells the caller to fail the stream: acknowledging or redelivering the entries is left to other
 * outputs.
 *
 * @category outputs
 */
export interface FlowLost {
  readonly _tag: "FlowLost"
  /** The consumer session that received the chunks. */
  readonly source: ConsumerSource
  /** The id of the streamed message that was lost, as in its {@link Flow} outputs. */
  readonly flow: number
  /** Why the message was not completed. */
  readonly reason: IncompleteReason | "restarted" | "epoch" | "stalled" | "settled"
}

/**
 * The output that tells the caller to acknowledge entries that won't be delivered, such as duplicate chunks.
 * Acknowledge them all in one command.
 *
 * @category outputs
 */
export interface AckStale {
  readonly _tag: "AckStale"
  /** The consumer session that received the chunks. */
  readonly source: ConsumerSource
  /** The ids of the entries to acknowledge. */
  readonly entries: ReadonlyArray<EntryId>
}

/**
 * The output that tells the caller to request redelivery of entries.
 *
 * @category outputs
 */
export interface AskAgain {
  readonly _tag: "AskAgain"
  /** The consumer session that received the chunks. */
  readonly source: ConsumerSource
  /** The ids of the entries to redeliver. */
  readonly entries: ReadonlyArray<EntryId>
  /**
   * When to request the redelivery: at once (`"now"`), or after a delay that grows each time the message turns out
   * incomplete (`"incomplete"`).
   */
  readonly when: "now" | "incomplete"
  /** The highest redelivery count of these entries. */
  readonly redeliveryCount: number
}

/**
 * The output that tells the caller to give flow permits back to the broker at once.
 *
 * @category outputs
 */
export interface Permits {
  readonly _tag: "Permits"
  /** The consumer session that received the chunks. */
  readonly source: ConsumerSource
  /** The number of flow permits to give back. */
  readonly permits: number
}

/**
 * The output that carries a telemetry event.
 *
 * @category outputs
 */
export interface Emit {
  readonly _tag: "Emit"
  /** The event for the telemetry handler. */
  readonly event: ConsumerChunkEvent
}

/**
 * An action that the reducer asks its caller to take.
 *
 * @category outputs
 */
export type Output<M> =
  | Deliver<M>
  | Incomplete<M>
  | Flow<M>
  | FlowEnd<M>
  | FlowLost
  | AckStale
  | AskAgain
  | Permits
  | Emit

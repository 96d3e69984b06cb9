/**
 * The configuration, events and outputs of the chunk reducer. Types only, public through `reducer.ts`.
 */
import type { EntryId } from "../MessageId.ts"
import type { ConsumerChunkEvent, ConsumerSource } from "./chunkTelemetry.ts"

/**
 * What happens to a message that can't be completed. The reducer itself applies `"redeliver"`, and `"ack"`, which loses
 * the message. The caller applies `"deadLetter"`, and `"handOver"`, which delivers the received chunks to the
 * application.
 *
 * @category models
 */
export type OnIncomplete = "redeliver" | "ack" | "deadLetter" | "handOver"

/**
 * Why a chunked message was given up:
 *
 * - `"queue_full"`: too many messages were under assembly.
 * - `"memory_limit"`: the held chunks exceeded the byte budget, or the message exceeds the size limit.
 * - `"expired"`: the next chunk, or the whole message, did not arrive in time.
 * - `"invalid"`: its chunks contradict each other.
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
   * The most bytes held for all topics together. One message per topic is always kept, however large. 0 means no limit.
   */
  readonly maxPendingChunkBytes: number
  /** How long a message may wait for its next chunk. `Infinity` means no limit. */
  readonly expireIncompleteAfter: number
  /** How long the assembly of a message may take from its first chunk on. `Infinity` means no limit. */
  readonly maxIncompleteAge: number
  /** The largest `num_chunks_from_msg` to accept. */
  readonly maxChunks: number
  /** The largest `total_chunk_msg_size` to accept. */
  readonly maxTotalSize: number
  /** How many completed or given-up messages are remembered, to recognize their late chunks. */
  readonly rememberedMessages: number
  /** What happens to a message that is given up. */
  readonly onIncomplete: OnIncomplete
  /** Whether uncompressed, unencrypted messages are emitted chunk by chunk, as {@link Flow}. */
  readonly streaming: boolean
  /**
   * Whether duplicate chunks of a completed message are always acknowledged together, as a Shared subscription needs.
   * Otherwise each is acknowledged on arrival, unless it may belong to another message with the same uuid.
   */
  readonly gathersCopies: boolean
  /** Whether the reducer produces {@link Emit} outputs. */
  readonly telemetry: boolean
}

/**
 * The event for a chunk that has arrived. `M` is the caller's data per chunk, which the reducer returns unread with the
 * message.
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
   * The size of all chunk payloads together: `total_chunk_msg_size`, plus the tags of chunks that are still encrypted.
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
   * Whether the consumer reads the compacted topic. Compaction keeps only a message's last chunk, so if that arrives
   * first, no other will follow.
   */
  readonly isCompactedRead?: boolean | undefined
  /** Whether the payload is neither compressed nor encrypted. */
  readonly isPlain: boolean
  /**
   * `num_messages_in_batch`, for which the broker has used permits. Chunks are never batched, so more than 1 is
   * invalid.
   */
  readonly batchSize: number
  /** The id of the chunk's entry. */
  readonly entry: EntryId
  /** The chunk's payload, not decompressed. It is kept without copying, so a view keeps its whole buffer in memory. */
  readonly payload: Uint8Array
  /** The bytes that the chunk counts against the budget: its payload and its metadata. */
  readonly heldBytes: number
  /** The caller's data for this chunk. */
  readonly metadata: M
  /** The broker's redelivery count of the entry. */
  readonly redeliveryCount: number
  /** The time of the event, in milliseconds. */
  readonly now: number
}

/**
 * The event that expires a topic's overdue messages. Each topic may have its own clock.
 *
 * @category events
 */
export interface Sweep {
  readonly _tag: "Sweep"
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
  /** The full name of the topic or partition. */
  readonly topic: string
}

/**
 * The event for the acknowledgement of a delivered message. From then on all duplicates of its chunks are stale. Until
 * then, duplicates before its last entry are kept, because a redelivery may need them.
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
 * The event for a broker that has stopped delivering in the middle of a chunked message, as happens on Shared
 * subscriptions. Messages without progress since `before` are dropped and redelivered, which ends the stall. Their
 * waiting time is remembered, so they can still expire.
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
  /** The id of the stream, as in {@link Flow}. */
  readonly flow: number
  /** The chunk's index in its message, from 0. */
  readonly chunkId: number
  /** The time of the event, in milliseconds. */
  readonly now: number
}

/**
 * An input of the reducer.
 *
 * @category events
 */
export type Event<M> = Chunk<M> | Sweep | Epoch | Acknowledged | Stalled | Taken

/**
 * The received chunks of a message, in the order of their chunk ids. `payloads`, `entries` and `metadata` run in
 * parallel.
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
  /** The entry id of each chunk. */
  readonly entries: ReadonlyArray<EntryId>
  /** The caller's data of each chunk. Use the first as the metadata of the message. */
  readonly metadata: ReadonlyArray<M>
  /** The entries of duplicate chunks. Acknowledge or redeliver them together with `entries`. */
  readonly stale: ReadonlyArray<EntryId>
  /** The sum of `heldBytes` of all chunks. */
  readonly heldBytes: number
  /** The highest redelivery count of any chunk. */
  readonly redeliveryCount: number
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
  /** The permits of the final chunk. Return them when the message is received or dropped. */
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
   * Who acknowledges or redelivers the entries: the reducer, through other outputs of this step (`"policy"`), or the
   * caller (`"shell"`).
   */
  readonly settledBy: "policy" | "shell"
}

/**
 * The output for the next chunk of a streamed message. Chunks are emitted once each, in order, and the first begins the
 * message. A chunk's bytes count as held until the {@link Taken} event.
 *
 * @category outputs
 */
export interface Flow<out M> {
  readonly _tag: "Flow"
  /** The id of this stream. It is unique across topics, and a restarted message gets a new one. */
  readonly flow: number
  /** The chunk, with its payload. */
  readonly chunk: Chunk<M>
  /** The arrival time of the message's first chunk, in milliseconds. */
  readonly firstArrival: number
  /** The permits to return when the application reads the chunk. */
  readonly permits: number
}

/**
 * The output after the last chunk of a streamed message. Its `payloads` is empty, and its entries are settled together.
 *
 * @category outputs
 */
export interface FlowEnd<out M> extends Parts<M> {
  readonly _tag: "FlowEnd"
  /** The id of the stream, as in {@link Flow}. */
  readonly flow: number
}

/**
 * The output for a streamed message that will not be completed, because it was given up, restarted or dropped for
 * redelivery. Other outputs settle its entries.
 *
 * @category outputs
 */
export interface FlowLost {
  readonly _tag: "FlowLost"
  /** The consumer session that received the chunks. */
  readonly source: ConsumerSource
  /** The id of the stream, as in {@link Flow}. */
  readonly flow: number
  /** Why the message was not completed. */
  readonly reason: IncompleteReason | "restarted" | "epoch" | "stalled" | "settled"
}

/**
 * The output that tells the caller to acknowledge unneeded entries, in one command.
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
  /** `"now"` means at once. `"incomplete"` means after the backoff for incomplete messages. */
  readonly when: "now" | "incomplete"
  /** The highest redelivery count of these entries. */
  readonly redeliveryCount: number
}

/**
 * The output that tells the caller to return permits at once.
 *
 * @category outputs
 */
export interface Permits {
  readonly _tag: "Permits"
  /** The consumer session that received the chunks. */
  readonly source: ConsumerSource
  /** The number of permits to return. */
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

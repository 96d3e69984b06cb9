/**
 * Puts chunked messages together again: a pure reducer, `step(config)(state, event) -> [state, outputs]`.
 *
 * No clock, no I/O, no randomness: time comes in with the events, and everything that has to happen goes out as
 * {@link Output}s. A state is never changed once it was returned; the next one shares what it can with it, payloads are
 * never copied, and a step costs about the same for the second chunk of a message and for its sixteen-thousandth.
 *
 * It does not concatenate, decrypt, decompress or decode, does not know which entries the application has
 * acknowledged, and does not see entries of an earlier epoch: the consumer session does that before and behind it.
 *
 * **Permits.** Every entry costs the broker one permit, and every {@link Chunk} event gives exactly that back: at once
 * as {@link Permits}, except for the chunk that makes a message whole, whose permit travels with {@link Deliver} and is
 * given back when the message is taken, and one that is handed out at once, whose permit travels with {@link Flow}.
 *
 * **Entries.** Every entry that came in is held until it leaves in exactly one output: acknowledged with its message
 * ({@link Deliver}, {@link FlowEnd}), handed to the shell with an incomplete one ({@link Incomplete}), acknowledged
 * ({@link AckStale}) or asked for again ({@link AskAgain}); or it is dropped by an {@link Epoch}, to be delivered by
 * the broker again.
 *
 * **Copies.** The same entry again is a redelivery: it changes nothing. The same chunk in another entry is a copy that
 * a producer wrote when it sent the message again. The copy further back on the topic counts, the other one is stale:
 * it is acknowledged with the message, so that no hole remains in the backlog. A newer copy of chunk 0 begins a new
 * attempt, all that was held becomes stale.
 *
 * **Streaming.** With `streaming`, a message whose bytes can be looked at in parts is handed out chunk by chunk
 * ({@link Flow}) and is over with {@link FlowEnd} or {@link FlowLost}. Entries are settled as ever, in the end.
 *
 * **Afterwards.** Copies of a finished message are acknowledged together, with its last chunk or when no more come. What
 * comes of one that was given up meets the same policy, until a chunk 0 begins it anew. Where that is the reducer's to
 * apply, it does so at once, as a tail alone would only hold a place. Where it is the shell's, tails are gathered beside the
 * pending messages, as many of them at most, until they expire themselves: so one message isn't handed over chunk by chunk.
 *
 * @since 0.1.0
 */
import * as HashMap from "effect/HashMap"
import { type EntryId, further, lastOf } from "../MessageId.ts"
import * as EntrySet from "../MessageId/entrySet.ts"
import type { MessageMetadata } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import type { ConsumerChunkEvent, ConsumerSource } from "./chunkTelemetry.ts"
import { AssemblyStep } from "./internal/assemblyStep.ts"
import * as Budget from "./internal/budget.ts"
import type * as Memory from "./internal/lruMap.ts"
import { allEntriesOf, type Assembly, keyOf, ofTopic, type Past } from "./internal/partialMessage.ts"

/**
 * What happens to a message that can't be completed: its entries are asked for again, are acknowledged (the message is
 * lost, on purpose), go to the dead letter topic as opaque bytes, or are handed to an application that takes incomplete
 * messages itself. The first two the reducer settles, the last two the shell.
 *
 * @category models
 * @since 0.1.0
 */
export type OnIncomplete = "redeliver" | "ack" | "deadLetter" | "handOver"

/**
 * Why a message was given up: too many messages were pending, the bytes held went over the budget (or the message is larger
 * than any may be), no chunk came for too long (or the message got too old), or its chunks contradict each other.
 *
 * @category models
 * @since 0.1.0
 */
export type IncompleteReason = "queue_full" | "memory_limit" | "expired" | "invalid"

/**
 * All times are in milliseconds, all sizes in bytes.
 *
 * @category models
 * @since 0.1.0
 */
export interface Config {
  /** Messages under assembly at once, of a topic; 0: any number. */
  readonly maxPendingChunkedMessages: number
  /** Bytes held by those of all topics; 0: any number. One message of each topic is let through, however large. */
  readonly maxPendingChunkBytes: number
  /** From the last chunk that arrived to giving up; `Infinity`: never. */
  readonly expireIncompleteAfter: number
  /** From the first chunk that arrived to giving up, whatever progress was made; `Infinity`: never. */
  readonly maxIncompleteAge: number
  /** The largest `num_chunks_from_msg` that is believed. */
  readonly maxChunks: number
  /** The largest `total_chunk_msg_size` that is put together. */
  readonly maxTotalSize: number
  /** How many messages that are over (finished or given up) are remembered, to recognise what comes late. */
  readonly rememberedMessages: number
  readonly onIncomplete: OnIncomplete
  /** Whether chunks are handed out as they come ({@link Flow}), where a message's bytes may be looked at in parts. */
  readonly streaming: boolean
  /**
   * Whether copies of a finished message are acknowledged together only, as a Shared subscription needs it
   * (docs/chunking.md). Otherwise they are as they come, unless they may still turn out to be another message.
   */
  readonly gathersCopies: boolean
  /** Whether {@link Emit} outputs are made. False when nobody listens. */
  readonly telemetry: boolean
}

/**
 * 10 messages, 64 MiB, 60 s from the last chunk, no limit of age, 65,536 chunks and 1 GiB a message, 1,000 messages
 * remembered, incomplete ones redelivered, no streaming, copies not gathered, no telemetry.
 *
 * @category constants
 * @since 0.1.0
 */
export const defaultConfig: Config = {
  maxPendingChunkedMessages: 10,
  maxPendingChunkBytes: 64 * 1024 * 1024,
  expireIncompleteAfter: 60_000,
  maxIncompleteAge: Infinity,
  maxChunks: 65_536,
  maxTotalSize: 1024 * 1024 * 1024,
  rememberedMessages: 1000,
  onIncomplete: "redeliver",
  streaming: false,
  gathersCopies: false,
  telemetry: false
}

/**
 * A chunk arrived. `M` is whatever the shell wants back with the message, chunk by chunk; it is never looked at.
 *
 * @category events
 * @since 0.1.0
 */
export interface Chunk<out M> {
  readonly _tag: "Chunk"
  /** One object a consumer session. Its `topic` is part of what tells messages apart. */
  readonly source: ConsumerSource
  readonly producerName: string
  readonly uuid: string
  readonly chunkId: number
  readonly numChunks: number
  /** Of all payloads together: `total_chunk_msg_size`, and the tags of chunks that are still encrypted. */
  readonly totalSize: number
  /** In milliseconds. A copy that was sent again has the first one's; a new message under a used uuid has a later. */
  readonly publishTime: number
  /** The entry's checksum. It tells a copy from another message with the same uuid, size and publish time. */
  readonly checksum?: number | undefined
  /** Compaction keeps only the last chunk of a message. If that comes first in a compacted read, no other will follow. */
  readonly isCompactedRead?: boolean | undefined
  /** Whether its bytes are those of the message as they are: neither compressed nor encrypted. */
  readonly isPlain: boolean
  /** `num_messages_in_batch`. Chunks are never batched, more than 1 is a lie; the broker charged that many permits. */
  readonly batchSize: number
  readonly entry: EntryId
  /** Still compressed, and encrypted if it was. It is kept as it is: a view pins the buffer under it. */
  readonly payload: Uint8Array
  /** What keeping the chunk takes in memory, for the byte budget: its payload and its metadata. */
  readonly heldBytes: number
  readonly metadata: M
  readonly redeliveryCount: number
  readonly now: number
}

/**
 * Whether an entry is one chunk of a message. An entry that says it is chunk 0 of 1 is a whole message.
 *
 * @category guards
 * @since 0.1.0
 */
export const isChunk = (header: MessageMetadata): boolean => header.numChunksFromMsg > 1

/** What encryption adds to each chunk: the tag of AES-GCM, the one cipher that Pulsar clients use. */
const encryptionTagBytes = 16

const isPlain = (header: MessageMetadata): boolean => header.compression === 0 && header.encryptionKeys.length === 0

/**
 * Of bytes that are neither compressed nor encrypted the header tells the size twice. A client may leave one out, and there
 * was one that meant the chunk's (Elixir before 3.0).
 */
const agrees = (header: MessageMetadata, chunkSize: number): boolean =>
  !isPlain(header) || [0, chunkSize, header.totalChunkMsgSize].includes(header.uncompressedSize)

/**
 * The event of an entry that {@link isChunk}. A chunk without a uuid or a chunk id, or of two sizes, becomes one that
 * contradicts itself: taking it for a whole message would be worse.
 *
 * @category events
 * @since 0.1.0
 */
export const chunk = <M>(
  header: MessageMetadata,
  rest: Pick<Chunk<M>, "source" | "entry" | "payload" | "heldBytes" | "metadata" | "redeliveryCount" | "now">
): Chunk<M> => ({
  _tag: "Chunk",
  source: rest.source,
  producerName: header.producerName,
  uuid: header.uuid,
  chunkId: Object.hasOwn(header, "chunkId") && agrees(header, rest.payload.length) ? header.chunkId : -1,
  numChunks: header.numChunksFromMsg,
  // Each chunk is encrypted on its own, and what it says of the whole is from before that.
  totalSize: header.totalChunkMsgSize +
    (header.encryptionKeys.length > 0 ? encryptionTagBytes * Math.max(0, header.numChunksFromMsg) : 0),
  publishTime: Uint64.toNumber(header.publishTime),
  isPlain: isPlain(header),
  batchSize: header.numMessagesInBatch,
  entry: rest.entry,
  payload: rest.payload,
  heldBytes: rest.heldBytes,
  metadata: rest.metadata,
  redeliveryCount: rest.redeliveryCount,
  now: rest.now
})

/**
 * Time has passed: what is overdue of this topic expires. Each topic has its own time, which stands still while the broker can't send.
 *
 * @category events
 * @since 0.1.0
 */
export interface Sweep {
  readonly _tag: "Sweep"
  readonly topic: string
  readonly now: number
}

/**
 * The consumer of this topic starts anew (subscribed again, seek, redeliver-all): whatever was not acknowledged comes
 * again. Its pending messages and which ones were given up are forgotten; finished messages stay remembered.
 *
 * @category events
 * @since 0.1.0
 */
export interface Epoch {
  readonly _tag: "Epoch"
  readonly topic: string
}

/**
 * A delivered message was acknowledged by the application, or by a policy it chose. From then on every other copy of its
 * chunks is stale, wherever it lies. Before that, copies that lie in front of its last entry are kept: the message, were
 * it redelivered, might have to be put together from them.
 *
 * @category events
 * @since 0.1.0
 */
export interface Acknowledged {
  readonly _tag: "Acknowledged"
  readonly topic: string
  readonly producerName: string
  readonly uuid: string
}

/**
 * The broker delivers nothing of this topic, though there is more: it has lost track of who gets the next chunk, which
 * brokers do on Shared subscriptions (docs/chunking.md). Whatever made no progress since `before` is asked for again, from
 * its first chunk on: the broker finds its way by that. Perhaps another consumer gets it then, so nothing is held for
 * it; but it is remembered how long it has waited, so that asking again doesn't keep it from expiring.
 *
 * @category events
 * @since 0.1.0
 */
export interface Stalled {
  readonly _tag: "Stalled"
  readonly topic: string
  /** In milliseconds, as `now` of the chunks. */
  readonly before: number
}

/**
 * The application has taken a chunk that a {@link Flow} handed out: its bytes are held no longer, and its message is
 * alive.
 *
 * @category events
 * @since 0.1.0
 */
export interface Taken {
  readonly _tag: "Taken"
  readonly topic: string
  readonly producerName: string
  readonly uuid: string
  readonly flow: number
  readonly chunkId: number
  readonly now: number
}

/**
 * @category events
 * @since 0.1.0
 */
export type Event<M> = Chunk<M> | Sweep | Epoch | Acknowledged | Stalled | Taken

/**
 * The chunks of a message in the order of their ids. The arrays run in parallel.
 *
 * @category models
 * @since 0.1.0
 */
export interface Parts<out M> {
  readonly source: ConsumerSource
  readonly producerName: string
  readonly uuid: string
  readonly numChunks: number
  readonly totalSize: number
  readonly payloads: ReadonlyArray<Uint8Array>
  readonly entries: ReadonlyArray<EntryId>
  /** Of each chunk. The first, that of the lowest chunk here, speaks for the message. */
  readonly metadata: ReadonlyArray<M>
  /** Stale copies: they share the fate of `entries`, whichever that is (acknowledged, asked for again). */
  readonly stale: ReadonlyArray<EntryId>
  /** Over all chunks. */
  readonly heldBytes: number
  /** The highest over the chunks. */
  readonly redeliveryCount: number
  /** When the first chunk of this uuid arrived, and how long ago that is, in milliseconds. */
  readonly firstArrival: number
  readonly age: number
}

/**
 * A message is whole: `payloads` are all its chunks, together exactly `total_chunk_msg_size` long.
 *
 * @category outputs
 * @since 0.1.0
 */
export interface Deliver<out M> extends Parts<M> {
  readonly _tag: "Deliver"
  /** The last chunk's, to be given back when the message is taken (or dropped on the way). */
  readonly permits: number
}

/**
 * A message was given up: `payloads` are what arrived, `chunkIds` say which chunks they are.
 *
 * @category outputs
 * @since 0.1.0
 */
export interface Incomplete<out M> extends Parts<M> {
  readonly _tag: "Incomplete"
  readonly reason: IncompleteReason
  readonly chunkIds: ReadonlyArray<number>
  /** `policy`: other outputs of this step settle the entries. `shell`: whoever gets this settles all of them. */
  readonly settledBy: "policy" | "shell"
}

/**
 * With `streaming`, the next chunk of a message that isn't whole yet: they come in the order of their ids, each once, and
 * the first one begins the message for the application. Its bytes count as held until it is {@link Taken}.
 *
 * @category outputs
 * @since 0.1.0
 */
export interface Flow<out M> {
  readonly _tag: "Flow"
  /** Tells one attempt at a message from the next, on whichever topic. */
  readonly flow: number
  readonly chunk: Chunk<M>
  readonly firstArrival: number
  /** To be given back when the chunk is taken; at once, when nobody is reading the message yet. */
  readonly permits: number
}

/**
 * All chunks of a flow have been handed out: the message is whole. Its entries are settled with it.
 *
 * @category outputs
 * @since 0.1.0
 */
export interface FlowEnd<out M> extends Parts<M> {
  readonly _tag: "FlowEnd"
  readonly flow: number
}

/**
 * Nothing more comes of a flow: its message was given up, begins anew, or comes again. Other outputs settle its entries.
 *
 * @category outputs
 * @since 0.1.0
 */
export interface FlowLost {
  readonly _tag: "FlowLost"
  readonly source: ConsumerSource
  readonly flow: number
  readonly reason: IncompleteReason | "restarted" | "epoch" | "stalled" | "settled"
}

/**
 * Acknowledge these entries, in one command. Nobody needs them any more.
 *
 * @category outputs
 * @since 0.1.0
 */
export interface AckStale {
  readonly _tag: "AckStale"
  readonly source: ConsumerSource
  readonly entries: ReadonlyArray<EntryId>
}

/**
 * Ask the broker for these entries again: at once (`now`), or after a delay that suits what could not be completed
 * (`incomplete`).
 *
 * @category outputs
 * @since 0.1.0
 */
export interface AskAgain {
  readonly _tag: "AskAgain"
  readonly source: ConsumerSource
  readonly entries: ReadonlyArray<EntryId>
  readonly when: "now" | "incomplete"
  /** The highest over the chunks. */
  readonly redeliveryCount: number
}

/**
 * Give the broker `permits` permits back, now.
 *
 * @category outputs
 * @since 0.1.0
 */
export interface Permits {
  readonly _tag: "Permits"
  readonly source: ConsumerSource
  readonly permits: number
}

/**
 * @category outputs
 * @since 0.1.0
 */
export interface Emit {
  readonly _tag: "Emit"
  readonly event: ConsumerChunkEvent
}

/**
 * @category outputs
 * @since 0.1.0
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

/**
 * Opaque but for {@link pendingMessages} and {@link pendingBytes}.
 *
 * @category models
 * @since 0.1.0
 */
export interface State<out M> {
  readonly topics: HashMap.HashMap<string, OfTopic<M>>
  /** The sum of `heldBytes` over all pending messages; the two methods `put` and `drop` of a turn alone change it. */
  readonly bytes: number
  readonly turn: number
}

/**
 * Of one topic: the messages under assembly, and what is remembered of those that are over.
 *
 * @category models
 * @since 0.1.0
 */
export interface OfTopic<out M> {
  readonly pending: HashMap.HashMap<string, Assembly<M>>
  readonly past: Memory.Memory<Past>
}

/**
 * Nothing pending, nothing remembered.
 *
 * @category constructors
 * @since 0.1.0
 */
export const initial: State<never> = { topics: HashMap.empty(), bytes: 0, turn: 0 }

/**
 * The number of messages under assembly of a topic. What comes late of one that was given up doesn't count.
 *
 * @category getters
 * @since 0.1.0
 */
export const pendingMessages = <M>(state: State<M>, topic: string): number => {
  let count = 0
  for (const { isTail } of HashMap.values(ofTopic(state, topic).pending)) if (!isTail) count++
  return count
}

/**
 * Whether no chunk of a topic is held, but for copies of messages that are finished.
 *
 * @category getters
 * @since 0.1.0
 */
export const isIdle = <M>(state: State<M>, topic: string): boolean => {
  for (const { isCopy } of HashMap.values(ofTopic(state, topic).pending)) if (!isCopy) return false
  return true
}

/**
 * The bytes held by messages under assembly.
 *
 * @category getters
 * @since 0.1.0
 */
export const pendingBytes = <M>(state: State<M>): number => state.bytes

/**
 * The furthest entry on its topic that a pending message holds; absent when none of the topic is pending.
 *
 * @category getters
 * @since 0.1.0
 */
export const furthest = <M>(state: State<M>, topic: string): EntryId | undefined => {
  let last: EntryId | undefined
  for (const assembly of HashMap.values(ofTopic(state, topic).pending)) {
    const entries = EntrySet.toArray(allEntriesOf(assembly))
    if (entries.length > 0) last = further(last, lastOf(entries))
  }
  return last
}

/**
 * Without a topic: whatever was not acknowledged is delivered again, should anybody subscribe.
 *
 * @category reducing
 * @since 0.1.0
 */
export const without = (topic: string) => <M>(state: State<M>): State<M> => {
  let { bytes } = state
  for (const { heldBytes } of HashMap.values(ofTopic(state, topic).pending)) bytes -= heldBytes
  return { ...state, topics: HashMap.remove(state.topics, topic), bytes }
}

/**
 * The messages of a topic that are under assembly, each with its first entry.
 *
 * @category getters
 * @since 0.1.0
 */
export const pendingOf = <M>(
  state: State<M>,
  topic: string
): ReadonlyArray<{ readonly producerName: string; readonly uuid: string; readonly entry: EntryId }> =>
  Array.from(HashMap.values(ofTopic(state, topic).pending))
    .filter(({ isCopy }) => !isCopy)
    .map((assembly) => ({
      producerName: assembly.producerName,
      uuid: assembly.uuid,
      entry: EntrySet.first(allEntriesOf(assembly))!
    }))

/**
 * The next state, and what to do: the outputs are independent of each other, in the order in which things happened. They may
 * be of other topics than the event, when memory is short.
 *
 * @category reducing
 * @since 0.1.0
 */
export const step =
  (config: Config) => <M>(state: State<M>, event: Event<M>): readonly [State<M>, ReadonlyArray<Output<M>>] => {
    const outputs: Array<Output<M>> = []
    const turn = new AssemblyStep(config, state, event._tag === "Chunk" ? event.source.topic : event.topic, outputs)
    switch (event._tag) {
      case "Chunk": {
        turn.chunk(event)
        return [Budget.fit(config, turn.end(), event.now, outputs), outputs]
      }
      case "Sweep": {
        turn.sweep(event.now)
        break
      }
      case "Epoch": {
        turn.epoch()
        break
      }
      case "Stalled": {
        turn.stalled(event.before)
        break
      }
      case "Taken": {
        turn.taken(keyOf(event.producerName, event.uuid), event)
        break
      }
      case "Acknowledged": {
        turn.acknowledged(keyOf(event.producerName, event.uuid))
        break
      }
    }
    return [turn.end(), outputs]
  }

/**
 * Assembles chunked messages with a pure reducer: `step(config)(state, event) -> [state, outputs]`.
 *
 * Time comes in with the events, and all side effects go out as {@link Output}s for the caller to apply. States are
 * immutable and share their structure. Payloads are never copied, and a step costs about the same for any number of
 * chunks. The caller concatenates, decrypts, decompresses and decodes, and drops entries of earlier epochs.
 *
 * **Permits.** The flow permit of each {@link Chunk} is given back exactly once, normally at once as {@link Permits}.
 * The permit of a message's final chunk goes with {@link Deliver}, and that of a streamed chunk with {@link Flow}.
 *
 * **Entries.** Each entry is held until it leaves in exactly one output: {@link Deliver}, {@link FlowEnd},
 * {@link Incomplete}, {@link AckStale} or {@link AskAgain}. An {@link Epoch} event drops the held entries, which the
 * broker then redelivers.
 *
 * **Duplicates.** A redelivery of a held entry changes nothing. The same chunk in another entry is a *copy*, which a
 * producer wrote when it resent the message. The later copy counts. The earlier one is *stale*, and is acknowledged
 * with the message so that no hole stays in the backlog. A later copy of chunk 0 restarts the message, and makes all
 * held chunks stale.
 *
 * **Streaming.** With `streaming`, an uncompressed and unencrypted message is emitted chunk by chunk as {@link Flow}.
 * It ends with {@link FlowEnd} or {@link FlowLost}, and its entries are settled together.
 *
 * **Parking.** If the caller can read entries again (`Chunk.isStored`), a message beyond the pending limits drops its bytes and keeps its ids. It
 * completes in its order, and its output has `parkedSizes` instead of payloads.
 *
 * **Late chunks.** Copies of a completed message are acknowledged together, at their last chunk or when they expire.
 * Late chunks of a given-up message get the same policy as the message, until a chunk 0 restarts it. `"redeliver"` and
 * `"ack"` apply at once. For the other policies the late chunks are collected until they expire, so the caller gets
 * them in one piece. At most `maxPendingChunkedMessages` such groups are kept.
 */
import * as HashMap from "effect/HashMap"
import { type EntryId, further, lastOf } from "../MessageId.ts"
import * as EntrySet from "../MessageId/entrySet.ts"
import { encodeMetadata } from "../Protocol/frame.ts"
import { type MessageMetadata, type MessageMetadataInput, pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import { arrive, taken } from "./internal/arrivals.ts"
import { isOpen } from "./internal/assemblyState.ts"
import { AssemblyStep } from "./internal/assemblyStep.ts"
import { acknowledged } from "./internal/copies.ts"
import { allEntriesOf, assembliesOf, keyOf, ofTopic, type State } from "./internal/partialMessage.ts"
import { fit, giveUpSurplus } from "./internal/room.ts"
import { cut, epoch, judged, stalled, sweep } from "./internal/setbacks.ts"
import type { Chunk, Config, Event, Output } from "./model.ts"
import { originOf } from "./origin.ts"

export type { State } from "./internal/partialMessage.ts"
export type {
  Acknowledged,
  AckStale,
  AskAgain,
  Chunk,
  Config,
  Cut,
  Deliver,
  Emit,
  Epoch,
  Event,
  Flow,
  FlowEnd,
  FlowLost,
  Incomplete,
  IncompleteReason,
  OnIncomplete,
  Output,
  Parts,
  Permits,
  Stalled,
  Sweep,
  Taken,
  Verdict
} from "./model.ts"

/**
 * The configuration of a consumer with default options. Up to 10 messages and 64 MiB may be under assembly, and a message may wait 60
 * seconds for its next chunk, with no limit on its total time. A message may have 65,536 chunks and 1 GiB, and 1,000
 * past messages are remembered. A message beyond the pending limits, or one that has expired, is parked or redelivered.
 *
 * @category constants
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
  telemetry: false,
  waitsForRoom: true,
  keepsExpired: true
}

/**
 * Whether an entry is a chunk. An entry that declares itself chunk 0 of 1 is an ordinary message.
 *
 * @category guards
 */
export const isChunk = (header: MessageMetadata | MessageMetadataInput): boolean => (header.numChunksFromMsg ?? 0) > 1

/** The bytes that encryption adds to each chunk: the tag of AES-GCM, the only cipher that Pulsar clients use. */
const encryptionTagBytes = 16

const isPlain = (header: MessageMetadata): boolean => header.compression === 0 && header.encryptionKeys.length === 0

/**
 * Whether `uncompressed_size` is plausible for an uncompressed, unencrypted chunk. It must be the message's total size,
 * or absent, or the chunk's own size (as the Elixir client before 3.0 writes it).
 */
const agrees = (header: MessageMetadata, chunkSize: number): boolean =>
  !isPlain(header) || [0, chunkSize, header.totalChunkMsgSize].includes(header.uncompressedSize)

const isDecoded = (header: MessageMetadata | MessageMetadataInput): header is MessageMetadata =>
  typeof header.publishTime === "object" && header.encryptionKeys != null && header.numMessagesInBatch != null

/** The splitter leaves the producer name on only the last chunk, and the reducer needs the same one on all. */
const asReceived = (header: MessageMetadataInput): MessageMetadata =>
  pulsar.proto.MessageMetadata.decode(
    encodeMetadata({ ...header, producerName: originOf(header.uuid ?? "")?.name ?? "" })
  )

/**
 * Builds the {@link Chunk} event of an entry that passes {@link isChunk}. A chunk without a uuid or chunk id, or with
 * conflicting sizes, is marked so that the reducer rejects it as invalid.
 *
 * `header` is a received entry's metadata, or the result of `Splitter.chunkMetadata`. For the latter the producer name comes from the
 * uuid. It is empty unless `Splitter.uuid` has made that, with a UUID as the instance.
 *
 * @category events
 */
export const chunk = <M>(
  header: MessageMetadata | MessageMetadataInput,
  rest: Pick<Chunk<M>, "source" | "entry" | "payload" | "heldBytes" | "metadata" | "redeliveryCount" | "now">
): Chunk<M> =>
  !isDecoded(header) ? chunk(asReceived(header), rest) : ({
    _tag: "Chunk",
    source: rest.source,
    producerName: header.producerName,
    uuid: header.uuid,
    chunkId: Object.hasOwn(header, "chunkId") && agrees(header, rest.payload.length) ? header.chunkId : -1,
    numChunks: header.numChunksFromMsg,
    // Add the authentication tag of each encrypted chunk, which `total_chunk_msg_size` doesn't include.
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
 * The reducer's initial state, which holds no chunks.
 *
 * @category constructors
 */
export const initial: State<never> = {
  topics: HashMap.empty(),
  bytes: 0,
  reservedBytes: 0,
  parkedBytes: 0,
  idBytes: 0,
  turn: 0
}

/**
 * Counts a topic's messages under assembly. Late chunks of completed or given-up messages don't count.
 *
 * @category getters
 */
export const pendingMessages = <M>(state: State<M>, topic: string): number => {
  let count = 0
  for (const assembly of assembliesOf(ofTopic(state, topic))) if (isOpen(assembly)) count++
  return count
}

/**
 * Whether the reducer holds no chunk of a topic, apart from duplicates of completed messages.
 *
 * @internal
 */
export const isIdle = <M>(state: State<M>, topic: string): boolean => {
  for (const assembly of assembliesOf(ofTopic(state, topic))) if (assembly.state !== "copies") return false
  return true
}

/**
 * The bytes held by messages under assembly.
 *
 * @category getters
 */
export const pendingBytes = <M>(state: State<M>): number => state.bytes

/**
 * The id of the furthest entry on the topic among the chunks that the reducer holds. Undefined if it holds none.
 *
 * @internal
 */
export const furthest = <M>(state: State<M>, topic: string): EntryId | undefined => {
  let last: EntryId | undefined
  for (const assembly of assembliesOf(ofTopic(state, topic))) {
    const entries = EntrySet.toArray(allEntriesOf(assembly))
    if (entries.length > 0) last = further(last, lastOf(entries))
  }
  return last
}

/**
 * Removes a topic from the state. Its held chunks stay unacknowledged, so the broker redelivers them.
 *
 * @internal
 */
export const without = (topic: string) => <M>(state: State<M>): State<M> => {
  const emptied = new AssemblyStep(defaultConfig, state, topic, [])
  for (const { key } of emptied.byProgress()) emptied.drop(key)
  return { ...emptied.end(), topics: HashMap.remove(state.topics, topic) }
}

/**
 * Lists a topic's messages under assembly, each with the id of its earliest received entry.
 *
 * @internal
 */
export const pendingOf = <M>(
  state: State<M>,
  topic: string
): ReadonlyArray<{ readonly producerName: string; readonly uuid: string; readonly entry: EntryId }> =>
  Array.from(assembliesOf(ofTopic(state, topic)))
    .filter((assembly) => assembly.state !== "copies")
    .map((assembly) => ({
      producerName: assembly.producerName,
      uuid: assembly.uuid,
      entry: EntrySet.first(allEntriesOf(assembly))!
    }))

/**
 * Applies an event to the reducer's state, and returns the next state and the outputs for the caller to carry out. The
 * outputs come in the order in which they arose, and none depends on another. They may concern other topics than the
 * event's, because a chunk can evict any topic's messages to stay within `maxPendingChunkBytes`.
 *
 * @category reducing
 */
export const step =
  (config: Config) =>
  <M>(
    state: State<M>,
    event: Event<M>
  ): readonly [State<M>, ReadonlyArray<Output<M>>] => {
    const outputs: Array<Output<M>> = []
    const turn = new AssemblyStep(config, state, event._tag === "Chunk" ? event.source.topic : event.topic, outputs)
    switch (event._tag) {
      case "Chunk": {
        arrive(turn, event)
        return [fit(config, turn.end(), event.source.topic, event.now, outputs), outputs]
      }
      case "Sweep": {
        sweep(turn, event)
        if (HashMap.isEmpty(turn.parked)) break
        giveUpSurplus(turn, event.now)
        return [fit(config, turn.end(), event.topic, event.now, outputs), outputs]
      }
      case "Verdict": {
        judged(turn, event)
        break
      }
      case "Epoch": {
        epoch(turn, event.sparesExpired === true)
        break
      }
      case "Stalled": {
        stalled(turn, event.before, event.uuids)
        break
      }
      case "Taken": {
        taken(turn, keyOf(event.producerName, event.uuid), event)
        break
      }
      case "Cut": {
        cut(turn, keyOf(event.producerName, event.uuid))
        break
      }
      case "Acknowledged": {
        acknowledged(turn, keyOf(event.producerName, event.uuid))
        break
      }
    }
    return [turn.end(), outputs]
  }

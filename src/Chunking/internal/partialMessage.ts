/**
 * The immutable records of the reducer's state: a message under assembly, and what is remembered of a completed or
 * given-up one. `arrivals.ts`, `copies.ts`, `setbacks.ts` and `room.ts` make the decisions.
 */
import * as HashMap from "effect/HashMap"
import * as Option from "effect/Option"
import type { EntryId } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import type { ConsumerSource } from "../chunkTelemetry.ts"
import type { Chunk, Config, IncompleteReason, Parts } from "../model.ts"
import { type AssemblyState, isOpen, isParked } from "./assemblyState.ts"
import * as Memory from "./lruMap.ts"
import * as Slots from "./slots.ts"

/** A received chunk. If its message is parked, `parkedSize` stands for its payload. */
export type Slot<M> = Chunk<M> & { readonly parkedSize?: number }

/** A message under assembly. */
export interface Assembly<out M> {
  readonly key: string
  readonly state: AssemblyState
  readonly isStored: boolean
  readonly source: ConsumerSource
  readonly producerName: string
  readonly uuid: string
  readonly numChunks: number
  readonly totalSize: number
  readonly slots: Slots.Slots<Slot<M>>
  readonly stale: EntrySet.EntrySet
  /**
   * The total payload size of the received chunks, including streamed chunks that were already read and freed. Only
   * `withChunk` and `withoutBytes` change this sum and `heldBytes`.
   */
  readonly payloadBytes: number
  /** For a parked message, the bytes that it would hold. */
  readonly heldBytes: number
  /** An estimate of the memory that the chunks' ids and metadata take. */
  readonly idBytes: number
  readonly firstArrival: number
  readonly lastProgress: number
  /**
   * When this message began (`begun`) and last made progress (`turn`), as values of the counter `State.turn`. They
   * decide which message is evicted first.
   */
  readonly begun: number
  readonly turn: number
  /**
   * The entries that had already arrived before the broker stalled and the consumer requested them again. Their
   * redelivery doesn't restart the message's expiry time.
   */
  readonly seen: EntrySet.EntrySet
  /** For a streamed message: its stream id, and how many chunks were emitted and read. */
  readonly flow: { readonly id: number; readonly out: number; readonly taken: number } | undefined
}

/**
 * What is remembered of a completed or given-up message. It can be both, if a redelivery of the completed message was
 * given up. `finished.known` holds the entry ids of the completed message.
 */
export interface Past {
  readonly finished:
    | {
      readonly known: EntrySet.EntrySet
      readonly totalSize: number
      /**
       * The publish times of the first and the last chunk. They differ for clients that read the clock for each chunk.
       */
      readonly published: readonly [first: number, last: number]
      /** The checksum of each chunk. Empty if the entries have no checksums. */
      readonly checksums: ReadonlyArray<number>
      /**
       * Set once another message with the same uuid, size and publish time (a *twin*) has arrived. It holds the entry
       * id of each chunk 0 seen since, because only these positions show where one twin ends and the next begins.
       */
      readonly twinHeads: EntrySet.EntrySet | undefined
      readonly acknowledged: boolean
    }
    | undefined
  readonly givenUp: IncompleteReason | undefined
  /** The first chunk of a message that was kept after its expiry. When that entry is redelivered, the message is `expired` at once. */
  readonly expiredHead?: EntryId | undefined
  /**
   * Set when the message's chunks were dropped and requested again because the broker stalled. It keeps their arrival
   * times, so that the redelivery doesn't restart the message's expiry time.
   */
  readonly asked?:
    | { readonly seen: EntrySet.EntrySet; readonly firstArrival: number; readonly lastProgress: number }
    | undefined
}

/**
 * The immutable state of chunk assembly. Treat it as opaque, and read it with getters such as `pendingMessages` and
 * `pendingBytes`.
 *
 * @category models
 */
export interface State<out M> {
  /** The state of each topic, by its full name. */
  readonly topics: HashMap.HashMap<string, OfTopic<M>>
  /** The memory that all messages under assembly hold, in bytes. Read it with `pendingBytes`. */
  readonly bytes: number
  /** The memory that those messages will hold when they are complete. */
  readonly reservedBytes: number
  /** The memory that the parked messages would hold. */
  readonly parkedBytes: number
  /** The memory that the ids of the parked messages take. */
  readonly idBytes: number
  /**
   * A counter that grows whenever a message makes progress. Each message records it, which gives the order of eviction.
   */
  readonly turn: number
}

/**
 * The reducer's state for one topic.
 *
 * @category models
 */
export interface OfTopic<out M> {
  /** The messages under assembly, by producer name and uuid. */
  readonly pending: HashMap.HashMap<string, Assembly<M>>
  /** The messages of which only the ids are kept. They are not in `pending`. */
  readonly parked: HashMap.HashMap<string, Assembly<M>>
  /** The recent messages that were completed or given up. They are remembered to recognize chunks that arrive late. */
  readonly past: Memory.Memory<Past>
}

const nothing: OfTopic<never> = { pending: HashMap.empty(), parked: HashMap.empty(), past: Memory.empty() }

/** The state of one topic, or an empty state. */
export const ofTopic = <M>(state: State<M>, topic: string): OfTopic<M> =>
  Option.getOrElse(HashMap.get(state.topics, topic), () => nothing)

export const find = <M>({ parked, pending }: OfTopic<M>, key: string): Assembly<M> | undefined =>
  Option.getOrUndefined(HashMap.get(pending, key)) ??
    (HashMap.isEmpty(parked) ? undefined : Option.getOrUndefined(HashMap.get(parked, key)))

export function* assembliesOf<M>({ parked, pending }: OfTopic<M>): Generator<Assembly<M>> {
  yield* HashMap.values(pending)
  yield* HashMap.values(parked)
}

/**
 * Sorts messages in the order of eviction. Chunks that arrived after their message was given up or completed come
 * first, then pending messages. Within each kind, the longest time without progress comes first.
 */
export const byProgress = <M>(pending: Iterable<Assembly<M>>): Array<Assembly<M>> =>
  Array.from(pending).sort((a, b) => isOpen(a) === isOpen(b) ? a.turn - b.turn : isOpen(a) ? 1 : -1)

/** The key of a message within its topic. The length prefix keeps producer names from colliding with uuids. */
export const keyOf = (producerName: string, uuid: string): string => `${producerName.length}\n${producerName}${uuid}`

/**
 * Whether a chunk's metadata is plausible, such as a chunk id below the chunk count. Check this before using its
 * numbers as an index or a size.
 */
export const isSound = (config: Config, chunk: Chunk<unknown>): boolean =>
  chunk.uuid !== "" &&
  chunk.batchSize <= 1 &&
  chunk.numChunks > 1 &&
  chunk.numChunks <= config.maxChunks &&
  chunk.chunkId >= 0 &&
  chunk.chunkId < chunk.numChunks &&
  chunk.payload.length <= chunk.totalSize

/**
 * Creates an empty assembly for this chunk's message. If the message is redelivered after a broker stall, `asked`
 * supplies its original arrival times.
 */
export const open = <M>(
  config: Config,
  key: string,
  chunk: Chunk<M>,
  turn: number,
  asked?: Past["asked"]
): Assembly<M> => ({
  key,
  state: config.streaming && chunk.isPlain && chunk.isStored === true ? "parked" : "assembling",
  isStored: chunk.isStored === true,
  source: chunk.source,
  producerName: chunk.producerName,
  uuid: chunk.uuid,
  numChunks: chunk.numChunks,
  totalSize: chunk.totalSize,
  slots: Slots.make(chunk.numChunks),
  stale: EntrySet.empty,
  payloadBytes: 0,
  heldBytes: 0,
  idBytes: 0,
  firstArrival: asked?.firstArrival ?? chunk.now,
  lastProgress: asked?.lastProgress ?? chunk.now,
  begun: turn,
  turn,
  seen: asked?.seen ?? EntrySet.empty,
  flow: config.streaming && chunk.isPlain ? { id: turn, out: 0, taken: 0 } : undefined
})

const noBytes = new Uint8Array(0)
/** The heap that the objects of one chunk take, beside the texts in its metadata. */
const slotBytes = 600

const sizeOf = ({ parkedSize, payload }: Slot<unknown>): number => parkedSize ?? payload.length

const parkedSlot = <M>(slot: Slot<M>): Slot<M> => ({ ...slot, payload: noBytes, parkedSize: sizeOf(slot) })

/** Drops a message's payloads. */
export const parkedAs = <M>(state: "parked" | "expired", assembly: Assembly<M>): Assembly<M> => {
  let { slots } = assembly
  if (!isParked(assembly)) Slots.forEach(slots, (slot, index) => slots = Slots.set(slots, index, parkedSlot(slot)))
  return { ...assembly, state, slots, flow: undefined }
}

/**
 * Adds a chunk to its message. If it replaces another copy of the same chunk, that copy's entry id moves to `stale`.
 */
export const withChunk = <M>(assembly: Assembly<M>, chunk: Chunk<M>, turn: number): Assembly<M> => {
  const replaced = Slots.get(assembly.slots, chunk.chunkId)
  return {
    key: assembly.key,
    state: assembly.state,
    isStored: assembly.isStored,
    source: assembly.source,
    producerName: assembly.producerName,
    uuid: assembly.uuid,
    numChunks: assembly.numChunks,
    totalSize: assembly.totalSize,
    slots: Slots.set(assembly.slots, chunk.chunkId, isParked(assembly) ? parkedSlot(chunk) : chunk),
    stale: replaced === undefined ? assembly.stale : EntrySet.add(assembly.stale, replaced.entry),
    payloadBytes: assembly.payloadBytes + chunk.payload.length - (replaced === undefined ? 0 : sizeOf(replaced)),
    heldBytes: assembly.heldBytes + chunk.heldBytes - (replaced?.heldBytes ?? 0),
    idBytes: assembly.idBytes + slotBytes + Math.max(0, chunk.heldBytes - chunk.payload.length),
    firstArrival: assembly.firstArrival,
    lastProgress: EntrySet.has(assembly.seen, chunk.entry) ? assembly.lastProgress : chunk.now,
    begun: assembly.begun,
    turn,
    seen: assembly.seen,
    flow: assembly.flow
  }
}

/** Frees the payload of a streamed chunk that the application has read. */
export const withoutBytes = <M>(assembly: Assembly<M>, chunk: Chunk<M>): Assembly<M> => ({
  ...assembly,
  slots: Slots.set(assembly.slots, chunk.chunkId, { ...chunk, payload: noBytes, heldBytes: 0 }),
  heldBytes: assembly.heldBytes - chunk.heldBytes
})

/** Whether the application has begun to read the streamed message. */
export const isRead = (assembly: Assembly<unknown>): boolean => (assembly.flow?.taken ?? 0) > 0

/**
 * Whether a streamed message waits for the application to read its chunks. A parked one does not, or unfinished messages in a queue would
 * expire only one after the other.
 */
export const awaitsReading = (assembly: Assembly<unknown>): boolean =>
  assembly.flow !== undefined && assembly.flow.taken < assembly.flow.out && !isParked(assembly)

/** Whether telemetry has reported the message as discarded, because it has lost its bytes at the pending limits. */
export const isDiscarded = ({ flow, state }: Assembly<unknown>): boolean => state === "parked" && flow === undefined

/** Whether a message lacks only its last chunks, as while its producer is still writing. */
export const isHead = (assembly: Assembly<unknown>): boolean =>
  collect(assembly, ({ chunkId }) => chunkId).at(-1) === assembly.slots.count - 1

/** Maps the held chunks, in the order of their ids. */
export const collect = <M, A>(assembly: Assembly<M>, f: (chunk: Slot<M>) => A): Array<A> => {
  const all: Array<A> = []
  Slots.forEach(assembly.slots, (chunk) => all.push(f(chunk)))
  return all
}

const entriesOf = <M>(assembly: Assembly<M>): Array<EntryId> => collect(assembly, (chunk) => chunk.entry)

/** The entry ids of all received chunks of a message, including duplicates that were replaced. */
export const allEntriesOf = <M>(assembly: Assembly<M>): EntrySet.EntrySet =>
  EntrySet.addAll(assembly.stale, entriesOf(assembly))

/**
 * The redelivery count of a whole message is that of its last chunk. The restart of a stalled message raises only the others, and must
 * not bring it closer to a dead letter. An incomplete message has the highest count of its chunks.
 */
export const redeliveriesOf = <M>(assembly: Assembly<M>): number =>
  assembly.slots.count === assembly.numChunks
    ? Slots.get(assembly.slots, assembly.numChunks - 1)!.redeliveryCount
    : highestCountOf(assembly)

const highestCountOf = (assembly: Assembly<unknown>): number =>
  collect(assembly, (chunk) => chunk.redeliveryCount).reduce((a, b) => Math.max(a, b), 0)

export const ageOf = <M>(assembly: Assembly<M>, now: number): number => Math.max(0, now - assembly.firstArrival)

export const partsOf = <M>(assembly: Assembly<M>, now: number): Parts<M> => ({
  source: assembly.source,
  producerName: assembly.producerName,
  uuid: assembly.uuid,
  numChunks: assembly.numChunks,
  totalSize: assembly.totalSize,
  payloads: collect(assembly, (chunk) => chunk.payload),
  ...(isParked(assembly) ? { parkedSizes: collect(assembly, sizeOf) } : undefined),
  entries: entriesOf(assembly),
  metadata: collect(assembly, (chunk) => chunk.metadata),
  stale: EntrySet.toArray(assembly.stale),
  heldBytes: assembly.heldBytes,
  redeliveryCount: redeliveriesOf(assembly),
  highestRedeliveryCount: highestCountOf(assembly),
  firstArrival: assembly.firstArrival,
  age: ageOf(assembly, now)
})

/**
 * One message under assembly, and the memory of one that is over: immutable records and the few functions that make the
 * next from the last. What becomes of them is decided in `assemblyStep.ts`.
 */
import * as HashMap from "effect/HashMap"
import * as Option from "effect/Option"
import type { EntryId } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import type { ConsumerSource } from "../chunkTelemetry.ts"
import type { Chunk, Config, IncompleteReason, OfTopic, Parts, State } from "../reducer.ts"
import * as Memory from "./lruMap.ts"
import * as Slots from "./slots.ts"

/** A message under assembly. */
export interface Assembly<out M> {
  readonly key: string
  readonly source: ConsumerSource
  readonly producerName: string
  readonly uuid: string
  readonly numChunks: number
  readonly totalSize: number
  readonly slots: Slots.Slots<Chunk<M>>
  readonly stale: EntrySet.EntrySet
  /** Sums over `slots`; `withChunk` and `withoutBytes` alone change them. What was taken stays in `payloadBytes`. */
  readonly payloadBytes: number
  readonly heldBytes: number
  readonly firstArrival: number
  readonly lastProgress: number
  /** When it was begun and when it last made progress, on a count of all messages' progress: no two are the same. */
  readonly begun: number
  readonly turn: number
  /** Entries that were held before they were asked for again: their coming back is no progress. */
  readonly seen: EntrySet.EntrySet
  /** What came of it before was given up already: it takes nobody's place, and is the first to go. */
  readonly isTail: boolean
  /** Copies of a message that is finished: their entries, as `stale`, and nothing of their bytes. */
  readonly isCopy: boolean
  /** With streaming: how many chunks were handed out, and taken. */
  readonly flow: { readonly id: number; readonly out: number; readonly taken: number } | undefined
}

/**
 * What is remembered of a message that is over. It can have been finished *and* given up: when it was redelivered after it
 * was whole, and did not become whole again. `known` are all entries that it left with.
 */
export interface Past {
  readonly finished:
    | {
      readonly known: EntrySet.EntrySet
      readonly totalSize: number
      /** When its first and its last chunk were published: mostly the same, but there are clients that look at the clock for each. */
      readonly published: readonly [first: number, last: number]
      /** Of each chunk; none when the entries have none. */
      readonly checksums: ReadonlyArray<number>
      /**
       * Set once a *twin* has come: another message with the same uuid, size and publish time. These entries are the first
       * chunks seen since, and only they tell where one message ends.
       */
      readonly twinHeads: EntrySet.EntrySet | undefined
      readonly acknowledged: boolean
    }
    | undefined
  readonly givenUp: IncompleteReason | undefined
  /** Asked for again because the broker had stalled; how long it waits counts on. */
  readonly asked?:
    | { readonly seen: EntrySet.EntrySet; readonly firstArrival: number; readonly lastProgress: number }
    | undefined
}

const nothing: OfTopic<never> = { pending: HashMap.empty(), past: Memory.empty() }

/** What is held of a topic. */
export const ofTopic = <M>(state: State<M>, topic: string): OfTopic<M> =>
  Option.getOrElse(HashMap.get(state.topics, topic), () => nothing)

/** Tails, then the messages that are pending; of each the one without progress for longest first. */
export const byProgress = <M>(pending: Iterable<Assembly<M>>): Array<Assembly<M>> =>
  Array.from(pending).sort((a, b) => a.isTail === b.isTail ? a.turn - b.turn : a.isTail ? -1 : 1)

/** A message among those of its topic. The producer's name could contain anything, hence its length. */
export const keyOf = (producerName: string, uuid: string): string => `${producerName.length}\n${producerName}${uuid}`

/** What a header must satisfy on its own, before anything is looked up or allocated for it. */
export const isSound = (config: Config, chunk: Chunk<unknown>): boolean =>
  chunk.uuid !== "" &&
  chunk.batchSize <= 1 &&
  chunk.numChunks > 1 &&
  chunk.numChunks <= config.maxChunks &&
  chunk.chunkId >= 0 &&
  chunk.chunkId < chunk.numChunks &&
  chunk.payload.length <= chunk.totalSize

/** An assembly for this chunk's message, with nothing in it. `asked`: it goes on where an earlier one left. */
export const open = <M>(
  config: Config,
  key: string,
  chunk: Chunk<M>,
  turn: number,
  asked?: Past["asked"]
): Assembly<M> => ({
  key,
  source: chunk.source,
  producerName: chunk.producerName,
  uuid: chunk.uuid,
  numChunks: chunk.numChunks,
  totalSize: chunk.totalSize,
  slots: Slots.make(chunk.numChunks),
  stale: EntrySet.empty,
  payloadBytes: 0,
  heldBytes: 0,
  firstArrival: asked?.firstArrival ?? chunk.now,
  lastProgress: asked?.lastProgress ?? chunk.now,
  begun: turn,
  turn,
  seen: asked?.seen ?? EntrySet.empty,
  isTail: false,
  isCopy: false,
  flow: config.streaming && chunk.isPlain ? { id: turn, out: 0, taken: 0 } : undefined
})

/** Puts a chunk into its slot; the one that was there becomes stale. */
export const withChunk = <M>(assembly: Assembly<M>, chunk: Chunk<M>, turn: number): Assembly<M> => {
  const replaced = Slots.get(assembly.slots, chunk.chunkId)
  return {
    key: assembly.key,
    source: assembly.source,
    producerName: assembly.producerName,
    uuid: assembly.uuid,
    numChunks: assembly.numChunks,
    totalSize: assembly.totalSize,
    slots: Slots.set(assembly.slots, chunk.chunkId, chunk),
    stale: replaced === undefined ? assembly.stale : EntrySet.add(assembly.stale, replaced.entry),
    payloadBytes: assembly.payloadBytes + chunk.payload.length - (replaced?.payload.length ?? 0),
    heldBytes: assembly.heldBytes + chunk.heldBytes - (replaced?.heldBytes ?? 0),
    firstArrival: assembly.firstArrival,
    lastProgress: EntrySet.has(assembly.seen, chunk.entry) ? assembly.lastProgress : chunk.now,
    begun: assembly.begun,
    turn,
    seen: assembly.seen,
    isTail: assembly.isTail,
    isCopy: assembly.isCopy,
    flow: assembly.flow
  }
}

const noBytes = new Uint8Array(0)

/** A chunk's bytes are with the application. */
export const withoutBytes = <M>(assembly: Assembly<M>, chunk: Chunk<M>): Assembly<M> => ({
  ...assembly,
  slots: Slots.set(assembly.slots, chunk.chunkId, { ...chunk, payload: noBytes, heldBytes: 0 }),
  heldBytes: assembly.heldBytes - chunk.heldBytes
})

/** Whether the application has begun to read it. */
export const isRead = (assembly: Assembly<unknown>): boolean => (assembly.flow?.taken ?? 0) > 0

/** Whether it is up to the application to go on: chunks were handed out that it has not taken. */
export const isUntaken = ({ flow }: Assembly<unknown>): boolean => flow !== undefined && flow.taken < flow.out

/** One value of each chunk that is held, in the order of their ids. */
export const collect = <M, A>(assembly: Assembly<M>, f: (chunk: Chunk<M>) => A): Array<A> => {
  const all: Array<A> = []
  Slots.forEach(assembly.slots, (chunk) => all.push(f(chunk)))
  return all
}

export const entriesOf = <M>(assembly: Assembly<M>): Array<EntryId> => collect(assembly, (chunk) => chunk.entry)

/** All entries that a message is responsible for. */
export const allEntriesOf = <M>(assembly: Assembly<M>): EntrySet.EntrySet =>
  EntrySet.addAll(assembly.stale, entriesOf(assembly))

/** How often it was delivered before, as far as the broker counts: the highest count over its chunks. */
export const redeliveriesOf = <M>(assembly: Assembly<M>): number =>
  collect(assembly, (chunk) => chunk.redeliveryCount).reduce((a, b) => Math.max(a, b), 0)

export const ageOf = <M>(assembly: Assembly<M>, now: number): number => Math.max(0, now - assembly.firstArrival)

export const partsOf = <M>(assembly: Assembly<M>, now: number): Parts<M> => ({
  source: assembly.source,
  producerName: assembly.producerName,
  uuid: assembly.uuid,
  numChunks: assembly.numChunks,
  totalSize: assembly.totalSize,
  payloads: collect(assembly, (chunk) => chunk.payload),
  entries: entriesOf(assembly),
  metadata: collect(assembly, (chunk) => chunk.metadata),
  stale: EntrySet.toArray(assembly.stale),
  heldBytes: assembly.heldBytes,
  redeliveryCount: redeliveriesOf(assembly),
  firstArrival: assembly.firstArrival,
  age: ageOf(assembly, now)
})

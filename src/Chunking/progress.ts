/** The progress of a topic's messages under assembly, for metrics, the inspector and the session. Pure. */
import * as HashMap from "effect/HashMap"
import type { EntryId } from "../MessageId.ts"
import * as EntrySet from "../MessageId/entrySet.ts"
import { type AssemblyState, isOpen, isParked } from "./internal/assemblyState.ts"
import { allEntriesOf, assembliesOf, type Assembly, collect, find, keyOf, ofTopic } from "./internal/partialMessage.ts"
import * as Slots from "./internal/slots.ts"
import type { Chunk, State } from "./reducer.ts"

const missingOf = ({ numChunks, slots }: Assembly<unknown>): ReadonlyArray<readonly [number, number]> => {
  const missing: Array<readonly [number, number]> = []
  let next = 0
  const reach = (index: number) => {
    if (index > next) missing.push([next, index - 1])
    next = index + 1
  }
  Slots.forEach(slots, (_, index) => reach(index))
  reach(numChunks)
  return missing
}

/** Describes a topic's messages under assembly, oldest first. Chunks of completed or given-up messages are left out. */
export const progressOf = (state: State<unknown>, topic: string, now: number) =>
  Array.from(assembliesOf(ofTopic(state, topic)))
    .filter(isOpen)
    .sort((a, b) => a.begun - b.begun)
    .map((assembly) => ({
      uuid: assembly.uuid,
      chunks: assembly.numChunks,
      receivedChunks: assembly.slots.count,
      missing: missingOf(assembly),
      size: assembly.totalSize,
      heldBytes: isParked(assembly) ? 0 : assembly.heldBytes,
      ageMillis: Math.max(0, now - assembly.firstArrival)
    }))

/** What tells a chunked message from the others of its topic. */
export interface MessageName {
  readonly producerName: string
  readonly uuid: string
}

export type MessageOnTopic = Pick<Chunk<unknown>, "producerName" | "source" | "uuid">

/** The chunks that a consumer holds of one message. */
export interface Held<M> extends MessageName {
  readonly state: AssemblyState
  /** In the order of their chunk ids. Empty in the state `copies`. */
  readonly chunks: ReadonlyArray<Chunk<M>>
  /** In the order of the topic, with duplicates. Never empty. */
  readonly entries: ReadonlyArray<EntryId>
  readonly lastProgress: number
}

export const heldOf = <M>(state: State<M>, topic: string): ReadonlyArray<Held<M>> =>
  Array.from(assembliesOf(ofTopic(state, topic)), (assembly) => ({
    producerName: assembly.producerName,
    uuid: assembly.uuid,
    state: assembly.state,
    chunks: collect(assembly, (chunk) => chunk),
    entries: EntrySet.toArray(allEntriesOf(assembly)),
    lastProgress: assembly.lastProgress
  })).filter(({ entries }) => entries.length > 0)

/** The state of this chunk's message. Undefined if the reducer doesn't hold it. */
export const stateOf = <M>(
  state: State<M>,
  { producerName, source, uuid }: MessageOnTopic
): AssemblyState | undefined => find(ofTopic(state, source.topic), keyOf(producerName, uuid))?.state

/** How many chunks the reducer has of this chunk's message. Undefined if the message is complete or given up. */
export const countOf = <M>(state: State<M>, { producerName, source, uuid }: Chunk<M>): number | undefined => {
  const assembly = find(ofTopic(state, source.topic), keyOf(producerName, uuid))
  return assembly !== undefined && isOpen(assembly) ? assembly.slots.count : undefined
}

/** The chunks, with their payloads, of each message that a step has parked. */
export const parkedBetween = <M>(before: State<M>, after: State<M>): ReadonlyArray<ReadonlyArray<Chunk<M>>> =>
  before.bytes === 0 || after.idBytes <= before.idBytes ? [] : Array.from(HashMap.values(before.topics))
    .flatMap(({ pending }) => HashMap.toValues(pending))
    .filter((assembly) => assembly.state !== "copies" && stateOf(after, assembly) === "parked")
    .map((assembly) => collect(assembly, (chunk) => chunk))

/** Whether a message waits for chunks, and has not expired. */
export const hasUnfinished = (state: State<unknown>, topic: string): boolean => {
  for (const one of assembliesOf(ofTopic(state, topic))) {
    if (one.state !== "copies" && one.state !== "expired") return true
  }
  return false
}

/** The reducer's decisions about chunks that look like those of a completed message: duplicates, and twins with the same uuid. */
import * as HashMap from "effect/HashMap"
import type { EntryId } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import type { Chunk } from "../model.ts"
import type { AssemblyStep } from "./assemblyStep.ts"
import { allEntriesOf, type Assembly, byProgress, collect, type Past } from "./partialMessage.ts"
import * as Slots from "./slots.ts"

/**
 * Whether a chunk belongs to this completed message. The uuid alone doesn't tell: many producers have no random part in
 * their uuids, and reuse them for *other* messages after a restart. So sizes and publish times are compared too.
 */
const belongsTo = (
  { known, published: [first, last], totalSize, twinHeads }: NonNullable<Past["finished"]>,
  chunk: Chunk<unknown>
): boolean =>
  twinHeads !== undefined
    ? EntrySet.has(known, chunk.entry)
    : chunk.totalSize === totalSize && chunk.publishTime >= first && chunk.publishTime <= last

/**
 * Whether a chunk belongs to a different message that only looks like this completed one: it has the same uuid, size
 * and publish time, but another checksum.
 */
const belongsToTwin = (finished: NonNullable<Past["finished"]>, chunk: Chunk<unknown>): boolean =>
  belongsTo(finished, chunk) && chunk.checksum !== undefined && finished.checksums.length === chunk.numChunks &&
  finished.checksums[chunk.chunkId] !== chunk.checksum

/**
 * Whether a chunk is a duplicate that a completed message no longer needs. That is so if the message is acknowledged,
 * or if the chunk comes after all the message's entries. Any earlier duplicate may still be needed to assemble the
 * message again when it is redelivered.
 */
const isUnneededCopy = (finished: NonNullable<Past["finished"]>, chunk: Chunk<unknown>): boolean =>
  belongsTo(finished, chunk) &&
  (finished.acknowledged
    ? !EntrySet.has(finished.known, chunk.entry)
    : EntrySet.isBehind(finished.known, chunk.entry))

/** When different messages share a uuid, the position of each one's first chunk is remembered, up to this many. */
const maxTwinHeads = 64

/**
 * Whether a chunk's position on the topic fits this message: in chunk order, and with no other message's first chunk in
 * between.
 */
export const fitsPosition = (assembly: Assembly<unknown>, chunk: Chunk<unknown>, heads: EntrySet.EntrySet): boolean => {
  const part = (chunk.chunkId > 0 ? Slots.get(assembly.slots, chunk.chunkId - 1) : undefined) ??
    collect(assembly, (part) => part)[0]
  return Math.sign(part.chunkId - chunk.chunkId) === Math.sign(EntrySet.compare(part.entry, chunk.entry)) &&
    EntrySet.upTo(heads, part.entry).size === EntrySet.upTo(heads, chunk.entry).size
}

/**
 * The map key for collecting the duplicate chunks of a completed message. It differs from the message's own key, which
 * is needed if the message is redelivered meanwhile.
 */
const copiesOf = (key: string): string => `${key}\n`

/** Collects a chunk if it is a needless duplicate of a completed message, and returns whether it is. */
export const takeIfCopy = <M>(step: AssemblyStep<M>, key: string, chunk: Chunk<M>): boolean => {
  noticeTwin(step, key, chunk)
  const past = step.held(key) === undefined ? step.recall(key) : undefined
  if (past?.finished === undefined || !isUnneededCopy(past.finished, chunk)) {
    reclaim(step, copiesOf(key), chunk.entry)
    return false
  }
  step.remember(key, past)
  collectCopies(step, copiesOf(key), chunk, EntrySet.fromEntries([chunk.entry]), chunk.chunkId === chunk.numChunks - 1)
  step.late(chunk)
  return true
}

/**
 * Detects a new message that has the same uuid, size and publish time as a completed one. If both begin with the same
 * bytes, the new message's first chunks were mistaken for duplicates and their payloads dropped. So this requests
 * their redelivery.
 */
const noticeTwin = <M>(step: AssemblyStep<M>, key: string, chunk: Chunk<M>): void => {
  const past = step.recall(key)
  if (past?.finished === undefined) return
  const { finished } = past
  if (finished.twinHeads === undefined && !belongsToTwin(finished, chunk)) return
  const copies = EntrySet.toArray(step.held(copiesOf(key))?.stale ?? EntrySet.empty)
  const heads = EntrySet.addAll(finished.twinHeads ?? EntrySet.empty, [
    ...copies.slice(0, 1),
    ...(chunk.chunkId === 0 ? [chunk.entry] : [])
  ])
  step.remember(key, { ...past, finished: { ...finished, twinHeads: EntrySet.atMost(heads, maxTwinHeads) } })
  step.drop(copiesOf(key))
  if (copies.length > 0) step.requestRedelivery(chunk.source, copies, "now", 0)
}

/**
 * Collects the duplicate chunks of a completed message, to acknowledge them together when the last one arrives or
 * they expire. Acknowledging only some can stall the broker of a Shared subscription. Duplicates are collected for at
 * most `maxPendingChunkedMessages` messages at once.
 */
const collectCopies = <M>(
  step: AssemblyStep<M>,
  key: string,
  chunk: Chunk<M>,
  entries: EntrySet.EntrySet,
  isEnd: boolean
): void => {
  const mayBeTwin = chunk.checksum !== undefined && (chunk.chunkId === 0 || step.held(key) !== undefined)
  const held = step.held(key) ?? { ...step.open(key, chunk), state: "copies" as const, flow: undefined }
  const isProgress = EntrySet.without(entries, held.seen).size > 0
  const copies = {
    ...held,
    stale: EntrySet.union(held.stale, entries),
    lastProgress: isProgress ? chunk.now : held.lastProgress,
    turn: ++step.turn
  }
  step.put(copies)
  if (isEnd || !(step.config.gathersCopies || mayBeTwin)) return step.acknowledge(copies)
  const { maxPendingChunkedMessages } = step.config
  const all = byProgress(HashMap.values(step.pending)).filter(({ state }) => state === "copies")
  if (maxPendingChunkedMessages > 0 && all.length > maxPendingChunkedMessages) step.acknowledge(all[0])
}

/**
 * Takes an entry off the list of duplicate chunks to acknowledge, because it is needed to assemble a redelivered
 * message.
 */
const reclaim = <M>(step: AssemblyStep<M>, key: string, entry: EntryId): void => {
  const copies = step.held(key)
  if (copies === undefined || !EntrySet.has(copies.stale, entry)) return
  const stale = EntrySet.without(copies.stale, EntrySet.fromEntries([entry]))
  if (stale.size === 0) step.drop(key)
  else step.put({ ...copies, stale })
}

/**
 * Records that a completed message is acknowledged. If a second delivery of it is being assembled, that is dropped.
 */
export const acknowledged = <M>(step: AssemblyStep<M>, key: string): void => {
  const past = step.recall(key)
  if (past?.finished === undefined) return
  const finished = { ...past.finished, acknowledged: true }
  step.remember(key, { ...past, finished })
  const assembly = step.held(key)
  if (assembly === undefined || !collect(assembly, (chunk) => belongsTo(finished, chunk)).every(Boolean)) return
  const entries = allEntriesOf(assembly)
  // If the held chunks are only redeliveries of the acknowledged entries, acknowledge them now. Otherwise they are
  // from a copy that the producer resent, and more of its chunks will follow.
  if (EntrySet.without(entries, finished.known).size === 0) {
    step.lost(assembly, "settled")
    step.acknowledge(assembly)
  } else if ((assembly.flow?.out ?? 0) > 0) {
    // The application is already receiving this duplicate message as a stream, and must acknowledge it itself.
    return
  } else {
    step.drop(key)
    const chunks = collect(assembly, (chunk) => chunk)
    const last = chunks[chunks.length - 1]
    collectCopies(step, copiesOf(key), last, entries, last.chunkId === assembly.numChunks - 1)
  }
  step.discarded(assembly, "late")
}

/**
 * The reducer's decisions about an arriving chunk: it begins, continues, restarts or completes a message.
 *
 * A function that returns a boolean says whether a `Deliver` or `Flow` output carries the chunk's flow permit.
 */
import * as EntrySet from "../../MessageId/entrySet.ts"
import type { Chunk } from "../model.ts"
import { isParked } from "./assemblyState.ts"
import type { AssemblyStep } from "./assemblyStep.ts"
import { fitsPosition, takeIfCopy } from "./copies.ts"
import {
  allEntriesOf,
  type Assembly,
  collect,
  isDiscarded,
  isSound,
  keyOf,
  parkedAs,
  partsOf,
  redeliveriesOf,
  withChunk,
  withoutBytes
} from "./partialMessage.ts"
import { makePlaceFor } from "./room.ts"
import { giveUp, park, settle } from "./setbacks.ts"
import * as Slots from "./slots.ts"

/** The number of flow permits that the broker used up by delivering this chunk. */
const permitsOf = (chunk: Chunk<unknown>): number => Math.max(1, chunk.batchSize)

export const arrive = <M>(step: AssemblyStep<M>, chunk: Chunk<M>): void => {
  if (!accept(step, chunk)) step.outputs.push({ _tag: "Permits", source: chunk.source, permits: permitsOf(chunk) })
}

const accept = <M>(step: AssemblyStep<M>, chunk: Chunk<M>): boolean => {
  const key = keyOf(chunk.producerName, chunk.uuid)
  if (takeIfCopy(step, key, chunk)) return false
  const assembly = step.held(key)
  if (assembly !== undefined) return next(step, assembly, chunk)
  const past = step.recall(key)
  if (past?.givenUp === undefined || chunk.chunkId === 0) {
    const empty = step.open(key, chunk, past?.asked)
    const hasExpired = empty.isStored && past?.expiredHead !== undefined &&
      EntrySet.equals(past.expiredHead, chunk.entry)
    return begin(step, hasExpired ? parkedAs("expired", empty) : empty, chunk)
  }
  // Only chunk 0 restarts a message that was given up. A later chunk could not complete it, and might evict another message.
  step.remember(key, past)
  if (settle(step, chunk, past.givenUp, [chunk.entry], chunk.redeliveryCount)) {
    step.late(chunk)
    return false
  }
  // The reducer's caller handles this incomplete message. Collect the late chunks, so that it gets them together.
  return begin(step, { ...step.open(key, chunk), state: "late" }, chunk)
}

/** Starts an assembly with the first chunk that arrives of a message. */
const begin = <M>(step: AssemblyStep<M>, empty: Assembly<M>, chunk: Chunk<M>): boolean => {
  const assembly = withChunk(empty, chunk, step.turn)
  const isRemnant = chunk.isCompactedRead === true && chunk.chunkId === chunk.numChunks - 1 && empty.state !== "late"
  if (!isSound(step.config, chunk)) giveUp(step, assembly, "invalid", chunk.now)
  else if (isRemnant) giveUp(step, assembly, "expired", chunk.now)
  else return enter(step, assembly, chunk)
  return false
}

/** Adds an assembly to those that `maxPendingChunkedMessages` counts. */
const enter = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): boolean => {
  if (isTooLarge(step, assembly)) return progress(step, assembly, chunk)
  if (chunk.lacksRoom === true && assembly.isStored && assembly.state === "assembling") {
    return progress(step, park(step, assembly, "memory_limit"), chunk)
  }
  return makePlaceFor(step, assembly, chunk.now) && progress(step, assembly, chunk)
}

/**
 * Whether a message exceeds `maxTotalSize`. Chunks that arrive after their message was given up or completed don't
 * count as too large, so that they still reach the `onIncomplete` handling. They do count once all chunks are there.
 */
const isTooLarge = <M>(step: AssemblyStep<M>, { numChunks, slots, state, totalSize }: Assembly<M>): boolean =>
  totalSize > step.config.maxTotalSize && (state !== "late" || slots.count === numChunks)

/** Adds a chunk to a message that is already under assembly. */
const next = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): boolean => {
  const sound = isSound(step.config, chunk)
  const held = sound ? Slots.get(assembly.slots, chunk.chunkId) : undefined
  const order = held === undefined ? 1 : EntrySet.compare(chunk.entry, held.entry)
  if (order === 0 || EntrySet.has(assembly.stale, chunk.entry)) return false
  if (!sound) return contradiction(step, assembly, chunk)
  const head = Slots.get(assembly.slots, 0)
  const isBeforeHead = head !== undefined && EntrySet.compare(chunk.entry, head.entry) < 0
  const twinHeads = step.recall(assembly.key)?.finished?.twinHeads
  if (twinHeads !== undefined && !fitsPosition(assembly, chunk, twinHeads)) return separateTwins(step, assembly, chunk)
  if (isBeforeHead && chunk.publishTime < head.publishTime) {
    // The chunk belongs to an earlier message with the same uuid. Only one message per uuid is assembled at a time,
    // so have the chunk redelivered later. An expired message may never leave, so it gives way instead.
    if (assembly.state === "expired") return separateTwins(step, assembly, chunk)
    step.requestRedelivery(chunk.source, [chunk.entry], "incomplete", chunk.redeliveryCount)
    step.late(chunk)
    return false
  }
  if (chunk.chunkId === 0 && order > 0) {
    // A message's chunk 0 is never published after its other chunks. So if the held chunks have an earlier publish
    // time than this chunk 0, they belong to an earlier message with the same uuid.
    const isOther = collect(assembly, (part) => part.publishTime < chunk.publishTime).some(Boolean)
    if (held !== undefined || isOther) return restart(step, assembly, chunk, isOther)
  }
  if (chunk.numChunks !== assembly.numChunks || chunk.totalSize !== assembly.totalSize) {
    // The chunks disagree on the message's size or chunk count. That is harmless if this chunk precedes the held
    // chunk 0 on the topic: the producer has since resent the message with another chunk size.
    return isBeforeHead ? stale(step, assembly, chunk) : contradiction(step, assembly, chunk)
  }
  // Of two copies of a chunk, use the later one on the topic, unless the application already got the other in a
  // stream.
  if (order < 0 || chunk.chunkId < (assembly.flow?.out ?? 0)) return stale(step, assembly, chunk)
  const filled = withChunk(assembly, chunk, ++step.turn)
  if (filled.payloadBytes > filled.totalSize) return contradiction(step, assembly, chunk)
  if (isDiscarded(assembly)) step.late(chunk)
  // Chunk 0 restarts a message that was given up, so the chunks collected since then count as a pending message
  // again.
  return assembly.state === "late" && chunk.chunkId === 0
    ? enter(step, { ...filled, state: "assembling" }, chunk)
    : progress(step, filled, chunk)
}

/**
 * Starts a new assembly for a chunk of another message that has the same uuid as the one under assembly. The chunks held so far are
 * redelivered, not acknowledged, because they may be the only copy of their message.
 */
const separateTwins = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): boolean => {
  step.drop(assembly.key)
  step.lost(assembly, "restarted")
  const held = EntrySet.toArray(allEntriesOf(assembly))
  step.requestRedelivery(chunk.source, held, "incomplete", redeliveriesOf(assembly))
  return begin(step, step.open(assembly.key, chunk), chunk)
}

/**
 * Restarts a message because a new chunk 0 has arrived. The chunks held so far are treated as duplicates, and
 * acknowledged with the message. But if they may belong to another unacknowledged message with the same uuid, their
 * redelivery is requested instead.
 */
const restart = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>, isOther: boolean): boolean => {
  step.discarded(assembly, "restarted")
  step.lost(assembly, "restarted")
  const { begun, firstArrival, key } = assembly
  const held = allEntriesOf(assembly)
  const past = step.recall(key)
  const isWanted = isOther && past !== undefined &&
    (past.finished?.acknowledged === false || past.givenUp !== undefined || past.asked !== undefined)
  if (isWanted) step.requestRedelivery(chunk.source, EntrySet.toArray(held), "incomplete", redeliveriesOf(assembly))
  const empty = { ...step.open(key, chunk), begun, stale: isWanted ? EntrySet.empty : held, firstArrival }
  return progress(step, withChunk(empty, chunk, step.turn), chunk)
}

const stale = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): false => {
  keep(step, { ...assembly, stale: EntrySet.add(assembly.stale, chunk.entry) }, chunk)
  return false
}

const contradiction = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): false => {
  giveUp(step, { ...assembly, stale: EntrySet.add(assembly.stale, chunk.entry) }, "invalid", chunk.now)
  return false
}

const progress = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): boolean => {
  if (isTooLarge(step, assembly)) {
    giveUp(step, assembly, "memory_limit", chunk.now)
    return false
  }
  step.received(chunk)
  if (assembly.slots.count < assembly.numChunks) return keep(step, assembly, chunk)
  // All chunk ids are there, but the chunks may come from two sends of the message with different chunk sizes. Then
  // their sizes don't add up to the total.
  if (assembly.payloadBytes !== assembly.totalSize) {
    giveUp(step, assembly, "invalid", chunk.now)
    return false
  }
  // An expired message has lost its stream, and gets a new one now that no handler will wait for it.
  const isStreamedAnew = assembly.state === "expired" && step.config.streaming && chunk.isPlain
  return complete(step, isStreamedAnew ? { ...assembly, flow: { id: ++step.turn, out: 0, taken: 0 } } : assembly, chunk)
}

const complete = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): boolean => {
  const isOut = storeAndStream(step, assembly, chunk)
  step.drop(assembly.key)
  const times = collect(assembly, (part) => part.publishTime)
  const finished = {
    known: allEntriesOf(assembly),
    totalSize: assembly.totalSize,
    published: [times.reduce((a, b) => Math.min(a, b)), times.reduce((a, b) => Math.max(a, b))] as const,
    checksums: collect(assembly, (part) => part.checksum).filter((checksum) => checksum !== undefined),
    twinHeads: step.recall(assembly.key)?.finished?.twinHeads,
    acknowledged: false
  }
  // Another message with this uuid stays expired.
  const head = step.recall(assembly.key)?.expiredHead
  const expiredHead = head === undefined || EntrySet.has(finished.known, head) ? undefined : head
  step.remember(assembly.key, { finished, givenUp: undefined, expiredHead })
  const parts = partsOf(assembly, chunk.now)
  if (assembly.flow !== undefined) {
    step.outputs.push({ _tag: "FlowEnd", ...parts, payloads: [], flow: assembly.flow.id })
    return isOut
  }
  step.outputs.push({ _tag: "Deliver", ...parts, permits: permitsOf(chunk) })
  return true
}

/**
 * Keeps a message pending, or gives it up if more than `maxChunks` duplicate chunks of it have arrived. That limits
 * the memory for their entry ids.
 */
const keep = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): boolean => {
  if (assembly.stale.size <= step.config.maxChunks) return storeAndStream(step, assembly, chunk)
  giveUp(step, assembly, "invalid", chunk.now)
  return false
}

/**
 * Stores a pending message. If the message is streamed, also emits the chunks that are next in order. Returns true if
 * `chunk` is among them, so that its `Flow` output carries its flow permit.
 */
const storeAndStream = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, chunk: Chunk<M>): boolean => {
  const { firstArrival, flow, numChunks, slots } = assembly
  if (flow === undefined) {
    step.put(assembly)
    return false
  }
  let { out } = flow
  for (; out < numChunks; out++) {
    const next = Slots.get(slots, out)
    if (next === undefined) break
    const isNew = next.entry === chunk.entry
    step.outputs.push({
      _tag: "Flow",
      flow: flow.id,
      chunk: isNew ? chunk : next,
      firstArrival,
      permits: isNew ? permitsOf(chunk) : 0,
      ...(isParked(assembly) ? { parkedSize: next.parkedSize } : undefined)
    })
  }
  step.put({ ...assembly, flow: { ...flow, out } })
  return chunk.chunkId >= flow.out && chunk.chunkId < out
}

/** Records that the application has read a chunk of a streamed message. */
export const taken = <M>(
  step: AssemblyStep<M>,
  key: string,
  { chunkId, flow, now }: { readonly flow: number; readonly chunkId: number; readonly now: number }
): void => {
  const assembly = step.held(key)
  const chunk = assembly === undefined ? undefined : Slots.get(assembly.slots, chunkId)
  if (assembly?.flow?.id !== flow || chunk === undefined || chunkId !== assembly.flow.taken) return
  step.put({
    ...withoutBytes(assembly, chunk),
    lastProgress: isParked(assembly) ? assembly.lastProgress : now,
    flow: { ...assembly.flow, taken: chunkId + 1 },
    turn: ++step.turn
  })
}

/** The reducer's decisions about a message that doesn't go on: it is parked, expires, stalls, or is given up. */
import type { EntryId } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import type { Chunk, Incomplete, IncompleteReason, Sweep, Verdict } from "../model.ts"
import { survivesExpiry } from "./assemblyState.ts"
import { type AssemblyStep, weightOf } from "./assemblyStep.ts"
import * as Memory from "./lruMap.ts"
import {
  allEntriesOf,
  type Assembly,
  awaitsReading,
  collect,
  isDiscarded,
  isHead,
  keyOf,
  parkedAs,
  partsOf,
  type Past,
  redeliveriesOf
} from "./partialMessage.ts"
import * as Slots from "./slots.ts"

export const park = <M>(
  step: AssemblyStep<M>,
  assembly: Assembly<M>,
  reason: "queue_full" | "memory_limit"
): Assembly<M> => {
  const parked = { ...parkedAs("parked", assembly), flow: assembly.flow }
  step.put(parked)
  step.discarded(assembly, reason)
  return parked
}

export const sweep = <M>(step: AssemblyStep<M>, { except, now }: Sweep): void => {
  const { expireIncompleteAfter, maxIncompleteAge } = step.config
  for (const assembly of step.byProgress()) {
    const awaitsProducer = !awaitsReading(assembly) && except?.has(assembly.uuid) !== true
    const isOverdue = awaitsProducer && now - assembly.lastProgress >= expireIncompleteAfter
    if (isOverdue || now - assembly.firstArrival >= maxIncompleteAge) expire(step, assembly, now)
  }
}

const expire = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, now: number): void => {
  if (!survivesExpiry(step.config, assembly) || !isHead(assembly)) return giveUp(step, assembly, "expired", now)
  if (assembly.state === "expired") return
  const { key, slots } = assembly
  step.remember(key, {
    finished: step.recall(key)?.finished,
    givenUp: undefined,
    expiredHead: Slots.get(slots, 0)!.entry
  })
  step.lost(assembly, "expired")
  step.put(parkedAs("expired", assembly))
  step.outputs.push({ ...incompleteOf(assembly, "expired", now), settledBy: "policy", fate: "kept" })
  if (!isDiscarded(assembly)) step.expired(assembly, now)
}

export const judged = <M>(step: AssemblyStep<M>, { now, producerName, uuid, verdict }: Verdict): void => {
  const assembly = step.held(keyOf(producerName, uuid))
  if (assembly === undefined) return
  if (verdict === "expired") return expire(step, assembly, now)
  if (verdict === "memory_limit") return giveUp(step, assembly, verdict, now)
  step.drop(assembly.key)
  step.lost(assembly, "expired")
  step.outputs.push({ ...incompleteOf(assembly, "expired", now), fate: "dead" })
}

export const giveUp = <M>(
  step: AssemblyStep<M>,
  assembly: Assembly<M>,
  reason: IncompleteReason,
  now: number
): void => {
  if (assembly.state === "copies") return step.acknowledge(assembly)
  step.drop(assembly.key)
  // The message may be a redelivery of one that completed earlier. Keep the record of that completion, so that
  // duplicate chunks are still recognized.
  step.remember(assembly.key, { finished: step.recall(assembly.key)?.finished, givenUp: reason })
  step.lost(assembly, reason)
  const settledBy = remedyFor(step, assembly, reason) === undefined ? "shell" : "policy"
  step.outputs.push({ ...incompleteOf(assembly, reason, now), settledBy })
  settle(step, assembly, reason, EntrySet.toArray(allEntriesOf(assembly)), redeliveriesOf(assembly))
  if (reason === "expired") step.expired(assembly, now)
  else step.discarded(assembly, reason)
}

const incompleteOf = <M>(assembly: Assembly<M>, reason: IncompleteReason, now: number): Incomplete<M> => ({
  _tag: "Incomplete",
  ...partsOf(assembly, now),
  reason,
  chunkIds: collect(assembly, (chunk) => chunk.chunkId),
  settledBy: "shell"
})

/** Whether a message was given up only because other messages filled the pending limits. */
export const isForRoom = (reason: IncompleteReason, totalSize: number, maxTotalSize: number): boolean =>
  reason === "queue_full" || (reason === "memory_limit" && totalSize <= maxTotalSize)

type Message = Pick<Chunk<unknown>, "source" | "totalSize">

/** What the reducer does with the entries of a given-up message. Undefined if its caller must settle them. */
const remedyFor = <M>({ config }: AssemblyStep<M>, { totalSize }: Message, reason: IncompleteReason) => {
  const { maxTotalSize, onIncomplete, waitsForRoom } = config
  if (onIncomplete === "redeliver" || onIncomplete === "ack") return onIncomplete
  const isHealthy = waitsForRoom && isForRoom(reason, totalSize, maxTotalSize)
  return onIncomplete === "deadLetter" && isHealthy ? "redeliver" : undefined
}

/** Redelivers or acknowledges entries of a given-up message. Returns false if that is left to the reducer's caller. */
export const settle = <M>(
  step: AssemblyStep<M>,
  message: Message,
  reason: IncompleteReason,
  entries: ReadonlyArray<EntryId>,
  redeliveryCount: number
): boolean => {
  const remedy = remedyFor(step, message, reason)
  if (remedy === "redeliver") step.requestRedelivery(message.source, entries, "incomplete", redeliveryCount)
  if (remedy === "ack") step.outputs.push({ _tag: "AckStale", source: message.source, entries })
  return remedy !== undefined
}

/**
 * Drops the messages whose chunks the broker has stopped delivering, and requests their immediate redelivery. A
 * streamed message is kept while the application has yet to read some of its chunks.
 */
export const stalled = <M>(step: AssemblyStep<M>, before: number, uuids: ReadonlySet<string> | undefined): void => {
  for (const assembly of step.byProgress()) {
    const { firstArrival, key, lastProgress, seen, source } = assembly
    if (assembly.lastProgress > before || awaitsReading(assembly) || uuids?.has(assembly.uuid) === false) continue
    step.drop(key)
    const entries = allEntriesOf(assembly)
    if (assembly.state === "copies") {
      // Keep a record of the dropped duplicates. Otherwise their redelivery would restart their expiry time.
      step.put({ ...assembly, stale: EntrySet.empty, seen: EntrySet.union(seen, entries) })
      if (entries.size > 0) step.requestRedelivery(source, EntrySet.toArray(entries), "now", 0)
      continue
    }
    const past = step.recall(key)
    step.remember(key, {
      finished: past?.finished,
      givenUp: past?.givenUp,
      expiredHead: past?.expiredHead,
      asked: { seen: EntrySet.addAll(seen, EntrySet.toArray(entries)), firstArrival, lastProgress }
    })
    step.lost(assembly, "stalled")
    step.requestRedelivery(source, EntrySet.toArray(entries), "now", redeliveriesOf(assembly))
    step.discarded(assembly, "stalled")
  }
}

export const cut = <M>(step: AssemblyStep<M>, key: string): void => {
  const assembly = step.held(key)
  if (assembly === undefined) return
  step.lost(assembly, "restarted")
  step.acknowledge(assembly)
  step.discarded(assembly, "restarted")
}

/** Drops all pending messages of the topic, which the broker will redeliver. */
export const epoch = <M>(step: AssemblyStep<M>, sparesExpired: boolean): void => {
  for (const assembly of step.byProgress()) {
    if (sparesExpired && assembly.state === "expired") continue
    step.drop(assembly.key)
    if (assembly.state === "copies") continue
    step.lost(assembly, "epoch")
    step.discarded(assembly, "epoch")
  }
  for (const [key, past] of Memory.entries(step.past)) {
    if (past.givenUp === undefined && past.asked === undefined) continue
    const { expiredHead, finished } = past
    const left: Past = { finished, givenUp: undefined, expiredHead }
    step.past = finished === undefined && expiredHead === undefined
      ? Memory.remove(step.past, key)
      : Memory.replace(step.past, key, left, weightOf(left))
  }
}

/**
 * The reducer's limits: `maxPendingChunkedMessages` for each topic, and `maxPendingChunkBytes` for all topics together. The message that
 * has waited longest for a chunk makes way. It is parked, or else given up.
 */
import * as HashMap from "effect/HashMap"
import { isPersistent } from "../../TopicName.ts"
import type { Config, Output } from "../model.ts"
import { isOpen, isParked, survivesLackOfRoom } from "./assemblyState.ts"
import { AssemblyStep } from "./assemblyStep.ts"
import { assembliesOf, type Assembly, byProgress, isRead, type OfTopic, type State } from "./partialMessage.ts"
import { giveUp, park } from "./setbacks.ts"

/** The most memory for the ids of parked messages, which is enough for about 90,000 chunks. */
const maxIdBytes = 64 * 1024 * 1024

/** The messages that count towards the limits. Where those limits give messages up, those are the parked ones too. */
const countedOf = <M>({ waitsForRoom }: Config, topic: OfTopic<M>): Array<Assembly<M>> =>
  byProgress(waitsForRoom ? HashMap.values(topic.pending) : assembliesOf(topic))
    .filter(({ state }) => state !== "copies")

/** A pending limit as the reason marks a healthy message. So one that has already failed keeps the reason for that. */
const giveUpForRoom = <M>(
  step: AssemblyStep<M>,
  assembly: Assembly<M>,
  reason: "queue_full" | "memory_limit",
  now: number
): void => {
  const { key, state } = assembly
  const earlier = state === "late" && step.config.waitsForRoom ? step.recall(key)?.givenUp : undefined
  giveUp(step, assembly, state === "expired" ? "expired" : earlier ?? reason, now)
}

/** A reader would fail at a stored message that it can't park. So it holds more messages, as long as their bytes fit. */
const exceedsCount = ({ onIncomplete, waitsForRoom }: Config, assembly: Assembly<unknown>): boolean =>
  waitsForRoom && onIncomplete === "handOver" && isOpen(assembly) && isPersistent(assembly.source.topic)

/** Applies `maxPendingChunkedMessages` to a new assembly. Returns false if that has given up the assembly itself. */
export const makePlaceFor = <M>(step: AssemblyStep<M>, assembly: Assembly<M>, now: number): boolean => {
  const { config, config: { maxPendingChunkedMessages: most } } = step
  if (most === 0 || HashMap.size(step.pending) + HashMap.size(step.parked) < most) return true
  if (isParked(assembly) && survivesLackOfRoom(config, assembly)) return true
  const others = countedOf(config, step).filter((other) => isOpen(other) === isOpen(assembly))
  if (others.length < most) return true
  // Never evict a message that the application is reading. If all are being read, give up the new one.
  const oldest = others.find((other) => !isRead(other))
  if (oldest !== undefined && survivesLackOfRoom(config, oldest)) park(step, oldest, "queue_full")
  else if (!exceedsCount(config, assembly)) giveUpForRoom(step, oldest ?? assembly, "queue_full", now)
  return oldest !== undefined
}

/** Gives up the messages beyond `maxPendingChunkedMessages` that were parked while the configuration had `waitsForRoom`. */
export const giveUpSurplus = <M>(step: AssemblyStep<M>, now: number): void => {
  const { config, config: { maxPendingChunkedMessages: most } } = step
  if (most === 0 || config.waitsForRoom) return
  for (const assembly of countedOf(config, step).filter(isOpen).slice(0, -most)) {
    if (isParked(assembly) && !isRead(assembly)) giveUp(step, assembly, "queue_full", now)
  }
}

/**
 * The messages that may be given up for their bytes. One for each topic stays, or few messages of many partitions would ever complete:
 * the oldest that is larger than the whole limit, which any small one would otherwise evict, or else the one with the latest progress.
 */
const expendableOf = <M>(config: Config, topic: OfTopic<M>): ReadonlyArray<Assembly<M>> => {
  const all = countedOf(config, topic)
  const open = all.filter(isOpen)
  const oversized = open.filter(({ totalSize }) => totalSize > config.maxPendingChunkBytes)
  const staying = oversized.sort((a, b) => a.begun - b.begun)[0] ?? open.at(-1)
  return all.filter((one) => one !== staying && !isRead(one) && !survivesLackOfRoom(config, one))
}

/**
 * The messages that won't fit when they are complete. One that is larger than the whole limit is counted apart, so it takes no memory
 * from the others, nor they from it.
 */
const unfitting = <M>(limit: number, assemblies: ReadonlyArray<Assembly<M>>): ReadonlyArray<Assembly<M>> => {
  let [free, hasOversized] = [limit, false]
  return assemblies.toReversed().filter(({ totalSize }) => {
    if (totalSize <= free) free -= totalSize
    else if (totalSize > limit && !hasOversized) hasOversized = true
    else return true
    return false
  })
}

/** Applies the limits on bytes, after an event of this topic. */
export const fit = <M>(
  config: Config,
  state: State<M>,
  topic: string,
  now: number,
  outputs: Array<Output<M>>
): State<M> => {
  const limit = config.maxPendingChunkBytes || Infinity
  const waits = config.waitsForRoom
  const isOverLimit = () => state.bytes + (waits ? 0 : state.parkedBytes) > limit
  if (!isOverLimit() && state.reservedBytes <= limit && state.idBytes <= maxIdBytes) return state

  const ofAllTopics = (select: (topic: OfTopic<M>) => Iterable<Assembly<M>>) =>
    byProgress(Array.from(HashMap.values(state.topics)).flatMap((one) => [...select(one)]))
  const evict = (how: "park" | "giveUp", assembly: Assembly<M>) => {
    const step = new AssemblyStep(config, state, assembly.source.topic, outputs)
    if (how === "park") park(step, assembly, "memory_limit")
    else giveUpForRoom(step, assembly, "memory_limit", now)
    state = step.end()
  }

  const assembling = ofAllTopics(({ pending }) => HashMap.values(pending)).filter((one) => one.isStored && isOpen(one))
  for (const assembly of unfitting(limit, assembling)) {
    if (waits || assembly.source.topic !== topic) evict("park", assembly)
  }
  for (const assembly of isOverLimit() ? ofAllTopics((one) => expendableOf(config, one)) : []) {
    if (isOverLimit()) evict("giveUp", assembly)
  }
  for (const assembly of state.idBytes > maxIdBytes ? ofAllTopics(({ parked }) => HashMap.values(parked)) : []) {
    // Free more than is needed, or each further chunk would sort all messages again.
    if (state.idBytes > 0.9 * maxIdBytes && !isRead(assembly)) evict("giveUp", assembly)
  }
  return state
}

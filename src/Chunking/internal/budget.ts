/**
 * The one limit that all topics of a consumer have in common: the bytes that their messages under assembly hold.
 *
 * A message is let through on each topic, however large. Chunks of many partitions come side by side, and were those
 * messages given up for each other, few of them would ever be whole.
 */
import * as HashMap from "effect/HashMap"
import type { Config, Output, State } from "../reducer.ts"
import { AssemblyStep } from "./assemblyStep.ts"
import { type Assembly, byProgress, isRead } from "./partialMessage.ts"

/**
 * Of one topic's messages, in the order of their progress, the one that stays: the last, or the first begun of those that
 * are larger than the whole budget. Were that given up whenever a small one comes between its chunks, it could never arrive.
 */
const staying = <M>(held: ReadonlyArray<Assembly<M>>, budget: number): Assembly<M> | undefined => {
  const pending = held.filter(({ isTail }) => !isTail)
  const giants = pending.filter(({ totalSize }) => totalSize > budget)
  return giants.sort((a, b) => a.begun - b.begun)[0] ?? pending.at(-1)
}

/** Gives up messages until the bytes held fit: tails first, then the one without progress for longest. */
export const fit = <M>(config: Config, state: State<M>, now: number, outputs: Array<Output<M>>): State<M> => {
  const { maxPendingChunkBytes } = config
  if (maxPendingChunkBytes === 0 || state.bytes <= maxPendingChunkBytes) return state
  const victims = Array.from(HashMap.values(state.topics)).flatMap((topic) => {
    // Copies of what is finished hold no bytes.
    const pending = byProgress(HashMap.values(topic.pending)).filter(({ isCopy }) => !isCopy)
    const one = staying(pending, maxPendingChunkBytes)
    return pending.filter((assembly) => assembly !== one && !isRead(assembly))
  })
  for (const assembly of byProgress(victims)) {
    if (state.bytes <= maxPendingChunkBytes) break
    const turn = new AssemblyStep(config, state, assembly.source.topic, outputs)
    turn.giveUp(assembly, "memory_limit", now)
    state = turn.end()
  }
  return state
}

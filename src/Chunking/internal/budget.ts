/**
 * Enforces `maxPendingChunkBytes`, the memory limit for chunks under assembly, which all topics of a consumer share.
 *
 * One message per topic is always kept, however large. Chunks of many partitions arrive side by side, and few messages
 * would complete if they evicted each other.
 */
import * as HashMap from "effect/HashMap"
import type { Config, Output } from "../model.ts"
import { AssemblyStep } from "./assemblyStep.ts"
import { type Assembly, byProgress, isRead, type State } from "./partialMessage.ts"

/**
 * Picks the one message per topic that the memory limit never evicts: the oldest message that is larger than the whole
 * limit, or else the message with the latest progress. Without that preference, any small message that arrives in
 * between would evict the large one, which could then never complete.
 */
const staying = <M>(held: ReadonlyArray<Assembly<M>>, budget: number): Assembly<M> | undefined => {
  const pending = held.filter(({ isTail }) => !isTail)
  const oversized = pending.filter(({ totalSize }) => totalSize > budget)
  return oversized.sort((a, b) => a.begun - b.begun)[0] ?? pending.at(-1)
}

/**
 * Gives up messages until the held chunks fit `maxPendingChunkBytes`. Chunks of messages that were already given up go
 * first, then the messages that have gone longest without progress.
 */
export const fit = <M>(config: Config, state: State<M>, now: number, outputs: Array<Output<M>>): State<M> => {
  const { maxPendingChunkBytes } = config
  if (maxPendingChunkBytes === 0 || state.bytes <= maxPendingChunkBytes) return state
  const victims = Array.from(HashMap.values(state.topics)).flatMap((topic) => {
    // Skip the duplicate chunks of completed messages: their payloads aren't kept, so evicting them would free nothing.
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

/** The progress of a topic's messages under assembly, for metrics and the inspector. Pure. */
import * as HashMap from "effect/HashMap"
import { type Assembly, ofTopic } from "./internal/partialMessage.ts"
import * as Slots from "./internal/slots.ts"
import type { State } from "./reducer.ts"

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
  Array.from(HashMap.values(ofTopic(state, topic).pending))
    .filter(({ isCopy, isTail }) => !isCopy && !isTail)
    .sort((a, b) => a.begun - b.begun)
    .map((assembly) => ({
      uuid: assembly.uuid,
      chunks: assembly.numChunks,
      receivedChunks: assembly.slots.count,
      missing: missingOf(assembly),
      size: assembly.totalSize,
      heldBytes: assembly.heldBytes,
      ageMillis: Math.max(0, now - assembly.firstArrival)
    }))

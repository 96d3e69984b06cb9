/** What waits in the receiver queue. */
import type { IncompleteMessage, Message } from "../../Message.ts"
import type { QueuedBatch } from "./queuedBatch.ts"

/** A message that is not decoded yet. */
export type Undecoded = Message<never> | IncompleteMessage

export type Queued = Undecoded | QueuedBatch

/** Expands the queued batches into their messages, which empties the batches. */
export const unpack = (queued: ReadonlyArray<Queued>): Array<Undecoded> =>
  queued.flatMap<Undecoded>((it) => it._tag === "Batch" ? it.shiftAll() : it)

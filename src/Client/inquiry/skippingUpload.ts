/**
 * Checks where a seek to a time has ended. Every chunk has the publish time of its message's first chunk, so the broker's search can take
 * a late chunk for an early entry. It then skips what other producers have sent during that upload.
 */
import * as Effect from "effect/Effect"
import { comparePositions, earliest, type EntryId, isEntry } from "../../MessageId.ts"
import { isBefore } from "../../MessageId/entryOrder.ts"
import type { Unknown } from "./answer.ts"
import { openProbe, type ProbedEntry } from "./probe.ts"
import { markOf } from "./storedEntries.ts"
import type { Asker } from "./temporarySubscription.ts"

const purpose = "time"
const listenMillis = 200
/** Each step back may read a chunk of 5 MiB. */
const maxSteps = 16
/** After so many entries that don't end the search, each step is twice as long as the one before. */
const singleSteps = 3

/** Undefined for an entry that the broker doesn't deliver: a marker, a deleted entry, or one behind an open transaction. */
const read = Effect.fnUntraced(function*(asker: Asker, from: EntryId) {
  const probe = yield* openProbe(asker, { from, purpose })
  const listen = Effect.flatMap(
    probe.last,
    ({ last, mark }) =>
      isBefore(last, from) || (mark !== undefined && !isBefore(mark, from))
        ? Effect.undefined
        : probe.listen(listenMillis)
  )
  const entry = yield* Effect.repeat(listen, { while: (probed) => probed === "silent" })
  // The application's next consumer may be refused while the probe counts towards a limit on consumers.
  yield* probe.close
  return typeof entry === "object" && comparePositions(entry, from) === 0 ? entry : undefined
}, Effect.scoped)

/** The entry that lies so far before this one, but in the same ledger. From a ledger's first entry it leads to the ledger before. */
const stepBack = Effect.fnUntraced(function*(asker: Asker, at: EntryId, distance = 1n) {
  const previous = at.entryId > 0n
    ? { ledgerId: at.ledgerId, entryId: at.entryId > distance ? at.entryId - distance : 0n }
    : yield* markOf(asker, at, purpose)
  return isEntry(previous) && isBefore(previous, at) ? previous : undefined
})

/** The publish time of the upload of this entry, if it is a late chunk that may hide messages from `millis` on. */
const uploadAt = Effect.fnUntraced(function*(asker: Asker, last: ProbedEntry, millis: number) {
  if (last.chunkId <= 0) return undefined
  // If the message's chunks adjoin, nothing lies between them.
  const start = { ledgerId: last.ledgerId, entryId: last.entryId - BigInt(last.chunkId) }
  const first = isEntry(start) ? yield* read(asker, start) : undefined
  if (first?.uuid === last.uuid && first.chunkId === 0) return undefined

  // Go back to the nearest entry that has a time of its own.
  let began = last.publishTime
  let at: EntryId | undefined = last
  for (let step = 0; step < maxSteps && (at = yield* stepBack(asker, at)) !== undefined; step++) {
    const entry = yield* read(asker, at)
    if (entry === undefined) continue
    if (entry.publishTime >= millis) break
    if (entry.chunkId === 0) return undefined
    began = Math.min(began, entry.publishTime)
  }
  return began < millis ? began : undefined
})

export type Skip =
  | "none"
  /** The broker delivers no entry up to the mark, so nothing is skipped but what a compacted topic has. */
  | "unreadable"
  /** The search has given up. */
  | "unknown"
  /** The publish time of an upload that may hide messages. */
  | number
  /** The entry after which to begin instead. It may be `earliest`. */
  | EntryId

/**
 * Whether a seek to `millis` may have skipped messages. `mark` is the last entry that it has passed, and `readable` the last one up to
 * there that no open transaction hides. An entry that the broker doesn't deliver may be a late chunk too, so the search passes over it.
 */
export const findSkippingUpload = Effect.fnUntraced(function*(
  asker: Asker,
  mark: EntryId,
  millis: number,
  readable: EntryId = mark
): Effect.fn.Return<Skip, Unknown> {
  let mayHaveSkipped = isBefore(readable, mark)
  let at: EntryId | undefined = readable
  for (let step = 0; step < maxSteps; step++) {
    const entry = yield* read(asker, at)
    if (entry !== undefined && (entry.publishTime < millis || !isBefore(at, mark))) {
      return (yield* uploadAt(asker, entry, millis)) ?? (mayHaveSkipped ? at : "none")
    }
    const distance = 2n ** BigInt(Math.max(0, step - singleSteps))
    mayHaveSkipped ||= entry !== undefined || distance > 1n
    at = yield* stepBack(asker, at, distance)
    if (at === undefined) return mayHaveSkipped ? earliest : "unreadable"
  }
  return "unknown"
})

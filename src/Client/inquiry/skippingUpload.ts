/**
 * Checks where a seek to a time has ended. Every chunk has the publish time of its message's first chunk, so the broker's search can take
 * a late chunk for an early entry. It then skips what other producers have sent during that upload.
 */
import * as Effect from "effect/Effect"
import { before, comparePositions, type EntryId, isEntry } from "../../MessageId.ts"
import { isBefore } from "../../MessageId/entryOrder.ts"
import { openProbe } from "./probe.ts"
import { markOf } from "./storedEntries.ts"
import type { Asker } from "./temporarySubscription.ts"

const purpose = "time"
const listenMillis = 200
/** Each step back may read a chunk of 5 MiB. */
const maxSteps = 16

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

/**
 * The publish time of an upload that may hide messages from `millis` on, if there is one. `mark` is the last entry that the seek has
 * passed. The search goes back to the nearest entry that has a time of its own. It gives up if the broker doesn't deliver `mark`.
 */
export const findSkippingUpload = Effect.fnUntraced(function*(asker: Asker, mark: EntryId, millis: number) {
  const last = yield* read(asker, mark)
  if (last === undefined) return "unreadable" as const
  if (last.chunkId <= 0) return undefined
  // If the message's chunks adjoin, nothing lies between them.
  const start = { ledgerId: mark.ledgerId, entryId: mark.entryId - BigInt(last.chunkId) }
  const first = isEntry(start) ? yield* read(asker, start) : undefined
  if (first?.uuid === last.uuid && first.chunkId === 0) return undefined

  let began = last.publishTime
  for (let step = 0, at = mark; step < maxSteps; step++) {
    const previous = at.entryId > 0n ? before(at) : yield* markOf(asker, at, purpose)
    if (!isEntry(previous) || !isBefore(previous, at)) break
    at = previous
    const entry = yield* read(asker, at)
    if (entry === undefined) continue
    if (entry.publishTime >= millis) break
    if (entry.chunkId === 0) return undefined
    began = Math.min(began, entry.publishTime)
  }
  return began
})

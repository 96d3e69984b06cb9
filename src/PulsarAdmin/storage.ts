/**
 * Counting the entries of one partition by its internal statistics. Pure.
 */
import { compareEntries, type EntryId } from "../MessageId.ts"
import type { CursorStats, InternalStats } from "./answers.ts"

export type Storage = Pick<InternalStats, "ledgers" | "lastConfirmedEntry">

const positionsIn = (text: string): Array<EntryId> =>
  Array.from(
    text.matchAll(/(-?\d+):(-?\d+)/g),
    ([, ledger, entry]) => ({ ledgerId: BigInt(ledger), entryId: BigInt(entry) })
  )

/** A cursor's mark-delete position, then both ends of each acknowledged range (from, to], in rising order. */
export const boundsOf = (cursor: Pick<CursorStats, "markDeletePosition" | "individuallyDeletedMessages">) =>
  positionsIn(`${cursor.markDeletePosition} ${cursor.individuallyDeletedMessages}`)

/** The ledgers with their entry counts. The broker reports 0 for the open ledger, so that count comes from the last entry. */
const ledgersOf = ({ lastConfirmedEntry, ledgers }: Storage) => {
  const last = positionsIn(lastConfirmedEntry).at(0)
  return ledgers.map(({ entries, ledgerId }) => ({
    ledgerId,
    entries: ledgerId === Number(last?.ledgerId) ? Number(last!.entryId) + 1 : entries
  }))
}

export const countStored = (storage: Storage): number =>
  ledgersOf(storage).reduce((sum, { entries }) => sum + entries, 0)

/** The number of stored entries before a position. */
export const countBefore = (storage: Storage, position: EntryId): number => {
  const [ledger, entry] = [Number(position.ledgerId), Math.max(0, Number(position.entryId))]
  return ledgersOf(storage).reduce(
    (sum, { entries, ledgerId }) =>
      sum + (ledgerId < ledger ? entries : ledgerId > ledger ? 0 : Math.min(entries, entry)),
    0
  )
}

/** The position of the stored entry with this index, counted from 0. */
export const entryAt = (storage: Storage, index: number): EntryId | undefined => {
  for (const { entries, ledgerId } of ledgersOf(storage)) {
    if (index < entries) return { ledgerId: BigInt(ledgerId), entryId: BigInt(index) }
    index -= entries
  }
  return undefined
}

/**
 * Whether a position belongs to this partition, judged by its ledger, since each ledger belongs to one topic. `"before"`
 * is undecided: a position before the first ledger may be a deleted message of this partition, or any message of another
 * topic.
 */
export const locate = (storage: Storage, position: EntryId): "here" | "before" | "elsewhere" => {
  const ledgers = ledgersOf(storage)
  const ledger = Number(position.ledgerId)
  if (ledgers.length === 0) return "here"
  if (ledger < ledgers[0].ledgerId) return "before"
  const own = ledgers.find(({ ledgerId }) => ledgerId === ledger)
  return own !== undefined && BigInt.asIntN(64, position.entryId) <= own.entries ? "here" : "elsewhere"
}

/** The unacknowledged entries of a cursor, as ranges [from, to) of the numbers of `entryAt`. */
export const unacknowledgedOf = (
  storage: Storage,
  cursor: Parameters<typeof boundsOf>[0]
): ReadonlyArray<readonly [from: number, to: number]> => {
  const [mark, ...ranges] = boundsOf(cursor)
  const ends = [mark, ...ranges.map((end) => compareEntries(end, mark) < 0 ? mark : end)]
    .map(({ entryId, ledgerId }) => countBefore(storage, { ledgerId, entryId: entryId + 1n }))
  ends.push(countStored(storage))
  return Array.from({ length: ends.length / 2 }, (_, i) => [ends[2 * i], ends[2 * i + 1]] as const)
    .filter(([from, to]) => from < to)
}

/** Whether the broker has yet to read a stored entry for this cursor. */
export const hasUnread = (storage: Storage, cursor: CursorStats | undefined): boolean =>
  positionsIn(cursor?.readPosition ?? "").some((next) => countBefore(storage, next) < countStored(storage))

/** The order of entries and broker positions. Pure. */
import { comparePositions, type EntryId, latest } from "../MessageId.ts"

/** Whether one broker position comes before another. */
export const isBefore = (a: EntryId, b: EntryId): boolean => comparePositions(a, b) < 0

/** Whether the id is `earliest` or `latest`, and so names no entry. */
export const isEnd = ({ ledgerId }: EntryId): boolean => ledgerId >= latest.ledgerId || ledgerId < 0n

/** The next entry in the same ledger. The position before a ledger has the entry -1, as an unsigned number. */
export const next = ({ entryId, ledgerId }: EntryId): EntryId => ({
  ledgerId,
  entryId: BigInt.asUintN(64, entryId + 1n)
})

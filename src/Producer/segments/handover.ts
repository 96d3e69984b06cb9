/**
 * The decisions of a hand-over, in which sealed segments give their ranges and their unfinished messages to active ones. Pure.
 */
import { indexAt, type Range } from "../../Client/segments/layout.ts"

/** Owners that give way, all at once, to the active segments of the same hashes. */
export interface Succession<S> {
  readonly parents: ReadonlyArray<S>
  readonly children: ReadonlyArray<S>
}

/**
 * The hand-overs that are due. `owners` take the producer's sends now, and each list covers all hashes in order. A succession is as
 * narrow as possible, so that no other range waits for it. It is due when each of its parents knows what the broker has stored.
 */
export const dueSuccessions = <S extends Range & { readonly id: number }>(
  owners: ReadonlyArray<S>,
  active: ReadonlyArray<S>,
  isSettled: (owner: S) => boolean
): ReadonlyArray<Succession<S>> => {
  const due: Array<Succession<S>> = []
  let [firstParent, firstChild] = [0, 0]
  owners.forEach(({ end, id }, at) => {
    const last = indexAt(active, end)
    if (active[last].end !== end) return
    const parents = owners.slice(firstParent, at + 1)
    if (active[last].id !== id && parents.every(isSettled)) {
      due.push({ parents, children: active.slice(firstChild, last + 1) })
    }
    firstParent = at + 1
    firstChild = last + 1
  })
  return due
}

/** A message that has a sequence id and no receipt. */
export interface Unconfirmed<Group> {
  readonly group: Group
  readonly index: number
  readonly sequenceId: number
}

/** Messages of one send group, by their indexes in it. */
export interface Move<Group> {
  readonly group: Group
  readonly indexes: Array<number>
}

/** Puts messages back into the order of their calls, which batches by bucket have mixed. All chunks of a message count once. */
export const inCallOrder = <Group>(messages: ReadonlyArray<Unconfirmed<Group>>): ReadonlyArray<Move<Group>> => {
  const moves: Array<Move<Group>> = []
  for (const { group, index } of messages.toSorted((a, b) => a.sequenceId - b.sequenceId)) {
    const last = moves.at(-1)
    if (last?.group !== group) moves.push({ group, indexes: [index] })
    else if (last.indexes.at(-1) !== index) last.indexes.push(index)
  }
  return moves
}

/**
 * The entries that need no second sending, of those that await receipts. The chunks of a message share a sequence id, and count only
 * together: a consumer can't join chunks from two segments.
 */
export const storedWhole = <Entry extends { readonly sequenceId: number }>(
  pending: ReadonlyArray<Entry>,
  isFound: (entry: Entry) => boolean,
  unwrittenId: number | undefined
): ReadonlyArray<Entry> => {
  const missing = new Set([unwrittenId, ...pending.flatMap((entry) => isFound(entry) ? [] : entry.sequenceId)])
  return pending.filter(({ sequenceId }) => !missing.has(sequenceId))
}

/**
 * An immutable set of entry ids, stored as sorted runs of consecutive ids.
 *
 * The chunks of a message are usually written back to back, so thousands of entries mostly form one run. A finished
 * message then costs the chunk reducer a few words of memory, instead of one object per entry. Nothing here knows what
 * a chunk is.
 */
import type { EntryId } from "../MessageId.ts"

interface Run {
  readonly ledgerId: bigint
  readonly first: bigint
  readonly last: bigint
}

/**
 * A set of entry ids. `runs` are ranges of consecutive ids, which are sorted and neither overlap nor adjoin. `size`
 * counts the entries.
 */
export interface EntrySet {
  readonly runs: ReadonlyArray<Run>
  readonly size: number
}

export const empty: EntrySet = { runs: [], size: 0 }

/** Compares by position in the topic: negative when `a` is before `b`. A topic's ledger ids only grow. */
export const compare = (a: EntryId, b: EntryId): number =>
  a.ledgerId !== b.ledgerId
    ? a.ledgerId < b.ledgerId ? -1 : 1
    : a.entryId !== b.entryId
    ? a.entryId < b.entryId ? -1 : 1
    : 0

export const equals = (a: EntryId, b: EntryId): boolean => a.entryId === b.entryId && a.ledgerId === b.ledgerId

/** Finds the index of the first range of ids that contains `entry` or comes after it. */
const search = (runs: ReadonlyArray<Run>, entry: EntryId): number => {
  let low = 0
  let high = runs.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const run = runs[middle]
    const before = run.ledgerId < entry.ledgerId || (run.ledgerId === entry.ledgerId && run.last < entry.entryId)
    if (before) low = middle + 1
    else high = middle
  }
  return low
}

export const has = (self: EntrySet, entry: EntryId): boolean => {
  const run = self.runs[search(self.runs, entry)]
  return run !== undefined && run.ledgerId === entry.ledgerId && run.first <= entry.entryId
}

/** Whether `entry` comes after every entry of the set. */
export const isBehind = (self: EntrySet, { entryId, ledgerId }: EntryId): boolean => {
  const last = self.runs[self.runs.length - 1]
  return last === undefined || last.ledgerId < ledgerId || (last.ledgerId === ledgerId && last.last < entryId)
}

const sizeOf = ({ first, last }: Run): number => Number(last - first) + 1

const ofRuns = (runs: ReadonlyArray<Run>): EntrySet => ({ runs, size: runs.reduce((sum, run) => sum + sizeOf(run), 0) })

/** Appends a range of ids, and merges it with the last range if they touch. No range in `runs` may start after it. */
const append = (runs: Array<Run>, run: Run): void => {
  const top = runs[runs.length - 1]
  if (top === undefined || top.ledgerId !== run.ledgerId || top.last + 1n < run.first) runs.push(run)
  else if (top.last < run.last) runs[runs.length - 1] = { ledgerId: run.ledgerId, first: top.first, last: run.last }
}

/** Builds a set from entries, which may be unordered and contain duplicates. */
export const fromEntries = (entries: ReadonlyArray<EntryId>): EntrySet => {
  let sorted = entries
  for (let i = 1; i < entries.length; i++) {
    if (compare(entries[i - 1], entries[i]) > 0) {
      sorted = [...entries].sort(compare)
      break
    }
  }
  const runs: Array<Run> = []
  for (const { ledgerId, entryId } of sorted) append(runs, { ledgerId, first: entryId, last: entryId })
  return ofRuns(runs)
}

/** Computes the splice of the id ranges that adds `entry` to a set. Undefined if the set already has the entry. */
const spliceFor = (runs: ReadonlyArray<Run>, entry: EntryId): readonly [at: number, count: number, Run] | undefined => {
  const { entryId, ledgerId } = entry
  const at = search(runs, entry)
  const next = runs[at]
  if (next !== undefined && next.ledgerId === ledgerId && next.first <= entryId) return undefined
  const before = runs[at - 1]
  const joinsBefore = before !== undefined && before.ledgerId === ledgerId && before.last + 1n === entryId
  const joinsNext = next !== undefined && next.ledgerId === ledgerId && next.first === entryId + 1n
  const run = { ledgerId, first: joinsBefore ? before.first : entryId, last: joinsNext ? next.last : entryId }
  return [joinsBefore ? at - 1 : at, (joinsBefore ? 1 : 0) + (joinsNext ? 1 : 0), run]
}

/** Adds an entry. Returns the same set if it already has the entry. */
export const add = (self: EntrySet, entry: EntryId): EntrySet => {
  const splice = spliceFor(self.runs, entry)
  return splice === undefined ? self : { runs: self.runs.toSpliced(...splice), size: self.size + 1 }
}

/**
 * An entry set that changes in place, for sets with so many id ranges that copying them would be slow. A change at the
 * end takes constant time.
 */
export interface MutableEntrySet extends EntrySet {
  readonly runs: Array<Run>
  size: number
}

export const makeMutable = ({ runs, size }: EntrySet = empty): MutableEntrySet => ({ runs: [...runs], size })

export const addInPlace = (self: MutableEntrySet, entries: ReadonlyArray<EntryId>): void => {
  for (const entry of entries) {
    const splice = spliceFor(self.runs, entry)
    if (splice === undefined) continue
    self.runs.splice(...splice)
    self.size++
  }
}

export const removeInPlace = (self: MutableEntrySet, entries: ReadonlyArray<EntryId>): void => {
  for (const entry of entries) {
    if (!has(self, entry)) continue
    const at = search(self.runs, entry)
    const { first, last, ledgerId } = self.runs[at]
    const rest = [{ ledgerId, first, last: entry.entryId - 1n }, { ledgerId, first: entry.entryId + 1n, last }]
    self.runs.splice(at, 1, ...rest.filter((run) => run.first <= run.last))
    self.size--
  }
}

export const addAll = (self: EntrySet, entries: ReadonlyArray<EntryId>): EntrySet =>
  entries.length === 0
    ? self
    : entries.length === 1
    ? add(self, entries[0])
    : union(self, fromEntries(entries))

/** The entries that are in either set. */
export const union = (self: EntrySet, that: EntrySet): EntrySet => {
  if (self.size === 0) return that
  if (that.size === 0) return self
  const runs: Array<Run> = []
  let i = 0
  let j = 0
  while (i < self.runs.length || j < that.runs.length) {
    const a = self.runs[i]
    const b = that.runs[j]
    const isNext = b === undefined ||
      (a !== undefined && (a.ledgerId === b.ledgerId ? a.first < b.first : a.ledgerId < b.ledgerId))
    append(runs, isNext ? a : b)
    if (isNext) i++
    else j++
  }
  return ofRuns(runs)
}

/** The entries that are in `self` and not in `that`. */
export const without = (self: EntrySet, that: EntrySet): EntrySet => {
  if (self.size === 0 || that.size === 0) return self
  const runs: Array<Run> = []
  for (const { first, last, ledgerId } of self.runs) {
    let entryId = first
    for (let at = search(that.runs, { ledgerId, entryId }); at < that.runs.length; at++) {
      const gap = that.runs[at]
      if (gap.ledgerId !== ledgerId || gap.first > last) break
      if (gap.first > entryId) runs.push({ ledgerId, first: entryId, last: gap.first - 1n })
      entryId = gap.last + 1n
    }
    if (entryId <= last) runs.push({ ledgerId, first: entryId, last })
  }
  return ofRuns(runs)
}

/** The entries of the set up to and including the given position. A broker sends the -1 of a ledger's start as 2^64-1. */
export const upTo = (self: EntrySet, position: EntryId): EntrySet => {
  const [ledgerId, entryId] = [BigInt.asIntN(64, position.ledgerId), BigInt.asIntN(64, position.entryId)]
  const at = search(self.runs, { entryId, ledgerId })
  const runs = self.runs.slice(0, at)
  const cut = self.runs[at]
  if (cut !== undefined && cut.ledgerId === ledgerId && cut.first <= entryId) {
    runs.push({ ledgerId, first: cut.first, last: entryId })
  }
  return ofRuns(runs)
}

/** The entries of the set after the given entry. */
export const after = (self: EntrySet, entry: EntryId): EntrySet => without(self, upTo(self, entry))

/** Adds all entries between the first and the last one of each ledger. */
export const withoutGaps = ({ runs }: EntrySet): EntrySet =>
  ofRuns(
    Array.from(Map.groupBy(runs, (run) => run.ledgerId).values(), (own) => ({ ...own[0], last: own.at(-1)!.last }))
  )

/**
 * Limits a set to `most` ranges of ids. A larger set keeps only its last `most / 2` ranges, so that it needn't be
 * trimmed again at the next addition.
 */
export const atMost = (self: EntrySet, most: number): EntrySet =>
  self.runs.length <= most ? self : ofRuns(self.runs.slice(-(most >> 1)))

/** The earliest entry of the set. */
export const first = ({ runs }: EntrySet): EntryId | undefined =>
  runs.length === 0 ? undefined : { ledgerId: runs[0].ledgerId, entryId: runs[0].first }

/** All entries, or the first `most`, in the order of the topic. */
export const toArray = (self: EntrySet, most = Infinity): Array<EntryId> => {
  const entries: Array<EntryId> = []
  for (const { first, last, ledgerId } of self.runs) {
    for (let entryId = first; entryId <= last && entries.length < most; entryId++) entries.push({ ledgerId, entryId })
  }
  return entries
}

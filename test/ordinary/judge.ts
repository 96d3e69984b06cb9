/** Judges a cell by its counts, by those of the release, and by the lists of `expectations.ts`. Pure. */
import { type Code, codes } from "../../src/Warnings.ts"
import type { Cell } from "./cells.ts"
import type { Counts } from "./counts.ts"
import type { Outcome } from "./play.ts"

/** What each count may have beyond one and a half times the release's, because it varies with a trouble's timing. */
const allowances = {
  staleKeys: () => 0,
  deadLetters: () => 0,
  missingLetters: () => 0,
  overlaps: () => 0,
  repeats: ({ events }) => events / 50,
  waiting: ({ events }) => events / 50,
  failedCalls: ({ events }) => events / 50,
  drainSeconds: () => 10,
  requests: () => 10,
  calmRequests: () => 2
} satisfies { [Name in keyof Counts]?: (counts: Counts) => number }

/** A loss is not among these, because no list can allow one. */
export const comparedCounts = [...Object.keys(allowances) as Array<keyof typeof allowances>, ...codes]
export type CountName = typeof comparedCounts[number]

export const countOf = (counts: Counts, name: CountName | "lost"): number => counts[name] ?? 0

/** The right value of a count, whatever the release does. */
export interface Bound {
  readonly cells: ReadonlyArray<Cell>
  readonly atMost: Partial<Record<CountName, number>>
}

/** A known fault. Each of its counts exceeds a bound in each of its cells. It excuses nothing that is worse than in the release. */
export interface ExpectedFailure {
  readonly name: string
  readonly cells: ReadonlyArray<Cell>
  readonly counts: ReadonlyArray<CountName>
}

/** A count that is clearly worse than the release's in each of these cells, on purpose. It excuses nothing beyond a bound. */
export interface AcceptedDifference {
  readonly cells: ReadonlyArray<Cell>
  readonly count: CountName
  readonly upTo: number
  /** What users have to do. The changelog must have these words. */
  readonly upgradeStep: string
}

export interface Expectations {
  readonly bounds: ReadonlyArray<Bound>
  readonly expectedFailures: ReadonlyArray<ExpectedFailure>
  readonly accepted: ReadonlyArray<AcceptedDifference>
}

/**
 * A count is clearly worse if it exceeds one and a half times the release's, and its allowance. So one stale key, dead letter or overlap is
 * worse than none. So is one warning, but one that the release logs too may come another two times.
 *
 * Many events can wait for nearly the same time. So that a second more doesn't decide, the release's count is that for half the time.
 */
export const isClearlyWorse = (name: CountName, tested: Counts, released: Counts): boolean => {
  const before = name === "waiting" ? released.delayed : countOf(released, name)
  const allowance = name in allowances ? allowances[name as keyof typeof allowances](tested) : before > 0 ? 2 : 0
  return countOf(tested, name) > 1.5 * before + allowance
}

/** A bound that allows no warnings but these. */
export const onlyWarnings = (...allowed: ReadonlyArray<Code>): Bound["atMost"] =>
  Object.fromEntries(codes.filter((code) => !allowed.includes(code)).map((code) => [code, 0]))

const ofCell = <A extends { readonly cells: ReadonlyArray<Cell> }>(list: ReadonlyArray<A>, cell: Cell) =>
  list.filter(({ cells }) => cells.includes(cell))

const againstBounds = (cell: Cell, name: CountName, counts: Counts, { bounds, expectedFailures }: Expectations) => {
  const most = Math.min(...ofCell(bounds, cell).map(({ atMost }) => atMost[name] ?? Infinity))
  const expected = ofCell(expectedFailures, cell).find(({ counts }) => counts.includes(name))
  const count = countOf(counts, name)
  if (count > most) return expected ? [] : [`${name} is ${count}, and the right value is at most ${most}`]
  return expected ? [`${name} no longer fails; remove that from the expected failure "${expected.name}"`] : []
}

const againstRelease = (cell: Cell, name: CountName, tested: Counts, released: Counts, lists: Expectations) => {
  const accepted = ofCell(lists.accepted, cell).find(({ count }) => count === name)
  if (!isClearlyWorse(name, tested, released)) {
    return accepted ? [`${name} is not clearly worse; remove that from the accepted differences`] : []
  }
  const count = countOf(tested, name)
  const text = `${name} is ${count}, which is clearly worse than the release's ${countOf(released, name)}`
  return accepted === undefined
    ? [text]
    : count > accepted.upTo
    ? [`${text}; ${accepted.upTo} are accepted`]
    : []
}

/** Says why a cell fails, whatever the release does. */
export const ownProblemsOf = (cell: Cell, { counts, faults }: Outcome, lists: Expectations): Array<string> =>
  counts === undefined ? [...faults] : [
    ...counts.lost > 0 ? [`${counts.lost} events are lost`] : [],
    ...faults,
    ...comparedCounts.flatMap((name) => againstBounds(cell, name, counts, lists))
  ]

/** Says why a cell fails beside the release. */
export const regressionsOf = (
  cell: Cell,
  { counts }: Outcome,
  released: Outcome,
  lists: Expectations
): Array<string> => {
  const before = released.counts
  if (before === undefined) return [`the release gives no counts: ${released.faults}`]
  return counts === undefined ? [] : comparedCounts.flatMap((name) => againstRelease(cell, name, counts, before, lists))
}

/** The upgrade steps that a changelog lacks. Line breaks count as blanks. */
export const missingSteps = (accepted: ReadonlyArray<AcceptedDifference>, changelog: string): Array<string> => {
  const inOneLine = (text: string) => text.trim().replaceAll(/\s+/g, " ")
  return accepted.map(({ upgradeStep }) => inOneLine(upgradeStep))
    .filter((step) => step === "" || !inOneLine(changelog).includes(step))
}

/** Runs a cell with the tested version and with a release, and judges it. */
import { type Release, releases } from "../released/history.ts"
import { type Cell, partsOf } from "./cells.ts"
import { comparedCounts, countOf, type Expectations, ownProblemsOf, regressionsOf } from "./judge.ts"
import { type Outcome, play } from "./play.ts"
import type { Version } from "./version.ts"

export interface Comparison {
  readonly tested: Version
  readonly released: Version
  readonly release: Release
  readonly lists: Expectations
  /** The first seed of the tested version. That of the release is 0. */
  readonly seed: number
}

/**
 * Peers race for a subscription after a trouble, and the winner decides what is repeated. Any change of the sources can change the
 * winner. So with peers a regression counts only if it shows with this many seeds in a row.
 */
const seedsForPeers = 4

const differencesOf = ({ counts: before }: Outcome, { counts: now }: Outcome): Array<string> =>
  before === undefined || now === undefined ? [] : (["lost", ...comparedCounts] as const)
    .filter((name) => countOf(before, name) !== countOf(now, name))
    .map((name) => `${name} ${countOf(before, name)} → ${countOf(now, name)}`)

export const compare = async (cell: Cell, { lists, release, released, seed, tested }: Comparison) => {
  const { trouble, worker } = partsOf(cell)
  if (worker.since !== undefined && releases.indexOf(worker.since) > releases.indexOf(release)) {
    return { differences: [], problems: ownProblemsOf(cell, await play(tested, worker, trouble, seed), lists) }
  }
  const own: Array<string> = []
  for (let round = 0;; round++) {
    const before = await play(released, worker, trouble, round)
    const now = await play(tested, worker, trouble, seed + round)
    own.push(...ownProblemsOf(cell, now, lists))
    const regressions = regressionsOf(cell, now, before, lists)
    if (regressions.length === 0 || worker.processes === 1 || round + 1 === seedsForPeers) {
      return { differences: differencesOf(before, now), problems: [...regressions, ...new Set(own)] }
    }
  }
}

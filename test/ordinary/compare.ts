/** Runs a cell with the tested version and with a release, and judges it. */
import { type Release, releases } from "../released/history.ts"
import { type Cell, partsOf } from "./cells.ts"
import { comparedCounts, type Expectations, problemsOf } from "./judge.ts"
import { play } from "./play.ts"
import type { Version } from "./version.ts"

export interface Comparison {
  readonly tested: Version
  readonly released: Version
  readonly release: Release
  readonly lists: Expectations
  /** The seed of the tested version. The release always has 0. */
  readonly seed: number
}

export const compare = async (cell: Cell, { lists, release, released, seed, tested }: Comparison) => {
  const { trouble, worker } = partsOf(cell)
  const isComparable = worker.since === undefined || releases.indexOf(worker.since) <= releases.indexOf(release)
  const before = isComparable ? await play(released, worker, trouble, 0) : undefined
  const now = await play(tested, worker, trouble, seed)
  const differences = (["lost", ...comparedCounts] as const).flatMap((name) => {
    const [from, to] = [before?.counts?.[name], now.counts?.[name]]
    return from === undefined || to === undefined || from === to ? [] : `${name} ${from} → ${to}`
  })
  return { differences, problems: problemsOf(cell, now, before, lists) }
}

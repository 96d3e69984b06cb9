/** The check of test/ordinary finds the faults of 0.9.0 and 0.10.0. Both come from git's history, so no mend changes this result. */
import { assert, it } from "@effect/vitest"
import { join } from "node:path"
import { type Cell, partsOf } from "../ordinary/cells.ts"
import { compare } from "../ordinary/compare.ts"
import { bounds } from "../ordinary/expectations.ts"
import { ownProblemsOf } from "../ordinary/judge.ts"
import { play } from "../ordinary/play.ts"
import { loadVersion } from "../ordinary/version.ts"
import { isMissing } from "../support/skipping.ts"
import { type Release, unpack, whyUnavailable } from "./history.ts"

const root = join(import.meta.dirname, "../..")
const [older, newer] = ["aa04f8c2", "6ca7d724"] as const

const versionOf = (release: Release) => {
  const folder = join(root, ".cache/released/ordinary", release)
  unpack(root, release, folder)
  return loadVersion(folder)
}

const regressions: ReadonlyArray<readonly [Cell, string]> = [
  ["retrying/outage", "deadLetters"],
  ["fanOut/deadTarget", "waiting"],
  ["projector/unload", "staleKeys"],
  ["longJobs/unload", "overlaps"]
]

const unavailable = whyUnavailable(root, older) ?? whyUnavailable(root, newer)

it.skipIf(isMissing(unavailable === undefined, `two releases need git's history: ${unavailable}`))(
  `ordinary programs show the regressions of ${newer}`,
  { timeout: 240_000 },
  async () => {
    const versions = { released: await versionOf(older), tested: await versionOf(newer) }
    const lists = { bounds: [], expectedFailures: [], accepted: [] }
    for (const [cell, count] of regressions) {
      const { problems } = await compare(cell, { ...versions, release: older, lists, seed: 0 })
      assert.match(
        problems.join("\n"),
        new RegExp(`${count} is \\d+, which is clearly worse than the release's 0`),
        cell
      )
    }
  }
)

const faulty = "8a2b87d2"

const faults: ReadonlyArray<readonly [Cell, string]> = [
  ["backlog/restart", "repeats"],
  ["largeBesideIdle/none", "drainSeconds"],
  ["timedProjector/slowCall", "staleKeys"],
  ["timedJobs/unload", "overlaps"],
  ["auditing/invalidEvent", "missingLetters"],
  ["pool/unevenUnload", "subscription_skipped"],
  ["plain/trickle", "calmRequests"]
]

const lacksFaulty = whyUnavailable(root, faulty)

it.skipIf(isMissing(lacksFaulty === undefined, `a release needs git's history: ${lacksFaulty}`))(
  `the bounds show the faults of ${faulty}`,
  { timeout: 240_000 },
  async () => {
    const version = await versionOf(faulty)
    for (const [cell, count] of faults) {
      const { trouble, worker } = partsOf(cell)
      const outcome = await play(version, worker, trouble, 0)
      const problems = ownProblemsOf(cell, outcome, { bounds, expectedFailures: [], accepted: [] })
      assert.match(problems.join("\n"), new RegExp(`${count} is \\d+, and the right value`), cell)
    }
  }
)

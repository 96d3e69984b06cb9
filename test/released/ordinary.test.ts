/** The check of test/ordinary finds what 0.9.0 made worse than 0.8.0. Both come from git's history, so no mend changes this result. */
import { assert, it } from "@effect/vitest"
import { join } from "node:path"
import type { Cell } from "../ordinary/cells.ts"
import { compare } from "../ordinary/compare.ts"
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

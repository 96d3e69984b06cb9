/**
 * Runs the workers of test/ordinary through their troubles, with today's `src` and with the last release's, in simulated time:
 *
 *     npx node scripts/soak/ordinary.ts [--release COMMIT] [--tested COMMIT] [--only PATTERN] [--seed N]
 *
 * It prints the counts that differ. A cell, such as `projector/unload`, fails for a loss, a stall, a count that is clearly worse than the
 * release's, or one beyond its bound. Each code of a warning is a count too. test/ordinary/counts.ts has the others, judge.ts the rule, and
 * expectations.ts the bounds and the exceptions.
 *
 * - `--release` compares with an earlier release. No difference is accepted then.
 * - `--tested` tests a commit in place of today's `src`. No failure is expected then, and no difference accepted.
 * - `--only` is a regular expression for the cells.
 * - `--seed` gives the tested version another jitter. No verdict should depend on it.
 *
 * `--release aa04f8c2 --tested 6ca7d724` shows what 0.9.0 made worse, and `--tested 8a2b87d2` the bounds that 0.10.0 misses. It needs git's history.
 */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { cells } from "../../test/ordinary/cells.ts"
import { compare } from "../../test/ordinary/compare.ts"
import { accepted, bounds, expectedFailures } from "../../test/ordinary/expectations.ts"
import { missingSteps } from "../../test/ordinary/judge.ts"
import { loadVersion } from "../../test/ordinary/version.ts"
import { lastRelease, parseRelease, unpack, whyUnavailable } from "../../test/released/history.ts"

const { values } = parseArgs({
  options: {
    release: { type: "string", default: lastRelease },
    tested: { type: "string" },
    only: { type: "string", default: "" },
    seed: { type: "string", default: "0" }
  }
})
const release = parseRelease(values.release)
const seed = Number(values.seed)
if (!Number.isInteger(seed)) throw new Error(`--seed ${values.seed}: not a whole number`)
const chosen = cells.filter((cell) => new RegExp(values.only).test(cell))
if (chosen.length === 0) throw new Error(`--only ${values.only}: matches no cell, such as ${cells[0]}`)

const root = join(import.meta.dirname, "../..")
const versionOf = (commit: string, role: string) => {
  const unavailable = whyUnavailable(root, commit)
  if (unavailable !== undefined) throw new Error(`this check needs git's history: ${unavailable}`)
  const folder = join(root, ".cache/ordinary", role)
  unpack(root, commit, folder)
  return loadVersion(folder)
}
const released = await versionOf(release, "released")
const tested = await (values.tested === undefined ? loadVersion(root) : versionOf(values.tested, "tested"))

const isToday = values.tested === undefined
const lists = {
  bounds,
  expectedFailures: isToday ? expectedFailures : [],
  accepted: isToday && release === lastRelease ? accepted : []
}

console.log(`The counts that differ, ${release} → ${values.tested ?? "today"}:`)
const width = Math.max(...chosen.map(({ length }) => length))
const failures = missingSteps(lists.accepted, readFileSync(join(root, "CHANGELOG.md"), "utf8"))
  .map((step) => `CHANGELOG.md lacks the upgrade step "${step}"`)
let passed = 0
for (const cell of chosen) {
  const { differences, problems } = await compare(cell, { tested, released, release, lists, seed })
  if (differences.length > 0) console.log(`  ${cell.padEnd(width)}  ${differences.join(", ")}`)
  if (problems.length === 0) passed++
  else failures.push([cell, ...problems].join("\n  "))
}

for (const { cells, name } of lists.expectedFailures) {
  if (cells.some((cell) => chosen.includes(cell))) console.log(`Expected to fail: ${name}`)
}
for (const failure of failures) console.log(`FAILED ${failure}`)
console.log(`${passed} passed, ${failures.length} failed`)
process.exitCode = failures.length === 0 ? 0 : 1

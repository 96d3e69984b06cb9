/**
 * Runs the tests of earlier releases that use only the public API against a build of today's sources:
 *
 *     npm run verify -- released -- [--release COMMIT]... [--no-broker] [-t PATTERN] [PART_OF_A_PATH]...
 *
 * The tests come from git's history. `test/released/selection.ts` chooses them, and `test/released/differences.ts` names
 * the accepted failures. Any other failure gives exit code 1. The tests on a real broker use the one that PULSAR_URL and
 * PULSAR_ADMIN_URL name, or start one.
 */
import { execFileSync } from "node:child_process"
import { cpSync, rmSync } from "node:fs"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { missingNames, publicModulesOf } from "../../test/released/api.ts"
import { acceptedIn } from "../../test/released/differences.ts"
import { parseRelease, type Release, releases, unpack, whyUnavailable } from "../../test/released/history.ts"
import { needsBroker, runFiles } from "../../test/released/run.ts"
import { unused, type Verdict, verdictOf } from "../../test/released/verdict.ts"
import { prepare } from "../../test/released/workspace.ts"

const { positionals: paths, values } = parseArgs({
  allowPositionals: true,
  options: {
    "release": { type: "string", multiple: true, default: [...releases] },
    "no-broker": { type: "boolean", default: false },
    "test": { type: "string", short: "t" }
  }
})
const chosen = values.release.map(parseRelease)
const isWholeRun = paths.length === 0 && values.test === undefined && !values["no-broker"]
const isWanted = (file: string) =>
  !(values["no-broker"] && needsBroker(file)) && (paths.length === 0 || paths.some((part) => file.includes(part)))

const root = join(import.meta.dirname, "../..")
const cache = join(root, ".cache/released")
const today = join(cache, "today")
// Tests start hundreds of Node processes.
process.env.NODE_COMPILE_CACHE ??= join(root, ".cache/node")

const report: Array<string> = []
let ran = 0
let passed = 0
let failed = 0

const fail = (...lines: ReadonlyArray<string>) => {
  failed++
  report.push(`FAILED ${lines.join("\n    ")}`)
}

/** The run takes a copy, because the tests and `npm pack` replace `dist`. */
const build = () => {
  execFileSync(process.execPath, [join(root, "scripts/build.ts")], { stdio: "inherit" })
  rmSync(today, { recursive: true, force: true })
  for (const name of ["dist", "package.json"]) cpSync(join(root, name), join(today, name), { recursive: true })
}

const judge = async (release: Release) => {
  console.log(`The tests of ${release}:`)
  const folder = join(cache, release)
  unpack(root, release, folder)
  const modules = await publicModulesOf(folder)
  const missing = await missingNames(modules, today)
  for (const name of missing) fail(`${release}: ${name} is no longer exported`)
  if (missing.length > 0) return

  const { candidates, others } = await prepare({ folder, modules, release, root, today })
  const outcomes = await runFiles(folder, candidates.filter(isWanted), values.test)
  const accepted = acceptedIn(release)
  const verdicts = Map.groupBy(outcomes, (outcome) => verdictOf(outcome, accepted))
  const count = (verdict: Verdict) => verdicts.get(verdict)?.length ?? 0

  const total = count("passed") + count("accepted") + count("failed")
  ran += total
  passed += count("passed")
  for (const { errors, file, place, test } of verdicts.get("failed") ?? []) {
    fail(`${release} ${file} > ${test}`, ...errors.map((error) => error.slice(0, 1000)), ...(place ? [place] : []))
  }
  for (const [file, title] of unused(accepted, outcomes, isWholeRun)) {
    report.push(`${release}: the accepted difference of "${title}" in ${file} matches no failure`)
  }
  report.push(
    `${release}: ${total} tests ran: ${count("passed")} passed, ` +
      `${count("accepted")} differ as accepted, ${count("failed")} failed. ${count("skipped")} were skipped. ` +
      `Left out for using internals: ${count("leftOut")} tests and ${others.filter(isWanted).length} whole files.`
  )
}

const obstacle = chosen.map((release) => whyUnavailable(root, release)).find((reason) => reason !== undefined)
if (obstacle !== undefined) {
  fail(`This suite needs a clone with its history, but ${obstacle}.`)
} else {
  build()
  for (const release of chosen) {
    const from = report.length
    await judge(release)
    // All releases take more than an hour, so a failure shouldn't wait for the end.
    if (release !== chosen.at(-1)) console.log(report.slice(from).join("\n"))
  }
  if (ran + failed === 0) fail("no test ran. Check the arguments.")
}
console.log(["", ...report, `${passed} passed, ${failed} failed`].join("\n"))
process.exitCode = failed === 0 ? 0 : 1

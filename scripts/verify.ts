/**
 * Runs the suites one after the other, and writes each result into docs/verification.md:
 *
 *     npm run verify -- [--fresh] [--list] [SUITE]...
 *
 * It resumes: a suite that has passed on the same sources and dependencies is left out, unless `--fresh` is given. Results of other
 * sources are dropped. The output of each suite stays in .cache/verify. Exit code 1 unless each chosen suite has passed.
 */
import { execFileSync, spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { parseArgs } from "node:util"
import { countTests, outcomeOf, readResults, withResults } from "./verify/results.ts"
import { suites } from "./verify/suites.ts"

const page = "docs/verification.md"
const product = ["src", "package.json", "package-lock.json", "tsconfig.json", "tsconfig.build.json", "scripts/build*"]
const code = [".", ":!*.md"]
const names = Object.keys(suites)

const git = (...args: ReadonlyArray<string>) => execFileSync("git", args, { encoding: "utf8" }).trim()

const isSameAs = (commit: string, paths: ReadonlyArray<string>) =>
  spawnSync("git", ["diff", "--quiet", commit, "--", ...paths]).status === 0

const stop = (why: string): never => {
  console.error(why)
  process.exit(1)
}

const run = async (name: string) => {
  const { args, env } = suites[name]
  const log = `.cache/verify/${name}.log`
  mkdirSync(".cache/verify", { recursive: true })
  writeFileSync(log, "")
  // Each suite starts its own servers. With CI set, a missing tool is a failure.
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([key]) => !key.startsWith("PULSAR_")))
  const began = Date.now()
  const child = spawn("npm", ["run", ...args], {
    env: { ...inherited, CI: "true", NO_COLOR: "1", ...env },
    stdio: ["ignore", "pipe", "pipe"]
  })
  for (const output of [child.stdout, child.stderr]) {
    output.on("data", (bytes) => appendFileSync(log, bytes)).pipe(process.stdout)
  }
  const [status] = await once(child, "close")
  if (status !== 0) copyFileSync(log, `.cache/verify/${name}.failed.log`)
  return {
    hasPassed: status === 0,
    minutes: Math.ceil((Date.now() - began) / 60_000),
    tests: countTests(readFileSync(log, "utf8"))
  }
}

const verify = async (chosen: ReadonlyArray<string>, isFresh: boolean) => {
  for (const name of chosen) if (!names.includes(name)) stop(`${name} is not one of ${names.join(", ")}`)
  const changes = git("status", "--porcelain", "--", ...code)
  if (changes !== "") stop(`A result belongs to a commit, so commit your changes first:\n${changes}`)
  const commit = git("rev-parse", "--short", "HEAD")
  const results = new Map(readResults(readFileSync(page, "utf8")))
  for (const [name, result] of results) {
    const isOutdated = !isSameAs(result.commit, product)
    if (isOutdated) console.log(`${name}: dropped, because ${result.commit} has other sources or is not in this clone`)
    if (isOutdated || (isFresh && chosen.includes(name) && result.outcome === "passed")) results.delete(name)
  }
  const save = () => writeFileSync(page, withResults(readFileSync(page, "utf8"), names, results))
  save()
  for (const name of chosen) {
    const before = results.get(name)
    if (before?.outcome === "passed") continue
    if (before !== undefined) console.log(`${name} has failed at ${before.commit}. A pass doesn't explain that.`)
    const { hasPassed, ...figures } = await run(name)
    if (!isSameAs(commit, code)) stop(`The code has changed while ${name} ran, so its result doesn't count.`)
    const outcome = outcomeOf(hasPassed, before && isSameAs(before.commit, code) ? before.outcome : undefined)
    results.set(name, { outcome, commit, ...figures })
    save()
  }
  for (const name of names) {
    const result = results.get(name)
    const note = result && !isSameAs(result.commit, code)
      ? ` at ${result.commit}; tests or scripts have changed since`
      : ""
    console.log(`${name}: ${result?.outcome ?? "not run"}${note}`)
  }
  process.exitCode = chosen.every((name) => results.get(name)?.outcome === "passed") ? 0 : 1
}

const readArguments = () => {
  try {
    return parseArgs({
      allowPositionals: true,
      options: { fresh: { type: "boolean", default: false }, list: { type: "boolean", default: false } }
    })
  } catch {
    return stop(`Usage: npm run verify -- [--fresh] [--list] [SUITE]...\nThe suites are ${names.join(", ")}.`)
  }
}

const { positionals, values } = readArguments()
if (values.list) console.log(JSON.stringify(names))
else await verify(positionals.length > 0 ? positionals : names, values.fresh)

/**
 * Runs suites one after the other, and ends with a line for each:
 *
 *     npm run verify -- [--release] [--nightly] [--list] [SUITE]...
 *     npm run verify -- SUITE -- ARGUMENT...
 *
 * Without a choice it runs the release check. `--list` only prints the chosen names. The output of each suite stays in
 * .cache/verify. Exit code 1 unless each chosen suite has passed.
 */
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { appendFileSync, copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { parseArgs } from "node:util"
import { countTests } from "./verify/countTests.ts"
import { nightlySuites, rareSuites, releaseSuites, suites } from "./verify/suites.ts"

const stop = (why: string): never => {
  console.error([
    why,
    "Usage: npm run verify -- [--release] [--nightly] [--list] [SUITE]...",
    "       npm run verify -- SUITE -- ARGUMENT...",
    `The release check has ${Object.keys(releaseSuites).join(", ")}.`,
    `The nightly suites are ${Object.keys(nightlySuites).join(", ")}.`,
    `The suites ${Object.keys(rareSuites).join(" and ")} run only by name.`
  ].join("\n"))
  process.exit(1)
}

const describeCode = (): string => {
  const git = (...args: ReadonlyArray<string>) => spawnSync("git", args, { encoding: "utf8" }).stdout?.trim()
  const commit = git("rev-parse", "--short", "HEAD") || "an unknown commit"
  return git("status", "--porcelain") ? `${commit} with uncommitted changes` : commit
}

const run = async (name: string, suiteArguments: ReadonlyArray<string>) => {
  const { command: [program, ...args], env } = suites[name]
  const log = `.cache/verify/${name}.log`
  const failureLog = `.cache/verify/${name}.failed.log`
  mkdirSync(".cache/verify", { recursive: true })
  writeFileSync(log, "")
  // Each suite starts its own servers. With CI set, a missing tool is a failure.
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([key]) => !key.startsWith("PULSAR_")))
  const began = Date.now()
  const codeAtStart = describeCode()
  const child = spawn(program, [...args, ...suiteArguments], {
    env: { ...inherited, CI: "true", NO_COLOR: "1", ...env },
    stdio: ["ignore", "pipe", "pipe"]
  })
  for (const output of [child.stdout, child.stderr]) {
    output.on("data", (bytes) => appendFileSync(log, bytes)).pipe(process.stdout)
  }
  const [status] = await once(child, "close")
  const hasPassed = status === 0
  const code = [...new Set([codeAtStart, describeCode()])].join(" and then ")
  const summary = [
    `${[name, ...suiteArguments].join(" ")}: ${hasPassed ? "passed" : "FAILED"} at ${code}`,
    `${Math.ceil((Date.now() - began) / 60_000)} min`,
    countTests(readFileSync(log, "utf8")),
    // A pass doesn't explain an earlier failure.
    hasPassed && existsSync(failureLog) ? `an earlier failure is in ${failureLog}` : ""
  ].filter((part) => part !== "").join("; ")
  appendFileSync(log, `\n${summary}\n`)
  if (!hasPassed) copyFileSync(log, failureLog)
  return { hasPassed, summary }
}

const readArguments = (args: Array<string>) => {
  try {
    return parseArgs({
      args,
      allowPositionals: true,
      options: { release: { type: "boolean" }, nightly: { type: "boolean" }, list: { type: "boolean" } }
    })
  } catch (error) {
    return stop((error as Error).message)
  }
}

const given = process.argv.slice(2)
const end = given.includes("--") ? given.indexOf("--") : given.length
const suiteArguments = given.slice(end + 1)
const { positionals: named, values } = readArguments(given.slice(0, end))
for (const name of named) if (!Object.hasOwn(suites, name)) stop(`There is no suite ${name}.`)
const chosen = new Set([
  ...(values.release || (!values.nightly && named.length === 0) ? Object.keys(releaseSuites) : []),
  ...(values.nightly ? Object.keys(nightlySuites) : []),
  ...named
])
if (suiteArguments.length > 0 && chosen.size > 1) stop("Name one suite for the arguments after --.")

if (values.list) {
  console.log(JSON.stringify([...chosen]))
} else {
  const results = []
  for (const name of chosen) results.push(await run(name, suiteArguments))
  for (const { summary } of results) console.log(summary)
  process.exitCode = results.every(({ hasPassed }) => hasPassed) ? 0 : 1
}

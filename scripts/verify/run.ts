/** Runs one task, keeps its output, and sums up its result in a line. */
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { appendFileSync, copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { countTests } from "./countTests.ts"
import type { Command, Task } from "./task.ts"

const describeCode = (): string => {
  const git = (...args: ReadonlyArray<string>) => spawnSync("git", args, { encoding: "utf8" }).stdout?.trim()
  const commit = git("rev-parse", "--short", "HEAD") || "an unknown commit"
  return git("status", "--porcelain") ? `${commit} with uncommitted changes` : commit
}

export const minutesSince = (began: number): string => `${((performance.now() - began) / 60_000).toFixed(1)} min`

const passes = async ({ env, words: [program, ...args] }: Command, onOutput: (bytes: Buffer) => void) => {
  // Each task starts its own servers. With CI set, a missing tool is a failure.
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([key]) => !key.startsWith("PULSAR_")))
  const child = spawn(program, args, {
    env: { ...inherited, CI: "true", NO_COLOR: "1", ...env },
    stdio: ["ignore", "pipe", "pipe"]
  })
  for (const output of [child.stdout, child.stderr]) output.on("data", onOutput)
  const [status] = await once(child, "close")
  return status === 0
}

interface Options {
  readonly title: string
  /** The path of the logs, without their endings. */
  readonly logs: string
  /** Whether another task may write at the same time. The output is then shown at the end, in one piece. */
  readonly hasNeighbour: boolean
}

export const run = async ({ commands }: Task, { hasNeighbour, logs, title }: Options) => {
  const [log, failureLog] = [`${logs}.log`, `${logs}.failed.log`]
  mkdirSync(".cache/verify", { recursive: true })
  writeFileSync(log, "")
  console.log(`\n${title} begins, and writes to ${log}`)
  const began = performance.now()
  const codeAtStart = describeCode()
  let hasPassed = true
  for (const command of commands) {
    const onOutput = (bytes: Buffer) => {
      appendFileSync(log, bytes)
      if (!hasNeighbour) process.stdout.write(bytes)
    }
    if (!await passes(command, onOutput)) hasPassed = false
  }
  const output = readFileSync(log, "utf8")
  const code = [...new Set([codeAtStart, describeCode()])].join(" and then ")
  const summary = [
    `${title}: ${hasPassed ? "passed" : "FAILED"} at ${code}`,
    minutesSince(began),
    commands.length === 0 ? "nothing to run" : countTests(output),
    // A pass doesn't explain an earlier failure.
    hasPassed && existsSync(failureLog) ? `an earlier failure is in ${failureLog}` : ""
  ].filter((part) => part !== "").join("; ")
  if (hasNeighbour) console.log(`\n${output}\n${summary}`)
  appendFileSync(log, `\n${summary}\n`)
  if (!hasPassed) copyFileSync(log, failureLog)
  return { hasPassed, summary }
}

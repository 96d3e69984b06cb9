/**
 * Commands as a user runs them: without the variables and the programs that npm and the tests have added.
 */
import { spawn } from "node:child_process"
import { delimiter, dirname } from "node:path"
import { onTestFinished, vi } from "vitest"

const isAdded =
  /^(npm_(?!config_(registry|cache|userconfig|cafile)$)|PULSAR_|OTEL_|VITEST|NODE_(ENV|PATH|COMPILE_CACHE)$)/
const userPath = process.env.PATH!.split(delimiter).filter((folder) => !folder.includes("node_modules"))

const userEnvironment = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !isAdded.test(name))),
  // The machine's own Node may be older than the package allows.
  PATH: [dirname(process.execPath), ...userPath].join(delimiter),
  NO_COLOR: "1",
  DO_NOT_TRACK: "1",
  DENO_NO_UPDATE_CHECK: "1",
  npm_config_audit: "false",
  npm_config_update_notifier: "false"
}

type Variables = Readonly<Record<string, string>>

const launch = (cwd: string, [command, ...args]: ReadonlyArray<string>, variables?: Variables) => {
  const child = spawn(command, args, { cwd, env: { ...userEnvironment, ...variables }, timeout: 450_000 })
  const output = { stdout: "", stderr: "" }
  for (const name of ["stdout", "stderr"] as const) child[name].on("data", (bytes) => output[name] += bytes)
  const exit = new Promise<number | null>((resolve, reject) => child.on("close", resolve).on("error", reject))
  return { child, output, exit }
}

/** Runs a command to a good end, and gives its standard output. */
export const run = (cwd: string, ...command: ReadonlyArray<string>): Promise<string> => runWith({}, cwd, ...command)

export const runWith = async (
  variables: Variables,
  cwd: string,
  ...command: ReadonlyArray<string>
): Promise<string> => {
  const { exit, output } = launch(cwd, command, variables)
  if (await exit !== 0) throw new Error(`${command.join(" ")} has failed:\n${output.stdout}${output.stderr}`)
  // On a busy machine the client rightly gives this warning, which says nothing about the installation.
  return output.stdout.replace(/^.*pulsar_code: ["']event_loop_blocked["'].*\n/gm, "").trim()
}

/** Starts a program that runs until it is stopped, or until the test ends. */
export const start = (cwd: string, command: ReadonlyArray<string>, variables?: Variables) => {
  const { child, exit, output } = launch(cwd, command, variables)
  onTestFinished(() => void child.kill("SIGKILL"))
  return {
    exit,
    /** Waits for a text on standard output, and gives the text. */
    printed: (pattern: RegExp): Promise<string> =>
      vi.waitFor(() => {
        const match = pattern.exec(output.stdout)
        if (match === null) throw new Error(`${pattern} is not in:\n${output.stdout}${output.stderr}`)
        return match[0]
      }, { timeout: 60_000 }),
    stop: (signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> => {
      child.kill(signal)
      return exit
    }
  }
}

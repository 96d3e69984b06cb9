/**
 * What the servers beside Pulsar share: finding their program, and a process that ends with the tests.
 */
import { spawn, type SpawnOptions } from "node:child_process"
import { once } from "node:events"
import { existsSync } from "node:fs"
import { delimiter, join } from "node:path"
import { setTimeout } from "node:timers/promises"

/** Looks in `folders`, and then on the PATH. */
export const findProgram = (name: string, folders: ReadonlyArray<string>): string | undefined =>
  [...folders, ...(process.env["PATH"] ?? "").split(delimiter)].map((folder) => join(folder, name)).find(existsSync)

/** Starts a server, and waits until `isReady`. Gives the function that stops it. */
export const startServer = async (
  program: string,
  args: ReadonlyArray<string>,
  options: SpawnOptions & { readonly stopSignal: NodeJS.Signals },
  isReady: (output: string) => boolean | Promise<boolean>
): Promise<() => Promise<void>> => {
  const child = spawn(program, args, { ...options, stdio: ["ignore", "ignore", "pipe"] })
  const exited = once(child, "exit")
  const kill = () => void child.kill(options.stopSignal)
  process.on("exit", kill)
  const stop = async () => {
    process.off("exit", kill)
    kill()
    await exited
  }
  let output = ""
  child.stderr!.setEncoding("utf8").on("data", (text: string) => output = (output + text).slice(-4000))
  for (const deadline = Date.now() + 90_000; !await isReady(output); await setTimeout(50)) {
    if (child.exitCode !== null || Date.now() > deadline) {
      await stop()
      throw new Error(`${program} did not start: ${output}`)
    }
  }
  return stop
}

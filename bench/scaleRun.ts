/**
 * Runs one scenario of the scale table, and collects the figures of its phases. The driver waits after each phase, while this
 * file does what it asks for: cut its connections, or probe its HTTP server.
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { Agent, get } from "node:http"
import { createInterface } from "node:readline"
import { startLink } from "./link.ts"
import type { Command } from "./table.ts"

/** The figures of each phase, by its name. */
export type Phases = Record<string, Record<string, number>>

/** Asks an HTTP server every 5 ms, without waiting for answers. The returned function stops, and gives the slowest answer. */
const probe = (port: number) => {
  const agent = new Agent({ keepAlive: true, maxSockets: 8 })
  const answers: Array<Promise<number>> = []
  const ask = () =>
    new Promise<number>((resolve) => {
      const start = performance.now()
      const done = () => resolve(performance.now() - start)
      get({ host: "127.0.0.1", port, agent }, (answer) => answer.resume().on("end", done)).on("error", done)
    })
  const timer = setInterval(() => answers.push(ask()), 5)
  return async () => {
    clearInterval(timer)
    const slowest = Math.max(...await Promise.all(answers))
    agent.destroy()
    return slowest
  }
}

/** With `roundTripMillis` the driver connects through a link with that delay, and each phase has its `requests`. */
export const runScenario = async (
  [program, ...flags]: Command,
  serviceUrl: string,
  args: ReadonlyArray<string>,
  roundTripMillis?: number
): Promise<Phases> => {
  const link = roundTripMillis === undefined
    ? undefined
    : await startLink(Number(new URL(serviceUrl).port), roundTripMillis)
  const child = spawn(program, [...flags, link?.url ?? serviceUrl, ...args], {
    stdio: ["pipe", "pipe", "inherit"],
    timeout: 600_000
  })
  const closed = once(child, "close")
  const phases: Phases = {}
  let endProbe: ReturnType<typeof probe> | undefined
  for await (const line of createInterface(child.stdout)) {
    if (!line.startsWith(`{"phase"`)) continue
    const { action = "", phase, ...figures } = JSON.parse(line)
    phases[phase] = { ...figures, requests: link?.takeRequests(), slowestMs: await endProbe?.() }
    endProbe = action.startsWith("probe") ? probe(Number(action.split(" ")[1])) : undefined
    if (action === "cut") link!.cut()
    child.stdin.write("\n")
  }
  link?.close()
  if ((await closed)[0] === 0) return phases
  console.error(`${flags.at(-1)} ${args.join(" ")} failed`)
  process.exitCode = 1
  return {}
}

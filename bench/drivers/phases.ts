/**
 * What the drivers of the scale table share: phases, memory, and the order that they send. `scaleRun.ts` reads the phases.
 */
import { once } from "node:events"
import { writeSync } from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { setTimeout as sleep } from "node:timers/promises"

const clocks = () => ({
  cpu: Object.values(process.cpuUsage()).reduce((a, b) => a + b) / 1000,
  wall: performance.now()
})
let since = clocks()

/** Ends a phase, and waits until the runner has done `action`. A phase without a name is not kept. */
export const endPhase = async (phase: string, figures: Record<string, number> = {}, action?: string): Promise<void> => {
  const { cpu, wall } = clocks()
  const line = { phase, cpuMs: cpu - since.cpu, wallMs: wall - since.wall, ...figures, action }
  since = clocks()
  writeSync(1, `${JSON.stringify(line)}\n`)
  await once(process.stdin, "data")
}

/** The heap and the buffers in kB, after forced collections. */
export const liveKb = async (): Promise<number> => {
  for (let i = 0; i < 2; i++) await sleep(30, gc!())
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return (heapUsed + arrayBuffers) / 1000
}

/** Starts an HTTP server, which the runner asks during the next phase. */
export const serveHttp = async (): Promise<void> => {
  const server = createServer((_, response) => response.end("ok"))
  await once(server.listen(0, "127.0.0.1"), "listening")
  const probe = `probe ${(server.address() as AddressInfo).port}`
  await endPhase("", {}, probe)
  await sleep(1000)
  await endPhase("", {}, probe)
}

export const range = (count: number): Array<number> => Array.from({ length: count }, (_, i) => i)

/** An order of about 230 bytes as JSON, plus its note. */
export const orderOf = (i: number, note: string) => ({
  customer: `customer-${i}`,
  id: `order-${i}`,
  lines: [0, 1, 2].map((k) => ({ price: 18.75, quantity: k + 1, sku: `sku-${k}` })),
  note,
  sentAt: 0
})

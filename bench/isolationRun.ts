/** What the workloads of `isolation.ts` share: a driver's process, and the tables. */
import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import type { Command } from "./table.ts"

/** `drivers/isolation.ts` says what each means for a consumer. */
export type Case = "no" | "partial" | "total" | "ignoring" | "tenants" | "tenants-paused"

export interface Row<Name extends Case> {
  readonly label: string
  readonly command: Command
  readonly name: Name
}

export interface Broker {
  readonly serviceUrl: string
  readonly adminUrl: string
}

export const startDriver = async <Name extends Case>(
  { command: [program, ...args], label, name }: Row<Name>,
  serviceUrl: string,
  topic: string,
  handlerMillis: number
) => {
  const child = spawn(program, [...args, serviceUrl, topic, `${handlerMillis}`, name], {
    stdio: ["pipe", "pipe", "inherit"]
  })
  /** When each message first succeeded, in that order. */
  const ends = new Map<number, number>()
  /** For each watched message, how many had succeeded when it first reached the client. */
  const arrivals = new Map<number, number>()
  const failed = { calls: 0 }
  await new Promise((resolve, reject) => {
    child.on("exit", () => reject(new Error(`${label} has ended`)))
    createInterface({ input: child.stdout }).on("line", (line) => {
      const [first, second] = line.split(" ")
      if (first === "ready") resolve(undefined)
      else if (first === "failed") failed.calls++
      else if (first === "arrived") arrivals.getOrInsert(Number(second), ends.size)
      else ends.getOrInsert(Number(first), Number(second))
    })
  })
  return { label, name, ends, arrivals, failed, stop: () => child.stdin.end() }
}

/** The messages that have succeeded after a later one of their key. A key's numbers must rise in the order of sending. */
export const countOutOfOrder = (ends: ReadonlyMap<number, number>, keys: ReadonlyArray<number | string>): number => {
  const newest = new Map<number | string, number>()
  let count = 0
  for (const number of ends.keys()) {
    if (number < (newest.get(keys[number]) ?? -1)) count++
    else newest.set(keys[number], number)
  }
  return count
}

export const percentile = (share: number, millis: ReadonlyArray<number>): string =>
  `${millis.toSorted((a, b) => a - b)[Math.floor(share * millis.length)]} ms`

export const printRow = (...cells: ReadonlyArray<number | string>): void => console.log(`| ${cells.join(" | ")} |`)

export const printHead = (labels: ReadonlyArray<string>, figures: ReadonlyArray<string>): void => {
  console.log()
  printRow(...labels, ...figures)
  printRow(...labels.map(() => "---"), ...figures.map(() => "---:"))
}

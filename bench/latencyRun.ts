/**
 * Runs the periods of the latency table between a sender and a receiver, and computes a row from them.
 */
import { spawn } from "node:child_process"
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { createInterface } from "node:readline"
import { javaCommand, run } from "../test/pulsar/cache.ts"
import type { Command } from "./table.ts"

type Times = ReadonlyArray<number>
type Pause = readonly [from: number, to: number]

interface Report {
  /** Its garbage collections. Only Node reports them. */
  readonly pauses?: ReadonlyArray<Pause>
}

export interface Period {
  readonly due: Times
  readonly sender: Report & { readonly start: number; readonly sent: Times; readonly confirmed: Times }
  readonly receiver: Report & { readonly handled: Times }
}

export interface Driver {
  readonly ask: <A>(line: string) => Promise<A>
  readonly stop: () => void
}

export const startDriver = async ([program, ...args]: Command): Promise<Driver> => {
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] })
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const answer = async <A>(): Promise<A> => {
    const { done, value } = await lines.next()
    if (done) throw new Error(`${args.join(" ")} has ended`)
    if (value.startsWith(`{"`)) return JSON.parse(value)
    console.error(value)
    return answer()
  }
  await answer()
  return {
    ask: (line) => {
      child.stdin.write(`${line}\n`)
      return answer()
    },
    stop: () => child.kill()
  }
}

const periodSeconds = 4

export const runPeriod = async (from: Driver, to: Driver, rate: number): Promise<Period> => {
  const line = `${rate * periodSeconds} ${rate}`
  const [receiver, sender] = await Promise.all([to.ask<Period["receiver"]>(line), from.ask<Period["sender"]>(line)])
  return { due: sender.sent.map((_, i) => sender.start + i * 1000 / rate), sender, receiver }
}

/** Makes the broker's JVM log when it stops all threads. The returned function reads those pauses. */
export const watchPauses = async ({ dataDir, pid }: { readonly dataDir: string; readonly pid: number }) => {
  const file = join(dataDir, "pauses.log")
  await run(javaCommand("jcmd"), [`${pid}`, "VM.log", `output=${file}`, "what=safepoint", "decorators=timenanos"])
  return (): ReadonlyArray<Pause> =>
    Array.from(
      readFileSync(file, "utf8").matchAll(/^\[(\d+)ns.*Total: (\d+) ns/gm),
      ([, end, length]) => [(Number(end) - Number(length)) / 1e6, Number(end) / 1e6]
    )
}

const quantile = (values: Times, share: number) => Float64Array.from(values).sort()[Math.floor(values.length * share)]
const sum = (values: Times) => values.reduce((a, b) => a + b, 0)
const latenciesOf = ({ due, receiver }: Period) => due.map((at, i) => receiver.handled[i] - at)

export const columns = [
  "median",
  "99th percentile",
  "of the median round",
  "of each round",
  "of the median period",
  "of each period",
  "before the send",
  "to the receipt",
  "after it",
  "broker paused",
  "Node paused"
]

/** The figures of `columns`, in milliseconds. README.md describes them. */
export const cellsOf = (
  rounds: ReadonlyArray<ReadonlyArray<Period>>,
  brokerPauses: ReadonlyArray<Pause>
): ReadonlyArray<string> => {
  const periods = rounds.flat()
  const latencies = periods.map(latenciesOf)
  const tail = quantile(latencies.flat(), 0.99)
  const medianAndRange = (groups: ReadonlyArray<Times>) => {
    const tails = groups.map((each) => quantile(each, 0.99))
    return [quantile(tails, 0.5), [Math.min(...tails), Math.max(...tails)]]
  }
  const slowest = periods.flatMap(({ due, receiver, sender }, period) =>
    due.flatMap((at, i) => {
      if (latencies[period][i] < tail) return []
      const [sent, handled] = [sender.sent[i], receiver.handled[i]]
      // The handler may run before the sender has the receipt.
      const confirmed = Math.min(sender.confirmed[i], handled)
      const during = (pauses: ReadonlyArray<Pause> = []) =>
        sum(pauses.map(([from, to]) => Math.max(0, Math.min(to, handled) - Math.max(from, at))))
      const collecting = during(sender.pauses) + during(receiver.pauses)
      return [[sent - at, confirmed - sent, handled - confirmed, during(brokerPauses), collecting]]
    })
  )
  return [
    quantile(latencies.flat(), 0.5),
    tail,
    ...medianAndRange(rounds.map((round) => round.flatMap(latenciesOf))),
    ...medianAndRange(latencies),
    ...slowest[0].map((_, part) => sum(slowest.map((parts) => parts[part])) / slowest.length)
  ].map((cell) => [cell].flat().map((millis) => millis.toFixed(1)).join(" to "))
}

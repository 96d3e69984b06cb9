/**
 * The latency table: the time from a send to its handler, and where the slowest messages spend it. README.md has the method.
 */
import { randomUUID } from "node:crypto"
import { join } from "node:path"
import type { RunningBroker } from "../test/pulsar/broker.ts"
import type { Settings } from "./clients.ts"
import { cellsOf, columns, type Period, runPeriod, startDriver, watchPauses } from "./latencyRun.ts"
import { type Command, inTurns } from "./table.ts"

interface Stage {
  /** A stage without a name only warms up. */
  readonly name?: string
  readonly rate: number
  readonly periods: number
}

/** A rate at which both clients and the broker leave part of two cores idle. */
const rate = 12_400

/** They follow each other at once, because V8 shrinks the heap of an idle process. */
const stages: ReadonlyArray<Stage> = [
  { rate, periods: 2 },
  { name: "12,400, after 8 s", rate, periods: 1 },
  { rate, periods: 7 },
  { name: "12,400, warm", rate, periods: 5 },
  { name: "1,240, warm", rate: rate / 10, periods: 5 }
]

/** Starts a sender and a receiver, and gives the periods of each stage. */
const runStages = async (command: Command, serviceUrl: string, stages: ReadonlyArray<Stage>) => {
  const topic = `latency-${randomUUID()}`
  const receiver = await startDriver([...command, serviceUrl, "receive", topic])
  const sender = await startDriver([...command, serviceUrl, "send", topic])
  const kept = stages.map((): Array<Period> => [])
  try {
    for (const [i, { name, periods, rate }] of stages.entries()) {
      for (let left = periods; left > 0; left--) {
        const period = await runPeriod(sender, receiver, rate)
        if (name !== undefined) kept[i].push(period)
      }
    }
    return kept
  } finally {
    sender.stop()
    receiver.stop()
  }
}

export const compareLatency = async ({ choose, clients, rounds }: Settings, broker: RunningBroker): Promise<void> => {
  const floor = { label: "no client", command: [process.execPath, join(import.meta.dirname, "latencyFloor.ts")] }
  const rows = choose([...clients.peers("latency"), ...clients.own("latency"), floor])
  const brokerPauses = await watchPauses(broker)
  // Warms the broker up, so that the first client doesn't pay for that.
  await runStages(floor.command, broker.serviceUrl, [{ rate, periods: 10 }])
  const runs = rows.map((): Array<Array<Array<Period>>> => [])
  for (const [i, { command }] of inTurns([...rows.entries()], rounds)) {
    runs[i].push(await runStages(command, broker.serviceUrl, stages))
  }
  console.log(`\n## Latency\n\n| messages a second | client | ${columns.join(" | ")} |`)
  console.log(`| --- | --- |${" ---: |".repeat(columns.length)}`)
  for (const [stage, { name }] of stages.entries()) {
    if (name === undefined) continue
    for (const [i, { label }] of rows.entries()) {
      const cells = cellsOf(runs[i].map((run) => run[stage]), brokerPauses())
      console.log(`| ${[i === 0 ? name : "", label, ...cells].join(" | ")} |`)
    }
  }
}

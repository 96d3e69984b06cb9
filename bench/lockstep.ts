/**
 * Compares the CPU time of builds of this client on the typed service, also on a busy machine:
 *
 *     node bench/lockstep.ts produce|consume [--driver service] [--mode consume-by-key] [--format json] [--file PATH]
 *                            [--warmup 50000] [--rounds 25] [--turn 2000] [--burst 100] [--topics 1] [--core 1] CHECKOUT...
 *
 * Each checkout needs `npm run bench:build`. The first one is the reference. Name it twice, to see the noise. `--driver`, `--mode`,
 * `--format` and `--file` choose the work, as `drivers/serviceWork.ts` describes. Consumers get the entries that the first
 * checkout's producer writes for the same work. With `--topics`, they read that many topics without partitions, and each turn is one write
 * with a burst for each topic, which makes a backlog.
 *
 * This program is the broker of all clients. They share one core with it and take short turns, so a machine whose speed varies slows
 * them alike. It has the idle priority, so it writes the next burst only when the client sleeps, and the size of a read doesn't depend
 * on the load. The stub broker can't do that, because it serves all its clients at once. It needs Linux, `taskset` and `chrt`.
 */
import { execFileSync } from "node:child_process"
import { resolve } from "node:path"
import { parseArgs } from "node:util"
import { MeasuredProcess } from "./lockstep/measuredProcess.ts"
import { emptyTopic, PacedBroker, type Stored } from "./lockstep/pacedBroker.ts"

const text = (fallback: string) => ({ type: "string", default: fallback } as const)
const { positionals: [side, ...checkouts], values } = parseArgs({
  allowPositionals: true,
  options: {
    driver: text("service"),
    mode: { type: "string" },
    format: text("json"),
    file: text(""),
    warmup: text("50000"),
    rounds: text("25"),
    turn: text("2000"),
    burst: text("100"),
    topics: text("1"),
    core: text("1")
  }
})
if ((side !== "produce" && side !== "consume") || checkouts.length === 0) {
  throw new Error("give produce or consume, and then the checkouts")
}
const [warmup, rounds, turn, burst] = [values.warmup, values.rounds, values.turn, values.burst].map(Number)
const topics = Array.from({ length: Number(values.topics) }, (_, i) => `orders-${i}`)

const start = async (checkout: string, side: "produce" | "consume", stored: Stored | undefined) => {
  const broker = await PacedBroker.start(stored)
  const driver = resolve(checkout, `.cache/bench/drivers/${values.driver}.js`)
  const mode = values.mode?.replace(/^consume/, side) ?? `${side}-by-key`
  // The count is never reached, so the driver works until it is ended.
  const hasBacklog = side === "consume" && topics.length > 1
  const work = [broker.url, hasBacklog ? topics.join() : "orders", mode, values.format, "1000000000", values.file]
  const child = new MeasuredProcess(values.core, [driver, ...work])
  const takeTurn = (count = turn) => hasBacklog ? broker.deliverBacklog(count, burst) : broker.work(side, count, burst)
  return { checkout, child, takeTurn }
}

const filledTopic = async (): Promise<Stored> => {
  const stored = emptyTopic()
  const { child, takeTurn } = await start(checkouts[0], "produce", stored)
  await takeTurn(5 * turn)
  child.stop()
  return stored
}

const stored = side === "consume" ? await filledTopic() : undefined
const clients = await Promise.all(checkouts.map((checkout) => start(checkout, side, stored)))

await Promise.all(clients.map(({ takeTurn }) => takeTurn()))
execFileSync("taskset", ["--all-tasks", "--pid", "--cpu-list", values.core, String(process.pid)])
execFileSync("chrt", ["--idle", "--pid", "0", String(process.pid)])

/** Each round begins one client later. Returns the nanoseconds of each. */
const round = async (index: number) => {
  const before = clients.map(({ child }) => child.cpuNanos)
  for (let i = 0; i < clients.length; i++) await clients[(index + i) % clients.length].takeTurn()
  return clients.map(({ child }, i) => child.cpuNanos - before[i])
}
const allocated = () => Promise.all(clients.map(({ child }) => child.allocatedBytes()))

for (let i = 1; i < warmup / turn; i++) await round(i)
const bytesBefore = await allocated()
const times: Array<ReadonlyArray<number>> = []
for (let i = 0; i < rounds; i++) times.push(await round(i))
const bytesAfter = await allocated()

const median = (list: ReadonlyArray<number>) => list.toSorted((a, b) => a - b)[list.length >> 1]
const total = (client: number) => times.reduce((sum, each) => sum + each[client], 0)
console.log("| checkout | µs a message | ratio | ratio in the median round | bytes allocated a message |")
console.log("| --- | ---: | ---: | ---: | ---: |")
for (const [i, { checkout }] of clients.entries()) {
  const cells = [
    checkout,
    (total(i) / rounds / turn / 1000).toFixed(1),
    (total(i) / total(0)).toFixed(2),
    median(times.map((each) => each[i] / each[0])).toFixed(3),
    ((bytesAfter[i] - bytesBefore[i]) / rounds / turn).toFixed(0)
  ]
  console.log(`| ${cells.join(" | ")} |`)
}
process.exit(0)

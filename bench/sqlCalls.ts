/**
 * The client's CPU time for one `outbox.send` or `inbox.once`, beside the same SQL by hand, on a PostgreSQL that this program starts:
 *
 *     node bench/sqlCalls.ts [--rounds 5] [--calls 500] [--warm-up 12] [--only TEXT] [--beside CHECKOUT]...
 *
 * Each checkout must be built. Each row has a process of its own, and the rows of a workload take turns.
 * `--warm-up` counts the rounds that come first, while V8 still compiles. `--only` picks workloads by a part of their name.
 */
import { type ChildProcess, fork } from "node:child_process"
import { once } from "node:events"
import { cpSync } from "node:fs"
import { basename, join, resolve } from "node:path"
import { parseArgs } from "node:util"
import { startPostgres } from "../test/servers/postgres.ts"
import type { Task } from "./drivers/sqlCalls.ts"

const { values: options } = parseArgs({
  options: {
    "rounds": { type: "string", default: "5" },
    "calls": { type: "string", default: "500" },
    "warm-up": { type: "string", default: "12" },
    "only": { type: "string", default: "" },
    "beside": { type: "string", multiple: true, default: [] }
  }
})
const [rounds, calls, warmUp] = [options.rounds, options.calls, options["warm-up"]].map(Number)

const own = join(import.meta.dirname, "..")
interface Row {
  readonly label: string
  readonly checkout: string
  readonly way: Task["way"]
}

const rowsOf = (api: Task["api"]): ReadonlyArray<Row> => [
  { label: "the least SQL by hand", checkout: own, way: "byHand" },
  ...api === "promises" ? [{ label: "this client's SQL by hand", checkout: own, way: "replay" } as const] : [],
  { label: "this client", checkout: own, way: "package" },
  ...options.beside.map((folder): Row => ({
    label: basename(resolve(folder)),
    checkout: resolve(folder),
    way: "package"
  }))
]

const answerOf = (driver: ChildProcess): Promise<number> =>
  new Promise((resolve, reject) => {
    const fail = () => reject(new Error("a driver has failed"))
    driver.once("exit", fail).once("message", (answer) => {
      driver.off("exit", fail)
      resolve(answer as number)
    })
  })

/** Inside a checkout, the name `effect-pulsar` means that checkout's build. */
const startDriver = async (checkout: string, task: Task) => {
  const file = join(checkout, ".cache/sqlCalls.ts")
  cpSync(join(import.meta.dirname, "drivers/sqlCalls.ts"), file)
  const driver = fork(file, [JSON.stringify(task)])
  await answerOf(driver)
  return {
    measure: () => (driver.send("round"), answerOf(driver)),
    async [Symbol.asyncDispose]() {
      if (!driver.connected) return
      driver.disconnect()
      await once(driver, "exit")
    }
  }
}

/** Gives the figures of each row, round by round. */
const measure = async (workload: Omit<Task, "way">) => {
  await using stack = new AsyncDisposableStack()
  const drivers = []
  for (const { checkout, way } of rowsOf(workload.api)) {
    drivers.push(stack.use(await startDriver(checkout, { ...workload, way })))
  }
  const figures = drivers.map((): Array<number> => [])
  for (let round = 0; round < warmUp + rounds; round++) {
    for (const [i, driver] of drivers.entries()) figures[i].push(await driver.measure())
  }
  return figures.map((all) => all.slice(warmUp))
}

const median = (values: ReadonlyArray<number>) => values.toSorted((a, b) => a - b)[values.length >> 1]
const rangeOf = (values: ReadonlyArray<number>, digits: number) =>
  `${Math.min(...values).toFixed(digits)} to ${Math.max(...values).toFixed(digits)}`
const printRow = (...cells: ReadonlyArray<string>) => console.log(`| ${cells.join(" | ")} |`)

const postgres = await startPostgres()
try {
  printRow("workload", "client", "CPU a call", "range", "CPU to the least SQL's", "range")
  printRow("---", "---", "---:", "---:", "---:", "---:")
  for (const call of ["outbox.send", "inbox.once"] as const) {
    for (const api of ["Effect", "promises"] as const) {
      const workload = `\`${call}\` with ${api}`
      if (!workload.includes(options.only)) continue
      const figures = await measure({ url: `${postgres.url}/postgres`, api, call, calls })
      for (const [i, micros] of figures.entries()) {
        const ratios = micros.map((it, round) => it / figures[0][round])
        printRow(
          i === 0 ? workload : "",
          rowsOf(api)[i].label,
          `${median(micros).toFixed(0)} µs`,
          rangeOf(micros, 0),
          ...i === 0 ? ["", ""] : [median(ratios).toFixed(2), rangeOf(ratios, 2)]
        )
      }
    }
  }
} finally {
  await postgres.stop()
}

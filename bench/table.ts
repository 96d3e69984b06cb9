/**
 * Runs drivers in turns, and prints the medians of their figures as rows of a Markdown table.
 */
import { exec } from "../test/pulsar/cache.ts"

export type Command = ReadonlyArray<string>

export interface Client {
  readonly label: string
  readonly command: Command
  /** The same for the rows that differ only in the checkout. */
  readonly twin?: string
}

export interface Figures {
  readonly msgs_per_s: number
  readonly cpu_s: number
  readonly peak_rss_mb: number
}

interface Run extends Figures {
  /** Java's compiler was still at work at the limit of its warm-up. */
  readonly is_cold?: boolean
}

/** Lists the rows once for each round. Each round starts one row later, so that no row always has the first turn. */
export const inTurns = <Row>(rows: ReadonlyArray<Row>, rounds: number): ReadonlyArray<Row> =>
  Array.from({ length: rounds }, (_, round) => rows.map((_, i) => rows[(round + i) % rows.length])).flat()

/** Runs the rows in turns. With `together`, twins run at the same time, so that the machine's changing speed affects them alike. */
export const takeTurns = async <Row extends Client>(
  rows: ReadonlyArray<Row>,
  { rounds, together }: { readonly rounds: number; readonly together: boolean },
  turn: (row: Row, meet: Meet) => Promise<void>
): Promise<void> => {
  const groups = [...Map.groupBy(rows, (row) => together ? row.twin ?? row : row).values()]
  for (const group of inTurns(groups, rounds)) {
    const { promise, resolve } = Promise.withResolvers<void>()
    let missing = group.length
    const meet = () => {
      if (--missing === 0) resolve()
      return promise
    }
    await Promise.all(group.map((row) => turn(row, meet)))
  }
}

/** Waits for the rows that share the core, once in a turn. Otherwise a row that lags would have the core to itself at its end. */
export type Meet = () => Promise<void>

/** Undefined when the driver fails. */
export const runDriver = async ([program, ...args]: Command): Promise<Run | undefined> => {
  const { stderr, stdout } = await exec(program, args, { timeoutMs: 300_000 })
    .catch((error) => ({ stderr: String(error), stdout: "" }))
  // A driver that falls into one of the client's traps may not measure what it says.
  for (const code of new Set(stdout.match(/(?<=pulsar_code: ')\w+/g))) console.error(`${args[0]} has logged ${code}`)
  const line = stdout.split("\n").findLast((line) => line.startsWith(`{"`))
  if (line !== undefined) return JSON.parse(line) as Run
  console.error(`${program} ${args.join(" ")} failed: ${stderr.slice(-300)}`)
  process.exitCode = 1
  return undefined
}

/** The figures of each client, by its label. */
export class Results {
  private readonly runs = new Map<string, Array<Run | undefined>>()

  async measure(label: string, command: Command): Promise<void> {
    const runs = this.runs.get(label) ?? []
    this.runs.set(label, runs)
    if (!runs.includes(undefined)) runs.push(await runDriver(command))
  }

  cpuRatio(label: string, base: string): string {
    const [runs, baseRuns] = [this.runs.get(label), this.runs.get(base)]
    return isWhole(runs) && isWhole(baseRuns)
      ? (median(runs, "cpu_s") / median(baseRuns, "cpu_s")).toFixed(2)
      : "unknown"
  }

  print(workload: string, count: number): void {
    const java = this.runs.get("Java")
    for (const [i, [label, runs]] of [...this.runs].entries()) {
      const cold = runs.filter((run) => run?.is_cold).length
      const client = cold === 0 ? label : `${label}, not warm in ${cold} of ${runs.length} rounds`
      console.log(`| ${[i === 0 ? workload : "", client, ...cellsOf(runs, java, count)].join(" | ")} |`)
    }
  }
}

export const printHeader = (title: string): void => {
  console.log(`\n## ${title}\n`)
  console.log("| workload | client | messages a second | CPU a message | range | CPU to Java's | peak RSS |")
  console.log("| --- | --- | ---: | ---: | ---: | ---: | ---: |")
}

type Runs = ReadonlyArray<Figures | undefined>

const isWhole = (runs: Runs | undefined): runs is ReadonlyArray<Figures> =>
  runs !== undefined && !runs.includes(undefined)

const sorted = (runs: ReadonlyArray<Figures>, figure: keyof Figures) =>
  runs.map((run) => run[figure]).sort((a, b) => a - b)

const median = (runs: ReadonlyArray<Figures>, figure: keyof Figures) => sorted(runs, figure)[runs.length >> 1]

const format = (value: number) => value.toLocaleString("en", { maximumSignificantDigits: 3 })

const cellsOf = (runs: Runs, java: Runs | undefined, count: number): ReadonlyArray<string> => {
  if (!isWhole(runs)) return ["failed", "", "", "", ""]
  const cpu = median(runs, "cpu_s")
  const [scale, unit] = cpu / count < 1e-3 ? [1e6 / count, "µs"] : [1e3 / count, "ms"]
  return [
    format(median(runs, "msgs_per_s")),
    `${format(cpu * scale)} ${unit}`,
    [0, -1].map((at) => format(sorted(runs, "cpu_s").at(at)! * scale)).join(" to "),
    isWhole(java) ? (cpu / median(java, "cpu_s")).toFixed(2) : "",
    `${Math.round(median(runs, "peak_rss_mb"))} MB`
  ]
}

/**
 * The scale table: many topics and partitions, pauses beside an HTTP server, and a slow link. A row is a figure, and a
 * column a client.
 */
import { admin } from "../test/pulsar/admin.ts"
import type { Settings } from "./clients.ts"
import { type Phases, runScenario } from "./scaleRun.ts"
import { type Client, takeTurns } from "./table.ts"

type Figure = readonly [name: string, unit: string, of: (phases: Phases, size: number) => number]

interface Workload {
  readonly scenario: string
  readonly sizes: ReadonlyArray<number>
  /** What a size counts. */
  readonly noun: string
  /** The columns that have this scenario, beside the checkouts with their default metrics. */
  readonly also: ReadonlyArray<"Java" | "namespace" | "no client">
  readonly roundTripMillis?: number
  readonly figures: ReadonlyArray<Figure>
}

const cpuEach: Figure = ["CPU a message", "µs", ({ send }) => send.cpuMs * 1000 / send.count]
const rate: Figure = ["messages a second", "", ({ send }) => send.count * 1000 / send.wallMs]
const slowest: Figure = ["slowest HTTP answer", "ms", ({ work }) => work.slowestMs]

const workloads: ReadonlyArray<Workload> = [
  {
    scenario: "producers",
    sizes: [200, 2000],
    noun: "producers",
    also: ["Java", "namespace"],
    figures: [
      cpuEach,
      ["heap for each", "kB", ({ openHeap }, size) => openHeap.kb / size],
      ["metrics page", "kB", ({ page }) => page.kb],
      ["CPU when idle", "%", ({ idle }) => 100 * idle.cpuMs / idle.wallMs],
      ["CPU to open", "ms", ({ open }) => open.cpuMs],
      ["CPU to close", "ms", ({ close }) => close.cpuMs],
      ["longest pause while they open", "ms", ({ open }) => open.pauseMs],
      ["longest pause while they close", "ms", ({ close }) => close.pauseMs]
    ]
  },
  { scenario: "multi", sizes: [2000], noun: "topics of `makeMulti`", also: [], figures: [cpuEach] },
  {
    scenario: "partitions",
    sizes: [100, 1000],
    noun: "partitions",
    also: ["Java", "namespace"],
    roundTripMillis: 0,
    figures: [
      ["heap for each, producer", "kB", ({ producerHeap }, size) => producerHeap.kb / size],
      ["heap for each, consumer", "kB", ({ consumerHeap }, size) => consumerHeap.kb / size],
      ["CPU to open both", "ms", ({ consumer, producer }) => producer.cpuMs + consumer.cpuMs],
      ["CPU to reconnect", "ms", ({ reconnect }) => reconnect.cpuMs],
      ["CPU to close", "ms", ({ close }) => close.cpuMs],
      ["requests after a cut connection", "", ({ reconnect }) => reconnect.requests]
    ]
  },
  {
    scenario: "ordered",
    sizes: [100],
    noun: "partitions in order",
    also: [],
    figures: [["handlers at once, of 100", "", ({ work }) => work.atOnce]]
  },
  {
    scenario: "view",
    sizes: [500_000],
    noun: "keys of a view",
    also: ["Java", "no client"],
    figures: [slowest]
  },
  {
    scenario: "large",
    sizes: [10],
    noun: "messages of 25 MB",
    also: ["Java", "no client"],
    figures: [slowest]
  },
  {
    scenario: "distance",
    sizes: [1000, 10_000],
    noun: "in flight over 50 ms",
    also: ["Java"],
    roundTripMillis: 50,
    figures: [rate]
  },
  { scenario: "highest", sizes: [100_000], noun: "messages out and in", also: ["Java"], figures: [rate] }
]

const format = (value: number) => value.toLocaleString("en", { maximumSignificantDigits: 3 })

/** NaN if a client lacks the figure. */
const medianOf = (runs: ReadonlyArray<Phases>, [, , of]: Figure, size: number): number => {
  try {
    return runs.map((phases) => of(phases, size)).sort((a, b) => a - b)[runs.length >> 1] ?? NaN
  } catch {
    return NaN
  }
}

export const compareScale = async (
  { choose, clients, only, ...turns }: Settings,
  { adminUrl, serviceUrl }: { readonly adminUrl: string; readonly serviceUrl: string }
): Promise<void> => {
  const [own] = clients.own("scale")
  const columns = choose<Client & { readonly kind?: Workload["also"][number] }>([
    ...clients.peers("scale").map((client) => ({ ...client, kind: "Java" as const })),
    ...clients.own("scale"),
    ...clients.own("scale", "metrics by namespace").map((client) => ({ ...client, kind: "namespace" as const })),
    { label: "no client", command: clients.floor("scale"), kind: "no client" }
  ])
  const byOwn = (scenario: string, size: number) => runScenario(own.command, serviceUrl, ["none", scenario, `${size}`])

  /** Creates the topics of a scenario, so that no client pays for that. */
  const prepare = async (scenario: string, size: number) => {
    const put = (path: string, body: unknown) => admin(adminUrl).request("PUT", path, body).catch(() => {})
    if (scenario === "producers" || scenario === "multi") await put(`namespaces/public/t${size}`, {})
    if (scenario === "producers") await byOwn("multi", size)
    if (scenario === "view") await byOwn("seedView", size)
    if (scenario !== "partitions" && scenario !== "ordered") return
    await put(`namespaces/public/p${size}`, {})
    await put(`persistent/public/p${size}/t/partitions`, size)
    if (scenario === "ordered") await byOwn("seedPartitions", size)
  }

  /** Prints the rows of one size. */
  const compare = async ({ also, figures, noun, roundTripMillis, scenario }: Workload, size: number) => {
    await prepare(scenario, size)
    const measured = columns.map((column) => ({ ...column, runs: [] as Array<Phases> }))
    await takeTurns(measured, turns, async ({ command, kind, runs }) => {
      if (kind !== undefined && !also.includes(kind)) return
      const args = [kind === "namespace" ? kind : "topic", scenario, `${size}`]
      runs.push(await runScenario(command, serviceUrl, args, roundTripMillis))
    })
    const rows = figures.map((figure) => measured.map(({ runs }) => medianOf(runs, figure, size)))
    for (const [i, [name, unit]] of figures.entries()) {
      const cells = rows[i].map((value) => Number.isNaN(value) ? "" : `${format(value)} ${unit}`.trim())
      console.log(`| ${[i === 0 ? `${format(size)} ${noun}` : "", name, ...cells].join(" | ")} |`)
    }
  }

  console.log(`\n## Scale\n\n| workload | figure | ${columns.map(({ label }) => label).join(" | ")} |`)
  console.log(`| --- | --- |${" ---: |".repeat(columns.length)}`)
  for (const workload of workloads.filter(({ scenario }) => only.test(scenario))) {
    for (const size of workload.sizes) await compare(workload, size)
  }
}

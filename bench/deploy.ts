/**
 * Counts the stalls of a Shared subscription with chunked messages, in rolling restarts, starts and kills:
 *
 *     npm run bench:deploy -- [--only PATTERN] [--runs N] [--patience SECONDS]
 *
 * `--only` chooses rows by "CLIENT, BROKER: WORKLOAD". A stall is 3 seconds without a delivery while messages wait. No handler takes
 * that long. bench/README.md describes the workloads.
 */
import { join } from "node:path"
import { parseArgs } from "node:util"
import { startBroker } from "../test/pulsar/broker.ts"
import { run } from "../test/pulsar/cache.ts"
import { unpack } from "../test/released/history.ts"
import { buildClients, buildFolder } from "./clients.ts"
import { type Outcome, quickMillis, runOnce, Worker, type Workload } from "./deployRun.ts"

const { values } = parseArgs({
  options: { only: { type: "string", default: "" }, runs: { type: "string" }, patience: { type: "string" } }
})

const small = { name: "1.5 MB", size: 1.5e6, chunkSize: 100_000, slowMillis: 250 }
const large = { name: "12 MB", size: 12e6, chunkSize: undefined, slowMillis: 1500 }
const quick = { handlerMillis: quickMillis, producers: 1 }
const workloads: ReadonlyArray<Workload & { readonly name: string; readonly runs: number }> = [
  ...[small, large].flatMap((kind) =>
    ["quick", "slow"].flatMap((pace) =>
      [1, 3].map((producers) => ({
        ...kind,
        name: `restart, ${kind.name}, ${pace} handlers, ${producers === 1 ? "1 producer" : "3 producers"}`,
        event: "restart" as const,
        handlerMillis: pace === "quick" ? quickMillis : kind.slowMillis,
        producers,
        runs: 30
      }))
    )
  ),
  {
    ...small,
    ...quick,
    name: "restart, mixed sizes, quick handlers, 3 producers",
    event: "restart",
    isMixed: true,
    producers: 3,
    runs: 30
  },
  { ...quick, name: "start on a backlog of small chunks", event: "start", size: 30_000, chunkSize: 2000, runs: 50 },
  { ...small, ...quick, name: "kill in a message", event: "kill", runs: 10 }
]

const release = join(buildFolder, "c7c8f2d")
const root = join(import.meta.dirname, "..")
unpack(root, "c7c8f2d", release)
await run("ln", ["-s", join(root, "node_modules"), release])
await run("npm", ["run", "-s", "build"], { cwd: release })
const clients = await buildClients([release])
const [own, released] = clients.own("worker")
const columns = [
  ...[own, released, ...clients.peers("worker")].map((client) => ({ client, version: "4.0.8" as const })),
  ...(["4.2.4", "5.0.1"] as const).map((version) => ({ client: own, version }))
]

/** A row writes up to 60 GB, which a bookie would keep for minutes. */
const freesDisk = { gcWaitTime: "10000", flushInterval: "10000", journalMaxBackups: "0", journalMaxSizeMB: "256" }

const seconds = (all: ReadonlyArray<number>) => all.length === 0 ? "" : `${(Math.max(...all) / 1000).toFixed(1)} s`

console.log(
  "| client, broker | workload | runs | stalled | for good | named | within | longest close | lost | dead letters |"
)
console.log("| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |")
for (const { client, version } of columns) {
  const label = `${client.label}, ${version}`
  for (const workload of workloads.filter(({ name }) => new RegExp(values.only).test(`${label}: ${name}`))) {
    const broker = await startBroker({ version, settings: freesDisk })
    const command = [...client.command, broker.serviceUrl, ...client === own ? [broker.adminUrl] : []]
    const workers = Array.from({ length: 3 }, () => new Worker(command))
    const runs = Number(values.runs ?? (client === own && version === "4.0.8" ? workload.runs : 10))
    const patienceMillis = 1000 * Number(values.patience ?? (client === own ? 100 : 15))
    const all: Array<Outcome> = []
    try {
      while (all.length < runs) all.push(await runOnce(broker, workers, workload, patienceMillis))
    } finally {
      for (const worker of workers) worker.kill()
      await broker.stop()
    }
    const named = all.flatMap((it) => it.namedAfterMillis ?? [])
    const cells = [
      label,
      workload.name,
      runs,
      all.filter((it) => it.silenceMillis >= 3000).length,
      all.filter((it) => !it.isComplete).length,
      named.length,
      seconds(named),
      seconds(all.flatMap((it) => it.longestCloseMillis || [])),
      all.reduce((sum, it) => sum + it.lost, 0),
      all.filter((it) => it.hasDeadLetters).length
    ]
    console.log(`| ${cells.join(" | ")} |`)
  }
}

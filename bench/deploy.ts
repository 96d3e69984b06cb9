/**
 * Counts the stalls of a Shared or Key_Shared subscription with chunked messages, in rolling restarts and kills:
 *
 *     npm run bench:deploy -- [--only PATTERN] [--runs N] [--all] [--version VERSION] [--beside CHECKOUT]...
 *
 * bench/README.md describes the arguments, the workloads and the columns.
 */
import { parseArgs } from "node:util"
import { pulsarVersion, startBroker } from "../test/pulsar/broker.ts"
import { parseVersion, type PulsarVersion } from "../test/pulsar/versions.ts"
import { buildClients } from "./clients.ts"
import { freesDisk, type Outcome, restart, runAll, stallMillis, type Workload } from "./deployRun.ts"

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    runs: { type: "string", default: "10" },
    all: { type: "boolean", default: false },
    version: { type: "string", default: pulsarVersion },
    beside: { type: "string", multiple: true, default: [] }
  }
})

const large = { ...restart, size: 12e6, chunkSize: undefined }
const onPulsar5 = { ...restart, version: "5.0.2" } as const
/** A workload with a version of its own ignores `--version`. */
const workloads: Readonly<Record<string, Workload & { readonly version?: PulsarVersion }>> = {
  "restart, loopback": restart,
  "restart, 50 Mbit/s": { ...restart, megabits: 50 },
  "restart, backlog": { ...restart, hasBacklog: true },
  "kill, loopback": { ...restart, event: "kill" },
  "Key_Shared, restart, loopback": { ...restart, isKeyShared: true },
  "Key_Shared, restart, 50 Mbit/s": { ...restart, isKeyShared: true, megabits: 50 },
  "Key_Shared, restart, backlog": { ...restart, isKeyShared: true, hasBacklog: true },
  "Key_Shared, kill, loopback": { ...restart, isKeyShared: true, event: "kill" },
  "Pulsar 5, restart, loopback": onPulsar5,
  "Pulsar 5, restart, 50 Mbit/s": { ...onPulsar5, megabits: 50 },
  "Pulsar 5, kill, loopback": { ...onPulsar5, event: "kill" },
  ...values.all && {
    "restart, 3 producers, mixed sizes, loopback": { ...restart, producers: 3, isMixed: true },
    "restart, 3 producers, slow handlers, loopback": { ...restart, producers: 3, handlerMillis: 250 },
    "restart, 3 producers, 12 MB, loopback": { ...large, producers: 3 },
    "restart, 3 producers, 50 Mbit/s": { ...restart, producers: 3, megabits: 50 },
    "restart, 12 MB, 50 Mbit/s": { ...large, megabits: 50 },
    "start, loopback": { ...restart, event: "start", size: 30_000, chunkSize: 2000 }
  }
}

const built = await buildClients(values.beside)
const [own, ...others] = built.own("worker")
const rescuing = { label: "rescue after 30 s", command: [...own.command, "--rescue-after", "30"] }

const longest = (all: ReadonlyArray<number>) => all.length === 0 ? "" : `${(Math.max(...all) / 1000).toFixed(1)} s`
const stallsOf = (all: ReadonlyArray<Outcome>) => all.map((it) => it.silenceMillis).filter((it) => it >= stallMillis)

const columns: Readonly<Record<string, (all: ReadonlyArray<Outcome>) => number | string>> = {
  "runs": (all) => all.length,
  "stalled": (all) => stallsOf(all).length,
  "permanently": (all) => stallsOf(all).filter((millis) => millis === Infinity).length,
  "longest other pause": (all) => longest(all.map((it) => it.silenceMillis).filter(Number.isFinite)),
  "messages that waited": (all) => all.reduce((sum, it) => sum + it.waited, 0),
  "longest wait": (all) => longest(all.map((it) => it.waitMillis).filter(Number.isFinite)),
  "longest close": (all) => longest(all.flatMap((it) => it.longestCloseMillis || [])),
  "repeated": (all) => all.reduce((sum, it) => sum + it.repeats, 0),
  "lost": (all) => all.reduce((sum, it) => sum + it.lost, 0),
  "dead letters": (all) => all.filter((it) => it.hasDeadLetters).length
}
const printRow = (...cells: ReadonlyArray<number | string>) => console.log(`| ${cells.join(" | ")} |`)

printRow("workload", "client", ...Object.keys(columns))
printRow("---", "---", ...Object.keys(columns).map(() => "---:"))
for (const [name, workload] of Object.entries(workloads)) {
  for (
    const { command, label } of [
      ...built.peers("worker"),
      own,
      ...workload.isKeyShared === true || workload.version !== undefined ? [] : [rescuing],
      ...others
    ]
  ) {
    if (!new RegExp(values.only).test(`${name}: ${label}`)) continue
    const broker = await startBroker({ version: workload.version ?? parseVersion(values.version), settings: freesDisk })
    const all = await runAll(broker, (url) => [...command, url, "--dead-letters"], workload, Number(values.runs))
      .finally(() => broker.stop())
    printRow(name, label, ...Object.values(columns).map((cell) => cell(all)))
  }
}

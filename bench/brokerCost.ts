/**
 * Counts what ordinary services ask of their broker, beside Java:
 *
 *     npx node bench/brokerCost.ts [--version 4.2.4] [--minutes 30] [--beside FOLDER]
 *
 * bench/README.md describes the services and the columns.
 */
import { spawn } from "node:child_process"
import { readFileSync } from "node:fs"
import { createInterface } from "node:readline"
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Client, Codec, type Producer, Topic } from "../src/promises.ts"
import { CommandType } from "../src/Protocol/frame.ts"
import { admin } from "../test/pulsar/admin.ts"
import { startBroker } from "../test/pulsar/broker.ts"
import { javaCommand, run } from "../test/pulsar/cache.ts"
import { parseVersion } from "../test/pulsar/versions.ts"
import { buildClients } from "./clients.ts"
import { startLink } from "./link.ts"
import type { Client as Driver } from "./table.ts"

const { values } = parseArgs({
  options: {
    version: { type: "string", default: "4.2.4" },
    minutes: { type: "string", default: "30" },
    beside: { type: "string", multiple: true, default: [] }
  }
})

/** The first period, and the time between two counts of the cursors. */
const stepMinutes = 5
const minutes = Number(values.minutes)
if (!(minutes > stepMinutes && minutes % stepMinutes === 0)) throw new Error("--minutes must be 10, 15, 20 and so on")

interface Service {
  readonly title: string
  readonly partitions: number
  readonly kind?: "readers"
  readonly send?: (producer: Producer<string>) => Promise<unknown>
  readonly everyMillis?: number
}

/** Unbatched messages go to the partitions in turn. */
const toBoth = (deliverAfter?: number) => (producer: Producer<string>) =>
  Promise.all(["a", "b"].map((value) => producer.send(value, { deliverAfter })))
const day = 86_400_000

const services: ReadonlyArray<Service> = [
  { title: "idle, 200 partitions", partitions: 200 },
  { title: "busy, 2 partitions", partitions: 2, send: toBoth(), everyMillis: 250 },
  { title: "a trickle, 2 partitions", partitions: 2, send: toBoth(), everyMillis: 8000 },
  { title: "one delayed message on each of 2 partitions", partitions: 2, send: toBoth(day) },
  { title: "all messages delayed, 2 partitions", partitions: 2, send: toBoth(day), everyMillis: 2000 },
  { title: "one slow message", partitions: 1, send: (producer) => producer.send("slow") },
  { title: "one failing message", partitions: 1, send: (producer) => producer.send("failing") },
  { title: "readers and views, 5 partitions", partitions: 5, kind: "readers" }
]

const clients = await buildClients(values.beside)
const broker = await startBroker({ version: parseVersion(values.version) })
const api = admin(broker.adminUrl)
const sender = new Client({ serviceUrl: broker.serviceUrl })

/** Starts all services of one client. Each has its own topic, and a link that counts its commands. */
const start = async ({ command: [program, ...args], label }: Driver, index: number) => {
  const rows = await Promise.all(services.map(async (service, i) => {
    const topic = `cost-${index}-${i}`
    await api.createPartitionedTopic(topic, service.partitions)
    return { label, service, topic, link: await startLink(broker.port, 0) }
  }))
  const words = rows.map(({ link, service: { kind = "workers" }, topic }) => [kind, link.url, topic].join())
  const child = spawn(program, [...args, ...words], { stdio: ["pipe", "pipe", "inherit"] })
  for await (const line of createInterface({ input: child.stdout })) if (line === "ready") return rows
  throw new Error(`${label} has ended`)
}

type Row = Awaited<ReturnType<typeof start>>[number]

const beginTraffic = async ({ service: { everyMillis, send }, topic }: Row) => {
  if (send === undefined) return
  const producer = await sender.createProducer({ topic: Topic.make(topic, { codec: Codec.string }), batching: false })
  await send(producer)
  if (everyMillis !== undefined) setInterval(() => send(producer).catch(console.error), everyMillis)
}

/** The counts since the start. The replicas' own subscribes are left out. */
const countsOf = (rows: ReadonlyArray<Row>) => {
  const log = readFileSync(broker.logFile, "utf8").split("\n")
  return rows.map(({ link: { countOf }, service: { kind, partitions }, topic }) => [
    countOf(CommandType.SUBSCRIBE) - (kind === "readers" ? 6 : 3) * partitions,
    countOf(CommandType.GET_LAST_MESSAGE_ID),
    countOf(CommandType.CONSUMER_STATS),
    log.filter((line) => line.includes(`${topic}-`) && line.includes("effect-pulsar-temporary")).length
  ])
}

/** The non-durable cursors in the broker's heap, after a full collection. */
const countCursors = async () => {
  const { stdout } = await run(javaCommand("jcmd"), [`${broker.pid}`, "GC.class_histogram"])
  return Number(/(\d+) +\d+ +\S+\.NonDurableCursorImpl$/m.exec(stdout)?.[1] ?? 0)
}

try {
  const rows = (await Promise.all([...clients.peers("replicas"), ...clients.own("replicas")].map(start))).flat()
    .sort((a, b) => services.indexOf(a.service) - services.indexOf(b.service))
  await Promise.all(rows.map(beginTraffic))
  const began = performance.now()
  const steps: Array<ReturnType<typeof countsOf>> = []
  console.log(
    "| minute | further subscriptions | of the idle service | cursors in the heap |\n| ---: | ---: | ---: | ---: |"
  )
  for (let minute = stepMinutes; minute <= minutes; minute += stepMinutes) {
    await sleep(began + 60_000 * minute - performance.now())
    const counts = countsOf(rows)
    steps.push(counts)
    const sumOf = (some: typeof counts) => some.reduce((sum, [subscriptions]) => sum + subscriptions, 0)
    const idle = counts.filter((_, i) => rows[i].service === services[0])
    console.log(`| ${[minute, sumOf(counts), sumOf(idle), await countCursors()].join(" | ")} |`)
  }
  console.log("\n| service | client | further subscriptions | last ids | statistics | log lines |")
  console.log("| --- | --- | ---: | ---: | ---: | ---: |")
  for (const [i, { label, service }] of rows.entries()) {
    const cells = steps[0][i].map((first, column) =>
      [first, steps.at(-1)![i][column] - first].map((count) => count.toLocaleString("en")).join("; ")
    )
    console.log(`| ${[rows[i - 1]?.service === service ? "" : service.title, label, ...cells].join(" | ")} |`)
  }
} finally {
  await broker.stop()
}
process.exit()

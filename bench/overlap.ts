/**
 * Reads a backlog of messages of 30 MB whose chunks overlap, beside Java:
 *
 *     npm run bench:overlap -- [--version 5.0.2] [--writers 1,8,40] [--rounds 3] [--patience SECONDS]
 *       [--only PATTERN] [--read-ahead ENTRIES] [--beside FOLDER]
 *
 * bench/README.md describes the workload and the columns.
 */
import { Effect, Layer } from "effect"
import { randomUUID } from "node:crypto"
import { parseArgs } from "node:util"
import { type Chunking, NodeTransport, PulsarClient } from "../src/index.ts"
import { writeOverlapping } from "../test/large/uploads.ts"
import { admin } from "../test/pulsar/admin.ts"
import { pulsarVersion, startBroker } from "../test/pulsar/broker.ts"
import { run } from "../test/pulsar/cache.ts"
import { parseVersion } from "../test/pulsar/versions.ts"
import { buildClients } from "./clients.ts"
import type { Client } from "./table.ts"

const { values } = parseArgs({
  options: {
    version: { type: "string", default: pulsarVersion },
    writers: { type: "string", default: "1,8,40" },
    rounds: { type: "string", default: "3" },
    patience: { type: "string", default: "120" },
    only: { type: "string", default: "" },
    "read-ahead": { type: "string" },
    beside: { type: "string", multiple: true, default: [] }
  }
})

const countOf = (text: string): number => {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`not a positive whole number: ${text}`)
  return Number(text)
}

const size = 30e6
const version = parseVersion(values.version)
const [rounds, patience] = [values.rounds, values.patience].map(countOf)
const writerCounts = values.writers.split(",").map(countOf)

interface Row extends Client {
  readonly lastArgument?: string
}

interface Report {
  readonly checksums: ReadonlyArray<number>
  readonly seconds: number
  readonly cpu_s: number
  readonly peak_rss_mb: number
}

const clients = await buildClients(values.beside)
const [own, ...beside] = clients.own("overlap")
const ownWith = (label: string, chunks: Chunking.ChunkOptions): Row => ({
  ...own,
  label: `${own.label}, ${label}`,
  lastArgument: JSON.stringify(chunks)
})
const rows: ReadonlyArray<Row> = [
  ...clients.peers("overlap").flatMap((java) => [java, { ...java, label: "Java, no limit", lastArgument: "0" }]),
  ownWith("spooling", { spooling: true }),
  ownWith("no limits", { maxPendingChunkBytes: 0, maxPendingChunkedMessages: 0 }),
  own,
  ...beside
].filter(({ label }) => new RegExp(values.only).test(label))
const readAhead = values["read-ahead"]
const settings = readAhead === undefined ? {} : { dbStorage_readAheadCacheBatchSize: `${countOf(readAhead)}` }
// Java grants 1,000 permits at once, so the broker may hold a whole topic in its buffers.
const broker = await startBroker({ version, settings, memory: "-Xms1g -Xmx2g -XX:MaxDirectMemorySize=4g" })
const api = admin(broker.adminUrl)
const writingClient = Layer.provide(PulsarClient.layer({ serviceUrl: broker.serviceUrl }), NodeTransport.layer)

/** The topic's counter includes the subscriptions that are gone, and so the temporary ones. */
const bytesOut = async (topic: string) =>
  (await api.request<{ bytesOutCounter: number }>("GET", `persistent/public/default/${topic}/stats`)).bytesOutCounter

const measure = async (
  { command: [program, ...args], lastArgument }: Row,
  topic: string,
  sent: ReadonlyArray<number>
) => {
  const subscription = randomUUID()
  await api.createSubscription(topic, subscription, "earliest")
  const before = await bytesOut(topic)
  const words = [broker.serviceUrl, topic, subscription, `${sent.length}`, `${patience}`].concat(lastArgument ?? [])
  const { stdout } = await run(program, [...args, ...words])
  const { checksums, ...figures }: Report = JSON.parse(stdout.split("\n").findLast((line) => line.startsWith(`{"`))!)
  const bytes = await bytesOut(topic) - before
  await api.deleteSubscription(topic, subscription, true)
  const arrived = sent.filter((checksum) => checksums.includes(checksum))
  return { ...figures, bytes, arrived: arrived.length, isInOrder: arrived.join() === checksums.join() }
}

type Outcome = Awaited<ReturnType<typeof measure>>

const cellsOf = (runs: ReadonlyArray<Outcome>, writers: number) => {
  const sorted = (figure: Exclude<keyof Outcome, "isInOrder">) => runs.map((it) => it[figure]).sort((a, b) => a - b)
  const middle = runs.length >> 1
  const [seconds, bytes] = [sorted("seconds"), sorted("bytes")[middle]]
  return [
    sorted("arrived")[0],
    runs.every((it) => it.isInOrder) ? "yes" : "no",
    `${seconds[middle].toFixed(1)} s`,
    `${seconds[0].toFixed(1)} to ${seconds.at(-1)!.toFixed(1)}`,
    `${sorted("cpu_s")[middle].toFixed(1)} s`,
    `${Math.round(bytes / 1e6).toLocaleString("en")} MB`,
    (bytes / (writers * size)).toFixed(2),
    `${Math.round(sorted("peak_rss_mb")[middle]).toLocaleString("en")} MB`
  ]
}

console.log(`\n## Overlapping writers on Pulsar ${version}\n`)
console.log("| writers | client | arrived | in order | time | range | CPU | bytes read | to those sent | peak RSS |")
console.log("| ---: | --- | ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: |")
try {
  for (const writers of writerCounts) {
    const topic = `overlap-${randomUUID()}`
    await api.createTopic(topic)
    await api.createSubscription(topic, "keep", "earliest")
    const digests = await Effect.runPromise(Effect.provide(writeOverlapping(topic, { writers, size }), writingClient))
    const sent = digests.map(({ checksum }) => checksum)
    const results = rows.map((row) => ({ row, runs: [] as Array<Outcome> }))
    for (let round = 0; round < rounds; round++) {
      for (const { row, runs } of results) {
        if (runs.every(({ arrived }) => arrived === writers)) runs.push(await measure(row, topic, sent))
      }
    }
    for (const [i, { row, runs }] of results.entries()) {
      console.log(`| ${[i === 0 ? writers : "", row.label, ...cellsOf(runs, writers)].join(" | ")} |`)
    }
    await api.deleteTopic(topic, true)
  }
} finally {
  await broker.stop()
}

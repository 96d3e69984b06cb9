/**
 * Measures what 20 failing keys do to their own order and to the other 480 keys, and what an outage of all keys does, beside Java with nacks:
 *
 *     node bench/isolation.ts [--only PATTERN] [--url URL --admin-url URL] [--beside CHECKOUT]...
 *
 * bench/README.md describes the workload and the columns.
 */
import { spawn } from "node:child_process"
import { randomInt, randomUUID } from "node:crypto"
import { createInterface } from "node:readline"
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Client, Codec, Topic } from "../src/promises.ts"
import { admin } from "../test/pulsar/admin.ts"
import { startBroker } from "../test/pulsar/broker.ts"
import { buildClients } from "./clients.ts"
import type { Command } from "./table.ts"

const { values } = parseArgs({
  options: {
    "only": { type: "string", default: "" },
    "url": { type: "string" },
    "admin-url": { type: "string", default: "http://127.0.0.1:8080" },
    "beside": { type: "string", multiple: true, default: [] }
  }
})

const [keyCount, failingKeys, perSecond, handlerMillis] = [500, 20, 200, 50]
/** The seconds at which the outage begins and ends, the sends end, and the wait for the last message ends. */
const [downAt, upAt, lastSendAt, giveUpAt] = [20, 80, 100, 220]
const keys = Array.from({ length: lastSendAt * perSecond }, () => randomInt(keyCount))

const built = await buildClients(values.beside)
const broker = values.url === undefined
  ? await startBroker({ settings: { journalSyncData: "false" } })
  : { serviceUrl: values.url, adminUrl: values["admin-url"], stop: async () => {} }
const client = new Client({ serviceUrl: broker.serviceUrl })

const failingKeysOf = { no: 0, partial: failingKeys, total: keyCount }
type Outage = keyof typeof failingKeysOf

const open = async (label: string, [program, ...args]: Command, outage: Outage) => {
  const topic = Topic.make(`isolation-${randomUUID()}`, { codec: Codec.string })
  await admin(broker.adminUrl).createPartitionedTopic(topic.name, 4)
  const producer = await client.createProducer({ topic })
  const child = spawn(program, [...args, broker.serviceUrl, topic.name, `${handlerMillis}`, outage], {
    stdio: ["pipe", "pipe", "inherit"]
  })
  /** When each message first succeeded, in that order. */
  const ends = new Map<number, number>()
  const failed = { calls: 0 }
  await new Promise((resolve, reject) => {
    child.on("exit", () => reject(new Error(`${label} has ended`)))
    createInterface({ input: child.stdout }).on("line", (line) => {
      const [number, time] = line.split(" ").map(Number)
      if (line === "ready") resolve(undefined)
      else if (line === "failed") failed.calls++
      else if (!ends.has(number)) ends.set(number, time)
    })
  })
  return { label, outage, producer, ends, failed, stop: () => child.stdin.end() }
}

const countOvertaken = (ends: ReadonlyMap<number, number>): number => {
  const newest = new Map<number, number>()
  let overtaken = 0
  for (const number of ends.keys()) {
    if (number < (newest.get(keys[number]) ?? -1)) overtaken++
    else newest.set(keys[number], number)
  }
  return overtaken
}

const countDeadLetters = async (source: string): Promise<number> => {
  const topic = Topic.make(`${source}-dead`, { codec: Codec.string })
  await using reader = await client.createReader({ topic, start: "earliest" })
  let count = 0
  for (; await reader.hasNext(); count++) await reader.readNext()
  return count
}

const printRow = (...cells: ReadonlyArray<number | string>) => console.log(`| ${cells.join(" | ")} |`)

try {
  const rows = await Promise.all(
    [...built.peers("isolation"), ...built.own("isolation")].filter(({ label }) => new RegExp(values.only).test(label))
      .flatMap(({ command, label }) =>
        (["no", "partial", "total"] as const).map((outage) => open(label, command, outage))
      )
  )
  const start = Date.now()
  const timeOf = (second: number) => start + 1000 * second
  const sentAt: Array<number> = []
  const receipts: Array<Promise<unknown>> = []
  for (const [number, key] of keys.entries()) {
    const early = timeOf(number / perSecond) - Date.now()
    if (early > 0) await sleep(early)
    sentAt.push(Date.now())
    for (const { outage, producer } of rows) {
      const failsUntil = key < failingKeysOf[outage] && number >= downAt * perSecond ? timeOf(upAt) : 0
      receipts.push(producer.send(`${number} ${failsUntil}`, { key: `tenant-${key}` }))
    }
  }
  await Promise.all(receipts)
  while (Date.now() < timeOf(giveUpAt) && rows.some(({ ends }) => ends.size < keys.length)) await sleep(200)

  const columns = [
    "out of order",
    "missing",
    "healthy keys: median",
    "99th percentile",
    "in the 20 s after",
    "caught up"
  ]
  printRow("client", "outage", ...columns)
  printRow("---", "---", ...columns.map(() => "---:"))
  for (const { stop } of rows) stop()
  for (const { ends, label, outage } of rows.filter(({ outage }) => outage !== "total")) {
    const hasOutage = outage === "partial"
    const between = (from: number, to: number) => [...keys.keys()].slice(from * perSecond, to * perSecond)
    const endOf = (number: number) => ends.get(number) ?? Infinity
    const percentile = (share: number, numbers: ReadonlyArray<number>) => {
      const times = numbers.filter((it) => keys[it] >= failingKeys).map((it) => endOf(it) - sentAt[it])
      return `${times.sort((a, b) => a - b)[Math.floor(share * times.length)]} ms`
    }
    const [during, after] = [between(downAt, upAt), between(upAt, lastSendAt)]
    const caughtUp = (Math.max(...during.filter((it) => keys[it] < failingKeys).map(endOf)) - timeOf(upAt)) / 1000
    printRow(
      ...[label, hasOutage ? "yes" : "no", countOvertaken(ends), keys.length - ends.size],
      ...[percentile(0.5, during), percentile(0.99, during), percentile(0.99, after)],
      hasOutage ? `${caughtUp.toFixed(0)} s` : ""
    )
  }

  console.log()
  const totalColumns = ["dead letters", "out of order", "not handled", "failed calls", "at full speed"]
  printRow("client", ...totalColumns)
  printRow("---", ...totalColumns.map(() => "---:"))
  for (const { ends, failed, label, producer } of rows.filter(({ outage }) => outage === "total")) {
    const times = [...ends.values()].filter((time) => time >= timeOf(upAt))
    const fastFrom = times.find((time, i) => times[i + perSecond] - time <= 1000) ?? Infinity
    printRow(
      ...[label, await countDeadLetters(producer.topic), countOvertaken(ends), keys.length - ends.size, failed.calls],
      `${((fastFrom - timeOf(upAt)) / 1000).toFixed(0)} s`
    )
  }
} finally {
  await client.close()
  await broker.stop()
}

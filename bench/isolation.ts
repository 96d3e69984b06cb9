/**
 * Measures what 20 failing keys do to their own order and to the other 480 keys, beside Java with nacks:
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

const open = async (label: string, [program, ...args]: Command, hasOutage: boolean) => {
  const topic = Topic.make(`isolation-${randomUUID()}`, { codec: Codec.string })
  await admin(broker.adminUrl).createPartitionedTopic(topic.name, 4)
  const producer = await client.createProducer({ topic })
  const child = spawn(program, [...args, broker.serviceUrl, topic.name, `${handlerMillis}`], {
    stdio: ["pipe", "pipe", "inherit"]
  })
  /** When each message first succeeded, in that order. */
  const ends = new Map<number, number>()
  await new Promise((resolve, reject) => {
    child.on("exit", () => reject(new Error(`${label} has ended`)))
    createInterface({ input: child.stdout }).on("line", (line) => {
      const [number, time] = line.split(" ").map(Number)
      if (line === "ready") resolve(undefined)
      else if (!ends.has(number)) ends.set(number, time)
    })
  })
  return { label, hasOutage, producer, ends, stop: () => child.stdin.end() }
}

const printRow = (...cells: ReadonlyArray<number | string>) => console.log(`| ${cells.join(" | ")} |`)

try {
  const rows = await Promise.all(
    [...built.peers("isolation"), ...built.own("isolation")].filter(({ label }) => new RegExp(values.only).test(label))
      .flatMap(({ command, label }) => [open(label, command, false), open(label, command, true)])
  )
  const start = Date.now()
  const timeOf = (second: number) => start + 1000 * second
  const sentAt: Array<number> = []
  const receipts: Array<Promise<unknown>> = []
  for (const [number, key] of keys.entries()) {
    const early = timeOf(number / perSecond) - Date.now()
    if (early > 0) await sleep(early)
    sentAt.push(Date.now())
    for (const { hasOutage, producer } of rows) {
      const failsUntil = hasOutage && key < failingKeys && number >= downAt * perSecond ? timeOf(upAt) : 0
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
  for (const { ends, hasOutage, label, stop } of rows) {
    stop()
    const newest = new Map<number, number>()
    let overtaken = 0
    for (const number of ends.keys()) {
      if (number < (newest.get(keys[number]) ?? -1)) overtaken++
      else newest.set(keys[number], number)
    }
    const between = (from: number, to: number) => [...keys.keys()].slice(from * perSecond, to * perSecond)
    const endOf = (number: number) => ends.get(number) ?? Infinity
    const percentile = (share: number, numbers: ReadonlyArray<number>) => {
      const times = numbers.filter((it) => keys[it] >= failingKeys).map((it) => endOf(it) - sentAt[it])
      return `${times.sort((a, b) => a - b)[Math.floor(share * times.length)]} ms`
    }
    const [during, after] = [between(downAt, upAt), between(upAt, lastSendAt)]
    const caughtUp = (Math.max(...during.filter((it) => keys[it] < failingKeys).map(endOf)) - timeOf(upAt)) / 1000
    printRow(
      ...[label, hasOutage ? "yes" : "no", overtaken, keys.length - ends.size],
      ...[percentile(0.5, during), percentile(0.99, during), percentile(0.99, after)],
      hasOutage ? `${caughtUp.toFixed(0)} s` : ""
    )
  }
} finally {
  await client.close()
  await broker.stop()
}

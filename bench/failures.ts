/**
 * Measures the CPU time of a message whose handler fails, with promises, beside other checkouts of this package.
 *
 *     node bench/failures.ts SERVICE_URL [CHECKOUT...]
 *
 * Each checkout needs its `node_modules`. All run from their sources in this process, and take turns on the same stored messages.
 */
import { randomBytes, randomUUID } from "node:crypto"
import { basename, resolve } from "node:path"
import { pathToFileURL } from "node:url"
import * as Own from "../src/promises.ts"

const [serviceUrl, ...checkouts] = process.argv.slice(2)
if (serviceUrl === undefined) throw new Error("usage: failures.ts SERVICE_URL [CHECKOUT...]")
const others = checkouts.map((folder) => import(pathToFileURL(resolve(folder, "src/promises.ts")).href))
const versions: ReadonlyArray<typeof Own> = [Own, ...await Promise.all(others)]

const rounds = 5
const workloads = [
  { payloadBytes: 200, textBytes: 60, count: 2000 },
  { payloadBytes: 200, textBytes: 2000, count: 500 },
  { payloadBytes: 16_000_000, textBytes: 2000, count: 2 }
]

/** Serializes a line as pino does, and writes nothing. */
const serialize = ({ err }: { readonly err?: Error }, message: string) =>
  JSON.stringify({
    message,
    err: err && { ...err, type: err.constructor.name, message: err.message, stack: err.stack }
  })
const logs = {
  silent: { logLevel: "silent" },
  JSON: { logger: { debug: serialize, info: serialize, warn: serialize, error: serialize } }
} as const

const textOf = (bytes: number) =>
  Array.from({ length: bytes }, (_, i) => `step ${i} of the booking was refused;`).join(" ").slice(0, bytes)

/** The milliseconds of CPU time for each message, from the first permit to the last failure. */
const measure = async (
  { Client, Codec, Topic }: typeof Own,
  name: string,
  count: number,
  text: string,
  log: keyof typeof logs
) => {
  await using client = new Client({ serviceUrl, ...logs[log] })
  const consumer = await client.subscribe({
    topic: Topic.make(name, { codec: Codec.bytes }),
    subscription: randomUUID(),
    type: "shared",
    initialPosition: "earliest",
    nackDelay: "1 hour",
    startPaused: true
  })
  const done = Promise.withResolvers<void>()
  let left = count
  const before = process.cpuUsage()
  consumer.resume()
  consumer.run(async () => {
    if (--left === 0) setImmediate(done.resolve)
    throw Object.assign(new Error(text), { code: "E_REFUSED" })
  }).catch(done.reject)
  await done.promise
  const { system, user } = process.cpuUsage(before)
  await consumer.unsubscribe()
  return (system + user) / 1000 / count
}

const printRow = (...cells: ReadonlyArray<unknown>) => console.log(`| ${cells.join(" | ")} |`)

await using client = new Own.Client({ serviceUrl })
printRow("payload", "error's text", "log", "this client", ...checkouts.map((folder) => basename(folder)))
for (const { count, payloadBytes, textBytes } of workloads) {
  const topic = Own.Topic.make(`failures-${randomUUID()}`, { codec: Own.Codec.bytes })
  const keeper = await client.subscribe({ topic, subscription: "keeper", startPaused: true })
  const producer = await client.createProducer({ topic, sending: "auto" })
  await producer.sendAll(Array.from({ length: count }, () => randomBytes(payloadBytes)))
  for (const log of ["silent", "JSON"] as const) {
    const times = versions.map((): Array<number> => [])
    for (let round = 0; round <= rounds; round++) {
      for (const [i, version] of versions.entries()) {
        times[i].push(await measure(version, topic.name, count, textOf(textBytes), log))
      }
    }
    // The first round is the warm-up.
    const medians = times.map((all) => all.slice(1).sort((a, b) => a - b)[rounds >> 1])
    printRow(payloadBytes, textBytes, log, ...medians.map((millis) => `${Number(millis.toPrecision(2))} ms`))
  }
  await keeper.unsubscribe()
}

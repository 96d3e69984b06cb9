/** What a tenant that is down and one with a burst do to 198 quiet ones, with a topic for each tenant. */
import { randomUUID } from "node:crypto"
import { setTimeout as sleep } from "node:timers/promises"
import { Client, Codec, Topic } from "../src/promises.ts"
import { type Broker, countOutOfOrder, percentile, printHead, printRow, type Row, startDriver } from "./isolationRun.ts"

const [quietTopics, quietPerSecond, downCount, burstCount, keyCount, handlerMillis] = [198, 50, 12_000, 50_000, 500, 10]
/** The seconds at which the fault begins, the burst is sent, the quiet sends end, the fault ends, and the wait for the last message ends. */
const [downAt, burstAt, lastSendAt, upAt, giveUpAt] = [10, 20, 60, 80, 320]

const range = (count: number, from = 0) => Array.from({ length: count }, (_, i) => from + i)
const quiet = range(lastSendAt * quietPerSecond)
const down = range(downCount, quiet.length)
const burst = range(burstCount, quiet.length + down.length)
const isNoisy = (number: number) => number >= burst[0]
const keys = [
  ...quiet.map((number) => `quiet-${number % quietTopics}`),
  ...down.map((number) => `down-${number % keyCount}`),
  ...burst.map((number) => `noisy-${number % keyCount}`)
]

type TenantRow = Row<"tenants" | "tenants-paused">
type Driver = Awaited<ReturnType<typeof startDriver>>

/** The most noisy messages that have succeeded between a quiet one's arrival at the client and its own success. */
const mostOvertaking = ({ arrivals, ends }: Driver): number => {
  const noisyAmongFirst = [0]
  let most = 0
  for (const number of ends.keys()) {
    const noisy = noisyAmongFirst.at(-1)!
    // A driver that has missed an arrival shows NaN, and not a flattering figure.
    if (number < quiet.length) most = Math.max(most, noisy - noisyAmongFirst[arrivals.get(number) ?? NaN])
    noisyAmongFirst.push(noisy + Number(isNoisy(number)))
  }
  return most
}

const measureRow = async ({ serviceUrl }: Broker, row: TenantRow): Promise<void> => {
  // The quiet tenants have their own connection, so that their sends don't wait behind the burst.
  await using quietClient = new Client({ serviceUrl, operationTimeout: "2 minutes" })
  await using bulkClient = new Client({ serviceUrl, operationTimeout: "2 minutes" })
  const prefix = `persistent://public/default/tenants-${randomUUID()}-`
  const open = (client: Client, tenant: number | string) =>
    client.createProducer({
      topic: Topic.make(`${prefix}${tenant}`, { codec: Codec.string }),
      sendTimeout: "2 minutes"
    })
  const producers = await Promise.all(range(quietTopics).map((tenant) => open(quietClient, tenant)))
  const [downProducer, noisyProducer] = [await open(bulkClient, "down"), await open(bulkClient, "noisy")]
  const driver = await startDriver(row, serviceUrl, `${prefix}.*`, handlerMillis)
  const { ends, failed, label, name } = driver

  const start = Date.now()
  const timeOf = (second: number) => start + 1000 * second
  const until = (second: number) => sleep(Math.max(0, timeOf(second) - Date.now()))
  const receipts: Array<Promise<unknown>> = []
  const sendBulk = async (at: number, producer: typeof downProducer, numbers: Array<number>, failsUntil: number) => {
    await until(at)
    for (const [key, ofKey] of Map.groupBy(numbers, (number) => keys[number])) {
      receipts.push(producer.sendAll(ofKey.map((number) => `${number} ${failsUntil}`), { key }))
      // This lets the quiet sends keep their times.
      await sleep(1)
    }
  }
  const bulks = [sendBulk(downAt, downProducer, down, timeOf(upAt)), sendBulk(burstAt, noisyProducer, burst, 0)]
  const sentAt: Array<number> = []
  for (const number of quiet) {
    if (timeOf(number / quietPerSecond) > Date.now()) await until(number / quietPerSecond)
    sentAt.push(Date.now())
    receipts.push(producers[number % quietTopics].send(`${number} 0 <watched:${number}>`, { key: keys[number] }))
  }
  await Promise.all(bulks)
  await Promise.all(receipts)
  while (Date.now() < timeOf(giveUpAt) && ends.size < keys.length) await sleep(200)
  driver.stop()

  const endOf = (number: number) => ends.get(number) ?? Infinity
  const burstEnd = burst.reduce((last, number) => Math.max(last, endOf(number)), 0)
  const besideBurst = quiet.filter((number) => sentAt[number] >= timeOf(burstAt) && sentAt[number] < burstEnd)
  const times = besideBurst.map((number) => endOf(number) - sentAt[number])
  printRow(
    ...[label, name === "tenants" ? "is nacked" : "pauses the topic", countOutOfOrder(ends, keys)],
    ...[keys.length - ends.size, failed.calls, quiet.filter((number) => endOf(number) >= timeOf(upAt)).length],
    ...[mostOvertaking(driver), percentile(0.5, times), percentile(0.99, times)],
    `${((burstEnd - timeOf(burstAt)) / 1000).toFixed(0)} s`
  )
}

export const measureTenants = async (broker: Broker, rows: ReadonlyArray<TenantRow>): Promise<void> => {
  printHead(
    ["client", "a failure"],
    [
      "out of order",
      "missing",
      "failed calls",
      "quiet: late",
      "overtaken by",
      "median",
      "99th percentile",
      "burst done"
    ]
  )
  // One after the other, because on two cores the threads of one row would starve the next.
  for (const row of rows) await measureRow(broker, row)
}

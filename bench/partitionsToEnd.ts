/**
 * The cost of reading 200 and 2,000 partitions of 100 messages to their end on a real broker, beside other built checkouts:
 *
 *     npm run bench:build && node bench/partitionsToEnd.ts SERVICE_URL ADMIN_URL [CHECKOUT]...
 */
import { randomUUID } from "node:crypto"
import { basename, join, resolve } from "node:path"
import { Client, Codec, Topic } from "../src/promises.ts"
import { admin } from "../test/pulsar/admin.ts"
import { run } from "../test/pulsar/cache.ts"

const [serviceUrl, adminUrl, ...checkouts] = process.argv.slice(2)
const root = join(import.meta.dirname, "..")
const driver = join(root, ".cache/bench/drivers/partitionsToEnd.js")
const [sizes, perPartition, rounds] = [[200, 2000], 100, Number(process.env["ROUNDS"] ?? 3)]
const api = admin(adminUrl)

const fill = async (partitions: number) => {
  const name = `partitions-${randomUUID()}`
  await api.createPartitionedTopic(name, partitions)
  const client = new Client({ serviceUrl, operationTimeout: "2 minutes" })
  for (let first = 0; first < partitions; first += 50) {
    await Promise.all(Array.from({ length: 50 }, async (_, i) => {
      const topic = Topic.make(`${name}-partition-${first + i}`, { codec: Codec.bytes })
      await api.createSubscription(topic.name, "keeper", "earliest")
      const producer = await client.createProducer({ topic, batching: { mixKeys: true } })
      const values = Array.from({ length: perPartition }, () => new Uint8Array(10))
      await producer.sendAll(values, (_, n) => ({ key: `${first + i} ${n}` }))
      await producer.close()
    }))
  }
  await client.close()
  return name
}

const topics = [await fill(sizes[0]), await fill(sizes[1])]
console.log(
  "| way | client | CPU for 200 | CPU for 2,000 | ratio | longest pause |\n| --- | --- | ---: | ---: | ---: | ---: |"
)
for (const way of ["reader", "view"]) {
  for (const checkout of [root, ...checkouts]) {
    const medians: Array<ReadonlyArray<number>> = []
    for (const [i, topic] of topics.entries()) {
      const runs: Array<ReadonlyArray<number>> = []
      for (let round = 0; round < rounds; round++) {
        const { stdout } = await run(process.execPath, [
          driver,
          resolve(checkout, "dist/promises.js"),
          serviceUrl,
          topic,
          way
        ])
        const [count, ...figures] = JSON.parse(stdout.trim().split("\n").at(-1)!)
        if (count !== sizes[i] * perPartition) throw new Error(`${checkout} has read ${count} messages`)
        runs.push(figures)
      }
      medians.push(runs.sort((a, b) => a[0] - b[0])[rounds >> 1].map(Math.round))
    }
    const [[few], [many, pause]] = medians
    const label = checkout === root ? "effect-pulsar" : basename(checkout)
    console.log(`| ${way} | ${label} | ${few} ms | ${many} ms | ${(many / few).toFixed(1)} | ${pause} ms |`)
  }
}

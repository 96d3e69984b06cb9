/**
 * A worker of `workers.ts`: a streaming consumer with four handlers, and otherwise default options. A file's properties say how
 * slowly to handle it. It is JavaScript, because stripping types would add to the memory that it reports.
 */
import { setTimeout as sleep } from "node:timers/promises"
import { crc32 } from "node:zlib"
import { Client, Codec, Topic } from "../../dist/promises.js"

const [serviceUrl, topic, type] = process.argv.slice(2)
const client = new Client({ serviceUrl, logLevel: "warn" })
const consumer = await client.subscribe({
  topic: Topic.make(topic, { codec: Codec.bytes }),
  subscription: "work",
  type,
  assembly: "stream"
})
process.on("disconnect", () => process.exit())
process.on("SIGTERM", () => client.close().then(() => process.exit()))
process.send({ event: "ready" })

await consumer.run(async (file) => {
  const { key, properties: { bytesPerMilli, millis } } = file
  process.send({ event: "begun", key })
  let [checksum, rss] = [0, 0]
  for await (const bytes of consumer.bytesOf(file)) {
    checksum = crc32(bytes, checksum)
    rss = Math.max(rss, process.memoryUsage.rss())
    if (bytesPerMilli !== undefined) await sleep(bytes.length / Number(bytesPerMilli))
  }
  await sleep(Number(millis ?? 0))
  process.send({ event: "done", key, checksum, rss })
}, { concurrency: 4, ordering: "none", drainTimeout: "1 minute" })

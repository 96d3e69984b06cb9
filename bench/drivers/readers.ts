/**
 * Opens and closes readers of one topic: `readers.js MODULE SERVICE_URL TOPIC COUNT AT_ONCE`. `MODULE` is `pulsar-client`, or the
 * `dist/promises.js` of a checkout.
 */
import type * as Own from "effect-pulsar/promises"
import { createRequire } from "node:module"

const [module, serviceUrl, name, count, atOnce] = process.argv.slice(2)
const library = createRequire(import.meta.url)(module)
const isAddon = module === "pulsar-client"
const client: Own.Client = new library.Client({ serviceUrl })
const options = isAddon
  ? { topic: name, startMessageId: library.MessageId.earliest() }
  : { topic: library.Topic.make(name, { codec: library.Codec.bytes }), start: "earliest" }
const open = () => client.createReader(options as Own.ReaderOptions<Uint8Array>)

// The first reader makes the connection.
await (await open()).close()
const cpuBefore = process.cpuUsage()
for (let done = 0; done < Number(count); done += Number(atOnce)) {
  const readers = await Promise.all(Array.from({ length: Number(atOnce) }, open))
  await Promise.all(readers.map((reader) => reader.close()))
}
const { system, user } = process.cpuUsage(cpuBefore)
console.log(JSON.stringify([(system + user) / 1000, process.resourceUsage().maxRSS / 1024]))
await client.close()

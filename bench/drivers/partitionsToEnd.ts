/** Reads a topic to its end: `partitionsToEnd.js MODULE SERVICE_URL TOPIC reader|view`. `MODULE` is the `dist/promises.js` of a checkout. */
import type * as Own from "effect-pulsar/promises"
import { monitorEventLoopDelay } from "node:perf_hooks"

const [module, serviceUrl, name, way] = process.argv.slice(2)
const { Client, Codec, Topic }: typeof Own = await import(module)
const client = new Client({ serviceUrl, operationTimeout: "2 minutes" })
const topic = Topic.make(name, { codec: Codec.bytes })

const delays = monitorEventLoopDelay()
delays.enable()
const cpuBefore = process.cpuUsage()
let count = 0
if (way === "view") count = (await client.createTableView({ topic })).size
else for await (const _ of (await client.createReader({ topic, start: "earliest" })).messagesToEnd()) count++
const { system, user } = process.cpuUsage(cpuBefore)
console.log(JSON.stringify([count, (system + user) / 1000, delays.max / 1e6]))
await client.close()

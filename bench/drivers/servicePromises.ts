/**
 * The typed service of `service.ts` with `effect-pulsar/promises`. It takes the same arguments, and has no tracing.
 */
import { Client, Codec, Topic } from "effect-pulsar/promises"
import { readFileSync } from "node:fs"
import { optionsOf, Order, type OrderMessage, orders } from "./orders.js"
import { startRound } from "./round.js"

const [serviceUrl, name, mode, format, countText, caFile] = process.argv.slice(2)
const count = Number(countText)
const { batching, compression, run, sendOptions, type } = optionsOf(mode)
const topic = Topic.make(name, { codec: format === "avro" ? Codec.avro(Order) : Codec.json(Order) })

const client = new Client({
  serviceUrl,
  tls: caFile === undefined ? undefined : { ca: readFileSync(caFile, "utf8") },
  // The form in which `table.ts` looks for warnings.
  logger: ({ code }) => code && console.log({ pulsar_code: code })
})

const produce = async () => {
  const producer = await client.createProducer({ topic, batching, compression, maxPendingMessages: 1000 })
  let next = 0
  const sendUntil = (end: number) =>
    Promise.all(Array.from({ length: 1000 }, async () => {
      while (next < end) {
        const order = orders[next++ % orders.length]
        await producer.send(order, sendOptions(order))
      }
    }))
  await sendUntil(count)
  const endRound = startRound(count)
  await sendUntil(2 * count)
  endRound()
}

const consume = async () => {
  const consumer = await client.subscribe({
    topic,
    subscription: `s${process.pid}`,
    type,
    initialPosition: "earliest",
    deadLetter: type === "exclusive" ? undefined : { maxRedeliverCount: 5 }
  })
  let seen = 0
  let endRound = () => {}
  const check = async (isRight: boolean) => isRight
  const handle = async (message: OrderMessage) => {
    if (!await check(message.value.customer === message.key && message.properties.tenant === "north")) process.exit(1)
    if (++seen === count) endRound = startRound(count)
    if (seen !== 2 * count) return
    endRound()
    void consumer.close()
  }
  if (!mode.includes("stream")) return consumer.run(handle, run)
  for await (const message of consumer) {
    await handle(message)
    await consumer.ack(message)
  }
}

await (mode.startsWith("produce") ? produce() : consume())
await client.close()

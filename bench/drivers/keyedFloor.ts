/**
 * The workload "JSON by key" with a bare client: `keyedFloor.js URL TOPIC produce-by-key|consume-by-key json COUNT`. It shows what Node
 * needs for that work on 8 partitions of one broker.
 *
 * It has a socket, checksums, this package's JSON codec, the order of a key, grouped acknowledgements and permits. Its senders and
 * handlers are async functions. It has no reconnects, retries, timeouts, batches, dead letters, metrics or limits.
 */
import * as Codec from "effect-pulsar/Codec"
import * as Effect from "effect/Effect"
import { Connection } from "./bare/connection.js"
import { runConsumer } from "./bare/consumer.js"
import { openProducer } from "./bare/producer.js"
import { Order, orders } from "./orders.js"
import { startRound } from "./round.js"

const [url, name, mode, , countText] = process.argv.slice(2)
const count = Number(countText)
const topics = Array.from({ length: 8 }, (_, partition) => `persistent://public/default/${name}-partition-${partition}`)
const codec = Codec.json(Order)
const connection = await Connection.open(url, topics)

// The codec's effects have already ended, so `runSync` starts no fiber.
const produce = async () => {
  const send = await openProducer(connection, topics, codec.schemaInfo!.data)
  let next = 0
  const sendUntil = (end: number) =>
    Promise.all(Array.from({ length: 1000 }, async () => {
      while (next < end) {
        const order = orders[next++ % orders.length]
        const properties = { tenant: "north", source: "shop" }
        await send(Effect.runSync(codec.encode(order))!, { key: order.customer, properties })
      }
    }))
  await sendUntil(count)
  const endRound = startRound(count)
  await sendUntil(2 * count)
  endRound()
  process.exit(0)
}

const consume = () => {
  let seen = 0
  let endRound = () => {}
  return runConsumer(connection, topics, 64, async ({ key, payload, properties }) => {
    const order = Effect.runSync(codec.decode(payload))
    if (!await Promise.resolve(order.customer === key && properties.tenant === "north")) {
      throw new Error("wrong message")
    }
    if (++seen === count) endRound = startRound(count)
    if (seen < 2 * count) return
    endRound()
    process.exit(0)
  })
}

await (mode.startsWith("produce") ? produce() : consume())

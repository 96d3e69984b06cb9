/**
 * The byte workloads with `effect-pulsar/promises`.
 */
import { Client, Codec, Topic } from "effect-pulsar/promises"
import { args, check, isChunked, maxPending, produce } from "./asyncBytes.js"

const client = new Client({ serviceUrl: args.url })
const topic = Topic.make(args.topic, { codec: Codec.bytes })

if (args.mode.includes("produce")) {
  const sending = isChunked ? { sending: "chunk" } as const : { batching: args.mode === "produce" && {} }
  const producer = await client.createProducer({ topic, maxPendingMessages: maxPending, ...sending })
  await (args.variant === "sendAll"
    ? produce(Math.ceil(maxPending / 2), producer.sendAll)
    : produce(1, ([bytes]) => producer.send(bytes)))
}

const consumer = await client.subscribe({ topic, subscription: args.subscription, initialPosition: "earliest" })
if (args.variant === "run") await consumer.run(async ({ value }) => check(value))
while (true) {
  const messages = await consumer.receiveBatch({ maxMessages: 500 })
  for (const { value } of messages) check(value)
  await consumer.ackAll(messages)
}

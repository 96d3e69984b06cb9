/**
 * The byte workloads with `effect-pulsar/promises`.
 */
import { Client, Codec, Topic } from "effect-pulsar/promises"
import { args, arraySize, check, consumerOptions, produce, producerOptions } from "./bytesWork.js"

const client = new Client({ serviceUrl: args.url })
const topic = Topic.make(args.topic, { codec: Codec.bytes })

if (args.mode.includes("produce")) {
  const producer = await client.createProducer({ topic, ...producerOptions })
  await (args.variant === "sendAll"
    ? produce(arraySize, producer.sendAll)
    : produce(1, ([bytes]) => producer.send(bytes)))
}

const consumer = await client.subscribe({ topic, ...consumerOptions })
if (args.variant === "run") await consumer.run(async ({ value }) => check(value))
while (true) {
  const messages = await consumer.receiveBatch({ maxMessages: 500 })
  for (const { value } of messages) check(value)
  await consumer.ackAll(messages)
}

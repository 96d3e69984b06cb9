/**
 * The byte workloads with the official Node addon, `pulsar-client`.
 */
import { createRequire } from "node:module"
import { args, check, isChunked, maxPending, produce } from "./bytesWork.js"

const { Client } = createRequire(import.meta.url)("pulsar-client")
const client = new Client({ serviceUrl: args.url })
// The addon closes a client that is collected.
Object.assign(globalThis, { client })
const { subscription, topic, variant } = args

if (args.mode.includes("produce")) {
  const producer = await client.createProducer({
    topic,
    batchingEnabled: args.mode === "produce",
    // The same delay as this client's and Java's. With its default of 10 ms, the addon would mostly wait.
    batchingMaxPublishDelayMs: 1,
    chunkingEnabled: isChunked,
    maxPendingMessages: 2 * maxPending
  })
  await produce(1, ([data]) => producer.send({ data }))
}

/** An acknowledgement is not awaited, which is faster. */
const handle = (message: { getData(): Buffer }, consumer: { acknowledge(message: object): unknown }) => {
  check(message.getData())
  consumer.acknowledge(message)
}

const consumer = await client.subscribe({
  topic,
  subscription,
  subscriptionInitialPosition: "Earliest",
  batchReceivePolicy: { maxNumMessages: 500, maxNumBytes: -1, timeoutMs: 100 },
  ...variant === "listener" && { listener: handle }
})
if (variant === "listener") setInterval(() => consumer, 1000)
else {
  while (true) {
    for (const message of variant === "receive" ? [await consumer.receive()] : await consumer.batchReceive()) {
      handle(message, consumer)
    }
  }
}

/**
 * The typed service with this client: `service.js URL TOPIC MODE FORMAT COUNT [CA_FILE]`. bench/README.md describes the work.
 */
import { Effect, Latch, Layer, Stream } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic, Warnings } from "effect-pulsar"
import { readFileSync } from "node:fs"
import { makeHandler, optionsOf, Order, orders } from "./orders.js"
import { startRound } from "./round.js"

const [serviceUrl, name, mode, format, countText, caFile] = process.argv.slice(2)
const count = Number(countText)
const { batching, compression, run: runOptions, sendOptions, type } = optionsOf(mode)
const keys = mode.includes("few") ? 16 : orders.length
const topic = Topic.make(name, { codec: format === "avro" ? Codec.avro(Order) : Codec.json(Order) })

const produce = Effect.gen(function*() {
  const producer = yield* Producer.make({ topic, batching, compression, maxPendingMessages: 1000 })
  let next = 0
  const sendUntil = (end: number) =>
    Effect.replicateEffect(
      Effect.gen(function*() {
        while (next < end) {
          const order = orders[next++ % keys]
          yield* producer.send(order, sendOptions(order))
        }
      }),
      1000,
      { concurrency: "unbounded", discard: true }
    )
  yield* sendUntil(count)
  const endRound = startRound(count)
  yield* sendUntil(2 * count)
  endRound()
})

const consume = Effect.gen(function*() {
  const consumer = yield* Consumer.make({
    topic,
    subscription: `s${process.pid}`,
    type,
    initialPosition: "earliest",
    deadLetter: type === "exclusive" ? undefined : { maxRedeliverCount: 5 },
    ...mode.includes("arrays") && { maxMessagesPerPull: 500 }
  })
  const done = yield* Latch.make()
  const handler = makeHandler(count, done.open, mode.endsWith("gen") ? "gen" : "fn")
  const oneByOne = Stream.runForEach(consumer.messages, (one) => Effect.andThen(handler(one), consumer.ack(one)))
  const run = consumer.run(handler, runOptions)
  yield* Effect.forkScoped(mode.includes("stream") ? oneByOne : run)
  yield* done.await
})

const client = PulsarClient.layer({
  serviceUrl,
  tls: caFile === undefined ? undefined : { ca: readFileSync(caFile, "utf8") },
  tracing: mode.endsWith("traced")
})

await Effect.runPromise((mode.startsWith("produce") ? produce : consume).pipe(
  Effect.scoped,
  // The scalable topics of the benchmark never split.
  Effect.provide([client.pipe(Layer.provide(NodeTransport.layer)), Warnings.silence("subscription_unprotected")])
))

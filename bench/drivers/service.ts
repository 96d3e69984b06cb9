/**
 * The typed service with this client. `serviceWork.ts` has the arguments, and bench/README.md describes the work.
 */
import { Effect, Latch, Layer, Redacted, Stream } from "effect"
import { Consumer, Encryption, NodeTransport, Producer, PulsarClient, TableView, Warnings } from "effect-pulsar"
import { makeHandler } from "./orders.js"
import { startRound } from "./round.js"
import * as Work from "./serviceWork.js"

const { count, mode, orderAt, pems, sendOptions, serviceUrl, tls, topic } = Work
const keys = pems &&
  Encryption.fromPem({ publicKeys: { shop: pems.public }, privateKeys: { shop: Redacted.make(pems.private) } })

const produce = Effect.gen(function*() {
  const producer = yield* Producer.make({ ...Work.producerOptions, encryption: keys && { keyNames: ["shop"], keys } })
  let next = 0
  const sendUntil = (end: number) =>
    Effect.replicateEffect(
      Effect.gen(function*() {
        while (next < end) {
          const order = orderAt(next)
          yield* producer.send(order, sendOptions(order, next++))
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
    ...Work.consumerOptions,
    encryption: keys && { keys },
    ...mode.includes("arrays") && { maxMessagesPerPull: 500 }
  })
  const done = yield* Latch.make()
  const handler = makeHandler(count, done.open, mode.endsWith("gen") ? "gen" : "fn")
  const oneByOne = Stream.runForEach(consumer.messages, (one) => Effect.andThen(handler(one), consumer.ack(one)))
  const run = consumer.run(handler, Work.runOptions)
  yield* Effect.forkScoped(mode.includes("stream") ? oneByOne : run)
  yield* done.await
})

const loadView = Effect.gen(function*() {
  yield* Effect.scoped(TableView.make({ topic }))
  const endRound = startRound(count)
  const view = yield* TableView.make({ topic })
  Work.checkView(yield* view.size)
  endRound()
})

const client = PulsarClient.layer({ serviceUrl, tls, tracing: mode.endsWith("traced") })

await Effect.runPromise((mode === "view" ? loadView : mode.startsWith("produce") ? produce : consume).pipe(
  Effect.scoped,
  // The scalable topics of the benchmark never split.
  Effect.provide([client.pipe(Layer.provide(NodeTransport.layer)), Warnings.silence("subscription_unprotected")])
))

/**
 * The byte workloads with this client, through its public API. bench/README.md has the arguments and the output.
 */
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "effect-pulsar"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Stream from "effect/Stream"
import {
  args,
  arraySize,
  check,
  consumerOptions,
  count,
  inFlight,
  messageOf,
  producerOptions,
  warmup
} from "./bytesWork.js"
import { startRound } from "./round.js"

const topic = Topic.make(args.topic, { codec: Codec.bytes })

const sendRange = (producer: Producer.Producer<Uint8Array>, from: number, end: number) => {
  if (args.variant === "sink") return Stream.run(Stream.map(Stream.range(from, end - 1, 100), messageOf), producer.sink)
  let next = from
  const inLoops = <E>(loops: number, body: () => Effect.Effect<unknown, E>) =>
    Effect.replicateEffect(Effect.whileLoop({ while: () => next < end, body, step() {} }), loops, {
      concurrency: "unbounded",
      discard: true
    })
  if (args.variant !== "sendAll") return inLoops(inFlight, () => producer.send(messageOf(next++)))
  return inLoops(2, () => {
    const messages: Array<Uint8Array> = []
    while (messages.length < arraySize && next < end) messages.push(messageOf(next++))
    return producer.sendAll(messages)
  })
}

const produce = Effect.gen(function*() {
  const producer = yield* Producer.make({ topic, ...producerOptions })
  if (warmup > 0) yield* sendRange(producer, 0, warmup)
  const endRound = startRound(count)
  yield* sendRange(producer, warmup, warmup + count)
  endRound()
})

const consume = Effect.gen(function*() {
  const consumer = yield* Consumer.make({ topic, ...consumerOptions, maxMessagesPerPull: 500 })
  if (args.variant === "run") return yield* consumer.run(({ value }) => Effect.promise(async () => check(value)))
  if (args.variant === "receiveBatch") {
    const takeBatch = Effect.flatMap(consumer.receiveBatch({ maxMessages: 500 }), (messages) => {
      for (const { value } of messages) check(value)
      return consumer.ackAll(messages)
    })
    return yield* Effect.forever(takeBatch, { disableYield: true })
  }
  yield* Stream.runForEachArray(
    consumer.messages,
    Effect.fnUntraced(function*(messages) {
      for (const message of messages) {
        check(message.value)
        yield* consumer.ack(message)
      }
    })
  )
})

const client = Layer.provide(PulsarClient.layer({ serviceUrl: args.url }), NodeTransport.layer)
await Effect.runPromise(Effect.provide(Effect.scoped(args.mode.includes("produce") ? produce : consume), client))

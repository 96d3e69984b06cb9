/**
 * What to do with a chunked message that stays incomplete:
 *
 *     node incomplete.ts                                      a broker in this process
 *     PULSAR_URL=pulsar://127.0.0.1:6650 node incomplete.ts   a real one
 *
 * A producer breaks off in the middle of a message and then sends a good one. The consumer takes whole and incomplete
 * messages from one stream. It nacks an incomplete message once, in case only this consumer missed a chunk. If the
 * redelivery is incomplete too, it acknowledges the message, which drops it.
 */
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import { Config, Console, Effect, Layer, Option, Stream } from "effect"
import {
  Codec,
  Consumer,
  type Message,
  NodeTransport,
  Producer,
  PulsarClient,
  type PulsarError,
  Topic
} from "effect-pulsar"
import * as TestBroker from "effect-pulsar/testing/TestBroker"
import { randomUUID } from "node:crypto"

const topic = Topic.make(`effect-pulsar-incomplete-${randomUUID()}`, { codec: Codec.bytes })

/** The beginning of a message, and never more: what a program leaves behind that dies while it sends. */
const breakOff = Effect.gen(function*() {
  const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
  const broken = Stream.concat(Stream.make(new Uint8Array(2500).fill(1)), Stream.fail("the disk is gone"))
  yield* producer.sendStream(broken, { length: 5000, properties: { filename: "broken.bin" } }).pipe(
    Effect.catch((error) => Console.log(`not sent: ${error}`))
  )
  yield* producer.send(new Uint8Array(3000).fill(2), { properties: { filename: "good.bin" } })
})

/** How often an incomplete message is asked for again before it is let go. */
const retries = 1

const handle = (
  consumer: Consumer.Consumer<Uint8Array>,
  delivery: Message.Delivery<Uint8Array>
): Effect.Effect<void, PulsarError.PulsarError> => {
  const name = delivery.properties["filename"] ?? delivery.messageId.toString()
  switch (delivery._tag) {
    case "Message":
      return Effect.andThen(Console.log(`${name}: whole, ${delivery.value.length} bytes`), consumer.ack(delivery))
    case "Undecodable":
      return Effect.andThen(Console.log(`${name}: ${delivery.error.message}`), consumer.ack(delivery))
    case "Incomplete": {
      // Its payload is what arrived, in order, still compressed: good for a record, never for the message.
      const { numChunks, receivedChunks } = delivery.chunk!
      const record = `${name}: ${delivery.reason}, ${receivedChunks} of ${numChunks} chunks, ` +
        `${delivery.payload!.length} bytes, from ${delivery.producerName}`
      return delivery.redeliveryCount < retries
        ? Effect.andThen(Console.log(`${record}: once more`), consumer.nack(delivery))
        : Effect.andThen(Console.log(`${record}: let go`), consumer.ack(delivery))
    }
  }
}

const program = Effect.gen(function*() {
  const consumer = yield* Consumer.make({
    topic,
    subscription: "watchful",
    // On Shared and Key_Shared the broker counts redeliveries.
    type: "shared",
    nackDelay: "100 millis",
    deliverIncomplete: true,
    chunks: { expireIncompleteAfter: "500 millis", cleanupInterval: "100 millis" }
  })
  yield* breakOff
  // The good one, the broken one, and the broken one again.
  yield* consumer.deliveries.pipe(
    Stream.take(3),
    Stream.runForEach((delivery) => handle(consumer, delivery))
  )
  yield* consumer.unsubscribe
})

const client = Layer.unwrap(Effect.gen(function*() {
  const url = yield* Config.option(Config.String("PULSAR_URL"))
  const serviceUrl = Option.isSome(url) ? url.value : (yield* TestBroker.make()).serviceUrl
  return PulsarClient.layer({ serviceUrl })
})).pipe(Layer.provide(NodeTransport.layer))

program.pipe(Effect.scoped, Effect.provide(client), NodeRuntime.runMain)

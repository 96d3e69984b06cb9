/**
 * The events and the permits of one chunked message:
 *
 *     node telemetry.ts                                      a broker in this process
 *     PULSAR_URL=pulsar://127.0.0.1:6650 node telemetry.ts   a real one
 *
 * The message has three chunks, and the receiver queue holds two messages. It arrives because a chunk returns its permit at once.
 */
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import { Config, Console, Context, Effect, Layer, Option } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Telemetry, Topic } from "effect-pulsar"
import * as TestBroker from "effect-pulsar/testing/TestBroker"
import { randomUUID } from "node:crypto"

const topic = Topic.make(`effect-pulsar-telemetry-${randomUUID()}`, { codec: Codec.bytes })

/** Stands for a service of your own, such as an exporter. */
class Journal
  extends Context.Service<Journal, { readonly write: (line: string) => Effect.Effect<void> }>()("app/Journal")
{
  static readonly layer = Layer.succeed(this, { write: Console.log })
}

const telemetry = Telemetry.layer(Effect.fnUntraced(function*(event) {
  const journal = yield* Journal
  if (event._tag === "ConsumerPermitsGranted") yield* journal.write(`granted ${event.measurements.permits}`)
  if (event._tag === "ConsumerChunkReceived") yield* journal.write(`chunk ${event.measurements.chunk_id}`)
  if (event._tag === "ConsumerChunkComplete") yield* journal.write(`whole, ${event.measurements.total_size} bytes`)
})).pipe(Layer.provide(Journal.layer))

const program = Effect.gen(function*() {
  const consumer = yield* Consumer.make({ topic, subscription: "watched", receiverQueueSize: 2 })
  const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
  yield* producer.send(new Uint8Array(3000))
  yield* consumer.ack(yield* consumer.receive)
  const [account] = yield* consumer.permits
  yield* consumer.unsubscribe
  return `the broker may send ${account.available}, and ${account.queued} are queued`
})

const client = Layer.unwrap(Effect.gen(function*() {
  const url = yield* Config.option(Config.String("PULSAR_URL"))
  const serviceUrl = Option.isSome(url) ? url.value : (yield* TestBroker.make()).serviceUrl
  return PulsarClient.layer({ serviceUrl })
})).pipe(Layer.provide(NodeTransport.layer))

program.pipe(
  Effect.scoped,
  Effect.provide(Layer.provideMerge(client, telemetry)),
  Effect.flatMap(Console.log),
  NodeRuntime.runMain
)

/**
 * The sender and the receiver of the latency table, with default options. `java/Latency.java` has the same ones.
 */
import { Effect, Exit, Layer, Schema } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "effect-pulsar"
import { serveReceiver, serveSender, Stamps } from "./latencyPeriods.js"
import { orderOf } from "./phases.js"

const [serviceUrl, role, name] = process.argv.slice(2)
const codec = Codec.json(Schema.Struct({
  customer: Schema.String,
  id: Schema.String,
  lines: Schema.Array(Schema.Struct({ price: Schema.Finite, quantity: Schema.Int, sku: Schema.String })),
  note: Schema.String,
  sentAt: Schema.Finite
}))
const topic = Topic.make(name, { codec })
const note = "n".repeat(800)
const stamps = new Stamps()

const receive = Effect.gen(function*() {
  const consumer = yield* Consumer.make({ topic, subscription: "latency", type: "shared" })
  yield* Effect.raceFirst(consumer.run(() => Effect.sync(stamps.add)), Effect.promise(() => serveReceiver(stamps)))
})

const send = Effect.gen(function*() {
  const producer = yield* Producer.make({ topic })
  const fork = Effect.runForkWith(yield* Effect.context<never>())
  const onExit = (exit: Exit.Exit<unknown, unknown>) => {
    if (Exit.isSuccess(exit)) return stamps.add()
    console.error(exit.cause)
    process.exit(1)
  }
  yield* Effect.promise(() => serveSender(stamps, (i) => fork(producer.send(orderOf(i, note))).addObserver(onExit)))
})

const client = Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer)
await Effect.runPromise(Effect.provide(Effect.scoped(role === "send" ? send : receive), client))

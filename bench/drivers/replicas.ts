/**
 * The services of `bench/brokerCost.ts`. Each argument is `KIND,URL,TOPIC`, and starts three replicas with a client each. The kind is
 * `workers` or `readers`. The driver prints `ready` when all have subscribed, and runs until its input ends.
 */
import { Effect, Layer, Logger, Stream } from "effect"
import { Codec, Consumer, NodeTransport, PulsarClient, Reader, TableView, Topic } from "effect-pulsar"

const work = Effect.fnUntraced(function*(topic: Topic.Topic<string>) {
  const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
  yield* Effect.forkScoped(
    consumer.run(({ value }) => value === "slow" ? Effect.never : value === "failing" ? Effect.fail("no") : Effect.void)
  )
})

const read = Effect.fnUntraced(function*(topic: Topic.Topic<string>) {
  const reader = yield* Reader.make({ topic, start: "earliest" })
  yield* Effect.forkScoped(Stream.runDrain(reader.messages))
  yield* TableView.make({ topic })
})

const services = Effect.gen(function*() {
  for (const [kind, serviceUrl, name] of process.argv.slice(2).map((service) => service.split(","))) {
    const topic = Topic.make(name, { codec: Codec.string })
    for (let replica = 0; replica < 3; replica++) {
      const client = Layer.provide(
        PulsarClient.layer({ serviceUrl, operationTimeout: "5 minutes" }),
        NodeTransport.layer
      )
      yield* Effect.provide(kind === "readers" ? read(topic) : work(topic), yield* Layer.build(client))
    }
  }
  console.log("ready")
  return yield* Effect.never
})

process.stdin.resume().on("end", () => process.exit())
await Effect.runPromise(services.pipe(Effect.scoped, Effect.provide(Logger.layer([]))))

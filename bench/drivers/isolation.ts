/**
 * A consumer of `bench/isolation.ts`. Its arguments are the service URL, the topic, and the milliseconds that a handler takes.
 *
 * A message is its number and the time until which it fails. The driver prints `ready`, and then `NUMBER TIME` after each success.
 * It ends with its standard input.
 */
import { Effect, Layer, References } from "effect"
import { Codec, Consumer, NodeTransport, PulsarClient, Topic } from "effect-pulsar"

const [serviceUrl, name, handlerMillis] = process.argv.slice(2)

const program = Effect.gen(function*() {
  const topic = Topic.make(name, { codec: Codec.string })
  const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
  console.log("ready")
  yield* consumer.run(
    Effect.fnUntraced(function*({ value }) {
      const [number, failsUntil] = value.split(" ")
      yield* Effect.sleep(Number(handlerMillis))
      if (Date.now() < Number(failsUntil)) return yield* Effect.fail("the tenant is down")
      console.log(`${number} ${Date.now()}`)
    }),
    { concurrency: 16 }
  )
})

process.stdin.on("end", () => process.exit()).resume()
await Effect.scoped(program).pipe(
  Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer)),
  Effect.provideService(References.MinimumLogLevel, "None"),
  Effect.runPromise
)

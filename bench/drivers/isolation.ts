/**
 * A consumer of `bench/isolation.ts`. Its arguments are the service URL, the topic, the milliseconds that a handler takes, and
 * the kind of outage. For `total` it has dead letters.
 *
 * A message is its number and the time until which it fails. The driver prints `ready`, and then `NUMBER TIME` after each success, and
 * `failed` after each failure. It ends with its standard input.
 */
import { Effect, Layer, References } from "effect"
import { Codec, Consumer, NodeTransport, PulsarClient, Topic } from "effect-pulsar"

const [serviceUrl, name, handlerMillis, outage] = process.argv.slice(2)
const isTotal = outage === "total"

const program = Effect.gen(function*() {
  const topic = Topic.make(name, { codec: Codec.string })
  const deadLetter = isTotal ? { topic: `${name}-dead`, maxRedeliverCount: 3 } : undefined
  const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared", deadLetter })
  console.log("ready")
  yield* consumer.run(
    Effect.fnUntraced(function*({ value }) {
      const [number, failsUntil] = value.split(" ")
      yield* Effect.sleep(Number(handlerMillis))
      const isDown = Date.now() < Number(failsUntil)
      console.log(isDown ? "failed" : `${number} ${Date.now()}`)
      if (isDown) yield* Effect.fail("the dependency is down")
    }),
    { concurrency: 16, onFailure: isTotal ? () => "outage" : undefined }
  )
})

process.stdin.on("end", () => process.exit()).resume()
await Effect.scoped(program).pipe(
  Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer)),
  Effect.provideService(References.MinimumLogLevel, "None"),
  Effect.runPromise
)

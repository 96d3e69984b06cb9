/**
 * A worker of `bench/deploy.ts`: one consumer at a time, each with a new client. Its arguments are the
 * service URL and the flags `--dead-letters`, `--key-shared`, `--rescue-after SECONDS` and `--token TOKEN`.
 *
 * It reads the lines `open TOPIC`, `close` and `pace MILLIS`, and answers each with `ok`. It prints `message NUMBER` when a handler
 * begins, and `warning CODE`.
 */
import { Effect, Exit, Layer, Logger, Redacted, References, Scope } from "effect"
import { Auth, Codec, Consumer, NodeTransport, PulsarClient, Topic, Warnings } from "effect-pulsar"
import { createInterface } from "node:readline"
import { parseArgs } from "node:util"

const { positionals: [serviceUrl], values } = parseArgs({
  allowPositionals: true,
  options: {
    "dead-letters": { type: "boolean" },
    "key-shared": { type: "boolean" },
    "rescue-after": { type: "string" },
    "token": { type: "string" }
  }
})
const { "dead-letters": hasDeadLetters, "key-shared": isKeyShared, "rescue-after": rescueSeconds, token } = values
const auth = token === undefined ? Auth.none : Auth.token(Redacted.make(token))
const services = Layer.provide(PulsarClient.layer({ serviceUrl, auth }), NodeTransport.layer)
const logger = Logger.make(({ fiber }) =>
  console.log("warning", fiber.getRef(References.CurrentLogAnnotations)[Warnings.annotation])
)
let handlerMillis = 0
let scope = Scope.makeUnsafe()

const consume = Effect.fnUntraced(function*(topic: string) {
  const consumer = yield* Effect.provide(
    Consumer.make({
      topic: Topic.make(topic, { codec: Codec.bytes }),
      subscription: "s",
      type: isKeyShared === true ? "keyShared" : "shared",
      deadLetter: hasDeadLetters === true ? { topic: `${topic}-dead`, maxRedeliverCount: 1 } : undefined,
      chunks: rescueSeconds === undefined ? {} : { rescueAfter: 1000 * Number(rescueSeconds) }
    }),
    yield* Layer.build(services)
  )
  yield* Effect.forkScoped(consumer.run(({ value }) => {
    console.log("message", new DataView(value.buffer, value.byteOffset).getInt32(0))
    return Effect.sleep(handlerMillis)
  }))
}, Effect.provideService(References.CurrentLoggers, new Set([logger])))

for await (const line of createInterface({ input: process.stdin })) {
  const [command, argument] = line.split(" ")
  if (command === "pace") handlerMillis = Number(argument)
  else if (command === "open") await Effect.runPromise(Scope.provide(consume(argument), scope = Scope.makeUnsafe()))
  else await Effect.runPromise(Scope.close(scope, Exit.void))
  console.log("ok")
}
process.exit()

/**
 * A consumer of `bench/isolation.ts`. Its arguments are the service URL, the topic, the milliseconds that a handler takes, and the case:
 *
 * - `no` and `partial` have default options.
 * - `total` and `ignoring` have dead letters, and a failure is an outage.
 * - `tenants` takes the topic as a pattern. With `tenants-paused` a failure also pauses its topic.
 *
 * A message is its number and the time until which it fails, and may end with `<watched:NUMBER>`. The driver prints `ready`, and then `NUMBER TIME`
 * after each success, `failed` after each failure, and `arrived NUMBER` when a watched message reaches the client. It ends with its standard input.
 */
import { Effect, Layer, References } from "effect"
import { Codec, Consumer, NodeTransport, PulsarClient, Topic, Transport } from "effect-pulsar"
import { Socket } from "effect/socket"

const [serviceUrl, name, handlerMillis, kind] = process.argv.slice(2)
const isOutage = kind === "total" || kind === "ignoring"
const hasTenants = kind.startsWith("tenants")

/** Looks at the bytes of one socket, so an arrival counts from before any queue of the client. */
const watchArrivals = () => {
  let rest = ""
  return (chunks: ReadonlyArray<string | Uint8Array>) => {
    const text = rest + chunks.map((chunk) => Buffer.from(chunk).toString("latin1")).join("")
    for (const [, number] of text.matchAll(/<watched:(\d+)>/g)) console.log(`arrived ${number}`)
    rest = /<[\w:]*$/.exec(text.slice(-32))?.[0] ?? ""
  }
}

const watched = ({ reader, writer }: Socket.Socket) =>
  Socket.make({
    writer,
    reader: Effect.map(reader, ({ pull, upgrade }) => {
      const watch = watchArrivals()
      return { upgrade, pull: Effect.tap(pull, (chunks) => Effect.sync(() => watch(chunks))) }
    })
  })

const watchingTransport = Layer.effect(
  Transport.Transport,
  Transport.Transport.useSync((inner) =>
    Transport.Transport.of({ ...inner, connect: (address) => Effect.map(inner.connect(address), watched) })
  )
).pipe(Layer.provide(NodeTransport.layer))

const action: Consumer.PauseAction | undefined = isOutage
  ? "outage"
  : kind === "tenants-paused"
  ? { retryAfter: "5 seconds", scope: "topic" }
  : undefined

const program = Effect.gen(function*() {
  const consumer = yield* Consumer.make({
    topic: hasTenants ? Topic.matching(name, { codec: Codec.string }) : Topic.make(name, { codec: Codec.string }),
    subscription: "s",
    type: "keyShared",
    deadLetter: isOutage ? { topic: `${name}-dead`, maxRedeliverCount: 3 } : undefined
  })
  console.log("ready")
  yield* consumer.run(
    Effect.fnUntraced(function*({ value }) {
      const [number, failsUntil] = value.split(" ")
      yield* Effect.sleep(Number(handlerMillis))
      const isDown = Date.now() < Number(failsUntil)
      console.log(isDown ? "failed" : `${number} ${Date.now()}`)
      if (isDown) yield* Effect.fail("the dependency is down")
    }),
    { concurrency: 16, onFailure: action && (() => action) }
  )
})

const transport = hasTenants ? watchingTransport : NodeTransport.layer
process.stdin.on("end", () => process.exit()).resume()
await Effect.scoped(program).pipe(
  Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl }), transport)),
  Effect.provideService(References.MinimumLogLevel, "None"),
  Effect.runPromise
)

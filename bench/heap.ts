/**
 * The heap that a waiting message takes. The broker is a TestBroker in a child process, so the memory is the client's.
 */
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "effect-pulsar"
import * as TestBroker from "effect-pulsar/testing/TestBroker"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Layer from "effect/Layer"
import * as Scope from "effect/Scope"
import { fork } from "node:child_process"
import { once } from "node:events"

const range = (count: number) => Array.from({ length: count }, (_, i) => i)
const topicOf = (name: string) => Topic.make(name, { codec: Codec.bytes })
const payload = new Uint8Array(100)

const serve = Effect.gen(function*() {
  const broker = yield* TestBroker.make()
  broker.createTopic("pending")
  broker.withholdReceipts("pending")
  process.send!(broker.serviceUrl)
  yield* Effect.promise(() => once(process, "disconnect"))
})

const memory = Effect.map(Effect.andThen(Effect.sync(() => gc!()), Effect.sleep(50)), () => {
  gc!()
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return heapUsed + arrayBuffers
})

type Opening = Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>

const measure = Effect.fnUntraced(function*(what: string, count: number, open: Opening) {
  const scope = yield* Scope.make()
  const before = yield* memory
  yield* Scope.provide(open, scope)
  console.log(`${count} ${what}, each: ${Math.round(((yield* memory) - before) / count)} bytes`)
  yield* Scope.close(scope, Exit.void)
})

const program = Effect.gen(function*() {
  const count = 40_000
  const topic = topicOf("queued")
  // Small batches leave no buffers in the producers' pool, where they would hide the memory of pending messages.
  yield* (yield* Producer.make({ topic, batching: { maxMessages: 200 } })).sendAll(range(count).map(() => payload))
  yield* measure(
    "queued messages of 100 bytes",
    count,
    Effect.flatMap(
      Consumer.make({ topic, subscription: "s", initialPosition: "earliest", receiverQueueSize: 50_000 }),
      (consumer) => Effect.repeat(Effect.delay(consumer.queuedBytes, 200), { until: (bytes) => bytes > count * 108 })
    )
  )
  // The payloads are made late, so that only the producer can keep them.
  const sends: Record<string, (producer: Producer.Producer<Uint8Array>) => Effect.Effect<unknown, unknown>> = {
    sendAll: (producer) => Effect.suspend(() => producer.sendAll(range(count).map(() => new Uint8Array(100)))),
    "send, with its fiber": (producer) =>
      Effect.forEach(
        range(count),
        () => Effect.suspend(() => producer.send(new Uint8Array(100))),
        { concurrency: "unbounded", discard: true }
      )
  }
  for (const [name, send] of Object.entries(sends)) {
    yield* measure(
      `pending messages of 100 bytes (${name})`,
      count,
      Effect.flatMap(
        Producer.make({ topic: topicOf("pending"), maxPendingMessages: 0, sendTimeout: "5 seconds" }),
        (producer) => Effect.forkScoped(send(producer), { startImmediately: true })
      )
    )
  }
})

if (process.send !== undefined) await Effect.runPromise(Effect.scoped(serve))
else {
  const child = fork(import.meta.filename)
  const [serviceUrl] = await once(child, "message")
  const client = Layer.provide(PulsarClient.layer({ serviceUrl, operationTimeout: "2 minutes" }), NodeTransport.layer)
  await Effect.runPromise(Effect.provide(Effect.scoped(program), client)).finally(() => child.disconnect())
}

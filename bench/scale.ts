/**
 * The cost of many producers, consumers, partitions and topics, each at two sizes, and the heap that a waiting message
 * takes. The broker is a TestBroker in a child process, so CPU time and memory are the client's.
 */
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "effect-pulsar"
import * as TestBroker from "effect-pulsar/testing/TestBroker"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Layer from "effect/Layer"
import * as Scope from "effect/Scope"
import { fork } from "node:child_process"
import { once } from "node:events"
import { monitorEventLoopDelay } from "node:perf_hooks"

const range = (count: number) => Array.from({ length: count }, (_, i) => i)
const topicOf = (name: string) => Topic.make(name, { codec: Codec.bytes })
const payload = new Uint8Array(100)

const serve = Effect.gen(function*() {
  const broker = yield* TestBroker.make()
  for (const count of [10, 100]) broker.createPartitionedTopic(`partitions${count}`, count)
  for (const count of [1000, 10_000]) for (const i of range(count)) broker.createTopic(`of${count}-${i}`)
  broker.createTopic("pending")
  broker.withholdReceipts("pending")
  process.send!(broker.serviceUrl)
  yield* Effect.promise(() => once(process, "disconnect"))
})

const cpuMillis = () => Object.values(process.cpuUsage()).reduce((a, b) => a + b) / 1000
const memory = Effect.map(Effect.andThen(Effect.sync(() => gc!()), Effect.sleep(50)), () => {
  gc!()
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return heapUsed + arrayBuffers
})

type Opening = Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>

const measure = Effect.fnUntraced(function*(what: string, count: number, open: Opening) {
  const timed = Effect.fnUntraced(function*<R>(work: Effect.Effect<unknown, unknown, R>) {
    const delays = monitorEventLoopDelay()
    delays.enable()
    // The monitor sees only a pause between two of its ticks.
    yield* Effect.sleep(25)
    const start = cpuMillis()
    yield* work
    const each = (cpuMillis() - start) / count
    yield* Effect.sleep(25)
    delays.disable()
    return `${each.toPrecision(2)} ms of CPU (longest pause ${Math.round(delays.max / 1e6)} ms)`
  })
  const scope = yield* Scope.make()
  const before = yield* memory
  const opening = yield* timed(Scope.provide(open, scope))
  const bytes = Math.round(((yield* memory) - before) / count)
  const closing = yield* timed(Scope.close(scope, Exit.void))
  console.log(`${count} ${what}, each: ${bytes} bytes, ${opening} to open, ${closing} to close`)
})

/** A producer, a consumer, and a message from one to the other. */
const pair = Effect.fnUntraced(function*(name: string) {
  const topic = topicOf(name)
  const consumer = yield* Consumer.make({ topic, subscription: "s" })
  yield* (yield* Producer.make({ topic })).send(payload)
  yield* consumer.ack(yield* consumer.receive)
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
  for (const count of [100, 1000]) {
    yield* measure(
      "pairs of a producer and a consumer",
      count,
      Effect.forEach(range(count), (i) => pair(`pair${count}-${i}`), { concurrency: 50 })
    )
  }
  for (const count of [10, 100]) yield* measure("partitions of a pair", count, pair(`partitions${count}`))
  for (const count of [1000, 10_000]) {
    yield* measure(
      "topics of a pattern",
      count,
      Consumer.make({
        topic: Topic.matching(`persistent://public/default/of${count}-.*`, { codec: Codec.bytes }),
        subscription: "s",
        initialPosition: "earliest"
      })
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

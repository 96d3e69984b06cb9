/** Compressing a large value on the main thread would hold up pings, handlers and every other send. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber } from "effect"
import { randomBytes } from "node:crypto"
import { Consumer, Producer, Transaction } from "../../src/index.ts"
import { hasThreadPoolJobs } from "../../src/Protocol/threadPool.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { receiveN } from "../conformance/support.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { topic } from "../support/memoryClient.ts"
import { bytesTopic, takeover } from "../support/producing.ts"

const start = <A, E>(send: Effect.Effect<A, E>) => Effect.forkChild(send, { startImmediately: true })

const around = (size: number) => ["before", "large".padEnd(size), "after"]

const sendsOf = (
  producer: Producer.Producer<string>,
  values: ReadonlyArray<string>,
  call = "send"
): ReadonlyArray<Effect.Effect<unknown, unknown>> =>
  call === "send" ? values.map((value) => producer.send(value, { key: "k" })) : [producer.sendAll(values, { key: "k" })]

/** Asserts that the consumer gets these values, and that the broker has stored far less. */
const assertArrived = Effect.fnUntraced(function*(consumer: Consumer.Consumer<string>, values: ReadonlyArray<string>) {
  const received = yield* receiveN(consumer, values.length)
  assert.deepStrictEqual(received.map(({ value }, i) => value === values[i]), values.map(() => true))
  const entries = (yield* TestBroker.TestBroker).entries(topic.name)
  assert.isBelow(entries.reduce((sum, { payload }) => sum + payload.length, 0), 10_000)
})

const cases = [
  ...[256 * 1024, 4_000_000].flatMap((size) =>
    [undefined, { byKey: true }, { maxBytes: 5_000_000 }].map((batching) => ({ size, batching }))
  ),
  { size: 1024 * 1024, batching: false as const }
].flatMap((it) => ["send", "sendAll"].map((call) => ({ ...it, call })))

it.live.each(cases)(
  "a large value is compressed on the thread pool, and keeps its place: %j",
  ({ batching, call, size }) =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic, compression: "zlib", batching })
      const sending = yield* Effect.forEach([...sendsOf(producer, around(size), call), producer.flush], start)
      assert.isTrue(hasThreadPoolJobs())
      yield* Fiber.joinAll(sending)
      yield* assertArrived(consumer, around(size))
    }).pipe(Effect.provide(TestBroker.layer()))
)

describe("while a large batch is being compressed", () => {
  const values = around(900_000)

  it.live.each([
    { call: "send", order: "first to last" },
    { call: "send", order: "last to first" },
    { call: "sendAll", order: "at once" }
  ])("an interruption withdraws neither it nor later sends: %j", ({ call, order }) =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      yield* Effect.scoped(Effect.gen(function*() {
        const producer = yield* Producer.make({ topic, compression: "zlib" })
        const sending = yield* Effect.forEach(sendsOf(producer, values, call), start)
        for (const fiber of order === "last to first" ? sending.toReversed() : sending) fiber.interruptUnsafe()
      }))
      assert.lengthOf((yield* TestBroker.TestBroker).entries(topic.name), 3)
      yield* assertArrived(consumer, values)
    }).pipe(Effect.provide(TestBroker.layer())))

  it.live("it counts towards memoryLimit, so that a send beyond that is refused at once", () =>
    Effect.gen(function*() {
      const producer = yield* Producer.make({ topic, compression: "zlib", onQueueFull: "fail" })
      const sending = yield* Effect.forEach(sendsOf(producer, Array(5).fill(values[1])), start)
      const hasFailed = sending.map((fiber) => fiber.pollUnsafe()?._tag === "Failure")
      assert.deepStrictEqual(hasFailed, [false, false, true, true, true])
      assert.deepStrictEqual((yield* Fiber.awaitAll(sending)).map(Exit.isFailure), hasFailed)
    }).pipe(Effect.provide(TestBroker.layer({ client: { memoryLimit: 2_000_000 } }))))

  it.live("a lost connection loses nothing", () =>
    Effect.gen(function*() {
      const producer = yield* Producer.make({ topic, compression: "zlib" })
      const sending = yield* Effect.forEach(sendsOf(producer, values.slice(1)), start)
      ;(yield* TestBroker.TestBroker).dropConnections()
      yield* Fiber.joinAll(sending)
      const consumer = yield* Consumer.make({ topic, subscription: "s", initialPosition: "earliest" })
      yield* assertArrived(consumer, values.slice(1))
    }).pipe(Effect.provide(TestBroker.layer())))

  it.live("a commit waits for it", () =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic, compression: "zlib" })
      yield* Transaction.withTransaction(Effect.forEach(sendsOf(producer, values), start))
      yield* assertArrived(consumer, values)
    }).pipe(Effect.provide(TestBroker.layer())))

  it.live("a broker with a smaller limit may take over", () =>
    Effect.gen(function*() {
      const { move, next, producer: make } = yield* takeover(1_000_000, 100_000)
      const producer = yield* make({ topic: bytesTopic, compression: "zlib" })
      const sending = yield* start(producer.send(new Uint8Array(900_000)))
      yield* move
      yield* Fiber.join(sending)
      assert.deepStrictEqual(next.entries(topic.name).map(({ metadata }) => metadata.uncompressedSize), [900_000])
    }))
})

it.live("a large batch is encrypted after its compression", () =>
  Effect.gen(function*() {
    const keys = sourceOf({ a: makePair("P-256") })
    const consumer = yield* Consumer.make({ topic, subscription: "s", encryption: { keys } })
    const producer = yield* Producer.make({ topic, compression: "zlib", encryption: { keys, keyNames: ["a"] } })
    yield* producer.sendAll(around(900_000))
    yield* assertArrived(consumer, around(900_000))
  }).pipe(Effect.provide(TestBroker.layer())))

it.live("a large value that only its compression would push over the limit is sent as it is", () =>
  Effect.gen(function*() {
    const consumer = yield* Consumer.make({ topic: bytesTopic, subscription: "s" })
    const producer = yield* Producer.make({ topic: bytesTopic, compression: "lz4" })
    const value = randomBytes(5 * 1024 * 1024 - 5000)
    yield* producer.send(value)
    assert.isTrue(value.equals((yield* consumer.receive).value))
  }).pipe(Effect.provide(TestBroker.layer())))

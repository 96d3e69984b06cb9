/**
 * `TestBroker.layer` under TestClock: what doesn't wait for a reason doesn't wait, and what does waits for the clock alone.
 */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import * as Producer from "../../src/Producer.ts"
import * as Reader from "../../src/Reader.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { Transport } from "../../src/Transport.ts"
import { logs } from "../support/logs.ts"

const topic = Topic.make("t", { codec: Codec.string })
const files = Topic.make("files", { codec: Codec.bytes })

describe("TestBroker.layer", () => {
  it.effect("connects with its own transport when the caller has another one", () =>
    Effect.flatMap(Producer.make({ topic }), (producer) => producer.send("a")).pipe(
      Effect.map((receipt) => assert.strictEqual(receipt._tag, "MessageId")),
      Effect.scoped,
      Effect.provide(TestBroker.layer()),
      Effect.provideService(Transport, { connect: () => Effect.die("the caller's transport was used") })
    ))

  it.effect.each<Producer.SendingOptions>([
    {},
    { batching: { maxDelay: "20 seconds", maxMessages: 10 } },
    { batching: { byKey: true } },
    { batching: false },
    { sending: "chunk" },
    { sending: "auto" }
  ])("a send gets its receipt without advancing TestClock: %j", (options) =>
    Effect.gen(function*() {
      const producer = yield* Producer.make({ topic, ...options })
      const reader = yield* Reader.make({ topic, start: "earliest" })
      yield* producer.send("a", { key: "1" })
      yield* producer.sendAll(["b", "c"], { key: "1" })
      yield* Effect.all([producer.send("d", { key: "1" }), producer.send("e", { key: "1" })], { concurrency: 2 })
      const read = yield* Stream.runCollect(reader.messagesToEnd)
      assert.deepStrictEqual(read.map(({ value }) => value), ["a", "b", "c", "d", "e"])
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect.each(["exclusive", "failover", "shared", "keyShared"] as const)(
    "an acknowledgement clears the backlog without advancing TestClock: %s",
    (type) =>
      Effect.gen(function*() {
        const broker = yield* TestBroker.TestBroker
        const consumer = yield* Consumer.make({ topic, subscription: "s", type, ackReceipt: true })
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(["a", "b"])
        for (const value of ["a", "b"]) {
          const message = yield* consumer.receive
          assert.strictEqual(message.value, value)
          yield* consumer.ack(message)
        }
        assert.strictEqual(broker.backlog("t", "s"), 0)
      }).pipe(Effect.provide(TestBroker.layer()))
  )

  it.effect("a dead letter needs no TestClock advance, and a redelivery waits for its delay", () =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({
        topic,
        subscription: "s",
        type: "shared",
        nackDelay: "10 minutes",
        deadLetter: { topic: "dead", initialSubscription: "support" }
      })
      const support = yield* Consumer.make({
        topic: Topic.make("dead", { codec: Codec.string }),
        subscription: "support"
      })
      const producer = yield* Producer.make({ topic })
      const handled: Array<string> = []
      const running = yield* Effect.forkChild(consumer.run((message) =>
        Effect.suspend(() => {
          handled.push(`${message.value} ${message.redeliveryCount}`)
          return message.redeliveryCount === 0 ? Effect.fail(message.value) : Effect.void
        }), { onFailure: (value) => value === "bad" ? "deadLetter" : "nack" }))
      yield* producer.sendAll(["bad", "later"])
      assert.strictEqual((yield* support.receive).value, "bad")
      yield* TestClock.adjust("9 minutes")
      assert.deepStrictEqual(handled, ["bad 0", "later 0"])
      yield* TestClock.adjust("2 minutes")
      assert.deepStrictEqual(handled, ["bad 0", "later 0", "later 1"])
      yield* Fiber.interrupt(running)
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("a message larger than an entry goes in chunks and comes as a stream", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const consumer = yield* Consumer.make({ topic: files, subscription: "s", assembly: "stream" })
      const producer = yield* Producer.make({ topic: files, sending: "chunk" })
      yield* producer.sendStream(Stream.make(new Uint8Array(2500).fill(7)), { length: 2500 })
      const message = yield* consumer.receive
      const bytes = yield* Stream.runFold(message.value, () => 0, (sum, chunk) => sum + chunk.length)
      assert.strictEqual(bytes, 2500)
      assert.isAbove(broker.entries("files").length, 2)
    }).pipe(Effect.provide(TestBroker.layer({ maxMessageSize: 1000 }))))

  it.effect("a test can wait until everything is handled", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
      const producer = yield* Producer.make({ topic })
      let handled = 0
      yield* Effect.forkScoped(
        consumer.run(() =>
          Effect.repeat(Effect.yieldNow, { times: 20 }).pipe(Effect.andThen(Effect.sync(() => void handled++)))
        )
      )
      yield* Effect.forEach(["a", "b", "c", "d", "e"], (value) => producer.send(value), { concurrency: 2 })
      yield* broker.received("ACK", { where: () => broker.backlog("t", "s") === 0 })
      assert.strictEqual(handled, 5)
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect.each([
    { what: "gets the time that it needs", work: Effect.sleep("2 seconds"), backlog: 0 },
    { what: "doesn't hold it up for ever", work: Effect.never, backlog: 1 }
  ])("a handler that is still running at the end of a test $what", ({ backlog, work }) =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic })
        const begun = yield* Deferred.make<void>()
        yield* Effect.forkScoped(consumer.run(() => Effect.andThen(Deferred.succeed(begun, undefined), work)))
        yield* producer.send("a")
        yield* Deferred.await(begun)
      }))
      assert.strictEqual(broker.backlog("t", "s"), backlog)
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("a send without a receipt doesn't hang the end of a test, and the log explains the wait", () =>
    Effect.gen(function*() {
      const { lines, within } = logs()
      yield* within(Effect.scoped(Effect.gen(function*() {
        const broker = yield* TestBroker.TestBroker
        const producer = yield* Producer.make({ topic })
        broker.withholdReceipts()
        yield* Effect.forkChild(producer.send("a"))
        yield* broker.received("SEND")
      })))
      assert.lengthOf(lines.filter((line) => line.includes("waits for the receipts of messages under way: 1")), 1)
    }).pipe(Effect.provide(TestBroker.layer())))

  it.live("TestBroker.layer also works with the real clock", () =>
    Effect.gen(function*() {
      const producer = yield* Producer.make({ topic })
      const got = yield* Deferred.make<string>()
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      yield* Effect.forkChild(consumer.run(({ value }) => Deferred.succeed(got, value)))
      yield* producer.send("a")
      assert.strictEqual(yield* Deferred.await(got), "a")
    }).pipe(Effect.provide(TestBroker.layer())))
})

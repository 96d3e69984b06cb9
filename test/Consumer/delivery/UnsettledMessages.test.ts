/** The unsettled messages of a Stream that ends, and thousands of concurrent receivers. */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../../src/Codec.ts"
import { Completion } from "../../../src/internal/completion.ts"
import { MessageId } from "../../../src/MessageId.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { commandsOf, receive, rest, settle, stage, valuesOf } from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => String(from + i))

describe("a Stream that ends", () => {
  it.effect("an ended Stream puts back the unsettled messages of all its pulls, but none settled by id", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", receiverQueueSize: 2 })
      for (const value of numbers(9)) plain(value)
      yield* consumer.messages.pipe(
        Stream.take(8),
        Stream.runForEach((message) =>
          [
            Effect.void,
            consumer.ack(message),
            consumer.ack(message.messageId),
            consumer.nack(message.messageId)
          ][Number(message.value) % 4]
        )
      )
      assert.deepStrictEqual(yield* rest(consumer), ["0", "4", "8"])
    }))

  it.effect("an ended Stream puts back a message whose dead letter failed", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", deadLetter: { maxRedeliverCount: 3 } })
      broker.on("PRODUCER", "always", TestBroker.drop)
      const failing = yield* consumer.messages.pipe(
        Stream.mapEffect((message) => message.value === "0" ? consumer.deadLetter(message) : consumer.ack(message), {
          concurrency: 8
        }),
        Stream.runDrain,
        Effect.flip,
        Effect.forkChild
      )
      for (const value of numbers(4)) yield* Effect.as(settle, plain(value))
      yield* TestClock.adjust("40 seconds")
      yield* Fiber.join(failing)
      assert.deepStrictEqual(yield* rest(consumer), ["0"])
    }))

  it.effect("unsettled messages beyond a Stream's memory limit are redelivered at the next receive", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume()
      for (let i = 0; i < 25; i++) batch(numbers(1000, 1000 * i))
      yield* Stream.runDrain(Stream.take(consumer.messages, 25_000))
      yield* settle
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 1)
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 25_000)), numbers(25_000))
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 2)
    }))

  it.effect("a Stream ends only after the topic is terminated and its delayed messages have arrived", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared" })
      const all = yield* Effect.forkChild(Stream.runCollect(consumer.messages))
      plain("a")
      for (let second = 0; second < 200; second++) {
        if (second === 20) {
          plain("b", { deliverAtTime: 60_000 })
          broker.terminate("t")
        }
        yield* Effect.andThen(settle, TestClock.adjust("1 second"))
      }
      assert.deepStrictEqual(valuesOf(yield* Fiber.join(all)), ["a", "b"])
    }))
})

describe("thousands of receivers", () => {
  it.effect("20,000 concurrent receives each get a message", () =>
    Effect.gen(function*() {
      const { batch, consume } = yield* stage()
      const consumer = yield* consume()
      const all = yield* Effect.forkChild(
        Effect.forEach(numbers(20_000), () => consumer.receive, { concurrency: "unbounded" })
      )
      yield* settle
      batch(numbers(20_000))
      assert.strictEqual(new Set(valuesOf(yield* Fiber.join(all))).size, 20_000)
    }))

  it("a chain of 20,000 fibers that resume each other doesn't overflow the stack", () => {
    const turns = Array.from({ length: 20_001 }, () => new Completion())
    for (let i = 0; i < 20_000; i++) {
      Effect.runFork(Effect.map(turns[i].await, () => turns[i + 1].resolve(Effect.void)))
    }
    turns[0].resolve(Effect.void)
    assert.isTrue(turns[20_000].isDone)
  })
})

describe("the next receiver after a Stream", () => {
  it.effect("after a Stream overflowed its memory limit, run starts with the oldest dropped message", () =>
    Effect.gen(function*() {
      const { batch, consume } = yield* stage()
      const consumer = yield* consume()
      for (let i = 0; i < 25; i++) batch(numbers(1000, 1000 * i))
      yield* Stream.runDrain(Stream.take(consumer.messages, 25_000))
      const first = yield* Deferred.make<string>()
      yield* Effect.forkScoped(consumer.run(({ value }) => Deferred.succeed(first, value)))
      assert.strictEqual(yield* Deferred.await(first), "0")
    }))

  it.effect("ackCumulative cancels the redelivery of messages beyond a Stream's memory limit", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      const consumer = yield* consume()
      for (let i = 0; i < 26; i++) batch(numbers(1000, 1000 * i))
      yield* consumer.ackCumulative((yield* Stream.runCollect(Stream.take(consumer.messages, 25_000))).at(-1)!)
      assert.strictEqual((yield* consumer.receive).value, "25000")
      assert.lengthOf(commandsOf(broker, "SUBSCRIBE"), 1)
    }))

  it.effect("receive never gets the value that an earlier receiveBatch had begun to decode for another message", () =>
    Effect.gen(function*() {
      const { consumeAs, plain } = yield* stage()
      const decode: typeof Codec.string.decode = (bytes) => Effect.delay(Codec.string.decode(bytes), 100)
      const consumer = yield* consumeAs(Codec.make({ ...Codec.string, decode }), { type: "shared" })
      const [, b] = ["a", "b", "c"].map((value) => plain(value))
      yield* settle
      // Decoding "a" uses up maxWait. So "b" is begun and put back, and is then acknowledged.
      const [group] = yield* Effect.all([consumer.receiveBatch({ maxWait: 50 }), TestClock.adjust(100)], {
        concurrency: 2
      })
      assert.deepStrictEqual(valuesOf(group), ["a"])
      yield* consumer.ack(new MessageId(b.ledgerId, b.entryId))
      const [next] = yield* Effect.all([consumer.receive, TestClock.adjust(100)], { concurrency: 2 })
      assert.strictEqual(next.value, "c")
    }))

  it.effect("Streams that take one message each decode each message once", () =>
    Effect.gen(function*() {
      const { batch, consumeAs } = yield* stage()
      let decoded = 0
      const decode: typeof Codec.string.decode = (bytes) => {
        decoded++
        return Codec.string.decode(bytes)
      }
      const consumer = yield* consumeAs(Codec.make({ ...Codec.string, decode }))
      batch(numbers(1000))
      yield* Effect.repeat(Stream.runForEach(Stream.take(consumer.messages, 1), consumer.ack), { times: 199 })
      assert.strictEqual(decoded, 200)
    }))

  it.effect("without ackTimeout, a warning names a message that ten Streams have left unsettled", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const log = logs()
      const consumer = yield* log.within(consume())
      plain("poison")
      yield* Effect.repeat(Effect.flip(Stream.runForEach(consumer.messages, () => Effect.fail("bad"))), { times: 25 })
      assert.lengthOf(log.lines, 1)
      assert.match(log.lines[0], /10 Streams have ended without settling message .* set ackTimeout/)
    }))
})

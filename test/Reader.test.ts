/**
 * Readers where the broker, or what is on the topic, makes trouble; all by the Effect clock. What goes well is shown on
 * both brokers in conformance/positions.ts.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Scheduler, Schema, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../src/Codec.ts"
import type { PulsarError } from "../src/index.ts"
import * as MessageId from "../src/MessageId.ts"
import * as Uint64 from "../src/Protocol/uint64.ts"
import * as PulsarClient from "../src/PulsarClient.ts"
import * as Reader from "../src/Reader.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import * as Topic from "../src/Topic.ts"
import * as TopicName from "../src/TopicName.ts"
import { commandsOf, settle, stageOf, valuesOf } from "./support/consuming.ts"
import { clientOf, topicName } from "./support/memoryClient.ts"
import { logged } from "./Warnings/support.ts"

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => String(from + i))
const abc = ["a", "b", "c"]

const start = Effect.fnUntraced(function*(options: TestBroker.Options = {}) {
  const broker = yield* TestBroker.make({ transport: "memory", ...options })
  const client = yield* clientOf([broker])
  const read = <A>(codec: Codec.Codec<A>, options: Partial<Reader.Options<A>> = {}) =>
    Reader.make<A>({ topic: Topic.make(topicName, { codec }), start: "earliest", subscription: "r", ...options }).pipe(
      Effect.provideService(PulsarClient.PulsarClient, client)
    )
  return {
    ...stageOf(broker, client),
    read: (options?: Partial<Reader.Options<string>>) => read(Codec.string, options),
    readAs: read
  }
})

/** Runs it while the clock goes on. */
const within = Effect.fnUntraced(function*<A, E, R>(effect: Effect.Effect<A, E, R>, time: string) {
  const fiber = yield* Effect.forkChild(effect, { startImmediately: true })
  yield* settle
  yield* TestClock.adjust(time as "1 second")
  yield* settle
  assert.isDefined(fiber.pollUnsafe(), `not done within ${time}`)
  return yield* Fiber.join(fiber)
})

/** What can be read now. */
const rest = <A>(reader: Reader.Reader<A>) =>
  Effect.gen(function*() {
    const values: Array<A> = []
    while (true) {
      const fiber = yield* Effect.forkChild(reader.readNext, { startImmediately: true })
      yield* settle
      if (fiber.pollUnsafe() === undefined) {
        yield* Fiber.interrupt(fiber)
        return values
      }
      values.push((yield* Fiber.join(fiber)).value)
    }
  })

const toEnd = <A>(reader: Reader.Reader<A>, time = "1 second") =>
  Effect.map(within(Stream.runCollect(reader.messagesToEnd), time), valuesOf)

const startsOf = (broker: TestBroker.TestBroker) =>
  commandsOf(broker, "SUBSCRIBE").map(({ subscribe }) =>
    subscribe!.startMessageId == null ? undefined : Uint64.toNumber(subscribe!.startMessageId.entryId)
  )

describe("a reader that reconnects", () => {
  it.effect("a reader resumes after its last message, at the first chunk of a partial one", () =>
    Effect.gen(function*() {
      const { broker, chunk, plain, read } = yield* start()
      const reader = yield* read()
      for (const id of [0, 1]) chunk("a", id, ["x", "y"])
      assert.deepStrictEqual(yield* rest(reader), ["xy"])
      broker.dropConnections()
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual(startsOf(broker), [-1, 2])
      for (const id of [0, 1]) chunk("b", id, abc)
      yield* settle
      broker.dropConnections()
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual(startsOf(broker), [-1, 2, 2])
      chunk("b", 2, abc)
      plain("p")
      assert.deepStrictEqual(yield* rest(reader), ["abc", "p"])
      assert.isFalse(yield* reader.hasNext)
    }))

  it.effect("a reader at latest that has read nothing misses no message while it reconnects", () =>
    Effect.gen(function*() {
      const { broker, plain, read } = yield* start()
      plain("before")
      const reader = yield* read({ start: "latest" })
      broker.on("LOOKUP", 1, TestBroker.delay("1 second"))
      broker.dropConnections()
      yield* settle
      for (const value of numbers(3)) plain(value)
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(yield* rest(reader), numbers(3))
    }))

  it.effect("a reconnect during a Stream delivers its prefetched messages exactly once", () =>
    Effect.gen(function*() {
      const { broker, plain, read } = yield* start()
      for (const value of numbers(10)) plain(value)
      const reader = yield* read({ receiverQueueSize: 6 })
      const seen: Array<string> = []
      const slow = Stream.runForEach(
        reader.messagesToEnd,
        (message) => Effect.andThen(Effect.sync(() => seen.push(message.value)), Effect.sleep("1 second"))
      )
      const running = yield* Effect.forkChild(slow, { startImmediately: true })
      for (let i = 0; i < 8; i++) {
        yield* TestClock.adjust("1500 millis")
        broker.dropConnections()
      }
      yield* TestClock.adjust("1 minute")
      assert.isDefined(running.pollUnsafe())
      assert.deepStrictEqual(seen, numbers(10))
    }))

  it.effect("a Stream that ends after a reconnect puts back each unemitted message once", () =>
    Effect.gen(function*() {
      const { broker, plain, read } = yield* start()
      for (const value of numbers(6)) plain(value)
      const reader = yield* read()
      yield* settle
      const first = yield* reader.messages.pipe(
        Stream.tap(() =>
          Effect.gen(function*() {
            broker.dropConnections()
            yield* TestClock.adjust("5 seconds")
          })
        ),
        Stream.take(2),
        Stream.runCollect
      )
      assert.deepStrictEqual(valuesOf(first), numbers(2))
      assert.isTrue(yield* reader.hasNext)
      assert.deepStrictEqual(yield* toEnd(reader), numbers(4, 2))
      broker.dropConnections()
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(yield* rest(reader), [])
    }))

  it.effect("hasNext waits for the connection, and eventually fails", () =>
    Effect.gen(function*() {
      const { broker, plain, read } = yield* start()
      const reader = yield* read()
      plain("a")
      assert.deepStrictEqual(yield* rest(reader), ["a"])
      broker.on("GET_LAST_MESSAGE_ID", 1, TestBroker.closeSocket)
      assert.isFalse(yield* within(reader.hasNext, "2 seconds"))
      broker.on("GET_LAST_MESSAGE_ID", "always", TestBroker.drop)
      const error = yield* within(Effect.flip(reader.hasNext), "31 seconds")
      assert.strictEqual(error.reason._tag, "TimeoutError")
    }))
})

describe("the end of a topic", () => {
  it.effect("with \"skip\" a corrupt last entry still ends the Stream, and hasNext is false", () =>
    Effect.gen(function*() {
      const { broker, plain, read } = yield* start()
      const reader = yield* read({ onUndecodable: "skip" })
      plain("a")
      broker.publishRaw(topicName, {}, "broken", { corrupt: true })
      assert.deepStrictEqual(yield* toEnd(reader), ["a"])
      assert.isFalse(yield* reader.hasNext)
      broker.publishRaw(topicName, {}, "broken", { corrupt: true })
      assert.deepStrictEqual(yield* toEnd(reader), [])
      assert.isFalse(yield* reader.hasNext)
    }))

  it.effect("a read to the end doesn't wait for an unfinished message, which arrives however late it is finished", () =>
    Effect.gen(function*() {
      const { broker, chunk, plain, read } = yield* start()
      const reader = yield* read()
      plain("a")
      chunk("u", 0, abc)
      assert.deepStrictEqual(yield* toEnd(reader), ["a"])
      assert.isFalse(yield* reader.hasNext)
      for (const id of [1, 2]) {
        yield* TestClock.adjust("10 minutes")
        broker.dropConnections()
        yield* TestClock.adjust("1 second")
        chunk("u", id, abc)
      }
      assert.deepStrictEqual(yield* toEnd(reader), ["abc"])
    }))

  it.effect("with \"ack\" an oversized chunked message is skipped, and is not redelivered forever", () =>
    Effect.gen(function*() {
      const { chunk, plain, read } = yield* start()
      const reader = yield* read({ chunks: { maxChunkedMessageSize: 2, onIncomplete: "ack" } })
      plain("a")
      for (const id of [0, 1, 2]) chunk("u", id, abc)
      plain("b")
      const reading = yield* Effect.forkChild(Effect.map(Stream.runCollect(reader.messagesToEnd), valuesOf), {
        startImmediately: true
      })
      yield* TestClock.adjust("2 minutes")
      yield* settle
      assert.isDefined(reading.pollUnsafe())
      assert.deepStrictEqual(yield* Fiber.join(reading), ["a", "b"])
    }))

  it.effect("with \"redeliver\" an incomplete message has the warning that it has on a consumer", () =>
    logged((log) =>
      Effect.gen(function*() {
        const { chunk, plain, read } = yield* start()
        const reader = yield* read({ chunks: { maxChunkedMessageSize: 2, onIncomplete: "redeliver" } })
        for (const id of [0, 1, 2]) chunk("u", id, abc)
        plain("a")
        assert.strictEqual((yield* reader.readNext).value, "a")
        assert.include(log.codes(), "message_incomplete")
      })
    ))

  it.effect("reading one partition to its end excludes messages that are published meanwhile", () =>
    Effect.gen(function*() {
      const { plain, read } = yield* start()
      for (const value of numbers(3)) plain(value)
      const reader = yield* read()
      const got = yield* Stream.runCollect(Stream.tap(reader.messagesToEnd, () => Effect.sync(() => plain("more"))))
      assert.deepStrictEqual(valuesOf(got), numbers(3))
      assert.deepStrictEqual(yield* rest(reader), ["more", "more", "more"])
    }))

  it.effect("reading an empty topic or partition to its end finishes at once", () =>
    Effect.gen(function*() {
      const { broker, read } = yield* start()
      broker.createPartitionedTopic(topicName, 3)
      const reader = yield* read()
      assert.deepStrictEqual(yield* toEnd(reader), [])
      broker.publishRaw(TopicName.partitionOf(topicName, 1), {}, "x")
      assert.deepStrictEqual(yield* toEnd(reader), ["x"])
    }))
})

describe("unreadable messages", () => {
  const numeric = { topic: Topic.make(topicName, { codec: Codec.json(Schema.Number) }) }

  it.effect("an undecodable message fails the read, and the reader continues after it", () =>
    Effect.gen(function*() {
      const { plain, readAs } = yield* start()
      const reader = yield* readAs(Codec.json(Schema.Number), numeric)
      for (const value of ["1", "no", "3"]) plain(value)
      assert.strictEqual((yield* reader.readNext).value, 1)
      const error: PulsarError.PulsarError = yield* Effect.flip(reader.readNext)
      assert.strictEqual(error.reason._tag, "DecodeError")
      assert.match(error.message, /message \d+:1:-1 can't be decoded/)
      assert.strictEqual((yield* reader.readNext).value, 3)
      assert.isFalse(yield* reader.hasNext)
      plain("no")
      assert.strictEqual((yield* Effect.flip(Stream.runCollect(reader.messages))).reason._tag, "DecodeError")
      plain("5")
      assert.strictEqual((yield* reader.readNext).value, 5)
    }))

  it.effect("a reader can be set to skip or to deliver an undecodable message", () =>
    Effect.gen(function*() {
      const { plain, readAs } = yield* start()
      for (const value of ["1", "no", "3"]) plain(value)
      const skipping = yield* readAs(Codec.json(Schema.Number), { ...numeric, onUndecodable: "skip" })
      assert.deepStrictEqual(yield* toEnd(skipping), [1, 3])
      const all = yield* readAs(Codec.json(Schema.Number), { ...numeric, subscription: "all" })
      const deliveries = yield* all.deliveries.pipe(Stream.take(3), Stream.runCollect)
      assert.deepStrictEqual(deliveries.map(({ _tag }) => _tag), ["Message", "Undecodable", "Message"])
    }))

  it.effect("a chunked message without room arrives in its place, and a reconnect repeats nothing", () =>
    Effect.gen(function*() {
      const { broker, chunk, plain, read } = yield* start()
      const reader = yield* read({ chunks: { maxPendingChunkedMessages: 1 } })
      chunk("u", 0, abc)
      plain("between")
      for (const id of [0, 1, 2]) chunk("v", id, ["x", "y", "z"])
      chunk("u", 1, abc)
      chunk("u", 2, abc)
      plain("end")
      assert.deepStrictEqual(yield* rest(reader), ["between", "xyz", "abc", "end"])
      assert.isFalse(yield* reader.hasNext)
      yield* TestClock.adjust("1 second")
      assert.strictEqual(broker.backlog(topicName, "r"), 0)
      broker.dropConnections()
      yield* TestClock.adjust("2 minutes")
      assert.deepStrictEqual(yield* rest(reader), [])
    }))
})

describe("making a reader", () => {
  it.effect("Reader.make refuses invalid options before it contacts a broker", () =>
    Effect.gen(function*() {
      const { broker, read } = yield* start()
      const wrong: ReadonlyArray<readonly [Partial<Record<keyof Reader.Options<string>, unknown>>, RegExp]> = [
        [{ topic: undefined }, /topic/],
        [{ start: undefined }, /start is missing/],
        [{ receiverQueueSize: -1 }, /receiverQueueSize/],
        [{ onUndecodable: "explode" }, /onUndecodable/],
        [{ subscription: "" }, /subscription/]
      ]
      for (const [options, message] of wrong) {
        const error = yield* Effect.flip(read(options as Partial<Reader.Options<string>>))
        assert.strictEqual(error.reason._tag, "InvalidConfigError", JSON.stringify(options))
        assert.match(error.message, message)
      }
      assert.strictEqual(broker.commands.length, 0)
      for (const start of [Number.NaN, "middle", new Date("x"), -1, {}, null] as ReadonlyArray<unknown>) {
        const error = yield* Effect.flip(read({ start: start as "earliest" }))
        assert.strictEqual(error.reason._tag, "InvalidConfigError", JSON.stringify(start))
      }
      assert.strictEqual(commandsOf(broker, "SUBSCRIBE").length, 0)
    }))

  it.effect("a reader with a start time seeks before FLOW, and a failed seek leaves no subscription", () =>
    Effect.gen(function*() {
      const { broker, plain, read } = yield* start()
      yield* TestClock.setTime(10 * 3_600_000)
      for (const value of numbers(3)) plain(value, { publishTime: 5 * 3_600_000 })
      for (const value of numbers(3, 3)) plain(value, { publishTime: 9 * 3_600_000 })
      broker.on("SEEK", 1, TestBroker.replyError("MetadataError", "no"))
      const refused = yield* within(Effect.flip(read({ start: { ago: "2 hours" } })), "2 seconds")
      assert.match(refused.message, /no/)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(Object.keys(broker.stats(topicName).subscriptions), [])
      broker.clearLog()
      const reader = yield* within(read({ start: { ago: "2 hours" } }), "2 seconds")
      const order = broker.commands.map(({ type }) => type)
      assert.isBelow(order.indexOf("SEEK"), order.lastIndexOf("SUBSCRIBE"))
      assert.isBelow(order.lastIndexOf("SUBSCRIBE"), order.indexOf("FLOW"))
      assert.deepStrictEqual(yield* rest(reader), numbers(3, 3))
    }))

  it.effect("a reader's layer opens nothing before it is built, and leaves nothing when it closes", () =>
    Effect.gen(function*() {
      const { broker, plain, read } = yield* start()
      plain("a")
      yield* Effect.scoped(Effect.flatMap(read(), (reader) => reader.readNext))
      yield* settle
      assert.deepStrictEqual(Object.keys(broker.stats(topicName).subscriptions), [])
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("reading from a closed reader fails", () =>
    Effect.gen(function*() {
      const { read } = yield* start()
      let reader: Reader.Reader<string> | undefined
      const waiting = yield* Effect.scoped(Effect.gen(function*() {
        reader = yield* read()
        return yield* Effect.forkDetach(Effect.flip(reader.readNext), { startImmediately: true })
      }))
      assert.strictEqual((yield* Fiber.join(waiting)).reason._tag, "AlreadyClosedError")
      for (
        const effect of [
          reader!.readNext,
          reader!.hasNext,
          reader!.seek("earliest"),
          reader!.lastMessageIds,
          Stream.runCollect(reader!.messages),
          Stream.runCollect(reader!.messagesToEnd)
        ] as ReadonlyArray<Effect.Effect<unknown, PulsarError.PulsarError>>
      ) {
        assert.strictEqual((yield* Effect.flip(effect)).reason._tag, "AlreadyClosedError")
      }
    }))

  it.effect("after a seek, a running Stream emits no message from before it", () =>
    Effect.gen(function*() {
      const { plain, read } = yield* start()
      for (const value of numbers(10)) plain(value)
      const reader = yield* read()
      yield* settle
      const seen: Array<string> = []
      const running = yield* Effect.forkChild(
        Stream.runForEach(
          reader.messages,
          (message) => Effect.andThen(Effect.sync(() => seen.push(message.value)), Effect.sleep("1 second"))
        ),
        { startImmediately: true }
      )
      yield* TestClock.adjust("2500 millis")
      assert.deepStrictEqual(seen, numbers(3))
      yield* within(reader.seek(MessageId.earliest), "0 millis")
      yield* TestClock.adjust("20 seconds")
      assert.deepStrictEqual(seen, [...numbers(3), ...numbers(10)])
      yield* Fiber.interrupt(running)
    }))
})

describe("readNext", () => {
  it.effect("readNext loses no message, at whichever step it is interrupted", () =>
    Effect.gen(function*() {
      const { batch, plain, read } = yield* start()
      const reader = yield* read()
      for (let steps = 0; steps < 90; steps++) {
        plain("a")
        batch(["b", "c"])
        yield* settle
        const got: Array<string> = []
        const readOne = Effect.map(reader.readNext, ({ value }) => got.push(value))
        const reading = yield* Effect.forkChild(
          Effect.provideService(Effect.forever(readOne), Scheduler.MaxOpsBeforeYield, 3 + steps % 3),
          { startImmediately: true }
        )
        for (let i = 0; i < steps / 3; i++) yield* Effect.yieldNow
        yield* Fiber.interrupt(reading)
        assert.deepStrictEqual([...got, ...yield* rest(reader)], abc, `after ${steps} steps`)
      }
    }))
})

/**
 * Programs in which a message could be lost or changed without an error, on the TestBroker and on a real Pulsar.
 */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect, Fiber, Result, Schedule, Stream } from "effect"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Consumer,
  type Message,
  MessageId,
  Producer,
  Topic
} from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { contentOf, numbered, valuesOf } from "../Transaction/support.ts"
import type { Broker } from "./broker.ts"
import { allAcked, bytesTopic, noise, receiveN, testOn, textTopic, topicName } from "./support.ts"

export const settling = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    for (const type of ["exclusive", "shared"] as const) {
      for (const how of ["by message", "by id", "before onFailure chooses ack"] as const) {
        test(`${type}: run redelivers a message that its handler nacks ${how}`, (broker) =>
          Effect.gen(function*() {
            const topic = textTopic()
            const consumer = yield* Consumer.make({ topic, subscription: "s", type, nackDelay: 50 })
            yield* (yield* Producer.make({ topic })).sendAll(["a", "later", "b"])
            const seen: Array<string> = []
            yield* Effect.forkScoped(consumer.run((message) => {
              seen.push(message.value)
              if (seen.length !== 2) return Effect.void
              const nack = consumer.nack(how === "by id" ? message.messageId : message)
              return how === "before onFailure chooses ack" ? Effect.andThen(nack, Effect.fail("no")) : nack
            }, { onFailure: () => "ack" }))
            yield* allAcked(broker, topic.name)
            // On a slow machine the redelivery may come before "b" is handled.
            assert.deepStrictEqual(seen.toSorted(), ["a", "b", "later", "later"])
          }))
      }
    }

    for (const wrapping of ["alone", "behind an effect", "in a claim check"] as const) {
      test(`sendAll and sink store each value of a codec that reuses its buffer, ${wrapping}`, () =>
        Effect.gen(function*() {
          const buffer = new Uint8Array(2_000_000)
          const encode = (text: string) => buffer.subarray(0, new TextEncoder().encodeInto(text, buffer).written)
          const reusing = Codec.make<string>({
            ...Codec.string,
            encode: (text) =>
              wrapping === "behind an effect" ? Effect.sync(() => encode(text)) : Effect.succeed(encode(text))
          })
          const codec = wrapping === "in a claim check" ? ClaimCheck.wrap(reusing, { threshold: 0 }) : reusing
          const topic = Topic.make(topicName(), { codec })
          const consumer = yield* Consumer.make({ topic, subscription: "s" })
          const producer = yield* Producer.make({ topic })
          const values = ["a", "b", "c".repeat(1_500_000), "d".repeat(1_500_000), "e"]
          yield* producer.sendAll(values)
          yield* Stream.run(Stream.fromArray(values), producer.sink)
          const summary = (value: string) => `${value[0]}${value.at(-1)}${value.length}`
          assert.deepStrictEqual(
            valuesOf(yield* receiveN(consumer, 10)).map(summary),
            [...values, ...values].map(summary)
          )
        }).pipe(Effect.provide(ClaimCheckStore.layerMemory)))
    }

    const feed = Effect.fnUntraced(function*(topic: Topic.Topic<string>, values: ReadonlyArray<string>) {
      yield* (yield* Producer.make({ topic, batching: false })).sendAll(values)
    })

    for (const [poison, batching] of [["m0", false], ["m3", false], ["m3", {}]] as const) {
      test(`a poison ${poison} in a retried Stream becomes the only dead letter${batching ? ", in a batch" : ""}`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const deadLetter = { maxRedeliverCount: 1, initialSubscription: "support" }
          const consumer = yield* Consumer.make({
            topic,
            subscription: "s",
            type: "shared",
            ackTimeout: 1000,
            deadLetter
          })
          yield* (yield* Producer.make({ topic, batching })).sendAll(numbered(6))
          const handle = (message: Message.Message<string>): Effect.Effect<void, unknown> =>
            message.value === poison ? Effect.delay(Effect.fail("bad"), 5) : Effect.delay(consumer.ack(message), 50)
          yield* Stream.runDrain(Stream.mapEffect(consumer.messages, handle, { concurrency: 4 })).pipe(
            Effect.retry(Schedule.spaced(100)),
            Effect.forkScoped
          )
          yield* allAcked(broker, topic.name)
          assert.deepStrictEqual(yield* contentOf(lettersOf(topic)), [poison])
        }))
    }

    test("a dead letter in flight blocks no other message of a non-persistent topic", () =>
      Effect.gen(function*() {
        const topic = Topic.make(`non-${topicName()}`, { codec: Codec.string })
        const consumer = yield* Consumer.make({ topic, subscription: "s", deadLetter: { topic: topicName() } })
        const seen: Array<string> = []
        yield* Effect.forkScoped(consumer.run(
          ({ value }) => seen.push(value) === 1 ? Effect.fail("no") : Effect.void,
          { onFailure: () => "deadLetter" }
        ))
        const producer = yield* Producer.make({ topic, batching: false })
        yield* Effect.forEach(numbered(5), (value) => producer.send(value))
        yield* eventually("all are handled", async () => seen, ({ length }) => length === 5)
      }))

    test("a message with another topic's retry properties gets its own count and origin", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const deadLetter = { maxRedeliverCount: 2, retryTopic: true } as const
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", deadLetter })
        const properties = { REAL_TOPIC: "orders", REAL_SUBSCRIPTION: "other", RECONSUMETIMES: "2", trace: "1" }
        yield* (yield* Producer.make({ topic })).send("invoice", { properties })
        for (let retries = 0; retries < 2; retries++) {
          yield* consumer.reconsumeLater((yield* receiveN(consumer, 1))[0], 0)
        }
        const [retried] = yield* receiveN(consumer, 1)
        assert.include(Consumer.letterInfo(retried), { topic: topic.name, subscription: "s", retries: 2 })
        assert.strictEqual(retried.properties.trace, "1")
      }))

    test("run redelivers a retry message that its handler nacks by id", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const deadLetter = { maxRedeliverCount: 5, retryTopic: true } as const
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: 50, deadLetter })
        yield* feed(topic, ["a"])
        let calls = 0
        yield* Effect.forkScoped(consumer.run((message) =>
          ++calls === 1
            ? consumer.reconsumeLater(message, 0)
            : calls === 2
            ? consumer.nack(message.messageId)
            : Effect.void
        ))
        yield* eventually("a third call", async () => calls, (calls) => calls === 3)
        yield* allAcked(broker, topic.name)
      }))

    test("messages that are put back keep their order, also when one of them is being decoded", () =>
      Effect.gen(function*() {
        const isDecoding = yield* Deferred.make<void>()
        const decode = (bytes: Uint8Array | null) =>
          Effect.tap(Codec.string.decode(bytes), (value) =>
            value === "m3" && !Deferred.isDoneUnsafe(isDecoding)
              ? Effect.andThen(Deferred.succeed(isDecoding, undefined), Effect.never)
              : Effect.yieldNow)
        const topic = Topic.make(topicName(), { codec: Codec.make({ ...Codec.string, decode }) })
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* feed(topic, numbered(5))
        yield* consumer.messages.pipe(
          Stream.buffer({ capacity: 8 }),
          Stream.runForEach(() => Effect.andThen(Deferred.await(isDecoding), Effect.fail("no"))),
          Effect.flip
        )
        assert.deepStrictEqual(valuesOf(yield* receiveN(consumer, 5)), numbered(5))
      }))

    test("runBatches keeps the order when a reconnect interrupts filling a batch", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic, batching: false })
        const seen: Array<string> = []
        yield* producer.sendAll(["m0", "m1"])
        yield* eventually("queued", () => Effect.runPromise(consumer.permits), ([{ queued }]) => queued === 2)
        yield* Effect.forkScoped(
          consumer.runBatches((group) => Effect.sync(() => seen.push(...valuesOf(group))), {
            maxMessages: 6,
            maxWait: 5000
          }),
          { startImmediately: true }
        )
        yield* eventually("taken", () => Effect.runPromise(consumer.permits), ([{ queued }]) => queued === 0)
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* producer.sendAll(["m2", "m3"])
        yield* allAcked(broker, topic.name)
        assert.deepStrictEqual(seen, numbered(4))
      }))

    test("messages that a Stream has put back are not redelivered after an ack by id", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", ackReceipt: true })
        yield* feed(topic, numbered(4))
        const taken = yield* Stream.runCollect(Stream.take(consumer.messages, 3))
        yield* consumer.ackAll(
          taken.map(({ messageId }) => Result.getOrThrow(MessageId.fromBytes(MessageId.toBytes(messageId))))
        )
        assert.strictEqual((yield* consumer.receive).value, "m3")
      }))

    test("a non-durable Stream's cumulative acknowledgement survives an unload", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Consumer.make({ topic, subscription: "keep", startPaused: true })
        const consumer = yield* Consumer.make({ topic, subscription: "s", durable: false })
        yield* feed(topic, numbered(5))
        yield* Stream.runForEach(Stream.take(consumer.messages, 6), (message) =>
          message.value === "m4"
            ? consumer.ackCumulative(message).pipe(
              Effect.andThen(Effect.promise(() => broker.unload(topic.name))),
              Effect.andThen(feed(topic, ["after", "last"]))
            )
            : message.value === "after"
            ? consumer.ack(message)
            : Effect.void)
        assert.strictEqual((yield* consumer.receive).value, "last")
      }))

    test("a Stream over its memory limit causes no redelivery once all is acknowledged", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: "1 hour" })
        yield* feed(topic, ["nacked", "kept"])
        yield* consumer.nack((yield* receiveN(consumer, 2))[0])
        yield* (yield* Producer.make({ topic })).sendAll(numbered(25_000))
        const [group] = yield* Stream.runCollect(Stream.take(Stream.grouped(consumer.messages, 25_000), 1))
        yield* consumer.ackAll(group)
        const next = yield* Effect.forkChild(consumer.receive, { startImmediately: true })
        yield* feed(topic, ["next"])
        assert.strictEqual((yield* Fiber.join(next)).value, "next")
      }))

    for (
      const [shape, options, size, moves] of [
        ["small messages", { batching: false }, 100, false],
        ["a batch", { batching: { mixKeys: true } }, 10_000, false],
        ["a compressed batch", { batching: { mixKeys: true }, compression: "zstd" }, 10_000, false],
        ["large messages", { batching: false }, 10_000, true],
        ["compressed messages", { batching: false, compression: "zlib" }, 10_000, true],
        ["chunked messages", { sending: "chunk", maxMessageSize: 3000 }, 10_000, true]
      ] as const
    ) {
      test(`transferring the ArrayBuffer of ${shape} ${moves ? "succeeds" : "is refused"}, and leaves other payloads intact`, () =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          const consumer = yield* Consumer.make({ topic, subscription: "s", startPaused: true })
          const values = Array.from({ length: 8 }, (_, i) => new Uint8Array(size).fill(i))
          yield* (yield* Producer.make({ topic, ...options })).sendAll(values, (_, i) => ({ key: `k${i}` }))
          yield* consumer.resume
          for (const [i, value] of values.entries()) {
            const message = yield* consumer.receive
            assert.deepStrictEqual(message.value, value)
            const transfer = () => structuredClone(message.value, { transfer: [message.value.buffer as ArrayBuffer] })
            // A small message that a read has cut in two gets a buffer of its own.
            if (size > 100) assert.strictEqual(Result.isSuccess(Result.try(transfer)), moves)
            else Result.try(transfer)
            assert.strictEqual(message.key, `k${i}`)
          }
        }))
    }

    test("a transferred payload is never dead-lettered or delivered again as an empty one", () =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", nackDelay: 50, deadLetter: {} })
        yield* (yield* Producer.make({ topic })).send(noise(300_000))
        const [{ value }] = yield* Stream.runCollect(Stream.take(consumer.messages, 1))
        structuredClone(value, { transfer: [value.buffer as ArrayBuffer] })
        const again = yield* consumer.receive
        assert.lengthOf(again.value, 300_000)
        structuredClone(again.value, { transfer: [again.value.buffer as ArrayBuffer] })
        const dead = Topic.make(`${topic.name}-s-DLQ`, { codec: topic.codec })
        yield* consumer.deadLetter(again)
        assert.lengthOf((yield* (yield* Consumer.make({ topic: dead, subscription: "s" })).receive).value, 300_000)
      }))

    for (const batching of [false, undefined] as const) {
      test(`${batching === false ? "a message" : "a batch"} above maxUncompressedSize is undecodable, and stays in the backlog`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const options = { topic, subscription: "s", type: "shared", deadLetter: {} } as const
          yield* Effect.scoped(Effect.gen(function*() {
            const consumer = yield* Consumer.make({ ...options, maxUncompressedSize: 10_000, ackReceipt: true })
            const producer = yield* Producer.make({ topic, compression: "zstd", batching })
            yield* Effect.forEach(["x".repeat(10_001), "small"], (value) => producer.send(value))
            const [large, small] = yield* Stream.runCollect(Stream.take(consumer.deliveries, 2))
            assert.include(large._tag === "Undecodable" && large.error.message, "maxUncompressedSize is 10000")
            assert.include((yield* Effect.flip(consumer.deadLetter(large))).message, "still compressed")
            yield* consumer.ack(small)
          }))
          const consumer = yield* Consumer.make(options)
          assert.lengthOf((yield* Effect.tap(consumer.receive, consumer.ack)).value, 10_001)
          yield* allAcked(broker, topic.name)
        }))
    }

    test("runBatches finds one bad message among 500 in few calls, and dead-letters only it", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const deadLetter = { maxRedeliverCount: 2, initialSubscription: "support" }
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: 50, deadLetter })
        yield* (yield* Producer.make({ topic })).sendAll(numbered(500))
        const rows: Array<string> = []
        let calls = 0
        yield* Effect.forkScoped(consumer.runBatches((messages) => {
          calls++
          return valuesOf(messages).includes("m250")
            ? Effect.fail(new Error("violates a check constraint"))
            : Effect.sync(() => rows.push(...valuesOf(messages)))
        }, { maxMessages: 100 }))
        yield* allAcked(broker, topic.name)
        assert.deepStrictEqual(rows, numbered(500).filter((value) => value !== "m250"))
        assert.isAtMost(calls, 25)
        assert.deepStrictEqual(yield* contentOf(lettersOf(topic)), ["m250"])
        const letter = yield* (yield* Consumer.make({ topic: lettersOf(topic), subscription: "support" })).receive
        assert.strictEqual(Consumer.letterInfo(letter).error?.message, "violates a check constraint")
      }))

    test("runBatches halves no group during an outage, tries only single messages beside it, and handles everything after it", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: 500 })
        yield* (yield* Producer.make({ topic })).sendAll(numbered(500))
        const rows: Array<string> = []
        const failed: Array<number> = []
        const isOver = () => failed.filter((size) => size === 1).length >= 10
        yield* Effect.forkScoped(consumer.runBatches(Effect.fnUntraced(function*(messages) {
          if (isOver()) return rows.push(...valuesOf(messages))
          failed.push(messages.length)
          return yield* Effect.fail({ isRetryable: true })
        })))
        yield* allAcked(broker, topic.name)
        assert.deepStrictEqual([...new Set(failed)], [100, 1])
        assert.sameMembers(rows, numbered(500))
      }))
  })

const lettersOf = ({ name }: Topic.Topic<string>) => Topic.make(`${name}-s-DLQ`, { codec: Codec.string })

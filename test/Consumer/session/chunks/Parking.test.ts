/** Chunked messages without room: their second reading, what comes in between, and a broker that refuses it. */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { Consumer, Producer, Reader, TableView } from "../../../../src/index.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { receive, valuesOf } from "../../../support/consuming.ts"
import { makePair, sourceOf } from "../../../support/keys.ts"
import { topic } from "../../../support/memoryClient.ts"
import { until } from "../../../sweep/steps.ts"
import { numbered } from "../../../Warnings/support.ts"
import { bytes, from, roomForOne, type Step, test, textOf, thrice } from "../../overlapWorld.ts"

const keys = sourceOf({ a: makePair("P-256") })

/** Sends 3,000 times a letter, with a second between two chunks. */
const upload = Effect.fnUntraced(function*(letter: string, options?: Pick<Producer.Options<Uint8Array>, "encryption">) {
  const producer = yield* Producer.make({ topic: bytes, sending: "chunk", maxMessageSize: 1000, ...options })
  const pieces = Stream.mapEffect(Stream.range(1, 3), () => Effect.as(Effect.sleep(1000), Buffer.alloc(1000, letter)))
  yield* producer.sendStream(pieces, { length: 3000 })
})

describe("a parked message", () => {
  test("is read together with its neighbours, without a warning", function*({ broker, log, put, readings }) {
    put(numbered(200))
    const messages = yield* receive(yield* Consumer.make({ ...from, maxReceiveBytes: 0 }), 200)
    assert.deepStrictEqual(valuesOf(messages), numbered(200).map(thrice))
    yield* until(() => Object.keys(broker.stats(topic.name).subscriptions).length === 1)
    assert.deepStrictEqual([readings(), log.codes()], [3, []])
  })

  test("doesn't arise from one writer, however slow the application is", function*({ readings }) {
    const producer = yield* Producer.make({ topic: bytes, sending: "chunk" })
    for (const size of [20_000, 200_000]) yield* Effect.replicateEffect(producer.send(new Uint8Array(size)), 8)
    const consumer = yield* Consumer.make({
      ...from,
      maxReceiveBytes: 64_000,
      chunks: { maxPendingChunkBytes: 64_000 }
    })
    yield* Effect.replicateEffect(Effect.delay(consumer.receive, "1 second"), 16)
    assert.strictEqual(readings(), 0)
  }, { maxMessageSize: 5000 })

  test("is decrypted again", function*({ readings }) {
    yield* Effect.forEach("abc", (letter) => upload(letter, { encryption: { keyNames: ["a"], keys } }), {
      concurrency: 3
    })
    const messages = yield* receive(yield* Consumer.make({ ...from, ...roomForOne, encryption: { keys } }), 3)
    assert.sameMembers([...valuesOf(messages)], [..."abc"].map((letter) => letter.repeat(3000)))
    assert.isAbove(readings(), 0)
  })

  test("is not covered by the cumulative acknowledgement of an earlier one", function*({ broker, holdUp, put }) {
    holdUp()
    put("a", [0])
    put("b")
    put("a", [1, 2])
    const consumer = yield* Consumer.make({ ...from, ...roomForOne, ackReceipt: true })
    yield* consumer.ackCumulative(yield* consumer.receive)
    assert.strictEqual(broker.backlog(topic.name, "s"), 3)
  })

  test("is void after a seek during its reading", function*({ broker, holdUp, put, readings }) {
    holdUp()
    put("ab")
    const reader = yield* Reader.make({ topic, start: "earliest", ...roomForOne })
    yield* Effect.andThen(until(() => readings() > 0), reader.seek("latest"))
    broker.publishRaw(topic.name, {}, "later")
    assert.strictEqual((yield* reader.readNext).value, "later")
  })

  test("that the broker deletes is reported, and the reader goes on", function*({ broker, log, put }) {
    const reader = yield* Reader.make({ topic, start: "earliest", ...roomForOne })
    put("a", [0, 1])
    put("b", [0])
    yield* Effect.sleep(100)
    broker.broker.cluster.topics.get(topic.name)!.trim()
    put("a", [2])
    put("b", [1, 2])
    assert.strictEqual((yield* reader.readNext).value, "bbb")
    assert.include(log.codes(), "reader_missed_messages")
  }, { maxEntriesPerLedger: 2 })

  test("becomes a dead letter only at its expiry, and then with its bytes", function*({ broker, cleared, put }) {
    put("x", [0, 1])
    put("abc")
    const consumer = yield* Consumer.make({
      ...from,
      type: "shared",
      deadLetter: {},
      chunks: { ...roomForOne.chunks, onIncomplete: "deadLetter" }
    })
    yield* Effect.andThen(consumer.ackAll(yield* receive(consumer, 3)), cleared)
    assert.deepStrictEqual(valuesOf(yield* broker.messages({ ...topic, name: `${topic.name}-s-DLQ` })), ["xx"])
  })

  test("is given up when a reader's deliveries begin", function*({ put }) {
    put("ab", [0])
    const reader = yield* Reader.make({ topic, start: "earliest", ...roomForOne })
    const [{ chunk, payload }] = yield* Effect.delay(Stream.runCollect(Stream.take(reader.deliveries, 1)), 100)
    assert.deepStrictEqual([chunk?.reason, String(Buffer.from(payload!))], ["queue_full", "a"])
  })

  test("arrives whole after deliveries that have given it up, and ended before it", function*({ broker, put }) {
    const reader = yield* Reader.make({ topic, start: "earliest" })
    const peek = Stream.runDrain(Stream.tap(Stream.take(reader.deliveries, 1), () => Effect.sleep(1000)))
    broker.publishRaw(topic.name, {}, "first")
    yield* Effect.all([peek, Effect.delay(Effect.sync(() => put(numbered(14))), 100)], { concurrency: 2 })
    assert.deepStrictEqual(valuesOf(yield* Stream.runCollect(reader.messagesToEnd)), numbered(14).map(thrice))
  })
})

test("each of many oversized messages fails one read, and their later chunks fail none", function*({ broker, put }) {
  for (const name of numbered(14)) put([name])
  broker.publishRaw(topic.name, {}, "later")
  const reader = yield* Reader.make({ topic, start: "earliest", chunks: { maxChunkedMessageSize: 2 } })
  for (const _ of numbered(14)) assert.include((yield* Effect.flip(reader.readNext)).message, "maxChunkedMessageSize")
  assert.strictEqual((yield* reader.readNext).value, "later")
})

test("a reader that starts inside 40 messages goes back for them together", function*({ broker, log, put, readings }) {
  put([...numbered(40), "orphan"], [0])
  put(["earlier"])
  const start = (yield* Reader.make({ topic, start: "earliest" }).pipe(
    Effect.flatMap((it) => it.readNext),
    Effect.scoped
  )).messageId
  put(numbered(40), [1, 2])
  const reader = yield* Reader.make({ topic, start })
  assert.deepStrictEqual(valuesOf(yield* Stream.runCollect(reader.messagesToEnd)), numbered(40).map(thrice))
  assert.isBelow(broker.commands.filter(({ command }) => command.subscribe).length - readings(), 10)
  yield* Effect.sleep("3 minutes")
  assert.deepStrictEqual(log.codes(), [])
})

describe("a whole message before an expired one with the same uuid", () => {
  const putBoth = (broker: TestBroker.TestBroker) =>
    [..."aaaxx"].forEach((letter, i) => {
      const chunk = { uuid: "java-0", chunkId: i % 3, numChunksFromMsg: 3, totalChunkMsgSize: 3 }
      broker.publishRaw(topic.name, { ...chunk, publishTime: letter === "a" ? 1 : 2 }, letter)
    })

  for (const type of ["exclusive", "shared", "keyShared"] as const) {
    test(`is redelivered: ${type}`, function*({ broker }) {
      putBoth(broker)
      const consumer = yield* Consumer.make({ ...from, type })
      yield* Effect.delay(consumer.nack(yield* consumer.receive), "2 minutes")
      assert.strictEqual((yield* Effect.timeout(consumer.receive, "70 seconds")).value, "aaa")
    })
  }

  test("is read after a reconnect", function*({ broker }) {
    putBoth(broker)
    const reader = yield* Reader.make({ topic, start: "earliest" })
    yield* Effect.sleep("2 minutes")
    broker.unload(topic.name)
    yield* Effect.sleep("5 seconds")
    assert.deepStrictEqual(valuesOf(yield* Effect.timeout(Stream.runCollect(reader.messagesToEnd), "5 seconds")), [
      "aaa"
    ])
  })
})

test("highestRedeliveryCount shows the restart that redeliveryCount leaves out", function*({ broker, put }) {
  const consumer = yield* Consumer.make({ ...from, type: "shared" })
  put("a", [0])
  yield* Effect.sleep(100)
  broker.forgetChunkOwners(topic.name, "s")
  put("a", [1, 2])
  const { highestRedeliveryCount, redeliveryCount } = yield* consumer.receive
  assert.deepStrictEqual([redeliveryCount, highestRedeliveryCount], [0, 1])
})

describe("a broker that refuses temporary subscriptions", () => {
  for (const type of ["exclusive", "shared", "keyShared"] as const) {
    test(`costs a consumer no message, and makes no dead letter: ${type}`, function*({ cleared, log, put, refuse }) {
      refuse()
      put(numbered(24))
      const consumer = yield* Consumer.make({ ...from, type, deadLetter: {}, chunks: { onIncomplete: "deadLetter" } })
      const handled = new Set<string>()
      yield* Effect.raceFirst(consumer.run(({ value }) => Effect.sync(() => handled.add(value))), cleared)
      assert.sameMembers([...handled], numbered(24).map(thrice))
      assert.include(log.codes(), "chunks_not_reread")
    })
  }

  test("costs a reader and a view no message while the bytes fit", function*({ put, refuse }) {
    refuse()
    put(numbered(12))
    const reader = yield* Reader.make({ topic, start: "earliest" })
    assert.deepStrictEqual(valuesOf(yield* Stream.runCollect(reader.messagesToEnd)), numbered(12).map(thrice))
    assert.sameMembers([...new Map(yield* (yield* TableView.make({ topic })).entries).keys()], numbered(12))
  })

  test("fails every read of a reader, and a view, if the bytes don't fit", function*({ put, refuse }) {
    refuse()
    put(numbered(12))
    const chunks = { maxPendingChunkBytes: 20 }
    const { readNext } = yield* Reader.make({ topic, start: "earliest", chunks })
    for (const read of [readNext, readNext, TableView.make({ topic, chunks })] as ReadonlyArray<Step>) {
      assert.match(String(yield* Effect.flip(read)), /maxPendingChunkBytes.*raise that option/)
    }
  })
})

describe("a stream whose next chunk lies behind a full queue", () => {
  const small = {
    ...from,
    topic: bytes,
    assembly: "stream",
    maxReceiveBytes: 1000,
    chunks: { maxPendingChunkBytes: 5000 }
  } as const

  for (const type of ["exclusive", "shared"] as const) {
    for (const isRefused of [false, true]) {
      test(
        `is handled once: ${type}${isRefused ? ", without temporary subscriptions" : ""}`,
        function*({ broker, cleared, refuse }) {
          if (isRefused) refuse()
          const uploading = yield* Effect.forkChild(upload("a", { encryption: { keyNames: ["a"], keys } }))
          yield* until(() => broker.topics().length > 0 && broker.entries(topic.name).length > 0)
          for (let i = 0; i < 30; i++) broker.publishRaw(topic.name, {}, "-".repeat(500))
          yield* Fiber.join(uploading)
          const handled: Array<string> = []
          const { run } = yield* Consumer.make({ ...small, type, encryption: { keys } })
          yield* Effect.raceFirst(run(({ value }) => Effect.map(textOf(value), (text) => handled.push(text))), cleared)
          assert.deepStrictEqual([handled.length, handled.indexOf("a".repeat(3000))], [31, isRefused ? 30 : 0])
        }
      )
    }

    for (const aborts of [0, 1]) {
      test(`is acknowledged in a transaction: ${type}, ${aborts} aborts`, function*({ broker, cleared, put }) {
        put("a", [0])
        for (let i = 0; i < 30; i++) broker.publishRaw(topic.name, {}, "-".repeat(500))
        put("a", [1, 2])
        const consumer = yield* Consumer.make({ ...small, type })
        let calls = 0
        const run = consumer.runTransactions(
          Effect.forEach(({ value }) =>
            Effect.filterOrFail(textOf(value), (text) => text !== "aaa" || ++calls > aborts)
          )
        )
        yield* Effect.raceFirst(run, cleared)
        assert.strictEqual(calls, 1 + aborts)
      })
    }
  }

  test("doesn't expire while small messages come one in a round trip", function*({ broker, put }) {
    broker.on("FLOW", "always", TestBroker.delay("100 millis"))
    put("a", [0])
    for (let i = 0; i < 2000; i++) broker.publishRaw(topic.name, {}, "-")
    put("a", [1, 2])
    const consumer = yield* Consumer.make({ ...from, topic: bytes, assembly: "stream", receiverQueueSize: 10 })
    assert.strictEqual(yield* textOf((yield* consumer.receive).value), "aaa")
    assert.isBelow(broker.commands.filter(({ command }) => command.flow).length, 200)
  })
})

test(
  "messages behind a key count towards maxReceiveBytes, and other keys wait at that limit",
  function*({ broker, cleared }) {
    for (const partitionKey of `${"a".repeat(45)}b`) broker.publishRaw(topic.name, { partitionKey }, "-".repeat(1000))
    const { queuedBytes, run } = yield* Consumer.make({ ...from, maxReceiveBytes: 10_000 })
    const begun: Array<string | undefined> = []
    yield* Effect.forkChild(
      run(({ key }) => Effect.sleep(begun.push(key) === 1 ? 5000 : 0), { concurrency: 2, ordering: "key" })
    )
    assert.closeTo(yield* Effect.delay(queuedBytes, 1000), 10_000, 4000)
    assert.deepStrictEqual(begun, ["a"])
    assert.strictEqual(yield* Effect.andThen(cleared, queuedBytes), 0)
  },
  { maxMessageSize: 2000 }
)

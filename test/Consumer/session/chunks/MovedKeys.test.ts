/** Keys that move to another Key_Shared consumer in the middle of a chunked message. */
import { assert, describe } from "@effect/vitest"
import { Clock, Effect, Random, Stream } from "effect"
import { Codec, Consumer, Producer, Topic } from "../../../../src/index.ts"
import type * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { receive, valuesOf } from "../../../support/consuming.ts"
import { topic } from "../../../support/memoryClient.ts"
import { numbered } from "../../../Warnings/support.ts"
import { bytes, from, roomForOne, test, textOf, thrice } from "../../overlapWorld.ts"

const keyShared = { ...from, type: "keyShared" } as const
const scalable = Topic.make("topic://public/default/moved", { codec: Codec.string })
const chunkOf = (uuid: string, chunkId: number) => ({
  uuid,
  partitionKey: uuid,
  chunkId,
  numChunksFromMsg: 3,
  totalChunkMsgSize: 3
})

describe.each([topic, scalable])("chunks that never become a message, on $name", (on) => {
  const keys = [..."abcdefgh"]
  /** Stores these chunks for each key, and starts the first consumer. Other keys have traffic all the time. */
  const begin = Effect.fnUntraced(function*(broker: TestBroker.TestBroker, chunkIds: ReadonlyArray<number>) {
    if (on === scalable) broker.createScalableTopic(on.name)
    for (const key of keys) for (const chunkId of chunkIds) broker.publishRaw(on.name, chunkOf(key, chunkId), key)
    const send = (value: string) => (partitionKey: string) => broker.publishRaw(on.name, { partitionKey }, value)
    yield* Effect.forkScoped(Effect.forever(Effect.delay(Effect.sync(() => numbered(8).forEach(send("other"))), 700)))
    const handledBy: Array<string> = []
    const join = Effect.fnUntraced(function*(name: string) {
      const { run } = yield* Consumer.make({ ...keyShared, topic: on, name })
      yield* Effect.forkScoped(run(({ value }) => Effect.sync(() => value === "later" && handledBy.push(name))))
    })
    yield* join("old")
    return { handledBy, join, sendLater: Effect.sync(() => keys.forEach(send("later"))) }
  })

  for (const chunkIds of [[0, 1], [1, 2], [1], [0, 2]]) {
    for (const seconds of [1, 20]) {
      test(`delay a key by at most 30 seconds: chunks ${chunkIds}, a join after ${seconds} s`, function*({ broker }) {
        const { handledBy, join, sendLater } = yield* begin(broker, chunkIds)
        yield* Effect.all([
          Effect.delay(join("new"), 1000 * seconds),
          Effect.delay(sendLater, 1000),
          Effect.sleep("29 seconds")
        ])
        assert.lengthOf(handledBy, keys.length)
        assert.include(handledBy, "new")
      })
    }

    test(`are not redelivered without a join: chunks ${chunkIds}`, function*({ broker }) {
      const { sendLater } = yield* begin(broker, chunkIds)
      yield* Effect.replicateEffect(Effect.delay(sendLater, "10 seconds"), 5)
      assert.isEmpty(broker.commands.filter(({ command }) => command.redeliverUnacknowledgedMessages))
    })
  }
})

for (const type of ["keyShared", "shared"] as const) {
  test(
    `onIncomplete spares a message whose next chunk the broker withholds just before its expiry: ${type}`,
    function*({ broker, cleared, put }) {
      const handled: Array<string> = []
      const join = Effect.fnUntraced(function*(name: string) {
        const chunks = { onIncomplete: "ack", expireIncompleteAfter: 58_000, cleanupInterval: 500 } as const
        const { run } = yield* Consumer.make({ ...from, type, name, chunks })
        yield* Effect.forkScoped(run(({ value }) => Effect.sync(() => handled.push(value))))
      })
      put("abcdefgh", [0])
      yield* Effect.andThen(join("old"), Effect.delay(join("new"), 57_000))
      if (type === "shared") broker.forgetChunkOwners(topic.name, "s")
      put("abcdefgh", [1, 2])
      yield* Effect.raceFirst(cleared, Effect.sleep("30 seconds"))
      assert.sameMembers(handled, [..."abcdefgh"].map(thrice))
    }
  )
}

test("a Key_Shared consumer releases all messages of moved keys in one command", function*({ broker, cleared, put }) {
  const join = (name: string) =>
    Effect.flatMap(
      Consumer.make({ ...from, type: "keyShared", name }),
      ({ run }) => Effect.forkScoped(run(() => Effect.void))
    )
  put(numbered(10), [0])
  yield* Effect.andThen(join("old"), Effect.delay(join("new"), 100))
  put(numbered(10), [1, 2])
  yield* cleared
  const requests = broker.commands.flatMap(({ command }) => command.redeliverUnacknowledgedMessages ?? [])
  assert.deepStrictEqual(requests.map(({ messageIds }) => messageIds.length > 1), [true])
})

describe("a Key_Shared consumer that gets the first chunk of a message last", () => {
  /** Capitals are the chunks of messages, whose first ones the broker delays. All entries but "x" have one key. */
  const store = (broker: TestBroker.TestBroker, entries: string, delayMillis: number) =>
    Effect.map(Clock.currentTimeMillis, (now) => {
      for (const [i, uuid] of [...entries].entries()) {
        const chunkId = entries.slice(0, i).split(uuid).length - 1
        const delay = chunkId === 0 && { deliverAtTime: now + delayMillis }
        const chunk = /[A-Z]/.test(uuid) && { uuid, chunkId, numChunksFromMsg: 3, totalChunkMsgSize: 3, ...delay }
        broker.publishRaw(topic.name, { partitionKey: uuid === "x" ? "other" : "key", ...chunk }, uuid)
      }
    })
  const textsOf = (consumer: Consumer.Consumer<string>, count: number) =>
    Effect.map(receive(consumer, count), (all) => valuesOf(all).join(" "))

  for (const options of [{}, roomForOne, { receiverQueueSize: 0 }, { receiverQueueSize: 1 }, { maxReceiveBytes: 1 }]) {
    test(`keeps that key's order, and lets others pass: ${JSON.stringify(options)}`, function*({ broker, log }) {
      yield* store(broker, "ABAaBBbAcx", 2000)
      assert.strictEqual(yield* textsOf(yield* Consumer.make({ ...keyShared, ...options }), 6), "x a BBB b AAA c")
      assert.deepStrictEqual(log.codes(), [])
    })
  }

  test("gives a stream the place of its first chunk", function*({ broker }) {
    yield* store(broker, "ABAaBBbAcx", 2000)
    const { messages } = yield* Consumer.make({ ...keyShared, topic: bytes, assembly: "stream" })
    const texts = yield* Stream.runCollect(Stream.mapEffect(Stream.take(messages, 6), ({ value }) => textOf(value)))
    assert.strictEqual(texts.join(" "), "x AAA BBB a b c")
  })

  test("holds a segment's batch that has the key behind another one", function*({ broker }) {
    broker.createScalableTopic(scalable.name)
    const deliverAtTime = 2000 + (yield* Clock.currentTimeMillis)
    for (const chunkId of [0, 1, 2]) {
      broker.publishRaw(scalable.name, { ...chunkOf("a", chunkId), ...chunkId === 0 && { deliverAtTime } }, "A")
    }
    const { sendAll } = yield* Producer.make({ topic: scalable, sending: "batch" })
    yield* sendAll([...numbered(30), "a"], (key) => ({ key }))
    const values = valuesOf(yield* receive(yield* Consumer.make({ ...keyShared, topic: scalable }), 32))
    assert.isBelow(values.indexOf("AAA"), values.indexOf("a"))
    assert.isAbove(values.indexOf("AAA"), 0, "the messages of other buckets")
  })

  test("keeps the order through a redelivery of all", function*({ broker }) {
    yield* store(broker, "AAAa", 2000)
    const consumer = yield* Consumer.make(keyShared)
    yield* Effect.delay(consumer.redeliverUnacknowledged, 1000)
    assert.strictEqual(yield* textsOf(consumer, 2), "AAA a")
  })

  test("reads parked messages in the order in which their keys are free", function*({ broker }) {
    yield* store(broker, "AAA", 600_000)
    for (const chunkId of [0, 1]) {
      for (const uuid of "abcxyz") {
        const partitionKey = uuid < "x" ? "key" : "other"
        broker.publishRaw(topic.name, { uuid, partitionKey, chunkId, numChunksFromMsg: 2, totalChunkMsgSize: 2 }, uuid)
      }
    }
    const consumer = yield* Consumer.make({ ...keyShared, ...roomForOne, maxReceiveBytes: 1 })
    assert.strictEqual(yield* Effect.timeout(textsOf(consumer, 6), 6000), "xx yy zz aa bb cc")
  })

  for (const later of "ax") {
    test(`exceeds its receiver queue only by a few messages like ${later}`, function*({ broker }) {
      yield* store(broker, `AAAa${later.repeat(200)}`, 600_000)
      const consumer = yield* Consumer.make({ ...keyShared, receiverQueueSize: 5 })
      const [{ queued }] = yield* Effect.delay(consumer.permits, 4000)
      assert.isAtMost(queued, 25)
      yield* Effect.timeout(receive(consumer, 201), 2000)
    })
  }

  for (let seed = 0; seed < 20; seed++) {
    test(`delivers each key's messages in the order of their last chunks, seed ${seed}`, function*({ broker }) {
      const now = yield* Clock.currentTimeMillis
      const letters = "abcdefghijkl"
      const [entries, [receiverQueueSize], [maxReceiveBytes], [room]] = yield* Effect.all([
        Random.shuffle(thrice(letters)),
        Random.shuffle([0, 1, 5, 1000]),
        Random.shuffle([0, 1, 500]),
        Random.shuffle([{}, roomForOne])
      ]).pipe(Random.withSeed(seed))
      const keyOf = (text: string) => String(text.charCodeAt(0) % 3)
      // The first chunk of "a" comes only after the test. A broker ignores a delay of up to a second.
      const delays: Record<string, number> = { a: 600_000, b: 4000, c: 3000, d: 2000, e: 2000 }
      for (const [i, uuid] of entries.entries()) {
        const chunkId = entries.slice(0, i).filter((other) => other === uuid).length
        const delay = chunkId === 0 && uuid in delays && { deliverAtTime: now + delays[uuid] }
        const chunk = { uuid, chunkId, numChunksFromMsg: 3, totalChunkMsgSize: 3 }
        broker.publishRaw(topic.name, { partitionKey: keyOf(uuid), ...chunk, ...delay }, uuid)
      }
      const sent = entries.filter((uuid, i) => uuid !== "a" && i === entries.lastIndexOf(uuid)).map(thrice)
      const consumer = yield* Consumer.make({ ...keyShared, receiverQueueSize, maxReceiveBytes, ...room })
      const received = valuesOf(yield* Effect.timeout(receive(consumer, sent.length), 6000))
      assert.deepStrictEqual(Object.groupBy(received, keyOf), Object.groupBy(sent, keyOf))
    })
  }

  test("doesn't count the time of a pause", function*({ broker }) {
    yield* store(broker, "AAAa", 22_000)
    const consumer = yield* Consumer.make(keyShared)
    yield* Effect.andThen(Effect.delay(consumer.pause, 1000), Effect.delay(consumer.resume, 18_000))
    assert.strictEqual(yield* textsOf(consumer, 2), "AAA a")
  })

  test("waits for 5 seconds, and warns if the chunk comes later", function*({ broker, log }) {
    yield* store(broker, "AAAa", 7000)
    assert.strictEqual(yield* textsOf(yield* Consumer.make(keyShared), 2), "a AAA")
    assert.deepStrictEqual(log.codes(), ["chunks_stalled"])
  })

  test("doesn't wait with allowOutOfOrder", function*({ broker }) {
    yield* store(broker, "AAAa", 2000)
    const consumer = yield* Consumer.make({ ...keyShared, keyShared: { allowOutOfOrder: true } })
    assert.strictEqual(yield* textsOf(consumer, 2), "a AAA")
  })
})

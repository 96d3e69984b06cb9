/**
 * Chunked messages of more overlapping writers than a consumer has room for, on a real broker. support.ts explains the sizes.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Latch, Stream } from "effect"
import { Consumer, Reader, TableView, Telemetry, Topic } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { waitFor } from "../support/waitFor.ts"
import { type Digest, digestOf } from "./digest.ts"
import {
  assertArrive,
  broker,
  byKey,
  collect,
  isFull,
  limits,
  mebibyte,
  megabytes,
  newTopic,
  onPulsar,
  patienceMillis,
  recording,
  scaled,
  sender,
  tiny
} from "./support.ts"
import { writeOverlapping } from "./uploads.ts"

type Files = Topic.Topic<Uint8Array>

const subscription = "s"

const subscribe = (topic: Files, options?: Partial<Consumer.Options<Uint8Array>>) =>
  Consumer.make({ topic, subscription, type: "failover", initialPosition: "earliest", ...limits, ...options })

const handledBy = (consumer: Consumer.Consumer<Uint8Array>) =>
  recording((record) => consumer.run((message) => record(digestOf(message))))

/** A chunk that was left unacknowledged would stay in the backlog. */
const assertNoBacklog = ({ name }: Files) =>
  eventually("the backlog", () => admin(broker().adminUrl).backlog(name, subscription), (count) => count === 0, 30)

const openReader = (topic: Files, chunks?: Reader.Options<Uint8Array>["chunks"]) =>
  Reader.make({ topic, start: "earliest", ...limits, chunks: { ...limits.chunks, ...chunks } })

const openView = (topic: Files) =>
  waitFor("the view's first read", TableView.make({ topic, ...limits }), patienceMillis)

const contentsOf = (view: TableView.TableView<Uint8Array>) =>
  Effect.map(view.entries, (entries) => byKey(Array.from(entries, ([key, value]) => digestOf({ key, value }))))

describe("overlapping writers", { concurrent: !isFull }, () => {
  for (
    const [name, overlap] of [
      ["8 messages of 30 MB", { writers: 8, ...megabytes(30) }],
      ["24 tiny messages", { writers: 24, ...tiny }]
    ] as const
  ) {
    onPulsar(
      `Failover reads a backlog of ${name} in order`,
      Effect.fnUntraced(function*() {
        const topic = yield* newTopic()
        const sent = yield* writeOverlapping(topic.name, overlap)
        yield* assertArrive(yield* handledBy(yield* subscribe(topic)), sent)
        yield* assertNoBacklog(topic)
      })
    )
  }

  onPulsar(
    "a live reader skips none of 24 tiny messages",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic()
      const reader = yield* openReader(topic)
      const read = yield* recording((record) => Stream.runForEach(reader.messages, (it) => record(digestOf(it))))
      yield* assertArrive(read, yield* writeOverlapping(topic.name, { writers: 24, ...tiny }))
    })
  )

  onPulsar(
    "messagesToEnd has all of 12 tiny messages, with an expiry of 5 seconds",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic()
      const sent = yield* writeOverlapping(topic.name, { writers: 12, ...tiny })
      const reader = yield* openReader(topic, { expireIncompleteAfter: "5 seconds" })
      assert.deepStrictEqual(yield* collect(Stream.map(reader.messagesToEnd, digestOf)), sent)
    })
  )

  for (
    const [name, overlap] of [
      ["24 tiny messages", { writers: 24, ...tiny }],
      ["6 messages of 30 MB", { writers: 6, ...megabytes(30) }]
    ] as const
  ) {
    onPulsar(
      `messagesToEnd ends after a backlog of ${name}`,
      Effect.fnUntraced(function*() {
        const topic = yield* newTopic()
        const sent = yield* writeOverlapping(topic.name, overlap)
        const reader = yield* openReader(topic)
        assert.deepStrictEqual(yield* collect(Stream.map(reader.messagesToEnd, digestOf)), sent)
      })
    )

    onPulsar(
      `a new view has a backlog of ${name}`,
      Effect.fnUntraced(function*() {
        const topic = yield* newTopic()
        const sent = yield* writeOverlapping(topic.name, overlap)
        assert.deepStrictEqual(yield* contentsOf(yield* openView(topic)), byKey(sent))
      })
    )
  }

  onPulsar(
    "12 deleted keys stay deleted, in a live view and in a new one",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic()
      const send = yield* sender(topic)
      const live = yield* openView(topic)
      for (const { key } of yield* writeOverlapping(topic.name, { writers: 12, ...tiny })) yield* send(key!, 0)
      const expected = byKey([yield* send("kept")])
      yield* waitFor("the refresh", live.refresh, patienceMillis)
      for (const view of [live, yield* openView(topic)]) assert.deepStrictEqual(yield* contentsOf(view), expected)
    })
  )

  onPulsar(
    "no small message overtakes one of 4 messages of 30 MB",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic()
      const handled = yield* handledBy(yield* subscribe(topic))
      const followUp = yield* sender(topic)
      yield* assertArrive(handled, yield* writeOverlapping(topic.name, { writers: 4, ...megabytes(30), followUp }))
      yield* assertNoBacklog(topic)
    })
  )

  onPulsar(
    "3 tiny messages of each of 40 writers arrive in order",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic()
      const handled = yield* handledBy(yield* subscribe(topic))
      const rounds = yield* Effect.replicateEffect(writeOverlapping(topic.name, { writers: 40, ...tiny }), 3)
      yield* assertArrive(handled, rounds.flat())
      yield* assertNoBacklog(topic)
    })
  )

  onPulsar(
    "on Shared, a lack of room is no step towards a dead letter",
    Effect.fnUntraced(function*() {
      const [topic, letters] = [yield* newTopic(), yield* newTopic()]
      const sent = yield* writeOverlapping(topic.name, { writers: 6, size: 500_000, chunkSize: 50_000 })
      const consumer = yield* subscribe(topic, {
        type: "shared",
        chunks: { maxPendingChunkBytes: 671_088 },
        deadLetter: { topic: letters.name, maxRedeliverCount: 2 },
        ...!isFull && { nackDelay: 200 }
      })
      const counts = new Map(sent.map(({ key }) => [key, [] as Array<number>]))
      const handled = yield* recording((record) =>
        consumer.run((message) =>
          counts.get(message.key)!.push(message.redeliveryCount) === 1 ? Effect.fail("once") : record(digestOf(message))
        )
      )
      const noLetter = Stream.map(
        (yield* openReader(letters)).messages,
        ({ key }) => assert.fail(`${key} is a dead letter`)
      )
      const all = yield* collect(
        Stream.take(Stream.merge(handled, noLetter), 6),
        patienceMillis + (isFull ? 60_000 : 0)
      )
      assert.deepStrictEqual(byKey(all), byKey(sent))
      assert.deepStrictEqual([...counts.values()], sent.map(() => [0, 1]))
      yield* assertNoBacklog(topic)
    })
  )

  onPulsar(
    "streaming gets past 100 MB between the chunks of a file of 12 MB",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic()
      const send = yield* sender(topic)
      const afterFirstChunks = Effect.replicateEffect(send("between", scaled(1e6)), 100)
      const sent = yield* writeOverlapping(topic.name, { writers: 1, ...megabytes(12), afterFirstChunks })
      const consumer = yield* Consumer.make({
        topic,
        subscription,
        initialPosition: "earliest",
        assembly: "stream",
        ...limits,
        ...!isFull && { maxReceiveBytes: scaled(8 * mebibyte) }
      })
      const handled = yield* recording((record) =>
        consumer.run(({ key, value }) =>
          Effect.flatMap(Stream.runCollect(value), (pieces) => record(digestOf({ key, value: Buffer.concat(pieces) })))
        )
      )
      assert.deepStrictEqual(byKey(yield* collect(Stream.take(handled, sent.length))), byKey(sent))
      yield* assertNoBacklog(topic)
    })
  )

  onPulsar(
    "a Key_Shared join in the middle of a message delays its key by at most 30 seconds",
    Effect.fnUntraced(function*() {
      const writers = 8
      const topic = yield* newTopic()
      const haveBegun = yield* Latch.make()
      const hasJoined = yield* Latch.make()
      let chunks = 0
      const countChunks = Effect.provideService(Telemetry.Telemetry, (event) => {
        if (event._tag === "ConsumerChunkReceived" && ++chunks === writers) haveBegun.openUnsafe()
      })
      // The broker assigns the keys by the consumers' names, so the same keys move in every run.
      const join = (name: string) =>
        subscribe(topic, { type: "keyShared", name, ...!isFull && { chunks: { stallTimeout: 500 } } })
      const first = yield* countChunks(join("old"))
      let moved = 0
      const handled = yield* recording(Effect.fnUntraced(function*(record) {
        yield* Effect.forkScoped(first.run((message) => record(digestOf(message))))
        yield* haveBegun.await
        const second = yield* join("new")
        yield* hasJoined.open
        yield* second.run((message) => {
          moved++
          return record(digestOf(message))
        })
      }))
      const sent = yield* writeOverlapping(topic.name, {
        writers,
        ...tiny,
        afterFirstChunks: Effect.as(waitFor("the join", hasJoined.await), []),
        followUp: yield* sender(topic)
      })
      assert.deepStrictEqual(byKey(yield* collect(Stream.take(handled, sent.length), 30_000)), byKey(sent))
      assert.isAbove(moved, 0, "the messages of the new consumer")
      yield* assertNoBacklog(topic)
    })
  )
})

for (const policy of ["maxConsumersPerTopic", "maxSubscriptionsPerTopic"]) {
  describe(`when ${policy} refuses temporary subscriptions`, { concurrent: true }, () => {
    const backlog = Effect.gen(function*() {
      const topic = yield* newTopic({ policies: { [policy]: 1 } })
      return { topic, sent: yield* writeOverlapping(topic.name, { writers: 12, ...tiny }) }
    })

    for (const type of ["failover", "shared"] as const) {
      onPulsar(
        `a ${type} consumer warns, and loses nothing`,
        Effect.fnUntraced(function*(warnings) {
          const { sent, topic } = yield* backlog
          const handled = yield* handledBy(yield* subscribe(topic, { type, nackDelay: 200 }))
          // A redelivery may repeat messages.
          const seen = new Set<number>()
          const distinct = Stream.filter(handled, ({ checksum }) => seen.size < seen.add(checksum).size)
          const all = yield* collect(Stream.take(distinct, sent.length))
          assert.sameDeepMembers(all, sent)
          yield* assertNoBacklog(topic)
          assert.include(warnings, "chunks_not_reread")
        })
      )
    }

    onPulsar(
      "a reader fails before it skips a message",
      Effect.fnUntraced(function*() {
        const { sent, topic } = yield* backlog
        const reader = yield* openReader(topic, { maxPendingChunkBytes: 2 * tiny.size })
        const read: Array<Digest> = []
        const digests = Stream.tap(Stream.map(reader.messagesToEnd, digestOf), (it) => Effect.sync(() => read.push(it)))
        assert.strictEqual((yield* Effect.flip(collect(digests))).reason._tag, "IncompleteError")
        assert.deepStrictEqual(read, sent.slice(0, read.length))
      })
    )

    onPulsar(
      "a view has every key while the bytes fit",
      Effect.fnUntraced(function*() {
        const { sent, topic } = yield* backlog
        assert.deepStrictEqual(yield* contentsOf(yield* openView(topic)), byKey(sent))
      })
    )
  })
}

/**
 * Readers and table views on topics that are compacted, trimmed or expired.
 */
import { assert, describe } from "@effect/vitest"
import { Context, Deferred, Effect, Layer, Stream } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Reader, TableView, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import type { Admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { across, behindAddress, numbers, readAll, readN, values, viewBecomes } from "./continuity.ts"
import { laterTime } from "./publishTimes.ts"
import { idOf, isBefore, needs, receiveN, testOn, topicName } from "./support.ts"

/** A topic with these keys. A key is its own value. */
export const tableOn = (getAdmin: () => Admin) =>
  Effect.fnUntraced(function*(keys: ReadonlyArray<string>) {
    const topic = Topic.make(topicName(), { codec: Codec.nullable(Codec.string) })
    const producer = yield* Producer.make({ topic, batching: false })
    const put = (keys: ReadonlyArray<string>) => producer.sendAll(keys, (_, i) => ({ key: keys[i] }))
    yield* put(keys)
    const trimmed = () =>
      getAdmin().request("POST", `${topic.name.replace("://", "/")}/trim`).catch(() => {})
        .then(() => getAdmin().internalStats(topic.name))
    const trimClosed = eventually("trimmed", trimmed, ({ ledgers }) => ledgers.length <= 1)
    return {
      topic,
      put,
      remove: (key: string) => producer.send(null, { key }),
      compact: Effect.promise(() => getAdmin().compact(topic.name)),
      trimClosed,
      trim: Effect.andThen(Effect.promise(() => getAdmin().unload(topic.name)), trimClosed)
    }
  })

export const asEntries = (keys: ReadonlyArray<string>) => Object.fromEntries(keys.map((key) => [key, key]))

export const oldTopics = (name: string, getBroker: () => Broker, getAdmin: () => Admin) =>
  describe(name, () => {
    const test = testOn(getBroker)

    const table = tableOn(getAdmin)

    for (const [kept, newer] of [[[], []], [["a"], []], [["a"], ["c", "d"]], [[], ["c", "d"]]]) {
      test(`a topic of ${kept.length} compacted and ${newer.length} newer keys that was terminated while idle is read whole`, (broker) =>
        Effect.gen(function*() {
          const { compact, put, remove, topic } = yield* table([...kept, "b"])
          yield* Effect.scoped(Consumer.make({ topic, subscription: "s", initialPosition: "earliest" }))
          yield* Effect.all([remove("b"), compact, put(newer)])
          for (const step of [broker.unload, broker.terminate, broker.unload]) {
            yield* Effect.promise(() => step(topic.name))
          }
          const reader = yield* Reader.make({ topic, start: "earliest", readCompacted: true, receiverQueueSize: 1 })
          assert.deepStrictEqual(yield* readAll(reader), [...kept, ...newer])
        }))
    }

    for (const newer of [[], ["d"]]) {
      test(`a job is done with a compacted topic that has ${newer.length} newer keys`, () =>
        Effect.gen(function*() {
          const { compact, put, remove, topic } = yield* table(["a", "b", "a", "c"])
          const options = { topic, subscription: "s", initialPosition: "earliest", readCompacted: true } as const
          yield* Effect.scoped(Consumer.make(options))
          yield* Effect.all([remove("c"), compact, put(newer)])
          const done: Array<string | null> = []
          const report = yield* (yield* Consumer.make(options)).runToEnd(({ value }) =>
            Effect.succeed(done.push(value))
          )
          assert.deepStrictEqual([done, report.left], [["b", "a", ...newer], []])
        }))
    }

    describe("a compacted topic whose ledgers are trimmed", () => {
      test("run tries a failed compacted message again, in its place", () =>
        Effect.gen(function*() {
          const { compact, put, topic, trim } = yield* table(["old"])
          yield* Effect.all([compact, trim, put(["new"])])
          const options = { readCompacted: true, durable: false, initialPosition: "earliest", nackDelay: 0 } as const
          const consumer = yield* Consumer.make({ topic, subscription: "s", ...options })
          const calls: Array<string> = []
          const done = yield* Deferred.make<void>()
          yield* Effect.forkScoped(consumer.run(({ value }) => {
            if (calls.push(value!) === 1) return Effect.fail("once")
            return calls.length === 3 ? Deferred.succeed(done, undefined) : Effect.void
          }, { ordering: "partition" }))
          yield* Deferred.await(done)
          assert.deepStrictEqual(calls, ["old", "old", "new"])
        }))

      test("a nack warns of a compacted message, and not of a later one", () =>
        logged((log) =>
          Effect.gen(function*() {
            const { compact, put, topic, trim } = yield* table(["old"])
            yield* Effect.all([compact, trim, put(["new"])])
            const options = { readCompacted: true, durable: false, initialPosition: "earliest" } as const
            const consumer = yield* Consumer.make({ topic, subscription: "s", ...options })
            const [old, fresh] = yield* receiveN(consumer, 2)
            yield* consumer.nack(fresh)
            assert.deepStrictEqual(log.codes(), [])
            yield* consumer.nack(old)
            assert.deepStrictEqual(log.codes(), ["compacted_not_redelivered"])
          })
        ))

      for (const newer of [0, 1]) {
        test(`is read completely from the earliest message, with ${newer} messages after the compaction`, () =>
          Effect.gen(function*() {
            const { compact, put, topic, trim } = yield* table(numbers(5))
            yield* Effect.andThen(compact, trim)
            yield* put(numbers(newer, 5))
            const all = numbers(5 + newer)
            const view = yield* TableView.make({ topic })
            assert.deepStrictEqual(Object.fromEntries(yield* view.entries), asEntries(all))
            const options = { topic, readCompacted: true }
            const reader = yield* Reader.make({ ...options, start: "earliest" })
            assert.isTrue(yield* reader.hasNext)
            assert.deepStrictEqual(yield* readAll(reader), all)
            yield* reader.seek("earliest")
            assert.deepStrictEqual(yield* readAll(reader), all)

            const consumer = yield* Consumer.make({
              ...options,
              subscription: "s",
              type: "exclusive",
              durable: false,
              initialPosition: "earliest"
            })
            const messages = yield* receiveN(consumer, all.length)
            assert.deepStrictEqual(values(messages), all)
            yield* consumer.redeliverUnacknowledged
            assert.deepStrictEqual(values(yield* receiveN(consumer, all.length)), all)

            yield* reader.seek(messages[1].messageId)
            assert.deepStrictEqual(yield* readAll(reader), all.slice(2))
            const last = yield* Reader.make({ ...options, start: "latest", inclusive: true })
            assert.deepStrictEqual(yield* readAll(last), all.slice(-1))
            const latest = yield* Reader.make({ ...options, start: "latest" })
            assert.deepStrictEqual(yield* readAll(latest), [])
            yield* put(["new"])
            assert.deepStrictEqual(yield* readAll(latest), ["new"])
            yield* latest.seek("earliest")
            assert.deepStrictEqual(yield* readAll(latest), [...all, "new"])
          }))
      }

      for (const newer of [[], ["new"]]) {
        test(`is read from a time, with ${newer.length} messages after the compaction`, () =>
          Effect.gen(function*() {
            const { compact, put, topic, trim } = yield* table(["earlier"])
            const time = yield* laterTime
            yield* Effect.all([put(["a", "b"]), compact, trim, put(newer)])
            const all = ["a", "b", ...newer]
            const reader = yield* Reader.make({ topic, start: time, readCompacted: true })
            assert.deepStrictEqual(yield* readAll(reader), all)
            yield* reader.seek(yield* laterTime)
            assert.deepStrictEqual(yield* readAll(reader), [])
            for (const durable of [false, true]) {
              const options = { subscription: `s-${durable}`, type: "exclusive", readCompacted: true, durable } as const
              const consumer = yield* Consumer.make({ topic, ...options })
              yield* consumer.seek(time)
              assert.deepStrictEqual(values(yield* receiveN(consumer, all.length)), all)
            }
          }))
      }

      test("is read completely across reconnects", () =>
        Effect.gen(function*() {
          const { compact, put, topic, trim } = yield* table(numbers(40))
          yield* Effect.andThen(compact, trim)
          yield* put(["40"])
          const { pointTo, use } = yield* behindAddress(getBroker().serviceUrl)
          const reader = yield* use(
            Reader.make({ topic, start: "earliest", readCompacted: true, receiverQueueSize: 4 })
          )
          yield* across(reader, pointTo(getBroker().serviceUrl))
          assert.deepStrictEqual(yield* readN(reader, 10), numbers(10))
          yield* across(reader, pointTo(getBroker().serviceUrl))
          assert.deepStrictEqual(yield* readN(reader, 10), numbers(10, 10))
          yield* across(reader, Effect.promise(() => getAdmin().unload(topic.name)))
          assert.deepStrictEqual(yield* readAll(reader), numbers(21, 20))
        }))
    })

    for (const isTrimmed of [false, true]) {
      test(`a table view deletes a key whose tombstone was ${isTrimmed ? "trimmed" : "compacted"} during an outage`, () =>
        Effect.gen(function*() {
          if (isTrimmed) yield* needs("3.0", "a subscribe doesn't show that its position was trimmed")
          const { compact, remove, topic, trim } = yield* table(["a", "b"])
          const { pointTo, use } = yield* behindAddress(getBroker().serviceUrl)
          const view = yield* use(TableView.make({ topic }))
          yield* pointTo(undefined)
          yield* Effect.andThen(remove("a"), compact)
          if (isTrimmed) yield* trim
          yield* pointTo(getBroker().serviceUrl)
          yield* viewBecomes(view, { b: "b" })
        }))
    }

    test("a resumed reader gives no message twice while it looks for chunks that compaction has removed", () =>
      Effect.gen(function*() {
        const { compact, put, topic } = yield* table([])
        const start = idOf((yield* put(["start"]))[0])
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 500 })
        for (const key of numbers(4)) {
          yield* Effect.andThen(producer.send("x".repeat(1000), { key: `large-${key}` }), put([key]))
        }
        yield* compact
        const reader = yield* Reader.make({ topic, start, readCompacted: true, receiverQueueSize: 2 })
        assert.deepStrictEqual(yield* readAll(reader), numbers(4))
      }))

    test("a reader doesn't wait for an unread incomplete message that the broker has deleted since", () =>
      Effect.gen(function*() {
        const { compact, put, remove, topic } = yield* table(["a"])
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 500 })
        yield* Effect.all([producer.send("x".repeat(1000), { key: "large" }), put(["b"]), compact])
        const { pointTo, use } = yield* behindAddress(getBroker().serviceUrl)
        const reader = yield* use(Reader.make({ topic, start: "earliest", readCompacted: true }))
        yield* eventually(
          "all in the queue",
          () => getAdmin().stats(topic.name),
          ({ subscriptions }) => subscriptions[reader.subscription].msgOutCounter === 3
        )
        // The entries after a gap wait for an answer of the broker. The Stream then takes all three, and puts two back.
        yield* Effect.andThen(reader.lastMessageIds, reader.lastMessageIds)
        assert.deepStrictEqual(values(yield* Stream.runCollect(Stream.take(reader.messages, 1))), ["a"])
        yield* Effect.all([remove("large"), put(["c"]), compact])
        yield* across(reader, pointTo(getBroker().serviceUrl))
        assert.deepStrictEqual(yield* readAll(reader), ["b", "c"])
      }))

    test("a compaction with nothing new to compact succeeds", () =>
      Effect.gen(function*() {
        const { compact, trim } = yield* table(["a"])
        yield* Effect.all([compact, trim, compact])
      }))

    test("compaction keeps the last message of each key, also inside batches, and no tombstone", () =>
      Effect.gen(function*() {
        yield* needs("3.0", "the broker can't read its last compacted entry if that is a compressed batch")
        const { compact, topic } = yield* table([])
        const producer = yield* Producer.make({ topic, batching: { mixKeys: true }, compression: "lz4" })
        const keys = ["a", "b", "a", undefined, "c", "c", "d", "d"]
        yield* producer.sendAll(["a1", "b1", "a2", "no key", "c1", null, "d1", ""], (_, i) => ({ key: keys[i] }))
        const read = Effect.flatMap(Reader.make({ topic, start: "earliest", readCompacted: true }), readAll)
        // Older brokers have topicCompactionRetainNullKey on.
        const keyless = (yield* isBefore("3.2")) ? ["no key"] : []
        assert.deepStrictEqual(yield* Effect.andThen(compact, read), ["b1", "a2", ...keyless])
        yield* producer.send("b2", { key: "b" })
        assert.deepStrictEqual(yield* Effect.andThen(compact, read), ["a2", ...keyless, "b2"])
      }))

    test("a table view keeps its keys and warns when the topic is trimmed between two unloads", () =>
      Effect.gen(function*() {
        yield* needs("3.0", "a topic can't be trimmed on request")
        const { put, topic, trim } = yield* table([])
        const log = logs()
        const view = yield* log.within(TableView.make({ topic }))
        yield* Effect.andThen(put(["a", "b", "c"]), view.refresh)
        yield* Effect.andThen(across(view, trim), view.refresh)
        yield* across(view, Effect.promise(() => getAdmin().unload(topic.name)))
        yield* view.refresh
        assert.deepStrictEqual(Object.fromEntries(yield* view.entries), asEntries(["a", "b", "c"]))
        assert.lengthOf(log.lines.filter((line) => /the table view keeps 3 of its keys/.test(line)), 1)
      }))

    test("a table view keeps the keys of trimmed messages, also when the broker trims the view's read position", () =>
      Effect.gen(function*() {
        yield* needs("3.0", "a topic can't be trimmed on request")
        const { put, topic, trim, trimClosed } = yield* table(["a", "b"])
        const { pointTo, use } = yield* behindAddress(getBroker().serviceUrl)
        const view = yield* use(TableView.make({ topic }))
        yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
        yield* across(view, Effect.promise(() => getAdmin().unload(topic.name)))
        yield* Effect.andThen(put(["c"]), view.refresh)
        yield* Effect.promise(() => getAdmin().deleteSubscription(topic.name, "keeper"))
        yield* trimClosed
        yield* across(view, pointTo(getBroker().serviceUrl))
        yield* view.refresh
        assert.deepStrictEqual(Object.fromEntries(yield* view.entries), asEntries(["a", "b", "c"]))

        yield* Effect.andThen(pointTo(undefined), trim)
        yield* put(["d"])
        yield* pointTo(getBroker().serviceUrl)
        yield* viewBecomes(view, asEntries(["a", "b", "c", "d"]))
      }))

    test("a table view that has seen its whole topic trimmed keeps the keys over unloads", () =>
      Effect.gen(function*() {
        yield* needs("3.0", "a topic can't be trimmed on request")
        const { put, remove, topic, trimClosed } = yield* table([])
        const view = yield* TableView.make({ topic })
        const unload = across(view, Effect.promise(() => getAdmin().unload(topic.name)))
        yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
        yield* Effect.all([put(["a", "b"]), view.refresh, unload])
        yield* Effect.promise(() => getAdmin().deleteSubscription(topic.name, "keeper"))
        yield* Effect.andThen(trimClosed, view.refresh)
        for (let i = 0; i < 3; i++) yield* Effect.all([unload, trimClosed, view.refresh])
        assert.deepStrictEqual(Object.fromEntries(yield* view.entries), asEntries(["a", "b"]))
        yield* Effect.andThen(remove("a"), view.refresh)
        assert.deepStrictEqual(Object.fromEntries(yield* view.entries), asEntries(["b"]))
      }))

    test("a reader of the compacted topic gets the new cluster's compacted messages after a switch", (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0", "a topic can't be trimmed on request")
        const { compact, topic, trim } = yield* table(["a", "b"])
        yield* Effect.andThen(compact, trim)
        const first = yield* TestBroker.make()
        first.publishRaw(topic.name, { partitionKey: "a", publishTime: Date.now() }, "a")
        const client = yield* Layer.build(
          Layer.fresh(Layer.provide(PulsarClient.layer({ serviceUrl: first.serviceUrl }), NodeTransport.layer))
        )
        const reader = yield* Effect.provide(Reader.make({ topic, start: "earliest", readCompacted: true }), client)
        assert.deepStrictEqual(yield* readAll(reader), ["a"])
        yield* Context.get(client, PulsarClient.PulsarClient).switchTo({ serviceUrl: broker.clientUrl })
        assert.deepStrictEqual(yield* readAll(reader), ["a", "b"])
      }))

    test("a chunked value that compaction has destroyed fails the reads of its key, and one read of a reader", () =>
      Effect.gen(function*() {
        const { compact, put, topic } = yield* table(["plain"])
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 500 })
        yield* producer.sendAll(numbers(15).map((n) => n.repeat(1000)), (_, i) => ({ key: String(i) }))
        yield* compact
        const view = yield* Effect.timeout(TableView.make({ topic }), "20 seconds")
        assert.match((yield* Effect.flip(view.get("3"))).message, /compaction has removed/)
        assert.strictEqual(yield* view.get("plain"), "plain")
        const skipping = yield* TableView.make({ topic, onUndecodable: "skip" })
        assert.deepStrictEqual(Object.fromEntries(yield* skipping.entries), asEntries(["plain"]))

        const options = { topic, start: "earliest", readCompacted: true } as const
        const failing = yield* Reader.make(options)
        assert.deepStrictEqual(yield* readN(failing, 1), ["plain"])
        for (const _ of numbers(15)) {
          assert.include((yield* Effect.flip(failing.readNext)).message, `onIncomplete: "ack"`)
        }
        assert.isFalse(yield* failing.hasNext)
        const advised = yield* Reader.make({ ...options, chunks: { onIncomplete: "ack" } })
        assert.deepStrictEqual(yield* readAll(advised), ["plain"])

        const reader = yield* Reader.make({ topic, start: "earliest", readCompacted: true })
        const deliveries = yield* Effect.timeout(Stream.runCollect(reader.deliveriesToEnd), "20 seconds")
        assert.deepStrictEqual(deliveries.map(({ _tag }) => _tag), ["Message", ...numbers(15).map(() => "Incomplete")])

        yield* Effect.andThen(put(numbers(15)), view.refresh)
        assert.deepStrictEqual(Object.fromEntries(yield* view.entries), asEntries(["plain", ...numbers(15)]))
      }))

    test("a reader still gets stored messages that the broker has expired from its subscription", () =>
      Effect.gen(function*() {
        const { topic } = yield* table(numbers(3000))
        yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
        const reader = yield* Reader.make({ topic, start: "earliest" })
        const first = yield* readN(reader, 10)
        // A broker refuses while no message is that old.
        const expire = () =>
          getAdmin().run((api) => Effect.ignore(api.subscriptions.expire(topic.name, reader.subscription, "1 second")))
            .then(() => getAdmin().backlog(topic.name, reader.subscription))
            // The reader has noticed, and is subscribing again.
            .catch((error) => error.reason?._tag === "TopicNotFoundError" ? 0 : Promise.reject(error))
        yield* eventually("expired", expire, (backlog) => backlog === 0)
        assert.deepStrictEqual([...first, ...yield* readAll(reader)], numbers(3000))
      }))
  })

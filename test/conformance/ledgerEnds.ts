/**
 * Readers and table views whose cursor the broker moves to a ledger's end. On Pulsar 5.0.2 the mark-delete position is then the start
 * of the next ledger, as it is for a reader that has missed nothing.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Latch, Stream } from "effect"
import { Reader, TableView, Topic } from "../../src/index.ts"
import type { Admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { across, behindAddress, numbers, readAll, readN, viewBecomes } from "./continuity.ts"
import { asEntries, tableOn } from "./oldTopics.ts"
import { needs, testOn } from "./support.ts"

export const ledgerEnds = (name: string, getBroker: () => Broker, getAdmin: () => Admin) =>
  describe(name, () => {
    const test = testOn(getBroker)

    /** A topic whose messages stay until `trimAll`. */
    const keptTable = Effect.fnUntraced(function*(keys: ReadonlyArray<string>) {
      yield* needs("3.0", "a topic can't be trimmed on request")
      const table = yield* tableOn(getAdmin)(keys)
      const { name } = table.topic
      yield* Effect.promise(() => getAdmin().createSubscription(name, "keeper", "earliest"))
      const release = Effect.promise(() => getAdmin().deleteSubscription(name, "keeper"))
      return {
        ...table,
        closeLedger: (reader: Parameters<typeof across>[0]) =>
          across(reader, Effect.promise(() => getAdmin().unload(name))),
        trimAll: Effect.all([release, table.trimClosed])
      }
    })

    /** Waits until the broker has sent the one message that fits into the reader's queue. */
    const untilFull = (reader: Reader.Reader<unknown>) =>
      eventually(
        "a full queue",
        () => getAdmin().stats(reader.topic),
        ({ subscriptions }) => (subscriptions[reader.subscription]?.consumers[0]?.msgOutCounter ?? 0) > 0
      )

    /** Waits until the broker has had a permit since the reader's last subscribe. */
    const untilRefilled = (reader: Reader.Reader<unknown>) =>
      eventually(
        "a permit",
        () => getAdmin().stats(reader.topic),
        ({ subscriptions }) =>
          subscriptions[reader.subscription].consumers.some((it) => it.msgOutCounter + it.availablePermits > 0)
      )

    /** Waits until the broker has sent this many messages since the reader's last subscribe. */
    const untilSent = (reader: Reader.Reader<unknown>, count: number) =>
      eventually(
        `${count} sent messages`,
        () => getAdmin().stats(reader.topic),
        ({ subscriptions }) => subscriptions[reader.subscription]?.consumers[0]?.msgOutCounter === count
      )

    /** A view whose codec waits while `gate` is closed, and then opens `reached`. */
    const gatedView = Effect.fnUntraced(function*(topic: Topic.Topic<string | null>, receiverQueueSize?: number) {
      const [gate, reached] = [yield* Latch.make(true), yield* Latch.make()]
      const decode = (bytes: Uint8Array | null) =>
        Effect.andThen(gate.isOpen() ? Effect.void : reached.open, gate.whenOpen(topic.codec.decode(bytes)))
      const slow = Topic.make(topic.name, { codec: { ...topic.codec, decode } })
      return { gate, reached, view: yield* TableView.make({ topic: slow, receiverQueueSize }) }
    })

    test("messagesToEnd gives the queued messages of a wholly trimmed topic", () =>
      Effect.gen(function*() {
        const { closeLedger, topic, trimAll } = yield* keptTable(numbers(3))
        const reader = yield* Reader.make({ topic, start: "earliest" })
        yield* Effect.all([untilSent(reader, 3), closeLedger(reader), trimAll])
        assert.deepStrictEqual(yield* Stream.runCollect(Stream.map(reader.messagesToEnd, (it) => it.value)), numbers(3))
      }))

    test("a reader keeps its queued messages when their ledger is trimmed", () =>
      Effect.gen(function*() {
        const { closeLedger, topic, trimAll } = yield* keptTable(numbers(3))
        const reader = yield* Reader.make({ topic, start: "earliest" })
        yield* Effect.all([untilSent(reader, 3), closeLedger(reader), trimAll, reader.lastMessageIds])
        assert.deepStrictEqual(yield* Effect.timeout(readN(reader, 3), "10 seconds"), numbers(3))
      }))

    for (const readCompacted of [false, true]) {
      test(`a reader keeps them when a new message follows, with readCompacted ${readCompacted}`, () =>
        Effect.gen(function*() {
          const { closeLedger, put, topic, trimAll } = yield* keptTable(numbers(3))
          const reader = yield* Reader.make({ topic, start: "earliest", readCompacted })
          yield* Effect.all([untilSent(reader, 3), closeLedger(reader), trimAll, put(["new"])])
          const sent = ({ subscriptions }: Awaited<ReturnType<Admin["stats"]>>) =>
            subscriptions[reader.subscription]?.consumers[0]?.msgOutCounter !== 0
          yield* Effect.all([
            eventually("the new message", () => getAdmin().stats(topic.name), sent),
            reader.lastMessageIds
          ])
          assert.deepStrictEqual(yield* Effect.timeout(readN(reader, 4), "10 seconds"), [...numbers(3), "new"])
        }))
    }

    test("a lagging reader with readCompacted doesn't resubscribe at a new ledger", () =>
      Effect.gen(function*() {
        const { closeLedger, put, topic } = yield* keptTable(["old"])
        const reader = yield* Reader.make({ topic, start: "earliest", readCompacted: true, receiverQueueSize: 1 })
        yield* Effect.all([untilFull(reader), closeLedger(reader), put(["new"])])
        assert.deepStrictEqual(yield* readN(reader, 2), ["old", "new"])
        const { subscriptions } = yield* Effect.promise(() => getAdmin().stats(topic.name))
        assert.strictEqual(subscriptions[reader.subscription].consumers[0].msgOutCounter, 1)
      }))

    for (const newer of [[], ["new"]]) {
      const how = newer.length === 0 ? "by a refresh" : "when a new message follows"

      test(`a table view that lags while its topic is compacted and wholly trimmed gets every key ${how}`, () =>
        Effect.gen(function*() {
          const { closeLedger, compact, put, topic, trimAll } = yield* keptTable(["a"])
          const { gate, view } = yield* gatedView(topic, 2)
          yield* Effect.all([gate.close, put(numbers(30)), closeLedger(view), compact, trimAll, gate.open])
          const expected = asEntries(["a", ...numbers(30), ...newer])
          if (newer.length === 0) yield* view.refresh
          else yield* Effect.andThen(put(newer), viewBecomes(view, expected))
          assert.deepStrictEqual(Object.fromEntries(yield* view.entries), expected)
        }))

      for (const count of [1, 5]) {
        test(`a table view keeps ${count} undecoded messages of a trimmed ledger ${how}`, () =>
          Effect.gen(function*() {
            const { closeLedger, put, topic, trimAll } = yield* keptTable(["a"])
            const { gate, reached, view } = yield* gatedView(topic)
            const areSent = ({ subscriptions }: Awaited<ReturnType<Admin["stats"]>>) =>
              Object.values(subscriptions).some(({ consumers }) => consumers[0]?.msgOutCounter === count)
            yield* Effect.all([gate.close, put(numbers(count)), reached.await])
            yield* eventually("a queue", () => getAdmin().stats(topic.name), areSent)
            yield* Effect.all([closeLedger(view), trimAll, put(newer)])
            const refreshing = yield* Effect.forkChild(newer.length === 0 ? view.refresh : Effect.void)
            // These round trips share the view's connection, so the view has then had its answer.
            yield* Effect.scoped(Effect.flatMap(Reader.make({ topic, start: "latest" }), (it) => it.lastMessageIds))
            yield* Effect.all([gate.open, Fiber.join(refreshing)])
            const expected = asEntries(["a", ...numbers(count), ...newer])
            if (newer.length > 0) yield* viewBecomes(view, expected)
            assert.deepStrictEqual(Object.fromEntries(yield* view.entries), expected)
          }))
      }

      for (const readCompacted of [false, true]) {
        const lagging = Effect.fnUntraced(function*(options?: Partial<Reader.Options<string | null>>) {
          const { closeLedger, put, topic, trimAll } = yield* keptTable(numbers(10))
          const reader = yield* Reader.make({
            topic,
            start: "earliest",
            receiverQueueSize: 1,
            readCompacted,
            ...options
          })
          yield* Effect.all([untilFull(reader), closeLedger(reader), trimAll, put(newer)])
          return reader
        })
        const when = `with ${newer.length} newer ones and readCompacted ${readCompacted}`

        // Before a newer message, compaction would leave the same gap.
        const isCertain = !readCompacted || newer.length === 0

        if (isCertain) {
          test(`a lagging reader delivers its queue, and fails once for the trimmed messages, ${when}`, () =>
            Effect.gen(function*() {
              yield* needs("3.2.3", "the last id may name a marker, so the reader only warns")
              const reader = yield* lagging()
              const seen: Array<string | null> = []
              const read = Stream.runForEach(reader.messagesToEnd, ({ value }) => Effect.sync(() => seen.push(value)))
              const error = yield* Effect.flip(read)
              assert.deepStrictEqual(
                [seen, error.reason._tag, error.isRetryable],
                [["0"], "MessagesMissedError", false]
              )
              assert.include(error.message, `onMissed: "skip"`)
              assert.deepStrictEqual(yield* readAll(reader), newer)
            }))
        }

        test(`${isCertain ? `with onMissed "skip"` : "in doubt"} a lagging reader only warns of trimmed messages, ${when}`, () =>
          logged((log) =>
            Effect.gen(function*() {
              const reader = yield* lagging(isCertain ? { onMissed: "skip" } : {})
              assert.deepStrictEqual(yield* readN(reader, 1 + newer.length), ["0", ...newer])
              assert.deepStrictEqual(yield* readAll(reader), [])
              assert.include(log.codes(), "reader_missed_messages")
            })
          ))
      }

      test(`a reader that has read a trimmed ledger doesn't warn, with ${newer.length} newer messages`, () =>
        logged((log) =>
          Effect.gen(function*() {
            const { closeLedger, put, topic, trimAll } = yield* keptTable(numbers(3))
            const reader = yield* Reader.make({ topic, start: "earliest" })
            assert.deepStrictEqual(yield* readAll(reader), numbers(3))
            yield* Effect.all([closeLedger(reader), trimAll, put(newer)])
            assert.deepStrictEqual([...yield* readN(reader, newer.length), ...yield* readAll(reader)], newer)
            assert.notInclude(log.codes(), "reader_missed_messages")
          })
        ))
    }

    test("a reader that waits for a topic's first message doesn't warn after an unload", () =>
      logged((log) =>
        Effect.gen(function*() {
          const { closeLedger, put, topic, trimClosed } = yield* keptTable([])
          const reader = yield* Reader.make({ topic, start: "earliest" })
          yield* Effect.all([closeLedger(reader), trimClosed, closeLedger(reader), put(["first"])])
          assert.deepStrictEqual(yield* readN(reader, 1), ["first"])
          assert.notInclude(log.codes(), "reader_missed_messages")
        })
      ))

    for (const way of ["readNext", "messagesToEnd"]) {
      test(`${way} gives the whole queue after an outage in which the topic was trimmed, and then fails once`, (broker) =>
        Effect.gen(function*() {
          yield* needs("3.2.3", "the last id may name a marker, so the reader only warns")
          const { put, topic, trim } = yield* tableOn(getAdmin)([])
          yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
          yield* put(numbers(300))
          const { pointTo, use } = yield* behindAddress(broker.serviceUrl)
          const reader = yield* use(Reader.make({ topic, start: "earliest", receiverQueueSize: 100 }))
          const { subscriptions } = yield* eventually(
            "a full queue",
            () => getAdmin().stats(topic.name),
            ({ subscriptions }) => subscriptions[reader.subscription].consumers[0].msgOutCounter > 50
          )
          const seen = yield* Effect.andThen(reader.lastMessageIds, readN(reader, 12))
          const release = Effect.promise(() => getAdmin().deleteSubscription(topic.name, "keeper"))
          yield* across(reader, Effect.all([pointTo(undefined), release, trim, pointTo(broker.serviceUrl)]))
          const messages = way === "readNext" ? Stream.fromEffectRepeat(reader.readNext) : reader.messagesToEnd
          const error = yield* Effect.flip(
            Stream.runForEach(messages, ({ value }) => Effect.sync(() => seen.push(value)))
          )
          assert.strictEqual(error.reason._tag, "MessagesMissedError")
          assert.isAtLeast(seen.length, subscriptions[reader.subscription].consumers[0].msgOutCounter)
          assert.deepStrictEqual(seen, numbers(seen.length))
          assert.deepStrictEqual(yield* Effect.andThen(put(["new"]), readAll(reader)), ["new"])
        }))
    }

    test("a lagging reader of the compacted topic gets every key when a new message follows the trim", () =>
      logged((log) =>
        Effect.gen(function*() {
          const { closeLedger, compact, put, topic, trimAll } = yield* keptTable(numbers(10))
          const reader = yield* Reader.make({ topic, start: "earliest", readCompacted: true, receiverQueueSize: 1 })
          yield* Effect.all([untilFull(reader), closeLedger(reader), compact, trimAll, readN(reader, 1)])
          yield* Effect.andThen(untilRefilled(reader), put(["new"]))
          assert.deepStrictEqual(yield* readN(reader, 1), ["1"])
          assert.deepStrictEqual(yield* readAll(reader), [...numbers(8, 2), "new"])
          assert.notInclude(log.codes(), "reader_missed_messages")
        })
      ))

    for (const readCompacted of [false, true]) {
      test(`a reader gets the stored messages that are skipped up to a ledger's end, with readCompacted ${readCompacted}`, () =>
        Effect.gen(function*() {
          const { closeLedger, put, topic } = yield* keptTable(numbers(10))
          const reader = yield* Reader.make({ topic, start: "earliest", readCompacted, receiverQueueSize: 1 })
          yield* Effect.all([untilFull(reader), closeLedger(reader)])
          yield* Effect.promise(() =>
            getAdmin().run((api) => api.subscriptions.skipAll(topic.name, reader.subscription))
          )
          yield* put(["new"])
          assert.deepStrictEqual(yield* readN(reader, 2), numbers(2))
          assert.deepStrictEqual(yield* readAll(reader), [...numbers(8, 2), "new"])
        }))
    }

    test("a reader that has passed a ledger's end still notices a skip inside the next ledger", () =>
      Effect.gen(function*() {
        const { closeLedger, put, topic } = yield* keptTable(["old"])
        const reader = yield* Reader.make({ topic, start: "earliest", receiverQueueSize: 1 })
        const acknowledged = () => getAdmin().backlog(topic.name, reader.subscription)
        yield* Effect.all([
          closeLedger(reader),
          readN(reader, 1),
          eventually("acknowledged", acknowledged, (n) => n === 0)
        ])
        yield* Effect.all([put(["first"]), readN(reader, 1), put(numbers(10))])
        const sent = ({ subscriptions }: Awaited<ReturnType<Admin["stats"]>>) =>
          subscriptions[reader.subscription]?.consumers[0]?.availablePermits === 0
        yield* eventually("a full queue", () => getAdmin().stats(topic.name), sent)
        yield* Effect.promise(() => getAdmin().run((api) => api.subscriptions.skip(topic.name, reader.subscription, 5)))
        assert.deepStrictEqual(yield* readN(reader, 2), numbers(2))
      }))
  })

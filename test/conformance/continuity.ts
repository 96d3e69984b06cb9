/**
 * Sessions on topics that change behind their back: a subscription is reset, a reader's cursor is moved, another cluster
 * answers at the same address. Also readers that resume among interleaved chunks.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Layer, Result, Scope, Stream } from "effect"
import { isDeepStrictEqual } from "node:util"
import { open as openConsumer } from "../../src/Consumer/open.ts"
import type { EndWatch } from "../../src/Consumer/session/end/endWatch.ts"
import { Codec, Consumer, MessageId, Producer, PulsarClient, Reader, TableView, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import type { Admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { scopedProxy, transportThrough } from "../support/proxy.ts"
import { logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { allAcked, idOf, needs, rawProducer, receiveN, testOn, textTopic, topicName } from "./support.ts"

export const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => String(from + i))
export const values = <A>(messages: ReadonlyArray<{ readonly value: A }>) => messages.map(({ value }) => value)

export const readAll = <A>(reader: Reader.Reader<A>) =>
  Stream.runCollect(reader.messagesToEnd).pipe(Effect.map(values), Effect.timeout("20 seconds"))

export const readN = <A>(reader: Reader.Reader<A>, count: number) =>
  Effect.forEach(numbers(count), () => reader.readNext).pipe(Effect.map(values), Effect.timeout("20 seconds"))

export const viewBecomes = <A>(view: TableView.TableView<A>, expected: Record<string, A>) =>
  eventually(
    "the view",
    () => Effect.runPromise(Effect.map(view.entries, (entries) => [...entries].sort())),
    (entries) => JSON.stringify(entries) === JSON.stringify(Object.entries(expected).sort())
  )

/** A client whose connections all pass one address, as behind a DNS name. `pointTo` cuts them; undefined refuses new ones. */
export const behindAddress = Effect.fnUntraced(
  function*(serviceUrl: string, options?: Pick<PulsarClient.Options, "backoff">) {
    const proxy = yield* scopedProxy(serviceUrl)
    const pointTo = (url: string | undefined) =>
      Effect.promise(() => {
        if (url !== undefined) proxy.moveTo(url)
        return proxy.set(url === undefined ? "hanging up" : "open")
      })
    const client = yield* Layer.build(
      Layer.fresh(Layer.provide(PulsarClient.layer({ serviceUrl, ...options }), transportThrough(proxy)))
    )
    return { pointTo, use: Effect.provideContext(client) }
  }
)

/** Runs an action that takes the session off its broker, and waits until it is back. */
export const across = <E, R>(
  { connection }: Pick<Reader.Reader<unknown>, "connection">,
  action: Effect.Effect<unknown, E, R>
) =>
  Effect.gen(function*() {
    const before = yield* connection.state
    yield* action
    yield* eventually(
      "connected again",
      () => Effect.runPromise(connection.state),
      (state) => state._tag === "Connected" && state !== before
    )
  })

/** The values that come until a new last message does. */
const receiveRest = Effect.fnUntraced(function*(consumer: Consumer.Consumer<string>, topic: Topic.Topic<string>) {
  yield* (yield* Producer.make({ topic })).send("end")
  const rest: Array<string> = []
  while (true) {
    const [{ value }] = yield* receiveN(consumer, 1)
    if (value === "end") return rest
    rest.push(value)
  }
})

const viewOfTwoKeys = Effect.fnUntraced(function*(broker: Broker) {
  const topic = textTopic()
  const put = (...keys: Array<string>) =>
    Effect.scoped(Effect.flatMap(Producer.make({ topic }), (it) => it.sendAll(keys, (key) => ({ key }))))
  const { pointTo, use } = yield* behindAddress(broker.serviceUrl)
  const log = logs()
  yield* put("a", "b")
  return { log, pointTo, put, topic, view: yield* log.within(use(TableView.make({ topic }))) }
})

export const continuity = (name: string, getBroker: () => Broker, getAdmin: () => Admin) =>
  describe(name, () => {
    const test = testOn(getBroker)
    const reset = (topic: string, to: "earliest" | MessageId.MessageId = "earliest") =>
      Effect.promise(() => getAdmin().run((api) => api.subscriptions.reset(topic, "s", to)))

    test("a latest subscription that is deleted during an outage replays its topic with a warning", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = textTopic()
        const warnings = () => log.codes().filter((code) => code === "subscription_replayed").length
        yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
        yield* (yield* Producer.make({ topic })).send("old")
        const { pointTo, use } = yield* behindAddress(broker.serviceUrl)
        const consumer = yield* use(Consumer.make({ topic, subscription: "s", initialPosition: "latest" }))
        const outage = (meanwhile: Effect.Effect<unknown, unknown>) =>
          across(consumer, Effect.all([pointTo(undefined), meanwhile, pointTo(broker.serviceUrl)]))
        yield* outage(Effect.void)
        assert.strictEqual(warnings(), 0)
        yield* outage(
          Effect.promise(() => getAdmin().run((api) => api.subscriptions.delete(topic.name, "s", { force: true })))
        )
        assert.deepStrictEqual(yield* receiveRest(consumer, topic), ["old"])
        assert.strictEqual(warnings(), 1)
      })))

    // ---- a terminated topic --------------------------------------------------------------------------------------

    test("a topic that was terminated while idle after an unload is read whole, though it names no last message", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = textTopic()
        yield* Effect.scoped(Consumer.make({ topic, subscription: "s" }))
        yield* Effect.scoped(
          Effect.flatMap(Producer.make({ topic }), (it) => it.sendAll(["a", "b"], (key) => ({ key })))
        )
        for (const step of [broker.unload, broker.terminate]) yield* Effect.promise(() => step(topic.name))
        const older = yield* Reader.make({ topic, start: "earliest" })
        yield* across(older, Effect.promise(() => broker.unload(topic.name)))
        for (const reader of [older, yield* Reader.make({ topic, start: "earliest" })]) {
          assert.isTrue(yield* reader.hasNext)
          assert.deepStrictEqual(yield* readAll(reader), ["a", "b"])
          assert.isFalse(yield* reader.hasNext)
        }
        assert.strictEqual(yield* (yield* TableView.make({ topic })).size, 2)
        assert.deepStrictEqual(yield* readAll(yield* Reader.make({ topic, start: "latest", inclusive: true })), ["b"])
        const atEnd = yield* Reader.make({ topic, start: "latest" })
        yield* across(atEnd, Effect.promise(() => broker.unload(topic.name)))
        assert.deepStrictEqual(yield* readAll(atEnd), [])
        assert.notInclude(log.codes(), "topic_replaced")
      })))

    test("such a topic is also read whole if it has several ledgers", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.scoped(Consumer.make({ topic, subscription: "s" }))
        for (const values of [numbers(7), numbers(1, 7), numbers(4, 8)]) {
          yield* Effect.scoped(Effect.flatMap(Producer.make({ topic, batching: false }), (it) => it.sendAll(values)))
          yield* Effect.promise(() => broker.unload(topic.name))
        }
        for (const step of [broker.terminate, broker.unload]) yield* Effect.promise(() => step(topic.name))
        assert.deepStrictEqual(yield* readAll(yield* Reader.make({ topic, start: "earliest" })), numbers(12))
      }))

    test("a non-durable consumer warns of a nack that comes after the topic's end", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        yield* needs("3.0", "asking a reloaded terminated topic for its last id closes the connection")
        const topic = textTopic()
        yield* Effect.scoped(Consumer.make({ topic, subscription: "s" }))
        const consumer = yield* Consumer.make({ topic, subscription: "own", durable: false })
        yield* Effect.scoped(Effect.flatMap(Producer.make({ topic }), (it) => it.send("a")))
        const held = yield* consumer.receive
        yield* Effect.promise(() => broker.terminate(topic.name))
        yield* across(consumer, Effect.promise(() => broker.unload(topic.name)))
        yield* Stream.runDrain(consumer.messages)
        yield* consumer.nack(held)
        assert.include(log.codes(), "redelivery_failed")
      })))

    for (const [what, type] of [["a nack", "exclusive"], ["everything", "shared"]] as const) {
      test(`a non-durable consumer doesn't end before it has redelivered ${what} from a topic that has ended`, (broker) =>
        Effect.gen(function*() {
          yield* needs("3.0", "asking a reloaded terminated topic for its last id closes the connection")
          const [first, second] = [textTopic(), textTopic()]
          yield* Effect.scoped(Consumer.make({ topic: first, subscription: "s" }))
          const { consumer, sessions } = yield* openConsumer<string>({
            topic: [first, second],
            subscription: "own",
            type,
            durable: false,
            nackDelay: "2 seconds"
          })
          yield* Effect.scoped(Effect.flatMap(Producer.make({ topic: first }), (it) => it.send("a")))
          const held = yield* consumer.receive
          for (const step of [broker.terminate, broker.unload]) yield* Effect.promise(() => step(first.name))
          const rest = yield* Effect.forkScoped(Stream.runCollect(Stream.tap(consumer.messages, consumer.ack)))
          yield* eventually("the first topic's end", async () => sessions.some(({ end }) => end.isReached), Boolean)
          yield* what === "a nack" ? consumer.nack(held) : consumer.redeliverUnacknowledged
          yield* Effect.promise(() => broker.terminate(second.name))
          assert.deepStrictEqual(values(yield* Fiber.join(rest)), ["a"])
        }))
    }

    // A real broker does this at about one termination in 100 that meets a write.
    test("a Stream gets the message that a topic stores after the announcement of its end", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const { reader, sessions: [session] } = yield* Reader.makeWithInternals({
          topic,
          start: "earliest",
          receiverQueueSize: 1
        })
        yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbers(5))
        const end = session.end as EndWatch
        end.onAnnounced()
        yield* Effect.promise(() => broker.terminate(topic.name))
        assert.deepStrictEqual(values(yield* Stream.runCollect(reader.messages)), numbers(5))
      }))

    test("an announced end doesn't hold for the other cluster that the address leads to a moment later", () =>
      Effect.gen(function*() {
        const { pointTo, use } = yield* behindAddress((yield* TestBroker.make()).serviceUrl)
        const { reader, sessions: [session] } = yield* use(
          Reader.makeWithInternals({ topic: textTopic(), start: "earliest" })
        )
        const confirmed = (session.end as EndWatch)["confirm"]()
        yield* Effect.all([confirmed, across(reader, pointTo(getBroker().serviceUrl))], { concurrency: 2 })
        assert.isFalse(session.end.isReached)
      }))

    // ---- a reset -------------------------------------------------------------------------------------------------

    /** A consumer that has acknowledged 89 of 100 batched messages. */
    const insideBatch = Effect.fnUntraced(function*(batches: number) {
      const topic = textTopic()
      const address = yield* behindAddress(getBroker().serviceUrl)
      const consumer = yield* address.use(Consumer.make({ topic, subscription: "s", ackReceipt: true }))
      const producer = yield* Producer.make({ topic })
      for (let i = 0; i < batches; i++) yield* producer.sendAll(numbers(100 / batches, i * 100 / batches))
      yield* consumer.ackAll(yield* receiveN(consumer, 89))
      return { address, consumer, topic }
    })

    for (const batches of [1, 2]) {
      test(`a subscription reset inside the last of ${batches} batches redelivers all messages`, () =>
        Effect.gen(function*() {
          const { consumer, topic } = yield* insideBatch(batches)
          yield* across(consumer, reset(topic.name))
          assert.deepStrictEqual(yield* receiveRest(consumer, topic), numbers(100))
        }))
    }

    test("a subscription reset during an outage redelivers all messages", (broker) =>
      Effect.gen(function*() {
        const { address, consumer, topic } = yield* insideBatch(2)
        yield* address.pointTo(undefined)
        yield* eventually("clients", () => broker.clients(topic.name), ({ consumers }) => consumers === 0)
        yield* across(consumer, Effect.andThen(reset(topic.name), address.pointTo(broker.serviceUrl)))
        assert.deepStrictEqual(yield* receiveRest(consumer, topic), numbers(100))
      }))

    for (const how of ["is finished before the consumer is back", "loses its connection too"] as const) {
      test(`a subscription reset redelivers the whole of a batch that ${how}`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const { pointTo, use } = yield* behindAddress(broker.serviceUrl, { backoff: { initial: 1000, max: 1000 } })
          const consumer = yield* use(Consumer.make({ topic, subscription: "s" }))
          yield* (yield* Producer.make({ topic })).sendAll(numbers(10))
          const messages = yield* receiveN(consumer, 10)
          yield* consumer.ackAll(messages.slice(0, 7))
          const meanwhile = how === "loses its connection too"
            ? pointTo(broker.serviceUrl)
            : consumer.ackAll(messages.slice(7))
          const isAway = Stream.filter(consumer.connection.changes, ({ _tag }) => _tag === "Reconnecting")
          const whenAway = yield* Effect.forkChild(Effect.andThen(Stream.runHead(isAway), meanwhile), {
            startImmediately: true
          })
          yield* across(consumer, Effect.andThen(reset(topic.name), Fiber.join(whenAway)))
          assert.deepStrictEqual(yield* receiveRest(consumer, topic), numbers(10))
        }))
    }

    test("a lost connection inside a batch redelivers only the unacknowledged messages", (broker) =>
      Effect.gen(function*() {
        const { address, consumer, topic } = yield* insideBatch(2)
        yield* across(consumer, address.pointTo(broker.serviceUrl))
        assert.deepStrictEqual(yield* receiveRest(consumer, topic), numbers(11, 89))
      }))

    for (const how of ["at once", "after the reconnect", "by its id"] as const) {
      for (const acknowledged of [0, 89]) {
        test(`ackCumulative of a message from before a reset covers no others: ${how}, ${acknowledged} acknowledged`, () =>
          Effect.gen(function*() {
            const topic = textTopic()
            const consumer = yield* Consumer.make({ topic, subscription: "s", ackReceipt: true })
            yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbers(100))
            const messages = yield* receiveN(consumer, 90)
            if (acknowledged > 0) yield* consumer.ackCumulative(messages[acknowledged - 1])
            const ack = consumer.ackCumulative(how === "by its id" ? messages[89].messageId : messages[89])
            yield* across(consumer, Effect.andThen(reset(topic.name), how === "at once" ? ack : Effect.void))
            if (how !== "at once") yield* ack
            assert.deepStrictEqual(yield* receiveRest(consumer, topic), numbers(100))
          }))
      }
    }

    test("ackCumulative works on the messages that a reset has redelivered", (broker) =>
      Effect.gen(function*() {
        const { consumer, topic } = yield* insideBatch(2)
        yield* across(consumer, reset(topic.name))
        yield* consumer.ackCumulative((yield* receiveN(consumer, 100))[99].messageId)
        yield* allAcked(broker, topic.name)
      }))

    test("a reset also redelivers the messages that the consumer had skipped with a seek", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const receipts = yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbers(10))
        yield* consumer.seek(idOf(receipts[6]))
        assert.deepStrictEqual(values(yield* receiveN(consumer, 3)), numbers(3, 7))
        yield* across(consumer, reset(topic.name))
        assert.deepStrictEqual(yield* receiveRest(consumer, topic), numbers(10))
      }))

    // ---- another cluster -----------------------------------------------------------------------------------------

    /** The broker under test has five messages. The address leads to a cluster with higher ledger ids and these messages. */
    const twoClusters = Effect.fnUntraced(function*(old = ["old"]) {
      const topic = textTopic()
      const producer = yield* Producer.make({ topic, batching: false })
      const send = (values: ReadonlyArray<string>) => producer.sendAll(values, (key) => ({ key }))
      yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "s", "earliest"))
      const { ledgerId } = idOf((yield* send(numbers(5)))[0])
      const first = yield* TestBroker.make()
      first.createTopic(topic.name)
      for (let i = 0n; i < ledgerId + 1000n; i++) first.unload(topic.name)
      for (const key of old) first.publishRaw(topic.name, { partitionKey: key }, key)
      const { pointTo, use } = yield* behindAddress(first.serviceUrl)
      return { topic, send, use, moveAddress: pointTo(getBroker().serviceUrl) }
    })

    test("when the service URL leads to another cluster, an old message's ackCumulative is refused, and nothing is lost", () =>
      Effect.gen(function*() {
        const { moveAddress, send, topic, use } = yield* twoClusters()
        const consumer = yield* use(Consumer.make({ topic, subscription: "s", initialPosition: "earliest" }))
        const old = yield* consumer.receive
        yield* across(consumer, moveAddress)
        const refused = yield* Effect.flip(consumer.ackCumulative(old))
        assert.strictEqual(refused.reason._tag, "NotAllowedError")
        yield* send(numbers(3, 5))
        assert.deepStrictEqual(yield* receiveRest(consumer, topic), numbers(8))
      }))

    test("when the service URL leads to another cluster, a reader continues, and a table view equals a new one", () =>
      Effect.gen(function*() {
        const { moveAddress, send, topic, use } = yield* twoClusters()
        const reader = yield* use(Reader.make({ topic, start: "earliest" }))
        const view = yield* use(TableView.make({ topic }))
        assert.deepStrictEqual(yield* readAll(reader), ["old"])
        yield* across(reader, moveAddress)
        yield* send(numbers(3, 5))
        assert.deepStrictEqual(yield* readAll(reader), numbers(8))
        yield* viewBecomes(view, Object.fromEntries(numbers(8).map((key) => [key, key])))
      }))

    test("when the service URL leads to another cluster, a reader and a table view that began on an empty topic continue", () =>
      Effect.gen(function*() {
        const { moveAddress, topic, use } = yield* twoClusters([])
        const reader = yield* use(Reader.make({ topic, start: "earliest" }))
        const view = yield* use(TableView.make({ topic }))
        yield* across(reader, moveAddress)
        assert.deepStrictEqual(yield* readAll(reader), numbers(5))
        yield* viewBecomes(view, Object.fromEntries(numbers(5).map((key) => [key, key])))
      }))

    test("when the service URL leads to a cluster that lacks the subscription, it begins at the earliest message", () =>
      Effect.gen(function*() {
        const { moveAddress, topic, use } = yield* twoClusters()
        const consumer = yield* use(Consumer.make({ topic, subscription: "missing", initialPosition: "latest" }))
        yield* across(consumer, moveAddress)
        assert.deepStrictEqual(values(yield* receiveN(consumer, 5)), numbers(5))
      }))

    for (const entryId of [5n, 0n]) {
      test(`a reader that starts at entry ${entryId} of another cluster's ledger warns, and reads the whole topic`, () =>
        Effect.gen(function*() {
          const { send, topic } = yield* twoClusters()
          const log = logs()
          const start = new MessageId.MessageId(2n ** 40n, entryId)
          const reader = yield* log.within(Reader.make({ topic, start, inclusive: true }))
          yield* send(["5"])
          assert.deepStrictEqual(yield* readN(reader, 6), numbers(6))
          assert.match(log.lines.join("\n"), /the broker lacks messages that this topic had/)
        }))
    }

    test("when the service URL leads to a cluster with higher ids, no message is missed, and a table view keeps its keys", (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0", "a subscribe doesn't show that its position is gone")
        const topic = textTopic()
        const first = yield* TestBroker.make()
        first.publishRaw(topic.name, { partitionKey: "old" }, "old")
        yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "s", "earliest"))
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* (yield* Producer.make({ topic })).sendAll(numbers(3), (key) => ({ key }))
        const { pointTo, use } = yield* behindAddress(first.serviceUrl)
        const consumer = yield* use(Consumer.make({ topic, subscription: "s", initialPosition: "earliest" }))
        const reader = yield* use(Reader.make({ topic, start: "earliest" }))
        const view = yield* use(TableView.make({ topic }))
        const old = yield* consumer.receive
        assert.deepStrictEqual(yield* readAll(reader), ["old"])
        yield* across(consumer, pointTo(broker.serviceUrl))
        yield* consumer.ackCumulative(old)
        assert.deepStrictEqual(yield* readAll(reader), numbers(3))
        yield* viewBecomes(view, { 0: "0", 1: "1", 2: "2", old: "old" })
        yield* across(consumer, pointTo(broker.serviceUrl))
        assert.deepStrictEqual(yield* receiveRest(consumer, topic), numbers(3))
      }))

    for (const isAway of [false, true]) {
      test(`a table view drops its keys when it finds its topic deleted${isAway ? " after an outage" : ""}`, (broker) =>
        Effect.gen(function*() {
          const { log, pointTo, put, topic, view } = yield* viewOfTwoKeys(broker)
          if (isAway) yield* pointTo(undefined)
          yield* Effect.promise(() => getAdmin().deleteTopic(topic.name, true))
          if (isAway) yield* pointTo(broker.serviceUrl)
          yield* viewBecomes(view, {})
          yield* Effect.andThen(put("b", "c"), view.refresh)
          assert.deepStrictEqual(Object.fromEntries(yield* view.entries), { b: "b", c: "c" })
          assert.match(log.lines.join("\n"), /the table view has lost 2 of its keys/)
        }))
    }

    test("a table view keeps its keys and warns when its topic is created again during an outage", (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0", "a subscribe doesn't show that its position is gone")
        const { log, pointTo, put, topic, view } = yield* viewOfTwoKeys(broker)
        yield* pointTo(undefined)
        yield* Effect.promise(() => getAdmin().deleteTopic(topic.name, true))
        yield* put("b", "c")
        yield* Effect.andThen(pointTo(broker.serviceUrl), view.refresh)
        assert.deepStrictEqual(Object.fromEntries(yield* view.entries), { a: "a", b: "b", c: "c" })
        assert.match(log.lines.join("\n"), /the table view keeps 1 of its keys/)
      }))

    // ---- a reader's cursor is moved ------------------------------------------------------------------------------

    for (const skipped of ["all", "some"] as const) {
      test(`a reader still gets every message when the broker skips ${skipped} of its backlog`, () =>
        Effect.gen(function*() {
          const topic = textTopic()
          const producer = yield* Producer.make({ topic, batching: false })
          yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
          yield* producer.sendAll(numbers(300))
          const reader = yield* Reader.make({ topic, start: "earliest", receiverQueueSize: 20 })
          const first = yield* readN(reader, 5)
          yield* Effect.promise(() =>
            getAdmin().run(({ subscriptions }) =>
              skipped === "all"
                ? subscriptions.skipAll(topic.name, reader.subscription)
                : subscriptions.skip(topic.name, reader.subscription, 150)
            )
          )
          assert.deepStrictEqual([...first, ...yield* readAll(reader)], numbers(300))
        }))
    }

    test("a reader that an operator rewinds repeats nothing, and warns of no loss", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic, batching: false })
        yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
        yield* producer.sendAll(numbers(3))
        const log = logs()
        const reader = yield* log.within(Reader.make({ topic, start: "earliest" }))
        assert.deepStrictEqual(yield* readN(reader, 3), numbers(3))
        const reset = () =>
          getAdmin().run((api) => api.subscriptions.reset(topic.name, reader.subscription, "earliest"))
        yield* across(reader, Effect.promise(reset))
        yield* producer.sendAll(numbers(3, 3))
        assert.deepStrictEqual(yield* readAll(reader), numbers(3, 3))
        assert.notMatch(log.lines.join("\n"), /raise the retention/)
      }))

    test("a reader resubscribes for the skipped messages each time that the broker skips its backlog", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
        yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbers(150))
        const reader = yield* Reader.make({ topic, start: "earliest", receiverQueueSize: 10 })
        for (let from = 0; from < 150; from += 50) {
          assert.deepStrictEqual(yield* readN(reader, 20), numbers(20, from))
          const { subscriptions } = yield* Effect.promise(() => getAdmin().stats(topic.name))
          const name = Object.keys(subscriptions).find((it) => subscriptions[it].consumers.length > 0)!
          yield* Effect.promise(() => getAdmin().run((api) => api.subscriptions.skipAll(topic.name, name)))
          assert.isTrue(yield* reader.hasNext)
          assert.deepStrictEqual(yield* readN(reader, 30), numbers(30, from + 20))
        }
        assert.isFalse(yield* reader.hasNext)
      }))

    // ---- following a table view -----------------------------------------------------------------------------------

    test("a table view's changes begin with a snapshot, and refresh waits for stored messages", (broker) =>
      Effect.gen(function*() {
        const topic = Topic.make(topicName(), { codec: Codec.nullable(Codec.string) })
        const producer = yield* Producer.make({ topic })
        yield* producer.send("1", { key: "a" })
        const { pointTo, use } = yield* behindAddress(broker.serviceUrl)
        const scope = yield* Scope.fork(yield* Effect.scope)
        const view = yield* Scope.provide(use(TableView.make({ topic })), scope)
        const pull = yield* Stream.toPull(Stream.rechunk(view.changes, 1))
        assert.deepStrictEqual(yield* pull, [{ _tag: "Snapshot", entries: new Map([["a", "1"]]) }])

        yield* pointTo(undefined)
        yield* producer.sendAll([null, null, "2"], (_, i) => ({ key: ["unknown", "a", "b"][i] }))
        yield* pointTo(broker.serviceUrl)
        yield* view.refresh
        assert.deepStrictEqual([...yield* view.entries], [["b", "2"]])
        assert.deepStrictEqual(yield* pull, [{ _tag: "Delete", key: "a" }])
        assert.deepStrictEqual(yield* pull, [{ _tag: "Set", key: "b", value: "2" }])

        for (const value of numbers(20)) {
          yield* Effect.andThen(producer.send(value, { key: "b" }), view.refresh)
          assert.strictEqual(yield* view.get("b"), value)
        }
        yield* Scope.close(scope, Exit.void)
        for (const call of [view.refresh, Stream.runDrain(view.changes)]) {
          assert.strictEqual((yield* Effect.flip(call)).reason._tag, "AlreadyClosedError")
        }
      }))

    test("ten changes Streams that start during writes match the table view, and refresh is never stale", () =>
      Effect.gen(function*() {
        const topic = Topic.make(topicName(), { codec: Codec.nullable(Codec.string) })
        yield* Effect.promise(() => getAdmin().createPartitionedTopic(topic.name, 2))
        const producer = yield* Producer.make({ topic })
        const view = yield* TableView.make({ topic })
        let written = 0
        const write = Effect.suspend(() =>
          producer.send(++written % 5 === 0 ? null : String(written), { key: `other-${written % 23}` })
        )
        const writer = yield* Effect.forkScoped(Effect.forever(Effect.andThen(write, Effect.sleep(2))))
        const caches: Array<Map<string, string>> = []
        for (const value of numbers(200)) {
          if (Number(value) % 20 === 10) {
            const cache = new Map<string, string>()
            caches.push(cache)
            yield* Effect.forkScoped(Stream.runForEach(view.changes, (change) =>
              Effect.sync(() => {
                if (change._tag === "Snapshot") change.entries.forEach((value, key) => cache.set(key, value))
                else if (change._tag === "Set") cache.set(change.key, change.value)
                else cache.delete(change.key)
              })))
          }
          const key = `own-${Number(value) % 7}`
          yield* Effect.andThen(producer.send(value, { key }), view.refresh)
          assert.strictEqual(yield* view.get(key), value)
        }
        yield* Fiber.interrupt(writer)
        yield* Effect.andThen(producer.flush, view.refresh)
        const all = Array.from({ length: 10 }).fill(yield* view.entries)
        yield* eventually("the caches", () => Promise.resolve(caches), (caches) => isDeepStrictEqual(caches, all))
      }))

    // ---- resuming among chunks -----------------------------------------------------------------------------------

    test("a reader that resumes at any message gives the rest, also among interleaved chunks", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => getAdmin().createSubscription(topic.name, "keeper", "earliest"))
        const [k, l, m] = [["K", "k"], ["L", "l", "l", "l", "l"], ["M", "m", "m"]]
        const before = yield* rawProducer(broker, topic.name)
        yield* before.chunk("k", 0, k)
        yield* before.chunk("l", 0, l)
        yield* before.chunk("k", 1, k)
        yield* Effect.promise(() => broker.unload(topic.name))
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(numbers(200))
        const raw = yield* rawProducer(broker, topic.name)
        yield* raw.chunk("l", 1, l)
        yield* raw.chunk("m", 0, m)
        yield* raw.plain("a")
        yield* raw.plain("b")
        yield* raw.chunk("l", 2, l)
        yield* raw.chunk("m", 1, m)
        yield* raw.chunk("l", 3, l)
        yield* raw.chunk("l", 4, l)
        yield* raw.plain("c")
        yield* raw.chunk("m", 2, m)
        yield* raw.plain("d")
        const first = yield* Reader.make({ topic, start: "earliest" })
        const all = yield* Stream.runCollect(first.messagesToEnd)
        assert.deepStrictEqual(values(all), ["Kk", ...numbers(200), "a", "b", "Lllll", "c", "Mmm", "d"])
        for (const at of [0, 1, 200, 201, 202, 203, 204, 205]) {
          const rest = values(all.slice(at + 1))
          const stored = Result.getOrThrow(MessageId.fromBytes(MessageId.toBytes(all[at].messageId)))
          assert.deepStrictEqual(yield* readAll(yield* Reader.make({ topic, start: stored })), rest, `start ${at}`)
          yield* first.seek(all[at].messageId)
          assert.deepStrictEqual(yield* readAll(first), rest, `seek ${at}`)
        }
      }))

    test("a reader warns when the first chunk of a chunked message is not stored", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const producer = yield* Producer.make({ topic })
        const start = idOf(yield* producer.send("a"))
        const raw = yield* rawProducer(broker, topic.name)
        yield* raw.chunk("l", 1, ["L", "l"])
        yield* raw.plain("b")
        const log = logs()
        const reader = yield* log.within(Reader.make({ topic, start }))
        assert.deepStrictEqual(yield* readN(reader, 1), ["b"])
        assert.match(log.lines.join("\n"), /the first chunk of message l was not found/)
      }))
  })

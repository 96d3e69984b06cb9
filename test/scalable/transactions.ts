import { assert, describe } from "@effect/vitest"
import { Effect, Layer, Stream } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Reader, Topic, Transaction } from "../../src/index.ts"
import { receiveN, textTopic } from "../conformance/support.ts"
import { eventually } from "../support/eventually.ts"
import { tap } from "../Transaction/tap.ts"
import { assertWhole, byKey, keyed, scalableName, scalableTopic, type Suite, testsOn } from "./support.ts"

const scalable = Transaction.withTransaction({ scalable: true })

const assertRefused = (effect: Effect.Effect<unknown, Error, PulsarClient.PulsarClient>, text: string) =>
  Effect.map(Effect.flip(effect), ({ message }) => assert.include(message, text))

const valuesOf = (messages: ReadonlyArray<{ readonly value: string }>) => messages.map(({ value }) => value)

const sendEach = (producer: Producer.Producer<string>, values: ReadonlyArray<string>) =>
  Effect.forEach(values, (value) => producer.send(value, byKey(value)), { concurrency: "unbounded" })

export const transactions: Suite = (title, getBroker) =>
  describe(title, () => {
    const { test } = testsOn(getBroker)

    test("a scalable transaction refuses a classic topic, which goes on delivering", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic })
        yield* assertRefused(scalable(producer.send("refused")), "takes only topic:// topics")
        yield* producer.send("plain")
        const message = yield* consumer.receive
        assert.deepStrictEqual([message.value, message.messageId.entryId], ["plain", 0n])
        yield* assertRefused(scalable(consumer.ack(message)), "takes only topic:// topics")
        yield* Transaction.withTransaction(consumer.ack(message))
      }))

    test("a scalable transaction finds its coordinator behind an http:// service URL", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const serviceUrl = broker.isElsewhere ? broker.adminUrl : broker.serviceUrl
        const send = Effect.flatMap(Producer.make({ topic }), (producer) => scalable(producer.send("a")))
        yield* Effect.provide(
          Effect.scoped(send),
          Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer)
        )
        assert.strictEqual((yield* (yield* Reader.make({ topic, start: "earliest" })).readNext).value, "a")
      }))

    test("a classic transaction refuses a scalable topic, which goes on delivering", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
        const producer = yield* Producer.make({ topic })
        yield* assertRefused(Transaction.withTransaction(producer.send("refused")), "with scalable: true")
        yield* producer.send("plain")
        const message = yield* consumer.receive
        assert.deepStrictEqual([message.value, message.messageId.entryId], ["plain", 0n])
        yield* assertRefused(Transaction.withTransaction(consumer.ack(message)), "with scalable: true")
        yield* scalable(consumer.ack(message))
        yield* eventually("backlog", () => broker.scalableBacklog(topic.name, "s"), (count) => count === 0)
      }))

    for (const commits of [true, false]) {
      test(`${commits ? "a commit gives all" : "an abort gives none"} of the sends around a split`, (broker) =>
        Effect.gen(function*() {
          const topic = yield* scalableTopic(broker)
          const consumer = yield* Consumer.make({ topic, subscription: "s" })
          const wire = yield* tap(broker.serviceUrl)
          const sent = keyed(60)
          yield* Effect.gen(function*() {
            const producer = yield* Producer.make({ topic })
            const exit = yield* Effect.gen(function*() {
              yield* sendEach(producer, sent.slice(0, 20))
              const held: Array<() => void> = []
              wire.onEach("SEND", (forward) => held.push(forward))
              const splitMeanwhile = Effect.gen(function*() {
                yield* eventually("sends under way", async () => held.length, (count) => count > 0)
                yield* Effect.promise(() => broker.split(topic.name, 0))
                wire.onEach("SEND")
                for (const forward of held) forward()
              })
              yield* Effect.all([sendEach(producer, sent.slice(20, 40)), splitMeanwhile], { concurrency: 2 })
              if (!commits) return yield* Effect.fail("given up")
            }).pipe(scalable, Effect.match({ onSuccess: () => "committed", onFailure: String }))
            assert.strictEqual(exit, commits ? "committed" : "given up")
            yield* sendEach(producer, sent.slice(40))
          }).pipe(Effect.provideService(PulsarClient.PulsarClient, wire.client))
          const expected = sent.slice(commits ? 0 : 40)
          const received = yield* consumer.messages.pipe(
            Stream.tap((message) => consumer.ack(message)),
            Stream.take(expected.length),
            Stream.runCollect
          )
          assertWhole(valuesOf(received), expected)
          const reader = yield* Reader.make({ topic, start: "earliest" })
          assertWhole(valuesOf(yield* Stream.runCollect(reader.messagesToEnd)), expected)
        }))
    }

    test("runTransactions moves each message once across splits, and writes its dead letter to a classic topic", (broker) =>
      Effect.gen(function*() {
        const [input, output] = [yield* scalableTopic(broker), yield* scalableTopic(broker)]
        const letters = textTopic()
        const dead = yield* Consumer.make({ topic: letters, subscription: "s" })
        const moved = yield* Consumer.make({ topic: output, subscription: "s", type: "shared" })
        const consumer = yield* Consumer.make({
          topic: input,
          subscription: "s",
          type: "shared",
          nackDelay: 10,
          deadLetter: { maxRedeliverCount: 1, topic: letters.name, initialSubscription: false }
        })
        const [source, sink] = [yield* Producer.make({ topic: input }), yield* Producer.make({ topic: output })]
        const splitOnce = yield* Effect.cached(
          Effect.promise(() => Promise.all([input, output].map(({ name }) => broker.split(name, 0))))
        )
        yield* Effect.forkScoped(consumer.runTransactions((messages) =>
          Effect.gen(function*() {
            yield* sendEach(sink, valuesOf(messages))
            yield* splitOnce
            if (valuesOf(messages).includes("bad")) return yield* Effect.fail("bad")
          })
        ))
        const sent = keyed(40)
        yield* sendEach(source, sent.slice(0, 20))
        const first = yield* receiveN(moved, 20)
        yield* source.send("bad")
        yield* sendEach(source, sent.slice(20))
        assert.sameMembers(valuesOf([...first, ...yield* receiveN(moved, 20)]), [...sent])
        assert.strictEqual((yield* dead.receive).value, "bad")
        yield* eventually("backlog", () => broker.scalableBacklog(input.name, "s"), (count) => count === 0)
        assert.isEmpty(yield* moved.receiveBatch())
      }))

    test("runTransactions refuses topics of both kinds, and a transaction refuses a classic retry topic", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const both = yield* Consumer.make({ topic: [topic, textTopic()], subscription: "both", type: "shared" })
        const deadLetter = { maxRedeliverCount: 1, retryTopic: true as const }
        const retrying = yield* Consumer.make({ topic, subscription: "s", type: "shared", deadLetter })
        for (const consumer of [both, retrying]) {
          yield* assertRefused(consumer.runTransactions(() => Effect.void), "either topic:// or persistent://")
        }
        yield* (yield* Producer.make({ topic })).send("later")
        const message = yield* retrying.receive
        yield* assertRefused(scalable(retrying.reconsumeLater(message, 10)), "use nack")
        yield* retrying.reconsumeLater(message, 10)
        assert.strictEqual((yield* retrying.receive).value, "later")
      }))

    test("no transaction takes a message from before a migration", (broker) =>
      Effect.gen(function*() {
        const topic = Topic.make(scalableName(), { codec: Codec.string })
        const classic = Topic.make(topic.name.replace("topic:", "persistent:"), { codec: Codec.string })
        yield* Effect.scoped(
          Effect.flatMap(Producer.make({ topic: classic }), (producer) => sendEach(producer, keyed(2)))
        )
        yield* Effect.promise(() => broker.migrate(classic.name))
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", initialPosition: "earliest" })
        yield* assertRefused(scalable(consumer.ack(yield* consumer.receive)), "before the topic's migration")
        yield* assertRefused(consumer.runTransactions(() => Effect.void), "before the topic's migration")
      }))

    test("transactions go on after the connection to the coordinators is lost", (broker) =>
      Effect.gen(function*() {
        const wire = yield* tap(broker.serviceUrl)
        wire.cutAt("END_TXN_RESPONSE")
        yield* Effect.provideService(
          Effect.replicateEffect(scalable(Effect.void), 2),
          PulsarClient.PulsarClient,
          wire.client
        )
        assert.deepStrictEqual(wire.commands("END_TXN").map(({ endTxn }) => endTxn!.scalable), [true, true, true])
        yield* eventually("watches", async () => wire.commands("WATCH_TC_ASSIGNMENTS").length, (count) => count === 2)
      }))

    test("a nested transaction takes the outer one's kind, and can't ask for the other", () =>
      Effect.gen(function*() {
        yield* scalable(Transaction.withTransaction(Effect.void))
        yield* assertRefused(Transaction.withTransaction(scalable(Effect.void)), "with scalable: true")
        yield* assertRefused(scalable(Transaction.withTransaction(Effect.void, { scalable: false })), "takes only")
      }))
  })

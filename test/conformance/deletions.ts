/** Producers and consumers whose topic or subscription is deleted while they run. */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { Codec, Consumer, Producer, PulsarClient, Topic, Transaction } from "../../src/index.ts"
import type { Admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { tap } from "../Transaction/tap.ts"
import { type Log, logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { across, behindAddress, values } from "./continuity.ts"
import { acksStored, receiveN, testOn, textTopic } from "./support.ts"

const send = (topic: Topic.Topic<string>, ...all: Array<string>) =>
  Effect.scoped(Effect.flatMap(Producer.make({ topic, batching: false }), (it) => it.sendAll(all)))

/** A client whose next reconnect the test can hold up. */
const slowClient = Effect.fnUntraced(function*(broker: Broker, serviceUrl = broker.clientUrl) {
  const wire = yield* tap(broker.serviceUrl, { serviceUrl })
  return { use: Effect.provideService(PulsarClient.PulsarClient, wire.client), wire }
})

/** The codes of the warnings that a subscription has moved, and "info" for each such line at that level. */
const toldOf = (log: Log) => [
  ...log.codes().filter((code) => String(code).startsWith("subscription_")),
  ...log.infos.filter((text) => text.includes("has moved")).map(() => "info")
]

export const deletions = (name: string, getBroker: () => Broker, getAdmin: () => Admin, hasTransactions = false) =>
  describe.concurrent(name, () => {
    const test = testOn(getBroker)
    const unsubscribe = (topic: string) =>
      Effect.promise(() => getAdmin().run((api) => api.subscriptions.delete(topic, "s", { force: true })))

    /** A new topic whose messages the broker keeps when the subscription has acknowledged them. */
    const keptTopic = Effect.promise(async () => {
      const topic = textTopic()
      await getAdmin().createSubscription(topic.name, "keeper", "earliest")
      return topic
    })

    const cases = ["exclusive", "shared", "a partition", "a pattern", "a namespace"] as const
    for (const what of cases) {
      test(`a consumer reads a topic that was made anew from its first message: ${what}`, (broker) =>
        Effect.gen(function*() {
          const namespace = `public/deleted-${crypto.randomUUID()}`
          const whole = Topic.make(`persistent://${namespace}/t`, { codec: Codec.string })
          const topic = what === "a partition" ? { ...whole, name: `${whole.name}-partition-0` } : whole
          yield* Effect.promise(() => getAdmin().createNamespace(namespace))
          if (what === "a partition") yield* Effect.promise(() => broker.createPartitionedTopic(whole.name, 1))
          yield* send(topic, "before the subscription")
          // The test can't hold up a lookup through HTTP, and one in a deleted namespace ends the consumer.
          const serviceUrl = what === "a namespace" ? broker.serviceUrl : broker.clientUrl
          const { use, wire } = yield* slowClient(broker, serviceUrl)
          const options = { subscription: "s", initialPosition: "latest" } as const
          const consumer = yield* use(
            what === "a pattern"
              ? Consumer.make({
                ...options,
                topic: Topic.matching(`persistent://${namespace}/t.*`, { codec: Codec.string })
              })
              : Consumer.make({ ...options, topic: whole, type: what === "shared" ? what : "exclusive" })
          )
          yield* send(topic, "old")
          yield* consumer.ack(yield* consumer.receive)

          // A pattern's consumer drops the deleted topic, and doesn't reconnect.
          const held = what === "a pattern"
            ? undefined
            : wire.hold(serviceUrl.startsWith("http") ? "SUBSCRIBE" : "LOOKUP")
          if (what === "a namespace") {
            yield* Effect.promise(() => getAdmin().deleteNamespace(namespace, true))
            yield* Effect.promise(() => getAdmin().createNamespace(namespace))
          } else yield* Effect.promise(() => broker.deleteTopic(topic.name))
          const release = held && (yield* held)
          yield* send(topic, "a", "b")
          if (release !== undefined) yield* across(consumer, Effect.sync(release))
          yield* send(topic, "c")
          assert.strictEqual((yield* consumer.receive).value, "a")
          assert.deepStrictEqual(values(yield* receiveN(consumer, 2)), ["b", "c"])
        }))
    }

    for (const type of ["exclusive", "shared"] as const) {
      test(`after a forced unsubscribe, a consumer on ${type} begins at the end again, and tells what it misses`, (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* keptTopic
          const consumer = yield* Consumer.make({ topic, subscription: "s", type })
          yield* send(topic, "handled", "unhandled")
          const [handled] = yield* receiveN(consumer, 2)
          yield* consumer.ack(handled)
          yield* across(consumer, Effect.promise(() => broker.unload(topic.name)))
          assert.isEmpty(toldOf(log))
          yield* Effect.repeat(consumer.receive, { until: ({ value }) => value === "unhandled" })

          yield* across(consumer, unsubscribe(topic.name))
          yield* send(topic, "new")
          assert.strictEqual((yield* consumer.receive).value, "new")
          assert.deepStrictEqual(toldOf(log), type === "exclusive" ? ["subscription_skipped"] : ["info"])
        })))
    }

    for (const type of ["shared", "keyShared", "failover", "exclusive"] as const) {
      test(`on ${type}, a peer that handles a consumer's message after an unload causes no warning`, (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* keptTopic
          const { use, wire } = yield* slowClient(broker)
          const consumer = yield* use(Consumer.make({ topic, subscription: "s", type }))
          yield* send(topic, "job")
          yield* consumer.receive
          const held = wire.hold("SUBSCRIBE")
          yield* across(
            consumer,
            Effect.scoped(Effect.gen(function*() {
              yield* Effect.promise(() => broker.unload(topic.name))
              const release = yield* held
              const peer = yield* Consumer.make({ topic, subscription: "s", type, ackReceipt: true })
              yield* peer.ack(yield* peer.receive)
              yield* eventually("the peer's work", () => broker.backlog(topic.name, "s"), (it) => it === 0)
              release()
              if (type === "exclusive") {
                yield* eventually("the refusal", async () => wire.names(/^ERROR/).length, Boolean)
              }
            }))
          )
          assert.deepStrictEqual(toldOf(log), ["info"])
          assert.notInclude(log.infos.join(), "seek to")
        })))
    }

    test("an unload causes no warning when the consumer has handled all messages of a new topic", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* keptTopic
        const consumer = yield* Consumer.make({ topic, subscription: "s", ackReceipt: true })
        yield* send(topic, "job")
        yield* consumer.ack(yield* consumer.receive)
        yield* acksStored(broker, topic.name)
        yield* across(consumer, Effect.promise(() => broker.unload(topic.name)))
        assert.isEmpty(toldOf(log))
      })))

    test("an unload causes no warning while a message of the compacted topic is unsettled", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* keptTopic
        const subscribe = Consumer.make({ topic, subscription: "s", readCompacted: true, ackReceipt: true })
        yield* Effect.scoped(subscribe)
        yield* (yield* Producer.make({ topic, batching: false })).sendAll(["a", "b"], (key) => ({ key }))
        yield* Effect.promise(() => getAdmin().compact(topic.name))
        const consumer = yield* subscribe
        yield* receiveN(consumer, 2)
        yield* Effect.promise(() => getAdmin().run((api) => api.subscriptions.skipAll(topic.name, "s")))
        yield* acksStored(broker, topic.name)
        yield* across(consumer, Effect.promise(() => broker.unload(topic.name)))
        assert.isEmpty(toldOf(log))
      })))

    if (hasTransactions) {
      test("an unload causes no warning while the answer to a commit is on its way", (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* keptTopic
          const { use, wire } = yield* slowClient(broker)
          const consumer = yield* use(Consumer.make({ topic, subscription: "s" }))
          yield* send(topic, "job")
          const held = wire.hold("END_TXN_RESPONSE")
          const work = Effect.flatMap(consumer.receive, (message) => Transaction.withTransaction(consumer.ack(message)))
          const committed = yield* Effect.forkChild(use(work))
          const release = yield* held
          yield* eventually("the commit", () => broker.backlog(topic.name, "s"), (it) => it === 0)
          yield* acksStored(broker, topic.name)
          yield* across(consumer, Effect.promise(() => broker.unload(topic.name)))
          release()
          yield* Fiber.join(committed)
          assert.isEmpty(toldOf(log))
        })))
    }

    test("a subscription that has only lost its first acknowledgements causes no warning", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* keptTopic
        const { pointTo, use } = yield* behindAddress(broker.serviceUrl)
        const consumer = yield* use(Consumer.make({ topic, subscription: "s", ackReceipt: true }))
        yield* send(topic, "job")
        yield* consumer.ack(yield* consumer.receive)
        const forget = Effect.promise(() =>
          getAdmin().run((api) => api.subscriptions.reset(topic.name, "s", "earliest"))
        )
        yield* across(consumer, Effect.all([pointTo(undefined), forget, pointTo(broker.serviceUrl)]))
        assert.deepStrictEqual(toldOf(log), ["info"])
      })))

    test("a peer's seek causes no warning, even if the consumer can't learn where the topic begins", (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* keptTopic
        yield* send(topic, "old")
        const { use, wire } = yield* slowClient(broker)
        const subscribe = Consumer.make({ topic, subscription: "s", type: "shared" })
        const [consumer, peer] = [yield* use(subscribe), yield* subscribe]
        wire.cutAt("SUBSCRIBE")
        yield* across(consumer, peer.seek("earliest"))
        assert.deepStrictEqual(toldOf(log), ["info"])
      })))

    for (const who of ["PRODUCER", "SUBSCRIBE"] as const) {
      test(`a ${who} fails if its partitioned topic is deleted just after the check of its reconnect`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 1))
          const { use, wire } = yield* slowClient(broker)
          const call: Effect.Effect<unknown, { readonly reason: { readonly _tag: string } }> = who === "PRODUCER"
            ? (yield* use(Producer.make({ topic }))).send("lost")
            : (yield* use(Consumer.make({ topic, subscription: "s", initialPosition: "earliest" }))).receive
          const held = wire.hold(who)
          yield* Effect.promise(() => broker.unload(`${topic.name}-partition-0`))
          const release = yield* held
          const failure = yield* Effect.forkChild(Effect.flip(call))
          yield* Effect.promise(() => broker.deleteTopic(topic.name))
          release()
          assert.strictEqual(
            (yield* Effect.timeout(Fiber.join(failure), "20 seconds")).reason._tag,
            "TopicNotFoundError"
          )
          assert.isEmpty(wire.commands("SEND"))
        }))
    }
  })

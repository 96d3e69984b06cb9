/** The subscription that keeps dead letters, where a real broker refuses it. */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { randomUUID } from "node:crypto"
import { inject } from "vitest"
import { Consumer, PulsarAdmin } from "../../../src/index.ts"
import { clientsOf } from "../../PulsarAdmin/real.ts"
import { send, tester, texts } from "../../PulsarAdmin/suite.ts"
import { until } from "../../support/eventually.ts"

const broker = inject("broker")

/** A namespace for dead letters, with one policy. */
const namespaceWith = Effect.fnUntraced(function*(policy: string, value: unknown) {
  const { namespaces, request } = yield* PulsarAdmin.PulsarAdmin
  const namespace = `public/letters-${randomUUID()}`
  yield* namespaces.create(namespace)
  yield* request("POST", `namespaces/${namespace}/${policy}`, value)
  return namespace
})

const noAutomaticSubscriptions = namespaceWith("autoSubscriptionCreation", { allowAutoSubscriptionCreation: false })

const subscribe = (topic: string, deadLetter: Consumer.DeadLetterOptions) =>
  Consumer.make({ topic: texts(topic), subscription: "billing", deadLetter })

const withoutAdmin = Effect.provideService(PulsarAdmin.PulsarAdmin, {} as PulsarAdmin.PulsarAdmin)

const giveUpOne = Effect.fnUntraced(function*(consumer: Consumer.Consumer<string>) {
  yield* send(consumer.topic, ["bad"])
  yield* consumer.deadLetter(yield* consumer.receive)
})

describe.skipIf("missing" in broker).concurrent("the subscription for dead letters", () => {
  const test = tester(clientsOf("missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker))

  for (
    const [where, makeNamespace] of [
      ["without automatic subscriptions", noAutomaticSubscriptions],
      ["at the topic's limit", namespaceWith("maxSubscriptionsPerTopic", 1)]
    ] as const
  ) {
    const supported = Effect.gen(function*() {
      const { subscriptions, topics } = yield* PulsarAdmin.PulsarAdmin
      const topic = `${yield* makeNamespace}/dead`
      yield* topics.create(topic, { partitions: 2 })
      yield* subscriptions.create(topic, "support")
      return topic
    })

    test(`${where}, fails the subscribe, and the advice works`, function*({ subscriptions }, name) {
      const topic = yield* supported
      const { message } = yield* Effect.flip(withoutAdmin(subscribe(name, { topic })))
      assert.match(message, /subscribe.*deadLetter\.initialSubscription/)
      for (const initialSubscription of ["support", false] as const) {
        yield* Effect.scoped(Effect.flatMap(withoutAdmin(subscribe(name, { topic, initialSubscription })), giveUpOne))
      }
      assert.strictEqual(yield* subscriptions.backlog(topic, "support"), 2)
    })

    test(`${where}, gives way to one that an admin client shows, unless it is named`, function*(admin, name) {
      const topic = yield* supported
      const named = yield* Effect.flip(subscribe(name, { topic, initialSubscription: "billing" }))
      assert.include(named.message, "deadLetter.initialSubscription")
      yield* giveUpOne(yield* subscribe(name, { topic }))
      assert.deepStrictEqual(yield* admin.subscriptions.list(topic), ["support"])
      assert.strictEqual(yield* admin.subscriptions.backlog(topic, "support"), 1)
    })
  }

  test("gives way to a retention, but not to a reader or to one partition's subscription", function*(admin, name) {
    const namespace = yield* noAutomaticSubscriptions
    const topic = `${namespace}/dead`
    yield* admin.namespaces.setPolicies(namespace, { retention: { time: 0 } })
    yield* admin.topics.create(topic, { partitions: 2 })
    yield* admin.subscriptions.create(`${topic}-partition-0`, "support")
    yield* Consumer.make({ topic: texts(topic), subscription: "viewer", durable: false })
    assert.include((yield* Effect.flip(subscribe(name, { topic }))).message, "deadLetter.initialSubscription")
    yield* admin.namespaces.setPolicies(namespace, { retention: { time: "7 days" } })
    yield* giveUpOne(yield* subscribe(name, { topic }))
  })

  test("fails the subscribe if its topic is missing and can't be created", function*({ topics }, name) {
    const topic = `${yield* namespaceWith("autoTopicCreation", { allowAutoTopicCreation: false })}/dead`
    assert.match((yield* Effect.flip(subscribe(name, { topic }))).message, /create this topic.*deadLetter\.topic/)
    yield* topics.create(topic)
    yield* giveUpOne(yield* subscribe(name, { topic }))
  })

  test("exists from the start, without a producer", function*({ topics }, name) {
    yield* subscribe(name, {})
    const { publishers, subscriptions } = yield* topics.stats(`${name}-billing-DLQ`)
    assert.deepStrictEqual([Object.keys(subscriptions), publishers], [["billing"], []])
    // A topic with a producer would refuse a consumer that brings the first schema.
    yield* Consumer.make({ topic: texts(`${name}-billing-DLQ`), subscription: "billing" })
  })

  test("is one for all non-durable consumers, whose starts leave nothing else", function*(admin, name) {
    const topic = `${name}-dead`
    const start = (deadLetter: Consumer.DeadLetterOptions, subscription: string) =>
      Consumer.make({ topic: texts(name), subscription, durable: false, deadLetter })
    for (const subscription of ["a", "b"]) {
      yield* Effect.scoped(Effect.flatMap(start({ topic }, subscription), giveUpOne))
    }
    assert.deepStrictEqual(yield* admin.subscriptions.list(topic), ["dead-letters"])
    yield* until(admin.subscriptions.backlog(topic, "dead-letters"), (count) => count === 2)

    yield* start({}, "c")
    assert.isFalse(yield* admin.topics.exists(`${name}-c-DLQ`))
  })

  test(
    "fails a non-durable subscribe whose default topic could have no subscription",
    function*({ subscriptions, topics }) {
      const namespace = yield* namespaceWith("autoSubscriptionCreation", { allowAutoSubscriptionCreation: false })
      const start = (deadLetter: Consumer.DeadLetterOptions) =>
        Consumer.make({ topic: texts(`${namespace}/orders`), subscription: "a", durable: false, deadLetter })
      yield* topics.create(`${namespace}/orders`)
      const { message, topic } = yield* Effect.flip(start({}))
      assert.match(message, /create the subscription dead-letters.*deadLetter\.topic/)
      yield* subscriptions.create(topic!, "dead-letters")
      yield* giveUpOne(yield* start({ topic }))
    }
  )

  test("fails the subscribe if the namespace has no room for its topic", function*({ topics }) {
    const namespace = yield* namespaceWith("maxTopicsPerNamespace", 1)
    yield* topics.create(`${namespace}/orders`)
    assert.include((yield* Effect.flip(subscribe(`${namespace}/orders`, {}))).message, "maximum number of topics")
  })
})

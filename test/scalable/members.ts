/**
 * Who counts as a member of a subscription: consumers that crash and return, and consumers that share a name.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { Consumer, Producer, PulsarClient, Reader, type Topic } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { tap } from "../Transaction/tap.ts"
import { adminOf, sendEntries } from "./admin.ts"
import type { ScalableBroker } from "./broker.ts"
import { assertWhole, byKey, keyed, scalableTopic, type Suite, testsOn } from "./support.ts"

/** A Key_Shared consumer named pod-0, with a client of its own. */
const startPod = Effect.fnUntraced(function*(broker: ScalableBroker, topic: Topic.Topic<string>) {
  const wire = yield* tap(broker.serviceUrl)
  const scope = yield* Scope.fork(yield* Effect.scope)
  const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared", name: "pod-0" }).pipe(
    Effect.provideService(PulsarClient.PulsarClient, wire.client),
    Scope.provide(scope)
  )
  const values: Array<string> = []
  yield* Effect.forkIn(consumer.run(({ value }) => Effect.sync(() => values.push(value))), scope)
  return { values, crash: wire.stop, close: Scope.close(scope, Exit.void) }
})

interface Stats {
  readonly subscriptions: Record<string, {
    readonly msgBacklog: number
    readonly consumers: ReadonlyArray<{ consumerName: string }>
    readonly segments: Record<string, { consumerCount: number }>
  }>
}

const subscriptionsOf = async (broker: ScalableBroker, { name }: Topic.Topic<string>) =>
  (await admin(broker.adminUrl).request<Stats>("GET", `${name.replace("topic:/", "scalable")}/stats`)).subscriptions

const namesOf = async (broker: ScalableBroker, topic: Topic.Topic<string>) =>
  (await subscriptionsOf(broker, topic))["s"].consumers.map(({ consumerName }) => consumerName)

const untilReceived = (count: number, ...pods: ReadonlyArray<{ values: ReadonlyArray<string> }>) =>
  eventually("received", async () => pods.flatMap(({ values }) => values).length, (now) => now >= count, 18)

export const members: Suite = (title, getBroker) =>
  describe(title, () => {
    const { test } = testsOn(getBroker)

    for (const when of ["before", "after"]) {
      test(
        `a consumer that returns under its name ${when} the broker has noticed its crash gets its whole share`,
        Effect.fnUntraced(function*(broker) {
          const topic = yield* scalableTopic(broker, 2)
          const first = yield* startPod(broker, topic)
          if (when === "after") first.crash()
          const second = yield* startPod(broker, topic)
          first.crash()
          yield* (yield* Producer.make({ topic })).sendAll(keyed(100), byKey)
          yield* untilReceived(100, second)
          assertWhole(second.values, keyed(100))
          yield* eventually("members", () => namesOf(broker, topic), (names) => String(names) === "pod-0")
        })
      )
    }

    test(
      "live consumers of one name share the keys, and each goes on when the other closes",
      Effect.fnUntraced(function*(broker) {
        const topic = yield* scalableTopic(broker, 4)
        const [first, second] = [yield* startPod(broker, topic), yield* startPod(broker, topic)]
        yield* eventually(
          "shares",
          () => subscriptionsOf(broker, topic),
          ({ s }) => Object.values(s.segments).every((it) => it.consumerCount === 1)
        )
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(keyed(100), byKey)
        yield* untilReceived(100, first, second)
        const keys = [first, second].map(({ values }) => new Set(values.map((value) => byKey(value).key)).size)
        assert.isTrue(keys[0] > 0 && keys[1] > 0 && keys[0] + keys[1] === 20, String(keys))
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* first.close
        yield* producer.sendAll(keyed(100, 20, 100), byKey)
        yield* untilReceived(200, first, second)
        assertWhole([...first.values, ...second.values], keyed(200))
      })
    )

    test(
      "the claim to a name keeps no backlog, and the admin client leaves it out",
      Effect.fnUntraced(function*(broker) {
        const topic = yield* scalableTopic(broker)
        const pod = yield* startPod(broker, topic)
        yield* (yield* Producer.make({ topic })).sendAll(keyed(20), byKey)
        const backlogs = async () =>
          String(Object.values(await subscriptionsOf(broker, topic)).map((it) => it.msgBacklog))
        yield* eventually("backlogs", backlogs, (all) => all === "0,0", 40)
        const { subscriptions } = yield* Effect.promise(() => admin(broker.adminUrl).stats(topic.name))
        assert.deepStrictEqual(Object.keys(subscriptions), ["s"])
        yield* pod.close
        yield* eventually("backlogs", backlogs, (all) => all === "0")
      })
    )

    const questions = {
      "a segment's end": (reader: Reader.Reader<string>) => Effect.asVoid(reader.lastMessageIds),
      "a time": (reader: Reader.Reader<string>) => reader.seek(new Date())
    }
    for (const [question, ask] of Object.entries(questions)) {
      test(
        `the admin client leaves out the temporary subscription that looks for ${question}`,
        Effect.fnUntraced(function*(broker) {
          const topic = yield* scalableTopic(broker)
          const similar = "front-end-20260101"
          yield* Effect.scoped(Consumer.make({ topic, subscription: similar }))
          yield* (yield* Producer.make({ topic })).send("one")
          const wire = yield* tap(broker.serviceUrl)
          const reader = yield* Reader.make({ topic, subscription: "s", start: "earliest" }).pipe(
            Effect.provideService(PulsarClient.PulsarClient, wire.client)
          )
          const closing = wire.hold("CLOSE_CONSUMER")
          yield* Effect.forkScoped(ask(reader))
          yield* Effect.acquireRelease(closing, Effect.sync, { interruptible: true })
          const others = (subscriptions: object) => Object.keys(subscriptions).filter((name) => name !== "s")
          assert.isAbove(others(yield* Effect.promise(() => subscriptionsOf(broker, topic))).length, 1)
          const { subscriptions } = yield* Effect.promise(() => admin(broker.adminUrl).stats(topic.name))
          assert.deepStrictEqual(others(subscriptions), [similar])
        })
      )
    }

    test(
      "a durable subscription with a name like the client's own is reported, and keeps its backlog",
      Effect.fnUntraced(function*(broker) {
        const topic = yield* scalableTopic(broker)
        const { subscriptions, topics } = yield* adminOf(broker)
        const names = ["orders-backfill-temporary-20260101", "reader-20260101-1-prod", "billing-20260101-1"]
        const create = Effect.forEach(names, (name) => subscriptions.create(topic.name, name, { at: "latest" }))
        yield* create
        yield* sendEntries(topic, keyed(3))
        yield* create
        const stats = (yield* topics.stats(topic.name)).subscriptions
        assert.deepStrictEqual(
          names.map((name) => [stats[name]?.durable, stats[name]?.msgBacklog]),
          names.map(() => [true, 3])
        )
      })
    )

    test(
      "the admin client knows a reader after its seek",
      Effect.fnUntraced(function*(broker) {
        const topic = yield* scalableTopic(broker)
        yield* (yield* Reader.make({ topic, start: "latest" })).seek("earliest")
        const { subscriptions } = yield* Effect.promise(() => admin(broker.adminUrl).stats(topic.name))
        assert.deepStrictEqual(new Set(Object.values(subscriptions).map(({ durable }) => durable)), new Set([false]))
      })
    )

    test(
      "the broker's statistics show an Exclusive consumer once",
      Effect.fnUntraced(function*(broker) {
        const topic = yield* scalableTopic(broker, 2)
        yield* Consumer.make({ topic, subscription: "s", name: "billing" })
        assert.deepStrictEqual(yield* Effect.promise(() => namesOf(broker, topic)), ["billing"])
      })
    )

    test(
      "a make that got no answer leaves no member behind",
      Effect.fnUntraced(function*(broker) {
        const topic = yield* scalableTopic(broker, 2)
        const wire = yield* tap(broker.serviceUrl, { operationTimeout: "5 seconds" })
        wire.onEach("SCALABLE_TOPIC_SUBSCRIBE_RESPONSE", () => {})
        const make = Consumer.make({ topic, subscription: "s", type: "keyShared" })
        yield* Effect.flip(Effect.provideService(make, PulsarClient.PulsarClient, wire.client))
        yield* eventually("members", () => namesOf(broker, topic), (names) => names.length === 0)
      })
    )
  })

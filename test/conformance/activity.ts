/**
 * Who is active, unsubscribing by force and the partitions of a topic, on the TestBroker and on a real Pulsar.
 */
import { assert, describe } from "@effect/vitest"
import { Cause, Effect, Exit, Fiber, Latch, Scope, Stream } from "effect"
import { Codec, Consumer, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { tap } from "../Transaction/tap.ts"
import type { Broker } from "./broker.ts"
import { needs, receiveN, testOn, textTopic } from "./support.ts"

/** A consumer, with all values of `isActive` that it had until it was closed. */
const watched = Effect.fnUntraced(function*(options: Omit<Consumer.Options<string>, "subscription">) {
  const scope = yield* Scope.fork(yield* Effect.scope)
  const consumer = yield* Scope.provide(Consumer.make({ subscription: "s", type: "failover", ...options }), scope)
  const seen: Array<boolean> = []
  const watching = yield* Effect.forkScoped(
    Stream.runForEach(consumer.active, ({ isActive }) => Effect.sync(() => seen.push(isActive)))
  )
  return {
    consumer,
    hasSeen: (...values: ReadonlyArray<boolean>) =>
      eventually("isActive", async () => seen.slice(seen.indexOf(true)), (since) => String(since) === String(values)),
    hasPartitions: (...numbers: ReadonlyArray<number>) =>
      Stream.runHead(
        Stream.filter(consumer.active, ({ partitions }) => String([...partitions].sort()) === String(numbers))
      ),
    // A broker announces the active consumer a moment before it is ready for the next change, and never announces a change in between.
    close: Effect.andThen(Effect.delay(Scope.close(scope, Exit.void), 250), Fiber.join(watching))
  }
})

export const activity = (name: string, getBroker: () => Broker) =>
  describe.concurrent(name, () => {
    const test = testOn(getBroker)

    test("the consumer with the lowest priority level is active, and each change is reported once", () =>
      Effect.gen(function*() {
        yield* needs("3.0.7", "priorityLevel is ignored on a topic without partitions")
        const topic = textTopic()
        const second = yield* watched({ topic, priorityLevel: 1 })
        const third = yield* watched({ topic, priorityLevel: 2 })
        yield* second.hasSeen(true)
        const first = yield* watched({ topic, priorityLevel: 0 })
        yield* first.hasPartitions(-1)
        yield* first.close
        yield* first.hasSeen(true, false)
        yield* second.hasSeen(true, false, true)
        assert.isFalse((yield* third.consumer.activeState).isActive)
      }))

    test("on a non-persistent topic, a Failover consumer refuses to say whether it is active", () =>
      Effect.gen(function*() {
        const topic = Topic.make(`non-persistent://public/default/${crypto.randomUUID()}`, { codec: Codec.string })
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "failover" })
        const other = yield* Consumer.make({ topic, subscription: "t" })
        yield* (yield* Producer.make({ topic })).send("a")
        yield* consumer.receive
        for (const question of [consumer.activeState, Stream.runHead(consumer.active)]) {
          const exit = yield* Effect.exit<unknown, never, never>(question)
          assert.match(
            String(Exit.isFailure(exit) ? Cause.squash(exit.cause) : JSON.stringify(exit)),
            /use a persistent topic/
          )
        }
        assert.isTrue((yield* other.activeState).isActive)
      }))

    type Handler = (value: string) => Effect.Effect<void>
    const ways: Record<string, (consumer: Consumer.Consumer<string>, handle: Handler) => Effect.Effect<void, unknown>> =
      {
        "run": (consumer, handle) => consumer.run(({ value }) => handle(value)),
        "run by key": (consumer, handle) =>
          consumer.run(({ value }) => handle(value), { ordering: "key", concurrency: 4 }),
        "runBatches": (consumer, handle) => consumer.runBatches(([{ value }]) => handle(value), { maxMessages: 1 }),
        "a Stream": (consumer, handle) =>
          Stream.runForEach(
            consumer.messages,
            (message) => Effect.andThen(handle(message.value), consumer.ack(message))
          )
      }
    for (const [way, consume] of Object.entries(ways)) {
      test(`${way}: a Failover consumer that turns passive starts no further handler`, (broker) =>
        Effect.gen(function*() {
          yield* needs("3.0.7", "priorityLevel is ignored on a topic without partitions")
          const topic = textTopic()
          const old = yield* watched({ topic, priorityLevel: 1 })
          const producer = yield* Producer.make({ topic, batching: false })
          const values = Array.from({ length: 10 }, (_, i) => String(i))
          yield* producer.sendAll(values, { key: "k" })
          const started: Array<string> = []
          const mayEnd = yield* Latch.make()
          yield* Effect.forkScoped(consume(old.consumer, (value) =>
            Effect.suspend(() => {
              started.push(value)
              return value === "3" ? mayEnd.await : Effect.void
            })))
          yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 7)

          const successor = yield* watched({ topic, priorityLevel: 0 })
          yield* successor.consumer.ackAll(yield* receiveN(successor.consumer, 7))
          yield* old.hasSeen(true, false)
          yield* mayEnd.open
          yield* successor.close
          yield* producer.send("end", { key: "k" })
          yield* eventually("started", async () => started, (values) => values.includes("end"))
          assert.deepStrictEqual(started, ["0", "1", "2", "3", "end"])
        }))
    }

    test("a Failover consumer that has lost its connection gives no queued message", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const wire = yield* tap(broker.serviceUrl, { serviceUrl: broker.clientUrl })
        const old = yield* Effect.provideService(watched({ topic }), PulsarClient.PulsarClient, wire.client)
        yield* (yield* Producer.make({ topic })).sendAll(["0", "1"])
        yield* old.consumer.receive
        wire.stop()
        yield* old.hasSeen(true, false)
        assert.isEmpty(yield* old.consumer.receiveBatch({ maxWait: 0 }))
        const successor = yield* watched({ topic })
        assert.deepStrictEqual((yield* receiveN(successor.consumer, 2)).map(({ value }) => value), ["0", "1"])
      }))

    test("Failover partitions are assigned in the order of the consumers' names", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 4))
        const b = yield* watched({ topic, consumerName: "b" })
        const a = yield* watched({ topic, consumerName: "a" })
        yield* a.hasPartitions(0, 2)
        yield* b.hasPartitions(1, 3)
        yield* a.close
        yield* b.hasPartitions(0, 1, 2, 3)
        assert.sameMembers([...(yield* b.consumer.activeState).topics], [...yield* PulsarClient.partitions(topic)])
      }))

    test("an Exclusive consumer is active while it is subscribed", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const only = yield* watched({ topic, type: "exclusive" })
        assert.isTrue((yield* only.consumer.activeState).isActive)
        yield* only.hasSeen(true)
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* only.hasSeen(true, false, true)
      }))

    test(
      "a forced unsubscribe removes a subscription that others use, with its backlog",
      (broker) =>
        Effect.gen(function*() {
          yield* needs("3.2.0", "force is ignored")
          const topic = textTopic()
          const leaving = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
          const other = yield* watched({ topic, type: "shared" })
          yield* (yield* Producer.make({ topic })).send("a")
          assert.include((yield* Effect.flip(leaving.unsubscribe)).message, "force")
          yield* leaving.unsubscribeWith({ force: true })
          yield* other.hasSeen(true, false, true)
          assert.strictEqual(
            yield* Effect.promise(() => broker.backlog(topic.name, "s")),
            0
          )
        }),
      { backoff: { initial: "1 second", max: "1 second" } }
    )

    test("asking for the partitions of a topic doesn't create it", () =>
      Effect.gen(function*() {
        yield* needs("3.0.7", "the broker answers for a topic that doesn't exist")
        const topic = textTopic()
        assert.strictEqual((yield* Effect.flip(PulsarClient.partitions(topic))).reason._tag, "TopicNotFoundError")
        assert.strictEqual((yield* Effect.flip(PulsarClient.partitions("a/b"))).reason._tag, "InvalidConfigError")
        yield* Producer.make({ topic })
        assert.deepStrictEqual(yield* PulsarClient.partitions(topic.name.split("/").at(-1)!), [topic.name])
      }))
  })

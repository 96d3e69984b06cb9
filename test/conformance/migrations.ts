/**
 * The classic name of a scalable topic, which the client refuses in clear words.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { Consumer, Producer, PulsarClient, type PulsarError, Reader, TableView, Topic } from "../../src/index.ts"
import { run } from "../cli/runCli.ts"
import { admin } from "../pulsar/admin.ts"
import { waitFor } from "../support/waitFor.ts"
import type { Broker } from "./broker.ts"
import { needs, testOn, textTopic } from "./support.ts"

export const migrations = (title: string, getBroker: () => Broker & { readonly adminUrl: string }) =>
  describe(title, () => {
    const onBroker = testOn(getBroker)
    const test: typeof onBroker = (title, body) =>
      onBroker(title, (broker) => Effect.andThen(needs("5.0", "there are no scalable topics"), () => body(broker)))
    const api = () => admin(getBroker().adminUrl)
    const pathOf = ({ name }: Topic.Topic<string>) => name.replace("persistent://", "")
    const migrate = (topic: Topic.Topic<string>) =>
      Effect.promise(() => api().request("POST", `scalable/${pathOf(topic)}/migrate?force=true`))
    const createScalable = (topic: Topic.Topic<string>) =>
      Effect.promise(() => api().request("PUT", `scalable/${pathOf(topic)}?numInitialSegments=1`))
    const namesIt = (topic: Topic.Topic<string>, text: string) => {
      assert.include(text, `topic://${pathOf(topic)}; use that name`)
    }
    const fails = <A, R>(
      topic: Topic.Topic<string>,
      tag: PulsarError.Reason["_tag"],
      effect: Effect.Effect<A, PulsarError.PulsarError, R>
    ) =>
      Effect.map(
        Effect.flip(waitFor("the refused call", effect, "20 seconds")),
        (error) => {
          namesIt(topic, error.message)
          assert.strictEqual(error.reason._tag, tag)
        }
      )

    const old = Array.from({ length: 10 }, (_, i) => `m${i}`)
    const filled = Effect.fnUntraced(function*(broker: Broker, partitions = 0) {
      const topic = textTopic()
      if (partitions > 0) yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, partitions))
      const producer = yield* Producer.make({ topic, initialSubscription: "s" })
      yield* producer.sendAll(old, (key) => ({ key }))
      return { topic, producer }
    })

    test("a reader of two topics fails at its end when the second one is migrated", (broker) =>
      Effect.gen(function*() {
        const [classic, { topic }] = [yield* filled(broker), yield* filled(broker)]
        yield* migrate(topic)
        const reader = yield* Reader.make({ topic: [classic.topic, topic], start: "earliest" })
        yield* fails(topic, "NotAllowedError", Stream.runDrain(reader.messagesToEnd))
      }))

    for (const partitions of [0, 3]) {
      test(`a migration fails a producer, and a consumer after the old messages: ${partitions} partitions`, (broker) =>
        Effect.gen(function*() {
          const { producer, topic } = yield* filled(broker, partitions)
          const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
          yield* migrate(topic)
          const seen: Array<string> = []
          yield* fails(topic, "NotAllowedError", consumer.run(({ value }) => Effect.sync(() => seen.push(value))))
          assert.sameMembers(seen, old)
          yield* fails(topic, "NotAllowedError", consumer.receive)
          yield* fails(topic, "TopicTerminatedError", producer.send("new"))
          yield* fails(topic, "TopicTerminatedError", Producer.make({ topic }))
          const later = Effect.flatMap(Consumer.make({ topic, subscription: "s", type: "shared" }), (it) => it.receive)
          yield* fails(topic, "NotAllowedError", later)
        }))

      test(`a reader and a table view of a migrated topic fail: ${partitions} partitions`, (broker) =>
        Effect.gen(function*() {
          const { topic } = yield* filled(broker, partitions)
          const view = yield* TableView.make({ topic })
          const changes = yield* Effect.forkChild(Stream.runDrain(view.changes))
          yield* migrate(topic)
          for (const stream of ["messagesToEnd", "messages"] as const) {
            const reader = yield* Reader.make({ topic, start: "earliest" })
            const seen: Array<string> = []
            const read = Stream.runForEach(reader[stream], ({ value }) => Effect.sync(() => seen.push(value)))
            yield* fails(topic, "NotAllowedError", read)
            assert.sameMembers(seen, old)
            yield* fails(topic, "NotAllowedError", reader.hasNext)
            yield* fails(topic, "NotAllowedError", reader.readNext)
          }
          yield* fails(topic, "NotAllowedError", TableView.make({ topic }))
          yield* fails(topic, "NotAllowedError", Fiber.join(changes))
          yield* fails(topic, "NotAllowedError", view.get("m0"))
        }))
    }

    test("a Stream of a migrated topic fails even if nothing is acknowledged before its end", (broker) =>
      Effect.gen(function*() {
        const { topic } = yield* filled(broker)
        yield* migrate(topic)
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* fails(topic, "NotAllowedError", Stream.runCollect(consumer.messages))
      }))

    test("when one topic is migrated, the consumer's other topics continue, and its connection state reports the failure", (broker) =>
      Effect.gen(function*() {
        const [{ topic }, other] = [yield* filled(broker), yield* filled(broker)]
        const consumer = yield* Consumer.make({ topic: [topic, other.topic], subscription: "s" })
        yield* migrate(topic)
        for (let i = 0; i < 2 * old.length; i++) yield* consumer.ack(yield* consumer.receive)
        const [failed] = yield* consumer.connection.changes.pipe(
          Stream.filter((state) => state._tag === "Failed"),
          Stream.take(1),
          Stream.runCollect
        )
        namesIt(topic, failed.error.message)
        yield* other.producer.send("new")
        assert.strictEqual((yield* consumer.receive).value, "new")
      }))

    test("consume and read write the old messages, and end with code 1", (broker) =>
      Effect.gen(function*() {
        const { topic } = yield* filled(broker)
        yield* migrate(topic)
        for (const command of [["read", topic.name], ["consume", topic.name, "-s", "s"]]) {
          const { code, stderr, stdout } = yield* run([...command, "--url", broker.serviceUrl])
          assert.strictEqual(code, 1, stderr)
          namesIt(topic, stderr)
          for (const value of old) assert.include(stdout.toString(), value)
        }
      }))

    test("the stats command reports a migrated topic, and a short name that means a scalable topic", (broker) =>
      Effect.gen(function*() {
        const [{ topic }, scalable] = [yield* Effect.scoped(filled(broker, 2)), textTopic()]
        yield* Effect.all([migrate(topic), createScalable(scalable)])
        const stats = ({ name }: Topic.Topic<string>) => run(["stats", name, "--admin-url", getBroker().adminUrl])
        namesIt(topic, (yield* stats(topic)).stdout.toString())
        namesIt(scalable, (yield* stats(scalable)).stderr)
      }))

    test("a live classic topic is read to its end beside a scalable topic of its name", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* (yield* Producer.make({ topic, initialSubscription: "s" })).sendAll(old)
        yield* createScalable(topic)
        const reader = yield* Reader.make({ topic, start: "earliest" })
        assert.strictEqual(yield* Stream.runCount(reader.messagesToEnd), old.length)
      }))

    test("the short name of a scalable topic is refused with its full name", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* createScalable(topic)
        yield* fails(topic, "TopicNotFoundError", Producer.make({ topic }))
        for (const createTopic of [true, false]) {
          yield* fails(topic, "TopicNotFoundError", Consumer.make({ topic, subscription: "s", createTopic }))
        }
        yield* fails(topic, "TopicNotFoundError", Reader.make({ topic, start: "earliest" }))
        yield* fails(topic, "TopicNotFoundError", PulsarClient.partitions(topic))
        const { code, stderr } = yield* run(["consume", topic.name, "-s", "s", "--url", broker.serviceUrl])
        assert.strictEqual(code, 1)
        namesIt(topic, stderr)
      }))

    test("terminated and missing classic topics behave as usual, and the check creates no scalable topic", (broker) =>
      Effect.gen(function*() {
        const [{ topic }, missing] = [yield* filled(broker), textTopic()]
        yield* Effect.promise(() => broker.terminate(topic.name))
        yield* (yield* Consumer.make({ topic, subscription: "s" })).run(() => Effect.void)
        const error = yield* Effect.flip(Consumer.make({ topic: missing, subscription: "s", createTopic: false }))
        assert.notInclude(error.message, "scalable")
        const scalable = yield* Effect.promise(() => api().request<Array<string>>("GET", "scalable/public/default"))
        for (const one of [topic, missing]) assert.notInclude(scalable.join(), pathOf(one))
      }))
  })

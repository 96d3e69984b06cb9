import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Layer, Scope, Stream } from "effect"
import { randomUUID } from "node:crypto"
import { Codec, Consumer, MessageId, Producer, PulsarAdmin, PulsarClient, Reader, Topic } from "../../src/index.ts"
import type { BaseCommand } from "../../src/Protocol/PulsarApiGenerated.js"
import { holdInMixedBatch } from "../conformance/newest.ts"
import { nothingFor, rawProducer, receiveN } from "../conformance/support.ts"
import { eventually } from "../support/eventually.ts"
import { logged } from "../Warnings/support.ts"
import { keepingNamespace, type ScalableBroker } from "./broker.ts"
import {
  assertWhole,
  byKey,
  cutConnection,
  keyed,
  scalableName,
  scalableTopic,
  sendAcrossChanges,
  testsOn,
  untilPruned
} from "./support.ts"

const types = ["exclusive", "shared", "keyShared"] as const

/** Runs a consumer in the background, and gives the values that it has handled so far. */
const handled = Effect.fnUntraced(function*(options: Consumer.Options<string>) {
  const consumer = yield* Consumer.make(options)
  const values: Array<string> = []
  yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => values.push(value))))
  return { consumer, values }
})

const untilCount = (values: ReadonlyArray<unknown>, count: number, seconds = 60) =>
  eventually("received", async () => values.length, (length) => length >= count, seconds)

const drained = (broker: ScalableBroker, topic: string) =>
  eventually("backlog", () => broker.scalableBacklog(topic, "s"), (backlog) => backlog === 0, 20)

const send = (topic: Topic.Topic<string>, values: ReadonlyArray<string>) =>
  Effect.scoped(Effect.flatMap(Producer.make({ topic }), (producer) => producer.sendAll(values, byKey)))

/** `isMended` stands for Pulsar 5.0.2, which protects every subscription. TestBroker loses messages as 5.0.1 does. */
export const consuming = (title: string, getBroker: () => ScalableBroker, { isMended = false } = {}) =>
  describe(title, () => {
    const { slow, test } = testsOn(getBroker)
    const unprotected = isMended ? [] : ["subscription_unprotected"]

    test(`a subscription without a member ${isMended ? "keeps" : "warns, and loses"} the messages after a split`, (broker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* scalableTopic(broker)
        const options = { topic, subscription: "s", type: "keyShared" } as const
        yield* Effect.scoped(Consumer.make(options))
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* send(topic, ["key0:0"])
        const consumer = yield* Consumer.make(options)
        yield* send(topic, ["key0:1"])
        const { value } = yield* consumer.receive
        assert.deepStrictEqual([value, log.codes()], [isMended ? "key0:0" : "key0:1", unprotected])
      })))

    for (const type of ["exclusive", "keyShared"] as const) {
      test(`${type}: a key ends on its newest message after a hold in its batch and a restart`, (broker) =>
        Effect.gen(function*() {
          const topic = yield* scalableTopic(broker)
          yield* holdInMixedBatch({ topic, subscription: "s", type }, "restart", (to, ...values) => send(to, values))
          yield* drained(broker, topic.name)
        }))
    }

    test("a segment that is sealed while idle after an unload holds back its children until it is acknowledged", (broker) =>
      Effect.gen(function*() {
        const namespace = `public/unloaded-${randomUUID()}`
        yield* Effect.promise(() => broker.createKeeping(namespace))
        const topic = yield* scalableTopic(broker, 1, namespace)
        yield* send(topic, ["key0:0"])
        yield* Effect.promise(() => broker.unloadScalable(topic.name))
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "exclusive",
          initialPosition: "earliest"
        })
        const first = yield* consumer.receive
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* send(topic, ["key0:1"])
        yield* nothingFor(consumer, 3000)
        yield* consumer.ack(first)
        assert.strictEqual((yield* consumer.receive).value, "key0:1")
      }))

    for (const type of types) {
      test(`${type} gets everything across a split, a merge and a rebucket`, (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* scalableTopic(broker)
          const { consumer, values } = yield* handled({ topic, subscription: "s", type })
          const sent = yield* sendAcrossChanges(broker, topic, 2000)
          yield* untilCount(values, sent.length)
          if (type === "shared") assert.sameMembers(values, [...sent])
          else assertWhole(values, sent)
          yield* drained(broker, topic.name)
          yield* eventually("sessions", () => Effect.runPromise(consumer.permits), ({ length }) => length === 1)
          assert.deepStrictEqual(log.codes(), unprotected)
        })))

      test(`a new ${type} subscription on a split topic gets what is sent after make, and nothing older`, (broker) =>
        Effect.gen(function*() {
          const topic = yield* scalableTopic(broker)
          yield* send(topic, keyed(20))
          yield* Effect.promise(() => broker.split(topic.name, 0))
          yield* send(topic, keyed(20, 20, 20))
          const { values } = yield* handled({ topic, subscription: "s", type })
          yield* send(topic, keyed(20, 20, 40))
          yield* untilCount(values, 20)
          assertWhole(values, keyed(20, 20, 40))
        }))

      test(`${type} with a backlog on the parent also gets what was sent to the children while it was closed`, (broker) =>
        Effect.gen(function*() {
          const topic = yield* scalableTopic(broker)
          yield* Effect.scoped(Consumer.make({ topic, subscription: "s", type: "keyShared" }))
          yield* send(topic, keyed(20))
          yield* Effect.promise(() => broker.split(topic.name, 0))
          yield* send(topic, keyed(20, 20, 20))
          const { values } = yield* handled({ topic, subscription: "s", type })
          yield* untilCount(values, 40)
          assert.sameMembers(values, [...keyed(40)])
        }))

      test(`${type} acknowledges the chunks that a seal has cut, and goes on with the children`, (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* scalableTopic(broker)
          const deadLetter = type === "exclusive" ? undefined : { maxRedeliverCount: 1 }
          const { values } = yield* handled({ topic, subscription: "s", type, deadLetter })
          const raw = yield* rawProducer(broker, `${topic.name.replace("topic:", "segment:")}/0000-ffff-0`)
          for (const chunkId of [0, 1]) yield* raw.chunk("cut", chunkId, ["a", "b", "c"])
          yield* Effect.promise(() => broker.split(topic.name, 0))
          yield* send(topic, keyed(5))
          yield* untilCount(values, 5, 20)
          yield* drained(broker, topic.name)
          assert.sameMembers(values, [...keyed(5)])
          assert.deepStrictEqual(log.codes(), unprotected)
        })))
    }

    test("a Shared consumer keeps the first chunks of a message whose last chunk is stored", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "shared"
        })
        const raw = yield* rawProducer(broker, `${topic.name.replace("topic:", "segment:")}/0000-ffff-0`)
        for (const chunkId of [0, 2]) yield* raw.chunk("holed", chunkId, ["a", "b", "c"])
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* nothingFor(consumer, 4000)
        assert.strictEqual(yield* Effect.promise(() => broker.scalableBacklog(topic.name, "s")), 2)
      }))

    for (const type of ["exclusive", "keyShared"] as const) {
      const holdsBack = (millis: number) => (broker: ScalableBroker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* scalableTopic(broker)
          const consumer = yield* Consumer.make({ topic, subscription: "s", type })
          yield* send(topic, ["a:1"])
          const held = yield* consumer.receive
          yield* Effect.promise(() => broker.split(topic.name, 0))
          yield* send(topic, ["a:2"])
          yield* nothingFor(consumer, millis)
          assert.strictEqual(log.codes().includes("segment_holds_back"), millis > 60_000)
          yield* consumer.ack(
            MessageId.fromBytes(MessageId.toBytes(held.messageId)).pipe(Effect.fromResult, Effect.runSync)
          )
          const next = yield* Effect.timeout(consumer.receive, "15 seconds")
          assert.deepStrictEqual([next.value, next.topic, held.messageId.segment], ["a:2", topic.name, 0])
          assert.isAbove(next.messageId.segment, 0)
          yield* consumer.ack(held.messageId)
          assert.include((yield* Effect.flip(consumer.ackCumulative(next))).message, "use ackAll")
        }))
      test(`${type} gets a child's message only after the parent's is acknowledged`, holdsBack(1000))
      slow(
        `${type} warns of a parent that holds its children back for 70 s, and then gets them soon`,
        holdsBack(70_000)
      )
    }

    test("members that come and go under traffic keep each key's order, and never share a key", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker, 2)
        const values: Array<string> = []
        const busy = new Set<string>()
        let overlaps = 0
        const member = Effect.gen(function*() {
          const scope = yield* Scope.fork(yield* Effect.scope)
          const consumer = yield* Scope.provide(
            Consumer.make({ topic, subscription: "s", type: "keyShared", batchIndexAck: true }),
            scope
          )
          const handle = Effect.fnUntraced(function*({ key, value }: { key: string | undefined; value: string }) {
            if (busy.has(key!)) overlaps++
            busy.add(key!)
            yield* Effect.sleep("2 millis")
            values.push(value)
            busy.delete(key!)
          })
          yield* Effect.forkChild(consumer.run(handle, { concurrency: 4, ordering: "key" }))
          return Scope.close(scope, Exit.void)
        })
        const producer = yield* Producer.make({ topic })
        const sent: Array<string> = []
        const traffic = Effect.suspend(() => {
          const more = keyed(200, 20, sent.length)
          sent.push(...more)
          return Effect.andThen(producer.sendAll(more, byKey), untilCount(values, sent.length - 150))
        })
        const leaves = []
        for (let i = 0; i < 4; i++) leaves.push(yield* Effect.tap(member, traffic))
        yield* Effect.promise(() => broker.split(topic.name, 0))
        for (const leave of leaves.slice(1)) yield* Effect.andThen(traffic, leave)
        yield* untilCount(values, sent.length)
        assertWhole(values, sent)
        assert.strictEqual(overlaps, 0)
      }))

    test(
      "a member that keeps a message too long gives its segment up with a warning",
      (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* scalableTopic(broker, 2)
          const first = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
          yield* send(topic, ["a:1", "ab:1"])
          yield* receiveN(first, 2)
          const second = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
          yield* receiveN(second, 1)
          assert.include(log.codes(), "segment_left_unsettled")
        })),
      { operationTimeout: "4 seconds" }
    )

    test("a Shared consumer that hears of a split late gets what was sent meanwhile", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const { values } = yield* handled({ topic, subscription: "s", type: "shared" })
        const { lookup, pool } = (yield* PulsarClient.PulsarClient).internals
        const connection = yield* pool.get(yield* lookup.broker(topic.name))
        const { handlers } = connection
        const [dispatch, heldBack, firstOfProducer] = [
          handlers.dispatch.bind(handlers),
          new Array<BaseCommand>(),
          connection.takeRequestId()
        ]
        handlers.dispatch = (command, body) =>
          (command.scalableTopicUpdate?.sessionId.low ?? Infinity) < firstOfProducer
            ? void heldBack.push(command)
            : dispatch(command, body)
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* send(topic, keyed(100))
        yield* eventually("held back", async () => heldBack.length, (count) => count > 0)
        assert.isEmpty(values)
        for (const command of heldBack) dispatch(command, undefined)
        yield* untilCount(values, 100)
        assert.sameMembers(values, [...keyed(100)])
      }))

    for (const type of ["exclusive", "shared"] as const) {
      test(`${type} reads a finished segment again after an operator's reset`, (broker) =>
        Effect.gen(function*() {
          const topic = yield* scalableTopic(broker)
          // A backlog of 0 can precede the ack receipt, and an unconfirmed acknowledgement is sent again after the reset.
          const consumer = yield* Consumer.make({ topic, subscription: "s", type, ackReceipt: true })
          const settle = Effect.flatMap(receiveN(consumer, 20), (messages) => consumer.ackAll(messages))
          yield* Effect.andThen(send(topic, keyed(20)), settle)
          yield* Effect.promise(() => broker.split(topic.name, 0))
          yield* Effect.andThen(send(topic, keyed(20, 20, 20)), settle)
          yield* eventually("sessions", () => Effect.runPromise(consumer.permits), ({ length }) => length === 2)
          // `subscriptions.reset` refuses this, because a Key_Shared member would not get the segment again.
          const path = `scalable/${topic.name.slice("topic://".length)}/subscriptions/s/seek?timestamp=0`
          yield* (yield* PulsarAdmin.PulsarAdmin).request("POST", path)
          const again = new Set<string>()
          yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => again.add(value))))
          const missing = async () => keyed(40).filter((value) => !again.has(value))
          yield* eventually("missing", missing, ({ length }) => length === 0, 20)
        }).pipe(Effect.provide(adminOf(broker))))
    }

    test("a failed message becomes one letter on a classic topic, before and after a split", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const deadLetter = { maxRedeliverCount: 1 }
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "keyShared",
          deadLetter,
          nackDelay: 50
        })
        const values: Array<string> = []
        yield* Effect.forkScoped(
          consumer.run(({ value }) =>
            value.startsWith("bad") ? Effect.fail("no") : Effect.sync(() => values.push(value))
          )
        )
        const producer = yield* Producer.make({ topic, sending: "auto" })
        const bad = (n: number) => [`bad${n}:`, `bad${n}:`.padEnd(6 * 1024 * 1024, "x")]
        yield* producer.sendAll(bad(1), byKey)
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* producer.sendAll([...bad(2), "good:1"], byKey)
        const letters = yield* Consumer.make({
          topic: Topic.make(`${topic.name.replace("topic:", "persistent:")}-s-DLQ`, { codec: Codec.string }),
          subscription: "s",
          initialPosition: "earliest"
        })
        const got = yield* receiveN(letters, 4)
        assert.sameMembers(
          got.map(({ value }) => `${value.slice(0, 4)} ${value.length}`),
          [...bad(1), ...bad(2)].map((it) => `${it.slice(0, 4)} ${it.length}`)
        )
        assert.deepStrictEqual(new Set(got.map(({ properties }) => properties["REAL_TOPIC"])), new Set([topic.name]))
        yield* drained(broker, topic.name)
        yield* nothingFor(letters, 100)
        assert.deepStrictEqual(values, ["good:1"])
      }))

    test("a pattern takes a new topic from its start, drops a deleted one, and doesn't create it again", (broker) =>
      Effect.gen(function*() {
        const prefix = scalableName()
        const [first, second] = ["a", "b"].map((name) => Topic.make(`${prefix}-${name}`, { codec: Codec.string }))
        yield* Effect.promise(() => broker.createScalable(first.name, 1))
        const topic = Topic.matching(`${prefix}-.*`, { codec: Codec.string })
        const { consumer, values } = yield* handled({
          topic,
          subscription: "s",
          type: "shared",
          initialPosition: "latest"
        })
        yield* send(first, ["a:1"])
        yield* send(second, ["b:1"])
        yield* untilCount(values, 2)
        yield* Effect.promise(() => broker.deleteScalable(first.name, true))
        const active = () => Effect.runPromise(Effect.all([consumer.activeState, consumer.connection.state]))
        yield* eventually("left", active, ([{ topics }, { _tag }]) => !topics.has(first.name) && _tag === "Connected")
        yield* send(second, ["b:2"])
        yield* untilCount(values, 3)
        assert.sameMembers(values, ["a:1", "b:1", "b:2"])
        assert.strictEqual((yield* Effect.flip(PulsarClient.partitions(first))).reason._tag, "TopicNotFoundError")
      }))

    test("a consumer fails when its topic is deleted, and follows a split that it missed without a connection", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
        const values: Array<string> = []
        const run = yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => values.push(value))))
        yield* cutConnection(topic.name)
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* send(topic, keyed(20))
        yield* untilCount(values, 20)
        yield* Effect.promise(() => broker.deleteScalable(topic.name, true))
        assert.include((yield* Effect.flip(Fiber.join(run))).message, "the topic was deleted")
        assert.strictEqual((yield* consumer.connection.state)._tag, "Failed")
      }))

    test("a migrated topic's old messages come before the new ones, beside a classic topic", (broker) =>
      Effect.gen(function*() {
        const topic = Topic.make(scalableName(), { codec: Codec.string })
        const [old, other] = [topic.name, scalableName()].map((name) =>
          Topic.make(name.replace("topic:", "persistent:"), { codec: Codec.string })
        )
        yield* Effect.promise(() => broker.createPartitionedTopic(old.name, 2))
        yield* Effect.scoped(Consumer.make({ topic: [old, other], subscription: "s" }))
        yield* send(old, keyed(40))
        yield* send(other, ["other:1"])
        yield* Effect.promise(() => broker.migrate(old.name))
        yield* send(topic, keyed(40, 20, 40))
        const { values } = yield* handled({ topic: [topic, other], subscription: "s" })
        yield* untilCount(values, 81)
        assertWhole(values, [...keyed(80), "other:1"])
      }))

    test("unsubscribe deletes the backlog of segments that were not open yet", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* send(topic, keyed(20))
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* send(topic, keyed(20))
        yield* consumer.unsubscribe
        const { values } = yield* handled({ topic, subscription: "s" })
        yield* send(topic, keyed(20, 20, 100))
        yield* untilCount(values, 20)
        assertWhole(values, keyed(20, 20, 100))
      }).pipe(Effect.provide(adminOf(broker))))

    const closedAcrossSplit = (namespace: string, millis: number) => (broker: ScalableBroker) =>
      logged(Effect.fnUntraced(function*(log) {
        const topic = yield* scalableTopic(broker, 1, namespace)
        const options = { topic, subscription: "s", type: "keyShared" } as const
        yield* Effect.scoped(Consumer.make(options))
        if (millis > 0) yield* send(topic, keyed(50))
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* send(topic, keyed(50, 20, 50))
        yield* Effect.sleep(millis)
        const { values } = yield* handled(options)
        const sent = millis > 0 ? keyed(100) : keyed(50, 20, 50)
        yield* untilCount(values, sent.length)
        assertWhole(values, sent)
        assert.deepStrictEqual(log.codes(), [])
      })).pipe(Effect.provide(adminOf(broker)))
    test("with PulsarAdmin a subscription without a consumer gets the children", closedAcrossSplit(keepingNamespace, 0))
    slow(
      "with PulsarAdmin the broker keeps a closed subscription's backlog",
      closedAcrossSplit("public/default", 130_000)
    )

    slow(
      "the broker keeps a paused consumer's parent, and prunes it once it is read",
      (broker) =>
        logged(Effect.fnUntraced(function*(log) {
          const topic = yield* scalableTopic(broker, 1, "public/default")
          const { consumer, values } = yield* handled({ topic, subscription: "s", type: "shared", startPaused: true })
          yield* send(topic, keyed(100))
          yield* Effect.promise(() => broker.split(topic.name, 0))
          yield* Effect.sleep("130 seconds")
          yield* consumer.resume
          yield* untilCount(values, 100)
          yield* untilPruned(broker, topic.name, 2)
          yield* send(topic, keyed(20, 20, 100))
          yield* untilCount(values, 120)
          assert.sameMembers(values, [...keyed(120)])
          assert.deepStrictEqual(log.codes(), unprotected)
        }))
    )

    test(
      "messages with only an orderingKey keep their order across a split",
      Effect.fnUntraced(function*(broker) {
        const topic = yield* scalableTopic(broker, 2)
        const producer = yield* Producer.make({ topic, batching: false })
        const sent = keyed(120, 5)
        const ordered = (value: string) => ({ orderingKey: Buffer.from(byKey(value).key) })
        yield* producer.sendAll(sent.slice(0, 60), ordered)
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* producer.sendAll(sent.slice(60), ordered)
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "keyShared",
          initialPosition: "earliest"
        })
        const received = yield* Effect.forEach(
          sent,
          () => Effect.tap(consumer.receive, (message) => consumer.ack(message))
        )
        assertWhole(
          received.map(({ value }) => value),
          sent
        )
      })
    )

    test(
      "a classic topic that is deleted after its migration holds nothing back",
      Effect.fnUntraced(function*(broker) {
        const topic = Topic.make(scalableName(), { codec: Codec.string })
        const classic = topic.name.replace("topic:", "persistent:")
        yield* PulsarAdmin.PulsarAdmin.use(({ topics }) =>
          Effect.all([topics.create(classic, { partitions: 2 }), topics.migrate(classic), topics.delete(classic)])
        ).pipe(Effect.provide(adminOf(broker)))
        yield* (yield* Producer.make({ topic })).send("a")
        const consumer = yield* Consumer.make({ topic, subscription: "s", initialPosition: "earliest" })
        assert.strictEqual((yield* receiveN(consumer, 1))[0].value, "a")
        const reader = yield* Reader.make({ topic, start: "earliest" })
        assert.strictEqual(yield* Stream.runCount(reader.messagesToEnd), 1)
      })
    )

    test("what can't work on a scalable topic is refused with the reason", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const refused: ReadonlyArray<readonly [Partial<Consumer.Options<string>>, string]> = [
          [{ type: "failover" }, "use \"keyShared\""],
          [{ type: "keyShared", keyShared: { allowOutOfOrder: true } }, "its controller spreads the keys"],
          [{ type: "keyShared", durable: false }, "follows durable cursors"],
          [{ replicateSubscription: true }, "no geo-replication"],
          [{ durable: false, startAfter: MessageId.earliest }, "start a reader at a checkpoint"],
          [{ receiverQueueSize: 0 }, "use 1 or more"],
          [{ readCompacted: true }, "a key of its parent was deleted"],
          [{ type: "shared", deadLetter: { topic: scalableName() } }, "must be a classic topic"]
        ]
        for (const [options, reason] of refused) {
          const error = yield* Effect.flip(Consumer.make({ topic, subscription: "s", ...options }))
          assert.deepStrictEqual(
            [error.reason._tag, error.message.includes(reason)],
            ["InvalidConfigError", true],
            error.message
          )
        }
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        assert.include((yield* Effect.flip(consumer.seek("earliest"))).message, "use a reader")
        assert.strictEqual((yield* Effect.flip(Consumer.make({ topic, subscription: "s" }))).reason._tag, "BusyError")
      }))
  })

const adminOf = ({ adminUrl }: ScalableBroker) =>
  Layer.provide(PulsarAdmin.layer({ adminUrl }), PulsarAdmin.layerHttpClient())

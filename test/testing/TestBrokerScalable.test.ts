import { assert, describe, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { CommandType as type } from "../../src/Protocol/frame.ts"
import { toNumber } from "../../src/Protocol/uint64.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Raw from "./RawClient.ts"
import { names, producing, start } from "./support.ts"

const orders = Topic.make("topic://public/default/orders", { codec: Codec.string })
const { name } = orders

const joining = (consumerName: string, subscription = "s") => ({
  type: type.SCALABLE_TOPIC_SUBSCRIBE,
  scalableTopicSubscribe: { requestId: 1, consumerId: 1, topic: name, subscription, consumerName, consumerType: 0 }
})

const assigned = (client: Raw.RawClient) =>
  Effect.map(client.collect, (frames) =>
    frames.flatMap(({ command }) => command.scalableTopicAssignmentUpdate ?? [])
      .map(({ assignment }) => assignment.segments.map(({ segmentId }) => toNumber(segmentId)).join()))

const started = Effect.fnUntraced(function*(segments: number, options?: TestBroker.Options) {
  const { broker, open } = yield* start(options)
  broker.createScalableTopic(name, segments)
  return { broker, open, client: yield* open, first: broker.segments(name)[0].topic }
})

describe("TestBroker: scalable topics", () => {
  for (const subscriptionType of ["exclusive", "shared", "keyShared"] as const) {
    it.effect(`${subscriptionType} follows a split and a merge without advancing TestClock`, () =>
      Effect.gen(function*() {
        const broker = yield* TestBroker.TestBroker
        const consumer = yield* Consumer.make({ topic: orders, subscription: "s", type: subscriptionType })
        const producer = yield* Producer.make({ topic: orders, batching: { byKey: true } })
        const ids = [yield* producer.send("1", { key: "a" })]
        broker.splitSegment(name, 0)
        ids.push(yield* producer.send("2", { key: "a" }))
        broker.mergeSegments(name, 1, 2)
        ids.push(yield* producer.send("3", { key: "a" }))
        const sent = yield* broker.messages(orders)
        assert.deepStrictEqual(sent.map(({ messageId }) => String(messageId)), ids.map(String))
        assert.deepStrictEqual(sent.map(({ messageId, topic }) => [topic, messageId.segment]), [
          [name, 0],
          [name, 1],
          [name, 3]
        ])
        assert.strictEqual(broker.backlog(name, "s"), 3)
        const received = yield* consumer.messages.pipe(Stream.tap(consumer.ack), Stream.take(3), Stream.runCollect)
        assert.sameMembers(received.map(({ value }) => value), ["1", "2", "3"])
        yield* broker.received("ACK", { where: () => broker.backlog(name, "s") === 0 })
        assert.deepStrictEqual(broker.pruneSegments(name), [0, 1, 2])
        assert.isEmpty(broker.violations)
      }).pipe(Effect.provide(TestBroker.layer())))
  }

  it.effect("poses as a broker without them", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      assert.include((yield* Effect.flip(Producer.make({ topic: orders }))).message, "need Pulsar 5")
      assert.throws(() => broker.createScalableTopic(name), "scalableTopics: false")
      assert.isEmpty(broker.violations)
    }).pipe(Effect.provide(TestBroker.layer({ scalableTopics: false }))))

  it.effect("takes the topic's name in its other operations, and keeps settings for later segments", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* started(4)
      broker.createSubscription(name, "s", "latest")
      broker.setMaxMessageSize(name, 100)
      // Java puts these keys on the segments 0 to 3.
      for (const key of ["größe", "ab", "customer-7", "a"]) broker.publishRaw(name, { partitionKey: key }, key)
      assert.deepStrictEqual(broker.entries(name).map(({ metadata }) => metadata.partitionKey), [
        "a",
        "customer-7",
        "ab",
        "größe"
      ])
      broker.rebucketSegment(name, 3, 8)
      const child = { id: 4, topic: "segment://public/default/orders/c000-ffff-4", start: 0xc000, end: 0xffff }
      assert.deepStrictEqual(broker.segments(name)[4], { ...child, isSealed: false, parents: [3], buckets: 8 })
      yield* (yield* producing(client, child.topic)).plain("x".repeat(200))
      yield* client.expect("SEND_ERROR")
      const stats = broker.stats(name)
      assert.deepStrictEqual(
        [stats.numberOfEntries, stats.publishers.length, stats.subscriptions.s.msgBacklog],
        [4, 1, 4]
      )
      assert.strictEqual(broker.closeProducer({ topic: name }), 1)
      assert.deepStrictEqual(broker.topics(), [name])
      broker.deleteTopic(name)
      assert.throws(() => broker.stats(child.topic), "there is no topic")
    }))

  it.effect("says what is wrong with an operation", () =>
    Effect.gen(function*() {
      const { broker } = yield* started(1)
      assert.throws(() => broker.splitSegment("orders", 0), "not the name of a scalable topic")
      assert.throws(() => broker.splitSegment(`${name}2`, 0), "there is no topic")
      assert.throws(() => broker.createScalableTopic(`${name}2`, 0), "1 to 65536 segments")
      assert.throws(() => broker.createPartitionedTopic(name, 2), "use createScalableTopic")
      assert.throws(() => broker.migrateToScalable("missing"), "there is no persistent topic")
      assert.throws(() => broker.ackBook(name, "s"), "name one segment")
      assert.throws(() => broker.backlog(name, "s"), "there is no subscription")
    }))

  it.effect("closes a sealed segment's producer only after its withheld receipts", () =>
    Effect.gen(function*() {
      const { broker, client, first } = yield* started(1)
      const producer = yield* producing(client, first)
      broker.withholdReceipts(name)
      yield* producer.plain("stored")
      yield* broker.received("SEND")
      broker.splitSegment(name, 0)
      yield* producer.plain("late")
      assert.isEmpty(yield* client.collect)
      broker.releaseReceipts()
      assert.deepStrictEqual(names(yield* client.collect), ["SEND_RECEIPT", "CLOSE_PRODUCER"])
      assert.lengthOf(broker.entries(name), 1)
    }))

  it.effect("refuses late sends out of order, and delays the layout, on request", () =>
    Effect.gen(function*() {
      const { broker, client, first } = yield* started(1)
      yield* producing(client, first)
      broker.splitSegment(name, 0, { lateSends: "refused", layoutDelay: "5 seconds" })
      yield* client.write(Buffer.concat([0, 1].map((sequenceId) => Raw.sendFrame({ producerId: 1, sequenceId }))))
      const answers = (yield* Effect.replicateEffect(client.next, 3))
        .map(({ command: { sendError }, name }) => sendError ? [toNumber(sendError.sequenceId), sendError.error] : name)
      assert.deepStrictEqual(answers, [[1, 2], "CLOSE_PRODUCER", [0, 15]])
      assert.throws(() => broker.splitSegment(name, 0), "non-active")
      assert.lengthOf(broker.segments(name), 1)
      yield* TestClock.adjust("5 seconds")
      assert.lengthOf(broker.segments(name), 3)
    }))

  it.effect("prunes a backlog unless its subscription is known, and a child only after its parent", () =>
    Effect.gen(function*() {
      const { broker, client, first } = yield* started(1)
      for (const subscription of ["s", "unknown"]) broker.createSubscription(first, subscription, "earliest")
      broker.publishRaw(name, {}, "unacknowledged")
      yield* client.send(joining("a"))
      yield* client.find("SCALABLE_TOPIC_SUBSCRIBE_RESPONSE")
      for (const id of [0, 1]) broker.splitSegment(name, id)
      assert.isEmpty(broker.pruneSegments(name))
      yield* client.send({
        type: type.SCALABLE_TOPIC_UNSUBSCRIBE,
        scalableTopicUnsubscribe: { requestId: 2, consumerId: 1 }
      })
      yield* client.find("SUCCESS")
      assert.deepStrictEqual(broker.pruneSegments(name), [0, 1])
      assert.deepStrictEqual(broker.segments(name).map(({ id, parents }) => [id, ...parents]), [[2], [3], [4]])
      assert.isEmpty(broker.entries(name))
    }))

  it.effect("keeps a migrated partition for any subscription's backlog", () =>
    Effect.gen(function*() {
      const { broker } = yield* start()
      broker.createPartitionedTopic("orders", 2)
      broker.createSubscription("orders", "s", "earliest")
      broker.publishRaw("orders-partition-1", {}, "old")
      broker.migrateToScalable("orders")
      assert.deepStrictEqual(broker.pruneSegments(name), [0])
      assert.deepStrictEqual((yield* broker.messages(orders)).map(({ value }) => value), ["old"])
    }))

  it.effect("gives a lost member's share to the others after a minute", () =>
    Effect.gen(function*() {
      const { broker, client, open } = yield* started(2)
      yield* (yield* open).send(joining("a"))
      const [{ connection }] = yield* broker.received("SCALABLE_TOPIC_SUBSCRIBE")
      yield* client.send(joining("b"))
      yield* client.find("SCALABLE_TOPIC_SUBSCRIBE_RESPONSE")
      broker.dropConnections(connection)
      yield* TestClock.adjust("59 seconds")
      assert.isEmpty(yield* assigned(client))
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* assigned(client), ["0,1"])
    }))

  it.effect("looks for drained segments at doubling intervals, on request", () =>
    Effect.gen(function*() {
      const { broker, client, first } = yield* started(1, { drainCheckDelay: "2 seconds" })
      yield* client.send(joining("a"))
      yield* client.find("SCALABLE_TOPIC_SUBSCRIBE_RESPONSE")
      broker.splitSegment(name, 0)
      yield* TestClock.adjust("6 seconds")
      broker.createSubscription(first, "s", "latest")
      yield* TestClock.adjust("7 seconds")
      assert.deepStrictEqual(yield* assigned(client), ["0"])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(yield* assigned(client), ["1,2"])
    }))

  it.effect("rejects each request of scalable topics with its own kind of answer", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* started(1)
      const requests = [
        ["SCALABLE_TOPIC_LOOKUP", { scalableTopicLookup: { sessionId: 1, topic: name } }],
        ["SCALABLE_TOPIC_SUBSCRIBE", joining("a")],
        ["WATCH_SCALABLE_TOPICS", { watchScalableTopics: { watchId: 1, namespace: "public/default" } }],
        ["WATCH_TC_ASSIGNMENTS", { watchTcAssignments: { watchId: 1 } }]
      ] as const
      for (const [command, body] of requests) {
        broker.on(command, 1, TestBroker.replyError("ServiceNotReady", "loading"))
        yield* client.send({ ...body, type: type[command] })
        const { command: answer } = yield* client.next
        assert.strictEqual(answer.type, type[command] + 1)
        assert.include(JSON.stringify(answer), "loading")
      }
    }))
})

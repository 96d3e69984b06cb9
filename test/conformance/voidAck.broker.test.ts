/**
 * A consumer acknowledges the id `-1:-1` to learn whether its topic is open (`watch/closedTopic.ts`). That must change nothing but its rate of
 * acknowledgements. The file has a broker of its own, with transactions and a short period of statistics.
 */
import * as NodeSocket from "@effect/platform-node/NodeSocket"
import { afterAll, assert, beforeAll, describe } from "@effect/vitest"
import { Effect } from "effect"
import { inject } from "vitest"
import * as BrokerVersion from "../../src/Client/brokerVersion.ts"
import { MessageId, Producer, type Topic, Transaction } from "../../src/index.ts"
import { entryToProto } from "../../src/MessageId.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import { type CommandSubscribeInput, pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import { admin } from "../pulsar/admin.ts"
import { type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { parseVersion } from "../pulsar/versions.ts"
import { eventually } from "../support/eventually.ts"
import { because } from "../support/skipping.ts"
import * as Raw from "../testing/RawClient.ts"
import { ofPulsar } from "./broker.ts"
import { needs, testOn, textTopic } from "./support.ts"

const version = process.env["PULSAR_TEST_VERSION"]
const isSkipped = because(!version, "it starts a broker of its own; `npm run verify -- brokers` runs it")

const { CommandSubscribe: { SubType }, TxnAction } = pulsar.proto
const kinds = {
  exclusive: { subType: SubType.Exclusive },
  failover: { subType: SubType.Failover },
  shared: { subType: SubType.Shared },
  keyShared: { subType: SubType.Key_Shared },
  reader: { durable: false },
  "compacted reader": { durable: false, readCompacted: true }
} satisfies Record<string, Partial<CommandSubscribeInput>>

const values = ["a", "b", "c", "d"]

describe.skipIf("missing" in inject("broker") || isSkipped)("an acknowledgement of -1:-1", () => {
  let running: RunningBroker
  beforeAll(async () => {
    running = await startBroker({
      version: parseVersion(version!),
      settings: {
        transactionCoordinatorEnabled: "true",
        activeConsumerFailoverDelayTimeMillis: "100",
        statsUpdateFrequencyInSecs: "1",
        statsUpdateInitialDelayInSecs: "1"
      }
    })
  }, 600_000)
  afterAll(() => running?.kill().then(() => running.stop()), 60_000)
  const test = testOn(() => ofPulsar(running.serviceUrl, running.adminUrl), 120_000)

  const fill = (topic: Topic.Topic<string>) =>
    Effect.scoped(Effect.flatMap(
      Producer.make({ topic, batching: false }),
      (producer) => Effect.forEach(values, (value) => producer.send(value, { key: value }))
    ))

  /** Subscribes frame by frame, so that the client's own acknowledgements don't interfere. */
  const subscribe = Effect.fnUntraced(function*(topic: string, fields: Partial<CommandSubscribeInput>) {
    if (fields.subType === SubType.Shared || fields.subType === SubType.Key_Shared) {
      yield* needs("4.0", "it costs the connection on this type, so the client sends none")
    }
    const ask = admin(running.adminUrl)
    // The raw client looks nothing up, so this makes the broker take the topic.
    yield* Effect.promise(() => ask.createTopic(topic))
    const client = yield* Raw.make(yield* NodeSocket.makeNet({ host: "127.0.0.1", port: running.port }))
    yield* client.send(Raw.connect())
    const { serverVersion } = (yield* client.find("CONNECTED")).command.connected!
    const isCounted = BrokerVersion.countsVoidAcks(serverVersion)
    let requestId = 0
    const attach = Effect.suspend(() =>
      Effect.andThen(client.send(Raw.subscribe(topic, "s", 1, ++requestId, fields)), client.find("SUCCESS"))
    )
    yield* attach
    const ack = (id: Parameters<typeof Raw.ack>[1][number]) =>
      Effect.andThen(client.send(Raw.ack(1, [id], { requestId: ++requestId })), client.find("ACK_RESPONSE"))
    const state = Effect.promise(async () => {
      const { consumers, msgBacklog, unackedMessages } = (await ask.stats(topic)).subscriptions["s"]
      const { individuallyDeletedMessages, markDeletePosition, readPosition } =
        (await ask.internalStats(topic)).cursors["s"]
      const ofConsumers = consumers.map((it) => [it.unackedMessages, it.availablePermits])
      return { individuallyDeletedMessages, markDeletePosition, msgBacklog, ofConsumers, readPosition, unackedMessages }
    })
    /** Acknowledges until the statistics show a rate, on a broker that counts it. */
    const acknowledgeVoid = Effect.gen(function*() {
      const { command } = yield* ack(entryToProto(MessageId.earliest, -1))
      assert.isFalse(Object.hasOwn(command.ackResponse!, "error"), command.ackResponse!.message)
      yield* client.send({ type: CommandType.CONSUMER_STATS, consumerStats: { consumerId: 1, requestId: ++requestId } })
      return (yield* client.find("CONSUMER_STATS_RESPONSE")).command.consumerStatsResponse!.messageAckRate
    }).pipe(Effect.delay(100), Effect.repeat({ until: (rate) => rate > 0 || !isCounted }), Effect.timeout("30 seconds"))
    const changesNothing = Effect.gen(function*() {
      const before = yield* state
      assert.deepStrictEqual(yield* Effect.andThen(acknowledgeVoid, state), before)
    })
    const receive = (count: number) =>
      Effect.andThen(client.send(Raw.flow(1, count)), Effect.replicateEffect(client.find("MESSAGE"), count))
    const seek = Effect.fnUntraced(function*(to: Raw.Received) {
      yield* client.send({
        type: CommandType.SEEK,
        seek: { consumerId: 1, requestId: ++requestId, messageId: Raw.idOf(to) }
      })
      yield* Effect.all([client.find("CLOSE_CONSUMER"), client.find("SUCCESS"), attach])
    })
    /** Acknowledges in a transaction of the first coordinator, and succeeds with its commit. The client itself would wait for the commit. */
    const ackPending = Effect.fnUntraced(function*(message: Raw.Received) {
      yield* client.send({
        type: CommandType.NEW_TXN,
        newTxn: { requestId: ++requestId, txnTtlSeconds: 100_000, tcId: 0 }
      })
      const { txnidLeastBits, txnidMostBits } = (yield* client.find("NEW_TXN_RESPONSE")).command.newTxnResponse!
      const ofTxn = () => ({ requestId: ++requestId, txnidLeastBits, txnidMostBits })
      const addSubscriptionToTxn = { ...ofTxn(), subscription: [{ topic, subscription: "s" }] }
      yield* client.send({ type: CommandType.ADD_SUBSCRIPTION_TO_TXN, addSubscriptionToTxn })
      yield* client.find("ADD_SUBSCRIPTION_TO_TXN_RESPONSE")
      yield* client.send({ type: CommandType.ACK, ack: { ...Raw.ack(1, [Raw.idOf(message)]).ack!, ...ofTxn() } })
      yield* client.find("ACK_RESPONSE")
      const endTxn = { ...ofTxn(), txnAction: TxnAction.COMMIT }
      return Effect.andThen(client.send({ type: CommandType.END_TXN, endTxn }), client.find("END_TXN_RESPONSE"))
    })
    return { ack, ackPending, changesNothing, client, receive, seek }
  })

  const payloadsOf = (messages: ReadonlyArray<Raw.Received>) => messages.map(({ payload }) => payload)

  describe.concurrent("changes nothing", () => {
    for (const [kind, fields] of Object.entries(kinds)) {
      test(`${kind}: on an empty topic, before the first message, and beside a gap`, () =>
        Effect.gen(function*() {
          const topic = textTopic()
          const { ack, changesNothing, receive } = yield* subscribe(topic.name, fields)
          yield* Effect.all([changesNothing, fill(topic), changesNothing])
          const messages = yield* receive(values.length)
          assert.sameMembers(payloadsOf(messages), values)
          yield* Effect.all([ack(Raw.idOf(messages[0])), ack(Raw.idOf(messages[2])), changesNothing])
        }))

      test(`${kind}: on a terminated topic with a backlog`, (broker) =>
        Effect.gen(function*() {
          const topic = textTopic()
          const { changesNothing, client, receive } = yield* subscribe(topic.name, fields)
          yield* Effect.andThen(fill(topic), Effect.promise(() => broker.terminate(topic.name)))
          yield* changesNothing
          assert.notInclude((yield* client.collect).map(({ name }) => name), "REACHED_END_OF_TOPIC")
          assert.sameMembers(payloadsOf(yield* receive(values.length)), values)
        }))

      if ("durable" in fields) continue

      test(`${kind}: after a seek`, () =>
        Effect.gen(function*() {
          const topic = textTopic()
          const { ack, changesNothing, receive, seek } = yield* subscribe(topic.name, fields)
          const messages = yield* Effect.andThen(fill(topic), receive(values.length))
          yield* Effect.forEach(messages, (message) => ack(Raw.idOf(message)))
          yield* Effect.andThen(seek(messages.find(({ payload }) => payload === "b")!), changesNothing)
          assert.sameMembers(payloadsOf(yield* receive(3)), values.slice(1))
        }))

      test(`${kind}: while transactions have acknowledged a message and sent one`, () =>
        Effect.gen(function*() {
          const topic = textTopic()
          const { ackPending, changesNothing, receive } = yield* subscribe(topic.name, fields)
          const messages = yield* Effect.andThen(fill(topic), receive(values.length))
          const producer = yield* Producer.make({ topic })
          const commit = yield* Transaction.withTransaction(
            Effect.andThen(
              producer.send("e"),
              Effect.tap(ackPending(messages.find(({ payload }) => payload === "a")!), changesNothing)
            )
          )
          assert.deepStrictEqual(payloadsOf(yield* receive(1)), ["e"])
          yield* commit
          const mark = async () =>
            (await admin(running.adminUrl).internalStats(topic.name)).cursors["s"].markDeletePosition
          yield* eventually("the acknowledgement of the first entry", mark, (position) => position.endsWith(":0"))
        }))
    }
  })
})

/**
 * Switches between two real clusters under load. `CLUSTER_LOAD=full` sends more, tries every kind of outage, and prints
 * the figures.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Duration, Effect, Fiber, Layer, Schema, type Scope, Stream } from "effect"
import { inject } from "vitest"
import {
  Clusters,
  Codec,
  Consumer,
  NodeTransport,
  Producer,
  PulsarClient,
  Reader,
  TableView,
  Topic
} from "../../src/index.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { readAll, readN } from "../conformance/continuity.ts"
import { rawProducer, textTopic } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"
import { type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { eventually } from "../support/eventually.ts"
import { type Mode, scopedProxy } from "../support/proxy.ts"

const isFull = process.env["CLUSTER_LOAD"] === "full"
const outages: ReadonlyArray<Mode> = isFull ? ["not listening", "hanging up", "silent"] : ["hanging up"]
const messagesEachStay = isFull ? 10_000 : 300

const clientOf = (options: PulsarClient.Options | PulsarClient.ClustersOptions) =>
  Effect.provide(Layer.provide(PulsarClient.layer(options), NodeTransport.layer))

/** Senders, a consumer, and the ledger of both. Every 200th message travels in chunks. */
const startLoad = Effect.fnUntraced(function*(name: string) {
  const topic = Topic.make(name, { codec: Codec.string })
  const valueOf = (n: number) => String(n).padEnd(n % 200 === 0 ? 10_000 : 100)
  const consumer = yield* Consumer.make({ topic, subscription: "s", type: "failover", replicateSubscription: true })
  const producer = yield* Producer.make({ topic, sending: "auto", maxMessageSize: 4000, sendTimeout: "90 seconds" })
  const handled = new Map<string, number>()
  yield* Effect.forkScoped(
    consumer.run(({ value }) => Effect.sync(() => handled.set(value, (handled.get(value) ?? 0) + 1)))
  )
  let sent = 0
  let isOver = false
  const send = Effect.suspend(() => producer.send(valueOf(sent++))).pipe(
    Effect.map((receipt) => assert.strictEqual(receipt._tag, "MessageId")),
    Effect.delay("10 millis"),
    Effect.repeat({ until: () => isOver })
  )
  const senders = yield* Effect.forkScoped(
    Effect.replicateEffect(send, isFull ? 100 : 20, { concurrency: "unbounded" })
  )
  return {
    /** Waits until the consumer has a message that is sent so many messages from now. */
    flow: Effect.suspend(() => {
      const awaited = valueOf(sent + messagesEachStay)
      return Effect.raceFirst(eventually("messages", () => handled.has(awaited), Boolean, 90), Fiber.join(senders))
    }),
    /** Waits until the consumer has the last message. */
    stopSending: Effect.gen(function*() {
      isOver = true
      yield* Fiber.join(senders)
      yield* eventually("the last message", () => handled.has(valueOf(sent - 1)), Boolean, 90)
    }),
    /** Waits until every message was handled. */
    balance: Effect.gen(function*() {
      const missing = async () =>
        Array.from({ length: sent }, (_, n) => n).filter((n) => !handled.has(valueOf(n))).slice(0, 30)
      yield* eventually("missing", missing, ({ length }) => length === 0, 40)
      assert.strictEqual(handled.size, sent)
      const repeated = [...handled.values()].filter((times) => times > 1).length
      if (isFull) console.log(`${name}: ${sent} sent, all answered, 0 lost, ${repeated} handled more than once`)
    })
  }
})

describe.skipIf("missing" in inject("broker"))("two real clusters", { timeout: 400_000 }, () => {
  const names = ["east", "west"]
  let brokers: ReadonlyArray<RunningBroker> = []

  beforeAll(async () => {
    brokers = await Promise.all(names.map((clusterName) => startBroker({ settings: { clusterName } })))
    for (const [own, other] of [[0, 1], [1, 0]]) {
      const { request } = admin(brokers[own].adminUrl)
      const { adminUrl, serviceUrl } = brokers[other]
      await request("PUT", `clusters/${names[other]}`, { serviceUrl: adminUrl, brokerServiceUrl: serviceUrl })
      await request("PUT", "tenants/geo", { allowedClusters: names })
      await request("PUT", "namespaces/geo/both", {
        replication_clusters: names,
        retention_policies: { retentionTimeInMinutes: 60, retentionSizeInMB: 100 }
      })
    }
  })
  afterAll(() => Promise.all(brokers.map((broker) => broker.kill().then(() => broker.stop()))))

  const clusterOf = (index: number) => ({ serviceUrl: brokers[index].serviceUrl })

  it.live("switchTo and back, without replication: every send settles and every message is handled", () =>
    Effect.gen(function*() {
      const client = yield* PulsarClient.PulsarClient
      const load = yield* startLoad("by-hand")
      for (const index of [1, 0]) yield* Effect.andThen(load.flow, client.switchTo(clusterOf(index)))
      yield* Effect.andThen(load.flow, load.stopSending)
      // Each cluster keeps the messages that the consumer had not got when it left.
      yield* Effect.andThen(client.switchTo(clusterOf(1)), load.balance)
    }).pipe(Effect.scoped, clientOf(clusterOf(0))))

  it.live("automatic failover and back, with replication: every send settles and every message is handled", () =>
    Effect.gen(function*() {
      const proxy = yield* scopedProxy(brokers[0].port)
      const clusters = Clusters.failover([{ serviceUrl: proxy.serviceUrl }, clusterOf(1)], {
        failoverDelay: "2 seconds",
        switchBackDelay: isFull ? "3 seconds" : "1 second",
        checkInterval: "500 millis",
        probeTopic: "no/such/namespace"
      })
      yield* Effect.gen(function*() {
        const client = yield* PulsarClient.PulsarClient
        const load = yield* startLoad("geo/both/failover")
        yield* load.flow
        for (const mode of outages.flatMap((outage) => [outage, "open"] as const)) {
          const { serviceUrl } = mode === "open" ? proxy : clusterOf(1)
          yield* Effect.promise(() => proxy.set(mode))
          const [took] = yield* Effect.timed(
            eventually("the switch", () => client.serviceUrl === serviceUrl, Boolean, 90)
          )
          if (isFull) console.log(`${mode}: switched after ${Math.round(Duration.toMillis(took))} ms`)
          yield* load.flow
        }
        yield* Effect.andThen(load.stopSending, load.balance)
      }).pipe(Effect.scoped, clientOf({ clusters }))
    }))

  it.live("the old cluster's cached schemas are not used on the new one", () =>
    Effect.gen(function*() {
      const transfer = { from: "ann", to: "bob" }
      // Version 0 has its fields in another order on each cluster.
      const codecs = [["from", "to"], ["to", "from"]].map((names) =>
        Codec.avro(Schema.Struct({ from: Schema.String, to: Schema.String }), {
          definition: { type: "record", name: "Transfer", fields: names.map((name) => ({ name, type: "string" })) }
        })
      )
      const client = yield* PulsarClient.PulsarClient
      const options = { topic: Topic.make("transfers", { codec: Codec.bytes }), initialPosition: "earliest" } as const
      for (const [index, codec] of codecs.entries()) {
        yield* Effect.gen(function*() {
          yield* (yield* Producer.make({ topic: Topic.make("transfers", { codec }), initialSubscription: "s" })).send(
            transfer
          )
        }).pipe(Effect.scoped, clientOf(clusterOf(index)))
      }
      const deadLetter = { topic: "dead", initialSubscription: "support" }
      const asking = yield* Consumer.make({ ...options, subscription: "asking" })
      const old = yield* asking.receive
      const consumer = yield* Consumer.make({ ...options, subscription: "s", deadLetter })
      yield* consumer.deadLetter(yield* consumer.receive)
      yield* client.switchTo(clusterOf(1))
      yield* consumer.deadLetter(yield* consumer.receive)
      const letters = yield* Reader.make({ topic: Topic.make("dead", { codec: codecs[0] }), start: "earliest" })
      assert.deepStrictEqual<unknown>(
        [
          (yield* letters.readNext).value,
          yield* Effect.match(old.schema, { onSuccess: () => "a schema", onFailure: ({ reason }) => reason._tag })
        ],
        [transfer, "DecodeError"]
      )
    }).pipe(Effect.scoped, clientOf(clusterOf(0))))

  it.live("a table view takes the new cluster's values, however old they are", () =>
    Effect.gen(function*() {
      const topic = Topic.make("persistent://public/default/prices", { codec: Codec.string })
      const [a, b] = yield* Effect.forEach(brokers, ({ adminUrl, serviceUrl }) =>
        Effect.andThen(
          Effect.promise(() =>
            admin(adminUrl).createTopic(topic.name).then(() =>
              admin(adminUrl).createSubscription(topic.name, "keeps", "earliest")
            )
          ),
          rawProducer(ofPulsar(serviceUrl, adminUrl), topic.name)
        ))
      const publishTime = Date.now() - 60_000
      yield* a.plain("old", { publishTime, partitionKey: "price" })
      yield* a.plain("only on the first", { publishTime: publishTime + 11_000, partitionKey: "other" })
      yield* b.plain("new", { publishTime, partitionKey: "price" })
      const table = yield* TableView.make({ topic })
      yield* (yield* PulsarClient.PulsarClient).switchTo(clusterOf(1))
      yield* eventually(
        "the new values",
        () => Effect.runPromise(table.entries),
        (all) => [...all].join() === "price,new"
      )
    }).pipe(Effect.scoped, clientOf(clusterOf(0))))

  /** Makes an observer on the first cluster, and switches to the second, where only `end` is as new as the first's messages. */
  const switchToOlder = Effect.fnUntraced(function*<A, E>(
    observe: (topic: Topic.Topic<string>) => Effect.Effect<A, E, PulsarClient.PulsarClient | Scope.Scope>
  ) {
    const topic = textTopic()
    const publishTime = Date.now() - 60_000
    for (const [i, times] of [{ price: 0, other: 11_000 }, { price: 0, later: 0, end: 30_000 }].entries()) {
      const { adminUrl, serviceUrl } = brokers[i]
      yield* Effect.promise(() => admin(adminUrl).createTopic(topic.name))
      const raw = yield* rawProducer(ofPulsar(serviceUrl, adminUrl), topic.name)
      for (const [partitionKey, after] of Object.entries(times)) {
        yield* raw.plain(partitionKey, { publishTime: publishTime + after, partitionKey })
      }
    }
    const observer = yield* observe(topic)
    yield* (yield* PulsarClient.PulsarClient).switchTo(clusterOf(1))
    return observer
  })
  /** A round shows a fault only if `end` arrives between two seeks. */
  const rounds = Array.from({ length: 16 })

  it.live("a table view has all of the new cluster's keys after each of many switches", () =>
    Effect.forEach(rounds, () =>
      Effect.gen(function*() {
        const view = yield* switchToOlder((topic) => TableView.make({ topic }))
        yield* view.refresh
        assert.sameMembers([...(yield* view.entries).keys()], ["price", "later", "end"])
      }).pipe(Effect.scoped, clientOf(clusterOf(0))), { concurrency: 2 }))

  it.live("a reader that seeks while it resumes on the new cluster gets every message", () =>
    Effect.forEach(rounds, () =>
      Effect.gen(function*() {
        const reader = yield* switchToOlder((topic) =>
          Effect.tap(Reader.make({ topic, start: "earliest" }), (reader) => readN(reader, 2))
        )
        yield* reader.seek("earliest")
        assert.deepStrictEqual(yield* readAll(reader), ["price", "later", "end"])
      }).pipe(Effect.scoped, clientOf(clusterOf(0))), { concurrency: 2 }))

  it.live("a reader resumes on the new cluster by publish time", () =>
    Effect.gen(function*() {
      const client = yield* PulsarClient.PulsarClient
      const topic = Topic.make("persistent://geo/both/read", { codec: Codec.string })
      const reader = yield* Reader.make({ topic, start: "earliest" })
      const raw = yield* rawProducer(ofPulsar(brokers[0].serviceUrl, brokers[0].adminUrl), topic.name)
      const values = Array.from({ length: 60 }, (_, i) => String(i))
      const first = Date.now() - 60_000
      for (const value of values) yield* raw.plain(value, { publishTime: first + Number(value) * 1000 })
      const replicated = () =>
        admin(brokers[1].adminUrl).stats(topic.name).then(({ msgInCounter }) => msgInCounter, () => 0)
      yield* eventually("replicated", replicated, (count) => count === 60, 40)
      yield* Effect.replicateEffect(reader.readNext, 30)
      yield* client.switchTo(clusterOf(1))
      assert.deepStrictEqual(
        (yield* Stream.runCollect(reader.messagesToEnd)).map(({ value }) => value),
        values.slice(19)
      )
    }).pipe(Effect.scoped, clientOf(clusterOf(0))))
})

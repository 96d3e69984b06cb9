/**
 * Each way to a secured cluster of Pulsar 5, with this client and with Java's. The table in docs/scalable-topics.md gives the expected
 * results. `npm run test:only -- --mode cluster ways` runs it. With PULSAR_CLUSTER, it uses
 * the cluster of `scripts/cluster.ts --secured`.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Cause, Effect, Exit, Layer, type Scope } from "effect"
import { HttpClient } from "effect/http"
import { randomUUID } from "node:crypto"
import { readFileSync } from "node:fs"
import { Codec, Consumer, Producer, PulsarAdmin, PulsarClient, Topic, Transaction } from "../../../src/index.ts"
import * as Promises from "../../../src/promises.ts"
import { receiveN } from "../../conformance/support.ts"
import { type Access, type SecuredCluster, startSecuredCluster, type WayName } from "../../pulsar/securedCluster.ts"
import { valuesOf } from "../../support/consuming.ts"
import { logged } from "../../Warnings/support.ts"
import { javaPeer } from "../javaPeer.ts"
import { collect, type Kind, ownPeer, type Peer } from "../peer.ts"
import { assertWhole, byKey, keyed, scalableTopic } from "../support.ts"
import { addressOn, caFileOn, clientOn } from "./client.ts"
import { operate, type Operator } from "./operator.ts"

let own: SecuredCluster | undefined
let access: Access
let operator: Operator

beforeAll(async () => {
  const given = process.env["PULSAR_CLUSTER"]
  access = given ? JSON.parse(given) : (own = await startSecuredCluster()).access
  operator = await operate(access)
  await operator.apis[0].setRetention(operator.namespace, -1, -1)
})
afterAll(() => own?.stop())

const rowNames: Readonly<Record<WayName, string>> = {
  plain: "directly",
  tls: "directly, with TLS",
  listener: "by a listener",
  proxy: "through a proxy of Pulsar 5",
  proxy4: "through a proxy of Pulsar 4",
  http: "by `http://`",
  https: "by `https://`"
}
const ways = Object.keys(rowNames) as ReadonlyArray<WayName>
const manual = readFileSync(new URL("../../../docs/scalable-topics.md", import.meta.url), "utf8")
const cellsOf = (way: WayName) => manual.split(`\n| ${rowNames[way]} | `)[1].split(" |\n")[0].split(" | ")

/** Sends and receives across a split, once with the controller on each broker. */
const exchange = (peer: Peer, kind: Kind, isTransaction = false) =>
  Effect.forEach(
    operator.brokers,
    Effect.fnUntraced(function*(broker, i) {
      const { name } = yield* scalableTopic(broker, 2, operator.namespace)
      // Java's queue consumer skips messages of new segments otherwise.
      const route = `${name.replace("topic:/", "scalable")}/subscriptions/s?type=${
        kind === "stream" ? "STREAM" : "QUEUE"
      }`
      yield* Effect.promise(() => operator.apis[i].request("PUT", route))
      const received = yield* collect(yield* peer.consumer(name, kind))
      const sent = keyed(24, 6)
      const { send } = yield* peer.producer(name)
      // The broker reorders a transaction's entries that are in flight together, which Java's client doesn't survive.
      const sendPart = (values: ReadonlyArray<string>): Effect.Effect<unknown, unknown> =>
        isTransaction ? peer.transaction(Effect.forEach(values, (value) => send([value]))) : send(values)
      yield* sendPart(sent.slice(0, 12))
      yield* Effect.promise(() => broker.split(name, 0))
      yield* sendPart(sent.slice(12))
      const values = [...new Set(yield* received.until(sent))]
      if (kind === "queue") assert.sameMembers(values, [...sent])
      else assertWhole(values, sent)
    }, Effect.scoped),
    { concurrency: 2 }
  )

const assertRow = Effect.fnUntraced(function*(way: WayName, peer: Peer, works: (cell: string) => boolean) {
  const columns = [
    exchange(peer, "checkpoint"),
    exchange(peer, "queue"),
    exchange(peer, "stream"),
    exchange(peer, "queue", true)
  ]
  const exits = yield* Effect.forEach(columns, Effect.exit)
  console.log(exits.map((exit) => Exit.isSuccess(exit) ? "works" : String(Cause.squash(exit.cause))).join("\n"))
  assert.deepStrictEqual(exits.map(Exit.isSuccess), cellsOf(way).map(works))
})

const classicTopic = async (partitions: number) => {
  const name = `persistent://${operator.namespace}/${randomUUID()}`
  await operator.apis[0].createPartitionedTopic(name, partitions)
  return Topic.make(name, { codec: Codec.string })
}

describe.each(ways)("%s", (way) => {
  const test = (
    title: string,
    body: () => Effect.fn.Return<void, unknown, PulsarClient.PulsarClient | Scope.Scope>,
    options?: () => Partial<PulsarClient.Options>
  ) => it.live(title, () => Effect.provide(Effect.scoped(Effect.gen(body)), clientOn(access, way, options?.())))
  const topicOf = (kind: string, broker = 0) =>
    kind === "classic"
      ? Effect.promise(() => classicTopic(4))
      : scalableTopic(operator.brokers[broker], 4, operator.namespace)

  test("this client does what the manual's table says", function*() {
    yield* assertRow(way, yield* ownPeer(), (cell) => cell !== "neither")
  })

  test("Java does what the manual's table says", function*() {
    const { serviceUrl, ...rest } = access.ways[way]
    // With transactions, Java's client doesn't even start behind the old proxy.
    const options = {
      ...rest,
      token: access.tokens.client,
      caFile: caFileOn(access, way),
      transactions: way !== "proxy4"
    }
    yield* assertRow(way, yield* javaPeer(serviceUrl, undefined, options), (cell) => cell === "both")
  })

  for (const kind of way === "proxy4" ? ["classic"] : ["classic", "scalable"]) {
    test(`lazyPartitions and makeMulti reach a pattern's consumer on ${kind} topics`, function*() {
      const topics = [yield* topicOf(kind, 0), yield* topicOf(kind, 1)]
      const [[start, first], [, second]] = topics.map(({ name }) => name.split(/\/(?=[^/]*$)/))
      const codec = Codec.string
      const topic = Topic.matching(`${start}/(${first}|${second})`, { codec })
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
      const lazy = yield* Producer.make({ topic: topics[0], lazyPartitions: true })
      const multi = yield* Producer.makeMulti({ codec })
      const sent = keyed(60)
      yield* lazy.sendAll(sent.slice(20), byKey)
      yield* Effect.forEach(sent.slice(0, 20), (value, i) => multi.send(topics[i % 2].name, value, byKey(value)))
      assert.sameMembers([...valuesOf(yield* receiveN(consumer, 60))], [...sent])
    })

    test(`transactions by promises commit and abort on ${kind} topics`, function*() {
      const [input, output] = [yield* topicOf(kind, 0), yield* topicOf(kind, 1)]
      const scalable = kind === "scalable"
      yield* Effect.promise(async () => {
        // Classic coordinators are found by a lookup in pulsar/system, which the role `client` may not make.
        const auth = Promises.Auth.token(access.tokens[scalable ? "client" : "admin"])
        await using client = new Promises.Client({ ...addressOn(access, way), auth })
        const orders = await client.subscribe({ topic: input, subscription: "s", type: "shared" })
        const results = await client.subscribe({ topic: output, subscription: "s" })
        const invoices = await client.createProducer({ topic: output })
        await (await client.createProducer({ topic: input })).send("order")
        const order = await orders.receive()
        const bill = (value: string) =>
          client.withTransaction(async () => {
            await orders.ack(order)
            await invoices.send(value, { key: "k" })
            if (value === "aborted") throw new Error(value)
          }, { scalable })
        assert.strictEqual(await bill("aborted").catch(({ message }) => message), "aborted")
        await bill("committed")
        const invoice = await results.receive()
        await results.ack(invoice)
        assert.strictEqual(invoice.value, "committed")
      })
    })
  }

  if (way === "proxy4") {
    test("make fails at once for a scalable topic, and names the proxy", function*() {
      const error = yield* Effect.flip(Producer.make({ topic: yield* topicOf("scalable") }))
      assert.strictEqual(error.reason._tag, "NotAllowedError")
      assert.include(error.message, "proxy")
    })
    return
  }

  const firstHostOnly = () => ({ serviceUrl: access.ways[way].serviceUrl.split(",")[0] })

  test("Key_Shared finds a controller that the service URL doesn't name", function*() {
    // Without HTTP lookups, a permission for the topic alone is enough.
    const topic = yield* scalableTopic(
      operator.brokers[1],
      1,
      way.startsWith("http") ? operator.namespace : "public/default"
    )
    const route = `${topic.name.replace("topic:/", "scalable")}/permissions/client`
    yield* Effect.promise(() => operator.apis[1].request("POST", route, ["produce", "consume"]))
    const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
    yield* (yield* Producer.make({ topic })).send("a")
    assert.strictEqual((yield* consumer.receive).value, "a")
  }, firstHostOnly)

  test("a transaction is the first thing that the client does", function*() {
    const begun = Transaction.withTransaction(Effect.succeed("committed"), { scalable: true })
    const outcome = yield* Effect.catch(begun, ({ message }) => Effect.succeed(message))
    assert.include(outcome, way.startsWith("http") ? "first make a producer or consumer" : "committed")
  })

  if (way.startsWith("http")) {
    test("brokers redirect lookups, and the client follows", function*() {
      const { namespace } = yield* Effect.promise(() => operate(access))
      const names = Array.from({ length: 30 }, (_, i) => `non-persistent://${namespace}/${i}`)
      const lookUp = PulsarClient.PulsarClient.use(({ internals }) =>
        Effect.forEach(names, (name) => internals.lookup.broker(name))
      )
      assert.include((yield* Effect.flip(lookUp)).message, "gave up after 0 redirects")
      const owners = yield* Effect.provide(lookUp, clientOn(access, way, firstHostOnly()))
      assert.strictEqual(new Set(owners.map(({ address }) => address.port)).size, 2)
    }, () => ({ ...firstHostOnly(), maxLookupRedirects: 0 }))
  }
})

it.live("a transaction's sends keep their order when they are made at once", () =>
  Effect.gen(function*() {
    const topic = yield* scalableTopic(operator.brokers[0], 1, operator.namespace)
    const consumer = yield* Consumer.make({ topic, subscription: "s" })
    const producer = yield* Producer.make({ topic, batching: false })
    const sent = keyed(200, 1)
    yield* Transaction.withTransaction(producer.sendAll(sent, byKey), { scalable: true })
    assertWhole(valuesOf(yield* receiveN(consumer, sent.length)), sent)
  }).pipe(Effect.scoped, Effect.provide(clientOn(access, "tls"))))

it.live.each(["pod", "", ".."])(
  "a consumer named %j gets all messages where a topic may have one consumer",
  (name) =>
    Effect.gen(function*() {
      const { apis, brokers, namespace } = yield* Effect.promise(() => operate(access))
      yield* Effect.promise(() => apis[0].request("POST", `namespaces/${namespace}/maxConsumersPerTopic`, 1))
      const topic = yield* scalableTopic(brokers[0], 2, namespace)
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared", name })
      yield* (yield* Producer.make({ topic })).sendAll(keyed(40), byKey)
      assertWhole(valuesOf(yield* receiveN(consumer, 40)), keyed(40))
    }).pipe(Effect.scoped, Effect.provide(clientOn(access, "tls")))
)

it.live.each(["shared", "exclusive", "keyShared"] as const)(
  "a named consumer leaves the last of two places to a consumer of type %s, and a third is refused",
  (type) =>
    Effect.gen(function*() {
      const { apis, brokers, namespace } = yield* Effect.promise(() => operate(access))
      yield* Effect.promise(() => apis[0].request("POST", `namespaces/${namespace}/maxConsumersPerTopic`, 2))
      const topic = yield* scalableTopic(brokers[0], 1, namespace)
      const named = yield* Consumer.make({ topic, subscription: "a", type: "keyShared", name: "pod" })
      const producer = yield* Producer.make({ topic })
      yield* producer.send("first")
      yield* named.ack(yield* named.receive)
      const second = yield* Consumer.make({ topic, subscription: "b", type })
      yield* producer.sendAll(keyed(40), byKey)
      for (const consumer of [named, second]) assertWhole(valuesOf(yield* receiveN(consumer, 40)), keyed(40))
      const { reason } = yield* Effect.flip(Consumer.make({ topic, subscription: "c" }))
      assert.strictEqual(reason._tag, "BusyError")
    }).pipe(Effect.scoped, Effect.provide(clientOn(access, "tls")))
)

it.live("a consumer by the listener works if its admin request is never answered, and needs no warning on Pulsar 5.0.2", () =>
  logged(Effect.fnUntraced(function*(log) {
    const topic = yield* scalableTopic(operator.brokers[1], 2, operator.namespace)
    const silent = Layer.succeed(HttpClient.HttpClient, HttpClient.make(() => Effect.never))
    const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" }).pipe(
      Effect.provide(Layer.provide(PulsarAdmin.layer({ adminUrl: access.adminUrls[0] }), silent))
    )
    yield* (yield* Producer.make({ topic })).send("a")
    yield* consumer.ack(yield* consumer.receive)
    assert.notInclude(log.codes(), "subscription_unprotected")
  })).pipe(Effect.scoped, Effect.provide(clientOn(access, "listener"))))

/**
 * Two brokers, one metadata store, one proxy: a broker that is killed under load, topics that are handed from one broker
 * to the other, and all of it through the Pulsar proxy. `npm run verify -- cluster`.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Cause, Effect, Exit, Layer, Scope } from "effect"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import * as NodeTransport from "../../src/NodeTransport.ts"
import * as Producer from "../../src/Producer.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import { type Event, Telemetry } from "../../src/Telemetry.ts"
import * as Topic from "../../src/Topic.ts"
import { holdInMixedBatch } from "../conformance/newest.ts"
import { admin } from "../pulsar/admin.ts"
import { type Cluster, startCluster } from "../pulsar/cluster.ts"
import { Ledger, payloadOf } from "./Ledger.ts"

let cluster: Cluster

beforeAll(async () => {
  cluster = await startCluster()
})

afterAll(() => cluster?.stop())

const alive = () => cluster.brokers.find((broker) => broker.alive)!

/** The service URL of the broker that has the topic, as a broker says. */
const ownerOf = async (topic: string): Promise<string> => {
  const owners = await admin(alive().adminUrl).run(({ topics }) => topics.lookup(topic))
  return owners[topic].brokerUrl
}

/** What happens to the connections of a client, for a failed test's message. */
const story = () => {
  const started = Date.now()
  const lines: Array<string> = []
  const note = (line: string) => lines.push(`${((Date.now() - started) / 1000).toFixed(1)} s ${line}`)
  const listener = (event: Event) => {
    if (event._tag !== "ConnectionStateChanged") return
    const { error, kind, state, topic } = event.attributes
    note(`${state} ${kind} ${topic} ${error ?? ""}`)
  }
  return { lines, note, listener }
}

/** A producer and a consumer on each topic, which send and receive until the scope ends. */
const traffic = Effect.fnUntraced(function*(ledger: Ledger, topics: ReadonlyArray<string>) {
  const control = { over: false }
  const scope = yield* Effect.scope
  for (const [i, name] of topics.entries()) {
    const topic = Topic.make(name, { codec: Codec.bytes })
    ledger.topic(name, "atLeastOnce")
    ledger.subscription(name, "s", true)
    ledger.producer(name, name)
    const consumer = yield* Consumer.make({
      topic,
      subscription: "s",
      type: i % 2 === 0 ? "exclusive" : "failover",
      initialPosition: "earliest"
    })
    yield* Effect.forkIn(
      consumer.run((message) => Effect.sync(() => ledger.delivered(name, "s", message.value))),
      scope
    )
    const producer = yield* Producer.make({
      topic,
      ...(i % 3 === 0 ? { sending: "auto", maxMessageSize: 10_000 } : {})
    })
    const one = Effect.suspend(() => {
      const stamp = ledger.send(name)
      // Some of those that may be cut are.
      const size = i % 3 === 0 && stamp.n % 10 === 0 ? 30_000 : 200
      return Effect.onExit(
        producer.send(payloadOf(stamp, size)),
        (exit) => Effect.sync(() => ledger.answered(stamp, Exit.isFailure(exit) ? Cause.pretty(exit.cause) : undefined))
      )
    })
    yield* Effect.gen(function*() {
      while (!control.over) {
        for (let k = 0; k < 5; k++) yield* Effect.forkIn(Effect.exit(one), scope, { startImmediately: true })
        yield* Effect.sleep("50 millis")
      }
    }).pipe(Effect.forkIn(scope))
  }
  return control
})

/** Waits until it holds; fails after so many seconds. */
const within = (seconds: number, what: () => string, holds: () => boolean) =>
  Effect.gen(function*() {
    const since = Date.now()
    while (!holds()) {
      if (Date.now() - since > seconds * 1000) assert.fail(`not within ${seconds} s: ${what()}`)
      yield* Effect.sleep("100 millis")
    }
    return Date.now() - since
  })

const onClient = <A, E>(
  serviceUrl: string,
  effect: Effect.Effect<A, E, PulsarClient.PulsarClient | Scope.Scope>,
  listener: (event: Event) => void
) =>
  Effect.scoped(effect).pipe(
    Effect.provide(
      PulsarClient.layer({ serviceUrl, keepAliveInterval: "5 seconds" }).pipe(
        Layer.provide(NodeTransport.layer)
      )
    ),
    Effect.provideService(Telemetry, listener)
  )

const fresh = (what: string, count: number) =>
  Array.from({ length: count }, (_, i) => `persistent://public/default/${what}-${process.hrtime.bigint()}-${i}`)

/** Kills the owner of the first topic under load; everybody has to be at work again within 30 s. */
const killUnderLoad = (serviceUrl: () => string, what: string) =>
  Effect.suspend(() => {
    const { lines, listener, note } = story()
    return onClient(
      serviceUrl(),
      Effect.gen(function*() {
        const ledger = new Ledger()
        const topics = fresh(what, 8)
        const control = yield* traffic(ledger, topics)
        yield* within(20, () => "traffic", () => ledger.deliveries.all > 500)
        const owner = yield* Effect.promise(() => ownerOf(topics[0]))
        const victim = cluster.brokers.find((broker) => broker.serviceUrl === owner)!
        assert.isDefined(victim, `the owner is ${owner}`)
        note("kill -9")
        yield* Effect.promise(() => victim.kill())
        const sentBefore = ledger.sent
        // Everything that was sent until two seconds after the kill has its answer and has arrived, on every topic.
        yield* Effect.sleep("2 seconds")
        const before = topics.map((topic) => ({ topic, n: ledger.sentBy(topic) }))
        const took = yield* within(
          30,
          () => `${lines.join("\n")}\nlost: ${JSON.stringify(ledger.missing().slice(0, 5))}`,
          () => before.every(({ n, topic }) => ledger.seenBy(topic, "s", topic) >= n)
        )
        note(`at work again ${took + 2000} ms after the kill`)
        assert.isAbove(ledger.sent, sentBefore)
        yield* Effect.promise(() => victim.start())
        control.over = true
        yield* within(
          30,
          () => `${ledger.unanswered} unanswered, ${ledger.missing().length} missing\n${lines.join("\n")}`,
          () => ledger.unanswered === 0 && ledger.missing().length === 0
        )
        assert.deepStrictEqual(ledger.violations, [])
        assert.deepStrictEqual([...ledger.failures], [], "every send got its receipt")
        console.log(`${what}: ${lines.at(-1)}, ${ledger.sent} sent`)
      }),
      listener
    )
  })

describe("a cluster of two brokers", () => {
  it.live("kill -9 of one broker under load: producers and consumers are at work again within 30 s", () =>
    killUnderLoad(() => cluster.serviceUrl, "kill"))

  it.live("new producers and consumers open within 30 s when the first broker of the service URL is killed", () =>
    Effect.gen(function*() {
      const [first, second] = cluster.brokers
      yield* Effect.promise(() => first.kill())
      const { listener } = story()
      yield* onClient(
        `${first.serviceUrl},${second.serviceUrl.replace("pulsar://", "")}`,
        Effect.gen(function*() {
          for (const name of fresh("dead-host", 4)) {
            const topic = Topic.make(name, { codec: Codec.string })
            const producer = yield* Producer.make({ topic })
            yield* producer.send("there")
          }
        }),
        listener
      )
      yield* Effect.promise(() => first.start())
    }))

  it.live("topics move to the other broker and back under load", () =>
    Effect.suspend(() => {
      const { lines, listener, note } = story()
      return onClient(
        cluster.serviceUrl,
        Effect.gen(function*() {
          const ledger = new Ledger()
          const topics = fresh("transfer", 4)
          const control = yield* traffic(ledger, topics)
          const owners = new Set<string>()
          for (let round = 0; round < 6; round++) {
            yield* Effect.sleep("1 second")
            const topic = topics[round % topics.length]
            const owner = yield* Effect.promise(() => ownerOf(topic))
            owners.add(owner)
            const other = cluster.brokers.find((broker) => broker.serviceUrl !== owner)!
            note(`${topic} from ${owner} to ${other.serviceUrl}`)
            yield* Effect.promise(() => transfer(topic, other.adminUrl))
          }
          control.over = true
          yield* within(
            30,
            () => `${ledger.unanswered} unanswered, ${ledger.missing().length} missing\n${lines.join("\n")}`,
            () => ledger.unanswered === 0 && ledger.missing().length === 0
          )
          assert.deepStrictEqual(ledger.violations, [])
          assert.strictEqual(owners.size, 2, "topics have been on both brokers")
        }),
        listener
      )
    }))

  for (const type of ["exclusive", "failover"] as const) {
    it.live(`${type}: a key ends on its newest message, if its batch is half done when the topic moves`, () => {
      const topic = Topic.make(fresh("newest", 1)[0], { codec: Codec.string })
      const move = Effect.promise(async () => {
        const owner = await ownerOf(topic.name)
        await transfer(topic.name, cluster.brokers.find((broker) => broker.serviceUrl !== owner)!.adminUrl)
      })
      return onClient(cluster.serviceUrl, holdInMixedBatch({ topic, subscription: "s", type }, move), () => {})
    })
  }

  it.live("producers and consumers behind a Pulsar proxy recover when a broker is killed", () =>
    killUnderLoad(() => cluster.proxy.serviceUrl, "proxy"))
})

/** Unloads the topic's bundle, to be taken up by that broker. */
const transfer = async (topic: string, toAdminUrl: string): Promise<void> => {
  const path = topic.replace("://", "/")
  const bundle = await admin(alive().adminUrl).request<string>("GET", `/lookup/v2/topic/${path}/bundle`)
  const to = toAdminUrl.replace("http://", "")
  await admin(alive().adminUrl).request("PUT", `namespaces/public/default/${bundle}/unload?destinationBroker=${to}`)
}

/**
 * Statements of the manual about what Pulsar itself removes or delivers, which TestBroker can't prove, and samples of the table of sending.
 */
import { assert, describe } from "@effect/vitest"
import { Clock, Duration, Effect, Layer } from "effect"
import { FetchHttpClient } from "effect/http"
import { randomUUID } from "node:crypto"
import { inject } from "vitest"
import { Codec, Consumer, Producer, PulsarAdmin, Reader, Topic } from "../../src/index.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { readAll, values } from "../conformance/continuity.ts"
import { idOf, needs, receiveN, testOn, textTopic } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { logged } from "../Warnings/support.ts"
import { keepsBytes, sinkLeavesNoHole, sinkStops, slowStore, tightMemory } from "./sendingChecks.ts"
import { ways, wrappers } from "./sendingWays.ts"

const given = inject("broker")

describe.skipIf("missing" in given).concurrent("a real Pulsar", () => {
  if ("missing" in given) return
  const test = testOn(() => ofPulsar(given.serviceUrl, given.adminUrl))
  const api = admin(given.adminUrl)
  const adminLayer = Layer.provide(PulsarAdmin.layer({ adminUrl: given.adminUrl }), FetchHttpClient.layer)
  const texts = (name: string) => Topic.make(name, { codec: Codec.string })
  const shared = { subscription: "s", type: "shared" } as const

  for (const way of ["send", "sendStream"]) {
    test(`${way} through a claim check keeps the bytes of a refilled buffer`, () =>
      Effect.provide(keepsBytes(ways[way], wrappers["a claim check"]), slowStore))
  }

  for (const stop of sinkStops) {
    test(
      `after ${stop}, a sink has stored a beginning of its Stream`,
      () => Effect.map(sinkLeavesNoHole(stop, wrappers["batches"]), (stored) => assert.isAbove(stored, 0)),
      tightMemory
    )
  }

  test("a namespace's TTL removes delayed messages, dead letters and retries, unless their topic has ttl 0", () =>
    Effect.gen(function*() {
      const namespace = `public/ttl-${randomUUID()}`
      yield* Effect.promise(() => api.createNamespace(namespace))
      /** Leaves one message each in the topic, its dead letter topic and its retry topic, and returns their names. */
      const fill = Effect.fnUntraced(function*(name: string) {
        const topic = texts(`persistent://${namespace}/${name}`)
        const deadLetter = { maxRedeliverCount: 5, retryTopic: true, initialSubscription: "s" } as const
        const consumer = yield* Consumer.make({ topic, ...shared, deadLetter })
        const producer = yield* Producer.make({ topic, batching: false })
        yield* producer.sendAll(["dead", "retried"])
        yield* producer.send("delayed", { deliverAfter: "1 hour" })
        const [dead, retried] = yield* receiveN(consumer, 2)
        yield* Effect.all([consumer.deadLetter(dead), consumer.reconsumeLater(retried, "1 hour"), consumer.flushAcks])
        return ["", "-s-DLQ", "-s-RETRY"].map((suffix) => topic.name + suffix)
      })
      const backlogs = (names: ReadonlyArray<string>) => Promise.all(names.map((name) => api.backlog(name, "s")))

      const spared = yield* fill("spared")
      for (const name of spared) {
        yield* Effect.promise(() => api.run(({ topics }) => topics.setPolicies(name, { ttl: 0 })))
      }
      const exposed = yield* fill("exposed")
      yield* eventually("stored", () => backlogs([...spared, ...exposed]), (all) => all.every((n) => n === 1))
      // A broker looks for expired messages whenever a policy is set, and otherwise only every five minutes.
      const expire = () =>
        api.run(({ namespaces }) => namespaces.setPolicies(namespace, { ttl: "1 second" })).then(() =>
          backlogs(exposed)
        )
      yield* eventually("expired", expire, (all) => all.every((n) => n === 0))
      assert.deepStrictEqual(yield* Effect.promise(() => backlogs(spared)), [1, 1, 1])
    }))

  test("a start warns of an expiry without a retention, and a later dead letter makes its subscription again", () =>
    logged(Effect.fnUntraced(function*(log) {
      const namespace = `public/expiry-${randomUUID()}`
      yield* Effect.promise(() => api.createNamespace(namespace))
      yield* Effect.promise(() => api.request("POST", `namespaces/${namespace}/subscriptionExpirationTime`, 1))
      const topic = texts(`persistent://${namespace}/t`)
      const letters = `${topic.name}-s-DLQ`
      const clock = yield* Clock.Clock
      let skippedNanos = 0n
      const skipping: Clock.Clock = Object.assign(Object.create(clock), {
        monotonicTimeNanosUnsafe: () => clock.monotonicTimeNanosUnsafe() + skippedNanos
      })
      const services = yield* Layer.build(adminLayer)
      const consumer = yield* Consumer.make({ topic, ...shared, deadLetter: {} }).pipe(
        Effect.provideService(Clock.Clock, skipping),
        Effect.provideContext(services)
      )
      yield* eventually("the warning", async () => log.codes(), (codes) => codes.includes("letters_expire"))
      const producer = yield* Producer.make({ topic })
      const writeLetter = Effect.andThen(producer.send("bad"), Effect.flatMap(consumer.receive, consumer.deadLetter))
      yield* writeLetter
      // The expiry does the same, but only after minutes.
      yield* Effect.promise(() => api.run(({ subscriptions }) => subscriptions.delete(letters, "s")))
      skippedNanos = 30_000_000_000n
      yield* writeLetter
      assert.hasAllKeys((yield* Effect.promise(() => api.stats(letters))).subscriptions, ["s"])
    })))

  test("a start warns of a TTL that removes dead letters", () =>
    logged(Effect.fnUntraced(function*(log) {
      const namespace = `public/ttl-${randomUUID()}`
      yield* (yield* PulsarAdmin.PulsarAdmin).namespaces.create(namespace, { ttl: "1 hour" })
      yield* Consumer.make({ topic: texts(`persistent://${namespace}/t`), ...shared, deadLetter: {} })
      yield* eventually("the warning", async () => log.codes(), (codes) => codes.includes("letters_expire"))
      assert.include(log.lines.find(({ code }) => code === "letters_expire")!.text, "t-s-DLQ has a TTL of 1h")
    }, Effect.provide(adminLayer))))

  test("a topic's own expiry of subscriptions counts in place of its namespace's", () =>
    Effect.gen(function*() {
      yield* needs("4.2", "only a namespace has that policy")
      const { namespaces, request, subscriptionExpiry, subscriptions } = yield* PulsarAdmin.PulsarAdmin
      for (const [ofNamespace, ofTopic] of [[0, 5], [90, 0]]) {
        const namespace = `public/expiry-${randomUUID()}`
        yield* namespaces.create(namespace)
        yield* request("POST", `namespaces/${namespace}/subscriptionExpirationTime`, ofNamespace)
        yield* subscriptions.create(`persistent://${namespace}/t`, "s")
        const path = `persistent/${namespace}/t/subscriptionExpirationTime`
        yield* request("POST", `${path}?subscriptionExpirationTime=${ofTopic}`)
        yield* eventually("the policy", () => Effect.runPromise(request("GET", path)), (it) => it === ofTopic)
        const expiry = yield* subscriptionExpiry!(`persistent://${namespace}/t`)
        assert.strictEqual(expiry === undefined ? 0 : Duration.toMinutes(expiry), ofTopic)
      }
    }).pipe(Effect.provide(adminLayer)))

  for (const initialSubscription of [undefined, false] as const) {
    const isKept = initialSubscription === undefined
    test(`trimming ${isKept ? "keeps a dead letter by default" : "deletes a dead letter without a subscription"}`, () =>
      Effect.gen(function*() {
        yield* needs("3.0", "a topic can't be trimmed on request")
        const [topic, letters] = [textTopic(), textTopic()]
        const deadLetter = { topic: letters.name, initialSubscription }
        const consumer = yield* Consumer.make({ topic, ...shared, deadLetter })
        yield* (yield* Producer.make({ topic })).send("a")
        yield* consumer.deadLetter(yield* consumer.receive)
        // Only a closed ledger is trimmed, and an unload closes it.
        yield* Effect.promise(() => api.unload(letters.name))
        yield* (yield* Producer.make({ topic: letters })).send("later")
        const trim = () =>
          api.request("POST", `${letters.name.replace("://", "/")}/trim`).then(() => api.internalStats(letters.name))
        yield* eventually("trimmed", trim, ({ ledgers }) => ledgers.length === (isKept ? 2 : 1))
        const stored = yield* readAll(yield* Reader.make({ topic: letters, start: "earliest" }))
        assert.deepStrictEqual(stored, isKept ? ["a", "later"] : ["later"])
      }))
  }

  test("after a seek into a batch, another Shared consumer gets its earlier messages, unless the broker has batch index acks", (broker) =>
    Effect.gen(function*() {
      const topic = textTopic()
      const seeker = yield* Consumer.make({ topic, ...shared, startPaused: true })
      const receipts = yield* (yield* Producer.make({ topic })).sendAll(["a", "b", "c"])
      yield* seeker.seek(idOf(receipts[1]), { inclusive: true })
      const expected = (yield* Effect.promise(broker.takesBatchIndexAcks)) ? ["b", "c"] : ["a", "b", "c"]
      const other = yield* Consumer.make({ topic, ...shared })
      assert.deepStrictEqual(values(yield* receiveN(other, expected.length)), expected)
    }))
})

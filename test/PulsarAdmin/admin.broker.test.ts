/** The admin client on a real broker. */
import { assert, describe } from "@effect/vitest"
import { Duration, Effect, Schema, Stream } from "effect"
import { randomBytes, randomUUID } from "node:crypto"
import { inject } from "vitest"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import type { MessageId } from "../../src/MessageId.ts"
import * as Producer from "../../src/Producer.ts"
import * as PulsarAdmin from "../../src/PulsarAdmin.ts"
import * as Reader from "../../src/Reader.ts"
import * as TableView from "../../src/TableView.ts"
import { compactTopic } from "../pulsar/compaction.ts"
import { until } from "../support/eventually.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { clientsOf } from "./real.ts"
import { assertRefused, send, suite, tester, texts } from "./suite.ts"

const broker = inject("broker")

describe.skipIf("missing" in broker)("PulsarAdmin on a real broker", () => {
  const layer = clientsOf("missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker)
  const test = tester(layer)
  suite(layer)

  test("creates and deletes a cluster", function*({ clusters }) {
    const name = `c-${randomUUID()}`
    const own = yield* clusters.get("standalone")
    yield* clusters.create(name, { serviceUrl: own.serviceUrl })
    yield* assertRefused(clusters.create(name, { serviceUrl: own.serviceUrl }), PulsarAdmin.isAlreadyThere)
    assert.include(yield* clusters.list, name)
    yield* clusters.delete(name)
    yield* assertRefused(clusters.get(name), PulsarAdmin.isNotFound)
  })

  test("compacts a topic and waits for the end", function*({ topics }, name) {
    const topic = texts(name)
    yield* (yield* Producer.make({ topic, sending: "chunk" })).sendAll(["old", "new"], { key: "k" })
    yield* topics.compact(name)
    const reader = yield* Reader.make({ topic, start: "earliest", readCompacted: true })
    assert.deepStrictEqual((yield* Stream.runCollect(reader.messagesToEnd)).map(({ value }) => value), ["new"])
  })

  test("compaction keeps every key of an encrypting producer", function*({ topics }, name) {
    const [topic, keys] = [texts(name), sourceOf({ a: makePair("P-256") })]
    const producer = yield* Producer.make({ topic, encryption: { keyNames: ["a"], keys } })
    yield* producer.sendAll(["a", "b", "c"], (key) => ({ key }))
    yield* producer.send("new", { key: "a" })
    yield* compactTopic(topics, name)
    const view = yield* TableView.make({ topic, encryption: { keys } })
    assert.deepStrictEqual(Object.fromEntries(yield* view.entries), { a: "new", b: "b", c: "c" })
  })

  test("a schema with a changed field is reported as incompatible", function*({ schemas }, topic) {
    yield* schemas.create(topic, Codec.json(Schema.Struct({ id: Schema.String })).schemaInfo!)
    assert.isFalse(yield* schemas.isCompatible(topic, Codec.json(Schema.Struct({ id: Schema.Boolean })).schemaInfo!))
  })

  test(
    "an idle partition that the broker deleted counts as empty, and its topic can be read",
    function*({ subscriptions, topics }, name) {
      yield* topics.create(name, { partitions: 2 })
      yield* send(`${name}-partition-1`, ["a"])
      yield* topics.delete(`${name}-partition-0`)
      assert.isEmpty((yield* PulsarAdmin.diagnose(name)).findings)
      assert.isEmpty(yield* subscriptions.list(name))
      assert.hasAllKeys(yield* topics.internalStats(name), [`${name}-partition-1`])
      const reader = yield* Reader.make({ topic: texts(name), start: "earliest", createTopic: false })
      assert.lengthOf(yield* Stream.runCollect(reader.deliveriesToEnd), 1)
    }
  )

  test("the error for a refused policy says that the namespace was created", function*({ namespaces }) {
    const namespace = `public/n-${randomUUID()}`
    const error = yield* Effect.flip(namespaces.create(namespace, {
      backlogQuota: { size: "2 GiB", policy: "producer_exception" },
      retention: { size: "1 GiB" }
    }))
    assert.include(error.message, `has made the namespace, but not all policies of ${namespace}`)
    assert.isTrue(PulsarAdmin.isConflict(error))
  })

  test("retention and quotas change in one call, in any order", function*({ namespaces, topics }) {
    const namespace = `public/n-${randomUUID()}`
    const topic = `${namespace}/t`
    yield* namespaces.create(namespace)
    yield* topics.create(topic)
    const limits = (gibibytes: number, days: number) =>
      [
        ["backlogQuota", { size: gibibytes * 2 ** 30, policy: "producer_exception" }],
        ["retention", { size: `${(gibibytes + 1) * 1024} MiB` as "1 MiB", time: Duration.days(days + 1) }],
        ["backlogAgeQuota", { age: Duration.days(days), policy: "producer_exception" }]
      ] as const
    for (const [calls, name] of [[namespaces, namespace], [topics, topic]] as const) {
      for (
        const changes of [
          limits(1, 1),
          limits(20, 20),
          limits(11, 1).toReversed(),
          limits(20, 1),
          limits(11, 20),
          limits(20, 1)
        ]
      ) {
        yield* calls.setPolicies(name, Object.fromEntries(changes))
        assert.deepStrictEqual(yield* calls.policies(name), Object.fromEntries(changes))
      }
    }
  })

  test("a peek that the broker can't answer names the cause", function*({ adminUrl, subscriptions, topics }, name) {
    yield* subscriptions.create(name, "s")
    const options = { topic: texts(name), sending: "chunk", maxMessageSize: 12_000, compression: "zlib" } as const
    const producer = yield* Producer.make(options)
    const id = (yield* producer.send("a", { properties: { long: "x".repeat(9000) } })) as MessageId
    for (const peek of [subscriptions.peek(name, "s"), topics.peek(name, id)]) {
      assert.match((yield* Effect.flip(peek)).message, /HTTP 500.*properties.*8 KB.*Reader/)
    }
    const chunked = (yield* producer.send(randomBytes(15_000).toString("hex"))) as MessageId
    const hasty = yield* Effect.provide(
      PulsarAdmin.make({ adminUrl, operationTimeout: 300 }),
      PulsarAdmin.layerHttpClient()
    )
    assert.match((yield* Effect.flip(hasty.topics.peek(name, chunked.firstChunk!))).message, /compressed.*Reader/)
  })

  test("a peeked chunk has its index and the chunk count", function*({ subscriptions }, name) {
    const producer = yield* Producer.make({ topic: texts(name), sending: "chunk", maxMessageSize: 2000 })
    yield* subscriptions.create(name, "s")
    yield* producer.send("x".repeat(3000))
    const peeked = yield* subscriptions.peek(name, "s", 2)
    assert.deepStrictEqual(peeked.map(({ chunk }) => chunk), [{ index: 0, count: 2 }, { index: 1, count: 2 }])
  })

  test("the diagnosis reports a subscription that is blocked by unacknowledged messages", function*({ topics }, name) {
    yield* topics.create(name)
    yield* topics.setPolicies(name, { maxUnackedPerSubscription: 5 })
    yield* Consumer.make({ topic: texts(name), subscription: "s", type: "shared" })
    yield* send(name, Array(50).fill("x"))
    const { findings } = yield* until(
      PulsarAdmin.diagnose(name, { stalledAfter: "1 hour" }),
      ({ findings }) => findings.length > 0
    )
    assert.deepInclude(findings[0], { cause: "blocked", subscription: "s", partitions: [name] })
  })
})

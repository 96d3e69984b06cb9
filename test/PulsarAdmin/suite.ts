/** The admin client on any broker. TestBroker and a real Pulsar both run these tests. */
import { assert, it } from "@effect/vitest"
import { Duration, Effect, type Layer, Schema, type Scope } from "effect"
import { randomUUID } from "node:crypto"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import { MessageId } from "../../src/MessageId.ts"
import * as Producer from "../../src/Producer.ts"
import * as PulsarAdmin from "../../src/PulsarAdmin.ts"
import type * as PulsarClient from "../../src/PulsarClient.ts"
import type * as PulsarError from "../../src/PulsarError.ts"
import * as Topic from "../../src/Topic.ts"
import { until } from "../support/eventually.ts"

export type Services = PulsarAdmin.PulsarAdmin | PulsarClient.PulsarClient

export const texts = (name: string) => Topic.make(name, { codec: Codec.string })

export const assertRefused = (call: PulsarAdmin.Call<unknown>, guard: (error: PulsarError.PulsarError) => boolean) =>
  Effect.map(Effect.flip(call), (error) => assert.isTrue(guard(error), `${error.reason._tag}: ${error.message}`))

/** Makes tests that get the admin client and the name of a topic that does not exist yet. */
export const tester =
  (layer: Layer.Layer<Services, unknown>) =>
  (
    title: string,
    body: (
      admin: PulsarAdmin.PulsarAdmin,
      topic: string
    ) => Generator<Effect.Effect<unknown, unknown, Services | Scope.Scope>, void, never>
  ) =>
    it.live(
      title,
      () =>
        PulsarAdmin.PulsarAdmin.use((admin) =>
          Effect.gen(() => body(admin, `persistent://public/default/admin-${randomUUID()}`))
        ).pipe(Effect.scoped, Effect.provide(layer))
    )

export const send = (topic: string, values: ReadonlyArray<string>) =>
  Effect.scoped(
    Effect.flatMap(Producer.make({ topic: texts(topic), sending: "chunk" }), (producer) => producer.sendAll(values))
  )

export const suite = (layer: Layer.Layer<Services, unknown>): void => {
  const test = tester(layer)
  const { isAlreadyThere, isConflict, isNotFound } = PulsarAdmin

  test(
    "creates a namespace, 16 partitions and a subscription at a timestamp, resets it, and deletes everything",
    function*(admin) {
      const { namespaces, subscriptions, tenants, topics } = admin
      const tenant = `t-${randomUUID()}`
      const namespace = `${tenant}/shop`
      const topic = `persistent://${namespace}/orders`
      yield* tenants.create(tenant, { adminRoles: ["ops"] })
      assert.deepStrictEqual((yield* tenants.get(tenant)).adminRoles, ["ops"])
      yield* namespaces.create(namespace, { retention: { time: "7 days" } })
      assert.deepStrictEqual((yield* namespaces.policies(namespace)).retention, { time: Duration.days(7) })
      yield* topics.create(topic, { partitions: 16 })
      assert.deepStrictEqual(yield* namespaces.list(tenant), [namespace])
      assert.deepStrictEqual(yield* topics.list(namespace), [topic])

      yield* send(topic, Array(32).fill("early"))
      const at = Date.now() + 1
      yield* until(Effect.sync(Date.now), (now) => now > at)
      yield* send(topic, Array(48).fill("late"))
      yield* subscriptions.create(topic, "billing", { at: new Date(at) })
      assert.strictEqual(yield* subscriptions.backlog(topic, "billing"), 48)
      for (const [to, backlog] of [["earliest", 80], ["latest", 0], [{ ago: "1 hour" }, 80], [at, 48]] as const) {
        yield* subscriptions.reset(topic, "billing", to)
        assert.strictEqual(yield* subscriptions.backlog(topic, "billing"), backlog)
      }
      const stats = yield* topics.stats(topic)
      assert.deepStrictEqual([stats.msgInCounter, Object.keys(stats.partitions).length], [80, 16])

      yield* assertRefused(tenants.create(tenant), isAlreadyThere)
      yield* assertRefused(namespaces.create(namespace), isAlreadyThere)
      yield* assertRefused(namespaces.delete(namespace), isConflict)
      yield* assertRefused(tenants.delete(tenant), isConflict)
      yield* subscriptions.delete(topic, "billing")
      yield* topics.delete(topic)
      yield* namespaces.delete(namespace)
      yield* tenants.delete(tenant)
      assert.notInclude(yield* tenants.list, tenant)
      yield* assertRefused(topics.list(namespace), isNotFound)
    }
  )

  test(
    "errors distinguish missing, existing and busy resources, and a read creates nothing",
    function*({ subscriptions, topics }, topic) {
      for (const call of [topics.stats, topics.partitions, topics.delete, subscriptions.list]) {
        yield* assertRefused(call(topic), isNotFound)
      }
      assert.isFalse(yield* topics.exists(topic))
      yield* topics.create(topic)
      assert.isTrue(yield* topics.exists(topic))
      yield* assertRefused(topics.create(topic), isAlreadyThere)
      yield* assertRefused(topics.setPartitions(topic, 2), isConflict)
      for (const call of [subscriptions.peek, subscriptions.backlog, subscriptions.skipAll, subscriptions.delete]) {
        yield* assertRefused(call(topic, "constructor"), isNotFound)
      }
      assert.isEmpty(yield* subscriptions.list(topic))
      yield* Consumer.make({ topic: texts(topic), subscription: "s" })
      yield* assertRefused(subscriptions.create(topic, "s"), isAlreadyThere)
      yield* assertRefused(subscriptions.delete(topic, "s"), isConflict)
      yield* assertRefused(topics.delete(topic), isConflict)
    }
  )

  test("peek, skip, reset to an id and expire work with unusual names", function*({ subscriptions, topics }, base) {
    const [topic, name] = [`${base} ü+?#`, "a b+ü?%"]
    yield* topics.create(topic)
    yield* subscriptions.create(topic, name)
    yield* send(topic, ["a", "b"])
    const producer = yield* Producer.make({ topic: texts(topic), compression: "lz4" })
    yield* producer.sendAll(["c", "d"], { key: "k€", properties: { Name: "€" }, eventTime: 5 })
    const peeked = yield* subscriptions.peek(topic, name, 10)
    assert.deepStrictEqual(peeked.map(({ payload }) => `${Buffer.from(payload!)}`), ["a", "b", "c", "d"])
    assert.deepInclude(peeked[3], { key: "k€", properties: { Name: "€" }, eventTime: 5 })
    assert.hasAllKeys((yield* topics.internalStats(topic))[topic].cursors, [name])

    const next = (name: string) =>
      Effect.map(subscriptions.peek(topic, name), (all) => all.map((one) => `${Buffer.from(one.payload!)}`))
    yield* subscriptions.skip(topic, name, 2)
    assert.deepStrictEqual(yield* next(name), ["c"])
    yield* subscriptions.reset(topic, name, peeked[1].messageId)
    assert.deepStrictEqual(yield* next(name), ["b"])
    yield* subscriptions.create(topic, "second", { at: peeked[1].messageId })
    assert.deepStrictEqual(yield* next("second"), ["b"])
    yield* subscriptions.skipAll(topic, "second")
    assert.isEmpty(yield* next("second"))
    yield* subscriptions.expire(topic, "second", "1 second")
    yield* until(Effect.sync(Date.now), (now) => now > peeked[3].publishTime + 1600)
    yield* subscriptions.expire(topic, name, "1 second")
    yield* until(subscriptions.backlog(topic, name), (backlog) => backlog === 0)
  })

  test("adds, looks up, unloads and terminates partitions", function*({ subscriptions, topics }, topic) {
    yield* topics.create(topic, { partitions: 1 })
    yield* topics.setPartitions(topic, 2)
    yield* assertRefused(topics.setPartitions(topic, 1), isConflict)
    assert.strictEqual(yield* topics.partitions(topic), 2)
    yield* subscriptions.create(topic, "s")
    const second = `${topic}-partition-1`
    yield* send(second, ["a", "b"])
    const last = (yield* topics.lastMessageIds(topic))[second]
    yield* subscriptions.reset(topic, "s", last)
    assert.deepStrictEqual((yield* subscriptions.peek(topic, "s", 5)).map(({ messageId }) => `${messageId}`), [
      `${last}`
    ])
    assert.match((yield* Effect.flip(subscriptions.skip(topic, "s", 1))).message, /needs one partition/)
    assert.match((yield* topics.lookup(topic))[second].brokerUrl, /^pulsar:/)
    assert.strictEqual(`${(yield* topics.terminate(topic))[second]}`, `${last}`)
    yield* topics.unload(topic)
    assert.strictEqual((yield* Effect.flip(send(second, ["c"]))).reason._tag, "TopicTerminatedError")
  })

  test("sets, reads and removes every policy", function*({ namespaces, topics }) {
    const namespace = `public/n-${randomUUID()}`
    const topic = `${namespace}/t`
    const common = {
      backlogQuota: { size: 1 << 20, policy: "producer_exception" },
      backlogAgeQuota: { age: Duration.hours(1), policy: "consumer_backlog_eviction" },
      retention: { time: Duration.days(1), size: "1024 MiB" },
      ttl: Duration.hours(2),
      deduplication: true,
      schemaCompatibility: "FORWARD",
      maxUnackedPerConsumer: 7,
      maxUnackedPerSubscription: 8
    } as const
    const removal = (policies: object) =>
      Object.fromEntries(Object.keys(policies).reverse().map((name) => [name, null]))
    const ofNamespace = { ...common, autoCreateTopics: false, autoCreateSubscriptions: true }
    yield* namespaces.create(namespace, ofNamespace)
    assert.deepStrictEqual(yield* namespaces.policies(namespace), ofNamespace)
    assert.isTrue(isNotFound(yield* Effect.flip(send(topic, ["a"]))))
    yield* topics.create(topic)
    assert.strictEqual((yield* topics.stats(topic)).deduplicationStatus, "Enabled")
    yield* namespaces.setPolicies(namespace, removal(ofNamespace))
    assert.deepStrictEqual(yield* namespaces.policies(namespace), {})

    const ofTopic = { ...common, maxMessageSize: 2048 }
    yield* topics.setPolicies(topic, { ...common, maxMessageSize: "2 KiB" })
    assert.deepStrictEqual(yield* topics.policies(topic), ofTopic)
    yield* topics.setPolicies(topic, removal(ofTopic))
    assert.deepStrictEqual(yield* topics.policies(topic), {})
    yield* namespaces.setPolicies(namespace, { autoCreateTopics: { partitions: 3 } })
    assert.deepStrictEqual(yield* namespaces.policies(namespace), { autoCreateTopics: { partitions: 3 } })
  })

  test("registers, compares and deletes schemas", function*({ schemas, topics }, topic) {
    const order = Codec.json(Schema.Struct({ id: Schema.String })).schemaInfo!
    const text = { type: "STRING", name: "", data: new Uint8Array(), properties: {} } as const
    yield* topics.create(topic)
    assert.isEmpty(yield* schemas.versions(topic))
    yield* schemas.create(topic, order)
    assert.deepInclude((yield* schemas.versions(topic))[0], {
      version: 0,
      type: "JSON",
      data: `${Buffer.from(order.data)}`
    })
    assert.isTrue(yield* schemas.isCompatible(topic, order))
    assert.isFalse(yield* schemas.isCompatible(topic, text))
    yield* assertRefused(schemas.create(topic, text), ({ reason }) => reason._tag === "IncompatibleSchemaError")
    yield* schemas.delete(topic)
    assert.isEmpty(yield* schemas.versions(topic))
  })

  test("keeps the schemas of topics with odd names apart", function*({ schemas, topics }, base) {
    const text = Codec.string.schemaInfo!
    const [plus, blank, percent] = [`${base}+b`, `${base} b`, `${base}50%`]
    for (const name of [plus, blank, percent]) {
      yield* topics.create(name)
      yield* send(name, ["a"])
      assert.lengthOf(yield* schemas.versions(name), 1, name)
    }
    assert.isFalse(yield* schemas.isCompatible(plus, { ...text, type: "INT32" }))
    yield* schemas.delete(plus)
    assert.deepStrictEqual([(yield* schemas.versions(plus)).length, (yield* schemas.versions(blank)).length], [0, 1])
  })

  test("refuses a number whose unit Pulsar's tools count otherwise", function*({ subscriptions, topics }, topic) {
    yield* subscriptions.create(topic, "s")
    const policy = "producer_exception"
    const mistakes = [
      [topics.setPolicies(topic, { ttl: 3600 }), `"3600 seconds"`],
      [topics.setPolicies(topic, { retention: { time: 60 } }), `"60 minutes"`],
      [topics.setPolicies(topic, { deduplication: true, retention: { size: 20480 } }), `"20480 MiB"`],
      [topics.setPolicies(topic, { backlogAgeQuota: { age: 60, policy } }), `"60 seconds"`],
      [topics.setPolicies(topic, { ttl: 3600n }), `"3600 seconds"`],
      [subscriptions.expire(topic, "s", 3600), `"3600 seconds"`],
      [subscriptions.reset(topic, "s", { ago: 3600 }), `"3600 seconds"`],
      [subscriptions.create(topic, "new", { at: { ago: 3600 } }), `"3600 seconds"`]
    ] as const
    for (const [call, advice] of mistakes) assert.include((yield* Effect.flip(call)).message, `write ${advice}`)
    assert.deepStrictEqual(yield* topics.policies(topic), {})
    yield* subscriptions.reset(topic, "s", { ago: "3600 seconds" })
    yield* topics.setPolicies(topic, { ttl: "3600 seconds", retention: { time: "60 minutes", size: "20480 MiB" } })
    const retention = { time: Duration.hours(1), size: "20480 MiB" } as const
    assert.deepStrictEqual(yield* topics.policies(topic), { ttl: Duration.hours(1), retention })
    yield* topics.setPolicies(topic, { ttl: 0, retention: { time: Infinity, size: Infinity } })
    assert.deepStrictEqual(yield* topics.policies(topic), { ttl: Duration.zero, retention: {} })
  })

  test("reset refuses an id of another topic, and a time in the future", function*({ subscriptions }, topic) {
    const [older] = yield* send(`${topic}-older`, ["c"])
    yield* subscriptions.create(topic, "s")
    const [own] = yield* send(topic, ["a", "b"])
    const [foreign] = yield* send(`${topic}-other`, ["c"])
    const [beyond, future] = [new MessageId((own as MessageId).ledgerId, 3n), new Date("2062-12-25")]
    const mistakes = [[foreign, "not on this"], [beyond, "not on this"], [older, `"earliest"`], [future, `"latest"`]]
    for (const [to, words] of mistakes as Array<[MessageId | Date, string]>) {
      for (const call of [subscriptions.reset(topic, "s", to), subscriptions.create(topic, "new", { at: to })]) {
        assert.include((yield* Effect.flip(call)).message, words)
      }
    }
    assert.deepStrictEqual([yield* subscriptions.backlog(topic, "s"), yield* subscriptions.list(topic)], [2, ["s"]])
    // Retained for the moves back.
    yield* subscriptions.create(topic, "keeper", { at: "earliest" })
    // A clock may be a little ahead.
    for (
      const [to, backlog] of [["latest", 0], ["earliest", 2], [Date.now() + 30_000, 0], [own as MessageId, 2]] as const
    ) {
      yield* subscriptions.reset(topic, "s", to)
      assert.strictEqual(yield* subscriptions.backlog(topic, "s"), backlog)
    }
  })

  test("creating a subscription doesn't move an existing cursor", function*({ subscriptions, topics }, topic) {
    yield* topics.create(topic, { partitions: 2 })
    yield* subscriptions.create(`${topic}-partition-0`, "s")
    yield* send(`${topic}-partition-0`, ["a", "b", "c"])
    yield* send(`${topic}-partition-1`, ["d"])
    const at = Date.now() + 1
    yield* subscriptions.create(topic, "s", { at })
    assert.strictEqual(yield* subscriptions.backlog(`${topic}-partition-0`, "s"), 3)
    assert.strictEqual(yield* subscriptions.backlog(`${topic}-partition-1`, "s"), 0)
    yield* assertRefused(subscriptions.create(topic, "s", { at }), isAlreadyThere)
  })

  test(
    "expire drops nothing from a backlog of recent messages that has a consumer",
    function*({ subscriptions }, name) {
      yield* Consumer.make({ topic: texts(name), subscription: "s" })
      yield* send(name, ["a"])
      yield* subscriptions.expire(name, "s", "7 days")
      assert.strictEqual(yield* subscriptions.backlog(name, "s"), 1)
    }
  )

  test("names the cause of each subscription that stands still", function*({ subscriptions, topics }, name) {
    yield* topics.create(name, { partitions: 2 })
    const topic = texts(name)
    yield* subscriptions.create(name, "nobody")
    for (const type of ["shared", "exclusive"] as const) {
      yield* Consumer.make({ topic, subscription: `${type} paused`, type, startPaused: true })
      yield* Consumer.make({ topic, subscription: `${type} hangs`, type })
      const working = yield* Consumer.make({ topic, subscription: `${type} works`, type })
      yield* Effect.forkScoped(working.run(() => Effect.void))
    }
    yield* send(name, ["a", "b", "c", "d"])
    yield* until(
      topics.stats(name),
      ({ subscriptions: all }) =>
        ["shared", "exclusive"].every((type) =>
          all[`${type} works`].msgBacklog === 0 && all[`${type} hangs`].msgOutCounter === 4
        )
    )
    const causes = (stalledAfter: Duration.Input) =>
      Effect.map(
        PulsarAdmin.diagnose(name, { stalledAfter }),
        ({ findings }) => Object.fromEntries(findings.map(({ cause, subscription }) => [subscription, cause]))
      )
    assert.deepStrictEqual(yield* causes("1 hour"), { nobody: "noConsumer" })
    assert.deepStrictEqual(yield* causes(0), {
      nobody: "noConsumer",
      "shared paused": "noPermits",
      "exclusive paused": "noPermits",
      "shared hangs": "notAcknowledging",
      "exclusive hangs": "notAcknowledging"
    })
  })
}

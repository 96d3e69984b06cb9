/**
 * The commands of an operator on a real broker. `FULL_SIZE=1` copies 100,000 messages and resends 1,000 letters.
 */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, describe } from "@effect/vitest"
import { Data, Effect, Fiber, Schema, Stream } from "effect"
import { randomBytes, randomUUID } from "node:crypto"
import { inject } from "vitest"
import * as FileSystemStore from "../../src/ClaimCheck/fileSystemStore.ts"
import type { Note } from "../../src/cli/topics/notes.ts"
import { parseJson } from "../../src/Codec/plainData.ts"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, type Message, Producer, Reader, Topic } from "../../src/index.ts"
import { caseOf, fromHex } from "../Codec/golden.ts"
import { clientsOf } from "../PulsarAdmin/real.ts"
import { send, tester, texts } from "../PulsarAdmin/suite.ts"
import { until } from "../support/eventually.ts"
import { assertFailure, begin, folder, jsonLines, run, runOk, sha256 } from "./runCli.ts"

const broker = inject("broker")
const isFull = process.env["FULL_SIZE"] === "1"

class Declined extends Data.TaggedError("Declined")<{ readonly message: string }> {}

const fieldsOf = (message: Message.Envelope) => ({
  bytes: message.payload && sha256(message.payload),
  key: message.key,
  keyBytes: message.keyBytes?.join(),
  orderingKey: message.orderingKey?.join(),
  properties: message.properties,
  eventTime: message.eventTime,
  schemaVersion: message.schemaVersion?.join(),
  isChunked: message.isChunked
})

const raw = (name: string) => Topic.make(name, { codec: Codec.nullable(ClaimCheck.frames) })
const stored = (name: string) =>
  Effect.scoped(Effect.flatMap(
    Reader.make({ topic: raw(name), start: "earliest" }),
    (reader) => Stream.runCollect(Stream.map(reader.messagesToEnd, fieldsOf))
  ))

describe.skipIf("missing" in broker)("operating a real broker", () => {
  const urls = "missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker
  const test = tester(clientsOf(urls))
  const env = { PULSAR_URL: urls.serviceUrl, PULSAR_ADMIN_URL: urls.adminUrl }
  const cli = (...args: ReadonlyArray<string>) => runOk([...args, "--quiet"], { env })
  const json = (...args: ReadonlyArray<string>) => Effect.map(cli(...args, "--json"), jsonLines)

  test(
    "skip and letters resend fit a letter into the topics' own size limit, and keep the others' order",
    function*(admin, name) {
      const dead = `${name}-s-DLQ`
      const large = Buffer.alloc(200_000, "a")
      for (const topic of [name, dead]) {
        const producer = yield* Producer.make({ topic: raw(topic) })
        yield* admin.topics.setPolicies(topic, { maxMessageSize: 100_000 })
        yield* Effect.eventually(Effect.flip(producer.send(large)))
        yield* admin.subscriptions.create(topic, "s", { at: "latest" })
      }
      const values = [large, ...Array.from({ length: 40 }, (_, i) => Buffer.from(String(i)))]
      const ids = yield* (yield* Producer.make({ topic: raw(name), compression: "zlib", batching: false })).sendAll(
        values
      )
      yield* cli("skip", name, "-s", "s", ...ids.flatMap((id) => ["--id", String(id)]), "--dead-letter", "--yes")
      yield* cli("letters", "resend", dead, "-s", "s", "--yes")
      const consumer = yield* Consumer.make({ topic: raw(name), subscription: "s" })
      const copies = (yield* Effect.replicateEffect(consumer.receive, 41)).map(({ value }) =>
        String(Buffer.from(value!))
      )
      assert.deepStrictEqual(copies.filter((value) => value !== String(large)), values.slice(1).map(String))
    }
  )

  test("a topic goes to a file and back: bytes, keys, properties, order by key", function*(admin, name) {
    const length = isFull ? 100_000 : 1000
    const copy = `${name}-copy`
    for (const [topic, partitions] of [[name, 3], [copy, 2]] as const) {
      yield* admin.topics.create(topic, { partitions })
      yield* admin.subscriptions.create(topic, "keep")
    }
    yield* (yield* Producer.make({ topic: raw(name) })).sendAll(
      Array.from(
        { length },
        (_, i) => i % 97 === 0 ? null : i % 2 === 0 ? randomBytes(i % 200) : Buffer.from(`ü\r\n${i}`)
      ),
      (_, i) => ({
        key: i % 5 === 0 ? Uint8Array.of(255, i % 7) : `k${i % 50}`,
        properties: { i: `${i}` },
        eventTime: i + 1
      })
    )
    const stdin = yield* cli("read", name, "--json")
    const [summary] = jsonLines(yield* runOk(["produce", copy, "--json", "--summary", "-q"], { env, stdin }))
    assert.deepStrictEqual([summary.messages, new Set(summary.messageIds).size], [length, length])
    const byKey = (topic: string) => Effect.map(stored(topic), (all) => Object.groupBy(all, ({ key }) => key!))
    assert.deepStrictEqual(yield* byKey(copy), yield* byKey(name))
  })

  test("read and consume show Java's Avro and Protobuf values with all their digits", function*(_, prefix) {
    const valueOf = (line: unknown) => (parseJson(String(line)) as { value: object }).value
    for (
      const [kind, fields] of [
        ["avro-order", { big: -(2n ** 63n) }],
        ["protobuf-native", {
          color: "GREEN",
          stock: { x: -7 }
        }]
      ] as const
    ) {
      const { messages: [{ hex }], schema } = caseOf(kind)
      const topic = Topic.make(`${prefix}-${kind}`, { codec: Codec.encodedAs("message") })
      yield* (yield* Producer.make({ topic })).send({ payload: fromHex(hex), schema })
      assert.deepInclude(valueOf(yield* cli("read", topic.name, "--json")), fields)
      const consumed = yield* cli("consume", topic.name, "-ss", "--position", "earliest", "-n1", "--json")
      assert.deepInclude(valueOf(consumed), fields)
    }
  })

  test("an Avro value is shown as JSON, and its copy keeps the schema", function*({ schemas }, name) {
    const codec = Codec.avro(Schema.Struct({ id: Schema.String, data: Schema.Uint8Array }))
    yield* (yield* Producer.make({ topic: Topic.make(name, { codec }) })).send({ id: "a", data: Uint8Array.of(255) })
    const stdin = yield* cli("consume", name, "-ss", "--position", "Earliest", "-n1", "--json")
    assert.deepStrictEqual(jsonLines(stdin)[0].value, { id: "a", data: "/w==" })
    yield* runOk(["produce", `${name}-copy`, "--json"], { env, stdin })
    assert.deepStrictEqual(yield* schemas.versions(`${name}-copy`), yield* schemas.versions(name))
    assert.deepStrictEqual(yield* stored(`${name}-copy`), yield* stored(name))
  })

  test(
    "read starts at any position, and no read-only command leaves a topic or a subscription",
    function*({ subscriptions, topics }, name) {
      assertFailure(yield* run(["read", name], { env }), 1, /does not exist/)
      assertFailure(yield* run(["consume", name, "-s", "s", "--no-create"], { env }), 1, /does not exist/)
      assert.isFalse(yield* topics.exists(name))
      yield* topics.create(name, { partitions: 2 })
      yield* subscriptions.create(name, "keep")
      const first = `${name}-partition-0`
      const producer = yield* Producer.make({
        topic: texts(first),
        sending: "auto",
        batching: { mixKeys: true },
        maxMessageSize: 1000
      })
      const [, b] = yield* producer.sendAll(["a", "b", "c"], (key) => ({ key, properties: { kind: "early" } }))
      yield* topics.unload(name)
      const time = new Date()
      yield* producer.send("d".repeat(5000))
      yield* producer.send("e")
      const initials = (output: unknown) => `${output}`.replace(/(.).*\n/g, "$1")
      const read = (...args: ReadonlyArray<string>) => Effect.map(cli("read", name, ...args), initials)
      assert.strictEqual(yield* read("--from", `${b}`, "-n3"), "bcd")
      assert.strictEqual(yield* read("--from", time.toISOString()), "de")
      assert.strictEqual(yield* read("--last", "1", "--key", "b", "-p", "kind=early"), "b")
      const following = yield* begin(["read", name, "--last", "3", "--follow", "-n4"], { env })
      yield* until(() => following.written().endsWith("e\n"))
      yield* send(`${name}-partition-1`, ["f"])
      assert.strictEqual(initials((yield* following.ended).stdout), "cdef")
      assert.deepStrictEqual(yield* until(subscriptions.list(name), ({ length }) => length === 1), ["keep"])
    }
  )

  test(
    "stats reports stall causes, and skip, reset and unsubscribe need confirmation",
    function*({ subscriptions, topics }, name) {
      yield* topics.create(name)
      yield* topics.setPolicies(name, { maxUnackedPerConsumer: 5 })
      const topic = texts(name)
      yield* subscriptions.create(name, "s")
      yield* Consumer.make({ topic, subscription: "paused", startPaused: true })
      yield* Consumer.make({ topic, subscription: "greedy", type: "shared" })
      yield* Effect.forkScoped(
        (yield* Consumer.make({ topic, subscription: "hung" })).run(() => Effect.never, { drainTimeout: 0 })
      )
      yield* send(name, Array(20).fill("x"))
      yield* until(
        topics.stats(name),
        ({ subscriptions: { greedy, hung } }) => greedy.unackedMessages >= 5 && hung.msgOutCounter > 0
      )
      const shown = `${yield* cli("stats", name, "--stalled-after", "0s", "--interval", "100ms")}`
      for (
        const row of [
          /^greedy .* blocked$/m,
          /^hung .* held or hanging$/m,
          /^paused .* no permits$/m,
          /^s +None +20 .* no consumer$/m
        ]
      ) {
        assert.match(shown, row)
      }
      assert.lengthOf(`${yield* cli("top", name, "-n2", "--interval", "100ms")}`.trim().split("\n"), 1 + 2 * 4)

      assertFailure(yield* run(["skip", name, "-s", "s", "--all"], { env }), 2, /would skip all .*20 entries.*--yes/)
      assert.include((yield* json("skip", name, "-s", "s", "-n5", "-y"))[0], { backlogBefore: 20, backlog: 15 })
      assert.include((yield* json("reset", name, "-s", "s", "--to", "1h", "-y"))[0], { backlog: 20 })
      yield* cli("unsubscribe", name, "-s", "s", "--yes")
      assert.deepStrictEqual((yield* json("subscriptions", name)).map(({ name }) => name), ["greedy", "hung", "paused"])
    }
  )

  test("stats names held keys and outages as causes, beside hanging handlers", function*(_, name) {
    const tried = new Set<string>()
    for (const [subscription, action] of [["held", "nack"], ["down", "outage"]] as const) {
      const consumer = yield* Consumer.make({ topic: texts(name), subscription, type: "keyShared" })
      const fail = () => Effect.andThen(Effect.sync(() => tried.add(subscription)), new Declined({ message: "no" }))
      yield* Effect.forkScoped(consumer.run(fail, { onFailure: () => action }))
    }
    yield* (yield* Producer.make({ topic: texts(name) })).send("x", { key: "k" })
    yield* until(() => tried.size === 2)
    const shown = `${yield* cli("stats", name, "--stalled-after", "0s", "--interval", "100ms")}`
    assert.match(shown, /^down .* held or hanging\nheld .* held or hanging$/m)
    assert.match(shown.replaceAll(/\s+/g, " "), /messages hold their keys, .* an outage, or its handlers hang/)
  })

  test("stats shows the age of a message whose handler hangs while the others go on", function*(admin, name) {
    const consumer = yield* Consumer.make({ topic: texts(name), subscription: "s", type: "shared" })
    yield* Effect.forkScoped(
      consumer.run(({ value }) => value === "hangs" ? Effect.never : Effect.void, { concurrency: 2, drainTimeout: 0 })
    )
    yield* send(name, ["hangs"])
    const ageOf = Effect.map(json("subscriptions", name), ([{ backlogAgeSeconds }]) => backlogAgeSeconds)
    yield* until(ageOf, (seconds) => seconds >= 2)
    yield* send(name, ["a", "b"])
    yield* until(admin.subscriptions.backlog(name, "s"), (backlog) => backlog === 1)
    assert.match(`${yield* cli("stats", name, "--interval", "0")}`, /^s +Shared +1 .* ([2-9]|\d\d)s +ok$/m)
    assert.deepStrictEqual((yield* json("read", name, "-s", "s")).map(({ text }) => text), ["hangs"])
  })

  test("stats and top report an exceeded size or age quota, beside a healthy consumer", function*(admin, name) {
    yield* admin.subscriptions.create(name, "s")
    yield* Effect.forkScoped(
      (yield* Consumer.make({ topic: texts(name), subscription: "well" })).run(() => Effect.void)
    )
    yield* send(name, Array(4).fill("x".repeat(10_000)))
    yield* admin.topics.setPolicies(name, {
      backlogQuota: { size: 10_000, policy: "producer_exception" },
      backlogAgeQuota: { age: "1 second", policy: "producer_exception" }
    })
    const stats = Effect.map(cli("stats", name, "--interval", "0"), String)
    const shown = yield* until(stats, (text) => /of s exceeds the backlog quota of 1 seconds/.test(text))
    assert.match(shown, /^the topic is full: the backlog of s exceeds the backlog quota of 10000 bytes/m)
    assert.include(`${yield* cli("top", name, "-n1", "--interval", "100ms")}`, "over quota")
  })

  test("deleting one partition keeps the schema of the others' messages", function*({ schemas, topics }, name) {
    yield* topics.create(name, { partitions: 2 })
    yield* send(name, ["a", "b"])
    yield* cli("delete", `${name}-partition-1`, "--force", "--yes")
    assert.lengthOf(yield* schemas.versions(name), 1)
  })

  describe("notes", () => {
    const notesOf = (topic: string) =>
      Effect.map(
        json("stats", topic, "--interval", "0"),
        ([{ notes }]) => notes.map(({ code, subscription, topic }: Note) => [code, subscription ?? topic])
      )
    const warningsOf = (...args: ReadonlyArray<string>) =>
      Effect.map(run(["letters", ...args], { env }), ({ code, stderr }) => {
        assert.strictEqual(code, 0)
        return stderr
      })

    test("stats and letters tell of a namespace's TTL on dead letters and retries", function*(admin) {
      const namespace = `public/notes-${randomUUID()}`
      yield* admin.namespaces.create(namespace, { ttl: "1 hour" })
      const [name, dlq, retry, failed] = ["t", "t-s-DLQ", "t-s-RETRY", "failed"]
        .map((local) => `persistent://${namespace}/${local}`)
      yield* admin.topics.create(dlq, { partitions: 2 })
      yield* admin.subscriptions.create(name, "s")
      assert.deepStrictEqual(yield* notesOf(name), [["letters_expire", dlq]])
      for (const topic of [dlq, retry, failed]) yield* admin.subscriptions.create(topic, "s")
      assert.deepStrictEqual(yield* notesOf(name), [["letters_expire", dlq], ["letters_expire", retry]])
      assert.deepStrictEqual(yield* notesOf(`${dlq}-partition-1`), [["letters_expire", dlq]])
      assert.deepStrictEqual(yield* notesOf(failed), [])
      assert.match(yield* warningsOf(failed, "--json"), /warn: \S+failed has a TTL of 1h, .* dead letters/)
      assert.strictEqual(yield* warningsOf(failed, "--all"), "")

      const shown = `${yield* cli("stats", retry, "--interval", "0")}`
      const cure = /^note: .* retries that still wait; run effect-pulsar (.*)$/m.exec(shown)![1]
      yield* cli(...cure.split(" "), "--yes")
      assert.deepStrictEqual(yield* notesOf(name), [["letters_expire", dlq]])
    })

    test(
      "stats tells of an expiry of the dead letters' subscription, unless a consumer or a retention keeps them",
      function*(admin) {
        const namespace = `public/notes-${randomUUID()}`
        yield* admin.namespaces.create(namespace)
        yield* admin.request("POST", `namespaces/${namespace}/subscriptionExpirationTime`, 90)
        const [name, dlq, retry] = ["t", "t-s-DLQ", "t-s-RETRY"].map((local) => `persistent://${namespace}/${local}`)
        for (const topic of [name, dlq, retry]) yield* admin.subscriptions.create(topic, "s")
        for (const topic of [name, dlq]) assert.deepStrictEqual(yield* notesOf(topic), [["letters_expire", dlq]])
        yield* Effect.scoped(Effect.gen(function*() {
          yield* Consumer.make({ topic: texts(dlq), subscription: "s" })
          assert.deepStrictEqual(yield* notesOf(name), [])
        }))

        const shown = `${yield* cli("stats", name, "--interval", "0")}`
        const cure = /^note: .* no consumer for 1h 30m, .*; run effect-pulsar (.*)$/m.exec(shown)![1]
        yield* cli(...cure.split(" "), "--yes")
        assert.deepStrictEqual(yield* notesOf(name), [])
      }
    )

    test("stats and letters tell of a topic whose messages nothing keeps", function*(admin, name) {
      const [retained, compacted] = [`${name}-retained`, `${name}-compacted`]
      for (const topic of [name, retained, compacted]) yield* admin.topics.create(topic)
      yield* Reader.make({ topic: texts(name), start: "earliest" })
      assert.deepStrictEqual(yield* notesOf(name), [["messages_not_kept", name]])
      assert.match(yield* warningsOf(name), /warn: .* no durable subscription and no retention/)

      yield* admin.subscriptions.create(name, "s")
      yield* admin.topics.setPolicies(retained, { retention: { time: "1 day" } })
      const threshold = `${compacted.replace("://", "/")}/compactionThreshold`
      yield* admin.request("POST", threshold, 1_000_000)
      yield* until(admin.request("GET", threshold), (bytes) => bytes !== undefined)
      for (const topic of [name, retained, compacted]) assert.deepStrictEqual(yield* notesOf(topic), [], topic)
    })

    test("stats tells of delayed messages under a TTL", function*({ topics }, name) {
      yield* Consumer.make({ topic: texts(name), subscription: "s", type: "shared" })
      yield* (yield* Producer.make({ topic: texts(name) })).send("a", { deliverAfter: "2 hours" })
      yield* until(topics.stats(name), ({ subscriptions }) => subscriptions.s.msgDelayed > 0)
      assert.deepStrictEqual(yield* notesOf(name), [])
      yield* topics.setPolicies(name, { ttl: "1 hour" })
      assert.deepStrictEqual(yield* notesOf(name), [["delayed_may_expire", "s"]])
    })

    test("stats tells of a replicated subscription on one cluster, and not as a finding", function*(admin, name) {
      yield* admin.topics.create(name, { partitions: 2 })
      yield* admin.subscriptions.create(name, "plain")
      yield* Consumer.make({ topic: texts(name), subscription: "s", replicateSubscription: true })
      assert.deepStrictEqual(yield* notesOf(name), [["subscription_not_replicated", "s"]])
      assert.deepStrictEqual((yield* json("stats", name, "--interval", "0"))[0].findings, [])
    })
  })

  test(
    "dead letters of five kinds show their reason, and are resent intact",
    function*({ subscriptions, topics }, name) {
      const [each, large] = isFull ? [248, 8] : [3, 1]
      const total = 4 * each + large
      const dlq = `${name}-s-DLQ`
      const store = ClaimCheckStore.make(
        yield* Effect.provide(FileSystemStore.make({ folder: yield* folder }), NodeServices.layer)
      )
      const claims = ClaimCheck.wrap(Codec.withoutSchema(Codec.string), { threshold: 0, store })
      let serial = 0
      const sendKind = Effect.fnUntraced(
        function*<A>(kind: string, codec: Codec.Codec<A>, values: Array<A>, more?: Producer.SendOptions) {
          const producer = yield* Producer.make({
            topic: Topic.make(name, { codec }),
            sending: kind === "batched" ? "batch" : "chunk"
          })
          yield* producer.sendAll(
            values,
            () => ({ ...more, properties: { kind, n: `${++serial}` }, eventTime: serial })
          )
        }
      )
      const words = Array.from({ length: each }, (_, i) => `word ${i}`)
      yield* subscriptions.create(name, "s")
      yield* sendKind("batched", Codec.json(Schema.Struct({ word: Schema.String })), words.map((word) => ({ word })))
      yield* sendKind("plain", Codec.bytes, words.map((word) => Buffer.from(word)))
      yield* sendKind("chunked", Codec.bytes, Array.from({ length: large }, () => randomBytes(12e6)))
      yield* sendKind("claimed", claims, words)
      yield* sendKind("keyed", Codec.bytes, words.map(() => randomBytes(9)), {
        key: Uint8Array.of(255),
        orderingKey: Uint8Array.of(1)
      })
      const originals = yield* stored(name)

      const consumer = yield* Consumer.make({
        topic: raw(name),
        subscription: "s",
        type: "shared",
        nackDelay: "200 millis",
        deadLetter: { initialSubscription: "keep" }
      })
      const isDone = until(subscriptions.backlog(name, "s"), (backlog) => backlog === 0)
      const failing = yield* Effect.forkScoped(
        consumer.run(({ properties }) => new Declined({ message: `no ${properties.kind}` }), {
          onFailure: () => "deadLetter"
        })
      )
      yield* Effect.andThen(isDone, Fiber.interrupt(failing))
      const letters = yield* json("letters", dlq)
      assert.lengthOf(letters, total)
      assert.include(letters[0], {
        originTopic: name,
        originSubscription: "s",
        reason: "requested",
        errorTag: "Declined"
      })

      const handled: typeof originals = []
      yield* Effect.forkScoped(consumer.run(Effect.fnUntraced(function*(message) {
        if (message.properties.kind === "claimed") assert.include(words, yield* claims.decode(message.payload))
        const { ORIGIN_MESSAGE_ID, ORIGIN_MESSAGE_IDY_TIME, ...properties } = message.properties
        assert.isString(ORIGIN_MESSAGE_ID)
        assert.strictEqual(ORIGIN_MESSAGE_IDY_TIME, ORIGIN_MESSAGE_ID)
        handled.push({ ...fieldsOf(message), properties })
      })))
      if (!isFull) {
        assert.lengthOf(yield* json("letters", "resend", dlq, "--error", "no keyed", "--yes"), each)
        assert.match(`${yield* cli("letters", dlq)}`, /requested: Declined: no plain\n[^]*\n10 letters: 10 Declined\n$/)
      }
      yield* cli("letters", "resend", dlq, "--yes")
      yield* isDone
      assert.deepStrictEqual(handled.sort((a, b) => a.eventTime! - b.eventTime!), originals)
      assert.strictEqual(yield* subscriptions.backlog(dlq, "keep"), 0)
      assert.strictEqual(`${yield* cli("letters", "resend", dlq, "--yes")}`, "resent 0 letters\n")
      yield* topics.delete(dlq, { force: true })
    }
  )
})

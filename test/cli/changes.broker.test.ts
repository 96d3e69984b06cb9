/** The commands that change or copy something, on a real broker: they lose nothing, double nothing, and do what they plan. */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, describe } from "@effect/vitest"
import { Effect, Schema, Stream } from "effect"
import { randomBytes } from "node:crypto"
import * as Fs from "node:fs"
import { hostname } from "node:os"
import { join } from "node:path"
import { inject } from "vitest"
import * as FileSystemStore from "../../src/ClaimCheck/fileSystemStore.ts"
import { type Move, planMove } from "../../src/cli/subscriptions/cursorPlan.ts"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Consumer,
  type MessageId,
  Producer,
  PulsarAdmin,
  Reader,
  Topic
} from "../../src/index.ts"
import { caseOf, fromHex } from "../Codec/golden.ts"
import { compactTopic } from "../pulsar/compaction.ts"
import { clientsOf } from "../PulsarAdmin/real.ts"
import { send, tester, texts } from "../PulsarAdmin/suite.ts"
import { until } from "../support/eventually.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { assertFailure, filesIn, folder, jsonLines, run, runOk, sha256 } from "./runCli.ts"

const broker = inject("broker")

const raw = (name: string) => Topic.make(name, { codec: Codec.bytes })

const stored = (name: string) =>
  Effect.scoped(Effect.flatMap(
    Reader.make({ topic: raw(name), start: "earliest" }),
    (reader) => Stream.runCollect(Stream.map(reader.messagesToEnd, ({ value }) => `${Buffer.from(value)}`))
  ))

/** Compacts a topic, runs `sendMore`, and waits until the broker has deleted the originals of the compacted messages. */
const compactAndTrim = Effect.fnUntraced(function*<E, R>(name: string, sendMore: Effect.Effect<unknown, E, R>) {
  const { request, topics } = yield* PulsarAdmin.PulsarAdmin
  yield* compactTopic(topics, name)
  yield* topics.unload(name)
  yield* sendMore
  yield* request("POST", `${name.replace(":/", "")}/trim`)
  yield* until(topics.internalStats(name), (all) => all[name].ledgers.length === 1)
})

describe.skipIf("missing" in broker)("changes on a real broker", () => {
  const urls = "missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker
  const test = tester(clientsOf(urls))
  const env = { PULSAR_URL: urls.serviceUrl, PULSAR_ADMIN_URL: urls.adminUrl }
  const attempt = (...args: ReadonlyArray<string>) => run(args, { env })
  const cli = (...args: ReadonlyArray<string>) => runOk([...args, "--quiet"], { env })

  test("a topic is created, subscribed to and given more partitions", function*({ subscriptions, topics }, name) {
    assert.include(`${yield* cli("create", name, "--partitions", "2", "--dry-run")}`, "with 2 partitions")
    assert.isFalse(yield* topics.exists(name))
    yield* cli("create", name, "--partitions", "2")
    yield* cli("subscribe", name, "-s", "audit")
    yield* cli("partitions", name, "--to", "3", "--yes")
    assert.deepStrictEqual([yield* topics.partitions(name), yield* subscriptions.list(name)], [3, ["audit"]])
  })

  test("read stops at a given time, and can show each message's metadata", function*({ subscriptions, topics }, name) {
    yield* topics.create(name, { partitions: 3 })
    yield* subscriptions.create(name, "keep")
    const producer = yield* Producer.make({ topic: texts(name), name: "shop", batching: false })
    const [id] = yield* producer.sendAll(["a", "b"], { key: "k" })
    const [{ publishTime }] = jsonLines(yield* cli("read", name, "--last", "1", "--json"))
    yield* producer.sendAll(["c", "d", "e"])
    const lines = `${yield* cli("read", name, "--until", publishTime, "--details")}`.trim().split("\n")
    assert.deepStrictEqual(lines.map((line) => line.split("\t").slice(2)), [["k", "shop", "a"], ["k", "shop", "b"]])
    assert.strictEqual(lines[0].split("\t")[0], `${id}`)
  })

  test("policies, delete and unload show their effect on a topic in use", function*({ subscriptions, topics }, name) {
    yield* Consumer.make({ topic: texts(name), subscription: "audit", startPaused: true })
    yield* (yield* Producer.make({ topic: texts(name), batching: false })).sendAll(["a", "b", "c", "d", "e"])
    const [{ consumerName }] = (yield* topics.stats(name)).subscriptions["audit"].consumers
    assert.strictEqual(consumerName, `${hostname()}-${process.pid}`)

    assertFailure(
      yield* attempt("policies", name, "--set", "ttl=1ms"),
      2,
      /ttl: from not set to 1ms; audit loses 5 entries/
    )
    yield* cli("policies", name, "--set", "retention=2h", "--set", "deduplication=true", "--yes")
    assert.deepStrictEqual(jsonLines(yield* cli("policies", name, "--json")), [
      { retention: { time: 7_200_000 }, deduplication: true }
    ])
    assertFailure(yield* attempt("delete", name, "--yes"), 1, /2 clients are connected/)
    yield* cli("unload", name, "--yes")
    assert.strictEqual(yield* subscriptions.backlog(name, "audit"), 5)
  })

  test("delete names what each subscription loses", function*({ subscriptions, topics }, name) {
    yield* subscriptions.create(name, "audit")
    yield* Effect.scoped(Effect.flatMap(Producer.make({ topic: texts(name) }), ({ sendAll }) => sendAll(["a", "b"])))
    assertFailure(yield* attempt("delete", name), 2, /audit loses 1 entry.*pass --yes/)
    yield* cli("delete", name, "--yes")
    assert.isFalse(yield* topics.exists(name))
    assert.include(`${yield* cli("namespaces")}`, "public/default\n")
  })

  describe.concurrent("a move equals its plan", () => {
    for (const kind of ["batched", "chunked", "partitioned", "compacted"]) {
      test(`on a ${kind} topic with a consumer`, function*({ subscriptions, topics }, name) {
        yield* topics.create(name, { partitions: kind === "partitioned" ? 2 : 0 })
        yield* subscriptions.create(name, "keep")
        const consumer = yield* Consumer.make({
          topic: texts(name),
          subscription: "s",
          type: "shared",
          ackReceipt: true
        })
        const producer = yield* Producer.make({ topic: texts(name), sending: "auto", maxMessageSize: 2000 })
        const values = kind === "batched" ? ["a", "b", "c"] : [kind === "chunked" ? "x".repeat(3000) : "a"]
        const sendSome = Effect.forEach(["k0", "k1", "k2", "k3"], (key) => producer.sendAll(values, { key }))
        const [, [second]] = yield* sendSome
        const time = new Date(Date.now() + 1)
        yield* topics.unload(name)
        const [, [sixth]] = yield* sendSome
        if (kind === "compacted") yield* compactTopic(topics, name)
        for (let left = values.length; left > 0;) {
          const message = yield* consumer.receive
          if (`${message.messageId}`.split(":", 2).join() !== `${second}`.split(":", 2).join()) continue
          yield* consumer.ack(message)
          left--
        }

        const one = kind === "partitioned" ? `${name}-partition-${(second as MessageId.MessageId).partition}` : name
        const rewind = (to: Exclude<Move["to"], { entries: number }>) =>
          [name, { to, rewinds: true }, subscriptions.reset(name, "s", to)] as const
        const backlog = Effect.all([subscriptions.backlog(name, "s"), subscriptions.countMessages(name, "s")])
        for (
          const [topic, move, act] of [
            [one, { to: { entries: 2 }, rewinds: false }, subscriptions.skip(one, "s", 2)] as const,
            rewind(second as MessageId.MessageId),
            rewind(sixth as MessageId.MessageId),
            rewind("earliest"),
            rewind(time),
            rewind(new Date(1)),
            rewind(new Date()),
            rewind("earliest"),
            [name, { to: "latest", rewinds: false }, subscriptions.skipAll(name, "s")] as const
          ]
        ) {
          const [entries, messages] = yield* backlog
          const { dropped, repeated } = yield* planMove(topic, "s", yield* topics.stats(topic), move)
          yield* act
          const after = yield* backlog
          // Among compacted messages the broker cannot tell where a time lies.
          if (kind === "compacted" && move.to instanceof Date && dropped.entries === null) continue
          assert.strictEqual(after[0], entries - dropped.entries! + repeated!, JSON.stringify(move))
          if (repeated === 0 && messages !== undefined) {
            assert.strictEqual(after[1], messages! - dropped.messages!, JSON.stringify(move))
          }
        }
      })
    }
  })

  test("skip --count and reset take a chunked message whole", function*({ subscriptions }, name) {
    yield* subscriptions.create(name, "s")
    // The admin API never answers a peek at a compressed chunk, so a plan must not ask for one.
    const options = { topic: raw(name), sending: "chunk", maxMessageSize: 2000, compression: "zlib" } as const
    const ids = yield* (yield* Producer.make(options)).sendAll([randomBytes(4000), randomBytes(4000), Buffer.of(1)])
    const change = (...args: ReadonlyArray<string>) =>
      Effect.map(cli(...args, name, "-s", "s", "-y", "--json"), (lines) => jsonLines(lines)[0])
    assert.deepInclude(yield* change("skip", "-n1"), { dropped: { entries: 3, messages: 1 }, backlog: 4 })
    const lastChunk = `${ids[1]}`.split(";")[1]
    assert.deepInclude(yield* change("reset", "--to", lastChunk), { dropped: { entries: 0, messages: 0 }, backlog: 4 })
    assert.deepInclude(yield* change("skip", "-n3"), { dropped: { entries: 3, messages: 1 }, backlog: 1 })
  })

  test("a dry run counts messages, and an invalid position is refused before the prompt", function*(admin, name) {
    yield* admin.subscriptions.create(name, "s")
    yield* (yield* Producer.make({ topic: texts(name) })).sendAll(Array(1000).fill("x"))
    const [foreign] = yield* send(`${name}-other`, ["x"])
    assert.strictEqual(
      `${yield* cli("skip", name, "-s", "s", "-n1", "--yes", "--dry-run")}`,
      `This would skip the oldest 1 entry of subscription s of ${name} (backlog: 1 entry) on ${urls.adminUrl}.\n` +
        "  - s loses 1 entry with 1000 messages\n"
    )
    assertFailure(yield* attempt("reset", name, "-s", "s", "--to", `${foreign}`), 2, /is not on .*check --to/)
    assert.match(`${yield* cli("subscriptions", name)}`, /^s +None +1 .* 1000 +[\d.]+ KiB +\d+s +no consumer$/m)
  })

  test("claim orphans deletes if it is given each topic of the namespace", function*({ namespaces, topics }) {
    const [namespace, path] = [`public/claims-${randomBytes(6).toString("hex")}`, yield* folder]
    const [documents, scans] = [`${namespace}/documents`, `${namespace}/scans`]
    const store = ClaimCheckStore.make(
      yield* Effect.provide(FileSystemStore.make({ folder: path }), NodeServices.layer)
    )
    const codec = ClaimCheck.wrap(Codec.string, { threshold: 0, store })
    yield* namespaces.create(namespace)
    yield* topics.create(scans, { partitions: 2 })
    // The broker keeps this policy in a topic of its own.
    yield* topics.setPolicies(scans, { ttl: "1 day" })
    for (const name of [documents, scans]) {
      yield* (yield* Producer.make({ topic: Topic.make(name, { codec }) })).send(name)
    }
    yield* codec.encode("never sent")
    for (const file of Object.keys(filesIn(path))) Fs.utimesSync(join(path, file), 0, 0)
    const clean = ["claim", "orphans", "--store", path, "--older-than", "1h", "--delete", "-q", documents]
    assertFailure(yield* attempt(...clean), 1, /nothing was deleted: \S+scans is not named/)
    yield* runOk([...clean, scans], { env })
    assert.sameMembers(Object.values(filesIn(path)), [documents, scans].map(sha256))
  })

  test(
    "compacted messages can be read, and commands don't delete them or their claim-check objects",
    function*({ subscriptions }, name) {
      const path = yield* folder
      const store = ClaimCheckStore.make(
        yield* Effect.provide(FileSystemStore.make({ folder: path }), NodeServices.layer)
      )
      const codec = ClaimCheck.wrap(Codec.string, { threshold: 0, store })
      const sendKey = (key: string) =>
        Effect.scoped(
          Effect.flatMap(Producer.make({ topic: Topic.make(name, { codec }) }), (one) => one.send(key, { key }))
        )
      yield* sendKey("a")
      yield* compactAndTrim(name, sendKey("b"))
      yield* codec.encode("never sent")
      for (const file of Object.keys(filesIn(path))) Fs.utimesSync(join(path, file), new Date(0), new Date(0))

      yield* cli("claim", "orphans", name, "--store", path, "--older-than", "1h", "--delete", "--only-these-topics")
      assert.sameMembers(Object.values(filesIn(path)), ["a", "b"].map(sha256))
      const keysOf = (output: Buffer) => jsonLines(output).map(({ key }) => key)
      const plain = yield* attempt("read", name, "--json")
      assert.deepStrictEqual(keysOf(plain.stdout), ["b"])
      assert.match(plain.stderr, /warn: older messages .* pass --compacted/)
      assert.deepStrictEqual(keysOf(yield* runOk(["read", name, "--json", "--compacted"], { env })), ["a", "b"])
      assertFailure(
        yield* attempt("unsubscribe", name, "-s", "__compaction", "-y"),
        2,
        /system subscription.*--allow-system/
      )
      assertFailure(yield* attempt("consume", name, "-s", "__compaction", "-n1"), 2, /system subscription/)
      assert.strictEqual(`${yield* cli("letters", name, "--json")}`.trim().split("\n").length, 1)
      assert.deepStrictEqual(yield* subscriptions.list(name), ["__compaction"])
    }
  )

  test(
    "a dead letter is resent only if a subscription or retention keeps its copy, and it blocks no other letter",
    function*(admin, name) {
      const dlq = `${name}-DLQ`
      yield* admin.topics.create(name)
      yield* admin.topics.create(dlq, { partitions: 2 })
      yield* admin.subscriptions.create(dlq, "keep")
      const producer = yield* Producer.make({ topic: raw(dlq), sending: "chunk" })
      for (const REAL_TOPIC of ["", name]) yield* producer.send(Buffer.from("a"), { properties: { REAL_TOPIC } })
      const refused = yield* attempt("letters", "resend", dlq, "-y")
      for (const why of ["names no topic", "has no subscription and no retention"]) assert.include(refused.stderr, why)
      assert.deepStrictEqual([refused.code, yield* admin.subscriptions.backlog(dlq, "keep")], [1, 2])
      yield* admin.topics.setPolicies(name, { retention: { time: "1 hour" } })
      const { stderr, stdout } = yield* attempt("letters", "resend", dlq, "-y")
      assert.deepStrictEqual([`${stdout}`, stderr.includes("warn")], ["resent 1 letter\n", false])
      assert.deepStrictEqual([yield* stored(name), yield* admin.subscriptions.backlog(dlq, "keep")], [["a"], 1])
    }
  )

  test("the dead letters of a batch are resent together, and only once", function*({ subscriptions }, name) {
    const dlq = `${name}-DLQ`
    for (const topic of [name, dlq]) yield* subscriptions.create(topic, "s")
    const producer = yield* Producer.make({ topic: raw(dlq) })
    for (const batch of ["abc", "de"]) {
      yield* producer.sendAll(Array.from(batch, (one) => Buffer.from(one)), { properties: { REAL_TOPIC: name } })
    }
    const refused = yield* attempt("letters", "resend", dlq, "-y", "-n1")
    assert.match(refused.stderr, /shares a batch with 2 letters.*--whole-batches/)
    assert.isEmpty(yield* stored(name))
    assert.strictEqual(`${yield* cli("letters", "resend", dlq, "-y", "-n1", "--whole-batches")}`, "resent 3 letters\n")
    yield* cli("letters", "resend", dlq, "-y")
    assert.deepStrictEqual([yield* stored(name), yield* subscriptions.backlog(dlq, "s")], [[..."abcde"], 0])
  })

  test("a letter of a batch that a consumer has acknowledged is not resent", function*({ subscriptions }, name) {
    const dlq = `${name}-DLQ`
    for (const topic of [name, dlq]) yield* subscriptions.create(topic, "s")
    yield* (yield* Producer.make({ topic: texts(dlq) })).sendAll([..."abc"], { properties: { REAL_TOPIC: name } })
    yield* attempt("consume", dlq, "-s", "s", "-n1")
    const { code, stderr, stdout } = yield* attempt("letters", "resend", dlq, "-y", "--timeout", "3")
    assert.match(stderr, /warn: 1 letter had been acknowledged already/)
    assert.deepStrictEqual([code, `${stdout}`, yield* stored(name)], [0, "resent 2 letters\n", ["b", "c"]])
  })

  test(
    "`letters list` and `letters drop` begin with the oldest dead letters of all partitions",
    function*(admin, name) {
      const dlq = `${name}-DLQ`
      yield* admin.topics.create(dlq, { partitions: 4 })
      yield* admin.subscriptions.create(dlq, "s")
      yield* admin.topics.delete(`${dlq}-partition-3`)
      const ids: Array<string> = []
      for (const partition of [2, 0, 1, 2, 0]) ids.push(`${(yield* send(`${dlq}-partition-${partition}`, ["x"]))[0]}`)
      const idsOf = (...args: ReadonlyArray<string>) =>
        Effect.map(
          cli("letters", ...args, dlq, "--json"),
          (lines) => jsonLines(lines).map(({ messageId }) => messageId)
        )
      assert.deepStrictEqual(yield* idsOf("list"), ids)
      assert.deepStrictEqual(yield* idsOf("drop", "-n3", "-y"), ids.slice(0, 3))
      assert.deepStrictEqual(yield* idsOf("list"), ids.slice(3))
    }
  )

  test("letters drop spares a topic that holds no letters", function*({ subscriptions }, name) {
    yield* subscriptions.create(name, "s")
    yield* send(name, ["a", "b"])
    assertFailure(yield* attempt("letters", "drop", name, "-y"), 1, /may not be a dead letter topic/)
    assert.strictEqual(yield* subscriptions.backlog(name, "s"), 2)
  })

  test("letters calls no live backlog letters", function*({ subscriptions }, name) {
    const retry = `${name}-audit-RETRY`
    for (const topic of [name, retry]) yield* subscriptions.create(topic, "audit")
    yield* send(name, ["a", "b"])
    yield* (yield* Producer.make({ topic: texts(retry) })).send("a", { properties: { REAL_TOPIC: name } })
    const { stderr, stdout } = yield* attempt("letters", name, "-s", "audit")
    assert.match(`${stdout}`, /\nno letters; 2 messages name no origin\n$/)
    assert.match(stderr, /warn: .* may not be a dead letter topic.*; dead letters are in TOPIC-SUBSCRIPTION-DLQ\n$/)
    for (
      const args of [
        [name, "--json"],
        ["resend", name, "--to", retry, "--dry-run"],
        [retry],
        ["drop", retry, "--dry-run"]
      ]
    ) {
      assert.match((yield* attempt("letters", ...args)).stderr, /warn: .* may not be a dead letter topic/, `${args}`)
    }
    yield* subscriptions.create(`${name}-audit-DLQ`, "keep")
    assert.match((yield* attempt("letters", name)).stderr, /its dead letters are in \S+-audit-DLQ\n$/)
  })

  test("a repeated skip --dead-letter of a part of a batch writes no second letter", function*(admin, name) {
    for (const subscription of ["s", "t"]) yield* admin.subscriptions.create(name, subscription)
    const [a] = yield* (yield* Producer.make({ topic: texts(name) })).sendAll(["a", "b"])
    const dlq = `${name}-DLQ`
    const skip = (subscription: string, id: string) =>
      attempt("skip", name, "-s", subscription, "--id", id, "--dead-letter", "--to", dlq, "-y")
    yield* skip("s", `${a}`)
    const again = yield* skip("s", `${a}`)
    assert.deepStrictEqual([again.code, yield* stored(dlq)], [0, ["a"]])
    assert.match(again.stderr, /gets 0 letters.*1 message has a dead letter there already/)
    yield* skip("s", `${a}`.replace(/:0$/, ""))
    assert.deepStrictEqual(yield* stored(dlq), ["a", "b"])
    // Neither another subscription's letter nor an acknowledged one keeps this message.
    yield* skip("t", `${a}`)
    yield* admin.subscriptions.skipAll(dlq, "s")
    yield* admin.subscriptions.reset(name, "t", "earliest")
    yield* skip("t", `${a}`)
    assert.deepStrictEqual(yield* stored(dlq), ["a", "b", "a", "a"])
  })

  test("letters drop names an id that it does not find", function*({ subscriptions }, name) {
    yield* subscriptions.create(name, "s")
    const [id] = yield* send(name, ["a"])
    const { code, stderr } = yield* attempt("letters", "drop", name, "--id", `${id}`, "--id", "0:7:-1", "-y")
    assert.match(stderr, /warn: no unacknowledged dead letter .* has the id 0:7:-1\n/)
    assert.strictEqual(code, 0)
  })

  test("letters drop counts each letter of an encrypted batch", function*({ subscriptions }, name) {
    const dlq = `${name}-DLQ`
    yield* subscriptions.create(dlq, "s")
    const encryption = { keyNames: ["k"] as const, keys: sourceOf({ k: makePair("P-256") }) }
    yield* (yield* Producer.make({ topic: texts(dlq), encryption })).sendAll([..."abc"])
    assert.match(`${(yield* attempt("letters", "drop", dlq, "--dry-run")).stdout}`, /s loses 3 letters: 3 without/)
  })

  test("`delete --dry-run` of one partition says that only that partition is deleted", function*({ topics }, name) {
    yield* topics.create(name, { partitions: 2 })
    yield* send(`${name}-partition-1`, ["a"])
    const plan = `${yield* cli("delete", `${name}-partition-1`, "--dry-run")}`
    assert.match(plan, /delete only the partition \S+, with its messages and subscriptions, on/)
  })

  test("the confirmation prompt of a reset shows its direction and its amount", function*({ subscriptions }, name) {
    const [older] = yield* send(`${name}-other`, ["x"])
    for (const subscription of ["s", "keep"]) yield* subscriptions.create(name, subscription)
    const ids = yield* send(name, [..."abcde"])
    yield* subscriptions.skip(name, "s", 2)
    const reset = (to: unknown) => attempt("reset", name, "-s", "s", "--to", `${to}`)
    assertFailure(yield* reset(ids[4]), 2, /s loses 2 entries.*; s gets 0 entries again/)
    assertFailure(yield* reset(ids[1]), 2, /s loses 0 entries; s gets 1 entry again/)
    assertFailure(yield* reset(older), 2, /deleted or on another topic.*--to earliest/)
    assertFailure(yield* reset("earliest"), 2, /s loses 0 entries; s gets 2 entries again/)
    assert.strictEqual(yield* subscriptions.backlog(name, "s"), 3)
  })

  test("policies raises a quota together with the retention", function*({ topics }, name) {
    yield* topics.create(name)
    for (const size of [11, 20]) {
      const sets = [`backlogQuota=${size}GiB,producer_exception`, `retention=${size + 1}GiB`]
      yield* cli("policies", name, ...sets.flatMap((one) => ["--set", one]), "-y")
    }
    assert.strictEqual((yield* topics.policies(name)).backlogQuota?.size, 20 * 2 ** 30)
  })

  test("when a policy change is refused, the error lists the earlier ones that were made", function*({ topics }, name) {
    yield* topics.create(name)
    const sets = ["--remove", "ttl", "--set", "backlogQuota=2GiB,producer_exception", "--set", "retention=1GiB"]
    const { code, stderr } = yield* attempt("policies", name, ...sets, "-y")
    assert.match(stderr, /warn: only these changes are made: backlogQuota: [^;]*\n.*etention/)
    assert.deepStrictEqual([code, Object.keys(yield* topics.policies(name))], [1, ["backlogQuota"]])
  })

  test(
    "--to-retry reaches only the failed subscription, and the copy names its original topic",
    function*(admin, name) {
      const dlq = `${name}-billing-DLQ`
      yield* admin.subscriptions.create(name, "shipping")
      const consumer = yield* Consumer.make({
        topic: texts(name),
        subscription: "billing",
        type: "shared",
        deadLetter: { retryTopic: true, initialSubscription: "keep" }
      })
      yield* send(name, ["a"])
      const giveUp = Effect.tap(consumer.receive, (message) => consumer.deadLetter(message))
      const isWaiting = until(
        Effect.orElseSucceed(admin.subscriptions.backlog(dlq, "keep"), () => 0),
        (n) => n === 1
      )
      const original = yield* Effect.tap(giveUp, isWaiting)
      const refused = yield* attempt("letters", "resend", dlq, "-y")
      assert.strictEqual(refused.code, 1)
      assert.match(refused.stderr, /shipping on .* again; .*retryTopic: true.*--to-retry, or pass --all-subscriptions/)
      yield* cli("letters", "resend", dlq, "--to-retry", "-y")
      assert.strictEqual((yield* giveUp).value, "a")
      yield* isWaiting
      const letter = yield* Effect.scoped(
        Effect.flatMap(Consumer.make({ topic: raw(dlq), subscription: "keep" }), (it) => it.receive)
      )
      assert.include(Consumer.letterInfo(letter), { topic: name, subscription: "billing", retries: 0 })
      assert.strictEqual(yield* admin.subscriptions.backlog(name, "shipping"), 1)

      yield* cli("letters", "resend", dlq, "--all-subscriptions", "-y")
      const shipping = yield* Consumer.make({ topic: texts(name), subscription: "shipping" })
      const ids = (yield* Effect.replicateEffect(shipping.receive, 2)).map((it) => Consumer.letterInfo(it).messageId)
      assert.deepStrictEqual(ids, [undefined, String(original.messageId)])
    }
  )

  test("the printed id of a chunked letter works in the other commands", function*({ subscriptions }, name) {
    yield* subscriptions.create(name, "keep")
    const producer = yield* Producer.make({ topic: texts(name), sending: "chunk", maxMessageSize: 2000 })
    yield* producer.sendAll(["first", "x".repeat(5000), "next"])
    const id = `${yield* cli("letters", name)}`.split("\n")[2].split(" ")[0]
    for (const from of [id, id.split("..")[1]]) {
      assert.strictEqual(`${yield* runOk(["read", name, "--from", from, "-n1"], { env })}`, `${"x".repeat(5000)}\n`)
    }
    assert.match((yield* attempt("read", name, "--from", "0:0", "-n1")).stderr, /no message .* begins at/)
    const [{ dropped }] = jsonLines(yield* cli("reset", name, "-s", "keep", "--to", id, "-y", "--json"))
    assert.deepStrictEqual([dropped.entries, (yield* subscriptions.peek(name, "keep"))[0].chunk?.index], [1, 0])
  })

  test(
    "a copied message keeps its order, its Key_Shared consumer and its delivery time",
    function*({ subscriptions }, name) {
      const options = { topic: raw(name), subscription: "s", type: "keyShared" } as const
      const consumers = yield* Effect.forEach([0, 1, 2], () => Consumer.make(options))
      yield* subscriptions.create(name, "keep")
      const deliverAt = new Date(Date.now() + 86_400_000).toJSON()
      const lines = [
        { text: "later", deliverAt },
        ...Array.from({ length: 600 }, (_, i) => ({ text: `${i}`, key: `${i % 17}` }))
      ]
      yield* runOk(["produce", name, "--json"], { env, stdin: lines.map((line) => JSON.stringify(line)).join("\n") })
      const pairs = yield* Stream.runCollect(Stream.take(
        Stream.mergeAll(consumers.map((one, i) => Stream.map(one.messages, ({ key }) => `${key} ${i}`)), {
          concurrency: 3
        }),
        600
      ))
      assert.strictEqual(new Set(pairs).size, 17)
      const copied = jsonLines(yield* cli("read", name, "--json"))
      assert.deepStrictEqual(copied.map(({ text }) => text), lines.map(({ text }) => text))
      assert.deepStrictEqual([copied[0].deliverAt, copied[1].deliverAt], [deliverAt, undefined])
    }
  )

  test("JSON for an Avro topic is encoded on request, and is refused otherwise", function*(admin, name) {
    const codec = Codec.avro(Schema.Struct({ id: Schema.BigInt, data: Schema.Uint8Array }))
    const produce = (stdin: string | Buffer, ...args: Array<string>) => run(["produce", name, ...args], { env, stdin })
    yield* admin.topics.create(name, { partitions: 1 })
    assertFailure(yield* produce("{}", "--encode"), 1, /has no schema/)
    yield* admin.schemas.create(name, codec.schemaInfo!)
    const consumer = yield* Consumer.make({ topic: Topic.make(name, { codec }), subscription: "s" })
    const value = (id: unknown) => `{"id":${id},"data":"/w=="}`
    yield* cli("produce", name, "--encode", "-m", value(2n ** 63n - 1n), "-k", "k")
    assertFailure(yield* produce(value(`"x"`), "--encode"), 1, /nothing was sent: .* id: expected a whole number/)
    assertFailure(
      yield* produce(`${value(2)}\n{`, "--encode", "--lines"),
      1,
      /line 2: it is not JSON.*before it are sent/
    )
    const mended = `${yield* cli("read", name, "--json", "-n1")}`.replace("807}}", "806}}")
    assert.include(yield* produce(mended, "--json", "--encode"), { code: 0, stderr: "" })
    const got = yield* Stream.runCollect(Stream.take(consumer.messages, 3))
    assert.deepStrictEqual(got.map(({ key, value }) => [key, value.id, ...value.data]), [
      ["k", 2n ** 63n - 1n, 255],
      [undefined, 2n, 255],
      ["k", 2n ** 63n - 2n, 255]
    ])
    assert.lengthOf(yield* admin.schemas.versions(name), 1)

    for (const args of [[], ["--lines"]]) {
      assertFailure(yield* produce("a", ...args), 1, /nothing was sent: .*AVRO.*--encode/)
    }
    const { code, stderr } = yield* produce(`{"text":"a"}`, "--json")
    assert.match(stderr, /^effect-pulsar: warn: .* has a schema of the type AVRO.*--encode.*\n$/)
    assert.strictEqual(code, 0)
    yield* admin.request("POST", `${name.replace(":/", "")}/schemaValidationEnforced`, true)
    const refused = yield* until(produce(value(1)), ({ stderr }) => !stderr.includes("nothing was sent"))
    assertFailure(refused, 1, /^(?!.*Codec).*--encode/)
    yield* cli("produce", name, "--encode", "-m", value(1))
  })

  test("JSON input is encoded for Java's Protobuf, key/value and JSON schemas", function*(_, prefix) {
    for (const kind of ["protobuf-native", "kv-avro-avro-separated", "json-order"]) {
      const { messages: [{ hex }], schema } = caseOf(kind)
      const topic = Topic.make(`${prefix}-${kind}`, { codec: Codec.encodedAs("message") })
      yield* (yield* Producer.make({ topic })).send({ payload: fromHex(hex), schema }, { nullKey: true })
      const stdin = yield* cli("read", topic.name, "--json")
      yield* runOk(["produce", topic.name, "--json", "--encode"], { env, stdin })
      const [original, copy] = jsonLines(yield* cli("read", topic.name, "--json"))
      assert.isObject(original.value)
      assert.deepStrictEqual([copy.value, copy.schema], [original.value, original.schema])
    }
  })

  test(
    "consume warns when --count ends inside a batch, and the next run continues there",
    function*({ subscriptions }, name) {
      yield* subscriptions.create(name, "s")
      yield* (yield* Producer.make({ topic: texts(name) })).sendAll(["a", "b"])
      const first = yield* attempt("consume", name, "-s", "s", "-n1")
      assert.match(first.stderr, /warn: --count ends inside a batch/)
      assert.strictEqual(`${first.stdout}${yield* runOk(["consume", name, "-s", "s", "-n1"], { env })}`, "a\nb\n")
    }
  )
})

/** What a reader or view does about messages that it can't give. conformance/ledgerEnds.ts has the trimmed ones. */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Redacted, Schema, Stream } from "effect"
import { generateKeyPairSync } from "node:crypto"
import { Codec, Encryption, Producer, type PulsarError, Reader, TableView, Topic } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { numbers, readAll } from "./conformance/continuity.ts"
import { fork, pass, test } from "./guarantees/support.ts"
import { topic } from "./support/memoryClient.ts"

const start = "earliest"
const damage = (broker: TestBroker.TestBroker, name = "t") => broker.publishRaw(name, {}, "broken", { corrupt: true })
const tagOf = (error: PulsarError.PulsarError) => error.reason._tag
const failureOf = <A, R>(read: Effect.Effect<A, PulsarError.PulsarError, R>) => Effect.map(Effect.flip(read), tagOf)

describe("a damaged entry", () => {
  for (const way of ["readNext", "messages", "messagesToEnd", "deliveriesToEnd"] as const) {
    test(`fails ${way} once, between the messages around it`, function*({ broker, plain }) {
      plain("a")
      damage(broker)
      plain("b")
      const reader = yield* Reader.make({ topic, start })
      yield* pass(1)
      const seen: Array<string> = []
      const stream: Stream.Stream<{ readonly payload: Uint8Array | null }, PulsarError.PulsarError> = way === "readNext"
        ? Stream.fromEffectRepeat(reader.readNext)
        : reader[way]
      const read = Stream.runForEach(
        stream,
        ({ payload }) => Effect.sync(() => seen.push(String(Buffer.from(payload!))))
      )
      const error = yield* Effect.flip(read)
      assert.deepStrictEqual([seen, tagOf(error), error.isRetryable], [["a"], "DecodeError", false])
      assert.include(error.message, `onUndecodable: "skip"`)
      assert.deepStrictEqual(yield* readAll(reader), ["b"])
      assert.deepStrictEqual(yield* readAll(yield* Reader.make({ topic, start, onUndecodable: "skip" })), ["a", "b"])
    })
  }

  test("fails a read that is already waiting", function*({ broker }) {
    const reader = yield* Reader.make({ topic, start })
    const waiting = yield* fork(failureOf(reader.readNext))
    damage(broker)
    yield* pass(1)
    assert.strictEqual(yield* Fiber.join(waiting), "DecodeError")
    assert.isFalse(yield* reader.hasNext)
  })

  test("fails no read after a seek past it", function*({ broker, plain }) {
    damage(broker)
    const reader = yield* Reader.make({ topic, start })
    yield* pass(1)
    assert.isTrue(yield* reader.hasNext)
    yield* reader.seek("latest")
    plain("a")
    assert.deepStrictEqual(yield* readAll(reader), ["a"])
  })

  test("goes to the hook as a value, in its place on its partition", function*({ broker }) {
    broker.createPartitionedTopic("t", 2)
    const seen: Array<string> = []
    broker.publishRaw("t-partition-1", {}, "a")
    damage(broker, "t-partition-1")
    broker.publishRaw("t-partition-1", {}, "b")
    damage(broker, "t-partition-1")
    const { reader } = yield* Reader.makeWithInternals(
      { topic, start },
      { onOmitted: ({ id, topic, why }) => seen.push(`${why} ${id?.entryId} ${id?.partition} ${topic.at(-1)}`) }
    )
    yield* Stream.runForEach(reader.messagesToEnd, ({ value }) => Effect.sync(() => seen.push(value)))
    assert.deepStrictEqual(seen, ["a", "damaged 1 1 1", "b", "damaged 3 1 1"])
  })

  test(`fails a view, because it may have changed any key, unless that has "skip"`, function*({ broker, plain }) {
    plain("1", { partitionKey: "a" })
    damage(broker)
    assert.strictEqual(yield* failureOf(TableView.make({ topic })), "DecodeError")
    assert.strictEqual(yield* (yield* TableView.make({ topic, onUndecodable: "skip" })).get("a"), "1")
  })
})

test("a chunked message that is too large fails one read, and names the limit", function*({ chunk, plain }) {
  for (const id of [0, 1, 2]) chunk("u", id, ["a", "b", "c"])
  plain("later")
  const reader = yield* Reader.make({ topic, start, chunks: { maxChunkedMessageSize: 2 } })
  const error = yield* Effect.flip(reader.readNext)
  assert.deepStrictEqual([tagOf(error), error.isRetryable], ["IncompleteError", false])
  assert.include(error.message, "chunks.maxChunkedMessageSize")
  assert.strictEqual((yield* reader.readNext).value, "later")
  const raised = yield* Reader.make({ topic, start, chunks: { maxChunkedMessageSize: 3 } })
  assert.deepStrictEqual(yield* readAll(raised), ["abc", "later"])
})

test("reconnects neither repeat a reader's queue nor make it grow", function*({ broker, plain }) {
  for (const value of numbers(100)) plain(value.padStart(3))
  const reader = yield* Reader.make({ topic, start, receiverQueueSize: 10 })
  yield* pass(1)
  const full = yield* reader.queuedBytes
  const seen: Array<string> = []
  for (let i = 0; i < 12; i++) {
    broker.dropConnections()
    yield* pass(2)
    assert.isAtMost(yield* reader.queuedBytes, full)
    assert.isAtMost(broker.stats("t").subscriptions[reader.subscription].consumers[0].msgOutCounter, i < 2 ? 1 : 5)
    for (const { value } of yield* Stream.runCollect(Stream.take(reader.messages, i % 2))) seen.push(value)
  }
  assert.deepStrictEqual([...seen, ...yield* readAll(reader)].map((it) => it.trim()), numbers(100))
})

describe("a view whose latest message of a key is undecodable", () => {
  const accounts = Topic.make("t", { codec: Codec.json(Schema.Literals(["active", "closed"])) })
  const putOn = (broker: TestBroker.TestBroker) => (partitionKey: string, value: string | null) =>
    broker.publishRaw("t", { partitionKey }, value === null ? "" : JSON.stringify(value))

  for (const isNew of [false, true]) {
    for (const newer of ["closed", null]) {
      test(
        `fails that key and all values until it is ${newer}, ${isNew ? "at its start" : "later"}`,
        function*({ broker }) {
          const put = putOn(broker)
          put("a", "active")
          put("b", "active")
          const running = yield* TableView.make({ topic: accounts })
          put("a", "blocked")
          put("c", "active")
          const view = isNew ? yield* TableView.make({ topic: accounts }) : running
          yield* view.refresh
          const error = yield* Effect.flip(view.get("a"))
          assert.deepStrictEqual([tagOf(error), error.message.includes("Send a new value")], ["DecodeError", true])
          assert.strictEqual(yield* failureOf(view.entries), "DecodeError")
          assert.strictEqual(yield* failureOf(Stream.runHead(view.changes)), "DecodeError")
          assert.deepStrictEqual(
            [yield* view.get("b"), yield* view.get("c"), yield* view.size],
            ["active", "active", 3]
          )

          put("a", newer)
          yield* view.refresh
          assert.strictEqual(yield* view.get("a"), newer ?? undefined)
          assert.strictEqual((yield* view.entries).size, newer === null ? 2 : 3)
        }
      )
    }
  }

  test("fails a running Stream of changes, after the earlier ones", function*({ broker }) {
    const put = putOn(broker)
    const view = yield* TableView.make({ topic: accounts })
    const seen: Array<string> = []
    const watching = yield* fork(
      failureOf(Stream.runForEach(view.changes, (it) => Effect.sync(() => seen.push(it._tag))))
    )
    put("b", "active")
    put("a", "blocked")
    assert.deepStrictEqual([yield* Fiber.join(watching), seen], ["DecodeError", ["Snapshot", "Set"]])
  })

  test("ignores it if it has no key", function*({ broker }) {
    putOn(broker)("a", "active")
    broker.publishRaw("t", {}, "nonsense")
    assert.deepStrictEqual([...yield* (yield* TableView.make({ topic: accounts })).entries], [["a", "active"]])
  })

  test("fails as a whole if it is in a batch that can't be split", function*({ broker }) {
    broker.publishRaw("t", { numMessagesInBatch: 2, encryptionKeys: [{ key: "k", value: Uint8Array.of(1) }] }, "secret")
    assert.strictEqual(yield* failureOf(TableView.make({ topic: accounts })), "DecodeError")
  })
})

for (const when of ["loads", "follows"] as const) {
  test(`a value that is decrypted late doesn't replace a newer one while a view ${when}`, function*() {
    const { privateKey, publicKey } = generateKeyPairSync("ec", {
      namedCurve: "P-256",
      publicKeyEncoding: { type: "spki", format: "pem" },
      privateKeyEncoding: { type: "pkcs8", format: "pem" }
    })
    const keys = Encryption.fromPem({ publicKeys: { k: publicKey }, privateKeys: { k: Redacted.make(privateKey) } })
    let asked = 0
    const flaky: typeof keys = {
      ...keys,
      privateKey: (...args) => asked++ === 0 ? Effect.die("down") : keys.privateKey(...args)
    }
    const open = fork(TableView.make({ topic, encryption: { keys: flaky } }))
    const early = when === "follows" ? yield* Effect.tap(open, pass(1)) : undefined
    const sealing = yield* Producer.make({ topic, encryption: { keyNames: ["k"], keys } })
    yield* sealing.sendAll(["active", "active"], (_, i) => ({ key: "ab"[i] }))
    yield* (yield* Producer.make({ topic, batching: false })).send("blocked", { key: "a" })
    const opening = early ?? (yield* open)
    yield* pass(70)
    assert.deepStrictEqual(Object.fromEntries(yield* (yield* Fiber.join(opening)).entries), {
      a: "blocked",
      b: "active"
    })
  })
}

test(
  "a queued message is delivered once, although the broker sends it again after a reconnect",
  function*({ broker, plain }) {
    for (const value of "abc") plain(value)
    const reader = yield* Reader.make({ topic, start })
    yield* pass(1)
    broker.on(
      "SUBSCRIBE",
      1,
      TestBroker.run(({ handle }) => {
        Object.assign(broker.commands.at(-1)!.command.subscribe!, { startMessageId: null, initialPosition: 1 })
        handle()
      })
    )
    broker.dropConnections()
    yield* Effect.all([pass(1), pass(1)])
    plain("d")
    assert.deepStrictEqual(yield* readAll(reader), [..."abcd"])
  }
)

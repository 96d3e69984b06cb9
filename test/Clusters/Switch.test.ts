/**
 * What a switch of clusters does to producers, consumers, readers and transactions.
 */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber, Queue, Redacted, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import {
  Auth,
  Codec,
  Consumer,
  Producer,
  type PulsarClient,
  PulsarError,
  Reader,
  TableView,
  Topic,
  Transaction
} from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { logs } from "../support/logs.ts"
import { topic } from "../support/memoryClient.ts"
import { connect, fork, startClusters, startPair, typesOf } from "./support.ts"

const plain = { topic, batching: false } as const
const subscription = { topic, subscription: "s" } as const
const valuesOf = (messages: ReadonlyArray<{ readonly value: string }>) => messages.map(({ value }) => value)
const storedOn = (broker: TestBroker.TestBroker) =>
  broker.entries("t").map(({ payload }) => Buffer.from(payload).toString())

describe("a producer during a cluster switch", () => {
  it.effect("pending sends go to the new cluster in order, with one warning", () => {
    const { lines, within } = logs()
    return within(Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const producer = yield* use(Producer.make(plain))
      yield* producer.send("0")
      a.withholdReceipts()
      const sending = yield* fork(producer.sendAll(["1", "2"]))
      yield* client.switchTo(b)
      yield* Effect.andThen(producer.send("3"), Fiber.join(sending))
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(storedOn(b), ["1", "2", "3"])
      assert.isEmpty(a.connections)
      assert.deepStrictEqual(lines, [
        `Warn: switching from the cluster ${a.serviceUrl} to ${b.serviceUrl}: switchTo was called`
      ])
    }))
  })

  it.effect("onSwitch: fail fails the pending sends, and the producer continues", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const producer = yield* use(Producer.make({ ...plain, onSwitch: "fail" }))
      a.withholdReceipts()
      const sending = yield* fork(Effect.flip(producer.send("1")))
      yield* client.switchTo(b)
      assert.strictEqual((yield* Fiber.join(sending)).reason._tag, "ConnectionError")
      yield* producer.send("2")
      assert.deepStrictEqual(storedOn(b), ["2"])
    }))

  for (const how of ["send", "sendStream"] as const) {
    it.effect(`a chunked message is never split over two clusters: ${how}`, () =>
      Effect.gen(function*() {
        const { a, b, client, use } = yield* startPair()
        const bytes = Topic.make("t", { codec: Codec.bytes })
        const producer = yield* use(Producer.make({ topic: bytes, sending: "chunk", maxMessageSize: 1000 }))
        const value = Buffer.alloc(2500, "abc")
        a.withholdReceipts()
        const send = how === "send" ? producer.send(value) : producer.sendStream(Stream.make(value), { length: 2500 })
        const first = yield* fork(Effect.isSuccess(send))
        yield* a.received("SEND", { count: 3 })
        const second = yield* fork(producer.send(Buffer.from("behind")))
        a.releaseReceipts(1)
        yield* TestClock.adjust("1 second")
        yield* client.switchTo(b)
        yield* Fiber.join(second)
        assert.strictEqual(yield* Fiber.join(first), how === "send")
        assert.strictEqual(storedOn(b).join(""), `${how === "send" ? value : ""}behind`)
        assert.strictEqual(yield* client.memoryUsed, 0)
      }))
  }

  it.effect("a send is not deduplicated by a new cluster that has a higher sequence id", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair({ deduplication: true })
      const make = Producer.make({ ...plain, name: "p" })
      const earlier = yield* connect([b], { serviceUrl: b.serviceUrl })
      yield* Effect.scoped(Effect.flatMap(earlier.use(make), (producer) => producer.sendAll(["x", "y", "z"])))
      const producer = yield* use(make)
      a.withholdReceipts()
      const sending = yield* fork(Effect.retry(producer.send("1"), { while: (error) => error.isRetryable, times: 1 }))
      yield* client.switchTo(b)
      yield* Fiber.join(sending)
      assert.deepStrictEqual(storedOn(b), ["x", "y", "z", "1"])
    }))

  it.effect("an exclusive producer doesn't send the old cluster's topic epoch to the new one", () =>
    Effect.gen(function*() {
      const { b, client, use } = yield* startPair()
      const make = Producer.make({ ...plain, accessMode: "exclusive" })
      yield* Effect.replicateEffect(Effect.scoped((yield* connect([b], { serviceUrl: b.serviceUrl })).use(make)), 3)
      const producer = yield* use(make)
      yield* client.switchTo(b)
      yield* producer.send("1")
      assert.deepStrictEqual(storedOn(b), ["1"])
    }))

  it.effect("pending sends get the new cluster's schema version", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const make = (schema: Schema.Codec<{ readonly id: string }>) =>
        Producer.make({ topic: Topic.make("t", { codec: Codec.json(schema) }), batching: false })
      const other = yield* connect([b], { serviceUrl: b.serviceUrl })
      yield* Effect.scoped(other.use(make(Schema.Struct({ id: Schema.String, more: Schema.optional(Schema.String) }))))
      const producer = yield* use(make(Schema.Struct({ id: Schema.String })))
      a.withholdReceipts()
      const sending = yield* fork(producer.send({ id: "1" }))
      yield* a.received("SEND")
      yield* Effect.andThen(client.switchTo(b), Fiber.join(sending))
      assert.deepStrictEqual([a, b].map((broker) => broker.entries("t")[0].metadata.schemaVersion[7]), [0, 1])
    }))

  for (const step of ["CONNECT", "PARTITIONED_METADATA", "LOOKUP", "PRODUCER"] as const) {
    it.live(`a producer is created on the new cluster if the switch comes during ${step}`, () =>
      Effect.gen(function*() {
        const { a, b, client, use } = yield* startPair()
        a.on(step, "always", TestBroker.drop)
        const making = yield* fork(use(Producer.make(plain)))
        yield* a.received(step)
        yield* client.switchTo(b)
        yield* (yield* Effect.timeout(Fiber.join(making), "5 seconds")).send("1")
        assert.deepStrictEqual(storedOn(b), ["1"])
      }))
  }

  it.effect("a producer waits for a namespace and partitions that the new cluster lacks", () =>
    Effect.gen(function*() {
      const [a, b] = yield* startClusters({}, { namespaces: [] })
      a.createPartitionedTopic("t", 1)
      const { client, use } = yield* connect([a, b], { serviceUrl: a.serviceUrl })
      const producer = yield* use(Producer.make(plain))
      yield* client.switchTo(b)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual((yield* producer.connection.state)._tag, "Reconnecting")
      b.createNamespace("public/default")
      yield* TestClock.adjust("2 minutes")
      assert.match(JSON.stringify(yield* producer.connection.state), /Reconnecting.*has 0 partitions on this cluster/)
      assert.isEmpty(b.topics())
      b.createPartitionedTopic("t", 1)
      yield* TestClock.adjust("20 seconds")
      yield* producer.send("1")
      assert.lengthOf(b.entries("t-partition-0"), 1)
    }))

  it.effect("a switch forgets topic migrations, and sends each cluster only its own token", () =>
    Effect.gen(function*() {
      const [a, moved, b] = yield* startClusters({ token: "a" }, { token: "a" }, { token: "b" })
      const { client, use } = yield* connect([a, moved, b], {
        serviceUrl: a.serviceUrl,
        auth: Auth.token(Redacted.make("a"))
      })
      const producer = yield* use(Producer.make(plain))
      a.topicMigrated("t", moved)
      yield* moved.received("PRODUCER")
      yield* client.switchTo({ serviceUrl: b.serviceUrl, auth: Auth.token(Redacted.make("b")) })
      yield* producer.send("1")
      const tokensAt = (
        { commands }: TestBroker.TestBroker
      ) => [
        ...new Set(
          commands.flatMap(({ command }) => command.connect ? [Buffer.from(command.connect.authData).toString()] : [])
        )
      ]
      assert.deepStrictEqual([a, moved, b].map(tokensAt), [["a"], ["a"], ["b"]])
      assert.deepStrictEqual(storedOn(b), ["1"])
    }))
})

describe("a consumer during a cluster switch", () => {
  it.effect("old acks and nacks don't reach the new cluster, and chunks of the two never combine", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const consumer = yield* use(Consumer.make({ ...subscription, ackReceipt: true, nackDelay: "5 seconds" }))
      const chunk = (chunkId: number) => ({ uuid: "u", chunkId, numChunksFromMsg: 2, totalChunkMsgSize: 2 })
      for (const value of ["acked", "nacked", "queued"]) a.publishRaw("t", {}, value)
      a.publishRaw("t", chunk(0), "a")
      a.on("ACK", "always", TestBroker.drop)
      const acking = yield* fork(Effect.flip(consumer.ack(yield* consumer.receive)))
      yield* consumer.nack(yield* consumer.receive)
      yield* TestClock.adjust("1 second")
      for (const value of ["x", "y"]) b.publishRaw("t", {}, value)
      yield* client.switchTo(b)
      assert.include((yield* Fiber.join(acking)).message, "of another cluster")
      assert.deepStrictEqual(valuesOf(yield* Effect.replicateEffect(consumer.receive, 2)), ["x", "y"])
      yield* TestClock.adjust("20 seconds")
      assert.notInclude(typesOf(b), "ACK")
      assert.notInclude(typesOf(b), "CLOSE_CONSUMER", "an exclusive consumer asks again by leaving")
      b.publishRaw("t", chunk(1), "b")
      b.publishRaw("t", {}, "z")
      assert.strictEqual((yield* consumer.receive).value, "z")
    }))

  it.effect("a message of the old cluster can't be acknowledged, but the same id on the new one can", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const consumer = yield* use(Consumer.make(subscription))
      a.publishRaw("t", {}, "old")
      b.publishRaw("t", {}, "new")
      const old = yield* consumer.receive
      yield* client.switchTo(b)
      const fresh = yield* consumer.receive
      assert.strictEqual(String(old.messageId), String(fresh.messageId))
      for (const named of [old, old.messageId]) {
        yield* consumer.nack(named)
        for (const ack of [consumer.ack(named), consumer.ackAll([fresh, named]), consumer.ackCumulative(named)]) {
          const { reason } = yield* Effect.flip(ack)
          assert.strictEqual(reason._tag, "NotAllowedError")
          assert.include(reason.message, "of another cluster")
        }
      }
      assert.include((yield* Effect.flip(consumer.seek(old.messageId))).message, "of another cluster")
      yield* TestClock.adjust("2 minutes")
      assert.notInclude(typesOf(b), "ACK")
      assert.notInclude(typesOf(b), "CLOSE_CONSUMER", "an exclusive consumer asks again by leaving")
      yield* consumer.ack(fresh.messageId)
      yield* TestClock.adjust("1 second")
      assert.strictEqual(b.backlog("t", "s"), 0)
    }))

  it.effect("run continues after a switch, and a handler from before it acknowledges nothing", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const consumer = yield* use(Consumer.make({ ...subscription, type: "shared" }))
      const begun = yield* Queue.unbounded<string>()
      const ends: Record<string, Deferred.Deferred<void>> = { old: Deferred.makeUnsafe(), new: Deferred.makeUnsafe() }
      yield* fork(
        consumer.run(({ value }) => Effect.andThen(Queue.offer(begun, value), Deferred.await(ends[value])), {
          concurrency: 2
        })
      )
      a.publishRaw("t", {}, "old")
      b.publishRaw("t", {}, "new")
      assert.strictEqual(yield* Queue.take(begun), "old")
      yield* client.switchTo(b)
      assert.strictEqual(yield* Queue.take(begun), "new")
      for (const [value, backlog] of [["old", 1], ["new", 0]] as const) {
        yield* Deferred.succeed(ends[value], undefined)
        yield* TestClock.adjust("1 second")
        assert.strictEqual(b.backlog("t", "s"), backlog)
      }
    }))

  it.effect("a seek by id is not repeated on the new cluster", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const consumer = yield* use(Consumer.make(subscription))
      a.publishRaw("t", {}, "old")
      b.publishRaw("t", {}, "new")
      a.on("SEEK", 1, TestBroker.drop)
      const seeking = yield* fork(Effect.flip(consumer.seek((yield* consumer.lastMessageIds)[0])))
      yield* a.received("SEEK")
      yield* client.switchTo(b)
      assert.include((yield* Fiber.join(seeking)).message, "of another cluster")
      assert.strictEqual((yield* consumer.receive).value, "new")
      assert.notInclude(typesOf(b), "SEEK")
    }))

  it.live("a new cluster's message is dead-lettered while an old one with its id is in flight", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const consumer = yield* use(
        Consumer.make({ ...subscription, type: "shared", deadLetter: { topic: "dead", maxRedeliverCount: 3 } })
      )
      a.publishRaw("t", {}, "old")
      b.publishRaw("t", {}, "new")
      for (const broker of [a, b]) broker.withholdReceipts()
      const first = yield* fork(consumer.deadLetter(yield* consumer.receive))
      yield* a.received("SEND")
      yield* client.switchTo(b)
      const second = yield* fork(consumer.deadLetter(yield* consumer.receive))
      b.releaseReceipts()
      yield* Fiber.joinAll([first, second])
      assert.match(b.entries("dead").map(({ payload }) => Buffer.from(payload)).join(), /old.*new/s)
    }))

  it.live("a pattern consumer finds the new cluster's topics", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      a.createTopic("t-a")
      b.publishRaw("t-b", {}, "new")
      const consumer = yield* use(
        Consumer.make({ topic: Topic.matching("t-.*", { codec: Codec.string }), subscription: "s" })
      )
      yield* client.switchTo(b)
      assert.strictEqual((yield* consumer.receive).value, "new")
    }))
})

describe("a reader during a cluster switch", () => {
  /** Both clusters have the messages 0 to 19, six seconds apart. Their ids differ. */
  const startReplicated = Effect.tap(startPair(), ({ a, b }) =>
    Effect.sync(() => {
      b.createTopic("shifts-the-ledgers")
      for (let i = 0; i < 20; i++) {
        for (const broker of [a, b]) {
          broker.publishRaw("t", { publishTime: 100_000 + i * 6000, partitionKey: `${i}` }, `${i}`)
        }
      }
    }))
  const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => `${from + i}`)

  it.live("a reader resumes ten seconds before its next message, and reads to the new end", () =>
    Effect.gen(function*() {
      const { b, client, use } = yield* startReplicated
      const reader = yield* use(Reader.make({ topic, start: "earliest" }))
      b.on("SEEK", 1, TestBroker.replyError("PersistenceError"))
      const read = yield* reader.messagesToEnd.pipe(
        Stream.tap(({ value }) => value === "5" ? client.switchTo(b) : Effect.void),
        Stream.runCollect
      )
      assert.deepStrictEqual(valuesOf(read), [...range(0, 6), ...range(5, 20)])
      assert.isFalse(yield* reader.hasNext)
    }))

  // The reader has taken a message at second 130 or 300 when it switches. The upload began at second 100.
  for (
    const [title, ending, second, expected] of [
      ["before an upload that is unfinished", "later", 130, ["taken", "next", "ab"]],
      ["before an upload that it has not taken yet", "now", 300, ["taken", "next", "ab"]],
      ["after an upload that broke off long ago", "never", 300, ["taken", "next"]]
    ] as const
  ) {
    it.live(`a reader resumes ${title}`, () =>
      Effect.gen(function*() {
        const { a, b, client, use } = yield* startPair()
        const upload = { publishTime: 100_000, uuid: "u", numChunksFromMsg: 2, totalChunkMsgSize: 2 }
        for (const broker of [a, b]) {
          broker.publishRaw("t", { publishTime: 50_000 }, "old")
          broker.publishRaw("t", { ...upload, chunkId: 0 }, "a")
          for (const value of ["taken", "next"]) broker.publishRaw("t", { publishTime: second * 1000 }, value)
          if (ending === "now" || (ending === "later" && broker === b)) {
            broker.publishRaw("t", { ...upload, chunkId: 1 }, "b")
          }
        }
        const reader = yield* use(Reader.make({ topic, start: "earliest" }))
        yield* Effect.replicateEffect(reader.readNext, 2)
        yield* client.switchTo(b)
        assert.deepStrictEqual(valuesOf(yield* Stream.runCollect(reader.messagesToEnd)), [...expected])
      }))
  }

  it.live("a reader resumes before a finished upload that hides the start of an unfinished one", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const first = { publishTime: 50_000, uuid: "first", numChunksFromMsg: 5, totalChunkMsgSize: 5 }
      const second = { publishTime: 100_000, uuid: "second", numChunksFromMsg: 2, totalChunkMsgSize: 2 }
      for (const broker of [a, b]) {
        broker.publishRaw("t", { ...first, chunkId: 0 }, "x")
        broker.publishRaw("t", { ...second, chunkId: 0 }, "a")
        for (const chunkId of [1, 2, 3, 4]) broker.publishRaw("t", { ...first, chunkId }, "x")
        broker.publishRaw("t", { publishTime: 130_000 }, "taken")
      }
      b.publishRaw("t", { ...second, chunkId: 1 }, "b")
      const reader = yield* use(Reader.make({ topic, start: "earliest" }))
      yield* Effect.replicateEffect(reader.readNext, 2)
      yield* client.switchTo(b)
      assert.deepStrictEqual(valuesOf(yield* Stream.runCollect(reader.messagesToEnd)), ["xxxxx", "taken", "ab"])
    }))

  it.effect("a reader that has read nothing keeps its start position", () =>
    Effect.gen(function*() {
      const { b, client, use } = yield* startReplicated
      yield* TestClock.setTime(1_000_000)
      const readers = yield* Effect.forEach(
        ["earliest", 160_000, "latest"] as const,
        (start) => use(Reader.make({ topic, start }))
      )
      const consumer = yield* use(Consumer.make({ ...subscription, durable: false }))
      b.publishRaw("t", { publishTime: 1_000_001 }, "during the outage")
      yield* client.switchTo(b)
      const firsts = yield* Effect.all([
        ...readers.map(({ readNext }) => readNext),
        consumer.receive
      ])
      assert.deepStrictEqual(valuesOf(firsts), ["0", "9", "during the outage", "during the outage"])
    }))

  it.live("a table view that was still loading reloads from the new cluster", () =>
    Effect.gen(function*() {
      const { b, client, use } = yield* startPair().pipe(
        Effect.tap(({ a }) =>
          Effect.sync(() =>
            ["a", "switch"].map((value) => a.publishRaw("t", { publishTime: 100_000, partitionKey: value }, value))
          )
        )
      )
      b.publishRaw("t", { publishTime: 1, partitionKey: "old" }, "old")
      const decode = (bytes: Uint8Array | null) =>
        Effect.tap(
          Codec.string.decode(bytes),
          (value) => value === "switch" ? Effect.orDie(client.switchTo(b)) : Effect.void
        )
      const table = yield* use(TableView.make({ topic: { name: "t", codec: { ...Codec.string, decode } } }))
      assert.deepStrictEqual([...yield* table.entries], [["old", "old"]])
    }))

  it.effect("a table view takes the new cluster's values, however old they are", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      a.publishRaw("t", { publishTime: 100_000, partitionKey: "price" }, "old")
      a.publishRaw("t", { publishTime: 111_000, partitionKey: "other" }, "only on a")
      b.publishRaw("t", { publishTime: 100_000, partitionKey: "price" }, "new")
      const table = yield* use(TableView.make({ topic }))
      yield* Effect.andThen(client.switchTo(b), TestClock.adjust("1 second"))
      assert.deepStrictEqual([...yield* table.entries], [["price", "new"]])
      assert.lengthOf(b.commands.filter(({ type }) => type === "SEEK"), 1)
    }))

  it.effect("a table view keeps updating after a switch", () =>
    Effect.gen(function*() {
      const { b, client, use } = yield* startReplicated
      const table = yield* use(TableView.make({ topic }))
      b.publishRaw("t", { publishTime: 300_000, partitionKey: "3" }, "changed")
      yield* client.switchTo(b)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual([yield* table.size, yield* table.get("3")], [20, "changed"])
    }))
})

describe("a transaction during a cluster switch", () => {
  /** Lets the time pass that an old cluster gets to end its transactions. */
  const switchAfterWaiting = (client: PulsarClient.PulsarClient, to: TestBroker.TestBroker) =>
    Effect.flatMap(
      fork(client.switchTo(to)),
      (switching) => Effect.andThen(TestClock.adjust("3 seconds"), Fiber.join(switching))
    )

  it.effect("a switch aborts an open transaction on the old cluster, after its send receipts", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const producer = yield* use(Producer.make(plain))
      a.withholdReceipts()
      const work = Transaction.withTransaction(producer.send("1"))
      const working = yield* fork(use(Effect.retry(work, { times: 1 })))
      yield* a.received("SEND")
      const switching = yield* fork(client.switchTo(b))
      yield* TestClock.adjust("1 second")
      assert.notInclude(typesOf(a), "END_TXN")
      a.releaseReceipts()
      yield* Effect.andThen(Fiber.join(switching), Fiber.join(working))
      assert.deepStrictEqual([a.openTransactions(), a.entries("t").length > 0, storedOn(b)[0]], [[], true, "1"])
      assert.lengthOf(a.commands.filter(({ type }) => type === "NEW_TXN"), 1, "the second try waits for the switch")
    }))

  it.effect("a switch lets a commit that has begun finish", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const producer = yield* use(Producer.make(plain))
      a.on("END_TXN", 1, TestBroker.delay("1 second"))
      const working = yield* fork(use(Transaction.withTransaction(producer.send("1"))))
      yield* a.received("END_TXN")
      yield* Effect.andThen(switchAfterWaiting(client, b), Fiber.join(working))
      assert.deepStrictEqual([a.openTransactions(), storedOn(b)], [[], []])
    }))

  it.effect("a transaction is aborted when its own work calls switchTo", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const producer = yield* use(Producer.make(plain))
      const work = Effect.andThen(producer.send("1"), client.switchTo(b))
      const error = yield* Effect.flip(use(Transaction.withTransaction(work)))
      assert.strictEqual(error.reason._tag, "TransactionAbortedError")
      assert.deepStrictEqual([a.openTransactions(), client.serviceUrl], [[], b.serviceUrl])
    }))

  it.effect("an open transaction doesn't block a client that closes during the switch", () =>
    Effect.gen(function*() {
      const [a, b] = yield* startClusters({}, {})
      const scope = yield* Scope.fork(yield* Effect.scope)
      const { client, use } = yield* Scope.provide(connect([a, b], { serviceUrl: a.serviceUrl }), scope)
      const producer = yield* use(Producer.make({ ...plain, sendTimeout: "1 second" }))
      a.withholdReceipts()
      const send = fork(Effect.flip(use(Transaction.withTransaction(producer.send("1")))))
      const first = yield* Effect.tap(send, a.received("SEND"))
      const all = [first, yield* fork(client.switchTo(b)), yield* send, yield* fork(Scope.close(scope, Exit.void))]
      yield* TestClock.adjust("3 seconds")
      assert.deepStrictEqual(all.map((fiber) => fiber.pollUnsafe()?._tag), ["Success", "Success", "Success", "Success"])
      assert.deepStrictEqual([a.connections, b.connections], [[], []])
    }))

  it.effect("an open transaction doesn't delay the switch from a cluster that is down", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const producer = yield* use(Producer.make(plain))
      const working = yield* fork(use(Transaction.withTransaction(Effect.andThen(producer.send("1"), Effect.never))))
      yield* a.received("SEND")
      yield* Effect.andThen(a.stop, TestClock.adjust("1 second"))
      yield* client.switchTo(b)
      assert.strictEqual((yield* Effect.flip(Fiber.join(working))).reason._tag, "TransactionAbortedError")
    }))

  const cases = [
    ["ADD_PARTITION_TO_TXN", "TransactionAbortedError"],
    ["SEND", "TransactionAbortedError"],
    ["ACK", "TransactionAbortedError"],
    ["END_TXN", "TransactionUnknownError"]
  ] as const
  it.effect.each(cases)(
    "a switch ends the transaction, and the new cluster sees none of it: %s",
    ([step, tag]) =>
      Effect.gen(function*() {
        const { a, b, client, use } = yield* startPair()
        const producer = yield* use(Producer.make(plain))
        const consumer = yield* use(Consumer.make(subscription))
        yield* producer.send("input")
        const input = yield* consumer.receive
        a.clearLog()
        a.on(step, "always", TestBroker.drop)
        const outcome = use(Transaction.withTransaction(Effect.andThen(producer.send("lost"), consumer.ack(input))))
          .pipe(
            Effect.flip,
            Effect.map((error) => PulsarError.isTransactionError(error) ? error.reason._tag : error.message)
          )
        const working = yield* fork(outcome)
        yield* a.received(step)
        yield* switchAfterWaiting(client, b)
        assert.strictEqual(yield* Fiber.join(working), tag)
        yield* producer.send("plain")
        assert.deepStrictEqual([storedOn(b), typesOf(b).filter((type) => /TXN|ACK/.test(type))], [["plain"], []])
        assert.strictEqual(yield* outcome, "TransactionAbortedError", "a second try can't acknowledge the old input")
        yield* use(Transaction.withTransaction(producer.send("committed")))
        assert.deepStrictEqual(valuesOf(yield* Effect.replicateEffect(consumer.receive, 2)), ["plain", "committed"])
      })
  )

  it.live("runTransactions continues after a switch", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const output = Topic.make("output", { codec: Codec.string })
      const producer = yield* use(Producer.make({ topic: output }))
      const results = yield* use(Consumer.make({ topic: output, subscription: "s" }))
      const consumer = yield* use(Consumer.make({ ...subscription, type: "shared" }))
      a.publishRaw("t", {}, "old")
      b.publishRaw("t", {}, "new")
      a.withholdReceipts()
      yield* fork(consumer.runTransactions((messages) => producer.sendAll(valuesOf(messages))))
      yield* a.received("SEND")
      yield* client.switchTo(b)
      assert.strictEqual((yield* results.receive).value, "new")
      assert.deepStrictEqual([b.entries("output").length, b.backlog("t", "s")], [1, 0])
    }))

  it.live("a transaction begins on the new cluster if the old one has not opened it", () =>
    Effect.gen(function*() {
      const { a, b, client, use } = yield* startPair()
      const producer = yield* use(Producer.make(plain))
      a.on("NEW_TXN", "always", TestBroker.drop)
      const working = yield* fork(use(Transaction.withTransaction(producer.send("1"))))
      yield* a.received("NEW_TXN")
      yield* Effect.andThen(client.switchTo(b), Fiber.join(working))
      assert.deepStrictEqual(storedOn(b), ["1"])
    }))
})

describe("schemas during a cluster switch", () => {
  const transfer = { from: "ann", to: "bob" }
  const codecs = [["from", "to"], ["to", "from"]].map((names) =>
    Codec.avro(Schema.Struct({ from: Schema.String, to: Schema.String }), {
      definition: { type: "record", name: "Transfer", fields: names.map((name) => ({ name, type: "string" })) }
    })
  )
  const startTransfers = Effect.gen(function*() {
    const pair = yield* startPair()
    const sides = yield* Effect.forEach(
      [pair.a, pair.b],
      (broker) => connect([broker], { serviceUrl: broker.serviceUrl })
    )
    const consumer = yield* pair.use(Consumer.make({
      topic: Topic.make("t", { codec: Codec.bytes }),
      subscription: "s",
      initialPosition: "earliest",
      deadLetter: { topic: "dead", initialSubscription: "support" }
    }))
    for (const [i, { use }] of sides.entries()) {
      yield* (yield* use(Producer.make({ topic: Topic.make("t", { codec: codecs[i] }), batching: false }))).send(
        transfer
      )
    }
    return { ...pair, consumer }
  })

  it.effect("a dead letter has its own cluster's schema, although the version numbers are equal", () =>
    Effect.gen(function*() {
      const { b, client, consumer, use } = yield* startTransfers
      yield* consumer.deadLetter(yield* consumer.receive)
      yield* client.switchTo(b)
      yield* consumer.deadLetter(yield* consumer.receive)
      const letters = yield* use(Reader.make({ topic: Topic.make("dead", { codec: codecs[0] }), start: "earliest" }))
      assert.deepStrictEqual((yield* letters.readNext).value, transfer)
    }))

  it.effect("the new cluster is not asked for the schema of an old cluster's message", () =>
    Effect.gen(function*() {
      const { b, client, consumer } = yield* startTransfers
      const old = yield* consumer.receive
      yield* client.switchTo(b)
      assert.isDefined(yield* (yield* consumer.receive).schema)
      assert.strictEqual((yield* Effect.flip(old.schema)).reason._tag, "DecodeError")
    }))
})

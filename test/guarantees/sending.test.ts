import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Stream } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Producer, PulsarAdmin, type PulsarError, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { receive, rest, settle, valuesOf } from "../support/consuming.ts"
import { topic } from "../support/memoryClient.ts"
import { bytesTopic, takeover } from "../support/producing.ts"
import { fork, pass, storedOn, test } from "./support.ts"

const plain = { topic, batching: false } as const
const abc = ["a", "b", "c"]
const reasonOf = <A, R>(effect: Effect.Effect<A, PulsarError.PulsarError, R>) =>
  Effect.map(Effect.flip(effect), ({ reason }) => reason._tag)

describe("the order of sends", () => {
  test("senders at the memory limit go on in the order of their calls, across producers", function*({ broker }) {
    const [one, two] = [yield* Producer.make(plain), yield* Producer.make(plain)]
    broker.withholdReceipts()
    const values = ["a".repeat(90), "b".repeat(60), "c", "d".repeat(60), "e"]
    const sending = yield* Effect.forEach(values, (value, i) => fork([one, two][i % 2].send(value)))
    yield* settle
    assert.lengthOf(storedOn(broker), 1)
    broker.releaseReceipts()
    yield* Fiber.joinAll(sending)
    assert.deepStrictEqual(storedOn(broker), values)
  }, { client: { memoryLimit: 100 } })

  test("a key moves to another partition when partitions are added", function*({ broker }) {
    broker.createPartitionedTopic("t", 2)
    const producer = yield* Producer.make({ ...plain, partitionUpdateInterval: "1 second" })
    yield* producer.send("before", { key: "c" })
    yield* PulsarAdmin.PulsarAdmin.use(({ topics }) => topics.setPartitions("t", 3))
    yield* pass(2)
    yield* producer.send("after", { key: "c" })
    assert.deepStrictEqual([0, 1, 2].map((i) => storedOn(broker, `t-partition-${i}`)), [["after"], ["before"], []])
  })

  test("a message with replicateTo is sent alone, and keeps its order", function*({ broker, consume }) {
    const producer = yield* Producer.make({ topic })
    yield* producer.sendAll([..."abcde"], (value) => value === "c" ? { replicateTo: ["east"] } : {})
    assert.deepStrictEqual(broker.entries("t").map(({ messages }) => messages), [2, 1, 2])
    assert.deepStrictEqual(yield* rest(yield* consume()), [..."abcde"])
  })

  test(
    "a claim-checked stream is ordered among other sends by the time at which its key is sent",
    function*({ consumeAs }) {
      const store = yield* Effect.provide(ClaimCheckStore.ClaimCheckStore, ClaimCheckStore.layerMemory)
      const codec = ClaimCheck.wrap(Codec.string, { store, threshold: 1 })
      const producer = yield* Producer.make({ topic: Topic.make("t", { codec }) })
      const slow = Stream.fromEffect(Effect.delay(Effect.succeed(Buffer.from("stream")), "1 second"))
      const streaming = yield* fork(producer.sendStream(slow, { length: 6 }))
      yield* Effect.all([producer.send("before"), pass(2), Fiber.join(streaming), producer.send("after")])
      assert.deepStrictEqual(valuesOf(yield* receive(yield* consumeAs(codec), 3)), ["before", "stream", "after"])
    }
  )

  test("initialSubscription gets the messages from before its first consumer", function*({ consume }) {
    yield* (yield* Producer.make({ topic, initialSubscription: "s" })).sendAll(abc)
    assert.deepStrictEqual(yield* rest(yield* consume({ initialPosition: "latest" })), abc)
  })
})

describe("failed and interrupted sends", () => {
  test("a failed sendAll drops the values that wait for capacity, and leaves the earlier ones", function*({ broker }) {
    const producer = yield* Producer.make({ ...plain, maxPendingMessages: 1 })
    broker.on("SEND", 2, TestBroker.replyError("NotAllowedError"))
    assert.strictEqual(yield* reasonOf(producer.sendAll([..."abcde"])), "NotAllowedError")
    yield* Effect.andThen(producer.flush, producer.send("next"))
    assert.deepStrictEqual(storedOn(broker), ["a", "next"])
  })

  test(
    "a send that is too large, can't be encoded or finds the queue full stores nothing, and takes no id",
    function*(on) {
      const producer = yield* Producer.make({ ...plain, maxPendingMessages: 2, onQueueFull: "fail" })
      on.broker.withholdReceipts()
      const first = yield* fork(producer.send("a"))
      const failing: Array<Effect.Effect<unknown, PulsarError.PulsarError>> = [
        producer.send("x".repeat(2000)),
        producer.send(null as never),
        producer.send("x", { sequenceId: -5 }),
        producer.sendAll(["x", "y"])
      ]
      assert.deepStrictEqual(yield* Effect.forEach(failing, reasonOf), [
        "MessageTooLargeError",
        "EncodeError",
        "InvalidConfigError",
        "QueueFullError"
      ])
      on.broker.releaseReceipts()
      yield* Effect.andThen(Fiber.join(first), producer.send("b"))
      assert.deepStrictEqual([storedOn(on.broker), yield* producer.lastSequenceId], [["a", "b"], 1])
    },
    { maxMessageSize: 1000 }
  )

  test("an interrupted program still sends its queued messages, and withdraws the waiting ones", function*(on) {
    const program = yield* fork(Effect.scoped(Effect.gen(function*() {
      const producer = yield* Producer.make({ ...plain, maxPendingMessages: 2 })
      yield* Effect.andThen(on.broker.stop, settle)
      yield* Effect.forEach(abc, (value) => producer.send(value), { concurrency: "unbounded" })
    })))
    yield* pass(1)
    const stopping = yield* fork(Fiber.interrupt(program))
    yield* Effect.all([pass(1), on.broker.start, pass(10), Fiber.join(stopping)])
    assert.deepStrictEqual(storedOn(on.broker), ["a", "b"])
  })

  test("terminating a topic fails the sends in flight, the waiting ones and later ones", function*({ broker }) {
    const producer = yield* Producer.make({ ...plain, maxPendingMessages: 2 })
    const relent = broker.on("SEND", "always", TestBroker.drop)
    const sending = yield* Effect.forEach(abc, (value) => fork(reasonOf(producer.send(value))))
    yield* broker.received("SEND", { count: 2 })
    relent()
    broker.terminate("t")
    yield* pass(2)
    const reasons = [...yield* Fiber.joinAll(sending), yield* reasonOf(producer.send("later"))]
    assert.deepStrictEqual(reasons, Array(4).fill("TopicTerminatedError"))
    assert.deepStrictEqual(storedOn(broker), [])
  })
})

describe("a stored message whose receipt is lost with its connection", () => {
  const refusals = {
    QuotaExceededError: ["PRODUCER", "ProducerBlockedQuotaExceededException"],
    ProducerFencedError: ["PRODUCER", "ProducerFenced"],
    TopicTerminatedError: ["PRODUCER", "TopicTerminatedError"],
    NotAllowedError: ["SEND", "NotAllowedError"]
  } as const
  for (const [reason, [command, error]] of Object.entries(refusals)) {
    test(`can still fail with ${reason}, and its claim check keeps the object`, function*({ broker }) {
      const store = yield* Effect.provide(ClaimCheckStore.ClaimCheckStore, ClaimCheckStore.layerMemory)
      const codec = ClaimCheck.wrap(Codec.string, { store, threshold: 0, keys: "unique", onSendFailed: "remove" })
      const producer = yield* Producer.make({ topic: Topic.make("t", { codec }), batching: false })
      broker.withholdReceipts()
      const sending = yield* fork(reasonOf(producer.send("a")))
      yield* broker.received("SEND")
      broker.on(command, "always", TestBroker.replyError(error))
      broker.dropConnections()
      yield* pass(2)
      assert.strictEqual(yield* Fiber.join(sending), reason)
      assert.isTrue(yield* store.has(ClaimCheck.keyOf(broker.entries("t")[0].payload)!))
    })
  }

  it.effect("can still fail with MessageTooLargeError under a smaller limit", () =>
    Effect.gen(function*() {
      const { big, move, producer } = yield* takeover(10_000, 1000)
      const { send } = yield* producer({ topic: bytesTopic, batching: false })
      big.withholdReceipts()
      const sending = yield* fork(reasonOf(send(new Uint8Array(5000))))
      yield* Effect.all([big.received("SEND"), move, pass(2)])
      assert.deepStrictEqual([yield* Fiber.join(sending), big.entries("t").length], ["MessageTooLargeError", 1])
    }))
})

describe("deduplication", () => {
  for (const deduplication of [false, true]) {
    test(
      `a message whose receipt is lost is stored ${deduplication ? "once with it" : "twice without it"}`,
      function*(on) {
        const producer = yield* Producer.make(plain)
        on.broker.withholdReceipts()
        const sending = yield* fork(producer.send("a"))
        yield* on.broker.received("SEND")
        on.broker.dropConnections()
        on.broker.releaseReceipts()
        yield* Effect.andThen(pass(2), Fiber.join(sending))
        assert.deepStrictEqual(storedOn(on.broker), deduplication ? ["a"] : ["a", "a"])
      },
      { deduplication }
    )
  }

  for (const sequenceId of [undefined, 0]) {
    test(
      `a send that is repeated after a TimeoutError is stored ${
        sequenceId === 0 ? "once with" : "twice without"
      } its sequenceId`,
      function*({ broker }) {
        const producer = yield* Producer.make({ ...plain, name: "p", sendTimeout: "1 second" })
        broker.withholdReceipts()
        const sending = yield* fork(reasonOf(producer.send("a")))
        yield* pass(2)
        assert.strictEqual(yield* Fiber.join(sending), "TimeoutError")
        broker.releaseReceipts()
        yield* producer.send("a", { sequenceId })
        assert.deepStrictEqual(storedOn(broker), sequenceId === 0 ? ["a"] : ["a", "a"])
      },
      { deduplication: true }
    )
  }

  test("a replay after a crash between two batches loses nothing", function*(on) {
    const copy = Effect.scoped(Effect.gen(function*() {
      const producer = yield* Producer.make({ topic, name: "p", sendTimeout: "1 second" })
      yield* producer.sendAll(abc, (_, sequenceId) => ({ key: "xxy"[sequenceId], sequenceId }))
    }))
    const relent = on.broker.on("SEND", 2, TestBroker.drop)
    const crashing = yield* fork(reasonOf(copy))
    yield* pass(3)
    assert.strictEqual(yield* Fiber.join(crashing), "TimeoutError")
    relent()
    yield* copy
    assert.sameMembers(yield* rest(yield* on.consume()), abc)
  }, { deduplication: true })

  for (const name of [undefined, "copy"]) {
    test(
      `a restarted producer ${name ? "with a name resumes after" : "without a name resends"} its stored messages`,
      function*(on) {
        const copy = (lines: Array<string>) =>
          Effect.scoped(Effect.gen(function*() {
            const producer = yield* Producer.make({ topic, name, sendTimeout: 0 })
            yield* producer.sendAll(lines.slice((yield* producer.lastSequenceId) + 1))
          }))
        yield* Effect.andThen(copy(["a", "b"]), copy(abc))
        assert.deepStrictEqual(yield* rest(yield* on.consume()), name ? abc : ["a", "b", ...abc])
      },
      { deduplication: true }
    )
  }

  test("lastSequenceId is the largest id of all partitions", function*({ broker }) {
    broker.createPartitionedTopic("t", 3)
    const make = Producer.make({ ...plain, name: "p" })
    yield* Effect.scoped(
      Effect.flatMap(make, (producer) => producer.sendAll(abc, (key, i) => ({ key, sequenceId: [3, 9, 5][i] })))
    )
    assert.strictEqual(yield* (yield* make).lastSequenceId, 9)
  }, { deduplication: true })

  test("a failed stream leaves a gap in the sequence ids", function*() {
    const bytes = Topic.make("t", { codec: Codec.bytes })
    const producer = yield* Producer.make({ topic: bytes, sending: "chunk", maxMessageSize: 10 })
    const broken = Stream.concat(Stream.make(new Uint8Array(25)), Stream.fail("broken"))
    assert.isTrue(Exit.isFailure(yield* Effect.exit(producer.sendStream(broken, { length: 50 }))))
    yield* producer.send(new Uint8Array(1))
    assert.strictEqual(yield* producer.lastSequenceId, 1)
  })
})

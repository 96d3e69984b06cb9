/**
 * A SEND_ERROR or receipt that names a message other than the oldest affects only the message that it names.
 */
import { assert, describe, it } from "@effect/vitest"
import { Duration, Effect, Exit, Fiber, Option } from "effect"
import { TestClock } from "effect/testing"
import { MemoryBudget } from "../../src/Client/memoryBudget.ts"
import { partOf } from "../../src/Client/parts.ts"
import type { Settings } from "../../src/Producer/options.ts"
import type { Item, SendReceipt } from "../../src/Producer/pipeline/pendingSend.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../src/PulsarError.ts"
import { bytesTopic, filled, makeSession, sends, start, submit, textTopic } from "../support/producing.ts"

const topic = bytesTopic.name
const all = { concurrency: "unbounded" } as const
const codes = pulsar.proto.ServerError

const item = (size: number, sequenceId?: number): Item => ({
  payload: filled(size),
  fields: sequenceId === undefined ? undefined : {
    partitionKey: undefined,
    partitionKeyB64Encoded: false,
    orderingKey: undefined,
    properties: undefined,
    eventTime: undefined,
    deliverAtTime: undefined,
    sequenceId,
    replicateTo: undefined
  },
  alone: size
})

/** Creates a session, by default without batching, and records the outcome of each send. */
const outcomes = (batching: Settings["batching"] = undefined, topic = bytesTopic.name) => {
  const heard: Array<string> = []
  const errors: Array<PulsarError> = []
  const budget = new MemoryBudget(0)
  const made = makeSession(budget, { batching, ...partOf(topic) })
  const send = (...items: ReadonlyArray<Item>) => {
    const at = heard.push("waiting") - 1
    submit(made.session, items, (effect: Effect.Effect<ReadonlyArray<SendReceipt>, PulsarError>) => {
      assert.strictEqual(heard[at], "waiting", "heard twice")
      const exit = effect as Exit.Exit<ReadonlyArray<SendReceipt>, PulsarError>
      heard[at] = Exit.isSuccess(exit) ? exit.value[0]._tag : "failed"
      errors.push(...Option.toArray(Exit.findErrorOption(exit)))
    })
  }
  return { ...made, budget, errors, heard, send }
}

describe("Producer: errors and receipts by id", () => {
  // Brokers send MetadataError for a message that the topic requires to be encrypted, for example.
  it.each(["NotAllowedError", "MetadataError"] as const)(
    "a SEND_ERROR with %s fails only the message that it names, also when it is repeated",
    (code) => {
      const { budget, connect, heard, send, session } = outcomes()
      const connection = connect(5000)
      for (const size of [1, 2, 3]) send(item(size))
      connection.refuse(codes[code], 1)
      connection.refuse(codes[code], 1)
      connection.refuse(codes[code], 99)
      assert.deepStrictEqual(heard, ["waiting", "failed", "waiting"])
      assert.strictEqual(connection.handler, session, "still on its connection")
      connection.receiptFor(0)
      connection.receiptFor(2)
      assert.deepStrictEqual(heard, ["MessageId", "failed", "MessageId"])
      assert.strictEqual(budget.used, 0)
    }
  )

  it("a SEND_ERROR for a sequence id that isn't pending is ignored", () => {
    const { connect, heard, send, session } = outcomes()
    const connection = connect(5000)
    send(item(1))
    connection.refuse(codes.PersistenceError, 99)
    assert.strictEqual(connection.handler, session)
    connection.receiptFor(0)
    assert.deepStrictEqual(heard, ["MessageId"])
  })

  it("on a non-persistent topic, receipts may arrive out of order without causing a reconnect", () => {
    const { connect, heard, send, session } = outcomes(undefined, "non-persistent://public/default/t")
    const connection = connect(5000)
    for (const size of [1, 2, 3]) send(item(size))
    connection.receiptFor(1)
    connection.duplicate(0)
    connection.receiptFor(2)
    assert.strictEqual(connection.handler, session, "still on its connection")
    assert.deepStrictEqual(heard, ["failed", "MessageId", "MessageId"])
  })

  it("a batch that a non-persistent topic drops fails retryably, and leaves nothing reserved", () => {
    const batching = { maxMessages: 2, maxBytes: 1000, maxDelay: Duration.millis(1), byKey: false, mixKeys: false }
    const { budget, connect, errors, heard, send, session } = outcomes(batching, "non-persistent://public/default/t")
    const connection = connect(5000)
    for (const size of [1, 2]) send({ ...item(size), alone: undefined })
    assert.lengthOf(connection.written, 1)
    connection.duplicate(0)
    assert.deepStrictEqual(heard, ["failed", "failed"])
    assert.isTrue(errors.every(({ isRetryable, message }) => isRetryable && message.includes("has dropped")))
    assert.deepStrictEqual([session.pendingMessages, budget.used], [0, 0])
  })

  it("a PersistenceError for any pending message makes the producer reconnect and resend all of them", () => {
    const { connect, heard, send } = outcomes()
    const connection = connect(5000)
    for (const size of [1, 2]) send(item(size))
    connection.refuse(codes.PersistenceError, 1)
    assert.isUndefined(connection.handler)
    const next = connect(5000)
    assert.deepStrictEqual(next.written.map(({ sequenceId }) => sequenceId), [0, 1])
    next.receipt()
    next.receipt()
    assert.deepStrictEqual(heard, ["MessageId", "MessageId"])
  })

  it("a ChecksumError for a frame that was corrupted in memory fails only that message", () => {
    const { connect, heard, send } = outcomes()
    const connection = connect(5000)
    for (const size of [10, 20, 30]) send(item(size))
    // This payload isn't copied, so changing the caller's bytes corrupts the frame.
    const damaged = item(40)
    send(damaged)
    damaged.payload!.fill(1)
    connection.refuse(codes.ChecksumError, 3)
    assert.deepStrictEqual(heard, ["waiting", "waiting", "waiting", "failed"])
    for (const id of [0, 1, 2]) connection.receiptFor(id)
    assert.deepStrictEqual(heard, ["MessageId", "MessageId", "MessageId", "failed"])
  })

  it("a message fails if it gets a ChecksumError and its resend is then deduplicated", () => {
    for (
      const batching of [undefined, {
        maxMessages: 1,
        maxBytes: 1000,
        maxDelay: Duration.millis(1),
        byKey: false,
        mixKeys: false
      }]
    ) {
      const { connect, errors, heard, send } = outcomes(batching)
      const connection = connect(5000)
      for (const size of [10, 20, 30]) send({ ...item(size), alone: batching === undefined ? size : undefined })
      connection.refuse(codes.ChecksumError, 0)
      const next = connect(5000)
      assert.strictEqual(next.written.length, 3, "sent again, with what came behind")
      for (const id of [0, 1, 2]) next.duplicate(id)
      assert.deepStrictEqual(heard, ["failed", "Deduplicated", "Deduplicated"])
      assert.deepNestedInclude(errors[0], { "reason._tag": "ServerError", "reason.code": 9 })
    }
  })

  const batchesOf = (maxMessages: number) => ({
    maxMessages,
    maxBytes: 131_072,
    maxDelay: Duration.millis(1),
    byKey: false,
    mixKeys: false
  })

  it.each([undefined, batchesOf(1)])(
    "a message succeeds if it gets a ChecksumError and its resend is then stored (%#)",
    (batching) => {
      const { connect, heard, send } = outcomes(batching)
      const connection = connect(5000)
      for (const size of [10, 20]) send({ ...item(size), alone: batching === undefined ? size : undefined })
      connection.refuse(codes.ChecksumError, 0)
      const next = connect(5000)
      next.receipt()
      next.receipt()
      assert.deepStrictEqual(heard, ["MessageId", "MessageId"])
    }
  )

  it("a resend that is deduplicated after a PersistenceError succeeds as Deduplicated", () => {
    const { connect, heard, send } = outcomes()
    const connection = connect(5000)
    send(item(1))
    connection.refuse(codes.PersistenceError, 0)
    connect(5000).duplicate(0)
    assert.deepStrictEqual(heard, ["Deduplicated"])
  })

  it("a batch's buffer is reused after its receipt, unless the batch was resent", () => {
    const { connect, send } = outcomes(batchesOf(2))
    const sendBatch = () => send(...[0, 1].map(() => ({ ...item(40_000), alone: undefined })))
    const first = connect(200_000)
    sendBatch()
    first.refuse(codes.PersistenceError, 0)
    const next = connect(200_000)
    for (let i = 0; i < 4; i++) {
      next.receipt()
      sendBatch()
    }
    const [resent, ...later] = next.frames.map(({ payload }) => payload.buffer)
    assert.notInclude(later, resent)
    assert.include(later.slice(1), later[0])
  })

  it("errors and duplicate receipts match the right message when user-chosen sequence ids decrease", () => {
    const { connect, heard, send } = outcomes()
    const connection = connect(5000)
    send(item(1, 50))
    connection.receiptFor(50)
    for (const id of [60, 30, 20]) send(item(1, id))
    connection.duplicate(30)
    assert.deepStrictEqual(heard, ["MessageId", "waiting", "Deduplicated", "waiting"])
    connection.refuse(codes.NotAllowedError, 20)
    assert.deepStrictEqual(heard, ["MessageId", "waiting", "Deduplicated", "failed"])
    connection.receiptFor(60)
    assert.deepStrictEqual(heard, ["MessageId", "MessageId", "Deduplicated", "failed"])
  })

  it("a send that reuses a sequence id waits until the broker has confirmed the earlier send with that id", () => {
    const { connect, heard, send } = outcomes()
    const connection = connect(5000)
    for (const id of [7, 8, 7, 9]) send(item(1, id))
    connection.receiptFor(7)
    assert.deepStrictEqual(connection.written.map(({ sequenceId }) => sequenceId), [7, 8, 7, 9])
    connection.duplicate(7)
    assert.deepStrictEqual(heard, ["MessageId", "waiting", "Deduplicated", "waiting"])
    send(item(1, 9))
    for (const id of [8, 9]) connection.receiptFor(id)
    assert.strictEqual(connection.written.length, 5)
  })

  it.effect("a topic's size limit rejects only the oversized message, while an earlier one awaits its receipt", () =>
    Effect.gen(function*() {
      const { broker, client, producer } = yield* start()
      const it = yield* producer({ topic: bytesTopic, batching: false })
      broker.setMaxMessageSize(topic, 1000)
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(
        Effect.forEach([10, 5000, 20], (size) => Effect.exit(it.send(filled(size))), all)
      )
      yield* broker.received("SEND", { count: 3 })
      yield* TestClock.adjust("5 seconds")
      broker.releaseReceipts()
      yield* TestClock.adjust("5 seconds")
      const [first, second, third] = yield* Fiber.join(sending)
      assert.isTrue(Exit.isSuccess(first) && Exit.isSuccess(third))
      assert.isTrue(Exit.isFailure(second))
      assert.strictEqual(sends(broker).length, 3, "nothing was sent twice")
      assert.strictEqual(yield* client.memoryUsed, 0)
    }))

  it.effect("concurrent sends with new and duplicate sequence ids each get their own result", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ broker: { deduplication: true } })
      const it = yield* producer({ topic: textTopic, name: "n", batching: false })
      for (const sequenceId of [0, 1, 2, 3]) yield* it.send("x", { sequenceId })
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(
        Effect.forEach([10, 2, 11, 3], (sequenceId) => it.send("y", { sequenceId }), all)
      )
      yield* broker.received("SEND", { count: 8 })
      yield* TestClock.adjust("5 seconds")
      broker.releaseReceipts()
      yield* TestClock.adjust("5 seconds")
      const receipts = yield* Fiber.join(sending)
      assert.deepStrictEqual(receipts.map(({ _tag }) => _tag), [
        "MessageId",
        "Deduplicated",
        "MessageId",
        "Deduplicated"
      ])
      assert.strictEqual(broker.entries(topic).length, 6)
    }))

  it.effect("each message of a deduplicated batch gets a receipt with its own sequence id", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ broker: { deduplication: true } })
      const it = yield* producer({ topic: textTopic, name: "n", batching: { maxDelay: 0 } })
      yield* it.send("x", { sequenceId: 100 })
      broker.withholdReceipts()
      // The second message has no sequence id, so it continues after the highest id so far, not after its neighbour's.
      const sending = yield* Effect.forkChild(
        it.sendAll(["a", "b", "c"], (_, i) => i === 1 ? {} : { sequenceId: [50, 0, 200][i] })
      )
      // The broker stores the batch, and its receipt is lost.
      while (broker.entries(topic).length < 2) yield* Effect.yieldNow
      broker.dropConnections()
      yield* TestClock.adjust("5 seconds")
      broker.releaseReceipts()
      const receipts = yield* Fiber.join(sending)
      assert.deepStrictEqual(receipts, [50, 101, 200].map((sequenceId) => ({ _tag: "Deduplicated", sequenceId })))
      assert.deepStrictEqual(broker.entries(topic).map(({ messages }) => messages), [1, 2])
    }))
})

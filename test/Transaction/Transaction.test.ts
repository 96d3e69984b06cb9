/**
 * Transactions against a broker that misbehaves on request, under TestClock.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Deferred, Effect, Exit, Fiber, Metric, Redacted, Scope } from "effect"
import { TestClock } from "effect/testing"
import { assignTopic } from "../../src/Client/transactions/coordinatorSession.ts"
import { Auth, Codec, Consumer, Producer, PulsarClient, Topic, Transaction } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { receiveN, textTopic } from "../conformance/support.ts"
import { settle } from "../support/consuming.ts"
import { stepUntil } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { clientOf } from "../support/memoryClient.ts"
import { aborted, committed, contentOf, numbered, outcomeOf, pipeline, valuesOf } from "./support.ts"

const test = (
  title: string,
  body: (broker: TestBroker.TestBroker) => Effect.gen.Return<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>,
  options?: Parameters<typeof TestBroker.layer>[0]
) =>
  it.effect(title, () =>
    Effect.flatMap(TestBroker.TestBroker, (broker) => Effect.gen(() => body(broker))).pipe(
      Effect.scoped,
      Effect.provide(TestBroker.layer(options)),
      Effect.provideService(Metric.MetricRegistry, new Map())
    ), 30_000)

/** Moves the clock until the effect is done. */
const inTime = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.raceFirst(effect, Effect.forever(Effect.andThen(Effect.yieldNow, TestClock.adjust(100))))

const sent = (broker: TestBroker.TestBroker, name: TestBroker.CommandName) =>
  broker.commands.filter(({ type }) => type === name).map(({ command }) => command)

describe("beginning a transaction", () => {
  test("a transaction's time to live is its timeout plus the operation timeout plus 5 s, in ms", function*(broker) {
    yield* Transaction.withTransaction(Effect.void, { timeout: "10 seconds" })
    for (const timeout of [0, -1, NaN, Infinity]) {
      assert.strictEqual(yield* outcomeOf(Transaction.withTransaction(Effect.void, { timeout })), "InvalidConfigError")
    }
    assert.deepStrictEqual(sent(broker, "NEW_TXN").map(({ newTxn }) => newTxn!.txnTtlSeconds.low), [45_000])
  })

  test("coordinators are connected on demand and used in turn, skipping an unavailable one", function*(broker) {
    yield* pipeline()
    assert.isEmpty(broker.commands.filter(({ command }) => JSON.stringify(command).includes("coordinator")))
    broker.redirect(`${assignTopic}-partition-2`, "pulsar://127.0.0.1:65000")
    yield* inTime(Effect.replicateEffect(committed(Effect.void), 6))
    assert.deepStrictEqual(sent(broker, "NEW_TXN").map(({ newTxn }) => newTxn!.tcId.low), [0, 1, 3, 0, 1, 3])
    assert.lengthOf(sent(broker, "TC_CLIENT_CONNECT_REQUEST"), 3)
  }, { transactionCoordinators: 4 })

  test("a cluster without transactions is refused at once, with the setting's name", function*() {
    const { consumer, feed } = yield* pipeline()
    const error = yield* Effect.flip(committed(Effect.die("the work has begun")))
    assert.include(error.message, "transactionCoordinatorEnabled")
    yield* feed("a")
    assert.strictEqual(yield* outcomeOf(consumer.runTransactions(() => Effect.void)), "NotAllowedError")
    assert.strictEqual((yield* consumer.receive).value, "a")
  }, { transactionCoordinators: 0 })

  for (
    const [text, options] of [
      ["transactionCoordinatorEnabled", { transactionCoordinators: 0 }],
      ["Pulsar 5", {
        scalableTopics: false
      }]
    ] as const
  ) {
    test(`a scalable transaction is refused at once where it needs ${text}`, function*(broker) {
      const error = yield* Effect.flip(
        Transaction.withTransaction(Effect.die("the work has begun"), { scalable: true })
      )
      assert.include(error.message, text)
      assert.isEmpty(sent(broker, "WATCH_TC_ASSIGNMENTS"))
    }, options)
  }

  test("a coordinator's refusal to connect fails only that call", function*(broker) {
    broker.on("TC_CLIENT_CONNECT_REQUEST", 1, TestBroker.replyError("NotAllowedError"))
    assert.strictEqual(yield* outcomeOf(committed(Effect.void)), "NotAllowedError")
    yield* committed(Effect.void)
  })

  test("a coordinator with too many transactions is named in the timeout", function*() {
    const error = yield* committed(inTime(Effect.flip(Transaction.outside(committed(Effect.void)))))
    assert.strictEqual(error.reason._tag, "TimeoutError")
    assert.include(error.message, "maxActiveTransactionsPerCoordinator")
    yield* committed(Effect.void)
  }, { maxOpenTransactions: 1, client: { operationTimeout: "2 seconds" } })

  test("a transaction whose id arrives after the timeout is aborted", function*(broker) {
    broker.on("NEW_TXN", 1, TestBroker.delay("40 seconds"))
    assert.strictEqual(yield* inTime(outcomeOf(committed(Effect.void))), "TimeoutError")
    yield* inTime(broker.received("END_TXN"))
    assert.isEmpty(broker.openTransactions())
  })

  test("a client that closes after an interrupted begin still aborts that transaction", function*(broker) {
    broker.on("NEW_TXN", 1, TestBroker.delay("1 second"))
    yield* inTime(Effect.scoped(Effect.flatMap(clientOf([broker]), (client) =>
      Effect.raceFirst(
        Effect.provideService(committed(Effect.void), PulsarClient.PulsarClient, client),
        stepUntil(Effect.yieldNow, () => sent(broker, "NEW_TXN").length === 1)
      ))))
    assert.lengthOf(sent(broker, "END_TXN"), 1)
  })

  test("64-bit transaction ids are sent exactly", function*(broker) {
    const { consumer, feed, move } = yield* pipeline()
    yield* feed("a")
    const large = 2n ** 63n + 1n
    const id = { txnidMostBits: Uint64.fromBigInt(large), txnidLeastBits: Uint64.fromBigInt(large + 2n) }
    const fields = {
      NEW_TXN: "newTxn",
      ADD_PARTITION_TO_TXN: "addPartitionToTxn",
      ADD_SUBSCRIPTION_TO_TXN: "addSubscriptionToTxn",
      END_TXN: "endTxn"
    } as const
    for (const name of Object.keys(fields) as Array<keyof typeof fields>) {
      broker.on(
        name,
        1,
        TestBroker.reply(({ command }) => ({
          type: CommandType[`${name}_RESPONSE`],
          [`${fields[name]}Response`]: { requestId: command[fields[name]]!.requestId, ...id }
        }))
      )
    }
    broker.clearLog()
    yield* committed(move(yield* consumer.receive))
    const ids = broker.commands
      .flatMap((
        { command: it, metadata }
      ) => [it.addPartitionToTxn, it.send, metadata, it.addSubscriptionToTxn, it.ack, it.endTxn])
      .flatMap((it) => it == null ? [] : [[it.txnidMostBits, it.txnidLeastBits].map(Uint64.toBigInt)])
    assert.deepStrictEqual(ids, Array.from({ length: 6 }, () => [large, large + 2n]))
  })
})

describe("inside a transaction", () => {
  test("sends stay in order while their partition is being registered, and block no plain send", function*(broker) {
    const { output, producer } = yield* pipeline()
    broker.on("ADD_PARTITION_TO_TXN", 1, TestBroker.delay("1 second"))
    const sends = Effect.forEach(numbered(3000), (value) => producer.send(value), { concurrency: "unbounded" })
    const fiber = yield* Effect.forkChild(committed(sends))
    yield* broker.received("ADD_PARTITION_TO_TXN")
    yield* producer.send("plain")
    yield* inTime(Fiber.join(fiber))
    assert.deepStrictEqual(yield* contentOf(output), ["plain", ...numbered(3000)])
  })

  test("flush waits for a send whose partition is being registered", function*(broker) {
    const { output, producer } = yield* pipeline()
    broker.on("ADD_PARTITION_TO_TXN", 1, TestBroker.delay("1 second"))
    yield* inTime(
      committed(Effect.andThen(Effect.forkChild(producer.send("a"), { startImmediately: true }), producer.flush))
    )
    assert.deepStrictEqual(yield* contentOf(output), ["a"])
  })

  test("calls that can't join the transaction are refused without aborting it", function*(broker) {
    const { consumer, feed, input, output, producer } = yield* pipeline({ type: "exclusive" })
    const elsewhere = Effect.provideService(PulsarClient.PulsarClient, yield* clientOf([broker]))
    const foreign = yield* elsewhere(Producer.make({ topic: output, batching: false }))
    const fleeting = yield* Consumer.make({ topic: input, subscription: "t", durable: false })
    yield* feed("a")
    broker.setMaxMessageSize(output.name, 1000)
    const refused: ReadonlyArray<readonly [Effect.Effect<unknown, Error>, string]> = [
      [consumer.ackCumulative(yield* consumer.receive), "ackAll"],
      [fleeting.ack(yield* fleeting.receive), "durable"],
      [producer.send("x", { sequenceId: 5 }), "sequenceId"],
      [producer.send("x".repeat(2000)), "size"],
      [foreign.send("x"), "Transaction.outside"],
      [elsewhere(committed(Effect.void)), "another client"],
      [consumer.run(() => Effect.void), "Transaction.outside"],
      [consumer.runTransactions(() => Effect.void), "Transaction.outside"]
    ]
    yield* committed(Effect.gen(function*() {
      for (const [call, words] of refused) assert.include((yield* Effect.flip(call)).message, words)
      yield* Transaction.outside(foreign.send("outside"))
      yield* producer.send("inside")
    }))
    assert.isEmpty(sent(broker, "ACK"))
    assert.deepStrictEqual(yield* contentOf(output), ["outside", "inside"])
  })

  test("a nested transaction joins the outer one, and its failure aborts both", function*(broker) {
    const { output, producer } = yield* pipeline()
    yield* committed(committed(producer.send("a")))
    assert.strictEqual(yield* outcomeOf(committed(aborted(producer.send("b")))), "nested")
    assert.lengthOf(sent(broker, "NEW_TXN"), 2)
    assert.deepStrictEqual(yield* contentOf(output), ["a"])
  })

  test("a fiber that outlives its transaction sends nothing", function*(broker) {
    const { producer } = yield* pipeline()
    const late = yield* committed(Effect.forkDetach(Effect.delay(producer.send("a"), "1 second")))
    assert.strictEqual(yield* inTime(outcomeOf(Fiber.join(late))), "AlreadyClosedError")
    assert.isEmpty(sent(broker, "SEND"))
  })

  test("acknowledging a message again, or its redelivered copy, is a conflict", function*() {
    const { consumer, feed, move, output } = yield* pipeline()
    yield* feed("a")
    const message = yield* consumer.receive
    yield* consumer.redeliverUnacknowledged
    assert.strictEqual(yield* outcomeOf(committed(move(message, yield* consumer.receive))), "conflict")
    yield* committed(Effect.andThen(move(message), consumer.ack(message)))
    assert.strictEqual(yield* outcomeOf(committed(move(message))), "conflict")
    assert.deepStrictEqual(yield* contentOf(output), ["a"])
  })

  test("the ack timeout pauses inside a transaction, and resumes after an abort", function*(broker) {
    const { consumer, feed } = yield* pipeline({ ackTimeout: "2 seconds" })
    yield* feed("a")
    yield* aborted(Effect.andThen(consumer.ack(yield* consumer.receive), TestClock.adjust("10 seconds")))
    assert.isEmpty(sent(broker, "REDELIVER_UNACKNOWLEDGED_MESSAGES"))
    assert.strictEqual((yield* inTime(consumer.receive)).redeliveryCount, 1)
  })

  for (const how of ["a resubscribe", "a lost connection"]) {
    test(`after ${how}, an unanswered acknowledgement is repeated, and commits`, function*(broker) {
      const { consumer, feed } = yield* pipeline({ type: "exclusive" })
      yield* feed("a", "b")
      broker.on("ACK", 1, TestBroker.drop)
      const working = yield* Effect.forkChild(committed(Effect.flatMap(consumer.receive, consumer.ack)))
      yield* stepUntil(Effect.yieldNow, () => sent(broker, "ACK").length === 1)
      if (how === "a resubscribe") yield* consumer.redeliverUnacknowledged
      else broker.dropConnections()
      yield* inTime(Fiber.join(working))
      assert.lengthOf(sent(broker, "ACK"), 2)
      assert.strictEqual((yield* inTime(consumer.receive)).value, "b")
    })
  }

  // Without a producer, only an Exclusive consumer shows that the broker has dropped the old connection.
  for (const [type, seconds] of [["exclusive", 0], ["failover", 44], ["keyShared", 44]] as const) {
    test(
      `${type}: if only some acknowledgements have arrived, the abort and later messages wait ${seconds} s`,
      function*(broker) {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", type })
        const feed = (...values: ReadonlyArray<string>) =>
          Effect.sync(() => values.forEach((value) => broker.publishRaw(topic.name, {}, value)))
        yield* feed("a", "b")
        const messages = yield* receiveN(consumer, 2)
        broker.on("ACK", 1, TestBroker.mute)
        broker.on("ACK", 2, TestBroker.drop)
        const work = Transaction.withTransaction(consumer.ackAll(messages), { timeout: "10 seconds" })
        const working = yield* Effect.forkChild(outcomeOf(work))
        yield* stepUntil(Effect.yieldNow, () => sent(broker, "ACK").length === 2)
        const cutAt = yield* Clock.currentTimeMillis
        broker.dropConnections()
        const next = yield* Effect.forkChild(Effect.andThen(feed("c"), consumer.receive))
        yield* stepUntil(Effect.andThen(TestClock.adjust(100), settle), () => sent(broker, "END_TXN").length > 0)
        assert.approximately((yield* Clock.currentTimeMillis) - cutAt, 1000 * seconds, 900)
        assert.strictEqual(yield* inTime(Fiber.join(working)), "disconnected")
        assert.strictEqual((yield* inTime(Fiber.join(next))).value, "a")
      }
    )
  }

  test("an answer that comes after the broker has closed the consumer is no confirmation", function*(broker) {
    const { consumer, feed, input, move, output } = yield* pipeline()
    yield* feed("a", "b")
    const messages = yield* receiveN(consumer, 2)
    // The closed topic accepts the first acknowledgement, and the reloaded one doesn't know it.
    broker.on(
      "ACK",
      1,
      TestBroker.run(({ connection, received: { command } }) => {
        broker.unload(input.name)
        const { consumerId, requestId } = command.ack!
        connection.send({ type: CommandType.ACK_RESPONSE, ackResponse: { consumerId, requestId } })
      })
    )
    yield* inTime(committed(move(...messages)))
    assert.deepStrictEqual([broker.backlog(input.name, "s"), yield* inTime(contentOf(output))], [0, ["a", "b"]])
  })

  test("a send without a receipt aborts the transaction, even if the work handles the error", function*(broker) {
    const topic = textTopic()
    const producer = yield* Producer.make({ topic, sendTimeout: "1 second" })
    broker.on("SEND", 1, TestBroker.delay("5 seconds"))
    assert.strictEqual(yield* inTime(outcomeOf(committed(Effect.ignore(producer.send("a"))))), "disconnected")
    assert.lengthOf(broker.entries(topic.name), 1)
    assert.deepStrictEqual(yield* contentOf(topic), [])
  })

  test("a message that deduplication drops aborts the transaction", function*() {
    const topic = textTopic()
    const send = Effect.flatMap(Producer.make({ topic, name: "p", initialSequenceId: 0 }), (it) => it.send("a"))
    yield* aborted(Effect.scoped(send))
    assert.strictEqual(yield* outcomeOf(committed(Effect.scoped(send))), "duplicate")
  }, { deduplication: true })
})

describe("a transactional message that the broker holds back", () => {
  /** Starts a transaction whose message the broker has received, and doesn't store until `release`. */
  const holdFirst = Effect.fnUntraced(function*(broker: TestBroker.TestBroker) {
    const topic = textTopic()
    const producer = yield* Producer.make({ topic, name: "p", sending: "chunk", maxMessageSize: 500 })
    const held = yield* Deferred.make<() => void>()
    broker.on("SEND", 1, TestBroker.run(({ handle }) => Deferred.succeed(held, handle)))
    const outcome = yield* Effect.forkChild(outcomeOf(committed(producer.send("inside"))))
    return { outcome: Fiber.join(outcome), producer, release: yield* Deferred.await(held), topic }
  })

  test("is overtaken by plain messages, chunked ones too, without a reconnect", function*(broker) {
    const { outcome, producer, release, topic } = yield* holdFirst(broker)
    const outside = ["small", "large".repeat(300)]
    yield* inTime(producer.sendAll(outside))
    release()
    assert.strictEqual(yield* inTime(outcome), "ok")
    assert.lengthOf(sent(broker, "PRODUCER"), 1)
    assert.deepStrictEqual(yield* contentOf(topic), [...outside, "inside"])
  })

  test("doesn't excuse a receipt that skips a plain message", function*(broker) {
    const { outcome, producer, topic } = yield* holdFirst(broker)
    broker.on("SEND", 1, TestBroker.drop)
    yield* inTime(producer.sendAll(["lost", "next"]))
    assert.strictEqual(yield* inTime(outcome), "disconnected")
    assert.include(yield* contentOf(topic), "lost")
  })

  test("is not taken for stored if deduplication drops its second copy after it was overtaken", function*(broker) {
    const { outcome, producer } = yield* holdFirst(broker)
    yield* inTime(producer.send("outside"))
    broker.dropConnections()
    assert.strictEqual(yield* inTime(outcome), "disconnected")
  }, { deduplication: true })
})

describe("ending a transaction", () => {
  test("a transaction survives a coordinator move and a lost connection", function*(broker) {
    const { output, producer } = yield* pipeline()
    const moved = Effect.sync(broker.unloadCoordinators)
    broker.on("NEW_TXN", 1, TestBroker.closeSocket)
    broker.on("END_TXN", 2, TestBroker.closeSocket)
    yield* inTime(committed(Effect.all([moved, producer.send("a"), moved])))
    assert.deepStrictEqual(yield* inTime(contentOf(output)), ["a"])
  })

  test("the timeout withdraws a send that awaits a connection, and frees its slot and memory", function*(broker) {
    const { output, producer } = yield* pipeline()
    const letIn = broker.on("PRODUCER", "always", TestBroker.replyError("ServiceNotReady"))
    broker.unload(output.name)
    const work = Transaction.withTransaction(producer.sendAll(numbered(5000)), { timeout: "1 second" })
    assert.strictEqual(yield* inTime(outcomeOf(work)), "timeout")
    assert.strictEqual(yield* producer.pendingMessages, 0)
    assert.strictEqual(yield* (yield* PulsarClient.PulsarClient).memoryUsed, 0)
    letIn()
    yield* inTime(producer.send("plain"))
    assert.lengthOf(sent(broker, "SEND"), 1)
  })

  test("an abort by the broker is told apart from a commit that has already succeeded", function*(broker) {
    const answer = (status: string) =>
      TestBroker.replyError("InvalidTxnStatus", `Expect Txn to be in COMMITTING status but it is in ${status} status`)
    assert.strictEqual(yield* outcomeOf(committed(Effect.sync(broker.abortTransactions))), "broker")
    for (const [status, outcome] of [["ABORTING", "broker"], ["COMMITTED", "ok"]]) {
      broker.on("END_TXN", 1, TestBroker.closeSocket)
      broker.on("END_TXN", 2, answer(status))
      assert.strictEqual(yield* inTime(outcomeOf(committed(Effect.void))), outcome)
    }
  })

  test("an unanswered commit has an unknown outcome, retryable only if it acknowledged messages", function*(broker) {
    const { consumer, feed, move, output, producer } = yield* pipeline()
    yield* feed("a")
    const message = yield* consumer.receive
    let callbacks = 0
    const unknown = <E>(work: Effect.Effect<unknown, E>) =>
      Effect.andThen(work, Transaction.afterCommit(Effect.sync(() => callbacks++))).pipe(
        Effect.orDie,
        Transaction.withTransaction({ timeout: "5 seconds" }),
        Effect.catchReason("PulsarError", "TransactionUnknownError", ({ isRetryable }) => Effect.succeed(isRetryable)),
        inTime
      )
    const speak = broker.on("END_TXN", "always", TestBroker.mute)
    assert.strictEqual(yield* unknown(producer.send("b")), false)
    assert.strictEqual(yield* unknown(move(message)), true)
    speak()
    assert.strictEqual(callbacks, 0)
    assert.strictEqual(yield* outcomeOf(committed(move(message))), "conflict")
    assert.deepStrictEqual(yield* contentOf(output), ["b", "a"])
  }, { client: { operationTimeout: "5 seconds" } })

  test("a codec learns of an abort as certain, and of an unanswered commit as uncertain", function*(broker) {
    const told: Array<boolean> = []
    const codec: Codec.Codec<string> = {
      ...Codec.string,
      onUnsent: (_, { isCertain }) => Effect.sync(() => told.push(isCertain))
    }
    const producer = yield* Producer.make({ topic: Topic.make("told", { codec }), batching: false })
    yield* aborted(producer.send("a"))
    broker.on("END_TXN", "always", TestBroker.mute)
    yield* inTime(Effect.flip(Transaction.withTransaction(producer.send("b"), { timeout: "5 seconds" })))
    assert.deepStrictEqual(told, [true, false])
  }, { client: { operationTimeout: "5 seconds" } })

  test("an interruption aborts the work, but waits for a commit in flight", function*(broker) {
    const { output, producer } = yield* pipeline()
    const working = yield* Effect.forkChild(committed(Effect.andThen(producer.send("a"), Effect.never)))
    yield* broker.received("SEND")
    yield* Fiber.interrupt(working)
    assert.isTrue(Exit.hasDies(yield* Effect.exit(committed(Effect.andThen(producer.send("b"), Effect.die("bug"))))))
    assert.isEmpty(broker.openTransactions())
    broker.on("END_TXN", 1, TestBroker.delay("3 seconds"))
    const committing = yield* Effect.forkChild(committed(producer.send("c")))
    yield* broker.received("END_TXN", { count: 3 })
    yield* inTime(Fiber.interrupt(committing))
    assert.deepStrictEqual(yield* contentOf(output), ["c"])
  })

  test("an abort that can't be sent returns the work's own error, and is sent later", function*(broker) {
    const work = Transaction.withTransaction(Effect.andThen(broker.stop, Effect.fail("own")), { timeout: "1 hour" })
    assert.strictEqual(yield* inTime(outcomeOf(work)), "own")
    yield* broker.start
    yield* inTime(broker.received("END_TXN"))
    assert.isEmpty(broker.openTransactions())
  }, { client: { operationTimeout: "2 seconds" } })

  test("closing the client aborts an open transaction", function*(broker) {
    const scope = yield* Scope.make()
    const client = yield* Scope.provide(clientOf([broker]), scope)
    const work = Effect.provideService(committed(Scope.close(scope, Exit.void)), PulsarClient.PulsarClient, client)
    assert.strictEqual(yield* outcomeOf(work), "AlreadyClosedError")
    assert.isEmpty(broker.openTransactions())
  })

  test("afterCommit runs outside the transaction, after a commit only", function*() {
    const { output, producer } = yield* pipeline()
    const later = (value: string) => Transaction.afterCommit(Effect.orDie(producer.send(value)))
    yield* later("at once")
    yield* aborted(later("never"))
    yield* committed(Effect.all([Transaction.afterCommit(Effect.die("bug")), later("after"), producer.send("inside")]))
    assert.deepStrictEqual(yield* contentOf(output), ["at once", "inside", "after"])
    const counted = (yield* Metric.snapshot).filter(({ id }) => id === "pulsar_transactions")
    assert.deepStrictEqual(counted.map(({ attributes }) => attributes), [
      { outcome: "aborted", reason: "failed" },
      { outcome: "committed", reason: "none" }
    ])
  })
})

describe("runTransactions", () => {
  test("runTransactions never splits a batch, and ends with a terminated topic", function*(broker) {
    const { consumer, input, source } = yield* pipeline()
    for (const size of [3, 3, 9, 1]) yield* source.sendAll(numbered(size))
    broker.terminate(input.name)
    const sizes: Array<number> = []
    yield* consumer.runTransactions(({ length }) => Effect.sync(() => sizes.push(length)), {
      maxMessages: 5,
      concurrency: 2
    })
    assert.sameMembers(sizes, [6, 9, 1])
    assert.strictEqual(broker.backlog(input.name, "s"), 0)
  })

  for (const type of ["shared", "exclusive"] as const) {
    test(`${type}: a failing message is tried once per nackDelay, and the others overtake it`, function*(broker) {
      const { consumer, feed, input, output, producer } = yield* pipeline({ type, nackDelay: "10 seconds" })
      yield* feed("a", "bad", "c")
      const tries: Array<number> = []
      yield* Effect.forkChild(consumer.runTransactions(Effect.fnUntraced(function*(messages) {
        yield* producer.sendAll(valuesOf(messages))
        if (valuesOf(messages).includes("bad")) return yield* Effect.fail(tries.push(broker.commands.at(-1)!.at))
      })))
      yield* inTime(stepUntil(Effect.yieldNow, () => tries.length === 3))
      assert.isAtLeast(Math.min(tries[1] - tries[0], tries[2] - tries[1]), 10_000)
      assert.strictEqual(broker.backlog(input.name, "s"), 1)
      assert.deepStrictEqual(yield* contentOf(output), ["a", "c"])
    })
  }

  test("after a conflict runTransactions drops that message, and retries the others at once", function*(broker) {
    const { consumer, consumerOptions, feed, input, output, producer } = yield* pipeline()
    const rival = yield* Consumer.make({ ...consumerOptions, startPaused: true, ackReceipt: true })
    yield* feed("a", "b", "c")
    yield* Effect.forkChild(consumer.runTransactions((messages) => {
      const stolen = messages.filter(({ value }) => value === "b").map(({ messageId }) => messageId)
      return Effect.andThen(Transaction.outside(rival.ackAll(stolen)), producer.sendAll(valuesOf(messages)))
    }))
    yield* stepUntil(Effect.yieldNow, () => broker.backlog(input.name, "s") === 0)
    assert.deepStrictEqual(yield* contentOf(output), ["a", "c"])
  })

  test("interrupting runTransactions puts its messages back, and closing the consumer aborts", function*(broker) {
    const scope = yield* Scope.make()
    const { consumer, feed } = yield* Scope.provide(pipeline(), scope)
    const start = Effect.gen(function*() {
      yield* feed("a", "b")
      const begun = yield* Deferred.make<void>()
      const handler = () => Effect.andThen(Deferred.succeed(begun, undefined), Effect.never)
      return yield* Effect.tap(Effect.forkChild(consumer.runTransactions(handler)), Deferred.await(begun))
    })
    yield* Fiber.interrupt(yield* start)
    assert.deepStrictEqual(valuesOf(yield* receiveN(consumer, 2)), ["a", "b"])
    const running = yield* start
    yield* Scope.close(scope, Exit.void)
    assert.isEmpty(broker.openTransactions())
    assert.strictEqual(yield* outcomeOf(Fiber.join(running)), "AlreadyClosedError")
  })

  test("runTransactions continues after a scripted conflict", function*(broker) {
    const { consumer, feed, input } = yield* pipeline()
    broker.on("ACK", 1, TestBroker.replyError("TransactionConflict"))
    yield* feed("a")
    yield* Effect.forkChild(consumer.runTransactions(() => Effect.void))
    yield* inTime(stepUntil(Effect.yieldNow, () => broker.backlog(input.name, "s") === 0))
    assert.lengthOf(sent(broker, "ACK"), 2)
  })

  const deadLetter = { maxRedeliverCount: 1, initialSubscription: "support" }
  const lettersOn = (broker: TestBroker.TestBroker, { name }: { readonly name: string }) =>
    broker.topics().includes(`${name}-s-DLQ`) ? broker.entries(`${name}-s-DLQ`).length : 0

  for (const type of ["failover", "keyShared"] as const) {
    test(`${type}: keeps the order when the output is unloaded during a send`, function*(broker) {
      const { consumer, feed, input, output, producer } = yield* pipeline({ type, nackDelay: "1 minute" })
      yield* feed(...numbered(4))
      broker.clearLog()
      broker.withholdReceipts(output.name)
      yield* Effect.forkChild(consumer.runTransactions((all) => producer.sendAll(valuesOf(all)), { maxMessages: 2 }))
      yield* broker.received("SEND")
      broker.unload(output.name)
      broker.releaseReceipts()
      yield* inTime(stepUntil(Effect.yieldNow, () => broker.backlog(input.name, "s") === 0))
      assert.deepStrictEqual(yield* contentOf(output), numbered(4))
      assert.lengthOf(sent(broker, "NEW_TXN"), 3)
    })
  }

  test("runTransactions retries without dead-lettering while no transaction can begin", function*(broker) {
    const { consumer, feed, input, output, producer } = yield* pipeline({ ackTimeout: "1 second", deadLetter })
    const answer = broker.on("NEW_TXN", "always", TestBroker.drop)
    yield* feed("a")
    yield* Effect.forkChild(consumer.runTransactions((messages) => producer.sendAll(valuesOf(messages))))
    yield* inTime(Effect.sleep("6 seconds"))
    answer()
    yield* inTime(stepUntil(Effect.yieldNow, () => broker.backlog(input.name, "s") === 0))
    assert.deepStrictEqual([yield* contentOf(output), lettersOn(broker, input)], [["a"], 0])
  }, { client: { operationTimeout: "1 second" } })

  test("a transaction can't acknowledge a message whose dead letter is in flight", function*(broker) {
    const { consumer, feed, input, move, output } = yield* pipeline({ ackTimeout: "1 second", deadLetter })
    yield* feed("a")
    yield* consumer.nack(yield* consumer.receive)
    const last = yield* inTime(consumer.receive)
    broker.on("PRODUCER", 1, TestBroker.delay("3 seconds"))
    assert.strictEqual(yield* inTime(outcomeOf(committed(Effect.delay(move(last), 1300)))), "conflict")
    yield* inTime(stepUntil(Effect.yieldNow, () => broker.backlog(input.name, "s") === 0))
    assert.deepStrictEqual([yield* contentOf(output), lettersOn(broker, input)], [[], 1])
  })

  test("a batch that exceeds the timeout makes no dead letter, and the log says what to change", function*(broker) {
    const { consumer, input, source } = yield* pipeline({ deadLetter })
    const log = logs()
    yield* source.sendAll(numbered(20))
    yield* Effect.forkChild(log.within(
      consumer.runTransactions(({ length }) => Effect.sleep(110 * length), { maxMessages: 5, timeout: "2 seconds" })
    ))
    yield* inTime(stepUntil(Effect.yieldNow, () => log.lines.length === 3))
    for (const line of log.lines) {
      assert.include(line, "a batch of 20 messages can't be cut, and must be handled within the timeout of 2000 ms")
    }
    assert.strictEqual(lettersOn(broker, input), 0)
  })

  test("runTransactions survives a second of rejected credentials", function*(broker) {
    const { consumer, feed, input } = yield* pipeline()
    yield* feed("a")
    broker.on("NEW_TXN", 1, TestBroker.closeSocket)
    broker.setToken("another")
    const running = yield* Effect.forkChild(consumer.runTransactions(() => Effect.void))
    yield* inTime(Effect.sleep("1 second"))
    broker.setToken("secret")
    yield* inTime(
      Effect.raceFirst(Fiber.join(running), stepUntil(Effect.yieldNow, () => broker.backlog(input.name, "s") === 0))
    )
  }, { token: "secret", client: { auth: Auth.token(Redacted.make("secret")) } })

  test("runTransactions refuses invalid options", function*() {
    const { consumer } = yield* pipeline()
    for (const options of [{ concurrency: 0 }, { maxMessages: 1.5 }, { maxBytes: -1 }, { timeout: 0 }]) {
      const error = yield* Effect.flip(consumer.runTransactions(() => Effect.void, options))
      assert.include(error.message, Object.keys(options)[0])
    }
  })
})

describe("a transaction that the cluster aborts while its handler runs", () => {
  for (const how of ["abort", "lost connection"]) {
    test(`its messages are retried in order, even if the handler wraps the error: ${how}`, function*(broker) {
      const { consumer, feed, input, output, producer } = yield* pipeline({ deadLetter: { maxRedeliverCount: 1 } })
      yield* feed(...numbered(3))
      let faults = 2
      const fault = Effect.sync(() => {
        if (faults-- <= 0) return
        if (how === "abort") broker.abortTransactions()
        else broker.on("SEND", 1, TestBroker.closeSocket)
      })
      const copy = (values: ReadonlyArray<string>) => Effect.mapError(producer.sendAll(values), () => "no invoice")
      yield* Effect.forkScoped(
        consumer.runTransactions((messages) => Effect.andThen(fault, copy(valuesOf(messages))), { maxMessages: 1 })
      )
      yield* inTime(stepUntil(Effect.yieldNow, () => broker.backlog(input.name, "s") === 0))
      assert.deepStrictEqual(yield* inTime(contentOf(output)), numbered(3))
    })
  }
})

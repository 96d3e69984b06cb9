import { assert, describe } from "@effect/vitest"
import { Context, Effect, Exit, Fiber, Layer, ManagedRuntime, Schema, Scope, Stream } from "effect"
import { Codec, Consumer, Producer, PulsarAdmin, type PulsarClient, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { assertAllAcked, receive, rest, settle, valuesOf } from "../support/consuming.ts"
import { topic, topicName } from "../support/memoryClient.ts"
import { fork, pass, storedOn, test } from "./support.ts"

const abc = ["a", "b", "c"]
const shared = { type: "shared", nackDelay: "1 second" } as const
const reset = PulsarAdmin.PulsarAdmin.use(({ subscriptions }) => subscriptions.reset(topicName, "s", "earliest"))

describe("the order of run", () => {
  /** Logs each call's start and end. The first call for "a" fails. */
  const failingOnce = () => {
    const log: Array<string> = []
    const handler = Effect.fnUntraced(function*({ value }: { readonly value: string }) {
      log.push(`+${value}`)
      yield* Effect.sleep(100)
      if (log.length === 1) return yield* Effect.fail("busy")
      log.push(`-${value}`)
    })
    return { handler, log }
  }

  for (const type of ["shared", "exclusive"] as const) {
    test(
      `${type}: run handles one message at a time, and a redelivered one after the messages that followed it`,
      function*(on) {
        const { handler, log } = failingOnce()
        on.plain("a")
        on.batch(["b", "c"])
        yield* fork((yield* on.consume({ ...shared, type })).run(handler))
        yield* pass(3)
        assert.strictEqual(log.join(" "), "+a +b -b +c -c +a -a")
      }
    )
  }

  test("Effect.retry in the handler keeps the order", function*({ consume, plain }) {
    const { handler, log } = failingOnce()
    for (const value of abc) plain(value)
    yield* fork((yield* consume(shared)).run((message) => Effect.retry(handler(message), { times: 1 })))
    yield* pass(3)
    assert.strictEqual(log.join(" "), "+a +a -a +b -b +c -c")
  })

  for (const call of ["deadLetter", "reconsumeLater"] as const) {
    test(`a handler's own ${call} stands although it fails afterwards`, function*({ broker, consume, plain }) {
      const consumer = yield* consume({ ...shared, deadLetter: { maxRedeliverCount: 5, retryTopic: true } })
      plain("a")
      let calls = 0
      yield* fork(consumer.run((message) => {
        calls++
        const decide = call === "deadLetter" ? consumer.deadLetter(message) : consumer.reconsumeLater(message, "1 hour")
        return Effect.andThen(decide, Effect.fail("late"))
      }))
      yield* pass(3)
      assert.strictEqual(calls, 1)
      assert.deepStrictEqual(storedOn(broker, call === "deadLetter" ? "t-s-DLQ" : "t-s-RETRY"), ["a"])
      assertAllAcked(broker)
    })
  }
})

describe("messages that stay unacknowledged", () => {
  for (const onUndecodable of ["nack", "ack", "deadLetter"] as const) {
    test(`deliveries leaves an undecodable message unsettled, despite onUndecodable ${onUndecodable}`, function*(on) {
      const codec = Codec.json(Schema.Struct({ id: Schema.Number }))
      const consumer = yield* on.consumeAs(codec, { ...shared, onUndecodable, deadLetter: {} })
      on.plain("no JSON")
      const tags: Array<string> = []
      yield* fork(Stream.runForEach(consumer.deliveries, ({ _tag }) => Effect.sync(() => tags.push(_tag))))
      yield* pass(3)
      assert.deepStrictEqual(tags, ["Undecodable"])
      assert.strictEqual(on.broker.backlog("t", "s"), 1)
    })
  }

  test("the messages queued before a fatal resubscribe go to the next consumer", function*({ broker, consume, plain }) {
    const consumer = yield* consume()
    for (const value of abc) plain(value)
    yield* settle
    const relent = broker.on("SUBSCRIBE", "always", TestBroker.replyError("TopicNotFound"))
    broker.dropConnections()
    yield* pass(3)
    relent()
    assert.strictEqual((yield* Effect.flip(consumer.receive)).reason._tag, "TopicNotFoundError")
    assert.deepStrictEqual(yield* rest(yield* consume()), abc)
  })

  for (
    const [how, action] of [["loses", TestBroker.drop], ["refuses", TestBroker.replyError("NotAllowedError")]] as const
  ) {
    test(`the next consumer gets a message whose acknowledgement the broker ${how}`, function*(on) {
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(on.consume(), scope)
      on.plain("a")
      on.broker.on("ACK", "always", action)
      yield* consumer.ack(yield* consumer.receive)
      const closing = yield* fork(Scope.close(scope, Exit.void))
      yield* Effect.andThen(pass(31), Fiber.join(closing))
      assert.deepStrictEqual(yield* rest(yield* on.consume()), ["a"])
    })
  }

  for (const [batchIndexAck, batchIndexAcks] of [[true, true], [false, true], [false, false]]) {
    test(
      `stopping inside a batch redelivers ${
        batchIndexAcks ? "its rest" : "all of it on a broker without the feature"
      }, ` +
        `with batchIndexAck ${batchIndexAck}`,
      function*(on) {
        on.batch(abc)
        yield* Effect.scoped(Effect.gen(function*() {
          const consumer = yield* on.consume({ batchIndexAck })
          yield* consumer.ack(yield* consumer.receive)
        }))
        assert.deepStrictEqual(yield* rest(yield* on.consume({ batchIndexAck })), batchIndexAcks ? ["b", "c"] : abc)
      },
      { batchIndexAcks }
    )
  }

  test("a close acknowledges no message of a batch that a seek has only skipped", function*(on) {
    on.batch(abc)
    yield* Effect.scoped(Effect.gen(function*() {
      const consumer = yield* on.consume({ type: "shared" })
      const [a] = yield* Effect.replicateEffect(consumer.receive, 3)
      yield* consumer.seek(a.messageId)
      on.broker.clearLog()
      yield* consumer.ack(yield* consumer.receive)
    }))
    const ids = on.broker.commands.flatMap(({ command }) => command.ack?.messageId ?? [])
    assert.deepStrictEqual(ids.map(({ ackSet }) => ackSet[0].low), [0b101])
  }, { transactionCoordinators: 0 })

  test("leaving a for-await loop over messages loses none", function*({ consume, plain }) {
    const consumer = yield* consume()
    for (const value of abc) plain(value)
    yield* settle
    yield* Effect.promise(async () => {
      for await (const message of Stream.toAsyncIterable(consumer.messages)) {
        if (message.value === "b") break
        await Effect.runPromise(consumer.ack(message))
      }
    })
    assert.deepStrictEqual(yield* rest(consumer), ["b", "c"])
  })

  test("an aborted run lets its handler go on for drainTimeout, and its message is redelivered", function*(on) {
    const consumer = yield* on.consume(shared)
    on.plain("a")
    const signals: Array<AbortSignal> = []
    const worker = consumer.run(() => Effect.tryPromise((signal) => new Promise(() => signals.push(signal))))
    const shutdown = new AbortController()
    const ended = Effect.runPromiseExitWith(yield* Effect.context())(worker, { signal: shutdown.signal })
    yield* settle
    shutdown.abort()
    yield* pass(9)
    assert.isFalse(signals[0].aborted)
    yield* Effect.andThen(pass(3), Effect.promise(() => ended))
    assert.isTrue(signals[0].aborted)
    assert.deepStrictEqual(yield* rest(consumer), ["a"])
  })

  test("a message that a Stream has put back can still be acknowledged", function*({ broker, consume, plain }) {
    const consumer = yield* consume()
    for (const value of abc) plain(value)
    const [, b] = yield* Stream.runCollect(Stream.take(consumer.messages, 3))
    yield* consumer.ack(b)
    yield* pass(1)
    assert.deepStrictEqual([yield* rest(consumer), broker.backlog("t", "s")], [["a", "c"], 2])
  })
})

describe("a program without Effect", () => {
  test("dispose finishes the pending sends and acknowledgements", function*({ broker, plain }) {
    const Out = Context.Service<Producer.Producer<string>>("Out")
    const In = Context.Service<Consumer.Consumer<string>>("In")
    const runtime = ManagedRuntime.make(Layer.provide(
      Layer.merge(
        Producer.layer(Out, { topic: Topic.make("out", topic) }),
        Consumer.layer(In, { topic, subscription: "s" })
      ),
      Layer.succeedContext(yield* Effect.context<PulsarClient.PulsarClient>())
    ))
    const [producer, consumer] = yield* Effect.promise(() => runtime.runPromise(Effect.all([Out, In])))
    plain("a")
    yield* consumer.ack(yield* consumer.receive)
    runtime.runFork(producer.send("b"))
    const state = () => ({ backlog: broker.backlog("t", "s"), sent: broker.entries("out").length })
    assert.deepStrictEqual(state(), { backlog: 1, sent: 0 })
    yield* Effect.promise(() => runtime.dispose())
    assert.deepStrictEqual(state(), { backlog: 0, sent: 1 })
  })
})

describe("redelivery", () => {
  for (const type of ["shared", "exclusive"] as const) {
    test(`${type}: an acknowledgement cancels the redelivery of a nack`, function*({ broker, consume, plain }) {
      const consumer = yield* consume({ ...shared, type })
      for (const value of abc) plain(value)
      const [a] = yield* receive(consumer, 3)
      yield* Effect.andThen(consumer.nack(a), consumer.ack(a))
      broker.clearLog()
      yield* pass(3)
      assert.deepStrictEqual(yield* rest(consumer), [])
      assert.notInclude(broker.commands.map(({ type }) => type), "REDELIVER_UNACKNOWLEDGED_MESSAGES")
    })
  }

  test("closing a consumer ends its nack delays", function*({ consume, plain }) {
    plain("a")
    yield* Effect.scoped(Effect.gen(function*() {
      const consumer = yield* consume({ type: "shared", nackDelay: "1 hour" })
      yield* consumer.nack(yield* consumer.receive)
    }))
    assert.deepStrictEqual(yield* rest(yield* consume(shared)), ["a"])
  })

  test("non-durable: redeliverUnacknowledged repeats acknowledged messages after the first gap", function*(on) {
    const consumer = yield* on.consume({ durable: false })
    for (const value of abc) on.plain(value)
    const [a, , c] = yield* receive(consumer, 3)
    yield* consumer.ackAll([a, c])
    yield* Effect.andThen(pass(1), consumer.redeliverUnacknowledged)
    assert.deepStrictEqual(yield* rest(consumer), ["b", "c"])
  })

  test(
    "on Shared, a message in flight at redeliverUnacknowledged arrives twice",
    function*({ broker, consume, plain }) {
      const consumer = yield* consume(shared)
      broker.on("REDELIVER_UNACKNOWLEDGED_MESSAGES", 1, TestBroker.delay("1 second"))
      yield* consumer.redeliverUnacknowledged
      plain("a")
      yield* pass(2)
      assert.deepStrictEqual(yield* rest(consumer), ["a", "a"])
    }
  )
})

describe("dead letters and retries", () => {
  const once = { ...shared, deadLetter: { maxRedeliverCount: 1, initialSubscription: "support" } }
  /** Runs a consumer of its own, which nacks one message of all that it gets and acknowledges the others. */
  const nackOnly = (make: Effect.Effect<Consumer.Consumer<string>, unknown, Scope.Scope>, bad: string) =>
    Effect.scoped(Effect.gen(function*() {
      const consumer = yield* make
      for (const message of yield* receive(consumer, 2)) {
        yield* message.value === bad ? consumer.nack(message) : consumer.ack(message)
      }
      yield* pass(2)
    }))

  test("a redelivery count above the limit makes no dead letter without a failure", function*(on) {
    const consumer = yield* on.consume(once)
    on.plain("a")
    for (const count of [0, 1, 2, 3]) {
      assert.strictEqual((yield* consumer.receive).redeliveryCount, count)
      on.broker.redeliver("t", "s")
    }
    yield* pass(2)
    assert.isEmpty(storedOn(on.broker, "t-s-DLQ"))
  })

  test("a message that is redelivered with its batch can become a dead letter at its own first failure", function*(on) {
    // The broker keeps the counts only while the subscription has a consumer.
    yield* on.consume({ ...shared, startPaused: true })
    on.batch(["a", "b"])
    yield* nackOnly(on.consume(once), "a")
    yield* nackOnly(on.consume(once), "b")
    assert.deepStrictEqual(storedOn(on.broker, "t-s-DLQ"), ["b"])
  })

  test("a dead letter whose receipt is lost is written twice", function*({ broker, consume, plain }) {
    const consumer = yield* consume(once)
    plain("a")
    broker.withholdReceipts()
    yield* fork(consumer.run(() => Effect.fail("bad")))
    yield* pass(3)
    assert.deepStrictEqual([storedOn(broker, "t-s-DLQ"), broker.backlog("t", "s")], [["a"], 1])
    yield* pass(32)
    broker.releaseReceipts()
    yield* pass(2)
    assert.deepStrictEqual(storedOn(broker, "t-s-DLQ"), ["a", "a"])
    assertAllAcked(broker)
  })

  test("a message whose payload was transferred is read from the topic again for its dead letter", function*(on) {
    const consumer = yield* on.consumeAs(Codec.bytes, { ...shared, deadLetter: {} })
    for (const id of [0, 1]) on.chunk("u", id, ["a".repeat(5000), "b".repeat(5000)])
    const lengths: Array<number> = []
    yield* fork(consumer.run(({ value }) => {
      if (lengths.push(value.length) > 1) return Effect.void
      structuredClone(value, { transfer: [value.buffer as ArrayBuffer] })
      return Effect.fail("bad")
    }, { onFailure: () => "deadLetter" }))
    yield* pass(3)
    assert.deepStrictEqual([lengths, storedOn(on.broker, "t-s-DLQ")], [[10_000], ["a".repeat(5000) + "b".repeat(5000)]])
  })

  const retrying = { ...shared, deadLetter: { maxRedeliverCount: 5, retryTopic: true } } as const

  test("a retry message from receive is acknowledged by the message, and not by its id", function*(on) {
    const consumer = yield* on.consume(retrying)
    on.plain("a")
    yield* Effect.andThen(consumer.reconsumeLater(yield* consumer.receive, "1 second"), pass(2))
    const retried = yield* consumer.receive
    yield* Effect.andThen(consumer.ack(retried.messageId), pass(1))
    assert.strictEqual(on.broker.backlog("t-s-RETRY", "s"), 1)
    yield* Effect.andThen(consumer.ack(retried), pass(1))
    assert.strictEqual(on.broker.backlog("t-s-RETRY", "s"), 0)
  })

  test("a Stream ends only when the retry topic is terminated too", function*({ broker, consume, plain }) {
    const consumer = yield* consume(retrying)
    plain("a")
    yield* consumer.reconsumeLater(yield* consumer.receive, "5 seconds")
    const all = yield* fork(Stream.runCollect(Stream.tap(consumer.messages, consumer.ack)))
    broker.terminate("t")
    yield* pass(10)
    assert.isUndefined(all.pollUnsafe())
    broker.terminate("t-s-RETRY")
    yield* pass(2)
    assert.deepStrictEqual(valuesOf(yield* Fiber.join(all)), ["a"])
  })
})

describe("a subscription that changes", () => {
  test("Key_Shared messages wait while no consumer holds their range", function*({ broker, consume, plain }) {
    const keys = [..."abcdefgh"]
    const low = yield* consume({ type: "keyShared", keyShared: { ranges: [[0, 32_767]] } })
    for (const key of keys) plain(key, { partitionKey: key })
    const first = yield* rest(low)
    assert.isBelow(first.length, keys.length)
    const high = yield* consume({ type: "keyShared", keyShared: { ranges: [[32_768, 65_535]] } })
    assert.sameMembers([...first, ...yield* rest(high)], keys)
    assert.deepStrictEqual(broker.violations, [])
  })

  test("a consumer goes on at the earliest message when its topic is created again", function*(on) {
    const [earliest, latest] = yield* Effect.forEach(
      ["earliest", "latest"] as const,
      (initialPosition) => on.consume({ subscription: initialPosition, initialPosition })
    )
    on.broker.deleteTopic("t")
    on.plain("early")
    yield* pass(2)
    on.plain("late")
    assert.deepStrictEqual([yield* rest(earliest), yield* rest(latest)], [["early", "late"], ["early", "late"]])
  })

  test("a consumer goes on at the earliest message when its topic is created again during an outage", function*(on) {
    const consumer = yield* on.consume({ initialPosition: "latest" })
    yield* Effect.andThen(on.broker.stop, settle)
    on.broker.deleteTopic("t")
    on.plain("early")
    yield* Effect.andThen(on.broker.start, pass(3))
    assert.deepStrictEqual(yield* rest(consumer), ["early"])
  })

  for (const [initialPosition, expected] of [["earliest", ["a", "b"]], ["latest", ["b"]]] as const) {
    test(
      `a pattern consumer from ${initialPosition} gets ${expected} of a topic that was created while it was stopped`,
      function*({ broker }) {
        const topic = Topic.matching("audit-.*", { codec: Codec.string })
        const start = Consumer.make({ topic, subscription: "s", initialPosition })
        broker.createTopic("audit-old")
        yield* Effect.scoped(start)
        broker.publishRaw("audit-new", {}, "a")
        const consumer = yield* start
        broker.publishRaw("audit-new", {}, "b")
        assert.deepStrictEqual(yield* rest(consumer), [...expected])
      }
    )
  }

  test("after a reset, ack of an earlier delivery still counts", function*({ broker, consume, plain }) {
    const consumer = yield* consume()
    for (const value of abc) plain(value)
    const [a, b] = yield* receive(consumer, 3)
    yield* Effect.all([consumer.ack(a), pass(1), reset, pass(2), consumer.ack(b), pass(1)])
    assert.deepStrictEqual([yield* rest(consumer), broker.backlog("t", "s")], [["a", "c"], 2])
  })

  for (const what of ["a cumulative acknowledgement", "the acknowledgement of a part of a batch"] as const) {
    test(
      `a subscription reset drops ${what} in flight, although the call succeeds`,
      function*({ batch, broker, consume, plain }) {
        const consumer = yield* consume({ ackReceipt: true, batchIndexAck: true, ackGrouping: { maxDelay: 0 } })
        plain("a")
        batch(["b", "c"])
        const [a, b, c] = yield* receive(consumer, 3)
        yield* consumer.ack(a)
        broker.on("ACK", 1, TestBroker.drop)
        const acking = yield* fork(
          what === "a cumulative acknowledgement" ? consumer.ackCumulative(c) : consumer.ack(b)
        )
        yield* Effect.all([settle, reset, pass(2), Fiber.join(acking)])
        assert.deepStrictEqual(yield* rest(consumer), abc)
      },
      { batchIndexAcks: true }
    )
  }

  test(
    "an ack made while disconnected survives a reset to the consumer's oldest unacknowledged message",
    function*(on) {
      const consumer = yield* on.consume()
      for (const value of abc) on.plain(value)
      const [, b] = yield* receive(consumer, 3)
      const relent = on.broker.on("SUBSCRIBE", "always", TestBroker.replyError("ServiceNotReady"))
      on.broker.dropConnections()
      yield* Effect.all([settle, consumer.ack(b), reset])
      relent()
      yield* pass(3)
      assert.deepStrictEqual(yield* rest(consumer), ["a", "c"])
    }
  )
})

/** A consumer does nothing with what it has given up: the cases that `receivingTable.ts` has no column for. */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Latch, Schema } from "effect"
import { Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import type { Message } from "../../src/Message.ts"
import type * as Promises from "../../src/promises.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { collect } from "../promises/support.ts"
import { commandsOf, pass, rest, settle, type Stage } from "../support/consuming.ts"
import {
  attempt,
  finish,
  type Options,
  promiseClient,
  shapes,
  subscribedOn,
  texts,
  unsubscribeSlowly
} from "./receivingWays.ts"
import { fork, test } from "./support.ts"

const common = { topic: texts("t"), subscription: "s", initialPosition: "earliest" } as const

const subscribe = (broker: TestBroker.TestBroker, options?: Partial<Options>) =>
  Effect.flatMap(promiseClient(broker), (client) => attempt(() => client.subscribe<string>({ ...common, ...options })))

describe("an unsubscribe", () => {
  const disturbances: Record<
    string,
    (on: Stage, consumer: Consumer.Consumer<string>) => Effect.Effect<unknown, unknown>
  > = {
    "the checks of the watch": () => Effect.void,
    "a redelivery": (_, consumer) => consumer.redeliverUnacknowledged,
    "lastMessageIds": (_, consumer) => consumer.lastMessageIds,
    "a close by the broker": ({ broker: { connections, commands } }) =>
      Effect.sync(() => {
        const { consumerId } = commands.find(({ type }) => type === "UNSUBSCRIBE")!.command.unsubscribe!
        for (const { send } of connections) {
          send({ type: CommandType.CLOSE_CONSUMER, closeConsumer: { consumerId, requestId: 0 } })
        }
      })
  }
  for (const [name, disturb] of Object.entries(disturbances)) {
    test(`holds back ${name}`, function*(on) {
      const { broker } = on
      const consumer = yield* on.consume()
      unsubscribeSlowly(broker, "20 seconds")
      broker.clearLog()
      const leaving = yield* fork(consumer.unsubscribe)
      yield* broker.received("UNSUBSCRIBE")
      yield* finish(Effect.andThen(Effect.ignore(disturb(on, consumer)), Fiber.join(leaving)))
      yield* pass(2)
      assert.deepStrictEqual(subscribedOn(broker), [])
      for (const type of ["SUBSCRIBE", "GET_LAST_MESSAGE_ID", "CONSUMER_STATS"] as const) {
        assert.isEmpty(commandsOf(broker, type), type)
      }
    })
  }

  test(
    "that fails lets the watch find out that the broker has forgotten the consumer",
    function*({ broker, consume, plain }) {
      const consumer = yield* consume()
      broker.on("UNSUBSCRIBE", 1, TestBroker.mute)
      const refused = yield* fork(Effect.flip(consumer.unsubscribe))
      yield* pass(4)
      const { requestId } = commandsOf(broker, "UNSUBSCRIBE")[0].unsubscribe!
      for (const { send } of broker.connections) {
        send({
          type: CommandType.ERROR,
          error: { requestId, error: 1, message: "no" }
        })
      }
      yield* Fiber.join(refused)
      plain("a")
      yield* pass(2)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
    }
  )

  for (const partitions of [1, 3]) {
    test(`of ${partitions} partitions leaves no receive waiting if it is interrupted`, function*({ broker, consume }) {
      broker.createPartitionedTopic("t", partitions)
      const consumer = yield* consume()
      const waiting = yield* fork(Effect.flip(consumer.receive))
      unsubscribeSlowly(broker, "2 seconds")
      yield* finish(Effect.timeoutOption(consumer.unsubscribe, "1 second"))
      assert.strictEqual((yield* finish(Fiber.join(waiting))).reason._tag, "AlreadyClosedError")
      assert.deepStrictEqual(subscribedOn(broker), [])
    })
  }

  test("that times out after the deletion leaves a consumer that receives", function*({ broker, consume, plain }) {
    const consumer = yield* consume()
    unsubscribeSlowly(broker, "1 hour")
    assert.strictEqual((yield* finish(Effect.flip(consumer.unsubscribe))).reason._tag, "TimeoutError")
    plain("a")
    assert.strictEqual((yield* finish(consumer.receive)).value, "a")
  })

  const scalable = "topic://public/default/t"

  for (const type of ["shared", "exclusive", "keyShared"] as const) {
    test(`${type}: subscribes to no new segment or scalable topic`, function*({ broker, consume }) {
      broker.createScalableTopic(`${scalable}0`, 2)
      const consumer = yield* consume({ type, topic: Topic.matching(`${scalable}\\d`, { codec: Codec.string }) })
      yield* pass(1)
      unsubscribeSlowly(broker, "2 seconds")
      const leaving = yield* fork(consumer.unsubscribe)
      yield* broker.received("UNSUBSCRIBE")
      broker.clearLog()
      broker.splitSegment(`${scalable}0`, 0)
      broker.createScalableTopic(`${scalable}1`)
      yield* finish(Fiber.join(leaving))
      broker.createScalableTopic(`${scalable}2`)
      yield* pass(7)
      assert.deepStrictEqual(subscribedOn(broker), [])
      assert.isEmpty(commandsOf(broker, "SUBSCRIBE").filter(({ subscribe }) => subscribe!.durable))
    })
  }

  /** The broker deletes the subscription on the first part, and refuses on the second. */
  const refuseHalfway = Effect.fnUntraced(
    function*(broker: TestBroker.TestBroker, leave: Effect.Effect<void, unknown>) {
      broker.on("UNSUBSCRIBE", 2, TestBroker.replyError(1, "no"))
      assert.include(String(yield* finish(Effect.flip(leave))), "already deleted on")
      return subscribedOn(broker)
    }
  )

  for (const [name, { create, topic }] of Object.entries(shapes).filter(([, { parts }]) => parts[0] !== parts[1])) {
    test(`of ${name} that is refused halfway follows new parts, and the next deletes them`, function*(on) {
      const { broker } = on
      create(broker, 2)
      const consumer = yield* on.consume({ topic, partitionUpdateInterval: "1 second" })
      const before = subscribedOn(broker)
      const kept = yield* refuseHalfway(broker, consumer.unsubscribe)
      create(broker, 3)
      broker.dropConnections()
      yield* pass(5)
      const all = subscribedOn(broker)
      assert.deepStrictEqual([all.length, all.filter((part) => before.includes(part))], [2, kept])
      for (const part of all) broker.publishRaw(part, {}, part)
      assert.sameMembers([...yield* rest(consumer)], all)
      yield* consumer.unsubscribe
      assert.deepStrictEqual(subscribedOn(broker), [])
    })
  }

  test("that is refused halfway doesn't subscribe to a topic that returns", function*({ broker, consume }) {
    const { create, topic } = shapes["a pattern"]
    create(broker, 2)
    const consumer = yield* consume({ topic, partitionUpdateInterval: "1 second" })
    const kept = yield* refuseHalfway(broker, consumer.unsubscribe)
    broker.deleteTopic("t0")
    yield* pass(3)
    broker.createTopic("t0")
    yield* pass(3)
    assert.deepStrictEqual(subscribedOn(broker), kept)
  })

  test("that is refused halfway doesn't subscribe to a segment whose turn comes later", function*({ broker, consume }) {
    broker.createScalableTopic(scalable)
    const consumer = yield* consume({ topic: texts(scalable) })
    yield* (yield* Producer.make({ topic: texts(scalable), batching: false })).send("a")
    broker.splitSegment(scalable, 0)
    yield* pass(2)
    const kept = yield* refuseHalfway(broker, consumer.unsubscribe)
    yield* consumer.ack(yield* consumer.receive)
    yield* pass(5)
    assert.deepStrictEqual(subscribedOn(broker), kept)
    yield* finish(consumer.unsubscribe)
    assert.deepStrictEqual(subscribedOn(broker), [])
  })

  const retrying = {
    type: "shared",
    deadLetter: { maxRedeliverCount: 3, topic: "dead", initialSubscription: false, retryTopic: "again" }
  } as const

  for (const later of ["a topic", "a segment"]) {
    test(
      `that is refused on ${later} that was subscribed after the retry topic keeps retries working`,
      function*({ broker, consume }) {
        const topic = later === "a segment" ? texts(scalable) : shapes["a pattern"].topic
        broker.createScalableTopic(scalable, 2)
        const consumer = yield* consume({ ...retrying, topic, partitionUpdateInterval: "1 second" })
        shapes["a pattern"].create(broker, 2)
        yield* pass(3)
        const kept = yield* refuseHalfway(broker, consumer.unsubscribe)
        broker.publishRaw(kept.find((part) => !part.endsWith("again"))!, {}, "a")
        yield* finish(Effect.flatMap(consumer.receive, (message) => consumer.reconsumeLater(message, "1 second")))
        assert.strictEqual((yield* finish(consumer.receive)).value, "a")
      }
    )
  }

  for (const way of ["reconsumeLater", "onFailure"]) {
    test(`that has deleted a part of the retry topic leaves the message of ${way}`, function*({ broker, consume }) {
      broker.createPartitionedTopic("again", 2)
      const { topic } = shapes["a pattern"]
      const consumer = yield* consume({ ...retrying, topic, partitionUpdateInterval: "1 second" })
      yield* refuseHalfway(broker, consumer.unsubscribe)
      broker.createTopic("t0")
      broker.publishRaw("t0", {}, "a")
      if (way === "onFailure") {
        yield* fork(consumer.run(() => Effect.fail("down"), { onFailure: () => ({ reconsumeLater: "1 hour" }) }))
      } else {
        const refused = Effect.flip(consumer.reconsumeLater(yield* finish(consumer.receive), "1 hour"))
        assert.include(
          (yield* finish(refused)).message,
          "an unsubscribe has deleted the subscription on the retry topic"
        )
      }
      yield* pass(5)
      assert.strictEqual(broker.backlog("t0", "s"), 1)
    })
  }

  test("times out if a sealed segment doesn't answer", function*({ broker, consume }) {
    broker.createScalableTopic(scalable)
    const consumer = yield* consume({ topic: texts(scalable) })
    broker.splitSegment(scalable, 0)
    yield* pass(5)
    broker.on("SUBSCRIBE", "always", TestBroker.mute)
    assert.strictEqual((yield* finish(Effect.flip(consumer.unsubscribe))).reason._tag, "TimeoutError")
  })

  test("waits for a scalable topic that is being added", function*({ broker, consume }) {
    const consumer = yield* consume({ topic: Topic.matching(scalable, { codec: Codec.string }) })
    broker.on("SUBSCRIBE", 1, TestBroker.delay("2 seconds"))
    broker.createScalableTopic(scalable)
    yield* finish(Effect.andThen(broker.received("SUBSCRIBE"), consumer.unsubscribe))
    yield* pass(3)
    assert.deepStrictEqual(subscribedOn(broker), [])
  })

  for (const durable of [true, false]) {
    test(
      `starts no handler for a message that waits for its key, with durable ${durable}`,
      function*({ consume, plain }) {
        const consumer = yield* consume({ durable, receiverQueueSize: 2 })
        for (const value of "abc") plain(value, { partitionKey: "k" })
        yield* settle
        const [gate, calls] = [yield* Latch.make(), new Array<string>()]
        yield* fork(consumer.run(({ value }) => (calls.push(value), gate.await), { concurrency: 2, ordering: "key" }))
        yield* Effect.all([settle, consumer.unsubscribe, gate.open, settle])
        assert.deepStrictEqual(calls, ["a"])
      }
    )

    test(`calls no handler with the halves of a failed group, with durable ${durable}`, function*({ batch, consume }) {
      const consumer = yield* consume({ durable })
      batch(["a", "b"])
      let calls = 0
      yield* Effect.flip(
        consumer.runBatches(() => (calls++, Effect.andThen(consumer.unsubscribe, Effect.fail("down"))))
      )
      assert.strictEqual(calls, 1)
    })
  }

  test("that is called twice at once ends a loop without an error", function*({ broker, plain }) {
    const consumer = yield* subscribe(broker)
    plain("a")
    let results: ReadonlyArray<string> = []
    yield* finish(attempt(() =>
      consumer.run(async () => {
        results = (await Promise.allSettled([consumer.unsubscribe(), consumer.unsubscribe()])).map(({ status }) =>
          status
        )
      }, { drainTimeout: "1 hour" })
    ))
    assert.deepStrictEqual(results, ["fulfilled", "rejected"])
    assert.lengthOf(commandsOf(broker, "UNSUBSCRIBE"), 1)
  })
})

type Handler<A> = Promises.Handler<Message<A>>
type LoopOptions = Promises.HandlerOptions & {
  readonly concurrency?: number
  readonly ordering?: "key" | "none"
  readonly onFailure?: (error: unknown) => "ack" | "nack"
}

const drainTimeout = "10 seconds"

const loops = {
  run: <A>(consumer: Promises.Consumer<A>, handler: Handler<A>, options: LoopOptions) =>
    consumer.run(handler, { ...options, drainTimeout }),
  runBatches: <A>(consumer: Promises.Consumer<A>, handler: Handler<A>, options: LoopOptions) =>
    consumer.runBatches(([message], context) => handler(message, context), { ...options, drainTimeout, maxMessages: 1 })
}

interface Incident {
  readonly options?: Partial<Options>
  readonly concurrency?: number
  readonly cause?: (on: Stage & { consumer: Promises.Consumer<string>; message: Message<string> }) => unknown
  /** The attempts after the first call: 1 is a redelivery, and 2 a retry. */
  readonly attempts: ReadonlyArray<number>
}

const reconnect = ({ broker }: Stage) => broker.dropConnections()

const incidents: Record<string, Incident> = {
  "a reconnect": { cause: reconnect, attempts: [1] },
  "a reconnect, beside an idle worker": { cause: reconnect, concurrency: 2, attempts: [1] },
  "a reconnect on Shared": { options: { type: "shared" }, cause: reconnect, attempts: [1] },
  "an unload": { cause: ({ broker }) => broker.closeConsumer({ topic: "t" }), attempts: [1] },
  "an unsubscribe": { cause: ({ consumer }) => consumer.unsubscribe(), attempts: [] },
  "the consumer's failure": {
    options: { createTopic: false },
    cause: ({ broker }) => broker.deleteTopic("t"),
    attempts: []
  },
  "the deletion of a pattern's topic": {
    options: { topic: Topic.matching("t", { codec: Codec.string }), partitionUpdateInterval: 1000 },
    cause: ({ broker }) => broker.deleteTopic("t"),
    attempts: []
  },
  "an acknowledgement during the pause": { cause: ({ consumer, message }) => consumer.ack(message), attempts: [] },
  // Nothing would bring these messages back.
  "a reconnect of a non-durable consumer": { options: { durable: false }, cause: reconnect, attempts: [2] },
  "a reconnect on a non-persistent topic": {
    options: { topic: texts("non-persistent://public/default/t") },
    cause: reconnect,
    attempts: [2]
  }
}

describe.each(Object.entries(loops))("retry in %s", (_, loop) => {
  /** Starts a loop whose first call fails. */
  const failOnce = Effect.fnUntraced(function*(consumer: Promises.Consumer<string>, options?: LoopOptions) {
    const [attempts, messages, failures] = [new Array<number>(), new Array<Message<string>>(), new Array<unknown>()]
    yield* fork(attempt(() =>
      loop(consumer, (message, context) => {
        if (messages.push(message) === 1) throw new Error("down")
        attempts.push(context.attempt)
      }, { retry: { times: 1, min: "6 seconds" }, onFailure: (error) => (failures.push(error), "ack"), ...options })
    ))
    yield* settle
    assert.lengthOf(messages, 1)
    return { attempts, failures, message: messages[0] }
  })

  for (const [name, { attempts: expected, cause, concurrency = 1, options }] of Object.entries(incidents)) {
    test(`${expected.includes(2) ? "goes on" : "ends"} after ${name}`, function*(on) {
      on.broker.createTopic("t")
      const consumer = yield* subscribe(on.broker, options)
      yield* Effect.scoped(Effect.flatMap(Producer.make({ topic: texts(consumer.topic) }), ({ send }) => send("a")))
      const { attempts, failures, message } = yield* failOnce(consumer, { concurrency })
      yield* attempt(async () => cause?.({ ...on, consumer, message }))
      yield* pass(8)
      assert.deepStrictEqual([attempts, failures], [expected, []])
    })
  }

  const redeliveries: Record<string, ReadonlyArray<Partial<Options>>> = {
    "ack timeouts on Shared": [{ type: "shared", ackTimeout: 2000 }],
    "ack timeouts on Exclusive": [{ ackTimeout: 2000 }],
    "another message's nacks on Exclusive": [{}],
    "another message's nacks on Failover, with a peer": [{ type: "failover" }, { type: "failover" }]
  }
  for (const [name, consumers] of Object.entries(redeliveries)) {
    test(`reaches onFailure despite ${name}`, function*({ broker, plain }) {
      const calls = new Set<string>()
      const isBad = (error: unknown) => String(error) === "Error: bad"
      for (const options of consumers) {
        const consumer = yield* subscribe(broker, { nackDelay: 1000, ...options })
        yield* fork(attempt(() =>
          loop(consumer, ({ value }) => {
            calls.add(value)
            if (value !== "good") throw new Error(value)
          }, {
            retry: { times: 1, min: "5 seconds", when: isBad },
            onFailure: (error) => isBad(error) ? "ack" : "nack"
          })
        ))
      }
      for (const value of ["nacked", "bad", "good"]) plain(value)
      yield* pass(14)
      assert.deepStrictEqual([[...calls], broker.backlog("t", "s")], [["nacked", "bad", "good"], 1])
    })
  }

  for (const type of ["exclusive", "shared", "failover", "keyShared"] as const) {
    const before = type === "shared" ? ["a1", "b1"] : ["a1"]
    test(`on ${type}, calls no handler during an outage, and keeps the order after it`, function*({ broker, plain }) {
      const consumer = yield* subscribe(broker, { type })
      for (const value of ["a", "b"]) plain(value, { partitionKey: "k" })
      const calls: Array<string> = []
      yield* fork(attempt(() =>
        loop(consumer, ({ value }, context) => {
          if (calls.push(`${value}${context.attempt}`) === 1) throw new Error("down")
        }, { concurrency: 2, retry: { times: 1, min: "2 seconds" } })
      ))
      yield* Effect.all([settle, broker.stop, pass(4)])
      assert.deepStrictEqual(calls, before)
      yield* Effect.andThen(broker.start, pass(10))
      const expected = type === "shared" ? ["a1", "b1", "a1"] : ["a1", "a1", "b1"]
      assert.deepStrictEqual([calls, broker.backlog("t", "s")], [expected, 0])
    })
  }

  for (const call of ["ack", "nack"] as const) {
    test(`passes the error to onFailure after the handler's own ${call}`, function*({ broker, plain }) {
      const consumer = yield* subscribe(broker, { nackDelay: "1 minute" })
      plain("a")
      const events: Array<unknown> = []
      yield* fork(attempt(() =>
        loop(consumer, async (message, context) => {
          await consumer[call](message)
          if (events.push(context.attempt) === 1) throw new Error("down")
        }, { retry: { times: 1 }, onFailure: (error) => (events.push(String(error)), "nack") })
      ))
      yield* pass(2)
      assert.deepStrictEqual(events, [1, "Error: down"])
    })
  }

  test("ends after a takeover of a non-durable subscription", function*({ broker, consume }) {
    broker.createPartitionedTopic("t", 1)
    const failover = { type: "failover", durable: false } as const
    const consumer = yield* subscribe(broker, { ...failover, priorityLevel: 1 })
    broker.publishRaw("t-partition-0", {}, "a")
    const { attempts } = yield* failOnce(consumer)
    const peer = yield* consume(failover)
    yield* pass(8)
    assert.deepStrictEqual([attempts, yield* rest(peer)], [[], ["a"]])
  })

  test("ends when the broker has forgotten the consumer", function*({ broker, plain }) {
    const consumer = yield* subscribe(broker)
    plain("a")
    const { attempts } = yield* failOnce(consumer, { retry: { times: 1, min: "40 seconds" } })
    unsubscribeSlowly(broker, "1 hour")
    yield* Effect.andThen(finish(Effect.flip(attempt(() => consumer.unsubscribe()))), pass(12))
    assert.deepStrictEqual(attempts, [1])
  })

  test("doesn't finish a long pause after a seek", function*({ broker, plain }) {
    const consumer = yield* subscribe(broker)
    plain("a")
    const { attempts } = yield* failOnce(consumer, { retry: { times: Infinity, min: "1 hour", max: "1 hour" } })
    yield* Effect.andThen(attempt(() => consumer.seek("earliest")), pass(2))
    assert.deepStrictEqual(attempts, [1])
  })

  test("pauses for a min above the default max", function*({ broker, plain }) {
    plain("a")
    const { attempts } = yield* failOnce(yield* subscribe(broker), { retry: { times: 1, min: "15 seconds" } })
    yield* pass(14)
    assert.deepStrictEqual(attempts, [])
    yield* pass(1)
    assert.deepStrictEqual(attempts, [2])
  })

  for (const ordering of ["none", "key"] as const) {
    test(
      `with ordering ${ordering}, makes all attempts at a chunked stream that the second begins to read`,
      function*({ broker, chunk }) {
        const client = yield* promiseClient(broker)
        const topic = Topic.make("t", { codec: Codec.bytes })
        const consumer = yield* attempt(() => client.subscribe({ ...common, topic, assembly: "stream" }))
        for (const id of [0, 1]) chunk("u", id, ["a", "b"])
        const failures: Array<string> = []
        yield* fork(attempt(() =>
          loop(consumer, async (message, context) => {
            if (context.attempt > 1) {
              assert.strictEqual(String(Buffer.concat(await collect(consumer.bytesOf(message)))), "ab")
            }
            throw new Error(`attempt ${context.attempt}`)
          }, { ordering, retry: { times: 3 }, onFailure: (error) => (failures.push(String(error)), "ack") })
        ))
        yield* pass(5)
        assert.deepStrictEqual(failures, ["Error: attempt 4"])
      }
    )
  }
})

test("retry handles the rest of a group of which a seek has skipped a part", function*({ broker }) {
  broker.createPartitionedTopic("t", 2)
  for (const index of [0, 1]) broker.publishRaw(`t-partition-${index}`, {}, `${index}`)
  const consumer = yield* Effect.tap(subscribe(broker), settle)
  const groups: Array<string> = []
  yield* fork(attempt(() =>
    consumer.runBatches((messages) => {
      if (groups.push(messages.map(({ value }) => value).sort().join("")) === 1) throw new Error("down")
    }, { retry: { times: 1 } })
  ))
  yield* Effect.all([
    settle,
    attempt(() => consumer.seek(({ partition }) => partition === 0 ? "latest" : undefined)),
    pass(2)
  ])
  assert.deepStrictEqual([groups, broker.backlog("t-partition-1", "s")], [["01", "1"], 0])
})

describe("twelve topics that share a dead letter topic", () => {
  for (const schemas of [1, 12]) {
    test(`with ${schemas} schemas, each failure takes one call and makes one dead letter`, function*({ broker }) {
      const codecs = Array.from(
        { length: schemas },
        (_, i) => Codec.avro(Schema.Struct({ topic: Schema.String }), { name: `R${i}` })
      )
      const topics = Array.from(
        { length: 12 },
        (_, i) => Topic.make(`persistent://public/default/t${i}`, { codec: codecs[i % schemas] })
      )
      // With this schema the dead letter topic refuses all others.
      yield* Effect.scoped(Producer.make({ topic: texts("dead") }))
      for (const topic of topics) {
        yield* (yield* Producer.make({ topic })).sendAll([{ topic: topic.name }, { topic: topic.name }])
      }
      const consumer = yield* Consumer.make({
        ...common,
        topic: topics,
        type: "shared",
        nackDelay: 1000,
        deadLetter: { topic: "dead" }
      })
      let calls = 0
      yield* settle
      yield* fork(consumer.run(() => Effect.fail(++calls), { onFailure: () => "deadLetter" }))
      yield* pass(5)
      assert.strictEqual(calls, 24)
      const letters = yield* broker.messages(texts("dead"))
      assert.lengthOf(letters, 24)
      for (const { properties } of letters) assert.strictEqual(properties.WRITER_SCHEMA, `0 ${properties.REAL_TOPIC}`)
      assert.lengthOf(broker.stats("dead").publishers, Math.min(schemas, 8))
    })
  }
})

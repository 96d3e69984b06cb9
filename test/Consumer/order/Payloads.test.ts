/** What an ordered loop keeps of the messages that fail or wait, and where it gets what it hasn't kept. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Schema, Stream } from "effect"
import * as ClaimCheck from "../../../src/ClaimCheck.ts"
import * as Codec from "../../../src/Codec.ts"
import * as Consumer from "../../../src/Consumer.ts"
import { maxWaitingMessages } from "../../../src/Consumer/budget.ts"
import * as Producer from "../../../src/Producer.ts"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import * as Transaction from "../../../src/Transaction.ts"
import { anewOf, assertAllAcked, commandsOf, redeliveriesOf, settle } from "../../support/consuming.ts"
import { DistantStore } from "../../support/distantStore.ts"
import { logs } from "../../support/logs.ts"
import { clientOf, topicName } from "../../support/memoryClient.ts"
import { after, heldOf, keyed, script } from "./support.ts"

const same = assert.deepStrictEqual
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes)

describe("the budget", () => {
  it.effect("ends at 9,000 messages, and the log then names the cause and no key", () => {
    const log = logs()
    return log.within(Effect.gen(function*() {
      const { batch, consume, send } = yield* keyed()
      const consumer = yield* consume({ nackDelay: "20 seconds", stalledAfter: "2 seconds" })
      const { calls, handler } = script({ bad: 1 })
      batch(["bad"], {}, () => ({ partitionKey: "secret" }))
      for (let i = 0; i < 10; i++) batch(new Array(1000).fill("later"), {}, () => ({ partitionKey: "secret" }))
      send("b1")
      yield* Effect.forkScoped(consumer.run(handler))
      yield* after(15_000, 15)
      same(
        [calls, yield* heldOf(consumer)],
        [
          ["bad!"],
          [{
            attempts: 1,
            key: "secret",
            waiting: maxWaitingMessages - 1
          }]
        ]
      )
      same(log.lines.length, 2)
      assert.match(log.lines[1], /takes no more messages.* Message \d+:0\S* has failed 1 times, and holds up 8999/)
      assert.notInclude(log.lines.join(), "secret")
      yield* Effect.repeat(after(6000), { until: () => calls.length === 10_003, times: 100 })
      assert.lengthOf(calls, 10_003)
    }))
  })

  it.effect("has most of maxReceiveBytes for one partition's key, and counts failed messages without a key", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* keyed()
      broker.createPartitionedTopic(topicName, 4)
      const consumer = yield* consume({ maxReceiveBytes: 400_000, nackDelay: "1 hour" })
      const calls: Array<string> = []
      const send = (key: string | undefined, size: number) =>
        broker.publishRaw(`${topicName}-partition-0`, key === undefined ? {} : { partitionKey: key }, "x".repeat(size))
      yield* Effect.forkScoped(
        consumer.run(({ key = "none" }) => (calls.push(key), key === "b" ? Effect.void : Effect.fail("no")))
      )
      for (const [key, size] of [["a", 1], ["a", 260_000], ["b", 1], [undefined, 100_000], ["b", 1]] as const) {
        send(key, size)
      }
      yield* after(1000, 4)
      same(calls, ["a", "b", "none"])
    }))

  it.effect("keeps no buffer of a mixed batch alive", () =>
    Effect.gen(function*() {
      const { consume, sendBatch } = yield* keyed()
      const consumer = yield* consume()
      const sizes: Array<number> = []
      sendBatch("a1", "a2", "b".repeat(50_000))
      yield* Effect.forkScoped(consumer.run(({ payload, redeliveryCount, value }) => {
        if (value === "a1" && redeliveryCount === 0) return Effect.fail("no")
        return Effect.succeed(value[0] === "a" && sizes.push(payload!.buffer.byteLength))
      }))
      yield* after(2000, 2)
      same(sizes, [2, 2])
    }))
})

describe("a claim", () => {
  it.effect("keeps its place through the store's outage, and those that wait for it aren't fetched", () =>
    Effect.gen(function*() {
      const { broker, consumeAs } = yield* keyed()
      const distant = new DistantStore()
      let isDown = true
      distant.before = (value) => value === "a1" && isDown ? Effect.die(new Error("down")) : Effect.sleep(40)
      const send = (...names: ReadonlyArray<string>) =>
        names.forEach((name) => broker.publishRaw(topicName, { partitionKey: name[0] }, distant.claim(name)))
      const consumer = yield* consumeAs(ClaimCheck.wrap(Codec.string, { store: distant.store }))
      const { calls, handler } = script()
      send("a1")
      yield* Effect.all([Effect.forkScoped(consumer.run(handler)), after(200, 2)])
      send("b1", "b2", "a2", "b3", "a3", "b4")
      yield* after(2000, 20)
      same([calls, [...new Set(distant.gets)].sort()], [["b1", "b2", "b3", "b4"], ["a1", "b1", "b2", "b3", "b4"]])
      isDown = false
      yield* after(4000, 20)
      same(calls.slice(4), ["a1", "a2", "a3"])
    }))

  it.effect("is fetched beside those of other keys whose turn has come", () =>
    Effect.gen(function*() {
      const { broker, consumeAs } = yield* keyed()
      const distant = new DistantStore()
      for (let at = 0; at < 80; at++) {
        broker.publishRaw(topicName, { partitionKey: `${at % 8}` }, distant.claim(`${at}`))
      }
      const consumer = yield* consumeAs(ClaimCheck.wrap(Codec.string, { store: distant.store }))
      const done: Array<string> = []
      yield* Effect.forkScoped(
        consumer.run(({ value }) => Effect.delay(Effect.sync(() => done.push(value)), 40), { concurrency: 16 })
      )
      // One at a time, the fetches alone would take 3.2 seconds.
      yield* after(1600, 40)
      assert.lengthOf(done, 80)
    }))
})

describe("a writer's schema", () => {
  it.effect("that the broker has withheld is asked for again before a later attempt", () =>
    Effect.gen(function*() {
      const { broker, consumeAs } = yield* keyed()
      const codec = Codec.avro(Schema.Struct({ name: Schema.String }))
      const producer = yield* Producer.make({ topic: Topic.make(topicName, { codec }), batching: false }).pipe(
        Effect.provideService(PulsarClient.PulsarClient, yield* clientOf([broker]))
      )
      yield* producer.sendAll([{ name: "a1" }, { name: "a2" }], { key: "a" })
      const allow = broker.on("GET_SCHEMA", "always", TestBroker.replyError("AuthorizationError"))
      const names: Array<string> = []
      yield* Effect.forkScoped((yield* consumeAs(codec)).run(({ value }) => Effect.succeed(names.push(value.name))))
      yield* after(10_000, 5)
      same(names, [])
      allow()
      yield* after(120_000, 12)
      same([names, anewOf(broker)], [["a1", "a2"], []])
    }))
})

describe.each(["exclusive", "keyShared"] as const)("on %s, the topic", (type) => {
  const streaming = Effect.fnUntraced(function*() {
    const staged = yield* keyed()
    const consumer = yield* Consumer.make({
      topic: Topic.make(topicName, { codec: Codec.bytes }),
      subscription: "s",
      type,
      assembly: "stream",
      receiverQueueSize: 2
    }).pipe(Effect.provideService(PulsarClient.PulsarClient, yield* clientOf([staged.broker])))
    const upload = (name: string) => {
      const parts = [name, ..."-12345"]
      for (const at of parts.keys()) staged.chunk(name, at, parts, { partitionKey: name[0] })
    }
    const read: Array<string> = []
    let failures = 2
    yield* Effect.forkScoped(consumer.run(Effect.fnUntraced(function*({ key, value }) {
      const fails = key === "a" && failures-- > 0
      const pieces = yield* Stream.runCollect(fails ? Stream.take(value, 1) : value)
      read.push(pieces.map(text).join(""))
      if (fails) yield* Effect.fail("down")
    })))
    return { ...staged, read, upload }
  })

  it.effect("gives a failed stream again, and one that waits holds no permits", () =>
    Effect.gen(function*() {
      const { broker, read, upload } = yield* streaming()
      for (const name of ["a1", "a2", "b1"]) upload(name)
      yield* after(500, 5)
      same(read, ["a1", "b1-12345"])
      yield* after(5000, 10)
      same([read, redeliveriesOf(broker), anewOf(broker)], [["a1", "b1-12345", "a1", "a1-12345", "a2-12345"], [], []])
      assertAllAcked(broker)
    }))

  it.effect("is replaced by a resubscribe if the broker refuses to read it", () =>
    Effect.gen(function*() {
      const { broker, read, upload } = yield* streaming()
      broker.on("SUBSCRIBE", "always", TestBroker.replyError("AuthorizationError"), {
        where: ({ command }) => !command.subscribe!.durable
      })
      for (const name of ["a1", "a2"]) upload(name)
      yield* after(120_000, 40)
      same(read, ["a1", "a1-12345", "a2-12345"])
      assertAllAcked(broker)
    }))

  it.effect("gives the sent bytes again after a handler has changed them, also to the dead letter", () =>
    Effect.gen(function*() {
      const { broker, consumeAs, send } = yield* keyed()
      send("a1")
      send("a2")
      const read: Array<string> = []
      const consumer = yield* consumeAs(Codec.bytes, {
        type,
        nackDelay: 1000,
        deadLetter: { maxRedeliverCount: 2, topic: "dead" }
      })
      yield* Effect.forkScoped(consumer.run(({ value }) => {
        if (read.push(text(value)) > 3) return Effect.void
        value.reverse().fill(120, 1)
        return Effect.fail("the database is down")
      }))
      yield* Effect.all([settle, after(5000, 10)])
      same([read, broker.entries("dead").map(({ payload }) => text(payload))], [["a1", "a1", "a1", "a2"], ["a1"]])
    }))

  it.effect.each([100, 5000, 200_000])(
    "gives only the changed ones again of a batch with messages of %i bytes",
    (size) =>
      Effect.gen(function*() {
        const { batch, broker, consumeAs } = yield* keyed()
        const sent = ["a", "b"].map((key) => key.repeat(size))
        batch(sent, {}, (index) => ({ partitionKey: sent[index][0] }))
        const read: Array<string> = []
        const consumer = yield* consumeAs(Codec.bytes, { type })
        yield* Effect.forkScoped(consumer.run(({ key, redeliveryCount, value }) => {
          read.push(text(value))
          if (key === "b" && redeliveryCount === 1) value.fill(0)
          return redeliveryCount < 2 ? Effect.fail("down") : Effect.void
        }))
        const readings = () => commandsOf(broker, "SUBSCRIBE").length - 1
        yield* after(1500, 3)
        same(readings(), 0)
        yield* after(5000, 10)
        same([read, readings()], [[...sent, ...sent, ...sent], 1])
      })
  )

  it.effect.each([10, 5000])(
    "gives the sent %i bytes again after a change in the first attempt, alone or in a batch",
    (size) =>
      Effect.gen(function*() {
        const { batch, consumeAs, plain } = yield* keyed()
        const sent = ["a", "b", "c"].map((key) => key.repeat(size))
        plain(sent[0])
        batch(sent.slice(1))
        const read: Array<string> = []
        const consumer = yield* consumeAs(Codec.bytes, { type })
        yield* Effect.forkScoped(consumer.run(({ redeliveryCount, value }) => {
          read.push(text(value))
          value.fill(0)
          return redeliveryCount === 0 ? Effect.fail("down") : Effect.void
        }))
        yield* after(5000, 10)
        same(read.sort(), [...sent, ...sent].sort())
      })
  )

  it.effect.each([0, 4999, 5000, 10_009])(
    "gives a chunked message again only after a change, of its byte %i",
    (at) =>
      Effect.gen(function*() {
        const { broker, chunk, consumeAs } = yield* keyed()
        const parts = ["a".repeat(5000), "b".repeat(5000), "c".repeat(10)]
        for (const id of parts.keys()) chunk("u", id, parts, { partitionKey: "a" })
        const read: Array<string> = []
        const consumer = yield* consumeAs(Codec.bytes, { type })
        yield* Effect.forkScoped(consumer.run(({ redeliveryCount, value }) => {
          read.push(text(value))
          if (redeliveryCount === 1) value[at] = 0
          return redeliveryCount < 2 ? Effect.fail("down") : Effect.void
        }))
        const readings = () => commandsOf(broker, "SUBSCRIBE").length - 1
        yield* after(1500, 3)
        same([read.length, readings()], [2, 0])
        yield* after(5000, 10)
        same([read, readings()], [new Array(3).fill(parts.join("")), 1])
      })
  )

  it.effect("is not needed for a group whose codec changes the payloads in place", () =>
    Effect.gen(function*() {
      const { broker, consumeAs, send } = yield* keyed()
      send("a1", "a2", "b1")
      const codec = { ...Codec.bytes, decode: (bytes: Uint8Array | null) => Effect.succeed(bytes!.reverse()) }
      const read: Array<string> = []
      const consumer = yield* consumeAs(codec, { type })
      yield* Effect.forkScoped(consumer.runBatches((messages) =>
        Effect.sync(() => {
          read.push(...messages.map(({ value }) => text(value)))
        })
      ))
      yield* after(500, 5)
      same(read, ["1a", "2a", "1b"])
      assertAllAcked(broker)
    }))

  it.effect("gives a transferred payload again", () =>
    Effect.gen(function*() {
      const { broker, chunk, consumeAs, send } = yield* keyed()
      const parts = ["a".repeat(5000), "b".repeat(5000)]
      for (const at of [0, 1]) chunk("u", at, parts, { partitionKey: "a" })
      send("a2")
      const read: Array<string> = []
      const consumer = yield* consumeAs(Codec.bytes, { type })
      yield* Effect.forkScoped(consumer.run(({ value }) => {
        if (read.push(text(value)) > 2) return Effect.void
        structuredClone(value, { transfer: [value.buffer as ArrayBuffer] })
        return Effect.fail("the worker has died")
      }))
      yield* Effect.all([settle, after(5000, 10)])
      same([read, redeliveriesOf(broker), anewOf(broker)], [[...new Array(3).fill(parts.join("")), "a2"], [], []])
    }))

  it.effect("gives a transferred payload to the next loop at once, and that uses no attempt", () =>
    Effect.gen(function*() {
      const { chunk, consumeAs } = yield* keyed()
      const parts = ["a".repeat(5000), "b".repeat(5000)]
      for (const at of [0, 1]) chunk("u", at, parts, { partitionKey: "a" })
      const calls: Array<readonly [number, number]> = []
      const consumer = yield* consumeAs(Codec.bytes, { type, nackDelay: "1 hour" })
      const loop = consumer.run(({ redeliveryCount, value }) => {
        calls.push([redeliveryCount, value.length])
        structuredClone(value, { transfer: [value.buffer as ArrayBuffer] })
        return Effect.fail("the worker has died")
      })
      for (let i = 0; i < 3; i++) {
        const running = yield* Effect.forkScoped(loop)
        yield* Effect.andThen(after(1000, 4), Fiber.interrupt(running))
      }
      same(calls, [[0, 10_000], [1, 10_000], [2, 10_000]])
    }))
})

describe("a stopped runTransactions", () => {
  it.effect("uses no attempt for a payload that its handler has changed", () =>
    Effect.gen(function*() {
      const { consumeAs, send } = yield* keyed()
      send("a1")
      const calls: Array<string> = []
      const consumer = yield* consumeAs(Codec.bytes, { nackDelay: "1 hour" })
      const loop = consumer.runTransactions(([{ redeliveryCount, value }]) => {
        calls.push(`${Buffer.from(value)}:${redeliveryCount}`)
        value.fill(0)
        return Effect.never
      }, { timeout: "1 hour" })
      for (let i = 0; i < 2; i++) {
        const running = yield* Effect.forkScoped(loop)
        yield* after(2000, 4)
        yield* Effect.all([Fiber.interrupt(running), after(60_000, 4)], { concurrency: 2 })
      }
      same(calls, ["a1:0", "a1:0"])
    }))
})

describe.each(["exclusive", "shared"] as const)(
  "on %s, runTransactions with a batch whose payloads are spent",
  (type) => {
    const outcome = Effect.fnUntraced(function*(fails: (values: ReadonlyArray<string>, call: number) => boolean) {
      const { broker, consumeAs, sendBatch } = yield* keyed()
      sendBatch("a1", "a2", "a3")
      broker.publishRaw("dead", {}, Buffer.from("older"))
      const consumer = yield* consumeAs(Codec.bytes, {
        type,
        nackDelay: 1000,
        deadLetter: { maxRedeliverCount: 1, topic: "dead" }
      })
      const committed: Array<string> = []
      let calls = 0
      const loop = consumer.runTransactions((messages) => {
        const values = messages.map(({ value }) => text(value))
        for (const { value } of messages) value.fill(0)
        return fails(values, ++calls)
          ? Effect.fail("bad")
          : Transaction.afterCommit(Effect.sync(() => committed.push(...values)))
      }, { ordering: "key" })
      yield* Effect.forkScoped(loop)
      yield* after(15_000, 30)
      assertAllAcked(broker)
      return { committed, letters: broker.entries("dead").slice(1).map(({ payload }) => text(payload)) }
    })

    it.effect("makes a dead letter of the bad message alone", () =>
      Effect.map(
        outcome((values) => values.includes("a2")),
        (it) => same(it, { committed: ["a1", "a3"], letters: ["a2"] })
      ))

    it.effect("commits them all if none fails alone any more", () =>
      Effect.map(
        outcome((_, call) => call <= 2),
        (it) => same(it, { committed: ["a1", "a2", "a3"], letters: [] })
      ))
  }
)

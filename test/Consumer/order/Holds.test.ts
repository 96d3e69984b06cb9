/** A failed message of `run` keeps its place, with default options. */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber, Metric, Scope } from "effect"
import * as Codec from "../../../src/Codec.ts"
import * as Consumer from "../../../src/Consumer.ts"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import { DecodeError } from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import {
  anewOf,
  assertAllAcked,
  commandsOf,
  receive,
  redeliveriesOf,
  settle,
  valuesOf
} from "../../support/consuming.ts"
import { stepUntil } from "../../support/eventually.ts"
import { clientOf, topicName } from "../../support/memoryClient.ts"
import { after, heldOf, keyed, script } from "./support.ts"

const types = ["exclusive", "failover", "keyShared"] as const
const same = assert.deepStrictEqual

describe.each(types)("on %s", (type) => {
  for (const concurrency of [1, 4]) {
    it.effect(`a failed message holds only its key, and asks the broker for nothing, at a concurrency of ${concurrency}`, () =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        const consumer = yield* consume({ type })
        const { calls, counts, handler } = script({ a1: 2 })
        send("a1", "b1", "a2", "-1", "b2")
        yield* Effect.forkScoped(consumer.run(handler, { concurrency }))
        yield* after(1000)
        same(calls.slice(0, 4), ["a1!", "b1", "-1", "b2"])
        yield* after(4000, 4)
        same(counts.filter((call) => call[0] === "a"), ["a1:0", "a1:1", "a1:2", "a2:0"])
        same([redeliveriesOf(broker), anewOf(broker), yield* consumer.heldKeys], [[], [], []])
        assertAllAcked(broker)
      }))
  }

  it.effect("a slow message holds its key, and no other", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const { calls, handler } = script()
      send("a1", "a2", "b1")
      const consumer = yield* consume({ type })
      yield* Effect.forkScoped(
        consumer.run((it) => Effect.delay(Effect.suspend(() => handler(it)), it.value === "a1" ? 5000 : 1), {
          concurrency: 8
        })
      )
      yield* after(8000, 8)
      same(calls, ["b1", "a1", "a2"])
    }))

  it.effect("maxRedeliverCount ends the hold with a dead letter, after pauses of a minute", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ type, deadLetter: { maxRedeliverCount: 2, topic: "dead" } })
      const { calls, handler } = script({ a1: Infinity })
      send("a1", "a2")
      yield* Effect.forkScoped(consumer.run(handler))
      yield* after(59_000, 2)
      same(calls, ["a1!"])
      yield* after(70_000, 14)
      same(calls, ["a1!", "a1!", "a1!", "a2"])
      assert.lengthOf(broker.entries("dead"), 1)
    }))

  it.effect("a lost connection ends the hold, and the count begins anew", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ type, nackDelay: "1 hour" })
      const { counts, handler } = script({ a1: 1 })
      send("a1", "a2", "b1")
      yield* Effect.forkScoped(consumer.run(handler))
      yield* after(2000, 4)
      same(yield* heldOf(consumer), [{ attempts: 1, key: "a", waiting: 1 }])
      broker.dropConnections()
      yield* after(5000, 10)
      same(counts.filter((call) => call[0] === "a"), ["a1:0", "a1:0", "a2:0"])
      assertAllAcked(broker)
    }))

  it.effect("receive and nack count the attempts, so nackBackoff grows and maxRedeliverCount ends them", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({
        type,
        nackBackoff: { min: "10 seconds", max: "1 hour", multiplier: 3 },
        deadLetter: { maxRedeliverCount: 2, topic: "dead" }
      })
      const counts: Array<number> = []
      send("a1")
      yield* Effect.forkScoped(Effect.forever(Effect.flatMap(consumer.receive, (message) => {
        counts.push(message.redeliveryCount)
        return consumer.nack(message)
      })))
      yield* after(36_000, 18)
      same(counts, [0, 1])
      yield* after(20_000, 10)
      same([counts, broker.entries("dead").length], [[0, 1, 2], 1])
    }))
})

describe("what keeps its place", () => {
  const ways: Record<string, (consumer: Consumer.Consumer<string>) => Parameters<typeof consumer.run>[0]> = {
    "a defect": () => () => Effect.die("bug"),
    "a handler's own nack": (consumer) => consumer.nack,
    "a nack by id": (consumer) => ({ messageId }) => consumer.nack(messageId),
    "an interruption of itself": () => () => Effect.interrupt
  }
  for (const [name, wayOf] of Object.entries(ways)) {
    it.effect(name, () =>
      Effect.gen(function*() {
        const { broker, consume, sendBatch } = yield* keyed()
        const consumer = yield* consume({ deadLetter: {} })
        const { calls, handler } = script()
        sendBatch("a1", "a2", "a3", "b1")
        yield* Effect.forkScoped(consumer.run(
          (it) =>
            it.value === "a2" && it.redeliveryCount === 0 ? wayOf(consumer)(it) as Effect.Effect<void> : handler(it),
          { onFailure: () => "deadLetter" }
        ))
        yield* after(2000, 4)
        same(calls, ["a1", "b1", "a2", "a3"])
        assertAllAcked(broker)
      }))
  }

  for (const isAsync of [false, true]) {
    it.effect(`a message that ${isAsync ? "an asynchronous" : "a"} codec can't decode yet`, () =>
      Effect.gen(function*() {
        const { consumeAs, send } = yield* keyed()
        let failures = 2
        const decode = (bytes: Uint8Array | null) => {
          const text = new TextDecoder().decode(bytes!)
          const result = text === "a2" && failures-- > 0
            ? Effect.fail(new DecodeError({ message: "new" }))
            : Effect.succeed(text)
          return isAsync ? Effect.andThen(Effect.yieldNow, result) : result
        }
        const consumer = yield* consumeAs({ ...Codec.string, decode })
        const { calls, handler } = script()
        send("a1", "a2", "a3", "b1")
        yield* Effect.forkScoped(consumer.run(handler, { concurrency: 2 }))
        yield* after(4000, 4)
        same(calls.filter((call) => call !== "b1"), ["a1", "a2", "a3"])
        assert.isBelow(calls.indexOf("b1"), calls.indexOf("a2"))
      }))
  }

  it.effect("a message whose dead letter isn't written, until it is", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ deadLetter: { topic: "dead" } })
      const { calls, handler } = script({ a1: Infinity })
      broker.on("PRODUCER", 1, TestBroker.replyError("AuthorizationError"))
      send("a1", "a2")
      yield* Effect.forkScoped(consumer.run(handler, { onFailure: () => "deadLetter" }))
      yield* after(10_000, 20)
      same([calls, broker.entries("dead").length], [["a1!", "a1!", "a2"], 1])
    }))

  it.effect("a message past its ack timeout, whose hung handler is interrupted when another attempt has succeeded", () =>
    Effect.gen(function*() {
      const { broker, consume, sendBatch } = yield* keyed()
      const consumer = yield* consume({ ackTimeout: "2 seconds" })
      const { calls, handler } = script()
      sendBatch("a1", "a2")
      const hang = Effect.onInterrupt(Effect.never, () => Effect.delay(Effect.sync(() => calls.push("ended")), 1000))
      yield* Effect.forkScoped(
        consumer.run((it) => it.value === "a1" && it.redeliveryCount === 0 ? hang : handler(it), { concurrency: 2 })
      )
      yield* after(8000, 8)
      same([calls, anewOf(broker)], [["a1", "ended", "a2"], []])
      assertAllAcked(broker)
    }))

  it.effect("a late success counts, and a late failure doesn't count twice", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume({ ackTimeout: "2 seconds", nackDelay: "5 seconds" })
      const { counts, handler } = script({ a1: 1 })
      send("a1", "a2")
      yield* Effect.forkScoped(consumer.run((it) => Effect.andThen(Effect.sleep(3000), () => handler(it))))
      yield* after(30_000, 30)
      same(counts, ["a1:0", "a1:1", "a2:0"])
    }))
})

describe("the pause", () => {
  it.effect("doubles from a second to a minute", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume()
      const times: Array<number> = []
      send("a1")
      yield* Effect.forkScoped(consumer.run(() =>
        Effect.clockWith((clock) => {
          times.push(clock.currentTimeMillisUnsafe() / 1000)
          return Effect.fail("down")
        })
      ))
      yield* settle
      for (const seconds of [1, 2, 4, 8, 16, 32, 60, 60]) yield* after(1000 * seconds)
      same(times, [0, 1, 3, 7, 15, 31, 63, 123, 183])
    }))

  it.effect("runs no ack timeout", () =>
    Effect.gen(function*() {
      const { consume, sendBatch } = yield* keyed()
      const consumer = yield* consume({ ackTimeout: "1 second", nackDelay: "10 seconds" })
      const { counts, handler } = script({ a1: 1 })
      sendBatch("a1", "a2")
      yield* Effect.forkScoped(consumer.run(handler))
      yield* after(12_000, 12)
      same(counts, ["a1:0", "a1:1", "a2:0"])
    }))

  it.effect("lasts until resume", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume()
      const { calls, handler } = script({ a1: 1 })
      send("a1", "a2")
      yield* Effect.forkScoped(consumer.run(handler))
      yield* Effect.all([settle, consumer.pause, after(10_000, 2)])
      same(calls, ["a1!"])
      yield* Effect.all([consumer.resume, settle])
      same(calls, ["a1!", "a1", "a2"])
    }))

  it.effect("ends without an attempt while the connection is lost", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume()
      const { calls, handler } = script({ a1: 1 })
      send("a1", "a2")
      yield* Effect.forkScoped(consumer.run(handler))
      yield* settle
      yield* broker.stop
      yield* after(5000, 5)
      same([calls, yield* consumer.heldKeys], [["a1!"], []])
      yield* broker.start
      yield* after(60_000, 10)
      same(calls, ["a1!", "a1", "a2"])
    }))
})

describe("the end of a hold", () => {
  const held = Effect.fnUntraced(function*(options: Partial<Consumer.Options<string>> = {}) {
    const staged = yield* keyed()
    const consumer = yield* staged.consume({ nackDelay: "1 hour", ...options })
    const scripted = script({ a1: 1 })
    staged.send("a1", "b1", "a2", "a3")
    const loop = yield* Effect.forkScoped(consumer.run(scripted.handler))
    yield* after(3000, 3)
    return { ...staged, ...scripted, consumer, loop }
  })

  it.effect("an operator sees the key, and frees it by an acknowledgement", () =>
    Effect.gen(function*() {
      const { broker, calls, consumer } = yield* held()
      const [key] = yield* consumer.heldKeys
      same(
        { ...key, messageId: key.messageId.entryId },
        { key: "a", topic: topicName, messageId: 0n, attempts: 1, ageMillis: 3000, waiting: 2 }
      )
      const gauges = (yield* Metric.snapshot).filter(({ id }) => id.includes("held"))
      same(gauges.map(({ id, state }) => [id, (state as { value: number }).value]), [
        ["pulsar_consumer_held_keys", 1],
        ["pulsar_consumer_oldest_held_age_seconds", 3]
      ])
      yield* Effect.all([consumer.ack(key), after(1000)])
      same([calls, yield* consumer.heldKeys], [["a1!", "b1", "a2", "a3"], []])
      assertAllAcked(broker)
    }).pipe(Effect.provideService(Metric.MetricRegistry, new Map())))

  it.effect("a stopped loop returns its messages at once, in order", () =>
    Effect.gen(function*() {
      const { consumer, loop } = yield* held()
      yield* Fiber.interrupt(loop)
      const messages = yield* receive(consumer, 3)
      same(messages.map(({ redeliveryCount, value }) => [value, redeliveryCount]), [["a1", 1], ["a2", 0], ["a3", 0]])
    }))

  it.effect("an interrupted message comes before those that waited for it", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume()
      send("a1", "a2")
      const loop = yield* Effect.forkScoped(consumer.run(() => Effect.never, { concurrency: 2, drainTimeout: 0 }))
      yield* Effect.all([settle, Fiber.interrupt(loop)])
      same(valuesOf(yield* receive(consumer, 2)), ["a1", "a2"])
    }))

  it.effect("a seek drops the held and the waiting messages", () =>
    Effect.gen(function*() {
      const { calls, consumer, send } = yield* held()
      yield* Effect.all([consumer.seek("latest"), after(1000, 4)], { concurrency: 2 })
      send("a4")
      yield* after(4_000_000, 2)
      same(calls, ["a1!", "b1", "a4"])
    }))

  it.effect("a refused seek loses none of them", () =>
    Effect.gen(function*() {
      const { broker, calls, consumer } = yield* held()
      broker.on("SEEK", 1, TestBroker.replyError("NotAllowedError"))
      yield* Effect.all([Effect.flip(consumer.seek("latest")), after(1000, 4)], { concurrency: 2 })
      same(calls, ["a1!", "b1", "a1", "a2", "a3"])
    }))

  it.effect("a non-durable consumer keeps them through a reconnect, because nothing would redeliver them", () =>
    Effect.gen(function*() {
      const { broker, calls, consumer } = yield* held({ durable: false, nackDelay: "20 seconds" })
      broker.dropConnections()
      yield* after(5000, 10)
      same(yield* heldOf(consumer), [{ attempts: 1, key: "a", waiting: 2 }])
      yield* after(20_000, 4)
      same(calls, ["a1!", "b1", "a1", "a2", "a3"])
    }))

  for (const type of ["failover", "keyShared"] as const) {
    for (const [when, handlerMillis] of [["held", 0], ["still handled", 6000]] as const) {
      it.effect(`a peer on a non-durable ${type} subscription gets a key that was ${when} during a reconnect`, () =>
        Effect.gen(function*() {
          const { broker, consume, send } = yield* keyed()
          const options = { type, durable: false, nackDelay: "1 hour" } as const
          const scope = yield* Scope.fork(yield* Effect.scope)
          const first = yield* Scope.provide(consume(options), scope)
          const { calls, handler } = script({ a1: 1 })
          send("a1", "b1", "a2")
          yield* Effect.forkScoped(
            first.run((it) => Effect.delay(Effect.suspend(() => handler(it)), it.value === "a1" ? handlerMillis : 0), {
              concurrency: 2
            })
          )
          yield* after(1000)
          broker.dropConnections()
          yield* after(10_000, 20)
          const [peer] = yield* Effect.all([consume(options), after(2000, 4)], { concurrency: 2 })
          yield* Effect.forkScoped(peer.run(handler))
          yield* Effect.all([Scope.close(scope, Exit.void), after(5000, 10)], { concurrency: 2 })
          same(
            [calls.filter((it) => it[0] === "a"), calls.filter((it) => it[0] === "b")],
            [["a1!", "a1", "a2"], ["b1"]]
          )
        }))
    }
  }

  it.effect("a non-durable backlog drains after a reconnect with 4,500 waiting messages between acknowledged ones", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ type: "failover", durable: false, nackDelay: "1 minute" })
      const { calls, handler } = script({ a0: 1 })
      for (let i = 0; i < 4500; i++) send(`a${i}`, `b${i}`)
      yield* Effect.forkScoped(consumer.run(handler))
      yield* stepUntil(after(10), () => calls.length === 4501)
      broker.dropConnections()
      yield* stepUntil(after(1000), () => calls.length === 9001)
      yield* after(2000, 4)
      assertAllAcked(broker)
    }))

  it.effect("the count survives the consumer's own resubscribes", () =>
    Effect.gen(function*() {
      const { consumer, counts } = yield* held()
      yield* Effect.all([consumer.redeliverUnacknowledged, after(1000, 4)])
      same(counts, ["a1:0", "b1:0", "a1:1", "a2:0", "a3:0"])
    }))
})

describe("what a hold leaves alone", () => {
  for (const kind of ["entries", "a batch"]) {
    it.effect(`ackCumulative covers no held or waiting message of ${kind}`, () =>
      Effect.gen(function*() {
        const { broker, consume, send, sendBatch } = yield* keyed()
        const consumer = yield* consume()
        const { calls, handler } = script({ a1: 1 })
        ;(kind === "entries" ? send : sendBatch)("a1", "a2", "a3", "b1")
        yield* Effect.forkScoped(consumer.run((it) => Effect.andThen(handler(it), consumer.ackCumulative(it))))
        yield* after(500)
        assert.strictEqual(broker.backlog(topicName, "s"), kind === "entries" ? 3 : 1)
        yield* after(2000, 2)
        same(calls, ["a1!", "b1", "a1", "a2", "a3"])
        assertAllAcked(broker)
      }))
  }

  it.effect("the same key of another topic", () =>
    Effect.gen(function*() {
      const { broker } = yield* keyed()
      const [orders, payments] = ["orders", "payments"].map((name) => Topic.make(name, { codec: Codec.string }))
      const consumer = yield* Consumer.make({ topic: [orders, payments], subscription: "s" }).pipe(
        Effect.provideService(PulsarClient.PulsarClient, yield* clientOf([broker]))
      )
      const done: Array<string> = []
      yield* Effect.forkScoped(
        consumer.run(({ value }) =>
          value === "payment" && done.length === 0 ? Effect.fail("no order") : Effect.succeed(done.push(value))
        )
      )
      broker.publishRaw(payments.name, { partitionKey: "7" }, "payment")
      yield* settle
      broker.publishRaw(orders.name, { partitionKey: "7" }, "order")
      yield* after(2000, 2)
      same(done, ["order", "payment"])
    }))

  it.effect("a message without a key is tried from memory, and neither holds others nor ends their holds", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ nackDelay: "1 second", deadLetter: { maxRedeliverCount: 3, topic: "dead" } })
      const { calls, handler } = script({ "-1": Infinity, a1: Infinity })
      send("-1", "-2", "a1")
      yield* Effect.forkScoped(consumer.run(handler))
      yield* settle
      same([calls, (yield* consumer.heldKeys).length], [["-1!", "-2", "a1!"], 1])
      yield* after(10_000, 10)
      same([calls.length, broker.entries("dead").length, anewOf(broker)], [9, 2, []])
    }))

  it.effect("an ordering key goes before the key", () =>
    Effect.gen(function*() {
      const { batch, consume, plain } = yield* keyed()
      const consumer = yield* consume()
      const { calls, handler } = script({ first: 1 })
      const orderingKey = new Uint8Array([255, 1])
      plain("first", { partitionKey: "a", orderingKey })
      batch(["same", "other", "key"], {}, (at) => ({
        partitionKey: at === 0 ? "b" : "a",
        ...[{ orderingKey }, { orderingKey: new Uint8Array([254, 1]) }, {}][at]
      }))
      yield* Effect.forkScoped(consumer.run(handler))
      yield* after(2000, 2)
      same(calls, ["first!", "other", "key", "first", "same"])
    }))

  for (
    const [name, options, ordering] of [
      ["Shared", { type: "shared" }, undefined],
      ["allowOutOfOrder", { type: "keyShared", keyShared: { allowOutOfOrder: true } }, undefined],
      ["ordering: none", { type: "keyShared" }, "none"]
    ] as const
  ) {
    it.effect(`with ${name} the broker redelivers after a minute, and later messages overtake`, () =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        const { calls, handler } = script({ a1: 1 })
        send("a1", "a2")
        yield* Effect.forkScoped((yield* consume(options)).run(handler, { ordering }))
        yield* after(59_000, 2)
        same(calls, ["a1!", "a2"])
        yield* after(2000, 2)
        same([calls, redeliveriesOf(broker)], [["a1!", "a2", "a1"], [[0]]])
      }))
  }

  it.effect("a non-persistent topic holds nothing", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* keyed()
      const topic = Topic.make("non-persistent://public/default/t", { codec: Codec.string })
      const { calls, handler } = script({ a1: 1 })
      yield* Effect.forkScoped((yield* consume({ topic })).run(handler))
      yield* settle
      for (const name of ["a1", "a2"]) broker.publishRaw(topic.name, { partitionKey: "a" }, name)
      yield* after(5000, 2)
      same(calls, ["a1!", "a2"])
    }))

  it.effect("two loops of one consumer keep one order", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume()
      const { calls, handler } = script({ a1: 1 })
      for (const _ of [1, 2]) yield* Effect.forkScoped(consumer.run(handler))
      send("a1", "a2", "a3")
      yield* after(2000, 2)
      same(calls, ["a1!", "a1", "a2", "a3"])
    }))
})

describe("other keys go on", () => {
  it.effect("beyond the receiver queue, because waiting messages free their permits", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume({ receiverQueueSize: 4 })
      const { calls, handler } = script({ a0: Infinity })
      send(...Array.from({ length: 30 }, (_, at) => `a${at}`), "b1")
      yield* Effect.forkScoped(consumer.run(handler))
      yield* Effect.repeat(settle, { until: () => calls.includes("b1"), times: 10 })
      same([calls, yield* heldOf(consumer)], [["a0!", "b1"], [{ attempts: 1, key: "a", waiting: 29 }]])
    }))

  it.effect("but nothing is taken ahead without a free worker", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      const consumer = yield* consume({ receiverQueueSize: 4 })
      send(...Array.from({ length: 30 }, (_, at) => `a${at}`))
      yield* Effect.forkScoped(consumer.run(() => Effect.never, { drainTimeout: 0 }))
      yield* settle
      assert.lengthOf(commandsOf(broker, "FLOW"), 1)
    }))

  it.effect("with seven of eight turns, while a key catches up", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume()
      const { calls, handler } = script({ a1: 1 })
      const mayGoOn = yield* Deferred.make<void>()
      send("a1", "a2", "a3", "a4", "a5")
      yield* Effect.forkScoped(
        consumer.run((it) => Effect.andThen(handler(it), it.value === "a1" ? Deferred.await(mayGoOn) : Effect.void))
      )
      yield* after(1000)
      const others = [..."bcdefghijk"].map((key) => `${key}1`)
      send(...others)
      yield* Effect.all([settle, Deferred.succeed(mayGoOn, undefined), settle])
      same(calls, ["a1!", "a1", ...others.slice(0, 7), "a2", ...others.slice(7), "a3", "a4", "a5"])
    }))

  it.effect("with ordering by partition, however long the failing partition's backlog is", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* keyed()
      broker.createPartitionedTopic(topicName, 2)
      const consumer = yield* consume({ maxReceiveBytes: 4096 })
      const { calls, handler } = script({ "0:0": 1 })
      yield* Effect.forkScoped(consumer.run(handler, { ordering: "partition" }))
      for (const partition of [0, 1]) {
        for (let at = 0; at < 10; at++) {
          broker.publishRaw(`${topicName}-partition-${partition}`, {}, `${partition}:${at}`)
        }
        yield* settle
      }
      same(calls, ["0:0!", ...Array.from({ length: 10 }, (_, at) => `1:${at}`)])
      yield* after(1000)
      same(calls.slice(11), Array.from({ length: 10 }, (_, at) => `0:${at}`))
    }))
})

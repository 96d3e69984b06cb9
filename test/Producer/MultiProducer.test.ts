/**
 * The producer that takes the topic with each send. The broker's stored messages and its list of producers are the judge.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Random, Scope } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Producer, type PulsarError, Readiness, Topic, Transaction } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { minutes, numbered, program } from "../Warnings/support.ts"

const codec = Codec.string
const start = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })
const stored = (broker: TestBroker.TestBroker, name: string) =>
  Effect.map(broker.messages(Topic.make(name, { codec })), (messages) => messages.map(({ value }) => value))
const openOn = (broker: TestBroker.TestBroker) =>
  broker.topics().filter((topic) => broker.stats(topic).publishers.length > 0).map((it) => it.split("/").at(-1))
const reasonOf = <A, R>(effect: Effect.Effect<A, PulsarError.PulsarError, R>) =>
  Effect.map(Effect.flip(effect), ({ reason }) => reason)
const producerOn = (name: string) => ({
  where: ({ command }: TestBroker.ReceivedCommand) => command.producer!.topic.endsWith(`/${name}`)
})

describe("Producer.makeMulti", () => {
  it.effect(
    "sends that wait for a producer keep their order under both spellings of the name, and share that producer",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec })
      const names = ["a", "persistent://public/default/a"]
      const sends = yield* Effect.forEach(numbered(50), (value, i) => start(multi.send(names[i % 2], value)))
      yield* multi.flush
      assert.deepStrictEqual(yield* stored(broker, "a"), numbered(50))
      yield* Fiber.joinAll(sends)
      assert.lengthOf(broker.commands.filter(({ type }) => type === "PRODUCER"), 1)
    })
  )

  it.effect(
    "the least recently used producer makes room, and idle ones close",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec, maxOpen: 2, idleTimeout: "2 minutes" })
      for (const name of ["a", "b", "a", "c"]) yield* multi.send(name, "x")
      assert.deepStrictEqual(openOn(broker), ["a", "c"])
      yield* minutes(1)
      yield* multi.send("a", "x")
      yield* minutes(1.5)
      assert.deepStrictEqual([openOn(broker), yield* multi.openTopics], [["a"], 1])
    })
  )

  it.effect(
    "a topic gets its turn although the others are never idle, and one of them is stuck",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec, maxOpen: 2 })
      yield* Effect.all([multi.send("stuck", "x"), multi.send("busy", "x")])
      broker.withholdReceipts("stuck")
      // The interrupted send is still pending, so closing its producer would take a send timeout.
      yield* Fiber.interrupt(yield* start(multi.send("stuck", "y")))
      for (let i = 0; i < 5; i++) yield* start(Effect.forever(Effect.andThen(multi.send("busy", "x"), Effect.yieldNow)))
      yield* multi.send("new", "x")
      assert.include(openOn(broker), "stuck")
      broker.releaseReceipts()
    })
  )

  it.effect(
    "a refused, a silent and a deleted topic fail only their own sends, and the client stays ready",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec, sendTimeout: "5 seconds" })
      const allow = broker.on("PRODUCER", "always", TestBroker.replyError("AuthorizationError"), producerOn("refused"))
      broker.on("PRODUCER", "always", TestBroker.drop, producerOn("silent"))
      const silent = yield* start(reasonOf(multi.send("silent", "x")))
      assert.strictEqual((yield* reasonOf(multi.send("refused", "x")))._tag, "AuthorizationError")
      broker.createPartitionedTopic("deleted", 2)
      yield* multi.send("deleted", "x")
      broker.deleteTopic("deleted")
      yield* multi.send("good", "x")
      yield* TestClock.adjust("6 seconds")
      assert.include(
        (yield* Fiber.join(silent)).message,
        "no open producer within 5000 ms: the broker has not opened it"
      )
      assert.isTrue(yield* Readiness.isReady({ tolerance: 0 }))
      allow()
      broker.createPartitionedTopic("deleted", 1)
      for (const name of ["refused", "deleted"]) {
        yield* multi.send(name, "again")
        assert.deepStrictEqual(yield* stored(broker, name), ["again"])
      }
    })
  )

  it.effect(
    "a send that gets no producer in time names maxOpen, and is not sent later",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec, maxOpen: 1, sendTimeout: "5 seconds" })
      broker.on("PRODUCER", 1, TestBroker.delay("10 seconds"))
      yield* start(Effect.eventually(multi.send("slow", "x")))
      const late = yield* start(reasonOf(multi.send("b", "late")))
      yield* TestClock.adjust("11 seconds")
      assert.include((yield* Fiber.join(late)).message, "raise maxOpen")
      yield* multi.send("b", "next")
      assert.deepStrictEqual(yield* stored(broker, "b"), ["next"])
    })
  )

  it.effect(
    "a namespace takes local names, and refuses all that lead elsewhere before it asks the broker",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec, namespace: "shop/events" })
      const outside = ["public/default/a", "persistent://shop/other/a", "../a", "shop/events/a/b", "a-partition-0"]
      for (
        const name of [...outside, "__change_events", "non-persistent://shop/events/a", "a\nb", "", "a\0", undefined, 7]
      ) {
        assert.strictEqual((yield* reasonOf(multi.send(name as string, "x")))._tag, "InvalidConfigError", String(name))
      }
      assert.isEmpty(broker.commands)
      yield* Effect.all([multi.send("a", "1"), multi.sendAll("shop/events/a", ["2"])])
      assert.deepStrictEqual(yield* stored(broker, "shop/events/a"), ["1", "2"])
    }, { namespaces: ["public/default", "shop/events"] })
  )

  it.effect(
    "closing sends what still waits for a producer, and refuses more",
    program(function*(_, broker) {
      const scope = yield* Scope.make()
      const multi = yield* Scope.provide(Producer.makeMulti({ codec, maxOpen: 2 }), scope)
      const sends = yield* Effect.forEach(numbered(10), (name) => start(multi.send(name, "x")))
      yield* Scope.close(scope, Exit.void)
      yield* Fiber.joinAll(sends)
      for (const name of numbered(10)) assert.deepStrictEqual(yield* stored(broker, name), ["x"])
      assert.isEmpty(openOn(broker))
      assert.strictEqual((yield* reasonOf(multi.send("m0", "y")))._tag, "AlreadyClosedError")
    })
  )

  it.effect(
    "a commit waits for a send whose producer is still opening, and keeps those of closed producers",
    program(function*() {
      const multi = yield* Producer.makeMulti({ codec, maxOpen: 1 })
      const topic = ["a", "b"].map((name) => Topic.make(name, { codec }))
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const send = yield* Transaction.withTransaction(
        Effect.andThen(multi.send("a", "1"), Effect.forkScoped(multi.send("b", "2"), { startImmediately: true }))
      )
      yield* Fiber.join(send)
      const messages = yield* Effect.replicateEffect(Effect.tap(consumer.receive, consumer.ack), 2)
      assert.sameMembers(messages.map(({ value }) => value), ["1", "2"])
    }, { transactionCoordinators: 1 })
  )

  it.effect(
    `routing: "single" keeps its partition when the producer opens again`,
    program(function*(_, broker) {
      broker.createPartitionedTopic("t", 8)
      const multi = yield* Producer.makeMulti({ codec, maxOpen: 1, routing: "single" })
      for (const value of numbered(8)) yield* Effect.andThen(multi.send("t", value), multi.send("other", value))
      const messages = yield* broker.messages(Topic.make("t", { codec }))
      assert.strictEqual(new Set(messages.map(({ topic }) => topic)).size, 1)
    })
  )

  it.effect(
    "a flush fails with an earlier send that gives up waiting for its producer",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec, sendTimeout: 2000 })
      broker.on("PRODUCER", 1, TestBroker.delay(2700))
      yield* start(multi.send("a", "1"))
      yield* TestClock.adjust(1500)
      const flush = yield* start(reasonOf(multi.flush))
      yield* TestClock.adjust(2000)
      assert.strictEqual((yield* Fiber.join(flush))._tag, "TimeoutError")
    })
  )

  it.effect(
    "an opening for which nobody waits makes room",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec, maxOpen: 1, sendTimeout: 1000 })
      broker.on("PRODUCER", "always", TestBroker.drop, producerOn("silent"))
      yield* start(multi.send("silent", "x"))
      yield* TestClock.adjust(2000)
      yield* multi.send("good", "x")
      assert.deepStrictEqual(openOn(broker), ["good"])
    })
  )

  it.effect(
    "the first send to a topic outlasts an outage as long as sendTimeout allows, and its error then names the cause",
    program(function*(_, broker) {
      const patient = yield* Producer.makeMulti({ codec, sendTimeout: 0 })
      const usual = yield* Producer.makeMulti({ codec, sendTimeout: "40 seconds" })
      yield* broker.stop
      const [send, late] = [yield* start(patient.send("a", "1")), yield* start(reasonOf(usual.send("a", "2")))]
      yield* minutes(2)
      assert.match((yield* Fiber.join(late)).message, /within 40000 ms: .*refused/)
      yield* Effect.andThen(broker.start, minutes(1))
      yield* Fiber.join(send)
      assert.deepStrictEqual(yield* stored(broker, "a"), ["1"])
    })
  )

  it.effect(
    "sends that wait for a producer have their own bytes, and count against maxPendingMessages",
    program(function*(_, broker) {
      const multi = yield* Producer.makeMulti({ codec: Codec.bytes, maxPendingMessages: 3, onQueueFull: "fail" })
      const buffer = Buffer.alloc(1)
      const sends = yield* Effect.forEach(["1", "2", "3"], (text) => start(multi.send("a", buffer.fill(text))))
      const refused = yield* start(reasonOf(multi.send("a", buffer.fill("4"))))
      assert.isDefined(refused.pollUnsafe())
      assert.strictEqual((yield* Fiber.join(refused))._tag, "QueueFullError")
      yield* Fiber.joinAll(sends)
      assert.deepStrictEqual(yield* stored(broker, "a"), ["1", "2", "3"])
    })
  )

  for (const seed of [1, 2, 3, 4, 5, 6]) {
    it.effect(
      `history ${seed}: with unloads, cut connections and interruptions, confirmed sends are stored once and in order`,
      () =>
        Random.withSeed(
          program(function*(_, broker) {
            const maxOpen = 1 + seed % 4
            const multi = yield* Producer.makeMulti({ codec, maxOpen, idleTimeout: 300, name: "p", sendTimeout: 0 })
            const names = numbered(8)
            for (const name of names) broker.createTopic(name)
            const sends: Array<{ name: string; value: string; fiber: Fiber.Fiber<unknown, unknown> }> = []
            const interrupted = new Set<string>()
            for (let i = 0; i < 600; i++) {
              const [dice, name] = [yield* Random.next, names[Math.floor((yield* Random.next) ** 2 * 8)]]
              if (dice < 0.6) sends.push({ name, value: `${i}`, fiber: yield* start(multi.send(name, `${i}`)) })
              else if (dice < 0.63) broker.unload(name)
              else if (dice < 0.64) broker.dropConnections()
              else if (dice < 0.67 && sends.length > 0) {
                interrupted.add(sends.at(-1)!.value)
                yield* Fiber.interrupt(sends.at(-1)!.fiber)
              } else yield* dice < 0.75 ? TestClock.adjust(200) : Effect.yieldNow
              assert.isAtMost(openOn(broker).length, maxOpen)
            }
            const confirmed = sends.filter(({ value }) => !interrupted.has(value))
            while (confirmed.some(({ fiber }) => fiber.pollUnsafe() === undefined)) yield* TestClock.adjust(200)
            yield* Fiber.joinAll(confirmed.map(({ fiber }) => fiber))
            for (const name of names) {
              assert.deepStrictEqual(
                (yield* stored(broker, name)).filter((value) => !interrupted.has(value)),
                confirmed.filter((it) => it.name === name).map(({ value }) => value)
              )
            }
            for (let i = 0; i < 100 && (yield* multi.openTopics) > 0; i++) yield* TestClock.adjust(1000)
            assert.isEmpty(openOn(broker))
          }, { deduplication: true })(),
          seed
        )
    )
  }
})

/**
 * Creating producers and consumers under faults: rejections, silence, interrupted callers and closing clients. In
 * memory and under TestClock.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../../src/Codec.ts"
import type * as PulsarError from "../../../src/PulsarError.ts"
import * as Reader from "../../../src/Reader.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import { clientOf, failureWithin, memory, namesOf, settle, start, type } from "../../support/sessions.ts"

const topic = "persistent://public/default/t"

const count = (broker: TestBroker.TestBroker, name: TestBroker.CommandName): number =>
  namesOf(broker).filter((it) => it === name).length

const kinds = [["producer", "PRODUCER", "CLOSE_PRODUCER"], ["consumer", "SUBSCRIBE", "CLOSE_CONSUMER"]] as const

type Client = Effect.Success<ReturnType<typeof clientOf>>

const make = (client: Client, kind: "producer" | "consumer", name = "t"): Effect.Effect<
  unknown,
  PulsarError.PulsarError,
  Scope.Scope
> => client[kind](name)

/** Asserts that the broker has no producer and no consumer. */
const assertNobody = (broker: TestBroker.TestBroker): void => {
  for (const { consumers, producers } of broker.connections) assert.deepStrictEqual([producers, consumers], [[], []])
}

describe("creating a producer or consumer: rejections", () => {
  const final = [
    ["AuthorizationError", "AuthorizationError"],
    ["ConsumerBusy", "BusyError"],
    ["TopicNotFound", "TopicNotFoundError"],
    ["SubscriptionNotFound", "NotAllowedError"],
    ["TopicTerminatedError", "TopicTerminatedError"],
    ["ProducerBusy", "BusyError"],
    ["InvalidTopicName", "NotAllowedError"],
    ["IncompatibleSchema", "IncompatibleSchemaError"],
    ["ConsumerAssignError", "NotAllowedError"],
    ["NotAllowedError", "NotAllowedError"],
    ["ProducerFenced", "ProducerFencedError"]
  ] as const
  for (const [error, tag] of final) {
    it.effect(`${error} fails Producer.make and Consumer.make at once with ${tag}, without a retry`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        for (const [kind, command] of kinds) {
          broker.on(command, "always", TestBroker.replyError(error, "because"))
          const failure = yield* failureWithin(make(client, kind), 0)
          assert.strictEqual(failure.reason._tag, tag)
          assert.strictEqual(failure.topic, topic)
          assert.include(failure.message, "because")
          yield* TestClock.adjust("1 minute")
          assert.strictEqual(count(broker, command), 1)
        }
      }))
  }

  for (const [kind, command] of kinds) {
    it.effect(`one rejected partition of four fails creating the ${kind}, and closes the other three`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        broker.createPartitionedTopic("p", 4)
        const client = yield* clientOf([broker])
        broker.on(command, 3, TestBroker.replyError("AuthorizationError"))
        const failure = yield* failureWithin(Effect.scoped(make(client, kind, "p")), 0)
        assert.strictEqual(failure.reason._tag, "AuthorizationError")
        assert.strictEqual(count(broker, command), 4)
        assertNobody(broker)
        yield* Effect.scoped(make(client, kind, "p"))
      }))

    it.effect(`a failure to create one ${kind} doesn't keep another from reconnecting`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        broker.createPartitionedTopic("p", 4)
        const client = yield* clientOf([broker])
        for (const name of ["t", "p"]) {
          yield* make(client, kind, name)
          broker.on(command, "always", TestBroker.replyError("AuthorizationError"))
          yield* failureWithin(make(client, kind, "other"), 0)
          broker.clearScript()
          broker.unload(name)
          yield* TestClock.adjust("1 second")
        }
        const { consumers, producers } = broker.connections[0]
        assert.strictEqual(producers.length + consumers.length, 5)
        assert.strictEqual(broker.connectionCount, 1)
      }))

    it.effect(`creating a ${kind} retries temporary and unknown errors, and then succeeds`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        broker.on(command, 1, TestBroker.replyError("ServiceNotReady"))
        broker.on(command, 2, TestBroker.replyError("PersistenceError"))
        broker.on(command, 3, TestBroker.replyError(999, "of the future"))
        const fiber = yield* start(make(client, kind))
        yield* TestClock.adjust("2 seconds")
        yield* Fiber.join(fiber)
        assert.strictEqual(count(broker, command), 4)
        assert.deepStrictEqual(broker.violations, [])
      }))
  }
})

describe("creating a producer or consumer: no response", () => {
  it.effect("a broker that never answers CONNECT fails Producer.make at connectTimeout, without a retry", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("CONNECT", "always", TestBroker.drop)
      const client = yield* clientOf([broker], { connectTimeout: "200 millis" })
      const failure = yield* failureWithin(client.producer("t"), "200 millis")
      assert.strictEqual(failure.reason._tag, "TimeoutError")
      assert.strictEqual(broker.connections.length, 0)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("ServiceNotReady in the handshake is retried with growing delays", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const refuse = TestBroker.run(({ connection }) => {
        const requestId = { low: -1, high: -1, unsigned: true } as const
        connection.send({ type: type.ERROR, error: { requestId, error: 6, message: "starting" } })
        connection.close()
      })
      broker.on("CONNECT", 1, refuse)
      broker.on("CONNECT", 2, refuse)
      const client = yield* clientOf([broker])
      const fiber = yield* start(client.producer("t"))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(fiber)
      const [a, b, c] = broker.commands.filter((it) => it.type === "CONNECT").map(({ at }) => at)
      assert.strictEqual(broker.connectionCount, 3)
      assert.isAbove(c - b, b - a)
    }))

  for (const [kind, command, close] of kinds) {
    it.effect(`creating a ${kind} times out without a response, and sends a close command on the same connection`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker], { operationTimeout: "1 second" })
        broker.on(command, 1, TestBroker.drop)
        const failure = yield* failureWithin(make(client, kind), "1 second")
        assert.strictEqual(failure.reason._tag, "TimeoutError")
        assert.deepStrictEqual(namesOf(broker, 1).slice(-2), [command, close])
        assert.strictEqual(broker.connectionCount, 1)
        yield* make(client, kind)
      }))

    it.effect(`interrupting the creation of a ${kind} closes it on the broker, although its scope stays open`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        broker.on(command, 1, TestBroker.delay("1 second"))
        const fiber = yield* start(make(client, kind))
        yield* broker.received(command)
        yield* Fiber.interrupt(fiber)
        yield* settle
        assert.strictEqual(namesOf(broker).at(-1), close)
        yield* TestClock.adjust("1 minute")
        assertNobody(broker)
        assert.strictEqual(count(broker, command), 1)
      }))

    it.effect(`late commands for a ${kind} that the broker rejected are ignored`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        broker.on(command, 1, TestBroker.replyError("AuthorizationError"))
        yield* failureWithin(make(client, kind), 0)
        const [link] = broker.connections
        const requestId = { low: -1, high: -1, unsigned: true } as const
        link.send({ type: type.CLOSE_PRODUCER, closeProducer: { producerId: 0, requestId } })
        link.send({ type: type.CLOSE_CONSUMER, closeConsumer: { consumerId: 0, requestId } })
        link.send({ type: type.ACTIVE_CONSUMER_CHANGE, activeConsumerChange: { consumerId: 0, isActive: true } })
        yield* TestClock.adjust("1 minute")
        assert.strictEqual(count(broker, command), 1)
        assert.strictEqual(broker.connectionCount, 1)
      }))
  }
})

describe("creating a producer or consumer: operationTimeout", () => {
  for (const [kind, command] of kinds) {
    it.effect(`one operationTimeout covers all steps of creating a ${kind}`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        for (const step of ["PARTITIONED_METADATA", "LOOKUP", command] as const) {
          broker.on(step, "always", TestBroker.delay("14 seconds"))
        }
        const making = yield* start(Effect.flip(make(client, kind)))
        yield* TestClock.adjust("29999 millis")
        assert.isUndefined(making.pollUnsafe())
        yield* TestClock.adjust("1 millis")
        const { reason } = yield* Fiber.join(making)
        assert.deepInclude(reason, { _tag: "TimeoutError", afterMillis: 30_000 })
        yield* TestClock.adjust("1 minute")
        assertNobody(broker)
      }))
  }

  it.effect("one operationTimeout covers a reader's subscribe and its seek to the start time", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      broker.on("SUBSCRIBE", "always", TestBroker.delay("20 seconds"))
      broker.on("SEEK", "always", TestBroker.drop)
      const topic = Topic.make("t", { codec: Codec.string })
      const making = yield* start(Effect.flip(client.use(Reader.make({ topic, start: { ago: "1 hour" } }))))
      yield* TestClock.adjust("30 seconds")
      assert.isDefined(making.pollUnsafe())
      assert.deepInclude((yield* Fiber.join(making)).reason, { _tag: "TimeoutError", afterMillis: 30_000 })
    }))

  it.effect("a waitForExclusive producer waits beyond operationTimeout, also after it has lost its connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const scope = yield* Scope.make()
      yield* Scope.provide((yield* clientOf([broker])).producer("t", { accessMode: "exclusive" }), scope)
      const waiting = yield* start((yield* clientOf([broker])).producer("t", { accessMode: "waitForExclusive" }))
      yield* TestClock.adjust("1 hour")
      broker.dropConnections(2)
      yield* TestClock.adjust("1 hour")
      assert.isUndefined(waiting.pollUnsafe())
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(waiting)
    }))

  it.effect("a waitForExclusive producer queues again after an unload has silently dropped the broker's queue", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const scope = yield* Scope.make()
      yield* Scope.provide((yield* clientOf([broker])).producer("t", { accessMode: "exclusive" }), scope)
      const waiting = yield* start((yield* clientOf([broker])).producer("t", { accessMode: "waitForExclusive" }))
      yield* TestClock.adjust("1 hour")
      broker.unload("t")
      yield* TestClock.adjust("1 second")
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("5 minutes")
      yield* (yield* Fiber.join(waiting)).send("x")
      assert.deepStrictEqual(broker.violations, [])
    }))
})

describe("commands that arrive together with the broker's response", () => {
  it.effect("a message in the same socket read as the SUBSCRIBE response is delivered", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      broker.on(
        "SUBSCRIBE",
        1,
        TestBroker.run(({ connection, handle, received }) => {
          const { consumerId } = received.command.subscribe!
          const release = broker.glue()
          handle()
          connection.send({ type: type.ACTIVE_CONSUMER_CHANGE, activeConsumerChange: { consumerId, isActive: true } })
          connection.sendEntry(
            { type: type.MESSAGE, message: { consumerId, messageId: { ledgerId: 77, entryId: 0 } } },
            TestBroker.encodeEntry({ producerName: "p", sequenceId: 0, publishTime: 1 }, "early")
          )
          release()
        })
      )
      const consumer = yield* client.consumer("t")
      assert.strictEqual((yield* consumer.receive).value, "early")
    }))

  it.effect("a CLOSE_CONSUMER just before or after the SUBSCRIBE response causes a resubscribe", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      for (const first of ["SUCCESS", "CLOSE"]) {
        broker.clearLog()
        broker.on(
          "SUBSCRIBE",
          1,
          TestBroker.run(({ connection, handle, received }) => {
            const { consumerId } = received.command.subscribe!
            const requestId = { low: -1, high: -1, unsigned: true } as const
            const close = () => connection.send({ type: type.CLOSE_CONSUMER, closeConsumer: { consumerId, requestId } })
            const release = broker.glue()
            if (first === "CLOSE") close()
            handle()
            if (first === "SUCCESS") close()
            release()
          })
        )
        const making = yield* start(client.consumer("t", { subscription: first }))
        yield* TestClock.adjust("1 second")
        const consumer = yield* Fiber.join(making)
        assert.strictEqual(count(broker, "SUBSCRIBE"), 2)
        broker.publishRaw("t", {}, first)
        assert.strictEqual((yield* consumer.receive).value, first)
      }
    }))

  it.effect("a producer that is closed in the same socket read as its PRODUCER_SUCCESS reconnects", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      broker.on(
        "PRODUCER",
        1,
        TestBroker.run(({ handle, received }) => {
          const release = broker.glue()
          handle()
          broker.closeProducer({ producerId: received.command.producer!.producerId.low })
          release()
        })
      )
      const producer = yield* client.producer("t")
      const sent = yield* start(producer.send("x"))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(sent)
      assert.strictEqual(count(broker, "PRODUCER"), 2)
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("producing and consuming work when the broker writes its frames one byte at a time", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.split(1)
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t")
      const consumer = yield* client.consumer("t")
      yield* producer.send("x")
      assert.strictEqual((yield* consumer.receive).value, "x")
    }))
})

describe("closing during creation or reconnection", () => {
  for (
    const waiting of ["CONNECT", "PARTITIONED_METADATA", "LOOKUP", "PRODUCER", "SUBSCRIBE"] as const
  ) {
    it.effect(`closing the client while a creation waits for the response to ${waiting} fails it with AlreadyClosedError`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        broker.on(waiting, "always", TestBroker.drop)
        const kind = waiting === "SUBSCRIBE" ? "consumer" : "producer"
        const fiber = yield* start(Effect.exit(make(client, kind)))
        yield* broker.received(waiting)
        yield* Scope.close(client.scope, Exit.void)
        yield* TestClock.adjust("1 second")
        const exit = yield* Fiber.join(fiber)
        const failure = yield* Effect.flip(exit)
        assert.strictEqual(failure.reason._tag, "AlreadyClosedError")
        assert.strictEqual(broker.connections.length, 0)
      }))
  }

  it.effect("closing the client during a creation's backoff fails it with AlreadyClosedError", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker], { backoff: { initial: "1 second", max: "1 second" } })
      yield* broker.stop
      const fiber = yield* start(Effect.exit(client.producer("t")))
      yield* TestClock.adjust("10 millis")
      yield* Scope.close(client.scope, Exit.void)
      yield* TestClock.adjust("2 seconds")
      assert.strictEqual((yield* Effect.flip(yield* Fiber.join(fiber))).reason._tag, "AlreadyClosedError")
    }))

  it.effect("a closed client fails new producers and consumers, and closing it twice concurrently is safe", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t")
      yield* Effect.all([Scope.close(client.scope, Exit.void), Scope.close(client.scope, Exit.void)], {
        concurrency: "unbounded"
      })
      yield* Scope.close(client.scope, Exit.void)
      for (const [kind] of kinds) {
        assert.strictEqual((yield* failureWithin(make(client, kind), 0)).reason._tag, "AlreadyClosedError")
      }
      // A producer that outlives its client fails, and doesn't reconnect.
      yield* TestClock.adjust("1 second")
      assert.strictEqual((yield* failureWithin(producer.send("x"), 0)).reason._tag, "AlreadyClosedError")
      assert.strictEqual(broker.connectionCount, 1)
    }))

  for (const [kind] of kinds) {
    it.effect(`a reconnecting ${kind} closes at once, and stops connecting`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        const scope = yield* Scope.make()
        yield* Scope.provide(make(client, kind), scope)
        yield* broker.stop
        yield* TestClock.adjust("10 seconds")
        const closing = yield* start(Scope.close(scope, Exit.void))
        yield* settle
        assert.isDefined(closing.pollUnsafe())
        const dialled = client.dialled.length
        yield* TestClock.adjust("5 minutes")
        assert.strictEqual(client.dialled.length, dialled)
      }))

    it.effect(`closing a ${kind} ends at operationTimeout if the broker never answers the close command`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker], { operationTimeout: "5 seconds" })
        broker.on(kind === "producer" ? "CLOSE_PRODUCER" : "CLOSE_CONSUMER", 1, TestBroker.drop)
        const scope = yield* Scope.make()
        yield* Scope.provide(make(client, kind), scope)
        const closing = yield* start(Scope.close(scope, Exit.void))
        yield* TestClock.adjust("4999 millis")
        assert.isUndefined(closing.pollUnsafe())
        yield* TestClock.adjust("1 millis")
        assert.isDefined(closing.pollUnsafe())
      }))
  }

  for (const [kind, command, close] of kinds) {
    it.effect(`a ${kind} that is closed while its broker hangs isn't reopened on any broker`, () =>
      Effect.gen(function*() {
        const stuck = yield* memory()
        const next = yield* memory()
        const client = yield* clientOf([stuck, next])
        // Another producer keeps the connection to the next broker open.
        next.createTopic("other")
        stuck.redirect("other", next)
        yield* client.producer("other")
        const scope = yield* Scope.make()
        yield* Scope.provide(make(client, kind), scope)
        stuck.on(close, "always", TestBroker.drop)
        stuck.redirect("t", next)
        next.clearLog()
        const closing = yield* start(Scope.close(scope, Exit.void))
        yield* TestClock.adjust("35 seconds")
        assert.isDefined(closing.pollUnsafe())
        assert.deepStrictEqual([count(stuck, command), count(next, command)], [1, 0])
      }))

    it.effect(`closing a ${kind} during its reconnect leaves nothing on the broker`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        const scope = yield* Scope.make()
        yield* Scope.provide(make(client, kind), scope)
        broker.on(command, 1, TestBroker.delay("5 seconds"))
        broker.unload("t")
        yield* TestClock.adjust("1 second")
        assert.strictEqual(count(broker, command), 2)
        yield* Scope.close(scope, Exit.void)
        yield* TestClock.adjust("1 minute")
        assertNobody(broker)
        assert.strictEqual(count(broker, command), 2)
      }))
  }

  it.effect("a consumer that was unsubscribed can be closed", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const fiber = yield* start(Effect.scoped(Effect.flatMap(client.consumer("t"), (it) => it.unsubscribe)))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(fiber)
      assertNobody(broker)
    }))

  it.effect("closing a client at a random step of a creation ends the creation, and leaves no connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      let seed = 7
      const random = (below: number) => {
        seed = (seed * 1103515245 + 12345) % 2147483648
        return seed % below
      }
      for (const name of ["CONNECT", "PARTITIONED_METADATA", "LOOKUP", "PRODUCER", "SUBSCRIBE"] as const) {
        broker.on(
          name,
          "always",
          TestBroker.run(({ handle }) => Effect.andThen(Effect.sleep(random(50)), Effect.sync(handle)))
        )
      }
      for (let i = 0; i < 200; i++) {
        const client = yield* clientOf([broker])
        const fibers = yield* Effect.forEach(kinds, ([kind]) => start(Effect.exit(make(client, kind, `t${i % 7}`))))
        yield* TestClock.adjust(random(200))
        yield* Scope.close(client.scope, Exit.void)
        yield* settle
        for (const fiber of fibers) {
          const exit = yield* Fiber.join(fiber)
          if (Exit.isSuccess(exit)) continue
          assert.strictEqual((yield* Effect.flip(exit)).reason._tag, "AlreadyClosedError")
        }
        assert.strictEqual(broker.connections.length, 0)
      }
    }))
})

/**
 * The connection pool: one shared connection per broker, removed when it is idle, lost or closed. In memory and under
 * TestClock.
 */
import { assert, describe, it } from "@effect/vitest"
import { Duration, Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as PulsarError from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import {
  clientOf,
  failureWithin,
  memory,
  namesOf,
  poolTo,
  settle,
  start,
  targetOf,
  type
} from "../../support/sessions.ts"

const death = PulsarError.make("test", new PulsarError.ConnectionError({ message: "a test ended it" }))

describe("ConnectionPool: sharing", () => {
  it.effect("concurrent requests for one broker share a single connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("CONNECT", 1, TestBroker.delay("300 millis"))
      const pool = yield* poolTo([broker])
      const fibers = yield* Effect.forEach([1, 2, 3], () => start(pool.get(targetOf(broker))))
      yield* TestClock.adjust("300 millis")
      const [a, b, c] = yield* Effect.forEach(fibers, Fiber.join)
      assert.strictEqual(a, b)
      assert.strictEqual(b, c)
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("a producer and a consumer that are created concurrently share one connection, and look up after CONNECTED", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("CONNECT", 1, TestBroker.delay("300 millis"))
      const client = yield* clientOf([broker])
      const fibers = yield* Effect.all([start(client.producer("t")), start(client.consumer("t"))])
      yield* TestClock.adjust("299 millis")
      assert.deepStrictEqual(namesOf(broker), ["CONNECT"])
      yield* TestClock.adjust("1 millis")
      yield* Effect.forEach(fibers, (fiber) => Fiber.join<unknown, PulsarError.PulsarError>(fiber))
      assert.deepStrictEqual(namesOf(broker).slice(0, 3), [
        "CONNECT",
        "PARTITIONED_METADATA",
        "PARTITIONED_METADATA"
      ])
      assert.sameMembers(namesOf(broker).slice(3), [
        "LOOKUP",
        "LOOKUP",
        "PRODUCER",
        "GET_SCHEMA",
        "SUBSCRIBE",
        "GET_LAST_MESSAGE_ID",
        "FLOW"
      ])
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("each broker behind one proxy address gets its own connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const pool = yield* poolTo([broker])
      const direct = yield* pool.get(targetOf(broker))
      const a = yield* pool.get(targetOf(broker, "10.255.255.1:6650"))
      const b = yield* pool.get(targetOf(broker, "10.255.255.2:6650"))
      assert.strictEqual(yield* pool.get(targetOf(broker, "10.255.255.1:6650")), a)
      assert.strictEqual(new Set([direct, a, b]).size, 3)
      assert.deepStrictEqual(broker.connections.map((it) => it.proxyToBrokerUrl), [
        "",
        "10.255.255.1:6650",
        "10.255.255.2:6650"
      ])
    }))

  it.effect("releasing a shared connection keeps it open for its other users", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const pool = yield* poolTo([broker], { connectionMaxIdle: Duration.seconds(1) })
      const scope = yield* Scope.make()
      const connection = yield* pool.get(targetOf(broker))
      yield* Scope.provide(pool.get(targetOf(broker)), scope)
      yield* Scope.close(scope, Exit.void)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(connection.state, "Ready")
    }))

  it.effect("interrupting one caller while the pool connects doesn't affect the other callers", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("CONNECT", 1, TestBroker.delay("300 millis"))
      const pool = yield* poolTo([broker])
      const first = yield* start(Effect.scoped(pool.get(targetOf(broker))))
      const second = yield* start(pool.get(targetOf(broker)))
      yield* settle
      yield* Fiber.interrupt(first)
      yield* TestClock.adjust("300 millis")
      assert.strictEqual((yield* Fiber.join(second)).state, "Ready")
      assert.strictEqual(broker.connectionCount, 1)
    }))
})

describe("ConnectionPool: removing connections", () => {
  it.effect("the pool doesn't cache a failed connect, and connects again for the next caller", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const pool = yield* poolTo([broker])
      yield* broker.stop
      const error = yield* failureWithin(pool.get(targetOf(broker)), 0)
      assert.strictEqual(error.reason._tag, "ConnectionError")
      assert.match(error.message, /connection refused$/)
      yield* broker.start
      assert.strictEqual((yield* pool.get(targetOf(broker))).state, "Ready")
    }))

  it.effect("a lost connection leaves the pool before its handlers are notified", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const pool = yield* poolTo([broker])
      const old = yield* pool.get(targetOf(broker))
      let next: Fiber.Fiber<unknown, PulsarError.PulsarError> | undefined
      const context = yield* Effect.context<Scope.Scope>()
      // Request a new connection from within the callback that reports the loss.
      old.handlers.addProducer(1, {
        onReceipt: () => {},
        onSendError: () => {},
        onClosed: () => {},
        onMigrated: () => {},
        onConnectionLost: () => {
          next = Effect.runForkWith(context)(pool.get(targetOf(broker)))
        }
      })
      old.die(death)
      const fresh = yield* Fiber.join(next!)
      assert.notStrictEqual(fresh, old)
      assert.strictEqual(yield* pool.get(targetOf(broker)), fresh)
      yield* settle
      assert.strictEqual(broker.connections.length, 1)
    }))

  it.effect("an idle connection is closed after connectionMaxIdle, and a connection in use is kept", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const other = yield* memory()
      const pool = yield* poolTo([broker, other])
      const used = yield* pool.get(targetOf(other))
      const idle = yield* Effect.scoped(pool.get(targetOf(broker)))
      yield* TestClock.adjust("59 seconds")
      assert.strictEqual(idle.state, "Ready")
      // A brief use restarts the idle minute.
      assert.strictEqual(yield* Effect.scoped(pool.get(targetOf(broker))), idle)
      yield* TestClock.adjust("59 seconds")
      assert.strictEqual(idle.state, "Ready")
      yield* TestClock.adjust("1 second")
      assert.strictEqual(idle.state, "Lost")
      assert.strictEqual(broker.connections.length, 0)
      assert.strictEqual(used.state, "Ready")
      assert.strictEqual(other.connections.length, 1)
    }))

  it.effect("an open consumer without messages keeps its connection, and a client without consumers closes it when idle", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      yield* Effect.scoped(client.consumer("t"))
      yield* TestClock.adjust("61 seconds")
      assert.strictEqual(broker.connections.length, 0)
      yield* client.consumer("t")
      yield* TestClock.adjust("1 hour")
      assert.strictEqual(broker.connections.length, 1)
      assert.strictEqual(broker.connectionCount, 2)
    }))

  it.effect("an infinite connectionMaxIdle keeps idle connections open", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker], { connectionMaxIdle: Duration.infinity })
      yield* Effect.scoped(client.consumer("t"))
      yield* TestClock.adjust("6 hours")
      assert.strictEqual(broker.connectionCount, 1)
      assert.strictEqual(broker.connections.length, 1)
    }))

  it.effect("an idle connection that closes slowly doesn't affect its replacement in the pool", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const pool = yield* poolTo([broker], {
        connectionMaxIdle: Duration.seconds(1),
        keepAliveInterval: Duration.hours(1)
      })
      const idle = yield* Effect.scoped(pool.get(targetOf(broker)))
      // Queue bytes that the broker doesn't read, so that closing the connection takes a second.
      broker.stopReading()
      idle.outbox.write(new Uint8Array(1024 * 1024))
      yield* settle
      idle.send({ type: type.PING, ping: {} })
      yield* TestClock.adjust("1 second")
      assert.strictEqual(idle.state, "Lost")
      assert.strictEqual(broker.connections.length, 1)
      broker.resumeReading()
      const fresh = yield* pool.get(targetOf(broker))
      assert.notStrictEqual(fresh, idle)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(yield* pool.get(targetOf(broker)), fresh)
      assert.strictEqual(broker.connectionCount, 2)
    }))
})

describe("ConnectionPool: closing", () => {
  it.effect("a closed pool fails get at once with AlreadyClosedError", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const scope = yield* Scope.make()
      const pool = yield* Scope.provide(poolTo([broker]), scope)
      const connection = yield* pool.get(targetOf(broker))
      yield* Scope.close(scope, Exit.void)
      assert.strictEqual(connection.lost?.reason._tag, "AlreadyClosedError")
      const error = yield* failureWithin(pool.get(targetOf(broker)), 0)
      assert.strictEqual(error.reason._tag, "AlreadyClosedError")
      assert.strictEqual(error.message, "connect: the client is closed")
      assert.strictEqual(broker.connections.length, 0)
    }))

  it.effect("closing the pool while it connects fails the waiting caller with AlreadyClosedError, not an interruption", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("CONNECT", "always", TestBroker.drop)
      const scope = yield* Scope.make()
      const pool = yield* Scope.provide(poolTo([broker]), scope)
      const fiber = yield* start(pool.get(targetOf(broker)))
      yield* broker.received("CONNECT")
      yield* Scope.close(scope, Exit.void)
      const exit = yield* Fiber.await(fiber)
      assert.isTrue(Exit.isFailure(exit) && !Exit.hasInterrupts(exit))
      assert.strictEqual((yield* Effect.flip(Fiber.join(fiber))).reason._tag, "AlreadyClosedError")
      assert.strictEqual(broker.connections.length, 0)
    }))
})

/**
 * One connection against a scripted broker: handshake, requests, keep-alive and closing. In memory and under TestClock.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Deferred, Duration, Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import type * as Connection from "../../../src/Client/connection/connection.ts"
import type { ConsumerHandler, ProducerHandler } from "../../../src/Client/connection/handlers.ts"
import type { Request } from "../../../src/Client/connection/requests.ts"
import * as PulsarError from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { clientOf, connect, failureWithin, memory, namesOf, settle, start, type } from "../../support/sessions.ts"

const topic = "persistent://public/default/t"

const lookup = (requestId: number): Request => ({ type: type.LOOKUP, lookupTopic: { topic, requestId } })
const unsubscribe = (requestId: number): Request => ({
  type: type.UNSUBSCRIBE,
  unsubscribe: { consumerId: 7, requestId }
})

/** Creates producer and consumer handlers that record their callbacks. */
const recorder = () => {
  const told: Array<string> = []
  const note = (what: string) => () => void told.push(what)
  return {
    told,
    producer: {
      onReceipt: note("receipt"),
      onSendError: note("sendError"),
      onClosed: note("closed"),
      onMigrated: note("migrated"),
      onConnectionLost: (error: PulsarError.PulsarError) => void told.push(`lost ${error.reason._tag}`)
    } satisfies ProducerHandler,
    consumer: {
      reader: { onMessage: note("message") },
      buffer: { onReadEnd: note("readEnd") },
      onClosed: note("closed"),
      onActiveChange: note("activeChange"),
      onEndOfTopic: note("endOfTopic"),
      onMigrated: note("migrated"),
      onConnectionLost: (error: PulsarError.PulsarError) => void told.push(`lost ${error.reason._tag}`)
    } satisfies ConsumerHandler
  }
}

const tagOf = (error: PulsarError.PulsarError): string => error.reason._tag

describe("handshake", () => {
  it.effect("a connection sends only one CONNECT until it receives CONNECTED", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("CONNECT", 1, TestBroker.delay("300 millis"))
      const fiber = yield* start(connect(broker))
      yield* TestClock.adjust("299 millis")
      assert.deepStrictEqual(namesOf(broker), ["CONNECT"])
      assert.isUndefined(fiber.pollUnsafe())
      const { clientVersion, featureFlags, protocolVersion } = broker.commands[0].command.connect!
      assert.isAtLeast(protocolVersion, 19)
      assert.match(clientVersion, /^\S{1,64}$/)
      assert.isTrue(featureFlags?.supportsAuthRefresh)
      assert.isTrue(featureFlags?.supportsBrokerEntryMetadata)
      yield* TestClock.adjust("1 millis")
      const connection = yield* Fiber.join(fiber)
      assert.strictEqual(connection.state, "Ready")
    }))

  it.effect("a ping that arrives during the handshake causes no PONG before CONNECT", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const credentials = yield* Deferred.make<undefined>()
      const fiber = yield* start(connect(broker, { auth: { method: "slow", data: Deferred.await(credentials) } }))
      yield* settle
      broker.connections[0].send({ type: type.PING, ping: {} })
      yield* settle
      yield* Deferred.succeed(credentials, undefined)
      yield* Fiber.join(fiber)
      assert.strictEqual(namesOf(broker)[0], "CONNECT")
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("a peer that never answers CONNECT fails the connection at connectTimeout", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("CONNECT", "always", TestBroker.drop)
      const error = yield* failureWithin(connect(broker, { connectTimeout: Duration.millis(200) }), "200 millis")
      assert.strictEqual(tagOf(error), "TimeoutError")
      assert.match(error.message, /^connect: \S+ did not answer the handshake within 200 ms$/)
      assert.strictEqual(broker.connections.length, 0)
    }))

  it.effect("the AuthenticationError of a rejected CONNECT has the broker's text", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on(
        "CONNECT",
        1,
        TestBroker.run(({ connection }) => {
          const requestId = { low: -1, high: -1, unsigned: true } as const
          connection.send({ type: type.ERROR, error: { requestId, error: 3, message: "bad token" } })
          connection.close()
        })
      )
      const error = yield* failureWithin(connect(broker), 0)
      assert.strictEqual(tagOf(error), "AuthenticationError")
      assert.include(error.message, "bad token")
      assert.strictEqual(broker.connectionCount, 1)
      assert.strictEqual(broker.connections.length, 0)
    }))

  it.effect("a socket that the broker closes during the handshake fails at once with a ConnectionError", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("CONNECT", 1, TestBroker.closeSocket)
      const error = yield* failureWithin(connect(broker), 0)
      assert.strictEqual(tagOf(error), "ConnectionError")
      assert.match(error.message, /closed in the handshake/)
    }))

  it.effect("the frame size limit follows CONNECTED: with a limit of 10 MiB an 8 MiB message is accepted", () =>
    Effect.gen(function*() {
      const broker = yield* memory({ maxMessageSize: 10 * 1024 * 1024 })
      const connection = yield* connect(broker)
      assert.strictEqual(connection.maxMessageSize, 10 * 1024 * 1024)
      assert.strictEqual(yield* deliver(broker, connection, 8 * 1024 * 1024), "Ready")
    }))

  it.effect("without max_message_size in CONNECTED, the frame limit is 5 MiB plus overhead, and a 6 MiB frame closes the connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on(
        "CONNECT",
        1,
        TestBroker.reply({ type: type.CONNECTED, connected: { serverVersion: "old", protocolVersion: 12 } })
      )
      const connection = yield* connect(broker)
      assert.strictEqual(connection.maxMessageSize, 5 * 1024 * 1024)
      assert.strictEqual(connection.serverVersion, "old")
      assert.strictEqual(yield* deliver(broker, connection, 5 * 1024 * 1024 + 9000), "Ready")
      assert.strictEqual(yield* deliver(broker, connection, 6 * 1024 * 1024), "Lost")
      assert.strictEqual(tagOf(connection.lost!), "ProtocolError")
      assert.match(connection.lost!.message, /a frame of \d+ bytes was announced; the limit is \d+$/)
    }))
})

/** Sends an entry of this size to a consumer, and returns the connection's state afterwards. */
const deliver = Effect.fnUntraced(function*(
  broker: TestBroker.TestBroker,
  connection: Connection.Connection,
  size: number
) {
  const { consumer, told } = recorder()
  connection.handlers.addConsumer(1, consumer)
  const body = TestBroker.encodeEntry({ producerName: "p", sequenceId: 0, publishTime: 1 }, new Uint8Array(size))
  broker.connections[0].sendEntry(
    { type: type.MESSAGE, message: { consumerId: 1, messageId: { ledgerId: 1, entryId: 1 } } },
    body
  )
  yield* settle
  assert.strictEqual(told.includes("message"), connection.state === "Ready")
  return connection.state
})

describe("requests", () => {
  it.effect("all requests in flight fail at once when the connection is lost", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("UNSUBSCRIBE", "always", TestBroker.drop)
      const connection = yield* connect(broker)
      const fibers = yield* Effect.forEach(
        Array.from({ length: 5 }),
        () => start(Effect.flip(connection.request("unsubscribe", topic, unsubscribe)))
      )
      yield* broker.received("UNSUBSCRIBE", { count: 5 })
      assert.strictEqual(connection.pendingRequests, 5)
      broker.dropConnections()
      yield* settle
      for (const fiber of fibers) {
        const error = yield* Fiber.join(fiber)
        assert.strictEqual(error, connection.lost)
        assert.strictEqual(tagOf(error), "ConnectionError")
      }
      assert.strictEqual(connection.pendingRequests, 0)
      // A request on a lost connection also fails at once.
      assert.strictEqual(
        yield* failureWithin(connection.request("unsubscribe", topic, unsubscribe), 0),
        connection.lost
      )
      assert.strictEqual(connection.pendingRequests, 0)
    }))

  it.effect("a timed-out request is forgotten, and its late response is ignored", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("LOOKUP", 1, TestBroker.delay("1200 millis"))
      const connection = yield* connect(broker, { operationTimeout: Duration.seconds(1) })
      const error = yield* failureWithin(connection.request("lookup", topic, lookup), "1 second")
      assert.strictEqual(tagOf(error), "TimeoutError")
      assert.strictEqual(error.message, `lookup ${topic}: no answer from the broker within 1000 ms`)
      assert.strictEqual(connection.pendingRequests, 0)
      yield* TestClock.adjust("1 second")
      assert.strictEqual(connection.state, "Ready")
      const answer = yield* connection.request("lookup", topic, lookup)
      assert.strictEqual(answer.lookupTopicResponse?.brokerServiceUrl, broker.serviceUrl)
    }))

  it.effect("an interrupted request is removed from the pending requests", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("LOOKUP", "always", TestBroker.drop)
      const connection = yield* connect(broker)
      const fiber = yield* start(connection.request("lookup", topic, lookup))
      yield* broker.received("LOOKUP")
      assert.strictEqual(connection.pendingRequests, 1)
      yield* Fiber.interrupt(fiber)
      assert.strictEqual(connection.pendingRequests, 0)
    }))

  it.effect("duplicate responses to a request are ignored", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const connection = yield* connect(broker)
      broker.on(
        "UNSUBSCRIBE",
        1,
        TestBroker.reply(({ command }) => {
          const { requestId } = command.unsubscribe!
          return [
            { type: type.SUCCESS, success: { requestId } },
            { type: type.ERROR, error: { requestId, error: 1, message: "too late" } },
            { type: type.SUCCESS, success: { requestId } }
          ]
        })
      )
      assert.strictEqual((yield* connection.request("unsubscribe", topic, unsubscribe)).type, type.SUCCESS)
      yield* settle
      assert.strictEqual(connection.state, "Ready")
    }))

  it.effect("a response of the wrong command type closes the connection with a ProtocolError", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on(
        "LOOKUP",
        1,
        TestBroker.reply(({ command }) => ({
          type: type.SUCCESS,
          success: { requestId: command.lookupTopic!.requestId }
        }))
      )
      const connection = yield* connect(broker)
      const error = yield* failureWithin(connection.request("lookup", topic, lookup), 0)
      assert.strictEqual(tagOf(error), "ProtocolError")
      assert.match(error.message, /lookup was answered by a command of type 13$/)
      assert.strictEqual(connection.state, "Lost")
    }))

  it.effect("an ERROR without a message uses the error code's name as its text", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("UNSUBSCRIBE", 1, TestBroker.replyError("AuthorizationError"))
      const connection = yield* connect(broker)
      const error = yield* failureWithin(connection.request("unsubscribe", topic, unsubscribe), 0)
      assert.strictEqual(tagOf(error), "AuthorizationError")
      assert.strictEqual(error.message, `unsubscribe ${topic}: AuthorizationError`)
    }))

  it.effect("a PRODUCER request that the broker has queued for exclusive access doesn't time out", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on(
        "PRODUCER",
        1,
        TestBroker.run(({ connection, handle, received }) => {
          const { requestId } = received.command.producer!
          connection.send({
            type: type.PRODUCER_SUCCESS,
            producerSuccess: { requestId, producerName: "p", producerReady: false }
          })
          return Effect.andThen(Effect.sleep("5 minutes"), Effect.sync(handle))
        })
      )
      const connection = yield* connect(broker)
      const fiber = yield* start(connection.request("createProducer", topic, (requestId) => ({
        type: type.PRODUCER,
        producer: { topic, producerId: 1, requestId, userProvidedProducerName: false }
      })))
      yield* TestClock.adjust("4 minutes")
      assert.isUndefined(fiber.pollUnsafe())
      yield* TestClock.adjust("1 minute")
      assert.strictEqual((yield* Fiber.join(fiber)).producerSuccess?.producerReady, true)
    }))
})

describe("keep-alive", () => {
  const every = (millis: number, times: number, action: () => void) =>
    Effect.gen(function*() {
      for (let i = 0; i < times; i++) {
        yield* TestClock.adjust(millis)
        action()
      }
    })

  it.effect("keep-alive keeps a connection whose peer answers pings", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const connection = yield* connect(broker, { keepAliveInterval: Duration.seconds(1) })
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual(connection.state, "Ready")
      assert.strictEqual(namesOf(broker).filter((name) => name === "PING").length, 5)
    }))

  it.effect("keep-alive counts any received command as a sign of life", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("PING", "always", TestBroker.drop)
      const connection = yield* connect(broker, { keepAliveInterval: Duration.seconds(1) })
      const [link] = broker.connections
      yield* every(
        500,
        20,
        () => link.send({ type: type.ACTIVE_CONSUMER_CHANGE, activeConsumerChange: { consumerId: 1, isActive: true } })
      )
      assert.strictEqual(connection.state, "Ready")
    }))

  for (const silentFrom of [10, 500, 990]) {
    it.effect(`keep-alive detects a peer that falls silent ${silentFrom} ms into a 1 s interval within 1 to 2.2 s`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const { producer, told } = recorder()
        const lost: Array<number> = []
        const connection = yield* connect(broker, {
          keepAliveInterval: Duration.seconds(1),
          onLost: () => void lost.push(1)
        })
        connection.handlers.addProducer(1, producer)
        broker.on("UNSUBSCRIBE", 1, TestBroker.drop)
        yield* TestClock.adjust(3000 + silentFrom)
        broker.on("PING", "always", TestBroker.drop)
        const since = yield* Clock.currentTimeMillis
        const request = yield* start(Effect.flip(connection.request("unsubscribe", topic, unsubscribe)))
        while (connection.state !== "Lost") {
          yield* TestClock.adjust(10)
          assert.isAtMost((yield* Clock.currentTimeMillis) - since, 2200)
        }
        assert.isAtLeast((yield* Clock.currentTimeMillis) - since, 1000)
        assert.match(connection.lost!.message, /no sign of life for 1000 ms after a ping$/)
        assert.strictEqual(yield* Fiber.join(request), connection.lost)
        assert.deepStrictEqual(told, ["lost ConnectionError"])
        assert.deepStrictEqual(lost, [1])
        yield* settle
        assert.strictEqual(broker.connections.length, 0)
      }))
  }

  it.effect("keep-alive accepts a PONG that arrives 50 ms after the next ping is due", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("PING", "always", TestBroker.delay("1050 millis"))
      const connection = yield* connect(broker, { keepAliveInterval: Duration.seconds(1) })
      yield* TestClock.adjust("10 seconds")
      assert.strictEqual(connection.state, "Ready")
    }))

  it.effect("the broker's PING is answered with a PONG", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      yield* connect(broker)
      broker.connections[0].send({ type: type.PING, ping: {} })
      yield* broker.received("PONG")
    }))
})

describe("closing and losing a connection", () => {
  it.effect("a lost connection notifies the pool first and then each handler once, and keeps its first error", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const { consumer, producer, told } = recorder()
      const connection = yield* connect(broker, { onLost: () => void told.push("onLost") })
      connection.handlers.addProducer(1, producer)
      connection.handlers.addConsumer(1, consumer)
      const first = PulsarError.make("x", new PulsarError.ProtocolError({ message: "first" }))
      connection.die(first)
      connection.die(PulsarError.make("x", new PulsarError.ConnectionError({ message: "second" })))
      yield* settle
      assert.deepStrictEqual(told, ["onLost", "lost ProtocolError", "lost ProtocolError"])
      assert.strictEqual(connection.lost, first)
      assert.strictEqual(broker.connections.length, 0)
    }))

  it.effect("handlers may call die() or send requests while they are notified of a lost connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.on("UNSUBSCRIBE", "always", TestBroker.drop)
      const connection = yield* connect(broker)
      const told: Array<string> = []
      const { producer } = recorder()
      const again = PulsarError.make("x", new PulsarError.ConnectionError({ message: "again" }))
      connection.handlers.addProducer(1, {
        ...producer,
        onConnectionLost: (error) => {
          told.push(error.message)
          connection.die(again)
          connection.send({ type: type.PING, ping: {} })
        }
      })
      // Each request's caller sends another request as soon as the first one fails.
      const fibers = yield* Effect.forEach([1, 2, 3], () =>
        start(Effect.flip(
          connection.request("unsubscribe", topic, unsubscribe).pipe(
            Effect.tapError(() => Effect.sync(() => connection.die(again))),
            Effect.catch(() => connection.request("unsubscribe", topic, unsubscribe))
          )
        )))
      yield* broker.received("UNSUBSCRIBE", { count: 3 })
      broker.dropConnections()
      yield* settle
      for (const fiber of fibers) assert.strictEqual(yield* Fiber.join(fiber), connection.lost)
      assert.deepStrictEqual(told, [connection.lost!.message])
      assert.strictEqual(connection.pendingRequests, 0)
    }))

  it.effect("closing a connection flushes queued frames, notifies its handlers, and closes the socket", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const { producer, told } = recorder()
      const scope = yield* Scope.make()
      const connection = yield* Scope.provide(connect(broker), scope)
      connection.handlers.addProducer(1, producer)
      connection.send({ type: type.CLOSE_PRODUCER, closeProducer: { producerId: 1, requestId: 99 } })
      yield* Scope.close(scope, Exit.void)
      assert.deepStrictEqual(namesOf(broker), ["CONNECT", "CLOSE_PRODUCER"])
      assert.deepStrictEqual(told, ["lost AlreadyClosedError"])
      assert.strictEqual(broker.connections.length, 0)
      assert.strictEqual(
        tagOf(yield* failureWithin(connection.request("lookup", topic, lookup), 0)),
        "AlreadyClosedError"
      )
    }))

  it.effect("closing a connection waits at most a second for a peer that doesn't read", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const scope = yield* Scope.make()
      const connection = yield* Scope.provide(connect(broker), scope)
      broker.stopReading()
      connection.outbox.write(new Uint8Array(1024 * 1024))
      yield* settle
      connection.send({ type: type.PING, ping: {} })
      const fiber = yield* start(Scope.close(scope, Exit.void))
      yield* TestClock.adjust("999 millis")
      assert.strictEqual(connection.state, "Lost")
      assert.strictEqual(broker.connections.length, 1)
      yield* TestClock.adjust("1 millis")
      assert.isDefined(fiber.pollUnsafe())
      assert.strictEqual(broker.connections.length, 0)
    }))

  it.effect("frames that arrive while a connection closes are not dispatched", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const scope = yield* Scope.make()
      const connection = yield* Scope.provide(connect(broker), scope)
      const { consumer, told } = recorder()
      connection.handlers.addConsumer(1, consumer)
      broker.stopReading()
      connection.outbox.write(new Uint8Array(1024 * 1024))
      yield* settle
      connection.send({ type: type.PING, ping: {} })
      const fiber = yield* start(Scope.close(scope, Exit.void))
      broker.connections[0].send({ type: type.REACHED_END_OF_TOPIC, reachedEndOfTopic: { consumerId: 1 } })
      yield* TestClock.adjust("2 seconds")
      yield* Fiber.join(fiber)
      assert.deepStrictEqual(told, ["lost AlreadyClosedError"])
    }))

  it.effect("a partial frame from a lost connection doesn't corrupt the next connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const old = yield* connect(broker)
      const { consumer, told } = recorder()
      old.handlers.addConsumer(1, consumer)
      broker.connections[0].sendBytes(new Uint8Array([0, 0, 0, 50, 0, 0, 0, 40, 8, 9]))
      yield* settle
      broker.dropConnections()
      yield* settle
      assert.strictEqual(old.state, "Lost")
      yield* connect(broker)
      broker.connections[0].send({ type: type.PING, ping: {} })
      yield* broker.received("PONG")
      // Bytes that the old socket still delivers are ignored.
      old.onRead([new Uint8Array([0, 0, 0, 8, 0, 0, 0, 4, 8, 18, 146, 1])])
      assert.deepStrictEqual(told, ["lost ConnectionError"])
    }))

  it.effect("a handler that throws closes the connection with an error instead of stalling it", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const connection = yield* connect(broker)
      const { consumer } = recorder()
      connection.handlers.addConsumer(1, {
        ...consumer,
        onEndOfTopic: () => {
          throw new Error("a bug")
        }
      })
      broker.connections[0].send({ type: type.REACHED_END_OF_TOPIC, reachedEndOfTopic: { consumerId: 1 } })
      yield* settle
      assert.match(connection.lost?.message ?? "", /a handler failed: Error: a bug$/)
    }))
})

describe("damaged entries", () => {
  it.effect("a corrupt entry returns its permit, and other messages are delivered", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const consumer = yield* client.consumer("t", {
        type: "shared",
        receiverQueueSize: 10,
        ackGrouping: { maxDelay: 0 }
      })
      yield* settle
      broker.publishRaw("t", {}, "0")
      broker.publishRaw("t", {}, "1", { corrupt: true })
      broker.publishRaw("t", {}, "2")
      for (const expected of ["0", "2"]) {
        const message = yield* consumer.receive
        assert.strictEqual(message.value, expected)
        yield* consumer.ack(message)
      }
      yield* settle
      // All messages were received, so the broker's remaining permits must not exceed the receiver queue size.
      const granted = broker.commands.filter((it) => it.type === "FLOW").reduce(
        (sum, { command }) => sum + command.flow!.messagePermits,
        0
      )
      assert.isAtMost(granted - 4, 10)
      for (let i = 3; i < 60; i++) {
        broker.publishRaw("t", {}, `${i}`, { corrupt: i % 3 === 0 })
        if (i % 3 === 0) continue
        const message = yield* consumer.receive
        assert.strictEqual(message.value, `${i}`)
        yield* consumer.ack(message)
      }
      yield* settle
      assert.strictEqual(broker.backlog("t", "s"), 20, "only the damaged entries")
      assert.strictEqual(broker.connectionCount, 1)
      assert.deepStrictEqual(broker.violations, [])
    }))
})

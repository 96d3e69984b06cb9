/**
 * What only real sockets show: a socket is gone when its connection is closed, whatever the peer does, and a name is looked
 * up each time that it is dialled.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope } from "effect"
import dns from "node:dns"
import { vi } from "vitest"
import * as Connection from "../src/Client/connection/connection.ts"
import { readTargets } from "../src/internal/readTargets.ts"
import * as NodeTransport from "../src/NodeTransport.ts"
import * as Frame from "../src/Protocol/frame.ts"
import * as PulsarClient from "../src/PulsarClient.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { Transport } from "../src/Transport.ts"
import { eventually } from "./support/eventually.ts"
import { producer } from "./support/memoryClient.ts"
import { connectionOptions, type } from "./support/sessions.ts"
import { because } from "./support/skipping.ts"
import * as Raw from "./testing/RawClient.ts"

const sockets = () => process.getActiveResourcesInfo().filter((name) => name === "TCPSocketWrap").length

describe("NodeTransport", () => {
  it.live("a peer that stops reading can't keep a closed socket or the process alive", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const scope = yield* Scope.make()
      const before = sockets()
      const connection = yield* Connection.make(connectionOptions(broker)).pipe(
        Effect.provide(NodeTransport.layer),
        Scope.provide(scope)
      )
      broker.stopReading()
      for (let i = 0; i < 32; i++) connection.outbox.write(new Uint8Array(1024 * 1024))
      yield* Effect.yieldNow
      connection.send({ type: type.PING, ping: {} })
      yield* Scope.close(scope, Exit.void)
      // The broker's end may stay: it doesn't look.
      yield* eventually("the socket is gone", () => sockets() <= before + 1)
    }))

  it.live("a socket never reads into the frame buffer that an earlier pull offered", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const socket = yield* (yield* Transport).connect({ host: broker.host, port: broker.port, tls: undefined })
      const { pull } = yield* socket.reader
      const writer = yield* socket.writer
      const outdated = new Uint8Array(1000)
      readTargets.set(pull, { room: outdated, onRead: () => false })
      yield* writer.write(Frame.encodeCommand(Raw.connect()))
      yield* pull
      yield* Effect.yieldNow
      yield* writer.write(Frame.encodeCommand({ type: type.PING, ping: {} }))
      yield* pull
      assert.deepStrictEqual(outdated, new Uint8Array(1000))
    }).pipe(Effect.provide(NodeTransport.layer)))

  it.live("a waiting pull passes each read to its target, until the target ends it", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const socket = yield* (yield* Transport).connect({ host: broker.host, port: broker.port, tls: undefined })
      const { pull } = yield* socket.reader
      const writer = yield* socket.writer
      let reads = 0
      readTargets.set(pull, { room: undefined, onRead: () => ++reads < 3 })
      const pulling = yield* Effect.forkChild(pull, { startImmediately: true })
      const ping = { type: type.PING, ping: {} }
      for (const [i, command] of [Raw.connect(), ping, ping].entries()) {
        assert.isUndefined(pulling.pollUnsafe())
        yield* writer.write(Frame.encodeCommand(command))
        yield* eventually("the answer is read", () => reads > i)
      }
      assert.deepStrictEqual(yield* Fiber.join(pulling), [new Uint8Array(0)])
    }).pipe(Effect.provide(NodeTransport.layer)))

  it.live("an exception in a read fails the connection, and not the process", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const connection = yield* Connection.make(connectionOptions(broker)).pipe(Effect.provide(NodeTransport.layer))
      connection.handlers.dispatch = () => {
        throw new Error("broken")
      }
      connection.send({ type: type.PING, ping: {} })
      yield* eventually("the connection is lost", () => connection.state === "Lost")
      assert.include(connection.lost!.message, "a handler failed: Error: broken")
    }))

  it.live("bytes that were queued before a close reach the peer", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const scope = yield* Scope.make()
      const connection = yield* Connection.make(connectionOptions(broker)).pipe(
        Effect.provide(NodeTransport.layer),
        Scope.provide(scope)
      )
      for (let i = 0; i < 1000; i++) {
        connection.send({ type: type.CLOSE_PRODUCER, closeProducer: { producerId: i, requestId: i } })
      }
      yield* Scope.close(scope, Exit.void)
      yield* broker.received("CLOSE_PRODUCER", { count: 1000 })
      yield* eventually("the broker sees the end", () => broker.connections.length === 0)
    }))

  it.live("an abandoned connection attempt leaves no socket behind", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      broker.on("CONNECT", "always", TestBroker.drop)
      const error = yield* Effect.flip(
        Connection.make(connectionOptions(broker)).pipe(
          Effect.timeoutOrElse({ duration: 100, orElse: () => Effect.fail("given up") }),
          Effect.scoped,
          Effect.provide(NodeTransport.layer)
        )
      )
      assert.strictEqual(error, "given up")
      yield* eventually("the broker sees the end", () => broker.connections.length === 0)
    }))

  it.live("Transport.connect returns a socket without dialling yet", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const transport = yield* Transport
      // Nothing is dialled by asking.
      yield* transport.connect({ host: broker.host, port: broker.port, tls: undefined })
      yield* Effect.sleep(50)
      assert.strictEqual(broker.connectionCount, 0)
    }).pipe(Effect.provide(NodeTransport.layer)))

  // Elsewhere there is one loopback address only.
  it.live.skipIf(because(process.platform !== "linux", "this test needs Linux"))(
    "a host whose DNS record has changed is found at its new address by the next reconnect",
    () =>
      Effect.gen(function*() {
        const before = yield* TestBroker.make()
        const after = yield* TestBroker.make({ host: "127.0.0.2", port: before.port, cluster: before })
        let address = before.host
        const asked = vi.spyOn(dns, "lookup").mockImplementation(
          ((host: string, options: object, done: Function) => {
            assert.strictEqual(host, "pulsar.example")
            queueMicrotask(() => "all" in options ? done(null, [{ address, family: 4 }]) : done(null, address, 4))
          }) as never
        )
        yield* Effect.addFinalizer(() => Effect.sync(() => asked.mockRestore()))
        const client = yield* PulsarClient.make({ serviceUrl: `pulsar://pulsar.example:${before.port}` }).pipe(
          Effect.provide(NodeTransport.layer)
        )
        const sender = yield* producer(client)
        yield* sender.send("before")
        address = after.host
        yield* before.stop
        yield* sender.send("after")
        assert.isTrue(after.commands.some(({ type }) => type === "SEND"))
      })
  )
})

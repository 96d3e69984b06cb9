/**
 * Closing resources that are in use: a client with open producers and consumers, a producer with pending sends, and an
 * interrupted program.
 */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import { Consumer, Producer, PulsarClient } from "../../src/index.ts"
import type { PulsarError } from "../../src/PulsarError.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { logs } from "../support/logs.ts"
import { clientOf, consumer, producer, start, topic } from "../support/memoryClient.ts"

/** Creates a client whose scope the test closes. */
const closable = (broker: TestBroker.TestBroker) =>
  Effect.gen(function*() {
    const scope = yield* Scope.make()
    const client = yield* Scope.provide(clientOf([broker]), scope)
    return { client, close: Scope.close(scope, Exit.void) }
  })

const tagOf = <A>(exit: Exit.Exit<A, PulsarError>): string => {
  if (Exit.isSuccess(exit)) return "Success"
  const error = Cause.findErrorOption(exit.cause)
  return error._tag === "Some" ? error.value.reason._tag : "no typed error"
}

const fork = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })

describe("closing the client", () => {
  it.effect("closing the client fails later sends and a waiting receive with AlreadyClosedError", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ transport: "memory" })
      const { client, close } = yield* closable(broker)
      const sender = yield* producer(client)
      const receiver = yield* consumer(client)
      const receiving = yield* fork(Effect.exit(receiver.receive))
      yield* close
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual(tagOf(yield* Effect.exit(sender.send("too late"))), "AlreadyClosedError")
      assert.strictEqual(tagOf(yield* Fiber.join(receiving)), "AlreadyClosedError")
    }))

  it.effect.each([false, true])(
    "200 producers and consumers close within 10 seconds when the broker is silent; dedicated connections: %s",
    (dedicatedConnection) =>
      Effect.gen(function*() {
        const broker = yield* TestBroker.make({ transport: "memory" })
        const scope = yield* Scope.make()
        const log = logs()
        yield* Effect.gen(function*() {
          const use = Effect.provideService(PulsarClient.PulsarClient, yield* clientOf([broker]))
          for (let i = 0; i < 100; i++) {
            yield* use(Producer.make({ topic, dedicatedConnection }))
            yield* use(Consumer.make({ topic, subscription: `s${i}`, dedicatedConnection }))
          }
        }).pipe(Scope.provide(scope), log.within)
        for (const command of ["CLOSE_PRODUCER", "CLOSE_CONSUMER", "PING"] as const) {
          broker.on(command, "always", TestBroker.drop)
        }
        const closing = yield* fork(log.within(Scope.close(scope, Exit.void)))
        for (let second = 0; second < 10; second++) {
          yield* Effect.andThen(TestClock.adjust("1 second"), Effect.repeat(Effect.yieldNow, { times: 200 }))
        }
        assert.isDefined(closing.pollUnsafe(), "closed")
        assert.lengthOf(broker.commands.filter(({ type }) => type.startsWith("CLOSE_")), 200)
        assert.notMatch(log.lines.join("\n"), /closing waits for the receipts/)
      })
  )

  it.effect("closing the client twice concurrently is safe, and leaves no connection", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ transport: "memory" })
      const { client, close } = yield* closable(broker)
      yield* Effect.scoped(producer(client))
      yield* Effect.all([close, close], { concurrency: "unbounded" })
      yield* close
      assert.strictEqual(broker.connections.length, 0)
    }))
})

describe("closing a producer or consumer", () => {
  it.effect.each(["PRODUCER", "SUBSCRIBE"] as const)(
    "closing during a reconnect whose %s is unanswered ends at once, and leaves nothing on the broker",
    (step) =>
      Effect.gen(function*() {
        const { broker, client } = yield* start()
        const scope = yield* Scope.make()
        yield* Scope.provide(Effect.all([producer(client), consumer(client)]), scope)
        // The broker creates the session but sends no response, so the client must close it explicitly.
        broker.on(step, "always", TestBroker.mute)
        broker.dropConnections()
        yield* TestClock.adjust("1 second")
        yield* broker.received(step, { count: 2 })
        const closing = yield* fork(Scope.close(scope, Exit.void))
        yield* TestClock.adjust("1 second")
        assert.isDefined(closing.pollUnsafe(), "closed within a second")
        assert.deepStrictEqual(broker.connections[0].producers, [])
        assert.deepStrictEqual(broker.connections[0].consumers, [])
        assert.deepStrictEqual(broker.violations, [])
      })
  )

  it.effect("interrupting a program closes its producer and consumer, and keeps others on the shared connection", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const other = yield* producer(client)
      const program = yield* fork(Effect.scoped(Effect.gen(function*() {
        const sender = yield* producer(client)
        yield* sender.send("one")
        const receiver = yield* consumer(client)
        yield* receiver.receive
      })))
      yield* broker.received("FLOW")
      yield* Fiber.interrupt(program)
      const [closedProducer] = yield* broker.received("CLOSE_PRODUCER")
      const [closedConsumer] = yield* broker.received("CLOSE_CONSUMER")
      const ids = [closedProducer.command.closeProducer!.requestId, closedConsumer.command.closeConsumer!.requestId]
      assert.notDeepEqual(ids[0], ids[1])
      assert.deepStrictEqual(broker.connections[0].producers, [0])
      assert.deepStrictEqual(broker.connections[0].consumers, [])
      yield* other.send("still here")
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("closing a producer writes all earlier sends before CLOSE_PRODUCER, and rejects later sends", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* start()
      const scope = yield* Scope.make()
      const sender = yield* Scope.provide(producer(client), scope)
      const sends = yield* Effect.forEach(
        Array.from({ length: 100 }, (_, i) => i),
        (i) => fork(Effect.exit(sender.send(`${i}`)))
      )
      const closing = yield* fork(Scope.close(scope, Exit.void))
      const late = yield* Effect.forEach([1, 2, 3], (i) => fork(Effect.exit(sender.send(`late ${i}`))))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(closing)
      const types = broker.commands.map((command) => command.type)
      assert.isBelow(types.lastIndexOf("SEND"), types.indexOf("CLOSE_PRODUCER"))
      assert.deepStrictEqual(broker.violations, [])
      for (const exit of yield* Effect.forEach(sends, Fiber.join)) assert.strictEqual(tagOf(exit), "Success")
      for (const exit of yield* Effect.forEach(late, Fiber.join)) assert.strictEqual(tagOf(exit), "AlreadyClosedError")
      assert.strictEqual(broker.entries("t").length, 100)
    }))
})

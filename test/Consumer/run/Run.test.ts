/** `run`: how a handler's outcome settles its message, the order of handling, and shutdown. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Metric, Result, Scope } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../../src/Codec.ts"
import type { Message } from "../../../src/Message.ts"
import * as MessageId from "../../../src/MessageId.ts"
import { isPulsarError } from "../../../src/PulsarError.ts"
import { acksOf, assertAllAcked, redeliveriesOf, rest, settle, stage } from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"
import { topicName } from "../../support/memoryClient.ts"

const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))

/** A handler that takes a second, and logs the start and end of each message. */
const slow = () => {
  const log: Array<string> = []
  const atWork = new Set<string>()
  let most = 0
  const handler = (message: Message<string>) =>
    Effect.gen(function*() {
      atWork.add(message.value)
      most = Math.max(most, atWork.size)
      log.push(`+${message.value}`)
      yield* Effect.sleep("1 second")
      atWork.delete(message.value)
      log.push(`-${message.value}`)
    })
  return { atWork, handler, log, most: () => most }
}

describe("handler outcomes", () => {
  it.effect("onFailure chooses the action by the error, and a defect or a throwing onFailure nacks", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "10 seconds" })
      for (const value of ["useless", "busy", "bug", "undecided", "good"]) plain(value)
      const seen: Array<readonly [string, string]> = []
      yield* Effect.forkChild(consumer.run(
        (message) =>
          message.redeliveryCount > 0 || message.value === "good"
            ? Effect.void
            : message.value === "bug"
            ? Effect.die(new Error("a bug"))
            : Effect.fail(message.value),
        {
          onFailure: (error, message) => {
            seen.push([error, message.value])
            if (error === "undecided") throw new Error("no idea")
            return error === "useless" ? "ack" : "nack"
          }
        }
      ))
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(seen, [["useless", "useless"], ["busy", "busy"], ["undecided", "undecided"]])
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0, 4] }])
      yield* TestClock.adjust("9 seconds")
      assert.deepStrictEqual(redeliveriesOf(broker), [[1, 2, 3]])
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("run counts failures by kind, and logs errors as warnings and defects as errors", () =>
    Effect.gen(function*() {
      const { lines, within } = logs()
      const { consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", subscription: "counted" })
      for (const value of ["error", "defect", "interrupted", "error"]) plain(value)
      const ways: Record<string, Effect.Effect<void, string>> = {
        error: Effect.fail("no"),
        defect: Effect.die("bug"),
        interrupted: Effect.interrupt
      }
      yield* Effect.forkChild(within(consumer.run((message) => ways[message.value])))
      yield* settle
      const text = (entry: number) => `${topicName}: the handler failed on message 1:${entry}:-1`
      assert.deepStrictEqual(lines, [
        `Warn: ${text(0)}; it will be redelivered; "no"`,
        `Error: ${text(1)} Error: bug`,
        `Error: ${text(2)} InterruptError: All fibers interrupted without error`,
        `Warn: ${text(3)}; it will be redelivered; "no"`
      ])
      const counts = (yield* Metric.snapshot)
        .filter(({ attributes, id }) =>
          id === "pulsar_consumer_handler_failures" && attributes?.["subscription"] === "counted"
        )
        .map(({ attributes, state }) => [attributes?.["kind"], (state as { readonly count: number }).count])
      assert.deepStrictEqual(counts.sort(), [["defect", 1], ["error", 2], ["interrupted", 1]])
    }))

  it.effect("with onFailure, a failure logs one info line with the action taken", () =>
    Effect.gen(function*() {
      const { lines, within } = logs()
      const { consume, plain } = yield* stage()
      const deadLetter = { maxRedeliverCount: 1, retryTopic: true, initialSubscription: "d" } as const
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second", deadLetter })
      for (const value of ["ack", "deadLetter", "later", "nack", "settled"]) plain(value)
      yield* Effect.forkChild(within(consumer.run(
        (message) =>
          Effect.andThen(
            message.value === "settled" ? consumer.ack(message) : Effect.void,
            Effect.fail(new Error(message.value))
          ),
        {
          onFailure: ({ message }) =>
            message === "later"
              ? { reconsumeLater: "1 second" }
              : message === "settled"
              ? "nack"
              : message as "ack" | "nack" | "deadLetter"
        }
      )))
      yield* TestClock.adjust("1 minute")
      const told = lines.map((line) => line.replace(/^Info: .* message \S+; /, ""))
      assert.deepStrictEqual(told, [
        "it is acknowledged; Error: ack",
        "it goes to the dead letter topic; Error: …",
        "it goes to the retry topic; Error: later",
        "it will be redelivered; Error: nack",
        "it was acknowledged before; Error: …",
        "it goes to the dead letter topic; Error: nack",
        "it goes to the dead letter topic; Error: later"
      ])
    }))

  it.effect("a handler's own ack stands although it fails afterwards", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second", ackReceipt: true })
      plain("acked, then failed")
      yield* Effect.forkChild(consumer.run((message) => Effect.andThen(consumer.ack(message), Effect.fail("late"))))
      yield* TestClock.adjust("1 minute")
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
      assert.deepStrictEqual(redeliveriesOf(broker), [])
    }))
})

describe("handlers that do what their type forbids", () => {
  /** An error whose message and stack getters throw. */
  const unprintable = () =>
    Object.defineProperties(new Error("hidden"), {
      message: {
        get: () => {
          throw new Error("no message for you")
        }
      },
      stack: {
        get: () => {
          throw new Error("no stack for you")
        }
      }
    })

  const wild: Record<string, () => unknown> = {
    "undefined": () => undefined,
    "a promise": () => Promise.resolve(),
    "a rejected promise": () => Promise.reject(new Error("rejected")),
    "no effect further in": () => Effect.flatMap(Effect.void, () => undefined as never),
    "an error that can't be printed": () => Effect.fail(unprintable()),
    "a defect that can't be printed": () => Effect.die(unprintable()),
    "thrown": () => {
      throw unprintable()
    }
  }

  for (const concurrency of [1, 2]) {
    it.effect(`run with concurrency ${concurrency} nacks and counts non-Effect results and unprintable errors, and keeps all workers`, () =>
      Effect.gen(function*() {
        const { broker, consume, plain } = yield* stage()
        const subscription = `wild ${concurrency}`
        const consumer = yield* consume({ type: "shared", nackDelay: "1 second", subscription })
        for (const value of Object.keys(wild)) plain(value)
        const { handler, most } = slow()
        const running = yield* Effect.forkChild(consumer.run(
          (message) =>
            message.redeliveryCount === 0 && message.value in wild
              ? wild[message.value]() as Effect.Effect<void>
              : handler(message),
          { concurrency }
        ))
        yield* settle
        const failures = (yield* Metric.snapshot)
          .filter(({ attributes, id }) =>
            id === "pulsar_consumer_handler_failures" && attributes?.["subscription"] === subscription
          )
          .map(({ state }) => (state as { readonly count: number }).count)
        assert.strictEqual(failures.reduce((sum, count) => sum + count, 0), 7)
        for (let i = 0; i < 9; i++) yield* TestClock.adjust("1 second")
        assert.deepStrictEqual(redeliveriesOf(broker), [[0, 1, 2, 3, 4, 5, 6]])
        assert.strictEqual(most(), concurrency)
        assert.isUndefined(running.pollUnsafe())
        assertAllAcked(broker, subscription)
      }))
  }

  it.effect.each(["run", "runBatches", "runTransactions"] as const)(
    "%s refuses an async function before it calls it",
    (loop) =>
      Effect.gen(function*() {
        const { consume, plain } = yield* stage()
        const consumer = yield* consume()
        plain("a")
        const { message, reason } = yield* Effect.flip(
          consumer[loop as "run"]<never, never>((async () => assert.fail()) as never)
        )
        assert.strictEqual(reason._tag, "InvalidConfigError")
        assert.include(message, "Effect.tryPromise")
        assert.strictEqual((yield* consumer.receive).value, "a")
      }),
    5000
  )

  it.effect("run takes a drainTimeout that has passed for 0, and logs what Effect.try has caught", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of ["{", "hangs"]) plain(value)
      const log = logs()
      const running = yield* Effect.forkChild(log.within(consumer.run(
        ({ value }) => value === "hangs" ? Effect.never : Effect.try(() => JSON.parse(value)),
        { drainTimeout: -1 }
      )))
      yield* settle
      assert.isUndefined(running.pollUnsafe())
      yield* Fiber.interrupt(running)
      assert.match(log.lines.join("\n"), /the handler failed.*SyntaxError/)
    }))

  it.effect("run dies when the codec crashes a worker's fiber", () =>
    Effect.gen(function*() {
      const { consumeAs, plain } = yield* stage()
      const consumer = yield* consumeAs<string>({
        ...Codec.string,
        decode: () => Effect.flatMap(Effect.yieldNow, () => undefined as never)
      })
      plain("a")
      const running = yield* Effect.forkChild(consumer.run(() => Effect.void, { concurrency: 2 }))
      yield* settle
      const exit = running.pollUnsafe()
      assert.isTrue(exit !== undefined && Exit.hasDies(exit))
    }))
})

describe("order", () => {
  it.effect("ordering key handles each key's messages in order, and other messages concurrently", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "keyShared" })
      for (const value of ["a1", "a2", "b1", "a3", "-1", "-2", "b2"]) {
        plain(value, value.startsWith("-") ? {} : { partitionKey: value[0] })
      }
      const { handler, log, most } = slow()
      yield* Effect.forkChild(consumer.run(handler, { concurrency: 10, ordering: "key" }))
      yield* settle
      assert.deepStrictEqual(log, ["+a1", "+b1", "+-1", "+-2"])
      yield* TestClock.adjust("1 second")
      yield* TestClock.adjust("1 second")
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(log.filter((entry) => entry.includes("a")), ["+a1", "-a1", "+a2", "-a2", "+a3", "-a3"])
      assert.deepStrictEqual(log.filter((entry) => entry.includes("b")), ["+b1", "-b1", "+b2", "-b2"])
      assert.strictEqual(most(), 4)
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("ordering key prefers the ordering key to the key", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "keyShared" })
      for (const i of [0, 1]) plain(`x${i}`, { partitionKey: String(i), orderingKey: new Uint8Array([255]) })
      const { handler, most } = slow()
      yield* Effect.forkChild(consumer.run(handler, { concurrency: 10, ordering: "key" }))
      yield* TestClock.adjust("2 seconds")
      assert.strictEqual(most(), 1)
    }))

  it.effect("ordering partition handles partitions concurrently, each in order", () =>
    Effect.gen(function*() {
      const { broker, consume } = yield* stage()
      broker.createPartitionedTopic(topicName, 3)
      for (let i = 0; i < 9; i++) {
        broker.publishRaw(`${topicName}-partition-${i % 3}`, {}, `${i % 3}${Math.floor(i / 3)}`)
      }
      const consumer = yield* consume({ type: "failover" })
      const { handler, log, most } = slow()
      yield* Effect.forkChild(consumer.run(handler, { concurrency: 10, ordering: "partition" }))
      for (let i = 0; i < 5; i++) yield* TestClock.adjust("1 second")
      assert.strictEqual(most(), 3)
      for (const partition of ["0", "1", "2"]) {
        assert.deepStrictEqual(
          log.filter((entry) => entry[1] === partition),
          ["0", "1", "2"].flatMap((n) => [`+${partition}${n}`, `-${partition}${n}`])
        )
      }
    }))

  it.effect("the ack timeout of a message that waits for its key starts with its handler", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "keyShared", ackTimeout: "1500 millis" })
      for (const value of numbers(6)) plain(value, { partitionKey: "k" })
      const { handler, log } = slow()
      yield* Effect.forkChild(consumer.run(handler, { concurrency: 4, ordering: "key" }))
      for (let i = 0; i < 10; i++) yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker), [])
      assert.strictEqual(log.length, 12)
      assertAllAcked(broker)
    }))

  for (const ordering of ["key", "none"] as const) {
    it.effect(`with ordering ${ordering}, running and waiting messages succeed once across reconnects`, () =>
      Effect.gen(function*() {
        const { batch, broker, consume, plain } = yield* stage()
        const consumer = yield* consume({ type: "keyShared" })
        for (const value of numbers(4)) plain(value, { partitionKey: "k" })
        batch(["4", "5"])
        const { handler, log } = slow()
        yield* Effect.forkChild(consumer.run(handler, { concurrency: 4, ordering }))
        yield* settle
        for (let i = 0; i < 3; i++) {
          broker.dropConnections()
          yield* TestClock.adjust("300 millis")
        }
        for (let i = 0; i < 10; i++) yield* TestClock.adjust("1 second")
        // The first lost connection interrupts the keyed message that is running.
        const begun = [...ordering === "key" ? ["0"] : [], ...numbers(6)]
        assert.deepStrictEqual([...log].sort(), [...begun.map((n) => `+${n}`), ...numbers(6).map((n) => `-${n}`)])
        assertAllAcked(broker)
      }))
  }

  it.effect("a redelivered copy waits for the running handler, and is handled when that fails", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      plain("a")
      const { atWork, handler, log } = slow()
      yield* Effect.forkChild(consumer.run((message) => {
        assert.isFalse(atWork.has(message.value))
        return Effect.andThen(
          handler(message),
          Effect.suspend(() => log.length < 4 ? Effect.fail("busy") : Effect.void)
        )
      }, { concurrency: 4 }))
      yield* settle
      broker.dropConnections()
      for (let i = 0; i < 3; i++) yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(log, ["+a", "-a", "+a", "-a"])
      assertAllAcked(broker)
    }))

  it.effect("a handler that nacks its message by the id has settled it, although it then succeeds", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: 100 })
      plain("a")
      const counts: Array<number> = []
      yield* Effect.forkChild(
        consumer.run(({ messageId, redeliveryCount }) =>
          counts.push(redeliveryCount) === 1
            ? consumer.nack(Result.getOrThrow(MessageId.fromString(`${messageId}`)))
            : Effect.void
        )
      )
      for (let i = 0; i < 8; i++) yield* Effect.andThen(settle, TestClock.adjust(250))
      assert.deepStrictEqual(counts, [0, 1])
      assertAllAcked(broker)
    }))

  it.effect("a hung handler blocks no other message, and ackTimeout redelivers its own", () =>
    Effect.gen(function*() {
      for (const ackTimeout of [undefined, "5 seconds"] as const) {
        const { broker, consume, plain } = yield* stage()
        const consumer = yield* consume({ type: "shared", receiverQueueSize: 1, ackTimeout })
        plain("endless")
        const log: Array<string> = []
        const running = yield* Effect.forkChild(consumer.run((message) => {
          log.push(message.value)
          return log.length === 1 ? Effect.never : Effect.void
        }, { concurrency: 2 }))
        yield* settle
        broker.dropConnections()
        yield* TestClock.adjust("1 second")
        plain("other")
        for (let i = 0; i < 30; i++) yield* TestClock.adjust("1 second")
        assert.deepStrictEqual(log, ["endless", "other", ...ackTimeout === undefined ? [] : ["endless"]])
        yield* Effect.forkChild(Fiber.interrupt(running), { startImmediately: true })
        yield* TestClock.adjust("10 seconds")
      }
    }))

  it.effect("an invalid ordering or drainTimeout fails with InvalidConfigError", () =>
    Effect.gen(function*() {
      const { consume } = yield* stage()
      const consumer = yield* consume()
      for (const options of [{ ordering: "keys" as "key" }, { drainTimeout: "soon" as never }]) {
        const error = yield* Effect.flip(consumer.run(() => Effect.void, options))
        assert.strictEqual(error.reason._tag, "InvalidConfigError")
      }
    }))
})

describe("shutdown", () => {
  it.effect("interrupting run finishes and acknowledges the running handlers, and puts the rest back", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume()
      for (const value of numbers(6)) plain(value, { partitionKey: value === "5" ? "other" : "k" })
      const { handler, log } = slow()
      const fiber = yield* Effect.forkChild(consumer.run(handler, { concurrency: 2, ordering: "key" }))
      yield* settle
      assert.deepStrictEqual(log, ["+0", "+5"])
      const interrupting = yield* Effect.forkChild(Fiber.interrupt(fiber), { startImmediately: true })
      yield* settle
      assert.isUndefined(interrupting.pollUnsafe())
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(interrupting)
      assert.deepStrictEqual(log, ["+0", "+5", "-0", "-5"])
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(acksOf(broker).flatMap((ack) => ack.ids ?? []), [0, 5])
      assert.deepStrictEqual(yield* rest(consumer), ["1", "2", "3", "4"])
    }))

  it.effect("interrupting run with idle workers waits only for the running handler", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared" })
      plain("0")
      const { handler, log } = slow()
      const fiber = yield* Effect.forkChild(consumer.run(handler, { concurrency: 5 }))
      yield* settle
      const interrupting = yield* Effect.forkChild(Fiber.interrupt(fiber), { startImmediately: true })
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(interrupting)
      assert.deepStrictEqual(log, ["+0", "-0"])
      yield* TestClock.adjust("1 second")
      assertAllAcked(broker)
    }))

  it.effect("closing lets running handlers finish and acknowledge, and then run fails with AlreadyClosedError", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(consume({ type: "shared" }), scope)
      for (const value of numbers(3)) plain(value)
      const { handler, log } = slow()
      const fiber = yield* Effect.forkChild(Effect.flip(consumer.run(handler)))
      yield* settle
      const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void), { startImmediately: true })
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(closing)
      const error = yield* Fiber.join(fiber)
      assert.isTrue(isPulsarError(error) && error.reason._tag === "AlreadyClosedError")
      assert.deepStrictEqual(log, ["+0", "-0"])
      assert.deepStrictEqual(acksOf(broker), [{ ids: [0] }])
      const names = broker.commands.map(({ type }) => type)
      assert.isBelow(names.lastIndexOf("ACK"), names.indexOf("CLOSE_CONSUMER"))
      assert.strictEqual(broker.backlog(topicName, "s"), 2)
    }))

  it.effect("after drainTimeout a handler is interrupted, and its message is redelivered", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ type: "shared", nackDelay: "1 second" })
      plain("endless")
      let interrupted = false
      const fiber = yield* Effect.forkChild(consumer.run(
        () =>
          Effect.onInterrupt(Effect.never, () =>
            Effect.sync(() => {
              interrupted = true
            })),
        { drainTimeout: "5 seconds" }
      ))
      yield* settle
      const interrupting = yield* Effect.forkChild(Fiber.interrupt(fiber), { startImmediately: true })
      yield* TestClock.adjust("4999 millis")
      assert.isFalse(interrupted)
      yield* TestClock.adjust("1 millis")
      yield* Fiber.join(interrupting)
      assert.isTrue(interrupted)
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(redeliveriesOf(broker), [[0]])
      assert.deepStrictEqual(yield* rest(consumer), ["endless"])
    }))

  it.effect("a handler can close its own consumer without a deadlock", () =>
    Effect.gen(function*() {
      const { consume, plain } = yield* stage()
      const scope = yield* Scope.make()
      const consumer = yield* Scope.provide(consume({ type: "shared" }), scope)
      for (const value of numbers(2)) plain(value)
      const fiber = yield* Effect.forkChild(Effect.exit(consumer.run(
        (message) => message.value === "0" ? Scope.close(scope, Exit.void) : consumer.nack(message),
        { concurrency: 2, drainTimeout: "2 seconds" }
      )))
      yield* TestClock.adjust("2 seconds")
      assert.isUndefined(fiber.pollUnsafe())
      yield* TestClock.adjust("1 second")
      assert.isTrue(Exit.isFailure(yield* Fiber.join(fiber)))
    }))

  it.effect("at the end of a topic, messages that wait for their key are still handled in order", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* stage()
      const consumer = yield* consume({ ackGrouping: { maxDelay: 0 } })
      for (const value of numbers(3)) plain(value, { partitionKey: "k" })
      const { handler, log } = slow()
      const fiber = yield* Effect.forkChild(consumer.run(handler, { concurrency: 3, ordering: "key" }))
      yield* settle
      broker.terminate(topicName)
      for (let i = 0; i < 4; i++) yield* TestClock.adjust("1 second")
      yield* Fiber.join(fiber)
      assert.deepStrictEqual(log, ["+0", "-0", "+1", "-1", "+2", "-2"])
      assertAllAcked(broker)
    }))
})

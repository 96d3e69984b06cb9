import { assert, describe } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { Consumer, Producer, Transaction } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { receive, rest } from "../support/consuming.ts"
import { aborted, committed, contentOf, numbered, pipeline, valuesOf } from "../Transaction/support.ts"
import { fork, pass, test } from "./support.ts"

describe("withTransaction", () => {
  test("an abort doesn't nack, so the message can be retried", function*({ broker }) {
    const { consumer, feed, input, move, output } = yield* pipeline()
    yield* feed("a")
    const message = yield* consumer.receive
    yield* Effect.andThen(aborted(move(message)), pass(2))
    assert.deepStrictEqual([yield* rest(consumer), broker.backlog(input.name, "s")], [[], 1])
    yield* committed(move(message))
    assert.deepStrictEqual([yield* contentOf(output), broker.backlog(input.name, "s")], [["a"], 0])
  })

  test("a refused send whose error is handled doesn't prevent the commit", function*() {
    const { output, producer } = yield* pipeline()
    yield* committed(Effect.andThen(Effect.flip(producer.send(null as never)), producer.send("a")))
    assert.deepStrictEqual(yield* contentOf(output), ["a"])
  })

  test("an abort undoes reconsumeLater, but not a send in Transaction.outside", function*({ broker }) {
    const { consumer, feed, input, output, producer } = yield* pipeline({
      deadLetter: { maxRedeliverCount: 5, retryTopic: true }
    })
    yield* feed("a")
    const [message] = yield* receive(consumer, 1)
    yield* aborted(Effect.andThen(consumer.reconsumeLater(message, 1), Transaction.outside(producer.send("outside"))))
    yield* pass(2)
    assert.deepStrictEqual([yield* rest(consumer), broker.backlog(input.name, "s")], [[], 1])
    assert.deepStrictEqual(yield* contentOf(output), ["outside"])
  })
})

describe("runTransactions", () => {
  for (const shape of ["entries of their own", "a batch"] as const) {
    test(`a handler's nack in ${shape} ${shape === "a batch" ? "aborts" : "commits"} the others`, function*(on) {
      const { consumer, feed, input, output, producer, source } = yield* pipeline({ nackDelay: "1 hour" })
      yield* shape === "a batch" ? source.sendAll(numbered(3)) : feed(...numbered(3))
      yield* fork(
        consumer.runTransactions((all) => Effect.andThen(producer.sendAll(valuesOf(all)), consumer.nack(all[1])))
      )
      yield* pass(2)
      assert.deepStrictEqual(yield* contentOf(output), shape === "a batch" ? [] : numbered(3))
      assert.strictEqual(on.broker.backlog(input.name, "s"), 1)
    })
  }

  test("transactions that the broker ends are retried in order, and nacked after five more tries", function*(on) {
    const { consumer, feed, input, output, producer } = yield* pipeline({ nackDelay: "1 hour" })
    yield* feed("a", "b")
    const calls: Array<string> = []
    yield* fork(consumer.runTransactions((all) => {
      calls.push(valuesOf(all).join(""))
      if (calls.at(-1) === "a") on.broker.abortTransactions()
      return producer.sendAll(valuesOf(all))
    }, { maxMessages: 1 }))
    yield* pass(30)
    assert.strictEqual(calls.join(""), "aaaaaab")
    assert.deepStrictEqual([yield* contentOf(output), on.broker.backlog(input.name, "s")], [["b"], 1])
  })

  for (const [when, action] of [["before", TestBroker.drop], ["after", TestBroker.mute]] as const) {
    test(`each output is made once when a worker is cut off ${when} its commit takes effect`, function*({ broker }) {
      const { consumerOptions, input, output } = yield* Effect.scoped(Effect.tap(pipeline(), ({ feed }) => feed("a")))
      let calls = 0
      const worker = Effect.scoped(Effect.gen(function*() {
        const [consumer, producer] = [yield* Consumer.make(consumerOptions), yield* Producer.make({ topic: output })]
        yield* consumer.runTransactions((all) => (calls++, producer.sendAll(valuesOf(all))), { timeout: "5 seconds" })
      }))
      // As after a crash, the worker learns no outcome and can't abort.
      const relent = broker.on("END_TXN", "always", action)
      const crashing = yield* fork(worker)
      yield* Effect.andThen(pass(1), broker.received("END_TXN"))
      const stopping = yield* fork(Fiber.interrupt(crashing))
      yield* Effect.andThen(pass(40), Fiber.join(stopping))
      relent()
      yield* Effect.andThen(fork(worker), pass(3))
      assert.strictEqual(calls, when === "before" ? 2 : 1)
      assert.deepStrictEqual([yield* contentOf(output), broker.backlog(input.name, "s")], [["a"], 0])
    })
  }

  test("each output is made once when the input's connection is lost before the commit", function*({ broker }) {
    const { consumer, feed, input, output, producer } = yield* pipeline()
    yield* feed("a", "b")
    broker.on("ACK", 1, TestBroker.closeSocket)
    yield* fork(consumer.runTransactions((all) => producer.sendAll(valuesOf(all))))
    yield* pass(10)
    assert.deepStrictEqual([yield* contentOf(output), broker.backlog(input.name, "s")], [["a", "b"], 0])
  })
})

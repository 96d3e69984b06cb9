/** The order and the attempts of groups that fail or time out in `runBatches` and `runTransactions`. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Scope } from "effect"
import * as Codec from "../../../src/Codec.ts"
import type { Message } from "../../../src/Message.ts"
import { assertAllAcked, receive, valuesOf } from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"
import { topicName } from "../../support/memoryClient.ts"
import { after, keyed } from "./support.ts"

const same = assert.deepStrictEqual
const namesOf = (messages: ReadonlyArray<Message<string>>) => messages.map(({ value }) => value).join(" ")
const letters = `${topicName}-s-DLQ`
const limited = { nackDelay: 500, deadLetter: { maxRedeliverCount: 2, initialSubscription: false } } as const

describe("runTransactions", () => {
  it.effect("makes a dead letter although the messages behind the bad one have lower counts", () =>
    Effect.gen(function*() {
      const { broker, consume, sendBatch } = yield* keyed({ batchIndexAcks: true })
      const consumer = yield* consume({ ...limited, batchIndexAck: true })
      sendBatch("a1", "a2", "a3")
      yield* Effect.forkScoped(
        consumer.runTransactions((messages) => messages[0].value === "a1" ? Effect.fail("bad") : Effect.void)
      )
      yield* after(5000, 25)
      same([broker.entries(letters).length, broker.backlog(topicName, "s")], [1, 0])
    }))

  it.effect("keeps an entry that has failed in an earlier loop apart from new ones", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const consumer = yield* consume()
      send("a1")
      const first = yield* Effect.forkScoped(consumer.runTransactions(() => Effect.fail("bad")))
      yield* Effect.andThen(after(400, 2), Fiber.interrupt(first))
      send("b1")
      const calls: Array<string> = []
      yield* Effect.forkScoped(consumer.runTransactions((messages) => Effect.sync(() => calls.push(namesOf(messages)))))
      yield* after(2000, 10)
      same(calls.sort(), ["a1", "b1"])
    }))
})

describe("a handler that transfers the payload of a1", () => {
  const stage = Effect.gen(function*() {
    const staged = yield* keyed()
    const parts = ["a".repeat(5000), "b".repeat(5000)]
    for (const at of [0, 1]) staged.chunk("u", at, parts, { partitionKey: "a" })
    return staged
  })
  const failFor = (badKey: string) => (messages: ReadonlyArray<Message<Uint8Array>>) => {
    for (const { chunk, value } of messages) if (chunk !== undefined) (value.buffer as ArrayBuffer).transfer()
    return messages.some(({ key }) => key === badKey) ? Effect.fail("bad") : Effect.void
  }

  it.effect("still makes its dead letter in runTransactions", () =>
    Effect.gen(function*() {
      const { broker, consumeAs } = yield* stage
      yield* Effect.forkScoped((yield* consumeAs(Codec.bytes, limited)).runTransactions(failFor("a")))
      yield* after(5000, 25)
      same([broker.entries(letters).length, broker.backlog(topicName, "s")], [1, 0])
    }))

  it.effect("gets it alone in runBatches, if another key fails each of its groups", () =>
    Effect.gen(function*() {
      const { broker, consumeAs, send } = yield* stage
      send("b1")
      yield* Effect.forkScoped((yield* consumeAs(Codec.bytes, { nackDelay: 500 })).runBatches(failFor("b")))
      yield* after(3000, 15)
      same(broker.backlog(topicName, "s"), 1)
    }))
})

describe("runBatches after an ack timeout", () => {
  /** Each call takes the next of `millis`, and fails where that is 0. */
  const play = Effect.fnUntraced(function*(millis: Array<number>, first: Array<string>, later: Array<string>) {
    const { broker, consume, send } = yield* keyed()
    const consumer = yield* consume({ ackTimeout: 1000, nackDelay: 100 })
    const log: Array<string> = []
    const handler = (messages: ReadonlyArray<Message<string>>) => {
      log.push(`+${namesOf(messages)}`)
      const time = millis.shift() ?? 1
      const work = time === 0 ? Effect.fail("bad") : Effect.sleep(time)
      return Effect.ensuring(work, Effect.sync(() => log.push(`-${namesOf(messages)}`)))
    }
    send(...first)
    yield* Effect.forkScoped(consumer.runBatches(handler, { concurrency: 2 }))
    yield* after(400, 2)
    send(...later)
    yield* after(6000, 30)
    assertAllAcked(broker)
    return log
  })

  it.effect("adds no later message of the key to the retry that runs beside the late call", () =>
    Effect.map(play([3000, 500], ["a1", "a2"], ["a3"]), (log) => {
      same(log, ["+a1 a2", "+a1 a2", "-a1 a2", "-a1 a2", "+a3", "-a3"])
    }))

  it.effect("starts the other half only when the retry of the late half has ended", () =>
    Effect.map(play([0, 2000, 2000], ["a1", "a2"], []), (log) => {
      same(log.slice(2), ["+a1", "+a1", "-a1", "-a1", "+a2", "-a2"])
    }))
})

describe.each([true, false])("runBatches on Failover with durable: %s", (durable) => {
  const takenOver = Effect.fnUntraced(function*(millis: number) {
    const { consume, send } = yield* keyed()
    const options = { type: "failover", durable, nackDelay: 500 } as const
    const consumer = yield* consume({ ...options, priorityLevel: 1 })
    const calls: Array<string> = []
    yield* after(2000)
    send("a1", "a2", "a3", "a4")
    yield* Effect.forkScoped(consumer.runBatches((messages) => {
      calls.push(namesOf(messages))
      return calls.length === 1 ? Effect.delay(Effect.fail("down"), 5000) : Effect.void
    }))
    yield* after(500, 2)
    const scope = yield* Scope.fork(yield* Effect.scope)
    const peer = yield* Scope.provide(consume({ ...options, priorityLevel: 0 }), scope)
    yield* after(millis, 20)
    return { calls, peer, send, leave: Scope.close(scope, Exit.void) }
  })

  it.effect("leaves a group that fails after a takeover to the peer, and warns of nothing else", () =>
    Effect.gen(function*() {
      const log = logs()
      const { calls, peer } = yield* log.within(takenOver(10_000))
      same([calls, valuesOf(yield* receive(peer, 4))], [["a1 a2 a3 a4"], ["a1", "a2", "a3", "a4"]])
      same(log.lines.filter((line) => !line.includes("handler failed") && !line.startsWith("Info")), [])
    }))

  for (const [when, millis] of [["after", 10_000], ["before", 2000]] as const) {
    it.effect(`gets that group again, ahead of later messages, if the peer leaves ${when} the failure`, () =>
      Effect.gen(function*() {
        const { calls, leave, send } = yield* takenOver(millis)
        send("a5")
        yield* Effect.all([leave, after(10_000, 20)], { concurrency: 2 })
        same(calls.slice(1).join(" "), "a1 a2 a3 a4 a5")
      }))
  }
})

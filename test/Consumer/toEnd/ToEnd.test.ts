/** When `runToEnd` and `runBatchesToEnd` end, and what they ask their broker. `conformance/jobs.ts` has what depends on the broker. */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Clock, Effect, Exit, Fiber, Schema, Scope } from "effect"
import * as Codec from "../../../src/Codec.ts"
import type { RunReport } from "../../../src/Consumer.ts"
import type { Message } from "../../../src/Message.ts"
import type { PulsarError } from "../../../src/PulsarError.ts"
import * as Topic from "../../../src/Topic.ts"
import { diceOf } from "../../order/draw/dice.ts"
import { commandsOf } from "../../support/consuming.ts"
import { after, keyed } from "../order/support.ts"
import { deadLetter, lettersOn, types } from "../outages/support.ts"
import { tenants, times } from "../tenants/support.ts"

const same = assert.deepStrictEqual

/** Moves the clock until a job has ended, for at most 600 steps. */
const finish = Effect.fnUntraced(function*<E>(job: Effect.Effect<RunReport, E>, stepMillis = 250) {
  const began = yield* Clock.currentTimeMillis
  const fiber = yield* Effect.forkScoped(Effect.zip(job, Clock.currentTimeMillis))
  for (let step = 0; step < 600 && fiber.pollUnsafe() === undefined; step++) yield* after(stepMillis)
  const [report, ended] = yield* fiber.pollUnsafe() ?? Effect.die("the job hangs")
  return { ...report, seconds: (ended - began) / 1000, why: report.left.map(({ why }) => why) }
})

const failsOn = (bad: string) => ({ value }: Message<string>) => value === bad ? Effect.fail("no") : Effect.void
const batchOf = (key: string, size: number, from = 0) => times(size, (i) => `${key}${from + i}`)

describe("idle", () => {
  it.effect.each(types)("awaits a handler that takes longer on %s", (type) =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed({ failoverDelay: 0 })
      send("a1", "a2")
      const { endedBy, handled } = yield* finish((yield* consume({ type })).runToEnd(() => Effect.sleep(20_000)), 1000)
      same([endedBy, handled], ["done", 2])
    }))

  it.effect("ends although slow failures keep all workers busy", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      send("a1", "b1", "c1")
      const consumer = yield* consume({ type: "shared", nackDelay: 100 })
      const { endedBy, seconds, why } = yield* finish(consumer.runToEnd(() => Effect.delay(Effect.fail("no"), 2000)))
      same([endedBy, why], ["idle", ["failing"]])
      assert.isAtMost(seconds, 14)
    }))

  it.effect("ends although later messages go on arriving", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      send("a1")
      yield* Effect.forkScoped(Effect.forever(Effect.delay(Effect.sync(() => send("b1")), 200)))
      const { endedBy, seconds, why } = yield* finish((yield* consume()).runToEnd(failsOn("a1")))
      same([endedBy, why], ["idle", ["failing"]])
      assert.isAtMost(seconds, 6)
    }))

  it.effect("doesn't end while a topic waits behind another's slow later messages", () =>
    Effect.gen(function*() {
      const { consume, sendBatch } = yield* tenants(["a", "b"])
      times(2, (batch) => sendBatch(times(4, (i) => `b/k/${batch}${i}`)))
      const job = (yield* consume()).runToEnd(({ value }) => Effect.sleep(value[0] === "a" ? 6000 : 1000))
      yield* Effect.forkScoped(Effect.delay(Effect.sync(() => sendBatch(times(4, (i) => `a/k/${i}`))), 500))
      const { endedBy, handled } = yield* finish(job, 1000)
      same([endedBy, handled], ["done", 12])
    }))
})

describe("with maxRedeliverCount, a job waits for the attempts", () => {
  it.effect.each(types)("of a bad message on %s", (type) =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed({ failoverDelay: 0 })
      send("a1", "a2", "b1")
      const { endedBy, seconds } = yield* finish((yield* consume({ type, deadLetter })).runToEnd(failsOn("a1")), 2000)
      same([endedBy, lettersOn(broker)], ["done", 1])
      assert.closeTo(seconds, 185, 10)
    }))

  it.effect.each(types)("of a bad message in a group on %s", (type) =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed({ failoverDelay: 0 })
      send("a1", "a2", "b1")
      const consumer = yield* consume({ type, deadLetter, nackDelay: 10_000 })
      const { endedBy, handled } = yield* finish(consumer.runBatchesToEnd(Effect.forEach(failsOn("a1"))), 1000)
      same([endedBy, handled, lettersOn(broker)], ["done", 2, 1])
    }))

  it.effect.each(types)("of an undecodable message on %s", (type) =>
    Effect.gen(function*() {
      const { broker, consumeAs, plain } = yield* keyed({ failoverDelay: 0 })
      for (const text of ["no JSON", "1"]) plain(text, { partitionKey: "k" })
      const consumer = yield* consumeAs(Codec.json(Schema.Number), { type, deadLetter, nackDelay: 10_000 })
      const { endedBy, handled } = yield* finish(consumer.runToEnd(() => Effect.void), 1000)
      same([endedBy, handled, lettersOn(broker)], ["done", 1, 1])
    }))

  it.effect("behind the promises that its timeout leaves running", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      send("a1")
      const consumer = yield* consume({ deadLetter, nackDelay: 100 })
      const hang = () => Effect.promise(() => new Promise(() => {}))
      const errors: Array<unknown> = []
      const onFailure = (error: Cause.TimeoutError) => errors.push(Cause.isTimeoutError(error)) ? "nack" : "ack"
      const { endedBy } = yield* finish(consumer.runToEnd(hang, { timeout: 1000, onFailure }), 1000)
      same([endedBy, errors, lettersOn(broker)], ["done", [true, true, true, true], 1])
    }))

  it.effect("in a batch that it has begun at its limit of messages", () =>
    Effect.gen(function*() {
      const { broker, consume, send, sendBatch } = yield* keyed()
      sendBatch("a1", "a2", "b1", "b2")
      send("c1")
      const consumer = yield* consume({ deadLetter, nackDelay: 10_000 })
      const report = yield* finish(consumer.runToEnd(failsOn("a1"), { stopAfter: { messages: 2 } }), 1000)
      same([report.endedBy, report.handled, report.mayRepeat, lettersOn(broker)], ["messages", 3, 0, 1])
    }))

  it.effect.each(["shared", "exclusive"] as const)(
    "at its limit of messages without an ordering on %s",
    (type) =>
      Effect.gen(function*() {
        const { broker, consume, sendBatch } = yield* keyed({ batchIndexAcks: false })
        times(3, (i) => sendBatch(...batchOf("a", 20, 20 * i)))
        const consumer = yield* consume({ type, deadLetter, nackDelay: 10_000 })
        const calls: Array<string> = []
        const handler = (message: Message<string>) =>
          Effect.suspend(() => failsOn("a15")(message)).pipe(Effect.map(() => calls.push(message.value)))
        const report = yield* finish(
          consumer.runToEnd(handler, { ordering: "none", stopAfter: { messages: 10 } }),
          1000
        )
        same([report.endedBy, report.mayRepeat, report.left[0].backlog, lettersOn(broker)], ["messages", 0, 2, 1])
        same(calls, batchOf("a", 20).toSpliced(15, 1))
      })
  )

  it.effect("but not for a pause that uses none", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      send("a1")
      const job = (yield* consume({ deadLetter })).runToEnd(failsOn("a1"), { onFailure: () => ({ retryAfter: 1000 }) })
      assert.isAtMost((yield* finish(job)).seconds, 6)
    }))
})

describe("at its limit of messages, a job", () => {
  it.effect.each([1, 16])(
    "of %d workers begins no further message of its own entry",
    (concurrency) =>
      Effect.gen(function*() {
        const { consume, send } = yield* keyed()
        send(...[..."abcdefghijklmnop"].flatMap((key) => batchOf(key, 2)))
        const consumer = yield* consume()
        const options = { concurrency, stopAfter: { messages: 10 } }
        const reports = [
          yield* finish(consumer.runToEnd(() => Effect.sleep(10), options)),
          yield* finish(consumer.runBatchesToEnd(() => Effect.sleep(10), options)),
          yield* finish(consumer.runToEnd(() => Effect.void))
        ]
        same(reports.map(({ endedBy, handled }) => [endedBy, handled]), [
          ["messages", 10],
          ["messages", 10],
          ["done", 12]
        ])
      })
  )

  it.effect("finishes its batch with batchIndexAck on a broker that may ignore that", () =>
    Effect.gen(function*() {
      const { consume, sendBatch } = yield* keyed({ batchIndexAcks: false, serverVersion: "Pulsar Server4.0.8" })
      times(2, (i) => sendBatch(...batchOf("a", 50, 50 * i)))
      const job = (yield* consume({ batchIndexAck: true })).runToEnd(() => Effect.void, { stopAfter: { messages: 10 } })
      const { handled, left } = yield* finish(job)
      same([handled, left[0].backlog], [50, 1])
    }))

  it.effect("stops inside a batch with batchIndexAck", () =>
    Effect.gen(function*() {
      const { consume, sendBatch } = yield* keyed({ batchIndexAcks: true })
      sendBatch(...batchOf("a", 50))
      const job = (yield* consume({ batchIndexAck: true })).runToEnd(() => Effect.void, { stopAfter: { messages: 10 } })
      const { handled, mayRepeat } = yield* finish(job)
      same([handled, mayRepeat], [10, 0])
    }))
})

describe("at its time, a job", () => {
  const timed = Effect.fnUntraced(function*(handlerMillis: number, drainTimeout = 10_000) {
    const { consume, sendBatch } = yield* keyed()
    times(3, (i) => sendBatch(...batchOf("a", 20, 20 * i)))
    const options = { drainTimeout, stopAfter: { time: 1050 } }
    return yield* finish((yield* consume()).runToEnd(() => Effect.sleep(handlerMillis), options), 100)
  })

  it.effect("finishes its batch", () =>
    Effect.gen(function*() {
      const { endedBy, handled, left, mayRepeat } = yield* timed(100)
      same(
        [endedBy, handled, mayRepeat, left.map(({ backlog, why }) => [backlog, why])],
        ["time", 20, 0, [[2, "unread"]]]
      )
    }))

  it.effect("begins no handler in the second half of the drain, and counts what may repeat", () =>
    Effect.gen(function*() {
      const { handled, mayRepeat, seconds } = yield* timed(1000)
      same([handled, mayRepeat], [7, 7])
      assert.closeTo(seconds, 7, 0.3)
    }))

  it.effect("interrupts a handler at the end of the drain, which is no failure", () =>
    Effect.gen(function*() {
      const { handled, seconds, why } = yield* timed(60_000, 2000)
      same([handled, why], [0, ["unread"]])
      assert.closeTo(seconds, 3, 0.3)
    }))
})

it.effect("an interruption stops a job as it stops run, without finishing its batch", () =>
  Effect.gen(function*() {
    const { consume, sendBatch } = yield* keyed()
    sendBatch(...batchOf("a", 20))
    let calls = 0
    const job = yield* Effect.forkScoped((yield* consume()).runToEnd(() => Effect.sleep(++calls && 100)))
    yield* after(250, 5)
    yield* Effect.forkScoped(Fiber.interrupt(job))
    yield* after(1000, 10)
    same([calls, Exit.hasInterrupts(job.pollUnsafe()!)], [3, true])
  }))

it.effect("a close fails a job, and a closed consumer's", () =>
  Effect.gen(function*() {
    const { consume, send } = yield* keyed()
    send("a1")
    const scope = yield* Scope.make()
    const consumer = yield* Scope.provide(consume(), scope)
    const job = Effect.map(Effect.flip(finish(consumer.runToEnd(failsOn("a1")))), ({ reason }) => reason._tag)
    yield* Effect.forkScoped(Effect.delay(Scope.close(scope, Exit.void), 1000))
    same([yield* job, yield* job], ["AlreadyClosedError", "AlreadyClosedError"])
  }))

it.effect("a job needs a durable subscription on persistent topics", () =>
  Effect.gen(function*() {
    const { consume } = yield* keyed()
    const topic = Topic.make("non-persistent://public/default/t", { codec: Codec.string })
    for (const options of [{ durable: false }, { topic }]) {
      const error: PulsarError = yield* Effect.flip((yield* consume(options)).runToEnd(() => Effect.void))
      same(error.reason._tag, "InvalidConfigError")
    }
  }))

it.effect("a job of half a minute asks each topic three questions more than run does", () =>
  Effect.gen(function*() {
    const names = times(20, (i) => `t${i}`)
    const questionsOf = Effect.fnUntraced(function*(loop: "run" | "runToEnd") {
      const { broker, consume, send } = yield* tenants(names)
      send(...names.flatMap((name) => times(12, (i) => `${name}/k/${i}`)))
      const work: Effect.Effect<unknown, PulsarError> = (yield* consume())[loop](() => Effect.sleep(500), {
        concurrency: 4
      })
      yield* Effect.forkScoped(work)
      yield* after(31_000, 62)
      same(names.filter((name) => broker.backlog(name, "s") > 0), [])
      return commandsOf(broker, "GET_LAST_MESSAGE_ID").length + commandsOf(broker, "CONSUMER_STATS").length
    }, Effect.scoped)
    assert.isAtMost((yield* questionsOf("runToEnd")) - (yield* questionsOf("run")), 3 * names.length)
  }))

it.effect.each(times(12, (seed) => seed))(
  "short jobs get through random backlog %d, and repeat nothing",
  (seed) =>
    Effect.gen(function*() {
      const { below, oneIn, oneOf } = diceOf("jobs", seed)
      const names = times(1 + below(4), (i) => `t${i}`)
      const { broker, consume, sendBatch } = yield* tenants(names, { batchIndexAcks: false })
      const type = oneOf(...types)
      const sent = times(25, (batch) => {
        const [name, key, keys] = [oneOf(...names), below(4), type !== "keyShared" && oneIn(3) ? 3 : 1]
        const values = times(oneOf(1, 2, 7, 20), (i) => `${name}/k${key + i % keys}/${batch}-${i}`)
        sendBatch(values)
        return values
      }).flat()
      const done: Array<string> = []
      const work = (all: ReadonlyArray<Message<string>>) =>
        Effect.map(Effect.sleep(1 + below(5)), () => done.push(...all.map(({ value }) => value)))
      const options = {
        concurrency: oneOf(1, 3, 8),
        concurrencyPerTopic: oneOf(undefined, undefined, 2),
        stopAfter: oneIn(3) ? { time: 60 } : { messages: oneOf(5, 30) }
      }
      const isGrouped = oneIn(3)
      const job = Effect.scoped(Effect.flatMap(consume({ type }), (consumer) =>
        finish(
          isGrouped
            ? consumer.runBatchesToEnd(work, { ...options, maxMessages: 6, maxWait: 5 })
            : consumer.runToEnd((message) => work([message]), options),
          25
        )))
      let handled = 0
      for (let jobs = 0, isDone = false; !isDone; jobs++) {
        const report = yield* job
        same([jobs < 25, report.mayRepeat, handled += report.handled], [true, 0, done.length])
        isDone = report.isDone
      }
      const byKey = (values: ReadonlyArray<string>) => Map.groupBy(values, (it) => it.slice(0, it.lastIndexOf("/")))
      if (type === "shared") same(done.toSorted(), sent.toSorted())
      else same(byKey(done), byKey(sent))
      same(names.filter((name) => broker.backlog(name, "s") > 0), [])
    })
)

/** The action `{ retryAfter }`. */
import { assert, describe, it } from "@effect/vitest"
import { Duration, Effect, Fiber } from "effect"
import * as Codec from "../../../src/Codec.ts"
import { logs } from "../../support/logs.ts"
import { topicName } from "../../support/memoryClient.ts"
import { after, keyed } from "../order/support.ts"
import { backlogOn, deadLetter, everyWay, lettersOn, loops, start } from "./support.ts"

const throttling = (key: string, retryAfter: Duration.Input) => ({
  onFailure: (_: unknown, { value }: { readonly value: string }) => value[0] === key ? { retryAfter } : "nack" as const
})

const failing = (name: string, times: number) => (value: string) => value === name && times-- > 0 ? "429" : undefined

describe("retryAfter", () => {
  it.effect.each(everyWay)(
    "$loop on $type tries a message again no earlier than asked, uses no attempt, and goes on with other keys",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        send("a1")
        const consumer = yield* consume({ type, deadLetter })
        const run = yield* start(consumer, loop, failing("a1", 6), throttling("a", "10 seconds"))
        yield* after(1000)
        send("a2", "b1")
        yield* after(1000)
        assert.deepStrictEqual(run.done(), type === "shared" ? ["a2", "b1"] : ["b1"])
        yield* after(70_000, 70)
        const times = run.timesOf("a1")
        assert.lengthOf(times, 7)
        times.slice(1).forEach((time, i) => assert.closeTo(time - times[i], 10_500, 500))
        if (type !== "shared") assert.deepStrictEqual(run.done(), ["b1", "a1", "a2"])
        assert.deepStrictEqual(new Set(run.calls.flatMap(({ counts }) => counts)), new Set([0]))
        assert.deepStrictEqual([lettersOn(broker), backlogOn(broker)], [0, 0])
      })
  )

  it.effect.each(["shared", "exclusive"] as const)(
    "without an ordering on %s, a copy that a neighbour's nack brings takes over the pause",
    (type) =>
      Effect.gen(function*() {
        const { broker, consume, sendBatch } = yield* keyed()
        sendBatch("a1", "b1")
        const [a, b] = [failing("a1", 2), failing("b1", 3)]
        const run = yield* start(yield* consume({ type, nackDelay: 1000 }), "run", (it) => a(it) ?? b(it), {
          ...throttling("a", "10 seconds"),
          ordering: "none"
        })
        yield* after(25_000, 50)
        assert.deepStrictEqual(run.timesOf("a1").map((time) => Math.floor(time / 10_000)), [0, 1, 2])
        assert.deepStrictEqual([run.done(), backlogOn(broker)], [["b1", "a1"], 0])
      })
  )

  it.effect.each([[30_000, 30_000], [-5000, 0]])(
    "may be a Date, here %d ms ahead",
    ([ahead, expected]) =>
      Effect.gen(function*() {
        const { consume, send } = yield* keyed()
        yield* after(100_000)
        send("a1")
        const run = yield* start(yield* consume(), "run", failing("a1", 1), {
          onFailure: () => ({ retryAfter: new Date(100_000 + ahead) })
        })
        yield* after(40_000, 40)
        assert.closeTo(run.timesOf("a1")[1], 100_000 + expected, 1000)
        assert.deepStrictEqual(run.calls.flatMap(({ counts }) => counts), [0, 0])
      })
  )

  it.effect("a paused message doesn't put off the ack timeout of its neighbour", () =>
    Effect.gen(function*() {
      const { consume, sendBatch } = yield* keyed()
      sendBatch("a1", "b1")
      const calls: Array<string> = []
      const consumer = yield* consume({ type: "shared", ackTimeout: "2 seconds" })
      yield* Effect.forkScoped(consumer.run(({ redeliveryCount, value }) => {
        calls.push(value)
        return value === "a1" ? Effect.fail("429") : redeliveryCount === 0 ? Effect.never : Effect.void
      }, { ...throttling("a", "1 hour"), concurrency: 2, drainTimeout: 0 }))
      yield* after(6000, 12)
      assert.deepStrictEqual(calls, ["a1", "b1", "b1"])
    }))

  it.effect("in runBatches the throttled messages leave the group, and halving doesn't call them early", () =>
    Effect.gen(function*() {
      const { consume, sendBatch } = yield* keyed()
      sendBatch("a1", "b1", "a2", "c1")
      const run = yield* start(yield* consume(), "runBatches", failing("a1", 1), throttling("a", "10 seconds"))
      yield* after(9000, 9)
      assert.deepStrictEqual(run.calls.map(({ values }) => values.join(" ")), ["a1 b1 a2 c1", "b1 c1"])
      yield* after(2000, 2)
      assert.deepStrictEqual(run.done(), ["b1", "c1", "a1", "a2"])
    }))

  it.effect.each(["shared", "exclusive"] as const)(
    "in runBatches on %s, a throttled key frees the others although all get its answer, and none is called early",
    (type) =>
      Effect.gen(function*() {
        const { consume, send } = yield* keyed()
        const names = [1, 2].flatMap((number) => [..."abcdefghijklmnop"].map((key) => `${key}${number}`))
        send(...names)
        const run = yield* start(yield* consume({ type }), "runBatches", (it) => it[0] === "f" ? "429" : undefined, {
          onFailure: () => ({ retryAfter: 1000 })
        })
        yield* after(8000, 16)
        assert.sameMembers(run.done(), names.filter((name) => name[0] !== "f"))
        for (const times of names.map(run.timesOf)) assert.strictEqual(new Set(times).size, times.length)
      })
  )

  it.effect.each(["shared", "exclusive"] as const)(
    "in runTransactions on %s the longest answer applies to the whole group",
    (type) =>
      Effect.gen(function*() {
        const { broker, consume, sendBatch } = yield* keyed()
        sendBatch("a1", "b1", "c1")
        const run = yield* start(yield* consume({ type }), "runTransactions", failing("a1", 1), {
          onFailure: (_, { value }) => value === "a1" ? "nack" : { retryAfter: value === "b1" ? 20_000 : 5000 }
        })
        yield* after(21_000, 21)
        assert.deepStrictEqual(run.calls.map(({ at, counts }) => [at, counts]), [[0, [0, 0, 0]], [20_000, [0, 0, 0]]])
        assert.strictEqual(backlogOn(broker), 0)
      })
  )

  it.effect.each([undefined, NaN, "soon", Duration.infinity])(
    "%s is no delay, so the message is nacked",
    (retryAfter) =>
      Effect.gen(function*() {
        const log = logs()
        const { consume, send } = yield* keyed()
        send("a1")
        const consumer = yield* consume({ nackDelay: 1000 })
        const run = yield* log.within(start(consumer, "run", failing("a1", 1), throttling("a", retryAfter as never)))
        yield* after(2000, 2)
        assert.deepStrictEqual(run.calls.map(({ counts }) => counts), [[0], [1]])
        assert.match(log.lines[0], /^Error: .*retryAfter/)
      })
  )

  it.effect("runTransactions reports an action that it can't follow, and nacks", () =>
    Effect.gen(function*() {
      const log = logs()
      const { consume, send } = yield* keyed()
      send("a1")
      const options = { onFailure: () => "ack" as never }
      const run = yield* log.within(start(yield* consume(), "runTransactions", failing("a1", 1), options))
      yield* after(3000, 3)
      assert.deepStrictEqual(run.calls.map(({ counts }) => counts), [[0], [1]])
      assert.match(log.lines[0], /^Error: .*may return only "nack", "outage" or \{ retryAfter \}/)
    }))

  it.effect.each(everyWay)(
    "$loop on $type stops at once in a pause, which its restart ends",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const { consume, send } = yield* keyed()
        send("a1")
        const consumer = yield* consume({ type })
        const first = yield* start(consumer, loop, () => "429", throttling("a", "1 hour"))
        yield* after(1000)
        yield* Fiber.interrupt(first.fiber)
        const second = yield* start(consumer, loop, () => undefined)
        yield* after(1000)
        assert.deepStrictEqual([first.calls.length, second.calls.map(({ counts }) => counts)], [1, [[0]]])
      })
  )

  it.effect.each(loops)(
    "%s without an ordering outlasts a pause at the end of a terminated topic",
    (loop) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        send("a1")
        broker.terminate(topicName)
        const consumer = yield* consume({ type: "shared" })
        const run = yield* start(consumer, loop, failing("a1", 2), { ...throttling("a", 5000), concurrency: 2 })
        yield* after(20_000, 20)
        assert.deepStrictEqual([run.done(), run.fiber.pollUnsafe()?._tag], [["a1"], "Success"])
      })
  )

  it.effect("without an ordering, paused messages count towards the budget", () =>
    Effect.gen(function*() {
      const log = logs()
      const { broker, consume, send } = yield* keyed()
      const names = Array.from({ length: 100 }, (_, i) => `a${i}`)
      send(...names)
      let isThrottled = true
      const consumer = yield* log.within(consume({ type: "shared", maxReceiveBytes: 20 * 2048 }))
      const run = yield* start(consumer, "run", () => isThrottled ? "429" : undefined, throttling("a", 1000))
      yield* after(5000, 5)
      assert.closeTo(new Set(run.calls.flatMap(({ values }) => values)).size, 20, 2)
      assert.lengthOf(log.lines.filter((line) => line.includes("takes no more messages")), 1)
      isThrottled = false
      yield* after(5000, 5)
      assert.deepStrictEqual([run.done().toSorted(), backlogOn(broker)], [names.toSorted(), 0])
    }))

  it.effect("without an ordering, a payload that the handler has changed is read again", () =>
    Effect.gen(function*() {
      const { consumeAs, send } = yield* keyed()
      send("a1")
      const seen: Array<string> = []
      const consumer = yield* consumeAs(Codec.bytes, { type: "shared" })
      yield* Effect.forkScoped(consumer.run(({ redeliveryCount, value }) => {
        seen.push(`${Buffer.from(value).toString()} ${redeliveryCount}`)
        value.fill(0)
        return seen.length < 2 ? Effect.fail("429") : Effect.void
      }, { onFailure: () => ({ retryAfter: 1000 }) }))
      yield* after(3000, 3)
      assert.deepStrictEqual(seen, ["a1 0", "a1 0"])
    }))
})

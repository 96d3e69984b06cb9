/** What a paused message does to the messages beside it. */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Fiber } from "effect"
import { vi } from "vitest"
import * as PulsarError from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { attempt, promiseClient, texts } from "../../guarantees/receivingWays.ts"
import { logs } from "../../support/logs.ts"
import { topicName } from "../../support/memoryClient.ts"
import { numberOf, ownRegistry, states } from "../../support/metrics.ts"
import { after, keyed } from "../order/support.ts"
import { backlogOn, deadLetter, lettersOn, loops, start, types } from "./support.ts"

const same = assert.deepStrictEqual
/** Each has a key of its own, and ends with the tag. */
const named = (count: number, tag: string, from = 0) =>
  Array.from({ length: count }, (_, i) => `${String.fromCodePoint(0x100 + from + i)}${tag}`)

describe("due messages", () => {
  it.effect.each(types.flatMap((type) => (["key", "none"] as const).map((ordering) => ({ ordering, type }))))(
    "leave turns to fresh ones on $type with the ordering $ordering",
    ({ ordering, type }) =>
      Effect.gen(function*() {
        const { consume, send } = yield* keyed({ failoverDelay: 0 })
        send(...named(30, "bad"), ...named(20, "good", 30))
        const calls: Array<string> = []
        const consumer = yield* consume({ type })
        yield* Effect.forkScoped(consumer.run(({ value }) => {
          calls.push(value)
          return Effect.delay(value.endsWith("bad") ? Effect.fail("429") : Effect.void, 25)
        }, { drainTimeout: 0, ordering, onFailure: () => ({ retryAfter: 300 }) }))
        yield* after(1500, 60)
        same(calls.filter((value) => value.endsWith("good")), named(20, "good", 30))
      })
  )

  it.effect("go in the order of their due times on Shared", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      send("a3", "b1", "c2", "slow")
      const calls: Array<string> = []
      const consumer = yield* consume({ type: "shared" })
      yield* Effect.forkScoped(consumer.run(
        ({ value }) => calls.push(value) <= 3 ? Effect.fail("429") : Effect.sleep(value === "slow" ? 5000 : 0),
        { onFailure: (_, { value }) => ({ retryAfter: 1000 * Number(value[1]) }) }
      ))
      yield* after(6000, 6)
      same(calls.slice(4), ["b1", "c2", "a3"])
    }))
})

describe("the option retry without an ordering", () => {
  const subscribe = Effect.fnUntraced(function*(topics: ReadonlyArray<string>) {
    const staged = yield* keyed()
    const client = yield* promiseClient(staged.broker)
    const consumer = yield* attempt(() =>
      client.subscribe({
        topic: topics.map((name) => texts(name)),
        subscription: "s",
        type: "shared",
        initialPosition: "earliest",
        deadLetter: { topic: "dead", maxRedeliverCount: 1 }
      })
    )
    return { ...staged, client, consumer }
  })

  it.effect.each(["run", "runBatches"] as const)(
    "slows %s down, so that an outage of 45 seconds makes no dead letter",
    (loop) =>
      Effect.gen(function*() {
        const { broker, consumer, send } = yield* subscribe(["t"])
        send(...named(100, "1"))
        let [calls, isDown] = [0, true]
        const handler = () => {
          if (isDown) throw new Error(`down in call ${++calls}`)
        }
        const retry = { times: 3, min: 100 }
        yield* Effect.forkScoped(attempt(() =>
          loop === "run"
            ? consumer.run(handler, { retry })
            : consumer.runBatches(handler, { retry, maxMessages: 1, maxWait: 0 })
        ))
        yield* after(5000, 50)
        // Each message takes 700 ms for its four calls.
        assert.isAtMost(calls, 4 * 8)
        yield* after(40_000, 400)
        isDown = false
        yield* after(70_000, 70)
        same([lettersOn(broker), backlogOn(broker)], [0, 0])
      })
  )

  it.effect("slows only the topic that fails, and a shutdown waits for no pause", () =>
    Effect.gen(function*() {
      const { broker, client, consumer, send } = yield* subscribe(["t", "other"])
      send(...named(10, "bad"))
      const calls: Array<string> = []
      const stop = new AbortController()
      const running = yield* Effect.forkScoped(attempt(() =>
        consumer.run(({ value }) => {
          calls.push(value)
          if (value.endsWith("bad")) throw new Error("down")
        }, { concurrency: 2, retry: { times: 3, min: "1 hour" }, signal: stop.signal })
      ))
      yield* after(1000)
      for (const value of named(5, "good")) broker.publishRaw("other", {}, value)
      yield* after(1000)
      // The third began while only one had paused.
      same(calls, [...named(3, "bad"), ...named(5, "good")])
      const metrics = yield* attempt(() => client.metrics())
      assert.match(metrics, /^pulsar_consumer_stuck_topic{.*default\/t".*reason="paused".*} 1$/m)
      stop.abort()
      yield* Fiber.join(running)
    }))

  it.effect.each(["fails", "waits beyond the time limit"])(
    "doesn't slow a topic for a send that %s",
    (how) =>
      Effect.gen(function*() {
        const { consumer, send } = yield* subscribe(["t"])
        const target = yield* TestBroker.make({ transport: "memory" })
        const client = yield* promiseClient(target)
        const sendTimeout = how === "fails" ? 50 : 30_000
        const producer = yield* attempt(() => client.createProducer({ topic: texts("out"), sendTimeout }))
        yield* target.stop
        send(...named(10, "bad"), "z-good")
        const done: Array<string> = []
        yield* Effect.forkScoped(attempt(() =>
          consumer.run(async ({ value }) => {
            if (value.endsWith("bad")) await producer.send(value)
            done.push(value)
          }, { concurrency: 2, retry: { times: 3, min: "1 minute" }, timeout: 100 })
        ))
        yield* after(2000, 40)
        same(done, ["z-good"])
        yield* target.start
        yield* after(120_000, 60)
      })
  )
})

describe("a send's outage on Shared", () => {
  const quota = PulsarError.make(
    "send",
    new PulsarError.QuotaExceededError({ message: "full", policy: "producer_exception" }),
    "feed"
  )

  it.effect.each(loops)(
    "fills only half of the budget under %s, and makes no dead letter",
    (loop) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        send(...named(100, "bad"), "z-good")
        let isFull = true
        const consumer = yield* consume({ type: "shared", deadLetter, nackDelay: 5000, maxReceiveBytes: 40 * 2048 })
        const errorOf = (value: string) => isFull && value.endsWith("bad") ? quota : undefined
        const run = yield* start(consumer, loop, errorOf, { maxMessages: 1 })
        yield* after(500, 5)
        same(run.done(), ["z-good"])
        yield* after(60_000, 60)
        isFull = false
        yield* after(40_000, 40)
        same([run.done().length, lettersOn(broker), backlogOn(broker)], [101, 0, 0])
      })
  )
})

describe("a message that pauses without an ordering", () => {
  it.effect.each(types.flatMap((type) => [7000, 82_000].map((retryAfter) => ({ retryAfter, type }))))(
    "for $retryAfter ms on $type notices that an operator has cleared the backlog",
    ({ retryAfter, type }) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        send("a1")
        const run = yield* start(yield* consume({ type }), "run", () => "429", {
          ordering: "none",
          onFailure: () => ({ retryAfter })
        })
        yield* after(5000)
        broker.broker.cluster.topics.get(topicName)!.subscriptions.get("s")!.cursor.ackUpTo(0, undefined, 1)
        yield* after(200_000, 100)
        assert.isBelow(run.timesOf("a1").at(-1)!, 65_000)
      })
  )

  it.effect("is counted by a gauge", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      send("a1", "b1", "c1")
      const errorOf = (value: string) => value === "c1" ? undefined : "429"
      yield* start(yield* consume({ type: "shared" }), "run", errorOf, { onFailure: () => ({ retryAfter: "1 hour" }) })
      yield* after(1000)
      same(
        [yield* numberOf("pulsar_consumer_paused_messages"), yield* numberOf("pulsar_consumer_outage_messages")],
        [2, 0]
      )
    }).pipe(ownRegistry))
})

it.effect("a rate limit that keeps the budget full is logged once in five minutes", () =>
  Effect.gen(function*() {
    const log = logs()
    const { consume, send } = yield* keyed()
    send(...named(2000, "1"))
    let second = -1
    const consumer = yield* log.within(consume({ type: "keyShared", maxReceiveBytes: 20 * 2048 }))
    const limited = Effect.flatMap(
      Clock.currentTimeMillis,
      (now) => second === (second = Math.floor(now / 1000)) ? Effect.fail("429") : Effect.void
    )
    yield* Effect.forkScoped(consumer.run(() => limited, { onFailure: () => ({ retryAfter: 1000 }) }))
    const warnings = () => log.lines.filter((line) => line.includes("takes no more messages")).length
    yield* after(290_000, 145)
    same(warnings(), 1)
    yield* after(60_000, 30)
    same(warnings(), 2)
  }))

it.effect("reading the metrics visits each held message a few times, however many partitions there are", () =>
  Effect.gen(function*() {
    const { broker, consume } = yield* keyed()
    broker.createPartitionedTopic("many", 40)
    for (const [i, key] of named(200, "bad").entries()) {
      broker.publishRaw(`many-partition-${i % 40}`, { partitionKey: key }, key)
    }
    const consumer = yield* consume({ topic: texts("many") })
    yield* start(consumer, "run", () => "503", { onFailure: () => ({ retryAfter: "1 hour" }) })
    yield* after(1000, 5)
    const spy = vi.spyOn(Set.prototype, Symbol.iterator)
    const all = yield* states("pulsar_consumer_held_keys")
    const sets = spy.mock.contexts as Array<Set<unknown>>
    const visits = sets.reduce((sum, { size }) => sum + size, 0)
    spy.mockRestore()
    same(all.reduce((sum, { value }) => sum + Number(value), 0), 200)
    assert.isAtLeast(visits, 200)
    assert.isAtMost(visits, 20 * 200)
  }).pipe(ownRegistry))

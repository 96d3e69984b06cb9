/** `consumer.runBatches`, and the grouping that it shares with `receiveBatch` and `runTransactions`. */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Fiber, Metric } from "effect"
import { TestClock } from "effect/testing"
import { ClaimCheck, ClaimCheckStore, Codec, type Consumer, type Message } from "../../../src/index.ts"
import type * as TestBroker from "../../../src/testing/TestBroker.ts"
import { assertAllAcked, receive, rest, settle, stage, valuesOf } from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"
import { topicName } from "../../support/memoryClient.ts"

type Group = ReadonlyArray<Message.Message<string>>

const pass = (millis: number) =>
  Effect.andThen(settle, Effect.repeat(Effect.andThen(TestClock.adjust(100), settle), { times: millis / 100 - 1 }))

const lettersOn = (broker: TestBroker.TestBroker) =>
  broker.topics().includes(`${topicName}-s-DLQ`)
    ? broker.entries(`${topicName}-s-DLQ`).map(({ payload }) => new TextDecoder().decode(payload))
    : []

/** Publishes one message for each character of `values`, and records the group of each handler call. */
const start = Effect.fnUntraced(function*<E>(
  values: string,
  handler: (messages: Group, consumer: Consumer.Consumer<string>) => Effect.Effect<unknown, E>,
  options: Consumer.RunBatchesOptions<string, E> = {},
  consumerOptions: Partial<Consumer.Options<string>> = {}
) {
  const { broker, consume, plain } = yield* stage()
  const consumer = yield* consume({ type: "shared", nackDelay: "10 seconds", ...consumerOptions })
  for (const value of values) plain(value)
  const calls: Array<string> = []
  const log = logs()
  const running = yield* Effect.forkScoped(log.within(consumer.runBatches((messages) => {
    calls.push(valuesOf(messages).join(""))
    return handler(messages, consumer)
  }, options)))
  yield* pass(500)
  return { broker, calls, consumer, log, plain, running }
})

const failsOn = (value: string) => (messages: Group) =>
  valuesOf(messages).includes(value) ? Effect.fail("bad") : Effect.void
const deadLetter = { maxRedeliverCount: 1, initialSubscription: "support" }

describe("runBatches", () => {
  it.effect("runBatches makes groups within maxMessages and maxBytes, in order", () =>
    Effect.gen(function*() {
      assert.deepStrictEqual((yield* start("abcde", () => Effect.void, { maxMessages: 2 })).calls, ["ab", "cd", "e"])
      const { broker, calls } = yield* start("abcde", () => Effect.void, { maxBytes: 3 })
      assert.deepStrictEqual(calls, ["abc", "de"])
      assertAllAcked(broker)
    }))

  it.effect("runBatches counts maxWait from the first message", () =>
    Effect.gen(function*() {
      const { calls, plain } = yield* start("", () => Effect.void, { maxWait: "1 second" })
      yield* pass(5000)
      plain("a")
      yield* pass(900)
      plain("b")
      assert.isEmpty(calls)
      yield* pass(100)
      assert.deepStrictEqual(calls, ["ab"])
    }))

  it.effect("runBatches halves a failed group at once, and applies onFailure only to the message that fails alone", () =>
    Effect.gen(function*() {
      const judged: Array<string> = []
      const { broker, calls } = yield* start(
        "abcdefgh",
        failsOn("c"),
        {
          onFailure: (error, { value }) => {
            judged.push(error === "bad" ? value : "?")
            return "deadLetter"
          }
        },
        { deadLetter }
      )
      assert.deepStrictEqual(calls, ["abcdefgh", "abcd", "ab", "cd", "c", "d", "efgh"])
      assert.deepStrictEqual([judged.join(""), lettersOn(broker)], ["abcdefgh" + "abcd" + "cd" + "c", ["c"]])
      assertAllAcked(broker)
      const counted = (yield* Metric.snapshot).filter(({ id }) => id === "pulsar_consumer_handler_failures")
      assert.deepStrictEqual<unknown>(counted.map(({ state }) => "count" in state && state.count), [1, 0, 0])
    }).pipe(Effect.provideService(Metric.MetricRegistry, new Map())))

  it.effect("runBatches halves a group after a defect or a non-Effect result", () =>
    Effect.gen(function*() {
      for (const bug of [() => Effect.die("bug"), () => 5 as never]) {
        const { calls, log } = yield* start("ab", (messages) => valuesOf(messages).includes("b") ? bug() : Effect.void)
        assert.deepStrictEqual(calls, ["ab", "a", "b"])
        assert.match(log.lines.at(-1)!, /^Error: .* the handler failed on message/)
      }
    }))

  it.effect("when runBatches halves a group, it omits the messages that the handler has settled", () =>
    Effect.gen(function*() {
      const { broker, calls } = yield* start("abcd", (messages, consumer) =>
        messages.length < 4
          ? Effect.void
          : Effect.all([consumer.ack(messages[0]), consumer.nack(messages[1].messageId), Effect.fail("bad")]))
      assert.deepStrictEqual(calls, ["abcd", "c", "d"])
      yield* pass(10_500)
      assert.deepStrictEqual(calls.slice(3), ["b"])
      assertAllAcked(broker)
    }))

  it.effect("runBatches fails the whole group after a timeout, with one log line", () =>
    Effect.gen(function*() {
      const { calls, log } = yield* start("abcd", () => Effect.timeout(Effect.never, 100))
      assert.deepStrictEqual(calls, ["abcd"])
      assert.lengthOf(log.lines, 1)
      assert.include(log.lines[0], "and 3 more; it will be redelivered")
    }))

  it.effect("runBatches handles each last delivery alone, so only the failing message is dead-lettered", () =>
    Effect.gen(function*() {
      const outage = (messages: Group) => Effect.mapError(failsOn("b")(messages), () => ({ isRetryable: true }))
      const { broker, calls } = yield* start("abc", outage, {}, { deadLetter })
      yield* pass(10_500)
      assert.deepStrictEqual([calls, lettersOn(broker)], [["abc", "a", "b", "c"], ["b"]])
      assertAllAcked(broker)
    }))

  for (const action of ["ack", "deadLetter"] as const) {
    it.effect(`runBatches tries each message alone before onFailure may ${action} it for a retryable error`, () =>
      Effect.gen(function*() {
        const outage = (messages: Group) => Effect.mapError(failsOn("b")(messages), () => ({ isRetryable: true }))
        const { broker, calls } = yield* start("abc", outage, { onFailure: () => action }, { deadLetter })
        assert.deepStrictEqual([calls, lettersOn(broker)], [["abc", "a", "b", "c"], action === "ack" ? [] : ["b"]])
        assertAllAcked(broker)
      }))
  }

  it.effect("runBatches gives each half its own ack timeout", () =>
    Effect.gen(function*() {
      const slow = (messages: Group) => Effect.delay(failsOn("a")(messages), 700)
      const { calls, log } = yield* start("abcd", slow, {}, { ackTimeout: "1 second" })
      yield* pass(4000)
      assert.deepStrictEqual(calls, ["abcd", "ab", "a", "b", "cd"])
      assert.notMatch(log.lines.join(), /ack timeout/)
    }))

  it.effect("runBatches starts no second call for the copies that a reconnect redelivers", () =>
    Effect.gen(function*() {
      const { broker, calls } = yield* start("ab", () => Effect.sleep("5 seconds"), { concurrency: 2 })
      broker.dropConnections()
      yield* pass(6000)
      assert.deepStrictEqual(calls, ["ab"])
      assertAllAcked(broker)
    }))

  it.effect("runBatches finishes its running call at shutdown, and puts a half-collected group back", () =>
    Effect.gen(function*() {
      const options = { maxMessages: 2, maxWait: "1 minute", concurrency: 2 } as const
      const { broker, calls, consumer, running } = yield* start("abc", () => Effect.sleep("1 second"), options)
      yield* Effect.all([Fiber.interrupt(running), pass(1000)], { concurrency: 2 })
      assert.deepStrictEqual([calls, yield* rest(consumer)], [["ab"], ["c"]])
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
    }))

  it.effect("after drainTimeout, runBatches nacks the interrupted half and puts the other half back", () =>
    Effect.gen(function*() {
      const hangs = (messages: Group) => messages.length === 4 ? Effect.fail("bad") : Effect.never
      const { consumer, running } = yield* start("abcd", hangs, { drainTimeout: 100 })
      yield* Effect.all([Fiber.interrupt(running), pass(200)], { concurrency: 2 })
      assert.deepStrictEqual(yield* rest(consumer), ["c", "d"])
      yield* pass(10_500)
      assert.deepStrictEqual(valuesOf(yield* receive(consumer, 2)), ["a", "b"])
    }))

  it.effect("runBatches handles its last group and ends on a terminated topic", () =>
    Effect.gen(function*() {
      const { broker, running } = yield* start("abc", () => Effect.void)
      broker.terminate(topicName)
      yield* Fiber.join(running)
      assertAllAcked(broker)
    }))
})

describe("groups of claim-check messages", () => {
  const claims = Effect.fnUntraced(function*(fetchMillis: number) {
    const { broker, consumeAs } = yield* stage()
    const memory = yield* ClaimCheckStore.makeMemory
    const codecWith = (store: typeof memory) => ClaimCheck.wrap(Codec.bytes, { threshold: 0, store })
    for (let i = 0; i < 20; i++) {
      broker.publishRaw(topicName, {}, (yield* codecWith(memory).encode(new Uint8Array(1000).fill(i)))!)
    }
    return yield* consumeAs(codecWith({ ...memory, get: (key) => Effect.delay(memory.get(key), fetchMillis) }))
  })

  it.effect("receiveBatch counts fetched claim-check bytes toward maxBytes", () =>
    Effect.gen(function*() {
      const group = yield* Effect.forkChild((yield* claims(0)).receiveBatch({ maxBytes: 3000, maxWait: "1 minute" }))
      yield* pass(500)
      assert.lengthOf(yield* Fiber.join(group), 3)
    }))

  it.effect("runBatches calls the handler after maxWait although more claim checks are queued", () =>
    Effect.gen(function*() {
      const calls: Array<readonly [number, number]> = []
      const note = ({ length }: ReadonlyArray<unknown>) =>
        Effect.map(Clock.currentTimeMillis, (now) => calls.push([now, length]))
      yield* Effect.forkScoped((yield* claims(30)).runBatches(note))
      yield* pass(200)
      assert.deepStrictEqual(calls, [[130, 4]])
    }))

  it.effect("receiveBatch returns a message whose claim-check fetch takes longer than maxWait", () =>
    Effect.gen(function*() {
      const consumer = yield* claims(300)
      yield* settle
      const group = yield* Effect.forkChild(consumer.receiveBatch())
      yield* pass(300)
      assert.lengthOf(yield* Fiber.join(group), 1)
    }))
})

/** A held message that has left the broker's backlog. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import type * as Consumer from "../../../src/Consumer.ts"
import { logs } from "../../support/logs.ts"
import { topicName } from "../../support/memoryClient.ts"
import { after, heldOf, keyed, script } from "./support.ts"

const same = assert.deepStrictEqual

const start = Effect.fnUntraced(function*(options: Partial<Consumer.Options<string>> = {}, millis = 0) {
  const staged = yield* keyed()
  const log = logs()
  const { calls, handler } = script({ a1: Infinity, b1: Infinity })
  const consumer = yield* log.within(staged.consume(options))
  yield* Effect.forkScoped(consumer.run((message) => Effect.delay(Effect.suspend(() => handler(message)), millis)))
  return {
    ...staged,
    calls,
    consumer,
    warnings: () => log.lines.filter((line) => line.includes("left the backlog")),
    handled: () => calls.filter((call) => !call.endsWith("!")),
    /** Moves the mark-delete position past the first entries, as the broker's expiry does. */
    expire: (count: number) =>
      staged.broker.broker.cluster.topics.get(topicName)!.subscriptions.get("s")!.cursor.ackUpTo(
        count - 1,
        undefined,
        1
      )
  }
})

for (const type of ["exclusive", "failover", "keyShared"] as const) {
  it.effect(`${type}: the failed and the waiting messages up to the mark-delete position are dropped, with a warning`, () =>
    Effect.gen(function*() {
      const { consumer, expire, handled, send, warnings } = yield* start({ type })
      send("a1", "a2", "b1", "a3")
      yield* after(20_000, 20)
      expire(2)
      yield* after(45_000, 45)
      same([handled(), (yield* heldOf(consumer)).map(({ key }) => key), warnings().length], [["a3"], ["b"], 1])
      assert.include(warnings()[0], "and 1 more")
    }))
}

it.effect("a message that is running at the answer gets no further attempt", () =>
  Effect.gen(function*() {
    const { expire, handled, send } = yield* start({ nackDelay: 0 }, 7000)
    send("a1", "a2")
    yield* after(10_000, 10)
    expire(1)
    yield* after(50_000, 50)
    same(handled(), ["a2"])
  }))

it.effect("the acknowledgements that wait for an expired batch go out", () =>
  Effect.gen(function*() {
    const { broker, expire, send, sendBatch } = yield* start()
    sendBatch("a1", "c1")
    send("c2")
    yield* after(1000)
    expire(1)
    yield* after(60_000, 60)
    same(broker.backlog(topicName, "s"), 0)
  }))

for (const options of [{ readCompacted: true }, { durable: false }, { type: "shared" }] as const) {
  it.effect(`nothing is dropped with ${JSON.stringify(options)}`, () =>
    Effect.gen(function*() {
      const { expire, send, warnings } = yield* start(options)
      send("a1")
      yield* after(1000)
      expire(1)
      yield* after(120_000, 24)
      same(warnings(), [])
    }))
}

it.effect("a hold costs one question in 30 seconds, and none after its end", () =>
  Effect.gen(function*() {
    const { broker, expire, send } = yield* start()
    send("a1")
    yield* after(100_000, 100)
    expire(1)
    yield* after(200_000, 200)
    // The consumer's other questions come at other times.
    const times = broker.commands.flatMap(({ at, type }) =>
      type === "GET_LAST_MESSAGE_ID" && at % 30_000 === 0 ? at : []
    )
    same(times, [0, 30_000, 60_000, 90_000, 120_000])
  }))

/**
 * Calls of an outbox that overlap. Their codec ends each encoding when the test says so.
 */
import { assert } from "@effect/vitest"
import { Deferred, Effect, Fiber } from "effect"
import { SqlClient } from "effect/sql"
import { ClaimCheck, ClaimCheckStore, Codec, PulsarError, Topic } from "../../src/index.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { topicName } from "../conformance/support.ts"
import { eventually, until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import type { Suite } from "./suite.ts"

type Step = Effect.Effect<unknown, unknown>

/** An outbox whose codec first runs the step of the value's name. */
const outboxOf = (stepOf: (value: string) => Step | undefined) => {
  const encode = (value: string) =>
    Effect.andThen(stepOf(value) ?? Effect.void, Codec.string.encode(value)).pipe(
      Effect.mapError(() => new PulsarError.EncodeError({ message: `${value} is refused` }))
    )
  return SqlOutbox.make({ topic: Topic.make(topicName(), { codec: { ...Codec.string, encode } }) })
}

const stored = Effect.flatMap(SqlClient.SqlClient, (sql) =>
  Effect.map(
    sql<{ payload: Uint8Array }>`SELECT payload FROM pulsar_outbox ORDER BY id`,
    (rows) => rows.map(({ payload }) => String(Buffer.from(payload)))
  ))

const start = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })

export const overlappingSends = (test: Suite["test"]) => {
  test("inserts in the order of the calls, and a failed or interrupted call gives up its place", function*(sql) {
    const slow = yield* Deferred.make<void>()
    const steps: Record<string, Step> = { slow: Deferred.await(slow), hung: Effect.never, bad: Effect.fail("no") }
    const begun: Array<string> = []
    const outbox = yield* outboxOf((value) => (begun.push(value), steps[value]))
    const values = ["slow", "a", "bad", "hung", "waiting", "b"]
    yield* sql.withTransaction(Effect.gen(function*() {
      const [, , bad, hung, waiting, last] = yield* Effect.forEach(values, (value) => start(outbox.send(value)))
      assert.deepStrictEqual(begun, values)
      yield* Effect.flip(Fiber.join(bad))
      yield* Fiber.interruptAll([hung, waiting])
      assert.deepStrictEqual(yield* Effect.andThen(stored, stored), [])
      yield* Deferred.succeed(slow, undefined)
      yield* Fiber.join(last)
    }))
    assert.deepStrictEqual(yield* stored, ["slow", "a", "b"])
  })

  test("an interruption ends a failed send whose onUnsent hangs", function*(sql) {
    const cleaning = yield* Deferred.make<void>()
    const codec = {
      ...Codec.string,
      onUnsent: () => Effect.andThen(Deferred.succeed(cleaning, undefined), Effect.never)
    }
    const outbox = yield* SqlOutbox.make({ topic: Topic.make(topicName(), { codec }) })
    const sending = yield* start(sql.withTransaction(outbox.send("a", { sequenceId: 1 } as never)))
    yield* Effect.andThen(Deferred.await(cleaning), Fiber.interrupt(sending))
    assert.deepStrictEqual(yield* stored, [])
  })

  test("an insert waits for no other outbox, transaction or level, and for nothing inside an encoding", function*(sql) {
    const [slow, late] = [yield* Deferred.make<void>(), yield* Deferred.make<void>()]
    let afterwards: Fiber.Fiber<unknown, unknown> | undefined
    const outbox: SqlOutbox.SqlOutbox<string> = yield* outboxOf((value) =>
      value === "slow" ? Deferred.await(slow) : value !== "outer" ? undefined : Effect.gen(function*() {
        afterwards = yield* Effect.forkDetach(Effect.andThen(Deferred.await(late), outbox.send("afterwards")))
        yield* outbox.send("inner")
      })
    )
    const [other, outside] = [yield* outboxOf(() => undefined), yield* Effect.context<never>()]
    yield* sql.withTransaction(Effect.gen(function*() {
      yield* outbox.send("outer")
      yield* start(outbox.send("slow"))
      yield* other.send("other outbox")
      yield* sql.withTransaction(outbox.send("savepoint"))
      yield* Fiber.join(Effect.runForkWith(outside)(sql.withTransaction(outbox.send("other transaction"))))
      // A fiber that has outlived its encoding takes its place like any other.
      yield* Effect.all([Deferred.succeed(late, undefined), stored, stored, Deferred.succeed(slow, undefined)])
      yield* Fiber.join(afterwards!)
    }))
    assert.deepStrictEqual(
      yield* stored,
      ["inner", "outer", "other outbox", "savepoint", "other transaction", "slow", "afterwards"]
    )
  })

  test("sends that wait long for an earlier one draw one warning", function*(sql) {
    const slow = yield* Deferred.make<void>()
    const outbox = yield* outboxOf((value) => value === "slow" ? Deferred.await(slow) : undefined)
    const { lines, within } = logs()
    const sends = Effect.forEach(["slow", "a", "b"], (value) => outbox.send(value), { concurrency: 3 })
    const sending = yield* Effect.forkScoped(within(sql.withTransaction(sends)))
    yield* eventually("a warning", () => lines.length > 0)
    yield* Effect.andThen(Deferred.succeed(slow, undefined), Fiber.join(sending))
    assert.deepStrictEqual(lines.map((line) => line.includes("an earlier send of its transaction")), [true])
  })

  test("sendAll encodes 16 values at once, and keeps their order", function*(sql) {
    const values = Array.from({ length: 20 }, (_, i) => String(i))
    const ends = values.map(() => Deferred.makeUnsafe<void>())
    let begun = 0
    const outbox = yield* outboxOf((value) => (begun++, Deferred.await(ends[Number(value)])))
    const sending = yield* start(sql.withTransaction(outbox.sendAll(values)))
    yield* until(Effect.sync(() => begun), (count) => count >= 16)
    yield* stored
    assert.strictEqual(begun, 16)
    for (const end of ends.toReversed()) yield* Deferred.succeed(end, undefined)
    yield* Fiber.join(sending)
    assert.deepStrictEqual(yield* stored, values)
  })

  test("a failed sendAll begins no more values, and removes the objects that were under way", function*(sql) {
    const memory = yield* ClaimCheckStore.makeMemory
    const keys: Array<string> = []
    const put: typeof memory.put = (key, bytes) =>
      Effect.andThen(memory.put(key, bytes), Effect.andThen(Effect.sync(() => keys.push(key)), Effect.sleep(10)))
    const codec = ClaimCheck.wrap(Codec.string, {
      store: { ...memory, put },
      threshold: 0,
      keys: "unique",
      onSendFailed: "remove"
    })
    const outbox = yield* SqlOutbox.make({ topic: Topic.make(topicName(), { codec }) })
    const sending = outbox.sendAll(Array(20).fill("a"), (_, i) => i === 3 ? { eventTime: -1 } : {})
    assert.include((yield* logs().within(sql.withTransaction(Effect.flip(sending)))).message, "eventTime")
    assert.deepStrictEqual(yield* Effect.forEach(keys, memory.has), [false, false, false])
  })
}

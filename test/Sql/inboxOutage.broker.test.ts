/** An inbox whose database is away, under a consumer that makes a dead letter of a message's second failure. */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { until } from "../support/eventually.ts"
import { scopedProxy } from "../support/proxy.ts"
import { apis, type Setting, type Start, startWorker } from "./inboxWorkers.ts"
import { besidePostgres } from "./suite.ts"

besidePostgres("an inbox whose database is away", (suite) => {
  const { postgres, test } = suite
  const setUp = Effect.fnUntraced(function*(start: Start, url: string, setting: Pick<Setting, "loop" | "isJoined">) {
    const proxy = yield* scopedProxy(postgres().port)
    const worker = yield* startWorker(suite, start, {
      ...setting,
      databaseUrl: url.replace(`:${postgres().port}/`, `:${proxy.port}/`),
      beforeWrite: ({ redeliveryCount, value }) => {
        if (value === "cuts always" || (value === "cuts once" && redeliveryCount === 0)) proxy.cut()
      }
    })
    /** Ends when the worker has noticed the outage, or has given up all messages. */
    const awaitOutage = until(async () => worker.hasLogged("has an outage") || await worker.backlog() === 0)
    return { ...worker, proxy, awaitOutage }
  })

  /** Sends messages while the database is away, and expects that none has used an attempt once it is back. */
  const waitsFor = Effect.fnUntraced(function*<E>(
    { awaitOutage, outcome, send }: Effect.Success<ReturnType<typeof setUp>>,
    comeBack: Effect.Effect<unknown, E>
  ) {
    const values = ["a1", "b1", "c1", "d1", "e1", "a2", "a3"]
    yield* Effect.forEach(values, send)
    yield* Effect.andThen(awaitOutage, comeBack)
    const { handled, letters } = yield* outcome
    assert.isEmpty(letters)
    assert.sameMembers(handled, values.map((value) => `${value}#0`))
    assert.deepStrictEqual(handled.filter((it) => it.startsWith("a")), ["a1#0", "a2#0", "a3#0"])
  })

  describe.each(apis)("with %s", (_, start) => {
    for (
      const [loop, mode] of [["run", "not listening"], ["run", "hanging up"], ["runBatches", "not listening"]] as const
    ) {
      test(
        `${loop} uses no attempt while the server is ${mode}, and then handles each message once`,
        function*(_, url) {
          const worker = yield* setUp(start, url, { loop })
          yield* Effect.promise(() => worker.proxy.set(mode))
          yield* waitsFor(worker, Effect.promise(() => worker.proxy.set("open")))
        }
      )
    }

    for (const setting of [{ loop: "run" }, { loop: "runBatches" }, { loop: "run", isJoined: true }] as const) {
      test(`no attempt is used while the server is read-only: ${JSON.stringify(setting)}`, function*(sql, url) {
        const worker = yield* setUp(start, url, setting)
        const setReadOnly = Effect.fnUntraced(function*(value: string) {
          yield* sql.unsafe(`ALTER SYSTEM SET default_transaction_read_only = ${value}`)
          yield* sql`SELECT pg_reload_conf()`
          yield* until(sql`SHOW transaction_read_only`.values, ([[shown]]) => shown === value)
        }, Effect.orDie)
        yield* Effect.acquireRelease(setReadOnly("on"), () => setReadOnly("off"))
        yield* waitsFor(worker, setReadOnly("off"))
      })
    }

    test("an id that the table refuses uses attempts", function*(sql, url) {
      const { outcome, send } = yield* setUp(start, url, { loop: "run" })
      yield* sql`ALTER TABLE pulsar_inbox ADD CHECK (id <> 'bad'), ADD CHECK (id <> 'worse' OR id::int > 0)`
      yield* Effect.forEach(["bad", "worse", "good"], send)
      const { handled, letters } = yield* outcome
      assert.deepStrictEqual([handled, letters.sort()], [["good#0"], ["bad", "worse"]])
    })

    test("a connection that is lost after the handler began uses an attempt", function*(_, url) {
      const { outcome, send } = yield* setUp(start, url, { loop: "run" })
      yield* Effect.forEach(["cuts once", "cuts always", "comes last"], send)
      assert.deepStrictEqual(yield* outcome, { handled: ["cuts once#1", "comes last#0"], letters: ["cuts always"] })
    })
  })
})

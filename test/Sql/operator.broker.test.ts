/**
 * What an operator sees of the outbox and the inbox, and can do about it.
 */
import type { PgClient } from "@effect/sql-pg"
import { assert, describe, it } from "@effect/vitest"
import { Clock, Deferred, Duration, Effect, Fiber, Latch, Layer, Option, Stream } from "effect"
import { TestClock } from "effect/testing"
import { mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { ClaimCheck, ClaimCheckStore, Codec, Producer, Topic } from "../../src/index.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { wakeOn } from "../../src/SqlOutbox/wakeOn.ts"
import { receiveN, textTopic, topicName } from "../conformance/support.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { numberOf, states } from "../support/metrics.ts"
import { receiveSamples, sampleTopic, sendSamples, storedSamples } from "./samples.ts"
import { besidePostgres, drained, limitedTopic, logged, published, subscribe, valuesOf, withId } from "./suite.ts"
import { count, countIds, database } from "./support.ts"

const root = join(import.meta.dirname, "../..")

besidePostgres("operating an outbox and an inbox", ({ api, test }) => {
  describe("a bad row", () => {
    for (const size of [6_000_000, 17_000_000]) {
      test(`with a property of ${size} bytes is warned of, listed and removed`, function*(sql) {
        const topic = textTopic()
        const [consumer, outbox, log] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic }), logs()]
        const properties = { large: "é".repeat(size / 2) }
        const ids = yield* log.within(sql.withTransaction(
          outbox.sendAll(["first", "bad", "last"], (value) => ({ key: "k", ...(value === "bad" && { properties }) }))
        ))
        assert.match(log.lines.join("\n"), new RegExp(`^Warn: .* ${ids[1]} may hold up the outbox, .*above 5 MiB$`))
        const listed = yield* outbox.waiting()
        assert.deepStrictEqual(
          listed.map(({ id, key, outboxId, payloadBytes, reason }) => [id, key, outboxId, payloadBytes, !!reason]),
          [["1", "k", ids[0], 5, false], ["2", "k", ids[1], 3, true], ["3", "k", ids[2], 4, false]]
        )
        yield* Effect.forkScoped(log.within(outbox.relay()))
        yield* logged(log, /held up at row 2, .*metadata/)
        const { message } = Option.getOrThrow(yield* outbox.remove("2"))
        assert.strictEqual(Buffer.from(message!.payload!).toString(), "bad")
        assert.isTrue(message!.options.properties!["large"] === properties.large)
        yield* drained()
        assert.deepStrictEqual([...new Set(yield* published(topic, consumer))], ["first", "last"])
      })
    }

    for (
      const [title, sizes] of [
        ["alone", [1, 200_000, 1]],
        ["in a batch", [110_000, 30_000]]
      ] as const
    ) {
      test(`that the broker refuses ${title} is not overtaken by its key`, function*(sql) {
        const topic = yield* limitedTopic(api, 100_000)
        const [consumer, outbox, log] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic }), logs()]
        const bad = sizes.findIndex((size) => size > 100_000)
        yield* Effect.forkScoped(log.within(outbox.relay()))
        yield* Effect.andThen(sql.withTransaction(outbox.send("accepted", { key: "k" })), drained())
        yield* sql.withTransaction(outbox.sendAll(sizes.map((size, i) => String(i).repeat(size)), { key: "k" }))
        yield* logged(log, new RegExp(`held up at row ${bad + 2},`))
        assert.isEmpty((yield* published(topic, consumer)).filter((value) => Number(value[0]) >= bad).map(([n]) => n))
        const [refused, next] = yield* outbox.waiting()
        assert.include(refused.reason, "the topic's own size limit")
        assert.isUndefined(next.reason)
        yield* outbox.remove(refused.id)
        assert.strictEqual((yield* consumer.receive).value[0], String(bad + 1))
      })
    }

    for (const batching of [{ byKey: false }, { mixKeys: true }]) {
      test(`is not overtaken across another key's row with ${JSON.stringify(batching)}`, function*(sql) {
        const topic = yield* limitedTopic(api, 100_000)
        const [consumer, outbox, log] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic }), logs()]
        const values = ["x".repeat(110_000), "other", "later"]
        yield* sql.withTransaction(outbox.sendAll(values, (value) => ({ key: value === "other" ? value : "k" })))
        yield* Effect.forkScoped(log.within(outbox.relay({ producer: { batching } })))
        yield* logged(log, /held up at row 1,/)
        assert.notInclude(yield* published(topic, consumer), "later")
      })
    }

    test("of a batch above the topic's limit is not overtaken by its key", function*(sql) {
      const topic = yield* limitedTopic(api, 100_000)
      const [consumer, outbox] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic })]
      const values = Array.from({ length: 21 }, (_, i) => String(i + 1))
      const send = (some: ReadonlyArray<string>) =>
        Effect.andThen(
          sql.withTransaction(outbox.sendAll(some.map((it) => it.padEnd(10_000)), { key: "k" })),
          drained()
        )
      yield* Effect.forkScoped(logs().within(outbox.relay()))
      yield* Effect.andThen(send(values.slice(0, 1)), send(values.slice(1)))
      assert.deepStrictEqual((yield* published(topic, consumer)).map((it) => it.trim()), values)
    })

    test("is not overtaken, even if the topic's limit falls while the relay runs", function*(sql) {
      const [topic, log, large] = [textTopic(), logs(), "x".repeat(200_000)]
      const outbox = yield* SqlOutbox.make({ topic })
      yield* Effect.forkScoped(log.within(outbox.relay()))
      yield* Effect.andThen(sql.withTransaction(outbox.send(large, { key: "k" })), drained())
      const consumer = yield* subscribe(yield* limitedTopic(api, 100_000, topic))
      yield* sql.withTransaction(outbox.sendAll([large, "later"], { key: "k" }))
      yield* logged(log, /held up at row 2,/)
      assert.notInclude(yield* published(topic, consumer), "later")
    })

    test("that can't be read is listed in pages, and returned as it was stored", function*(sql) {
      const [outbox, other] = [
        yield* SqlOutbox.make({ topic: textTopic() }),
        yield* SqlOutbox.make({ topic: textTopic() })
      ]
      yield* sql.withTransaction(Effect.andThen(outbox.sendAll(Array(11).fill("")), other.send("other")))
      yield* sql`UPDATE pulsar_outbox SET format = 2, created_at = now() - interval '1 hour' WHERE id = 9`
      yield* sql`UPDATE pulsar_outbox SET options = '{' WHERE id = 10`
      const [newer, damaged, ...rest] = yield* outbox.waiting({ after: "8", limit: 2 })
      assert.deepStrictEqual([newer.id, damaged.id, rest], ["9", "10", []])
      assert.include(newer.reason, "format 2")
      assert.closeTo(Duration.toSeconds(newer.age), 3600, 120)
      assert.include(damaged.reason, "damaged")
      const removed = Option.getOrThrow(yield* outbox.remove("10"))
      assert.deepInclude(removed, { id: "10", format: 1, options: "{", message: undefined })
      assert.lengthOf(removed.payload!, 0)
      for (const id of ["10", "12"]) assert.isTrue(Option.isNone(yield* outbox.remove(id)))
      yield* Effect.flip(sql.withTransaction(Effect.andThen(outbox.remove("9"), Effect.fail("rollback"))))
      assert.strictEqual(yield* count("pulsar_outbox"), 11)
    })

    test("is not removed while a relay's round goes on", function*(sql) {
      const outbox = yield* SqlOutbox.make({ topic: textTopic() })
      const [isSending, mayEnd] = [yield* Deferred.make<void>(), yield* Deferred.make<void>()]
      const messageProperties = () =>
        Effect.as(Effect.andThen(Deferred.succeed(isSending, undefined), Deferred.await(mayEnd)), {})
      yield* sql.withTransaction(outbox.send("a"))
      yield* Effect.forkScoped(outbox.relay({ producer: { messageProperties } }))
      yield* Deferred.await(isSending)
      const removal = yield* Effect.forkScoped(outbox.remove("1"))
      yield* until(sql`SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted`, ({ length }) => length > 0)
      yield* Deferred.succeed(mayEnd, undefined)
      assert.isTrue(Option.isNone(yield* Fiber.join(removal)))
    })

    test("that is removed in a transaction that stays open makes the relay warn", function*(sql) {
      const [outbox, log] = [yield* SqlOutbox.make({ topic: textTopic() }), logs()]
      yield* sql.withTransaction(outbox.sendAll(["a", "b"]))
      yield* sql.withTransaction(Effect.gen(function*() {
        const [{ pid }] = yield* Effect.andThen(outbox.remove("1"), sql`SELECT pg_backend_pid() AS pid`)
        yield* Effect.forkScoped(log.within(outbox.relay({ pollInterval: 20, lockTimeout: "1 second" })))
        yield* logged(log, new RegExp(`is held up.* a transaction of process ${pid} has held its lock`))
      }))
      yield* Effect.andThen(drained(), logged(log, /works again/))
    })
  })

  test("a round with many waits for receipts commits what it has sent before its lockTimeout", function*(sql) {
    const topic = textTopic()
    const [consumer, outbox, log] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic }), logs()]
    const values = Array.from({ length: 50 }, (_, i) => String(i))
    yield* sql.withTransaction(outbox.sendAll(values, { key: "k" }))
    const producer = { batching: false, messageProperties: () => Effect.as(Effect.sleep(100), {}) } as const
    yield* Effect.forkScoped(log.within(outbox.relay({ producer, lockTimeout: "4 seconds" })))
    yield* drained()
    assert.deepStrictEqual([yield* published(topic, consumer), log.lines], [values, []])
  })

  test("the gauges show the latest count of an outbox's relay and monitor", function*(sql) {
    const outbox = yield* SqlOutbox.make({ topic: textTopic() })
    const shows = (rows: number) => until(states("pulsar_outbox_waiting_rows"), ([gauge]) => gauge?.["value"] === rows)
    yield* Effect.andThen(sql.withTransaction(outbox.send("a")), sql`UPDATE pulsar_outbox SET format = 2`)
    yield* Effect.andThen(Effect.forkScoped(logs().within(outbox.relay({ pollInterval: "1 hour" }))), shows(1))
    yield* Effect.forkScoped(outbox.monitor({ interval: 10 }))
    yield* Effect.andThen(outbox.remove("1"), shows(0))
  })

  test("any process can ask for the backlog and export it, without a relay", function*(sql) {
    const [outbox, other] = [
      yield* SqlOutbox.make({ topic: textTopic() }),
      yield* SqlOutbox.make({ topic: textTopic() })
    ]
    assert.deepStrictEqual(yield* outbox.backlog, { rows: 0, oldestAge: Duration.zero })
    yield* sql.withTransaction(Effect.andThen(outbox.sendAll(["a", "b"]), other.send("c")))
    yield* sql`UPDATE pulsar_outbox SET created_at = now() - (id - 1) * interval '1 hour'`
    const { oldestAge, rows } = yield* outbox.backlog
    assert.deepStrictEqual([rows, Math.round(Duration.toHours(oldestAge))], [2, 1])

    const log = logs()
    yield* Effect.forkScoped(log.within(outbox.monitor({ interval: 10 })))
    yield* until(states("pulsar_outbox_waiting_rows"), ([gauge]) => gauge?.["value"] === 2)
    assert.closeTo(Number(yield* numberOf("pulsar_outbox_oldest_row_age_seconds")), 3600, 120)
    yield* Effect.andThen(sql`DROP TABLE pulsar_outbox`, logged(log, /gauges are stale: .*does not exist/))
  })

  describe("wakeOn", () => {
    test(
      "wakes the relay of another process with the manual's recipe, also after a lost connection",
      function*(sql, url) {
        const blocks = readFileSync(join(root, "docs/database.md"), "utf8").split(/^```(?:ts)?\n/m)
        const file = join(root, ".cache/wakeOn/recipe.ts")
        mkdirSync(join(file, ".."), { recursive: true })
        writeFileSync(file, blocks.find((block) => block.includes("pg.listen("))!)
        const recipe: {
          relay: (outbox: SqlOutbox.SqlOutbox<string>) => Effect.Effect<never, unknown, PgClient.PgClient>
          send: (outbox: SqlOutbox.SqlOutbox<string>, value: string) => Effect.Effect<unknown, unknown>
        } = yield* Effect.promise(() => import(file))

        const topic = textTopic()
        const [consumer, outbox, log] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic }), logs()]
        // Under another name of the table a commit wakes no relay, as in another process.
        const writer = yield* SqlOutbox.make({ topic, table: "public.pulsar_outbox" })
        const neverPolling = {
          ...outbox,
          relay: (options?: SqlOutbox.RelayOptions) => outbox.relay({ ...options, pollInterval: "1 hour" })
        }
        yield* Effect.forkScoped(log.within(Effect.provide(recipe.relay(neverPolling), database(url))))
        const sendAndReceive = (value: string) =>
          Effect.andThen(
            recipe.send(writer, value),
            Effect.map(valuesOf(consumer, 1), (values) => assert.deepStrictEqual(values, [value]))
          )
        yield* Effect.forEach(["a", "b", "c"], (value) => Effect.andThen(sendAndReceive(value), drained()))
        yield* until(
          sql`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'LISTEN%'`,
          ({ length }) => length > 0
        )
        yield* Effect.forEach(["d", "e", "f"], sendAndReceive)
        yield* logged(log, /the Stream of wakeOn has failed/)
      }
    )

    it.effect("runs a Stream again at once if it had worked for a while", () =>
      Effect.gen(function*() {
        const starts: Array<number> = []
        const run = Effect.gen(function*() {
          if (starts.push(yield* Clock.currentTimeMillis) === 4) yield* Effect.sleep("1 minute")
          return yield* starts.length < 5 ? Effect.fail("lost") : Effect.void
        })
        yield* Effect.forkChild(logs().within(wakeOn("t", Stream.fromEffect(run), yield* Latch.make())))
        yield* TestClock.adjust("2 minutes")
        assert.deepStrictEqual(starts, [0, 100, 300, 700, 60_800])
      }))

    test("leaves the polls when its Stream has ended", function*(sql) {
      const topic = textTopic()
      const outbox = yield* SqlOutbox.make({ topic })
      const writer = yield* SqlOutbox.make({ topic, table: "public.pulsar_outbox" })
      yield* Effect.forkScoped(outbox.relay({ wakeOn: Stream.empty, pollInterval: 10 }))
      for (const value of ["a", "b"]) yield* Effect.andThen(sql.withTransaction(writer.send(value)), drained())
    })
  })

  describe("an inbox", () => {
    test("counts each skip, and warns of one whose payload differs", function*() {
      const [input, output] = [textTopic(), textTopic()]
      const [ofInput, consumer] = [yield* subscribe(input), yield* subscribe(output)]
      yield* (yield* Producer.make({ topic: input })).send("order", { properties: { OUTBOX_ID: "17" } })
      const options = { properties: (yield* ofInput.receive).properties }
      yield* (yield* Producer.make({ topic: output })).sendAll(["invoice", "parcel", "invoice"], options)
      const messages = yield* receiveN(consumer, 3)
      const [inbox, log] = [yield* SqlInbox.make({ name: "n" }), logs()]
      assert.strictEqual(yield* numberOf("pulsar_inbox_duplicates"), 0)

      // A transaction that rolls back has skipped nothing.
      yield* Effect.flip(log.within(inbox.onceAll(() => Effect.fail("later"))(messages)))
      yield* log.within(Effect.forEach(messages, inbox.once(() => Effect.void)))
      assert.deepInclude((yield* states("pulsar_inbox_duplicates"))[0], { inbox: "n", count: 2 })
      assert.lengthOf(log.lines, 1)
      assert.include(
        log.lines[0],
        `skipped message ${messages[1].messageId}, whose id 17 came before with another payload`
      )
    })

    test("takes two unique claims of equal bytes for the same payload", function*() {
      const store = yield* Effect.provide(ClaimCheckStore.ClaimCheckStore, ClaimCheckStore.layerMemory)
      const topic = Topic.make(topicName(), {
        codec: ClaimCheck.wrap(Codec.string, { store, threshold: 0, keys: "unique" })
      })
      const [consumer, inbox, log] = [yield* subscribe(topic), yield* SqlInbox.make({ name: "n" }), logs()]
      yield* (yield* Producer.make({ topic })).sendAll(["a", "a", "b"], { properties: { OUTBOX_ID: "17" } })
      const messages = yield* receiveN(consumer, 3)
      yield* log.within(Effect.forEach(messages, inbox.once(() => Effect.void)))
      assert.deepStrictEqual(log.lines.map((line) => line.includes(`${messages[2].messageId},`)), [true])
    })

    test("warns of a long wait for an id, a commit or a connection, and so does a send", function*(sql, url) {
      const [inbox, outbox] = [yield* SqlInbox.make({ name: "n" }), yield* SqlOutbox.make({ topic: textTopic() })]
      const [log, hasBegun] = [logs(), yield* Deferred.make<void>()]
      // The second insert of a value waits for the first at its commit.
      yield* sql`CREATE TABLE seats (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)`
      const book = sql`INSERT INTO seats VALUES (1)`
      const hang = Effect.all([sql`LOCK pulsar_outbox`, book, Deferred.succeed(hasBegun, undefined), Effect.never])
      const oneConnection = yield* Layer.build(database(url, { maxConnections: 1 }))
      const narrow = yield* Effect.provide(SqlInbox.make({ name: "n", keep: Duration.infinity }), oneConnection)
      const vanished = yield* Effect.forkScoped(log.within(narrow.once(() => sql.withTransaction(hang))(withId("17"))))
      yield* Deferred.await(hasBegun)
      const waiting = yield* Effect.forkScoped(log.within(Effect.all([
        inbox.once(() => Effect.void)(withId("17")),
        inbox.once(() => book)(withId("18")),
        narrow.once(() => Effect.void)(withId("19")),
        sql.withTransaction(outbox.send("a"))
      ], { concurrency: "unbounded" })))
      for (const awaited of ["the id 17; another worker", "its commit", "a connection", "an insert"]) {
        yield* logged(log, new RegExp(`has waited 5 seconds, and keeps waiting, for ${awaited}`))
      }
      yield* Effect.andThen(Fiber.interrupt(vanished), Fiber.join(waiting))
      assert.deepStrictEqual([yield* countIds, yield* count("pulsar_outbox"), log.lines.length], [3, 1, 4])
    })
  })

  test("rows are stored as the samples of format 1, and those are relayed", function*(sql) {
    const released = readFileSync(join(import.meta.dirname, "format1.json"), "utf8")
    const topic = sampleTopic(topicName())
    const [consumer, outbox] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic })]
    yield* sendSamples(outbox)
    assert.deepStrictEqual(yield* storedSamples, JSON.parse(released))
    yield* sql`TRUNCATE pulsar_outbox`
    yield* sql`INSERT INTO pulsar_outbox (topic, format, options, schema, payload)
      SELECT ${topic.name}, format, options, schema, decode(payload, 'hex')
      FROM json_to_recordset(${released}::text::json) AS row (format smallint, options text, schema text, payload text)`
    yield* Effect.forkScoped(outbox.relay())
    yield* receiveSamples(consumer, ["1", "2", "3", "4"])
  })
})

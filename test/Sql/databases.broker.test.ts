/**
 * The outbox and the inbox on databases as companies run them: with standbys, poolers, row security and long transactions.
 */
import { assert, describe } from "@effect/vitest"
import { Context, Deferred, Effect, Fiber, Layer } from "effect"
import { SqlClient } from "effect/sql"
import { randomUUID } from "node:crypto"
import { type Message, Producer } from "../../src/index.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { textTopic } from "../conformance/support.ts"
import { startAddress } from "../servers/address.ts"
import { noPgbouncer, pgbouncerProgram, startPgbouncer } from "../servers/pgbouncer.ts"
import { startStandby } from "../servers/postgres.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { states } from "../support/metrics.ts"
import { isMissing } from "../support/skipping.ts"
import { burst } from "./burst.ts"
import { besidePostgres, drained, logged, published, subscribe, valuesOf, withId } from "./suite.ts"
import { count, database, running } from "./support.ts"

/** A further client, with the function that runs an effect on it. */
const connect = (...args: Parameters<typeof database>) =>
  Effect.map(Layer.build(database(...args)), (context) => ({
    sql: Context.get(context, SqlClient.SqlClient),
    on: <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.provide(effect, context)
  }))

/** A client that has only the rights that the manual names. */
const connectAsService = Effect.fnUntraced(function*(url: string, table: string) {
  const [sql, role] = [yield* SqlClient.SqlClient, `service_${randomUUID().slice(0, 8)}`]
  yield* sql`CREATE ROLE ${sql(role)} LOGIN`
  yield* sql`GRANT SELECT, INSERT, DELETE ON ${sql(table)} TO ${sql(role)}`
  return yield* connect(url.replace("postgres@", `${role}@`))
})

besidePostgres("on databases in production", ({ postgres, test }) => {
  describe("a relay publishes nothing that it can't delete, and says why", () => {
    const secured = "ALTER TABLE pulsar_outbox ENABLE ROW LEVEL SECURITY"
    const readable = "CREATE POLICY r ON pulsar_outbox FOR SELECT USING (true)"
    const obstacles: ReadonlyArray<readonly [string, ReadonlyArray<string>, RegExp]> = [
      ["a read-only database", ["ALTER DATABASE :name SET default_transaction_read_only = on"], /is read-only/],
      ["row security without a DELETE policy", [secured, readable], /at row 1, .* deleted 0 of 1 rows/],
      ["row security without a SELECT policy", [secured], /row security hides all rows/],
      [
        "a policy that keeps the first row",
        [secured, readable, "CREATE POLICY d ON pulsar_outbox FOR DELETE USING (id > 1)"],
        /at row 1, .* deleted 0 of 1 rows/
      ],
      ["a deferred foreign key", [
        "CREATE TABLE audit AS SELECT topic, id FROM pulsar_outbox",
        "ALTER TABLE audit ADD FOREIGN KEY (topic, id) REFERENCES pulsar_outbox DEFERRABLE INITIALLY DEFERRED"
      ], /at row 1, .* violates foreign key/]
    ]
    for (const [title, statements, reason] of obstacles) {
      test(title, function*(sql, url) {
        const [topic, log] = [textTopic(), logs()]
        const consumer = yield* subscribe(topic)
        yield* sql.withTransaction((yield* SqlOutbox.make({ topic })).sendAll(["1", "2"]))
        const { on } = yield* connectAsService(url, "pulsar_outbox")
        for (const statement of statements) yield* sql.unsafe(statement.replace(":name", url.split("/").at(-1)!))
        yield* Effect.forkScoped(log.within((yield* on(SqlOutbox.make({ topic }))).relay()))
        yield* Effect.raceFirst(
          logged(log, reason, 2),
          Effect.flatMap(consumer.receive, () => Effect.fail("published"))
        )
        assert.deepStrictEqual(yield* published(topic, consumer), [])
      })
    }

    test("a standby, until it is promoted", function*(sql, url) {
      const [topic, log] = [textTopic(), logs()]
      const consumer = yield* subscribe(topic)
      yield* sql.withTransaction((yield* SqlOutbox.make({ topic })).sendAll(["1", "2"]))
      const standby = yield* running(() => startStandby(postgres()))
      const client = yield* connect(url.replace(postgres().url, standby.url))
      const outbox = yield* client.on(SqlOutbox.make({ topic }))
      yield* Effect.forkScoped(log.within(outbox.relay()))
      yield* logged(log, /is held up/, 2)
      assert.deepStrictEqual(yield* published(topic, consumer), [])
      assert.include(log.lines[0], "connect the relay to the primary")
      assert.strictEqual((yield* outbox.backlog).rows, 2)
      assert.include((yield* Effect.flip(outbox.remove("1"))).message, "read-only")
      yield* Effect.andThen(client.sql`SELECT pg_promote()`, client.on(drained()))
      assert.deepStrictEqual(yield* published(topic, consumer), ["1", "2"])
    })
  })

  test(
    "with policies for row security, the manual's rights are enough for an operator and a relay",
    function*(sql, url) {
      const topic = textTopic()
      const consumer = yield* subscribe(topic)
      yield* sql.withTransaction((yield* SqlOutbox.make({ topic })).sendAll(["1", "2"]))
      yield* sql`ALTER TABLE pulsar_outbox ENABLE ROW LEVEL SECURITY`
      yield* sql`CREATE POLICY open ON pulsar_outbox USING (true)`
      const outbox = yield* (yield* connectAsService(url, "pulsar_outbox")).on(SqlOutbox.make({ topic }))
      yield* outbox.remove((yield* outbox.waiting())[0].id)
      assert.strictEqual((yield* outbox.backlog).rows, 1)
      yield* Effect.forkScoped(outbox.relay())
      assert.deepStrictEqual(yield* valuesOf(consumer, 1), ["2"])
    }
  )

  test("rows that row security hides don't count as an empty outbox", function*(sql, url) {
    const [topic, log] = [textTopic(), logs()]
    yield* sql.withTransaction((yield* SqlOutbox.make({ topic })).send("a"))
    yield* sql`ALTER TABLE pulsar_outbox ENABLE ROW LEVEL SECURITY`
    const outbox = yield* (yield* connectAsService(url, "pulsar_outbox")).on(SqlOutbox.make({ topic }))
    for (const call of [outbox.backlog, outbox.waiting(), outbox.remove("1")]) {
      assert.include((yield* Effect.flip<unknown, Error, never>(call)).message, "row security hides all rows")
    }
    yield* Effect.forkScoped(log.within(outbox.monitor({ interval: 10 })))
    yield* logged(log, /can't be counted.*row security hides all rows/)
    assert.isEmpty(yield* states("pulsar_outbox_waiting_rows"))
    yield* sql`CREATE POLICY tenant ON pulsar_outbox USING (topic = current_setting('app.topic', true))`
    yield* logged(log, /row security may hide rows/)
  })

  test("an inbox notices that it can't delete ids", function*(sql, url) {
    const log = logs()
    yield* sql.unsafe(SqlInbox.createTableSql())
    yield* sql`INSERT INTO pulsar_inbox (name, id, handled_at) VALUES ('n', 'old', now() - interval '8 days')`
    yield* sql`ALTER TABLE pulsar_inbox ENABLE ROW LEVEL SECURITY`
    yield* sql`CREATE POLICY r ON pulsar_inbox FOR SELECT USING (true)`
    yield* sql`CREATE POLICY i ON pulsar_inbox FOR INSERT WITH CHECK (true)`
    const inbox = yield* log.within((yield* connectAsService(url, "pulsar_inbox")).on(SqlInbox.make({ name: "n" })))
    // The inbox deletes the further rows of a message that it skips.
    const error = yield* Effect.flip(inbox.once(() => Effect.void)(withId("old")))
    assert.include(error.message, "deleted 0 of 2 rows")
    assert.strictEqual(yield* count("pulsar_inbox"), 1)
    yield* logged(log, /can't delete its old ids: .* row security/)
  })

  test("an inbox keeps no id of a message that is nacked by its id outside run", function*() {
    const topic = textTopic()
    const [inbox, consumer] = [yield* SqlInbox.make({ name: "n" }), yield* subscribe(topic)]
    yield* (yield* Producer.make({ topic })).send("a", { properties: { OUTBOX_ID: "1" } })
    yield* inbox.once(({ messageId }: Message.Message<string>) => consumer.nack(messageId))(yield* consumer.receive)
    assert.strictEqual(yield* count("pulsar_inbox"), 0)
  })

  test("a relay gives up a connection that goes mute at any statement, also the pool's only one", function*(sql, url) {
    const mutesAt = Effect.fnUntraced(function*(words: string) {
      const [topic, log] = [textTopic(), logs()]
      let times = 1
      const address = yield* running(() => startAddress(postgres().port, (sent) => sent.includes(words) && times-- > 0))
      const { on } = yield* connect(url.replace(postgres().url, address.url), { maxConnections: 1 })
      const consumer = yield* subscribe(topic)
      const outbox = yield* on(SqlOutbox.make({ topic }))
      const writer = yield* SqlOutbox.make({ topic })
      yield* sql.withTransaction(writer.send("a"))
      // Only a failed send leads to a ROLLBACK.
      const messageProperties = () => words === "ROLLBACK" && times > 0 ? Effect.die("once") : Effect.succeed({})
      const options = { pollInterval: 100, lockTimeout: "2 seconds", producer: { messageProperties } } as const
      yield* Effect.forkScoped(log.within(outbox.relay(options)))
      yield* logged(log, /is held up.* the database has not .* within the lockTimeout of 2s/)
      yield* until(writer.backlog, ({ rows }) => rows === 0)
      assert.deepStrictEqual([...new Set(yield* published(topic, consumer))], ["a"])
    })
    yield* sql.unsafe(SqlOutbox.createTableSql())
    const statements = ["count(*)", "BEGIN", "advisory", "DELETE", "COMMIT\0", "ROLLBACK"]
    yield* Effect.forEach(statements, mutesAt, { concurrency: "unbounded" })
  })

  for (const maxConnections of [1, 2]) {
    test(
      `messageProperties may use SQL while relays hold all ${maxConnections} connections of the pool`,
      function*(_, url) {
        const { on, sql } = yield* connect(url, { maxConnections })
        const messageProperties = () =>
          Effect.andThen(
            sql<{ a: string }>`SELECT 'b' AS a`,
            ([row]) => Effect.as(Effect.ignore(sql`SELECT 1 / 0`), row)
          )
        const relays = yield* Effect.forEach(
          Array.from({ length: maxConnections }, textTopic),
          Effect.fnUntraced(function*(topic) {
            const [consumer, outbox] = [yield* subscribe(topic), yield* on(SqlOutbox.make({ topic }))]
            yield* sql.withTransaction(outbox.send("a"))
            return { consumer, outbox }
          })
        )
        for (const { outbox } of relays) {
          yield* Effect.forkScoped(outbox.relay({ producer: { messageProperties } }))
        }
        for (const { consumer } of relays) {
          assert.include((yield* Effect.timeout(consumer.receive, "20 seconds")).properties, { a: "b" })
        }
        yield* until(count("pulsar_outbox"), (rows) => rows === 0)
      }
    )
  }

  test("a burst of ten times the rows costs the database about ten times as much", function*() {
    const [small, large] = [yield* burst(postgres().url, 2000), yield* burst(postgres().url, 20_000)]
    assert.isAtMost(large.rows, 12 * small.rows)
    assert.isAtMost(large.pages, 12 * small.pages)
  })

  test("an inbox reads each old id only twice to delete it, also without statistics", function*(sql, url) {
    yield* sql.unsafe(SqlInbox.createTableSql())
    yield* Effect.andThen(sql`ALTER TABLE pulsar_inbox SET (autovacuum_enabled = false)`, sql`VACUUM pulsar_inbox`)
    yield* sql`INSERT INTO pulsar_inbox (name, id, handled_at) SELECT 'n', n, now() - interval '8 days'
      FROM generate_series(1, 10000) AS n`
    // An idle connection is late with its statistics, so this client closes it.
    yield* (yield* connect(url, { idleTimeout: 200 })).on(SqlInbox.make({ name: "n" }))
    const statistics = sql<{ deleted: number; read: number }>`
      SELECT n_tup_del::int AS deleted, (seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes))::int AS read
      FROM pg_stat_user_tables`
    const [{ read }] = yield* until(statistics, ([{ deleted }]) => deleted === 10_000)
    assert.isAtMost(read, 25_000)
  })

  test("a row that commits during a burst is sent, although its id is lower", function*(sql) {
    const topic = textTopic()
    const [consumer, outbox] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic })]
    const [isStored, mayCommit] = [yield* Deferred.make<void>(), yield* Deferred.make<void>()]
    const values = Array.from({ length: 1200 }, (_, i) => String(i))
    const late = yield* Effect.forkScoped(sql.withTransaction(Effect.all([
      outbox.send("late 1"),
      Deferred.succeed(isStored, undefined),
      Deferred.await(mayCommit),
      outbox.send("late 2")
    ])))
    yield* Effect.andThen(Deferred.await(isStored), sql.withTransaction(outbox.sendAll(values)))
    // The commit comes in the second round, when the relay has looked ahead.
    const commit = Effect.andThen(Deferred.succeed(mayCommit, undefined), Fiber.await(late))
    const isLaterRound = Effect.map(Effect.orDie(outbox.backlog), ({ rows }) => rows < values.length)
    const messageProperties = () => Effect.as(Effect.when(commit, isLaterRound), {})
    yield* Effect.forkScoped(outbox.relay({ pollInterval: "1 hour", producer: { messageProperties } }))
    const received = yield* valuesOf(consumer, 1202)
    assert.sameMembers(received, [...values, "late 1", "late 2"])
    assert.isBelow(received.indexOf("late 1"), received.indexOf("late 2"))
  })

  test("a relay warns of the long transaction that keeps its deleted rows", function*(sql, url) {
    const [topic, log] = [textTopic(), logs()]
    yield* sql.unsafe(SqlOutbox.createTableSql())
    const outbox = yield* (yield* connectAsService(url, "pulsar_outbox")).on(SqlOutbox.make({ topic }))
    // An older snapshot of another database keeps no rows of this one.
    const other = yield* (yield* connect(`${postgres().url}/postgres`)).sql.reserve
    for (const statement of ["BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1"]) {
      yield* other.executeUnprepared(statement, [], undefined)
    }
    yield* sql`SELECT pg_current_xact_id()::text`
    const report = yield* sql.reserve
    yield* report.executeUnprepared("BEGIN ISOLATION LEVEL REPEATABLE READ", [], undefined)
    const [{ pid }] = yield* report.executeUnprepared("SELECT pg_backend_pid() AS pid", [], undefined)
    // A connection reports its statistics when it closes.
    yield* Effect.scoped(Effect.flatMap(connect(url), ({ sql }) =>
      Effect.andThen(
        sql`INSERT INTO pulsar_outbox (topic, format, options) SELECT ${topic.name}, 1, '{}' FROM generate_series(1, 60000)`,
        sql`DELETE FROM pulsar_outbox`
      )))
    yield* Effect.forkScoped(log.within(outbox.relay({ pollInterval: 50 })))
    yield* logged(log, /each round of the relay reads 60000 deleted rows/)
    assert.include(log.lines[0], `process ${pid}`)
  })

  describe.skipIf(isMissing(pgbouncerProgram, noPgbouncer))("behind PgBouncer", () => {
    test("the relay needs no setting, and an inbox names the one that it needs", function*(sql, url) {
      const [topic, log] = [textTopic(), logs()]
      const consumer = yield* subscribe(topic)
      const pooled = url.replace(postgres().url, (yield* running(() => startPgbouncer(postgres().port))).url)
      const [preparing, plain] = [
        yield* connect(pooled, { maxConnections: 1 }),
        yield* connect(pooled, { prepare: false })
      ]
      // Make the pooler open several connections.
      yield* Effect.replicateEffect(plain.sql`SELECT 1 FROM pg_sleep(0.2)`, 5, { concurrency: 5 })
      const [inbox, outbox] = yield* plain.on(Effect.all([SqlInbox.make({ name: "n" }), SqlOutbox.make({ topic })]))
      const relay = yield* Effect.forkScoped(log.within((yield* preparing.on(SqlOutbox.make({ topic }))).relay()))
      const values = ["1", "2", "3", "4", "5"]
      for (const value of values) yield* Effect.andThen(inbox.once(() => outbox.send(value))(withId(value)), drained())
      assert.deepStrictEqual([yield* published(topic, consumer), log.lines], [values, []])
      yield* Fiber.interrupt(relay)

      const other = yield* preparing.on(SqlInbox.make({ name: "other" }))
      yield* log.within(Effect.forEach(values, (value) => Effect.exit(other.once(() => sql`SELECT 1`)(withId(value)))))
      assert.lengthOf(log.lines, 1)
      assert.include(log.lines[0], "prepare: false")
    })
  })
})

/**
 * Mistakes that would lose or repeat work. Each is refused, and the program that follows the refusal's advice passes.
 */
import { assert, describe } from "@effect/vitest"
import { Context, Effect, Exit, Layer, Scope } from "effect"
import { SqlClient } from "effect/sql"
import { inspect } from "node:util"
import { Pool, type PoolClient } from "pg"
import { expect, it, onTestFinished, vi } from "vitest"
import { Consumer, Producer, PulsarClient, Reader, Topic } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { textTopic } from "../conformance/support.ts"
import { gate, rejects } from "../promises/support.ts"
import { noPgbouncer, pgbouncerProgram, startPgbouncer } from "../servers/pgbouncer.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { start } from "../support/memoryClient.ts"
import { isMissing } from "../support/skipping.ts"
import { pipeline } from "../Transaction/support.ts"
import { assertRefused, besidePostgres, logged, subscribe, valuesOf, withId } from "./suite.ts"
import { count, countIds, database, inboxIds, newDatabase, running } from "./support.ts"

const pay = "INSERT INTO payments DEFAULT VALUES"
const tenantTable = `CREATE TABLE tenant.pulsar_outbox (LIKE public.pulsar_outbox INCLUDING ALL)`

besidePostgres("mistakes with an outbox or an inbox", ({ broker, postgres, test }) => {
  describe("an inbox", () => {
    test("refuses a second subscription of a topic, whose own inbox then handles the message", function*() {
      const topic = textTopic()
      const [billing, mail] = yield* Effect.forEach(
        ["billing", "mail"],
        (subscription) => Consumer.make({ topic, subscription })
      )
      yield* (yield* Producer.make({ topic })).send("a", { properties: { OUTBOX_ID: "1" } })
      const [forBilling, forMail, handled] = [yield* billing.receive, yield* mail.receive, [] as Array<string>]
      const note = (name: string) => () => Effect.sync(() => handled.push(name))
      const inbox = yield* SqlInbox.make({ name: "billing" })
      yield* inbox.once(note("billing"))(forBilling)
      yield* assertRefused(inbox.once(note("mail"))(forMail), "InvalidConfigError", "an inbox with another name")
      yield* inbox.once(note("a duplicate"))(forBilling)
      yield* (yield* SqlInbox.make({ name: "mail" })).once(note("mail"))(forMail)
      // After a restart, a renamed subscription finds its ids.
      yield* (yield* SqlInbox.make({ name: "billing" })).once(note("renamed"))(forMail)
      assert.deepStrictEqual(handled, ["billing", "mail"])
    })

    test("ends the run of a second subscription, whose messages stay out of its retry topic", function*() {
      const [topic, inbox] = [textTopic(), yield* SqlInbox.make({ name: "billing" })]
      const billing = yield* Consumer.make({ topic, subscription: "billing" })
      const deadLetter = { maxRedeliverCount: 3, retryTopic: `${topic.name}-again` }
      const mail = yield* Consumer.make({ topic, subscription: "mail", type: "shared", deadLetter })
      yield* (yield* Producer.make({ topic })).send("a", { properties: { OUTBOX_ID: "1" } })
      yield* inbox.once(() => Effect.void)(yield* billing.receive)
      const run = mail.run(inbox.once(() => Effect.void), { onFailure: () => ({ reconsumeLater: 1 }) })
      yield* assertRefused(Effect.timeout(run, "20 seconds"), "InvalidConfigError", "an inbox with another name")
    })

    test("serves the subscriptions of other topics, and any readers", function*() {
      const [inbox, handled] = [
        yield* SqlInbox.make<string>({ name: "n", id: ({ value }) => value }),
        [] as Array<string>
      ]
      for (const name of ["a", "b"]) {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: name })
        yield* (yield* Producer.make({ topic })).send(name)
        const read = Effect.flatMap(Reader.make({ topic, start: "earliest" }), (reader) => reader.readNext)
        for (const next of [read, consumer.receive, read]) {
          yield* inbox.once(({ value }) => Effect.sync(() => handled.push(value)))(yield* next)
        }
      }
      assert.deepStrictEqual(handled, ["a", "b"])
    })

    test("is refused in runTransactions, and works in runBatches with an outbox", function*() {
      const { broker, client } = yield* start()
      const { consumer, feed, input, output } = yield* Effect.provideService(
        pipeline({ nackDelay: 10 }),
        PulsarClient.PulsarClient,
        client
      )
      const inbox = yield* SqlInbox.make<string>({ name: "n", id: ({ value }) => value })
      const outbox = yield* SqlOutbox.make({ topic: output })
      const handler = inbox.onceAll(() => outbox.send("row"))
      const isDone = until(Effect.sync(() => broker.backlog(input.name, "s")), (entries) => entries === 0)
      yield* feed("a")
      const run = Effect.timeout(consumer.runTransactions(handler), "20 seconds")
      yield* assertRefused(run, "InvalidConfigError", "use run or runBatches")
      assert.deepStrictEqual([yield* count("pulsar_inbox"), yield* count("pulsar_outbox")], [0, 0])
      yield* Effect.raceFirst(consumer.runBatches(handler), isDone)
      assert.deepStrictEqual([yield* countIds, yield* count("pulsar_outbox")], [1, 1])
    })

    const endsNoTransaction = Effect.gen(function*() {
      const sql = yield* SqlClient.SqlClient
      yield* sql`CREATE TABLE payments ()`
      const [inbox, other] = [yield* SqlInbox.make({ name: "a" }), yield* SqlInbox.make({ name: "b" })]
      const handle = <E>(handler: Effect.Effect<unknown, E>) => inbox.once(() => handler)(withId("1"))
      const paying = (statement: string) => Effect.andThen(sql.unsafe(pay), sql.unsafe(statement))
      for (const end of [Effect.fail("no credit"), Effect.void]) {
        const exit = yield* Effect.exit(handle(Effect.andThen(paying("COMMIT"), end)))
        assert.deepStrictEqual([yield* count("payments"), yield* count("pulsar_inbox")], [0, 0])
        assert.include(inspect(exit, { depth: 9 }), "use a savepoint")
      }
      for (const handler of [paying("ROLLBACK"), Effect.ignore(paying("COMMIT"))]) {
        assert.include(String(yield* Effect.flip(handle(handler))), "has ended the inbox's transaction")
      }
      assert.include(String(yield* Effect.flip(handle(paying("CLOSE ALL")))), "close its cursors by name")
      assert.isTrue(Exit.isFailure(yield* Effect.exit(handle(Effect.ignore(paying("SELECT 1 / 0"))))))
      // A failed handler leaves an outer transaction able to commit.
      yield* sql.withTransaction(Effect.flip(handle(Effect.fail("no credit"))))
      yield* handle(Effect.all([
        Effect.ignore(sql.withTransaction(paying("SELECT 1 / 0"))),
        sql`DECLARE own CURSOR FOR SELECT 1`,
        sql`CLOSE own`,
        other.once(() => sql.withTransaction(sql.unsafe(pay)))(withId("1"))
      ]))
      assert.deepStrictEqual([yield* count("payments"), yield* countIds], [1, 2])
    })

    test("fails a handler's own COMMIT, and allows savepoints and other inboxes", function*() {
      yield* endsNoTransaction
    })

    test("logs the cure for a handler's own COMMIT", function*(sql) {
      const [topic, inbox, log] = [textTopic(), yield* SqlInbox.make({ name: "n" }), logs()]
      const consumer = yield* subscribe(topic)
      yield* (yield* Producer.make({ topic })).send("order", { properties: { OUTBOX_ID: "1" } })
      yield* Effect.raceFirst(log.within(consumer.run(inbox.once(() => sql`COMMIT`))), logged(log, /handler failed/))
      assert.include(log.lines.join(), "use a savepoint")
    })

    describe.skipIf(isMissing(pgbouncerProgram, noPgbouncer))("behind PgBouncer", () => {
      test("fails a handler's own COMMIT", function*(_, url) {
        const pooled = url.replace(postgres().url, (yield* running(() => startPgbouncer(postgres().port))).url)
        const sql = Context.get(yield* Layer.build(database(pooled, { prepare: false })), SqlClient.SqlClient)
        yield* Effect.provideService(endsNoTransaction, SqlClient.SqlClient, sql)
      })
    })
  })

  test("an outbox refuses another search_path, whose table needs its own outbox", function*(sql) {
    const topic = textTopic()
    const [consumer, outbox] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic })]
    yield* Effect.andThen(sql`CREATE SCHEMA tenant`, sql.unsafe(tenantTable))
    const on = <A, E>(path: string, work: Effect.Effect<A, E>) =>
      sql.withTransaction(Effect.andThen(sql.unsafe(`SET LOCAL search_path = ${path}`), work))
    // The transaction commits, as if the application had caught the error.
    assert.include((yield* on("tenant", Effect.flip(outbox.send("lost")))).message, `"schema.name"`)
    assert.strictEqual(yield* count("tenant.pulsar_outbox"), 0)

    const [shared, own] = yield* Effect.forEach(
      ["public.pulsar_outbox", "tenant.pulsar_outbox"],
      (table) => SqlOutbox.make({ topic, table })
    )
    yield* on("public, tenant", outbox.send("a"))
    yield* on("tenant", Effect.all([shared.send("b"), own.send("c")]))
    const [{ id }] = yield* own.waiting()
    for (const call of [outbox.remove(id), outbox.backlog, outbox.waiting()]) {
      assert.include((yield* on("tenant", Effect.flip<unknown, Error, never>(call))).message, `"schema.name"`)
    }
    for (const it of [outbox, own]) yield* Effect.forkScoped(it.relay())
    assert.sameMembers(yield* valuesOf(consumer, 3), ["a", "b", "c"])
  })

  describe("with promises", () => {
    const context = { attempt: 1, signal: new AbortController().signal }
    const setUp = async (serviceUrl = broker.serviceUrl) => {
      const pool = new Pool({ connectionString: await Effect.runPromise(newDatabase(postgres().url)) })
      const client = new Promises.Client({ serviceUrl, logger: () => {} })
      const db: PoolClient = await pool.connect()
      onTestFinished(() => client.close().then(() => (db.release(), pool.end())))
      await pool.query("CREATE TABLE payments ()")
      const inbox = await client.createInbox({ pool, name: "n" })
      const count = async (table: string) => (await pool.query(`SELECT FROM ${table}`)).rowCount
      return { client, count, db, inbox, pool }
    }

    it("a COMMIT inside join fails, and the owner's commit after a failure passes", async () => {
      const { count, db, inbox } = await setUp()
      await db.query("BEGIN")
      const committing = inbox.join(db, withId("1"), () => db.query(`${pay}; COMMIT`).then(() => Promise.reject("no")))
      await expect(committing).rejects.toThrow("use a savepoint")
      assert.deepStrictEqual([await count("payments"), await count("pulsar_inbox")], [0, 0])
      await db.query("BEGIN")
      await inbox.join(db, withId("1"), () => Promise.reject("no")).catch(() => {})
      await Promise.all(["1", "2"].map((id) => inbox.join(db, withId(id), () => {})))
      await inbox.join(db, withId("3"), () => db.query(`SAVEPOINT own; ${pay}; RELEASE own`))
      await db.query("COMMIT")
      assert.deepStrictEqual([await count("payments"), await count(inboxIds)], [1, 3])
    })

    it.for([false, true])(
      "once is guarded past its db, and reports a refused commit; pooled: %s",
      async (isPooled, { skip }) => {
        skip(isPooled && isMissing(pgbouncerProgram, noPgbouncer))
        const { client, count, pool: direct } = await setUp()
        await direct.query("CREATE TABLE invoices (id int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
        const pooler = isPooled ? await startPgbouncer(postgres().port) : undefined
        const connectionString = direct.options.connectionString?.replace(postgres().url, (pooler ?? postgres()).url)
        let bare!: PoolClient
        const pool = new Pool({ connectionString, max: 1 }).on("acquire", (db) => bare = db)
        onTestFinished(() => client.close().then(() => pool.end()).finally(pooler?.stop))
        const inbox = await client.createInbox({ pool, name: "n" })
        const paying = (statement: string) => inbox.once(() => bare.query(`${pay}; ${statement}`))(withId("1"), context)
        await expect(paying("COMMIT")).rejects.toThrow("use a savepoint")
        await expect(paying("ROLLBACK")).rejects.toThrow("has ended the inbox's transaction")
        await expect(paying("CLOSE ALL")).rejects.toThrow("close its cursors by name")
        await expect(paying("INSERT INTO invoices VALUES (1), (1)")).rejects.toMatchObject({ code: "23505" })
        assert.deepStrictEqual([await count("payments"), await count("pulsar_inbox")], [0, 0])
        for (let copy = 0; copy < 2; copy++) await paying("SELECT 1")
        assert.deepStrictEqual([await count("payments"), await count(inboxIds)], [1, 1])
      }
    )

    it("the owner can't commit the id of a failed join that the inbox couldn't delete", async () => {
      const { count, db, inbox } = await setUp()
      await db.query("CREATE SCHEMA tenant; CREATE TABLE tenant.pulsar_inbox (LIKE pulsar_inbox)")
      await db.query("BEGIN")
      const work = () => db.query("SET LOCAL search_path = tenant").then(() => Promise.reject(new Error("no credit")))
      await expect(inbox.join(db, withId("1"), work)).rejects.toThrow("no credit")
      await expect(db.query("COMMIT")).rejects.toThrow("must not commit")
      assert.strictEqual(await count("pulsar_inbox"), 0)
    })

    it("a join that outlives its rollback leaves the client's next transaction sound", async () => {
      const { count, db, inbox } = await setUp()
      await db.query("BEGIN")
      await expect(inbox.join(db, withId("1"), () => db.query(`ROLLBACK; BEGIN; ${pay}`))).rejects.toThrow(
        "transaction"
      )
      await db.query("COMMIT")
      assert.deepStrictEqual([await count("payments"), await count("pulsar_inbox")], [1, 0])
    })

    it("an inbox refuses a second subscription, and runTransactions", async () => {
      const scope = Scope.makeUnsafe()
      onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)))
      const { serviceUrl } = await Effect.runPromise(Scope.provide(TestBroker.make(), scope))
      const [{ client, count, db, inbox }, topic] = [await setUp(serviceUrl), textTopic()]
      const subscribe = (subscription: string) =>
        client.subscribe({ topic, subscription, type: "shared", nackDelay: 1 })
      const [billing, mail] = [await subscribe("billing"), await subscribe("mail")]
      await (await client.createProducer({ topic })).send("a", { properties: { OUTBOX_ID: "1" } })
      await db.query("BEGIN")
      for (const handler of [inbox.onceAll(() => {}), (all: never) => inbox.joinAll(db, all, () => {})]) {
        await rejects(billing.runTransactions(handler as never), "InvalidConfigError", /use run or runBatches/)
      }
      await db.query("COMMIT")
      assert.strictEqual(await count("pulsar_inbox"), 0)
      const [first, handle] = [await mail.receive(), inbox.once(() => {})]
      await handle(first, context)
      const audit = await client.subscribe({ topic, subscription: "audit", initialPosition: "earliest" })
      await rejects(audit.run(handle), "InvalidConfigError", /another name/)
    })

    it("an outbox refuses another search_path, and another database", async () => {
      const [{ client, count, db, pool }, other] = [await setUp(), await setUp()]
      const outbox = await client.createOutbox({ pool, topic: textTopic() })
      await other.pool.query(await Promises.createTableSql("outbox"))
      await db.query(`CREATE SCHEMA tenant; ${tenantTable}; BEGIN; SET LOCAL search_path = tenant`)
      await other.db.query("BEGIN")
      for (const it of [db, other.db]) await rejects(outbox.send(it, "a"), "NotAllowedError", /its relay reads/)
      await db.query("SET LOCAL search_path = public, tenant")
      await outbox.send(db, "a")
      for (const it of [db, other.db]) await it.query("COMMIT")
      const counts = [count("tenant.pulsar_outbox"), other.count("pulsar_outbox"), count("pulsar_outbox")]
      assert.deepStrictEqual(await Promise.all(counts), [0, 0, 1])
    })

    it("a client's next transaction doesn't wait for a send of the one before", async () => {
      const { client, db, pool } = await setUp()
      const [old, slow] = [gate<Uint8Array>(), gate<Uint8Array>()]
      const encode = (text: string) => text === "old" ? old.promise : text === "slow" ? slow.promise : Buffer.from(text)
      const codec = Promises.Codec.make({ contentType: "text/plain", encode, decode: String })
      const outbox = await client.createOutbox({ pool, topic: Topic.make("a", { codec }) })
      onTestFinished(() => old.resolve(Buffer.from("old")))
      await db.query("BEGIN")
      const late = outbox.send(db, "old").catch(String)
      await vi.waitUntil(async () =>
        (await pool.query("SELECT FROM pg_locks WHERE locktype = 'transactionid'")).rowCount
      )
      await db.query("ROLLBACK; BEGIN")
      const sends = Promise.all([outbox.send(db, "slow"), outbox.send(db, "quick")])
      await pool.query("SELECT pg_sleep(0.05)")
      slow.resolve(Buffer.from("slow"))
      await sends
      await db.query("COMMIT")
      old.resolve(Buffer.from("old"))
      assert.include(await late, "no open SQL transaction")
      const { rows } = await pool.query("SELECT payload FROM pulsar_outbox ORDER BY id")
      assert.deepStrictEqual(rows.map(({ payload }) => String(payload)), ["slow", "quick"])
    }, 30_000)
  })
})

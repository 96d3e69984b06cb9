/**
 * The outbox and the inbox in the transactions of pg, Kysely and Drizzle, on a real PostgreSQL and a real Pulsar.
 */
import * as api from "@opentelemetry/api"
import { drizzle } from "drizzle-orm/node-postgres"
import { Effect } from "effect"
import { CamelCasePlugin, Kysely, PostgresDialect, sql } from "kysely"
import { Pool } from "pg"
import { assert, describe, expect, it, onTestFinished, vi } from "vitest"
import { Client, type ClientOptions, Codec, createTableSql, type SqlTransaction, Topic } from "../../src/promises.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { textTopic } from "../conformance/support.ts"
import { besidePostgres, withId } from "../Sql/suite.ts"
import { database, newDatabase, pulsar } from "../Sql/support.ts"
import { activeHeaders, headersOf, inRequest, startSdk } from "./openTelemetry.ts"
import { gate, rejects } from "./support.ts"

type Work = (transaction: SqlTransaction, run: (statement: string) => Promise<unknown>) => Promise<unknown>

/** `outside` is what a user might pass by mistake. */
const libraries: Record<
  string,
  (pool: Pool) => { outside: SqlTransaction; transact: (work: Work) => Promise<unknown> }
> = {
  pg: (pool) => ({
    outside: pool,
    transact: async (work) => {
      const db = await pool.connect()
      try {
        await db.query("BEGIN")
        await work(db, (statement) => db.query(statement))
        await db.query("COMMIT")
      } catch (error) {
        await db.query("ROLLBACK")
        throw error
      } finally {
        db.release()
      }
    }
  }),
  Kysely: (pool) => {
    const db = new Kysely({ dialect: new PostgresDialect({ pool }), plugins: [new CamelCasePlugin()] })
    return {
      outside: db,
      transact: (work) => db.transaction().execute((trx) => work(trx, (it) => sql.raw(it).execute(trx)))
    }
  },
  Drizzle: (pool) => {
    const db = drizzle(pool)
    return { outside: db, transact: (work) => db.transaction((tx) => work(tx, (it) => tx.execute(it))) }
  }
}

const write = "INSERT INTO effects DEFAULT VALUES"
const fail = () => Promise.reject(new Error("no credit"))
const context = { attempt: 1, signal: new AbortController().signal }

besidePostgres("PostgreSQL with promises", ({ broker, postgres }) => {
  const setUp = async (options: Partial<ClientOptions> = {}) => {
    const url = await Effect.runPromise(newDatabase(postgres().url))
    const pool = new Pool({ connectionString: url }).on("error", () => {})
    const client = new Client({ serviceUrl: broker.serviceUrl, logLevel: "silent", ...options })
    // The pool ends only if it has got all its connections back.
    onTestFinished(() => client.close().then(() => pool.end()))
    await pool.query("CREATE TABLE effects ()")
    const topic = textTopic()
    return {
      client,
      pool,
      topic,
      url,
      outbox: await client.createOutbox({ pool, topic }),
      inbox: await client.createInbox({ pool, name: "billing" }),
      subscribe: () => client.subscribe({ topic, subscription: "s" }),
      count: async (table: string) => (await pool.query(`SELECT FROM ${table}`)).rowCount
    }
  }

  describe.each(Object.keys(libraries))("%s", (name) => {
    it("a commit publishes in order, and a rollback nothing", async () => {
      const { outbox, pool, subscribe } = await setUp()
      const [consumer, { transact }] = [await subscribe(), libraries[name](pool)]
      await expect(transact((tx) => outbox.send(tx, "lost").then(fail))).rejects.toThrow("no credit")
      const values = Array.from({ length: 1200 }, (_, i) => `${i} ' $1 \0 订单`)
      await transact((tx) => outbox.sendAll(tx, values, { key: "k" }))
      void outbox.relay()
      for (const value of values) assert.strictEqual((await consumer.receive()).value, value)
    })

    it("the pool is refused, and nothing is written", async () => {
      const { count, inbox, outbox, pool } = await setUp()
      const { outside } = libraries[name](pool)
      await rejects(outbox.send(outside, "a"), "NotAllowedError", /not the pool/)
      await rejects(inbox.join(outside, withId("1"), fail), "NotAllowedError", /not the pool/)
      assert.deepStrictEqual([await count("pulsar_outbox"), await count("pulsar_inbox")], [0, 0])
    })

    it("a send that outlives its rollback stores nothing", async () => {
      const { client, count, pool } = await setUp()
      const [encoding, rolledBack] = [gate(), gate<Uint8Array>()]
      const codec = Codec.make({
        contentType: "text/plain",
        encode: () => (encoding.resolve(), rolledBack.promise),
        decode: String
      })
      const outbox = await client.createOutbox({ pool, topic: Topic.make("late", { codec }) })
      let sent!: Promise<string>
      await expect(
        libraries[name](pool).transact((tx) => Promise.all([sent = outbox.send(tx, "a"), encoding.promise.then(fail)]))
      )
        .rejects.toThrow("no credit")
      rolledBack.resolve(Uint8Array.of(1))
      await expect(sent).rejects.toThrow(/transaction/i)
      assert.strictEqual(await count("pulsar_outbox"), 0)
    })

    it("five concurrent duplicates have one effect, also after failures that were caught", async () => {
      const { count, inbox, pool } = await setUp()
      const [{ transact }, message] = [libraries[name](pool), withId("1")]
      await expect(transact((tx, run) => inbox.join(tx, message, () => run("SELECT 1 / 0").catch(() => {}))))
        .rejects.toMatchObject({ code: "25P02" })
      await transact((tx) => inbox.join(tx, message, fail).catch(() => {}))
      await Promise.all(
        Array.from({ length: 5 }, () => transact((tx, run) => inbox.join(tx, message, () => run(write))))
      )
      assert.strictEqual(await count("effects"), 1)
    })
  })

  it("a commit after the send wakes the relay, and so does wake", async () => {
    const { client, outbox, pool, subscribe, topic } = await setUp()
    const [consumer, { transact }] = [await subscribe(), libraries.pg(pool)]
    void outbox.relay({ pollInterval: "1 hour" })
    for (const value of ["a", "b"]) {
      await transact((tx, run) => outbox.send(tx, value).then(() => run("SELECT pg_sleep(0.05)")))
      assert.strictEqual((await consumer.receive()).value, value)
    }
    const other = await client.createOutbox({ pool, topic })
    await transact((tx) => other.send(tx, "c"))
    outbox.wake()
    assert.strictEqual((await consumer.receive()).value, "c")
  })

  it("a handler that runs on after its timeout writes nothing", async () => {
    const { client, count, inbox, subscribe, topic } = await setUp()
    const [consumer, retried, late] = [await subscribe(), gate(), gate<unknown>()]
    await (await client.createProducer({ topic })).send("a", { properties: { OUTBOX_ID: "1" } })
    let calls = 0
    void consumer.run(
      inbox.once(async (_, { db }) => {
        if (calls++ > 0) return db.query(write).then(() => retried.resolve())
        await retried.promise
        late.resolve(db.query(write))
      }),
      { timeout: 500, retry: { times: Infinity, min: 1 } }
    )
    await expect(late.promise).rejects.toThrow("closed")
    await vi.waitUntil(() => count("pulsar_inbox"), 60_000)
    assert.strictEqual(await count("effects"), 1)
  })

  it("a handler fails if it has caught an SQL error, or its connection is lost", async () => {
    const { count, inbox, pool } = await setUp()
    const caught = inbox.once((_, { db }) => db.query("SELECT 1 / 0").catch(() => {}))
    await rejects(caught(withId("1"), context) as Promise<void>, "NotAllowedError", /rolled back/)
    const cut = inbox.once(async (_, { db }) => {
      const { rows: [{ pid }] } = await db.query<{ pid: number }>("SELECT pg_backend_pid() AS pid")
      await Promise.all([
        new Promise<void>((resolve) => db.on("end", resolve)),
        pool.query("SELECT pg_terminate_backend($1)", [pid])
      ])
    })
    await expect(cut(withId("1"), context)).rejects.toThrow("connection")
    assert.strictEqual(await count("pulsar_inbox"), 0)
  })

  it("a handler can neither commit nor release its connection", async () => {
    const { count, inbox } = await setUp()
    const nested = inbox.once((_, { db }) => drizzle(db).transaction((tx) => tx.execute(write)))
    await expect(nested(withId("1"), context)).rejects.toMatchObject({
      cause: { message: expect.stringContaining("use inbox.join") }
    })
    const releasing = inbox.once((_, { db }) => db.query(write).then(fail).finally(() => db.release()))
    await expect(releasing(withId("1"), context)).rejects.toThrow("no credit")
    await inbox.once(async (_, { db }) => {
      for (const statement of ["SAVEPOINT a", write, "ROLLBACK TO a"]) await drizzle(db).execute(statement)
    })(withId("2"), context)
    assert.deepStrictEqual([await count("effects"), await count("pulsar_inbox")], [0, 1])
    assert.throws(() => inbox.once(undefined as never), "must be a function")
  })

  it("sends that overlap keep their order, and read their values at once", async () => {
    const { client, pool, subscribe, topic: { name } } = await setUp()
    const encode = ({ text }: { text: string }) =>
      text === "slow" ? pool.query("SELECT pg_sleep(0.1)").then(() => Buffer.from(text)) : Buffer.from(text)
    const codec = Codec.make({ contentType: "text/plain", encode, decode: fail })
    const [consumer, outbox] = [
      await subscribe(),
      await client.createOutbox({ pool, topic: Topic.make(name, { codec }) })
    ]
    await libraries.Drizzle(pool).transact((tx) => {
      const values = [{ text: "quick" }]
      const sends = [outbox.send(tx, { text: "slow" }), outbox.sendAll(tx, values)]
      values.pop()!.text = "changed"
      return Promise.all(sends)
    })
    void outbox.relay()
    for (const text of ["slow", "quick"]) assert.strictEqual((await consumer.receive()).value, text)
  })

  it("the Effect API shares its tables", async () => {
    const { inbox, outbox, pool, subscribe, topic, url } = await setUp()
    const consumer = await subscribe()
    await libraries.pg(pool).transact((tx) => outbox.send(tx, "a"))
    const message = await Effect.gen(function*() {
      yield* Effect.forkScoped((yield* SqlOutbox.make({ topic })).relay())
      const message = yield* Effect.promise(() => consumer.receive())
      yield* (yield* SqlInbox.make({ name: "billing" })).once(() => Effect.void)(message)
      return message
    }).pipe(Effect.scoped, Effect.provide([database(url), pulsar(broker.serviceUrl)]), Effect.runPromise)
    const fresh: Array<unknown> = []
    await inbox.onceAll((all) => fresh.push(...all.map(({ value }) => value)))([message, withId("new")], context)
    assert.deepStrictEqual([message.value, fresh], ["a", ["new"]])
    assert.strictEqual(await createTableSql("inbox", { table: "a" }), SqlInbox.createTableSql({ table: "a" }))
  })

  it("an operator lists and removes a large row, with plain values", async () => {
    const { outbox, pool } = await setUp()
    await libraries.pg(pool).transact((tx) => outbox.send(tx, "a".repeat(5e6)))
    expect(await outbox.backlog()).toEqual({ rows: 1, oldestAge: expect.any(Number) })
    const [{ id, payloadBytes }] = await outbox.waiting()
    assert.deepStrictEqual([payloadBytes, (await outbox.remove(id))?.payload?.length, await outbox.remove(id)], [
      5e6,
      5e6,
      undefined
    ])
  })

  it("a trace and its baggage pass the outbox and the inbox", async () => {
    const { pathsTo } = startSdk()
    const { client, inbox, outbox, pool, subscribe } = await setUp({ tracing: api })
    const seen = gate<object>()
    void (await subscribe()).run(inbox.once(() => seen.resolve(activeHeaders())))
    await inRequest(headersOf(1), () => libraries.Kysely(pool).transact((tx) => outbox.send(tx, "a")))
    void outbox.relay()
    assert.deepStrictEqual(await seen.promise, headersOf(1))
    await client.close()
    assert.sameMembers(pathsTo(""), ["request", "request > send", "request > send > process"])
  })
})

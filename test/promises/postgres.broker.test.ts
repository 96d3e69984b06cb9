/**
 * The outbox and the inbox in the transactions of pg, Kysely and Drizzle, on a real PostgreSQL and a real Pulsar.
 */
import * as api from "@opentelemetry/api"
import { drizzle } from "drizzle-orm/node-postgres"
import { Effect } from "effect"
import { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect, sql } from "kysely"
import { Pool, type PoolClient, type PoolConfig, Query } from "pg"
import { assert, describe, expect, it, onTestFinished, vi } from "vitest"
import {
  ClaimCheck,
  Client,
  type ClientOptions,
  Codec,
  createTableSql,
  type Queryable,
  type SqlTransaction,
  Topic
} from "../../src/promises.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { textTopic } from "../conformance/support.ts"
import { besidePostgres, withId } from "../Sql/suite.ts"
import { database, inboxIds, newDatabase, pulsar } from "../Sql/support.ts"
import { activeHeaders, headersOf, inRequest, inSpan, startSdk } from "./openTelemetry.ts"
import { claimsInMemory, gate, rejects } from "./support.ts"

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
    const db = new Kysely({
      dialect: new PostgresDialect({ pool }),
      plugins: [new CamelCasePlugin(), new ParseJSONResultsPlugin()]
    })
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

/** Type parsers that change every type, and any text that is JSON or has spaces around it. */
const types = {
  getTypeParser: (oid: number) => (text: string) =>
    oid !== 25 ? { text } : /^(\[|\d+$)/.test(text) ? JSON.parse(text) : text.trim()
}

/** Its clients take one statement at a time and only texts as parameters, and ignore a query's `types`, as those of `pg.native` do. */
const likeNative = (pool: Pool) => ({
  connect: async () => {
    const db = await pool.connect()
    return {
      query: (config: string | { readonly text: string }, given?: Array<unknown>) => {
        const text = typeof config === "string" ? config : config.text
        const values = given?.map((it) =>
          it instanceof Uint8Array ? String(Buffer.isBuffer(it) ? it : Buffer.from(it)) : it
        )
        return db.query({ text, values, queryMode: "extended" } as { text: string })
      },
      getTypeParser: db.getTypeParser.bind(db),
      release: db.release,
      on: db.on.bind(db),
      off: db.off.bind(db)
    }
  }
})

besidePostgres("PostgreSQL with promises", ({ broker, postgres }) => {
  const setUp = async (options: Partial<ClientOptions> = {}, config?: PoolConfig) => {
    const url = await Effect.runPromise(newDatabase(postgres().url))
    const pool = new Pool({ connectionString: url, ...config }).on("error", () => {})
    const codes: Array<unknown> = []
    const client = new Client({ serviceUrl: broker.serviceUrl, logger: ({ code }) => codes.push(code), ...options })
    // The pool ends only if it has got all its connections back.
    onTestFinished(() => client.close().then(() => pool.end()))
    await pool.query("CREATE TABLE effects ()")
    const topic = textTopic()
    return {
      client,
      codes,
      pool,
      topic,
      url,
      outbox: await client.createOutbox({ pool, topic }),
      inbox: await client.createInbox({ pool, name: "billing" }),
      subscribe: () => client.subscribe({ topic, subscription: "s" }),
      count: async (table: string) => (await pool.query(`SELECT FROM ${table}`)).rowCount
    }
  }

  it("a close ends a send that waits for a hanging store, and aborts the store's call", async () => {
    const { client, pool, topic } = await setUp()
    const asked = gate<AbortSignal>()
    const store: ClaimCheck.Store = {
      put: (_key, _bytes, { signal }) => (asked.resolve(signal), gate().promise),
      get: () => undefined
    }
    const codec = ClaimCheck.wrap(Codec.string, { store, threshold: 0, timeout: "1 hour" })
    const outbox = await client.createOutbox({ pool, topic: Topic.make(topic.name, { codec }) })
    const failed = rejects(libraries["pg"](pool).transact((tx) => outbox.send(tx, "a")), "AlreadyClosedError")
    const signal = await asked.promise
    await Promise.all([client.close(), failed])
    assert.isTrue(signal.aborted)
  })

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

    it.each([{}, { types }])("plugins and type parsers make no new id a duplicate: %j", async (config) => {
      const { inbox, pool } = await setUp({}, config)
      const [ids, handled] = [["[7,1]", "7", " 订单 ", "{}"], [] as Array<string>]
      for (const some of [ids.slice(0, 2), ids]) {
        await libraries[name](pool).transact((tx) =>
          inbox.joinAll(tx, some.map(withId), (fresh) => handled.push(...fresh.map(({ value }) => value)))
        )
      }
      assert.deepStrictEqual(handled, ids)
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

    it("sends that outlive a rollback to their savepoint store nothing, and those from before it all", async () => {
      const { client, pool } = await setUp()
      const rolledBack = gate()
      const encode = (text: string) => rolledBack.promise.then(() => Buffer.from(text))
      const codec = Codec.make({ contentType: "text/plain", encode, decode: String })
      const outbox = await client.createOutbox({ pool, topic: Topic.make("late", { codec }) })
      await libraries[name](pool).transact(async (tx, run) => {
        const sendMany = (value: string) =>
          Promise.allSettled(Array.from({ length: 300 }, () => outbox.send(tx, value)))
        const before = sendMany("before")
        await run("SAVEPOINT a")
        const inside = sendMany("inside")
        await run("ROLLBACK TO a")
        const after = sendMany("after")
        rolledBack.resolve()
        await Promise.all([before, after])
        for (const outcome of await inside) assert.match(String(Object(outcome).reason), /savepoint/)
      })
      const { rows } = await pool.query(
        "SELECT encode(payload, 'escape') AS value, count(*)::int FROM pulsar_outbox GROUP BY 1"
      )
      assert.sameDeepMembers(rows, [{ value: "before", count: 300 }, { value: "after", count: 300 }])
    })

    it("a COMMIT inside join fails", async () => {
      const { count, inbox, pool } = await setUp()
      const work: Work = (tx, run) => inbox.join(tx, withId("1"), () => run(write).then(() => run("COMMIT")))
      await expect(libraries[name](pool).transact(work)).rejects.toThrow()
      assert.deepStrictEqual([await count("effects"), await count("pulsar_inbox")], [0, 0])
    })

    it("a declined message fails the commit, even if the error of join is caught", async () => {
      const { client, count, inbox, pool, subscribe, topic } = await setUp()
      const [consumer, { transact }] = [await subscribe(), libraries[name](pool)]
      await (await client.createProducer({ topic })).send("a", { properties: { OUTBOX_ID: "1" } })
      const message = await consumer.receive()
      const decline: Work = (tx, run) =>
        rejects(
          inbox.join(tx, message, () => run(write).then(() => consumer.nack(message))),
          "NotAllowedError",
          /declined/
        )
      const error = await transact((tx, run) => decline(tx, run).then(() => decline(tx, run))).catch((it) =>
        it.cause ?? it
      )
      assert.include(String(error), "a declined message commits nothing")
      await transact(async (tx, run) => {
        await run("SAVEPOINT a").then(() => decline(tx, run)).then(() => run("ROLLBACK TO a"))
        await inbox.join(tx, withId("2"), () => run(write))
      })
      assert.deepStrictEqual([await count("effects"), await count(inboxIds)], [1, 1])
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

  it.each(["hex", "escape"])("the relay ignores type parsers, with bytea_output %s", async (form) => {
    const { outbox, pool, subscribe } = await setUp({}, { types, options: `-c bytea_output=${form}` })
    const [consumer, value] = [await subscribe(), "\\x \\101 \0 订单"]
    await libraries.pg(pool).transact((tx) => outbox.send(tx, value))
    expect(await outbox.backlog()).toMatchObject({ rows: 1 })
    void outbox.relay()
    assert.strictEqual((await consumer.receive()).value, value)
  })

  it("an id that the inbox has not inserted is an error, and so is an adapter without rows", async () => {
    const { inbox, outbox, pool } = await setUp()
    await pool.query(`
      CREATE FUNCTION shout() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.id = upper(NEW.id); RETURN NEW; END';
      CREATE TRIGGER shout BEFORE INSERT ON pulsar_inbox FOR EACH ROW EXECUTE FUNCTION shout()`)
    await expect(inbox.once(fail)(withId("a"), context)).rejects.toThrow("didn't insert")
    const bare = {
      query: async (text: string, values?: Array<unknown>): Promise<any> => (await pool.query(text, values)).rows
    }
    await rejects(outbox.send(bare, "a"), "InvalidConfigError", /must give \{ rows \}/)
  })

  it("a handler's own COMMIT doesn't make its redelivery a duplicate", async () => {
    const { count, inbox } = await setUp()
    const script = `-- note\nBEGIN; ${write}; COMMIT`
    await expect(inbox.once((_, { db }) => db.query(script).then(fail))(withId("1"), context)).rejects.toThrow(
      "use inbox.join"
    )
    assert.strictEqual(await count("effects"), 0)
  })

  it("a failed send removes its claim check's object, unless its row may commit", async () => {
    const { client, codes, count, pool } = await setUp()
    const [{ objects, topic }, { transact }] = [claimsInMemory(), libraries.pg(pool)]
    const outbox = await client.createOutbox({ pool, topic })
    const failures: ReadonlyArray<Work> = [
      () => outbox.send(pool, "a"),
      (tx) => outbox.send(tx, "a", { sequenceId: 1 } as never),
      (tx) => outbox.sendAll(tx, ["a", "b"], (_, index) => ({ eventTime: index === 0 ? 1 : NaN })),
      (tx, run) => run("SELECT 1 / 0").catch(() => outbox.send(tx, "a"))
    ]
    for (const work of failures) {
      await expect(transact(work)).rejects.toThrow(/transaction|sequenceId|eventTime/)
      assert.strictEqual(objects.size, 0)
    }
    await transact((tx) => {
      const query: Queryable["query"] = (text, values) =>
        (tx as Queryable).query(text, values).then((result) => result.command === "INSERT" ? fail() : result)
      return expect(outbox.send({ query }, "a")).rejects.toThrow("no credit")
    })
    assert.deepStrictEqual([objects.size, await count("pulsar_outbox")], [1, 1])
    assert.include(codes, "claim_not_sent")
  })

  it("a rollback removes its claim checks' objects, and spares those of open and committed transactions", async () => {
    const { client, inbox, pool } = await setUp()
    const { objects, topic } = claimsInMemory()
    const outbox = await client.createOutbox({ pool, topic })
    const rollBack = (name: string) =>
      expect(libraries[name](pool).transact((tx) => outbox.sendAll(tx, ["a", "b"]).then(fail))).rejects.toThrow(
        "no credit"
      )
    await libraries.pg(pool).transact((tx) => outbox.send(tx, "committed"))
    await libraries.pg(pool).transact(async (open) => {
      await outbox.send(open, "open")
      for (const name in libraries) await rollBack(name)
      await expect(inbox.once((_, { db }) => outbox.send(db, "a").then(fail))(withId("1"), context)).rejects.toThrow(
        "no credit"
      )
      await vi.waitUntil(() => objects.size <= 2, 20_000)
    })
    await rollBack("pg")
    await client.close()
    assert.deepStrictEqual([...objects.values()].map((it) => Buffer.from(it).toString()), ["committed", "open"])
  })

  it("a client of pg whose query is wrapped gets its statements as text", async () => {
    const { client, pool: { options }, subscribe, topic } = await setUp()
    const pool = new Pool(options).on("connect", (db: Queryable) => {
      const query = db.query.bind(db)
      db.query = (text, values) => query(`/* shop */ ${text}`, values)
    })
    onTestFinished(() => client.close().then(() => pool.end()))
    const [consumer, outbox] = [await subscribe(), await client.createOutbox({ pool, topic })]
    await libraries.pg(pool).transact((tx) => outbox.send(tx, "a"))
    void outbox.relay()
    assert.strictEqual((await consumer.receive()).value, "a")
  })

  it("overlapping calls leave at most one statement in the queue of pg, and never join its next transaction", async () => {
    const { client, count, inbox, outbox, pool } = await setUp()
    const [other, db] = [await client.createOutbox({ pool, topic: textTopic() }), await pool.connect()]
    onTestFinished(() => db.release())
    const query = db.query.bind(db) as (...args: Array<unknown>) => Promise<unknown>
    let [running, most] = [0, 0]
    Object.assign(db, {
      query: (...args: Array<unknown>) => {
        most = Math.max(most, ++running)
        return query(...args).finally(() => running--)
      }
    })
    const sends = () => [outbox, other, outbox, other, outbox].map((it) => it.send(db, "a"))
    await query("BEGIN")
    await Promise.all([...sends(), inbox.join(db, withId("1"), () => Promise.all(sends()))])
    await query("COMMIT; BEGIN")
    const late = Promise.allSettled(sends())
    await query("ROLLBACK; BEGIN")
    await Promise.all([late, ...sends()])
    await query("COMMIT")
    assert.deepStrictEqual([most, await count("pulsar_outbox")], [2, 15])
  })

  it("a send that begins during another's insert doesn't survive a rollback to their savepoint", async () => {
    const { count, outbox, pool } = await setUp()
    await libraries.pg(pool).transact(async (tx, run) => {
      const [db, inserting] = [tx as Queryable, gate()]
      const query = db.query.bind(db)
      db.query = (...args) => (args[0].startsWith("INSERT") && inserting.resolve(), query(...args))
      await run("SAVEPOINT a")
      const first = outbox.send(tx, "a")
      await inserting.promise
      await Promise.allSettled([first, outbox.send(tx, "b"), run("ROLLBACK TO a")])
    })
    assert.strictEqual(await count("pulsar_outbox"), 0)
  })

  it("a handler of once succeeds without a send that it has rolled back", async () => {
    const { client, count, inbox, pool } = await setUp()
    const ended = gate<Uint8Array>()
    const codec = Codec.make({ contentType: "text/plain", encode: () => ended.promise, decode: String })
    const outbox = await client.createOutbox({ pool, topic: Topic.make("late", { codec }) })
    await inbox.once(async (_, { db }) => {
      await db.query("SAVEPOINT a")
      await Promise.all([outbox.send(db, "a"), fail()]).catch(() => db.query("ROLLBACK TO a"))
      setImmediate(() => ended.resolve(Uint8Array.of(1)))
    })(withId("1"), context)
    assert.deepStrictEqual([await count("pulsar_outbox"), await count(inboxIds)], [0, 1])
  })

  it("both work with a client that takes one statement and only texts, as that of pg.native does", async () => {
    const { client, count, outbox, pool, subscribe } = await setUp()
    const inbox = await client.createInbox({ pool: likeNative(pool), name: "native" })
    const handle = inbox.once((_, { db }) => db.query(write))
    for (const id of ["1", "1", "2"]) await handle(withId(id), context)
    const caught = inbox.once((_, { db }) => Promise.resolve(db.query("SELECT 1 / 0")).catch(() => {}))
    await rejects(caught(withId("3"), context) as Promise<void>, "NotAllowedError", /rolled back/)
    assert.strictEqual(await count("effects"), 2)
    const [consumer, value] = [await subscribe(), String.raw`{"path":"C:\\101"}`]
    await inbox.once((_, { db }) => outbox.send(db, value))(withId("4"), context)
    void outbox.relay()
    assert.strictEqual((await consumer.receive()).value, value)
  })

  it("no call of an outbox depends on the type parsers of a client like that of pg.native", async () => {
    const { client, codes, pool, subscribe, topic } = await setUp({}, { types })
    const outbox = await client.createOutbox({ pool: likeNative(pool), topic })
    const large = "é".repeat(2_200_000)
    const values = ["[1]", " a ", "", "removed", large]
    for (const value of values) await libraries.pg(pool).transact((tx) => outbox.send(tx, value, { key: "k" }))
    const waiting = await outbox.waiting()
    assert.deepStrictEqual(
      waiting.map(({ id, key, payloadBytes, reason }) => [id, key, payloadBytes, reason]),
      values.map((value, index) => [String(index + 1), "k", Buffer.byteLength(value), undefined])
    )
    assert.strictEqual((await outbox.backlog()).rows, 5)
    const { format, id, payload } = (await outbox.remove("4"))!
    assert.deepStrictEqual([format, id, Buffer.from(payload!).toString()], [1, "4", "removed"])

    const consumer = await subscribe()
    void outbox.relay()
    for (const value of ["[1]", " a ", "", large]) assert.isTrue((await consumer.receive()).value === value)
    await vi.waitUntil(async () => (await outbox.backlog()).rows === 0, 60_000)
    assert.isEmpty(codes.filter(Boolean))
  })

  it("300 delayed rows of one key take one trip to the broker", async () => {
    const { client, count, outbox, pool, topic } = await setUp()
    await libraries.pg(pool).transact(async (tx) => {
      for (let i = 0; i < 300; i++) await outbox.send(tx, "reminder", { key: "k", deliverAfter: "1 hour" })
    })
    // The relay deletes a wave's rows just before it sends them.
    let waves = 0
    const counted = new Pool(pool.options).on("connect", (db) => {
      const query = db.query.bind(db) as Queryable["query"]
      Object.assign(db, {
        query: (text: string, values: []) => (waves += Number(text.startsWith("DELETE")), query(text, values))
      })
    })
    onTestFinished(() => client.close().then(() => counted.end()))
    void (await client.createOutbox({ pool: counted, topic })).relay()
    await vi.waitUntil(async () => await count("pulsar_outbox") === 0, 60_000)
    assert.strictEqual(waves, 1)
  })

  it("polls are hidden from an instrumented driver, and the application's calls are not", async () => {
    const { spans } = startSdk()
    const { client, outbox, pool, topic } = await setUp()
    let calls = 0
    const instrument = (target: any, name: string) => {
      const original = target[name].bind(target)
      target[name] = (...args: Array<unknown>) => (calls++, inSpan(name, () => original(...args)))
    }
    const traced = new Pool(pool.options).on("connect", (db) => instrument(db, "query"))
    onTestFinished(() => client.close().then(() => traced.end()))
    instrument(traced, "connect")
    const polled = await client.createOutbox({ pool: traced, topic })
    await client.createInbox({ pool: traced, name: "a", keep: 5 })
    const before = spans().length
    void polled.relay({ pollInterval: 5 })
    void polled.monitor({ interval: 5 })
    await libraries.pg(pool).transact((tx) => outbox.send(tx, "a"))
    await vi.waitUntil(async () => calls > 100 && (await outbox.backlog()).rows === 0, 60_000)
    assert.strictEqual(spans().length, before)
    await polled.backlog()
    assert.isAbove(spans().length, before)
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
    assert.deepStrictEqual([await count("effects"), await count(inboxIds)], [0, 1])
    assert.throws(() => inbox.once(undefined as never), "must be a function")
  })

  it("after a handler's success, its connection refuses each form of query without throwing, and can't be ended", async () => {
    const { count, inbox, pool } = await setUp()
    let late!: PoolClient
    await inbox.once((_, { db }) => void (late = db))(withId("1"), context)
    const forms: ReadonlyArray<(done: (error: unknown) => void) => unknown> = [
      (done) => late.query(write).catch(done),
      (done) => late.query(write, done),
      (done) => late.query(write, [], done),
      (done) => late.query({ text: write, callback: done } as never),
      (done) => late.query(new Query(write)).on("error", done),
      (done) => late.query(new Query(write) as never, done)
    ]
    for (const form of forms) {
      const failed = gate<unknown>()
      form(failed.resolve)
      assert.include(String(await failed.promise), "await each query")
    }
    const { totalCount } = pool
    await Promise.all([late.end(), new Promise((resolve) => late.end(resolve))])
    assert.deepStrictEqual([pool.totalCount, await count("effects"), await count(inboxIds)], [totalCount, 0, 1])
  })

  it("a handler's refused ROLLBACK rejects, and fails the handler even if it is caught", async () => {
    const { count, inbox } = await setUp()
    const errors: Array<unknown> = []
    const caught = inbox.once((_, { db }) =>
      db.query(write).then(() => db.query("ROLLBACK").catch((it) => errors.push(it)))
    )
    await rejects(caught(withId("1"), context) as Promise<void>, "NotAllowedError", /use inbox.join/)
    assert.deepStrictEqual([errors.length, await count("effects")], [1, 0])
  })

  it("a handler's transaction waits for an outbox's send that it hasn't awaited, and fails with it", async () => {
    const { count, inbox, outbox } = await setUp()
    await inbox.once((_, { db }) => void outbox.send(db, "a"))(withId("1"), context)
    const inTurn = async (db: Parameters<typeof outbox.send>[0]) => {
      for (const value of ["b", "c", "d"]) await outbox.send(db, value)
    }
    await inbox.once((_, { db }) => void inTurn(drizzle(db)))(withId("2"), context)
    const refused = inbox.once((_, { db }) => void outbox.send(db, 1 as never).catch(() => {}))
    await expect(refused(withId("3"), context)).rejects.toMatchObject({ reason: { _tag: "EncodeError" } })
    assert.deepStrictEqual([await count("pulsar_outbox"), await count(inboxIds)], [4, 2])
  })

  it("a handler's context keeps its signal in a spread, a derived object and a proxy", async () => {
    const { inbox } = await setUp()
    const signals = new Set<AbortSignal>()
    await inbox.once((_, given) => {
      for (const it of [given, { ...given }, Object.create(given), new Proxy(given, {})]) signals.add(it.signal)
    })(withId("1"), context)
    assert.deepStrictEqual([...signals].map(({ aborted }) => aborted), [false])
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

  it("a send from inside an encoding waits for no other call, and a failed call gives up its place", async () => {
    const { client, pool, topic: { name } } = await setUp()
    let sendInside: () => Promise<unknown>
    const encode = async (text: string) => {
      await pool.query("SELECT 1")
      if (text === "outer") await sendInside()
      return text === "refused" ? fail() : Buffer.from(text)
    }
    const codec = Codec.make({ contentType: "text/plain", encode, decode: fail })
    const outbox = await client.createOutbox({ pool, topic: Topic.make(name, { codec }) })
    await libraries.pg(pool).transact((tx) => {
      sendInside = () => outbox.send(tx, "inner")
      return Promise.allSettled([outbox.send(tx, "outer"), outbox.send(tx, "refused"), outbox.sendAll(tx, ["a", "b"])])
    })
    const { rows } = await pool.query("SELECT payload FROM pulsar_outbox ORDER BY id")
    assert.deepStrictEqual(rows.map(({ payload }) => String(payload)), ["inner", "outer", "a", "b"])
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
    assert.deepStrictEqual(
      [payloadBytes, (await outbox.remove(id))?.payload?.length, await outbox.remove(id)],
      [5e6, 5e6, undefined]
    )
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

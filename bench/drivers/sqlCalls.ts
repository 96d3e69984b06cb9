/**
 * Makes single calls of the outbox or the inbox, each in a transaction of its own, or does the same with SQL by hand.
 *
 * `sqlCalls.ts` copies this file into each checkout, so it imports no other driver. It answers each message of its parent with
 * a round's microseconds of CPU time for one call.
 */
import { PgClient } from "@effect/sql-pg"
import { Effect, ManagedRuntime, Redacted, Schema, Scope } from "effect"
import { Client, Codec, type Message, Topic } from "effect-pulsar/promises"
import * as SqlInbox from "effect-pulsar/SqlInbox"
import * as SqlOutbox from "effect-pulsar/SqlOutbox"
import { startTestBroker } from "effect-pulsar/testing/promises"
import { randomUUID } from "node:crypto"
import { Pool, type PoolClient } from "pg"

export interface Task {
  readonly url: string
  readonly api: "Effect" | "promises"
  readonly call: "outbox.send" | "inbox.once"
  /** `"replay"` sends the package's own statements on bare `pg`, so it needs the API `"promises"`. */
  readonly way: "package" | "byHand" | "replay"
  readonly calls: number
}

const { api, call, calls, url, way }: Task = JSON.parse(process.argv[2])
const isByHand = way === "byHand"

const Order = Schema.Struct({
  id: Schema.String,
  customer: Schema.String,
  lines: Schema.Array(Schema.Struct({ price: Schema.Finite, quantity: Schema.Int, sku: Schema.String }))
})
type Order = typeof Order.Type
const topic = Topic.make("persistent://public/default/orders", { codec: Codec.json(Order) })

const pool = new Pool({ connectionString: url })
const client = new Client({ serviceUrl: (await startTestBroker()).serviceUrl })

/** The inbox reads more of a received message than of one that a test has made. */
const receiveOrders = async () => {
  const orders = Array.from({ length: calls }, (_, i): Order => ({
    id: `order-${i}`,
    customer: `customer-${i}`,
    lines: [0, 1, 2].map((k) => ({ price: (1875 + i + k) / 100, quantity: k + 1, sku: `sku-${i + k}` }))
  }))
  await using consumer = await client.subscribe({ topic, subscription: "billing" })
  await using producer = await client.createProducer({ topic })
  await producer.sendAll(orders, () => ({ properties: { OUTBOX_ID: randomUUID() } }))
  const messages: Array<Message<Order>> = []
  while (messages.length < calls) messages.push(await consumer.receive())
  await Promise.all(messages.map((message) => consumer.ack(message)))
  return messages
}
const messages = await receiveOrders()

const columnsOf = (order: Order) => ({
  options: JSON.stringify({ key: order.customer, properties: { OUTBOX_ID: randomUUID() } }),
  payload: Buffer.from(JSON.stringify(order))
})

const withEffect = Effect.gen(function*() {
  const sql = yield* PgClient.PgClient
  const outbox = yield* SqlOutbox.make({ topic })
  const inbox = yield* SqlInbox.make({ name: "billing" })
  const bill = ({ value }: Message<Order>) => sql`INSERT INTO invoices VALUES (${value.id})`

  const send = ({ value }: Message<Order>) => sql.withTransaction(outbox.send(value, { key: value.customer }))
  const sendByHand = ({ value }: Message<Order>) => {
    const { options, payload } = columnsOf(value)
    return sql.withTransaction(
      sql`INSERT INTO pulsar_outbox (topic, format, options, payload) VALUES (${topic.name}, 1, ${options}, ${payload})`
    )
  }
  const onceByHand = (message: Message<Order>) =>
    sql.withTransaction(Effect.flatMap(
      sql`INSERT INTO pulsar_inbox (name, id) VALUES ('billing', ${message.properties["OUTBOX_ID"]})
        ON CONFLICT (name, id) DO NOTHING RETURNING id`,
      ({ length }) => length > 0 ? bill(message) : Effect.void
    ))

  const one: (message: Message<Order>) => Effect.Effect<unknown, unknown> = call === "outbox.send"
    ? isByHand ? sendByHand : send
    : isByHand
    ? onceByHand
    : inbox.once(bill)
  return () => Effect.runPromise(Effect.forEach(messages, one, { discard: true }))
})

const withPromises = async () => {
  const outbox = await client.createOutbox({ pool, topic })
  const inbox = await client.createInbox({ pool, name: "billing" })
  const bill = ({ value }: Message<Order>, db: PoolClient) => db.query("INSERT INTO invoices VALUES ($1)", [value.id])
  const transact = async (work: (db: PoolClient) => Promise<unknown>) => {
    const db = await pool.connect()
    await db.query("BEGIN")
    await work(db)
    await db.query("COMMIT")
    db.release()
  }

  const send = ({ value }: Message<Order>) => transact((db) => outbox.send(db, value, { key: value.customer }))
  const sendByHand = ({ value }: Message<Order>) =>
    transact((db) => {
      const { options, payload } = columnsOf(value)
      const insert = "INSERT INTO pulsar_outbox (topic, format, options, payload) VALUES ($1, 1, $2, $3)"
      return db.query(insert, [topic.name, options, payload])
    })
  const handler = inbox.once((message: Message<Order>, { db }) => bill(message, db))
  const context = { attempt: 1, signal: new AbortController().signal }
  const once = (message: Message<Order>) => handler(message, context)
  const onceByHand = (message: Message<Order>) =>
    transact(async (db) => {
      const mark =
        "INSERT INTO pulsar_inbox (name, id) VALUES ('billing', $1) ON CONFLICT (name, id) DO NOTHING RETURNING id"
      const { rows } = await db.query(mark, [message.properties["OUTBOX_ID"]])
      if (rows.length > 0) await bill(message, db)
    })

  const one = call === "outbox.send" ? isByHand ? sendByHand : send : isByHand ? onceByHand : once
  if (way === "replay") return record(one)
  return async () => {
    for (const message of messages) await one(message)
  }
}

type Statement = readonly [text: string, values?: Array<unknown>]

/** Records the statements of each message's call. The result sends them again. */
const record = async (one: (message: Message<Order>) => unknown) => {
  const transactions: Array<Array<Statement>> = []
  // The calls run one after the other, so the pool lends this connection to all.
  const db = await pool.connect()
  const query = db.query.bind(db) as (...statement: Statement) => Promise<unknown>
  Object.assign(db, { query: (...statement: Statement) => (transactions.at(-1)!.push(statement), query(...statement)) })
  db.release()
  for (const message of messages) {
    transactions.push([])
    await one(message)
  }
  Reflect.deleteProperty(db, "query")
  return async () => {
    for (const statements of transactions) {
      const db = await pool.connect()
      for (const [text, values] of statements) await db.query(text, values)
      db.release()
    }
  }
}

await pool.query("CREATE TABLE IF NOT EXISTS invoices (id text)")
const callAll = api === "promises"
  ? await withPromises()
  : await ManagedRuntime.make(PgClient.layer({ url: Redacted.make(url) }))
    .runPromise(Scope.provide(withEffect, Scope.makeUnsafe()))

process.on("disconnect", () => process.exit())
process.on("message", async () => {
  await pool.query("TRUNCATE pulsar_outbox, pulsar_inbox, invoices")
  const before = process.cpuUsage()
  await callAll()
  const { system, user } = process.cpuUsage(before)
  const { rowCount } = await pool.query(`SELECT FROM ${call === "outbox.send" ? "pulsar_outbox" : "invoices"}`)
  if (rowCount !== calls) throw new Error(`${calls} calls have written ${rowCount} rows`)
  process.send!((system + user) / calls)
})
process.send!(0)

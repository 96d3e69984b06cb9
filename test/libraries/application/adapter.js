/**
 * `node adapter.js LIBRARY` uses the outbox and the inbox through the manual's adapter.
 */
import { Client, Codec, Topic } from "effect-pulsar/promises"
import assert from "node:assert/strict"
import { randomBytes, randomUUID } from "node:crypto"
import { Pool } from "pg"

const [name, url] = [process.argv[2], process.env.DATABASE_URL]
const insert = "INSERT INTO effects DEFAULT VALUES"

const libraries = {
  async prisma() {
    const [{ PrismaClient }, { PrismaPg }] = [await import("./generated/client.ts"), await import("@prisma/adapter-pg")]
    const transactionOptions = { maxWait: 60_000, timeout: 60_000 }
    const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }), transactionOptions })
    return { db, write: (tx) => tx.effects.create({ data: {} }), close: () => db.$disconnect() }
  },
  async typeorm() {
    const db = await new (await import("typeorm")).DataSource({ type: "postgres", url }).initialize()
    return { db, write: (manager) => manager.query(insert), close: () => db.destroy() }
  },
  async knex() {
    const db = (await import("knex")).default({ client: "pg", connection: url })
    return { db, write: (trx) => trx.raw(insert), close: () => db.destroy() }
  },
  async sequelize() {
    const db = new (await import("sequelize")).Sequelize(url, { logging: false })
    return { db, write: (transaction) => db.query(insert, { transaction }), close: () => db.close() }
  },
  async postgres() {
    const { default: postgres } = await import("postgres")
    const db = postgres(url, { transform: postgres.pascal })
    return { db, write: (tx) => tx.unsafe(insert), close: () => db.end() }
  }
}

const { close, db, write } = await libraries[name]()
const transact = (await import(`./${name}.ts`)).transact.bind(undefined, db)
const fail = () => Promise.reject(new Error("no credit"))

const pool = new Pool({ connectionString: url })
await pool.query("CREATE TABLE effects (id serial PRIMARY KEY)")
const count = async (table) => (await pool.query(`SELECT FROM ${table}`)).rowCount
const codes = []
const client = new Client({ serviceUrl: process.env.PULSAR_URL, logger: ({ code }) => codes.push(code) })
const topic = Topic.make(`adapter-${randomUUID()}`, { codec: Codec.bytes })
const outbox = await client.createOutbox({ pool, topic })
const inbox = await client.createInbox({ pool, name: "billing", id: ({ key }) => key })
const consumer = await client.subscribe({ topic, subscription: "s", type: "shared" })

// A rollback, also to a savepoint, an ended transaction and a transaction without its adapter store nothing.
await assert.rejects(transact((adapter) => outbox.send(adapter, randomBytes(1)).then(fail)), /no credit/)
await assert.rejects(outbox.send(await transact(async (adapter) => adapter), randomBytes(1)))
await assert.rejects(
  transact((_, tx) => outbox.send(tx, randomBytes(1))),
  ({ reason }) => reason._tag === "InvalidConfigError"
)
await transact(async (adapter) => {
  await adapter.query("SAVEPOINT a", [])
  await Promise.allSettled([outbox.send(adapter, randomBytes(1)), adapter.query("ROLLBACK TO a", [])])
})
assert.equal(await count("pulsar_outbox"), 0)

// A commit publishes the same bytes, in order.
const values = Array.from({ length: 1200 }, (_, size) => randomBytes(size))
const keyOf = (index) => index % 2 === 0 ? `[${index},1]` : `${index} ' " \\ $1 $$ ? :a \0 订单`
await transact((adapter) => outbox.sendAll(adapter, values, (_, index) => ({ key: keyOf(index) })))
void outbox.relay({ producer: { batching: false } })
const messages = []
for (const [index, value] of values.entries()) {
  const message = messages[index] = await consumer.receive()
  assert.deepEqual([message.key, Buffer.from(message.value)], [keyOf(index), value])
}

// A failure and a nack leave no id, even if they are caught.
const [first, nacked, ...rest] = messages
await assert.rejects(transact((adapter, tx) => inbox.join(adapter, first, () => write(tx).then(fail))), /no credit/)
await transact((adapter) => assert.rejects(inbox.join(adapter, first, fail), /no credit/))
const decline = (adapter, tx) => inbox.join(adapter, nacked, () => write(tx).then(() => consumer.nack(nacked)))
await assert.rejects(transact(decline), /has declined/)
// Sequelize warns of a failed commit.
console.warn = () => {}
await assert.rejects(transact((adapter, tx) => assert.rejects(decline(adapter, tx), /has declined/)), /commits nothing/)
assert.deepEqual([await count("pulsar_inbox"), await count("effects")], [0, 0])

// Duplicates have one effect.
await Promise.all([1, 2, 3].map(() => transact((adapter, tx) => inbox.join(adapter, first, () => write(tx)))))
assert.equal(await count("effects"), 1)
let fresh
await transact((adapter) => inbox.joinAll(adapter, [first, ...rest], (all) => fresh = all.map(({ key }) => key)))
assert.deepEqual(fresh, rest.map(({ key }) => key))

await client.close()
await Promise.all([pool.end(), close()])
assert.deepEqual(codes.filter((code) => /^(in|out)box_/.test(code)), [])
console.log("passed")

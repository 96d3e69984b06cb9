/**
 * Lets a handler's insert fail in each library, and checks the error text of its dead letter.
 */
import { PrismaPg } from "@prisma/adapter-pg"
import { drizzle } from "drizzle-orm/node-postgres"
import { integer, pgTable, text } from "drizzle-orm/pg-core"
import { Client, Codec, letterInfo, Topic } from "effect-pulsar/promises"
import Knex from "knex"
import assert from "node:assert/strict"
import { randomUUID } from "node:crypto"
import { Pool } from "pg"
import postgres from "postgres"
import { Sequelize } from "sequelize"
import { DataSource } from "typeorm"
import { PrismaClient } from "./generated/client.ts"

const url = process.env.DATABASE_URL
const pool = new Pool({ connectionString: url })
await pool.query("CREATE TABLE users (email text PRIMARY KEY, age int CHECK (age > 0))")
const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) })
const typeorm = await new DataSource({ type: "postgres", url }).initialize()
const knex = Knex({ client: "pg", connection: url })
const sequelize = new Sequelize(url, { logging: false })
const sql = postgres(url)

const inserts = {
  drizzle: (rows) => drizzle(pool).insert(pgTable("users", { email: text(), age: integer() })).values(rows),
  prisma: (data) => prisma.users.createMany({ data }),
  typeorm: (rows) => typeorm.createQueryBuilder().insert().into("users", ["email", "age"]).values(rows).execute(),
  knex: (rows) => knex("users").insert(rows),
  knexRaw: (rows) => knex.raw(`/* shop */ ${knex("users").insert(rows)}`),
  sequelize: (rows) => sequelize.getQueryInterface().bulkInsert("users", rows),
  postgres: (rows) => sql`INSERT INTO users ${sql(rows)}`
}
const email = `o'SECRET - "SECRET"}\nSECRET`
const failures = [
  [4711, /users_pkey/],
  [-4711, /users_age_check/],
  [47114711471147, /out of range/],
  [email, /type integer|Expected Int/]
]

const client = new Client({ serviceUrl: process.env.PULSAR_URL, logLevel: "silent" })
const [topic, dead] = [1, 2].map(() => Topic.make(`reasons-${randomUUID()}`, { codec: Codec.string }))
const letters = await client.subscribe({ topic: dead, subscription: "s" })
const consumer = await client.subscribe({ topic, subscription: "s", deadLetter: { topic: dead.name } })
const producer = await client.createProducer({ topic })
let insert
void consumer.run(async () => insert(), { onFailure: () => "deadLetter" })

const wrong = []
for (const name in inserts) {
  for (const [age, reason] of failures) {
    for (const length of [2, 500]) {
      insert = () => inserts[name](Array.from({ length }, () => ({ email, age })))
      await producer.send("a")
      const { message } = letterInfo(await letters.receive()).error
      if (!reason.test(message) || /SECRET|4711/.test(message)) wrong.push(`${name}: ${message}`)
    }
  }
}
await client.close()
await Promise.all([pool.end(), prisma.$disconnect(), typeorm.destroy(), knex.destroy(), sequelize.close(), sql.end()])
assert.deepEqual(wrong, [])
console.log("passed")

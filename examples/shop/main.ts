/**
 * A service without Effect that loses no order and bills none twice. `POST /orders` stores an order and its message in one SQL
 * transaction, and a worker writes the invoice. All of that is one trace.
 *
 *     npm install fastify zod pg drizzle-orm
 *     npm install @opentelemetry/{api,core,context-async-hooks,sdk-trace,exporter-trace-otlp-http}
 *     PULSAR_URL=pulsar://127.0.0.1:6650 DATABASE_URL=postgres://postgres@127.0.0.1/shop node main.ts
 *     curl localhost:3000/orders --json '{ "id": "1", "customer": "c7", "cents": 950 }'
 */
import * as api from "@opentelemetry/api"
import { drizzle } from "drizzle-orm/node-postgres"
import { integer, pgTable, text } from "drizzle-orm/pg-core"
import { Client, Codec, Topic } from "effect-pulsar/promises"
import Fastify from "fastify"
import { Pool } from "pg"
import { z } from "zod"
import { inSpan, provider } from "./telemetry.ts"

const { DATABASE_URL, HTTP_PORT = "3000", PULSAR_URL = "pulsar://127.0.0.1:6650", TOPIC = "shop" } = process.env

const Order = z.object({ id: z.string(), customer: z.string(), cents: z.int32().positive() })
const topic = Topic.make(TOPIC, { codec: Codec.standard(Order) })
const orders = pgTable("orders", { id: text().primaryKey(), customer: text().notNull(), cents: integer().notNull() })
const invoices = pgTable("invoices", { id: text().notNull(), cents: integer().notNull() })

const app = Fastify({ logger: { level: "warn" } })
const pool = new Pool({ connectionString: DATABASE_URL })
// Without these listeners, the loss of a connection ends the process.
pool.on("error", () => {}).on("connect", (connection) => connection.on("error", (error) => app.log.warn(error)))
const db = drizzle(pool)
await db.execute(`
  CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, customer text NOT NULL, cents integer NOT NULL);
  CREATE TABLE IF NOT EXISTS invoices (id text NOT NULL, cents integer NOT NULL)`)

const pulsar = new Client({ serviceUrl: PULSAR_URL, logger: app.log, tracing: api })
const outbox = await pulsar.createOutbox({ pool, topic })
const inbox = await pulsar.createInbox({ pool, name: "billing" })
const billing = await pulsar.subscribe({ topic, subscription: "billing", type: "shared", initialPosition: "earliest" })

app.post("/orders", async (request, reply) => {
  const { data: order, error } = Order.safeParse(request.body)
  if (error) return reply.code(400).send(z.flattenError(error))
  const place = () =>
    db.transaction(async (tx) => {
      await tx.insert(orders).values(order)
      await outbox.send(tx, order, { key: order.customer })
      // The rollback takes the message back too.
      if (order.cents > 100_000) throw Object.assign(new Error("the credit limit is exceeded"), { statusCode: 402 })
    })
  await inSpan("POST /orders", place, api.propagation.extract(api.ROOT_CONTEXT, request.headers))
  return reply.code(202).send()
})
app.get("/ready", async (_, reply) => reply.code(await pulsar.isReady() ? 200 : 503).send())

const invoicing = billing.run((message) => {
  const { cents, id } = message.value
  return db.transaction((tx) =>
    inbox.join(tx, message, () => inSpan("write invoice", () => tx.insert(invoices).values({ id, cents })))
  )
}, { concurrency: 4, retry: { times: 5 } })

// Fastify calls this hook after its last request. Handlers need the pool and make spans, so the client closes first.
app.addHook("onClose", async () => {
  await pulsar.close()
  await Promise.all([pool.end(), provider.shutdown()])
})
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => app.close())

const listening = app.listen({ host: "127.0.0.1", port: Number(HTTP_PORT) }).then((url) => console.log(url))
// If the consumer or the relay fails for good, the process ends with its error.
await Promise.all([invoicing, outbox.relay(), listening])

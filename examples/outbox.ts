/**
 * A shop stores each order and publishes it in one SQL transaction. A worker writes one invoice for each order.
 *
 *     npm install @effect/sql-pg
 *     DATABASE_URL=postgres://postgres@127.0.0.1:5432/postgres PULSAR_URL=pulsar://127.0.0.1:6650 node outbox.ts
 *
 * It creates the tables shop_orders, shop_invoices, pulsar_outbox and pulsar_inbox.
 */
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import { PgClient } from "@effect/sql-pg"
import { Config, Effect, Layer, Schedule, Schema } from "effect"
import { Codec, Consumer, NodeTransport, PulsarClient, Topic } from "effect-pulsar"
import * as SqlInbox from "effect-pulsar/SqlInbox"
import * as SqlOutbox from "effect-pulsar/SqlOutbox"
import { SqlClient } from "effect/sql"

class Order extends Schema.Class<Order>("Order")({ id: Schema.String, customer: Schema.String, cents: Schema.Int }) {}

const orders = Topic.make("shop-orders", { codec: Codec.json(Order) })

const worker = Effect.gen(function*() {
  const sql = yield* SqlClient.SqlClient
  const inbox = yield* SqlInbox.make({ name: "billing" })
  const consumer = yield* Consumer.make({ topic: orders, subscription: "billing", type: "keyShared" })
  yield* consumer.run(inbox.once(({ value }) => sql`INSERT INTO shop_invoices VALUES (${value.id}, ${value.cents})`))
})

const shop = Effect.fn(function*(outbox: SqlOutbox.SqlOutbox<Order>) {
  const sql = yield* SqlClient.SqlClient
  const place = (order: Order) =>
    Effect.andThen(
      sql`INSERT INTO shop_orders VALUES (${order.id}, ${order.customer}, ${order.cents})`,
      outbox.send(order, { key: order.customer })
    )
  const paid = new Order({ id: crypto.randomUUID(), customer: "c-1", cents: 1200 })
  const declined = new Order({ id: crypto.randomUUID(), customer: "c-1", cents: 9900 })

  // The rollback takes the message with it.
  yield* sql.withTransaction(Effect.andThen(place(declined), Effect.fail("card declined"))).pipe(Effect.ignore)
  yield* sql.withTransaction(place(paid))

  const invoicesOf = ({ id }: Order) =>
    Effect.map(sql`SELECT 1 FROM shop_invoices WHERE order_id = ${id}`, (rows) => rows.length)
  yield* Effect.repeat(invoicesOf(paid), { until: (count) => count > 0, schedule: Schedule.spaced("100 millis") })
  console.log(`invoices for the paid order: ${yield* invoicesOf(paid)}`)
  console.log(`invoices for the declined order: ${yield* invoicesOf(declined)}`)
})

const program = Effect.gen(function*() {
  const sql = yield* SqlClient.SqlClient
  yield* sql`CREATE TABLE IF NOT EXISTS shop_orders (id text PRIMARY KEY, customer text, cents int)`
  yield* sql`CREATE TABLE IF NOT EXISTS shop_invoices (order_id text, cents int)`
  const outbox = yield* SqlOutbox.make({ topic: orders })
  const relay = outbox.relay({ producer: { initialSubscription: "billing" } })
  // In production these three run for good, in one process or in many. Here the shop's end stops the other two.
  yield* Effect.raceAllFirst([shop(outbox), relay, worker])
})

const database = PgClient.layerConfig({ url: Config.Redacted("DATABASE_URL") })
const pulsar = PulsarClient.layerConfig({ serviceUrl: Config.String("PULSAR_URL") }).pipe(
  Layer.provide(NodeTransport.layer)
)

NodeRuntime.runMain(program.pipe(Effect.scoped, Effect.provide(Layer.merge(database, pulsar))))

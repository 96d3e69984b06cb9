/**
 * What a burst costs the database, when it comes into a table that was vacuumed while empty, and is never analyzed.
 */
import { Context, Effect, Layer, Metric } from "effect"
import { SqlClient } from "effect/sql"
import { randomUUID } from "node:crypto"
import { Codec, Topic } from "../../src/index.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { until } from "../support/eventually.ts"
import { database, newDatabase } from "./support.ts"

const earlierRows = 10

/** Gives the pages and rows that the relay's statements have read. */
export const burst = Effect.fnUntraced(function*(serverUrl: string, size: number) {
  const url = yield* newDatabase(serverUrl)
  const topic = Topic.make(`persistent://public/default/burst-${randomUUID()}`, { codec: Codec.string })
  const onOwnClient = <A, E, R>(use: (sql: SqlClient.SqlClient) => Effect.Effect<A, E, R>) =>
    Effect.provide(Effect.flatMap(SqlClient.SqlClient, use), database(url, { maxConnections: 1 }), { local: true })
  const receipts = Effect.map(
    Metric.snapshot,
    (all) => all.find(({ id }) => id === "pulsar_producer_receipts")?.state as Metric.CounterState<number> | undefined
  )
  /** Its connection has closed, and so has reported its statistics, once the server no longer lists it. */
  const closed = (sql: SqlClient.SqlClient, others: number) =>
    until(
      sql`SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'`,
      ({ length }) => length <= 1 + others
    )

  yield* Effect.scoped(Effect.gen(function*() {
    const client = yield* Layer.build(Layer.fresh(database(url, { maxConnections: 1 })))
    const outbox = yield* Effect.provide(SqlOutbox.make({ topic }), client)
    yield* onOwnClient((sql) =>
      Effect.andThen(sql`ALTER TABLE pulsar_outbox SET (autovacuum_enabled = false)`, sql`VACUUM pulsar_outbox`)
    )
    // PostgreSQL settles on a plan for a prepared statement after five runs. Let those see the nearly empty table.
    const sql = Context.get(client, SqlClient.SqlClient)
    const sendOne = Effect.andThen(
      sql.withTransaction(outbox.send("")),
      until(sql`SELECT 1 FROM pulsar_outbox`, ({ length }) => length === 0)
    )
    yield* Effect.raceFirst(outbox.relay(), Effect.replicateEffect(sendOne, earlierRows))
    yield* onOwnClient((sql) =>
      Effect.flatMap(SqlOutbox.make({ topic }), (writer) => {
        const values = Array.from({ length: size }, (_, i) => String(i).padEnd(200, "x"))
        return sql.withTransaction(writer.sendAll(values, (_, i) => ({ key: String(i % 50) })))
      })
    )
    yield* onOwnClient((sql) => Effect.andThen(closed(sql, 1), sql`SELECT 1 FROM pg_stat_reset()`))
    const lastRow = onOwnClient((sql) =>
      until(
        sql`SELECT 1 FROM pulsar_outbox WHERE topic = ${topic.name} AND id = ${earlierRows + size}`,
        ({ length }) => length === 0
      )
    )
    yield* Effect.raceFirst(outbox.relay(), Effect.andThen(until(receipts, (it) => it?.count === size), lastRow))
  }))

  return yield* onOwnClient((sql) =>
    Effect.map(
      Effect.andThen(
        closed(sql, 0),
        sql<{ pages: number; rows: number }>`
          SELECT (heap_blks_read + heap_blks_hit + idx_blks_read + idx_blks_hit)::float8 AS pages,
            (seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes))::float8 AS rows
          FROM pg_statio_user_tables JOIN pg_stat_user_tables USING (relid)`
      ),
      ([read]) => read
    )
  )
}, (effect) => Effect.provideService(effect, Metric.MetricRegistry, new Map()))

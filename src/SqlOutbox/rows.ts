/**
 * The SQL statements on the rows of one topic.
 *
 * There is no cursor. Ids are not in commit order, so a round reads the lowest ids that it can see, and deletes exactly those.
 */
import * as Arr from "effect/Array"
import * as Effect from "effect/Effect"
import * as SqlClient from "effect/sql/SqlClient"
import { Buffer } from "node:buffer"
import { createHash } from "node:crypto"
import type { Row } from "./row.ts"

export interface StoredRow extends Row {
  readonly id: string
}

/** The most rows in one INSERT. A statement may have 32,767 parameters, and each row needs 5. */
const rowsPerInsert = 1000
const bytesPerRound = 16 * 1024 * 1024
/** The driver refuses a result row above 16 MiB, so a larger payload is read in pieces. */
const pieceBytes = 4 * 1024 * 1024

export type Rows = ReturnType<typeof makeRows>

export const makeRows = (sql: SqlClient.SqlClient, table: string, topic: string) => {
  const from = sql.literal(table)
  const topicKey = createHash("sha256").update(topic).digest().readInt32BE()

  const withWholePayload = ({ size, ...row }: StoredRow & { readonly size: number }) =>
    size <= pieceBytes ? Effect.succeed(row) : Effect.map(
      sql<{ piece: Uint8Array }>`
        SELECT substring(payload FROM start FOR ${pieceBytes}::int) AS piece
        FROM ${from}, generate_series(1, ${size}::int, ${pieceBytes}::int) AS start
        WHERE topic = ${topic} AND id = ${row.id}::bigint ORDER BY start`,
      (pieces): StoredRow => ({ ...row, payload: Buffer.concat(pieces.map(({ piece }) => piece)) })
    )

  return {
    sql,
    table,
    topic,

    insert: (rows: ReadonlyArray<Row>) =>
      Effect.forEach(
        Arr.chunksOf(rows, rowsPerInsert),
        (some) => sql`INSERT INTO ${from} ${sql.insert(Arr.map(some, (row) => ({ topic, ...row })))}`,
        { discard: true }
      ),

    /**
     * Runs `round` in a transaction that holds the lock of table and topic. Gives undefined if another relay holds it. The
     * server ends the transaction of a relay that sends nothing, or reads nothing, for `timeoutMillis`.
     */
    whileLocked: <A, E, R>(timeoutMillis: number, round: Effect.Effect<A, E, R>) =>
      sql<{ locked: boolean }>`
        SELECT pg_try_advisory_xact_lock(${table}::text::regclass::oid::int, ${topicKey}::int) AS locked,
          set_config('idle_in_transaction_session_timeout', ${String(timeoutMillis)}, true),
          set_config('tcp_user_timeout', ${String(timeoutMillis)}, true)`.pipe(
        Effect.flatMap(([{ locked }]) => locked ? round : Effect.undefined),
        sql.withTransaction,
        // Use READ COMMITTED. At a stricter isolation level this relay would still see the rows that the lock's previous
        // holder has sent and deleted.
        Effect.provideService(SqlClient.BeginTransaction, "BEGIN ISOLATION LEVEL READ COMMITTED")
      ),

    /** The rows with the lowest ids: at most `limit` rows and 16 MiB, but at least one row. */
    oldest: (limit: number) =>
      Effect.flatMap(
        sql<StoredRow & { size: number }>`
          SELECT id::text, format, options, schema, size, CASE WHEN size <= ${pieceBytes}::int THEN payload END AS payload
          FROM (
            SELECT *, sum(size + octet_length(options)) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) AS total
            FROM (
              SELECT id, format, options, schema, payload, coalesce(octet_length(payload), 0) AS size
              FROM ${from} WHERE topic = ${topic} ORDER BY id LIMIT ${limit}::int
            ) AS lowest
          ) AS counted
          WHERE total <= ${bytesPerRound}::int OR total = size + octet_length(options) ORDER BY counted.id`,
        (rows) =>
          rows.every(({ size }) => size <= pieceBytes)
            ? Effect.succeed<ReadonlyArray<StoredRow>>(rows)
            : Effect.forEach(rows, withWholePayload)
      ),

    remove: (rows: ReadonlyArray<StoredRow>) =>
      sql`DELETE FROM ${from} WHERE topic = ${topic} AND id = ANY (${`{${rows.map(({ id }) => id)}}`}::text::bigint[])`,

    backlog: Effect.map(
      sql<{ count: number; seconds: number }>`
        SELECT count(*)::float8 AS count, coalesce(extract(epoch FROM clock_timestamp() - min(created_at)), 0)::float8 AS seconds
        FROM ${from} WHERE topic = ${topic}`,
      ([backlog]) => backlog
    )
  }
}

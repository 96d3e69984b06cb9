/**
 * The SQL statements on the rows of one topic.
 *
 * There is no cursor. Ids are not in commit order, so each search begins at the lowest id, and a round deletes only rows
 * that it has read. All results are texts, for the reason in `Sql/texts.ts`.
 */
import * as Arr from "effect/Array"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { SqlClient } from "effect/sql/SqlClient"
import { Buffer } from "node:buffer"
import { createHash } from "node:crypto"
import { inIndexOrder, ownTransaction } from "../Sql/backgroundQuery.ts"
import { guardedStatement, notInTransaction } from "../Sql/foreignTransaction.ts"
import { notDeleted, refusal } from "../Sql/table.ts"
import { asHex, asText, bytesOf, isTrue, textOf } from "../Sql/texts.ts"
import { transactionName } from "./rollbacks.ts"
import type { Row } from "./row.ts"

export interface StoredRow extends Row {
  readonly id: string
}

/** A row without its schema and payload. */
export interface RowSummary extends Pick<StoredRow, "id" | "format" | "options"> {
  readonly ageMillis: number
  readonly payloadBytes: number
}

export interface Count {
  readonly rows: number
  readonly ageMillis: number
  /** PostgreSQL's estimate of the deleted rows, of all topics, that no vacuum has removed yet. */
  readonly dead: number
}

/** A row as a statement gives it. If it is above that statement's limit, its large columns are null, and so its `options` too. */
type Given<Always extends string, Large extends string> = Record<Always, string> & Record<Large, string | null>

const pidOf = (result: string | null): number | null => result === null ? null : Number(result)

const bytesPerRound = 16 * 1024 * 1024
/** The driver refuses a result row above 16 MiB, and hex doubles the size, so a larger row is read in pieces of each column. */
const pieceBytes = 4 * 1024 * 1024
/** A list reads larger options one row at a time, so that it never holds many of them. */
const listedBytes = 16 * 1024

export type Rows = ReturnType<typeof makeRows>

/** Where the table's name in this parameter leads on the current connection, as `database.schema`. */
const locationOf = (placeholder: string) =>
  `(SELECT current_database() || '.' || relnamespace::regnamespace::text FROM pg_class WHERE oid = ${placeholder}::text::regclass::oid)`

export const locate = (sql: SqlClient, table: string) =>
  Effect.map(sql.unsafe(`SELECT ${locationOf("$1")}`, [table]).valuesUnprepared, ([[it]]) => String(it))

const sentTypes = ["smallint", "text", "text", "bytea"]

/** Its parameters are the topic, the table's name and its home, and then the columns of each row. */
const insertStatement = (sql: SqlClient, table: string, count: number, isWatched: boolean) => {
  let parameters = 3
  const rows = Arr.makeBy(count, () => `(${sentTypes.map((type) => `$${++parameters}::${type}`).join(", ")})`)
  return guardedStatement(
    sql,
    "values",
    parameters,
    (isOpen) => `INSERT INTO ${table} (topic, format, options, schema, payload)
    SELECT $1::text, * FROM (VALUES ${rows.join(", ")}) AS sent
    WHERE ${isOpen} AND ${locationOf("$2")} = $3::text
    RETURNING ${isWatched ? transactionName : "NULL"} AS name`
  )
}

/** `home` is the table's location at the start. Another `search_path` or database can have a table of the same name. */
export const makeRows = (sql: SqlClient, table: string, topic: string, home: string) => {
  const from = sql.literal(table)
  const oid = sql`${table}::text::regclass::oid`
  const lockKey = sql`${oid}::int, ${createHash("sha256").update(topic).digest().readInt32BE()}::int`
  const ageMillisOf = (time: string) => sql.literal(`(1000 * extract(epoch FROM clock_timestamp() - ${time}))::text`)

  /** The ids must be sorted. Their bounds keep the scan short, whichever plan PostgreSQL chooses. */
  const isAmong = (ids: ReadonlyArray<string>) =>
    sql`id BETWEEN ${ids[0]}::bigint AND ${ids.at(-1)}::bigint AND id = ANY (${`{${ids}}`}::bigint[])`

  /** Reads a column of any size. Null if the column is, or if the row has gone. */
  const readColumn = (id: string, column: "options" | "schema" | "payload") => {
    const source = column === "payload" ? column : `convert_to(${column}, 'UTF8')`
    const [bytes, piece] = [source, asHex(`substring(${source} FROM start FOR ${pieceBytes})`)].map((it) =>
      sql.literal(it)
    )
    return Effect.map(
      sql<{ piece: string }>`
        SELECT ${piece} AS piece
        FROM ${from}, generate_series(1, octet_length(${bytes}) + 1, ${pieceBytes}::int) AS start
        WHERE topic = ${topic} AND id = ${id}::bigint ORDER BY start`.unprepared,
      (pieces) => pieces.length === 0 ? null : Buffer.concat(pieces.map(({ piece }) => bytesOf(piece)))
    )
  }
  const readText = (id: string, column: "options" | "schema") =>
    Effect.map(readColumn(id, column), (bytes) => bytes?.toString() ?? null)

  const whole = Effect.fnUntraced(function*(id: string, format: number) {
    const [options, schema] = [yield* readText(id, "options"), yield* readText(id, "schema")]
    const row: StoredRow = { id, format, options: options ?? "", schema, payload: yield* readColumn(id, "payload") }
    return row
  })

  /** A column in its form as a result, unless the row's `size` is above the limit. */
  const upTo = (limit: number, result: string) => sql.literal(`CASE WHEN size <= ${limit} THEN ${result} END`)

  /** The server ends the transaction, and frees its lock, if the client sends nothing or reads nothing for this long. */
  const endsAfter = (limit: Duration.Duration) => {
    const millis = String(Math.ceil(Duration.toMillis(limit)))
    return sql`set_config('idle_in_transaction_session_timeout', ${millis}, true),
      set_config('tcp_user_timeout', ${millis}, true)`
  }

  const refuseLocation = (other: string) =>
    refusal(
      `${table} means the table in ${other} here, but the outbox has the one in ${home}, which its relay reads; ` +
        `give each table its own outbox with the option table as "schema.name", and use transactions of its database`
    )

  const findLocation = guardedStatement(
    sql,
    "valuesUnprepared",
    1,
    (isOpen) => `SELECT ${locationOf("$1")} AS location WHERE ${isOpen}`
  )
  const explainMissingRow = Effect.flatMap(findLocation([table]), ([found]) =>
    found === undefined
      ? notInTransaction
      : found[0] === home
      ? refusal(`${table} has taken no row; look for a trigger that drops it`)
      : refuseLocation(String(found[0])))
  const insertOne = { plain: insertStatement(sql, table, 1, false), watched: insertStatement(sql, table, 1, true) }

  /** Fails for another table, and if row security hides all rows. Both would look like an empty outbox. Gives whether it may hide some. */
  const mayHideRows = Effect.flatMap(
    sql.unsafe<{ visible: "all" | "some" | "none"; location: string }>(
      `SELECT ${locationOf("$1")} AS location, CASE WHEN NOT row_security_active($1::text::regclass::oid) THEN 'all'
        WHEN bool_or(polpermissive AND open) AND bool_and(polpermissive OR open) THEN 'all'
        WHEN bool_or(polpermissive) THEN 'some' ELSE 'none' END AS visible
      FROM pg_policy, unnest(polroles) AS role, coalesce(pg_get_expr(polqual, polrelid) = 'true', false) AS open
      WHERE polrelid = $1::text::regclass::oid AND polcmd IN ('r', '*') AND polqual IS NOT NULL
        AND CASE WHEN role = 0 THEN true ELSE pg_has_role(role, 'USAGE') END`,
      [table]
    ).unprepared,
    ([{ location, visible }]) =>
      location !== home ? refuseLocation(location) : visible === "none"
        ? refusal("row security hides all rows; give this role a policy for SELECT, and a relay's one for DELETE too")
        : Effect.succeed(visible === "some")
  )

  const isReadOnly = sql`current_setting('transaction_read_only')::boolean::text AS readonly`
  const refuseReadOnly = (who: string) =>
    refusal(`the database is read-only, so no row can be deleted; connect ${who} to the primary`)

  return {
    sql,
    table,
    topic,
    endsAfter,
    mayHideRows,
    /** The latest count of a relay or a monitor of this outbox. */
    lastCount: undefined as Count | undefined,

    /** Gives the transaction's name if it is watched. */
    insert: (rows: ReadonlyArray<Row>, isWatched: boolean) => {
      const insert = rows.length > 1
        ? insertStatement(sql, table, rows.length, isWatched)
        : insertOne[isWatched ? "watched" : "plain"]
      const values: Array<unknown> = [topic, table, home]
      for (const { format, options, payload, schema } of rows) values.push(format, options, schema, payload)
      return Effect.flatMap(
        insert(values),
        (inserted) =>
          inserted.length === 0 ? explainMissingRow : Effect.succeed(isWatched ? String(inserted[0][0]) : undefined)
      )
    },

    /**
     * Begins a relay's round: takes the lock of table and topic for the current transaction, unless another relay holds it.
     * Fails where a relay can't work, even if it sees no rows.
     */
    tryLock: Effect.fnUntraced(function*(limit: Duration.Duration) {
      const [{ locked, readonly, secured, triggers }] = yield* sql<Record<string, string>>`
        SELECT pg_try_advisory_xact_lock(${lockKey})::text AS locked, ${endsAfter(limit)}, ${sql.literal(inIndexOrder)},
          ${isReadOnly}, row_security_active(oid)::text AS secured,
          (relhastriggers OR relhasrules OR relhassubclass)::text AS triggers
        FROM pg_class WHERE oid = ${oid}`.unprepared
      if (isTrue(readonly)) return yield* refuseReadOnly("the relay")
      if (isTrue(secured)) yield* mayHideRows
      // A deferred check would refuse the deletion only at the commit, when the rows are sent.
      if (isTrue(locked) && isTrue(triggers)) yield* sql`SET CONSTRAINTS ALL IMMEDIATE`.unprepared
      return isTrue(locked)
    }),

    /** Waits for the relays' lock, and keeps it for the current transaction. */
    lock: Effect.flatMap(
      sql<{ readonly: string }>`SELECT ${isReadOnly} FROM pg_advisory_xact_lock(${lockKey})`.unprepared,
      ([{ readonly }]) => isTrue(readonly) ? refuseReadOnly("this process") : Effect.void
    ),

    lockHolder: Effect.map(
      sql<{ pid: string | null; transaction: string }>`
        SELECT pid::text, virtualtransaction AS transaction FROM pg_locks
        WHERE locktype = 'advisory' AND granted AND objsubid = 2 AND (classid::int, objid::int) = (${lockKey})
          AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`.unprepared,
      ([holder]) => holder && { ...holder, pid: pidOf(holder.pid) }
    ),

    /** The rows with the lowest ids, perhaps `among` some: at most `limit` rows and 16 MiB, but at least one row. */
    oldest: (limit: number, among?: ReadonlyArray<string>) =>
      Effect.flatMap(
        sql<Given<"id" | "format", "options" | "schema" | "payload">>`
          SELECT id::text, format::text, ${upTo(pieceBytes, asText("options"))} AS options,
            ${upTo(pieceBytes, asText("schema"))} AS schema, ${upTo(pieceBytes, asHex("payload"))} AS payload
          FROM (
            SELECT *, sum(size) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) AS total
            FROM (
              SELECT id, format, options, schema, payload,
                octet_length(options) + coalesce(octet_length(schema), 0) + coalesce(octet_length(payload), 0) AS size
              FROM ${from} WHERE topic = ${topic} AND ${among ? isAmong(among) : sql`true`}
              ORDER BY id LIMIT ${limit}::int
            ) AS lowest
          ) AS counted
          WHERE total <= ${bytesPerRound}::int OR total = size ORDER BY counted.id`.unprepared,
        (rows) =>
          Effect.forEach(
            rows,
            ({ format, id, options, payload, schema }) =>
              options === null ? whole(String(id), Number(format)) : Effect.succeed<StoredRow>({
                id: String(id),
                format: Number(format),
                options: textOf(options),
                schema: schema === null ? null : textOf(schema),
                payload: payload === null ? null : bytesOf(payload)
              })
          )
      ),

    lowestIds: (limit: number) =>
      Effect.map(
        sql<{ ids: string }>`
          SELECT ${sql.literal(asText("array_to_string(ids, ',')"))} AS ids
          FROM (SELECT ARRAY(SELECT id FROM ${from} WHERE topic = ${topic} ORDER BY id LIMIT ${limit}::int) AS ids) AS lowest`
          .unprepared,
        ([{ ids }]) => textOf(ids) === "" ? [] : textOf(ids).split(",")
      ),

    find: (id: string) =>
      Effect.flatMap(
        sql<{ format: string }>`SELECT format::text FROM ${from} WHERE topic = ${topic} AND id = ${id}::bigint`
          .unprepared,
        ([row]) => row === undefined ? Effect.undefined : whole(id, Number(row.format))
      ),

    /** Gives each row after an id to `describe`, in the order of the ids. */
    list: <A>(after: string | undefined, limit: number, describe: (row: RowSummary) => A) =>
      Effect.flatMap(
        sql<Given<"id" | "format" | "age" | "bytes", "options">>`
          SELECT id::text, format::text, ${ageMillisOf("created_at")} AS age,
            coalesce(octet_length(payload), 0)::text AS bytes,
            CASE WHEN octet_length(options) <= ${listedBytes}::int THEN ${sql.literal(asText("options"))} END AS options
          FROM ${from} AS waiting
          WHERE topic = ${topic} AND ${after === undefined ? sql`true` : sql`id > ${after}::bigint`}
          ORDER BY waiting.id LIMIT ${limit}::int`.unprepared,
        (rows) =>
          Effect.map(
            Effect.forEach(rows, ({ age, bytes, format, id, options }) => {
              const row = {
                id: String(id),
                format: Number(format),
                ageMillis: Number(age),
                payloadBytes: Number(bytes)
              }
              return Effect.map(
                options === null ? readText(row.id, "options") : Effect.succeed(textOf(options)),
                (options) => options === null ? [] : [describe({ ...row, options })]
              )
            }),
            Arr.flatten
          )
      ),

    /** Deletes rows that are sorted by id, and fails unless all are gone. */
    remove: (rows: ReadonlyArray<StoredRow>) =>
      Effect.flatMap(
        sql`DELETE FROM ${from} WHERE topic = ${topic} AND ${isAmong(rows.map(({ id }) => id))} RETURNING 1`
          .valuesUnprepared,
        ({ length }) => length === rows.length ? Effect.void : notDeleted(length, rows.length)
      ),

    count: Effect.map(
      sql<Record<"rows" | "age" | "dead", string>>`
        SELECT count(*)::text AS rows, coalesce(${ageMillisOf("min(created_at)")}, '0') AS age,
          pg_stat_get_dead_tuples(${oid})::text AS dead
        FROM ${from} WHERE topic = ${topic}`.unprepared,
      ([{ age, dead, rows }]): Count => ({ rows: Number(rows), ageMillis: Number(age), dead: Number(dead) })
    ),

    /**
     * Measures how many invisible rows a round must read before its first row, and finds the process with the oldest
     * snapshot. In another database only a writer counts. A scan marks a deleted row that no snapshot needs, and later scans
     * don't fetch it.
     */
    passedOver: ownTransaction(sql)(Effect.gen(function*() {
      const [{ pid }] = yield* sql<{ pid: string | null }>`
        SELECT ${sql.literal(inIndexOrder)}, (
          SELECT pid::text FROM pg_stat_activity, greatest(
            age(backend_xid), CASE WHEN datname IS NULL OR datname = current_database() THEN age(backend_xmin) END
          ) AS kept
          WHERE pid <> pg_backend_pid() AND kept IS NOT NULL ORDER BY kept DESC, backend_xid IS NULL LIMIT 1
        )`.unprepared
      const first = sql`SELECT id FROM ${from} WHERE topic = ${topic} ORDER BY id LIMIT 1`
      yield* first.unprepared
      const plan = yield* sql`EXPLAIN (ANALYZE, TIMING OFF) ${first}`.valuesUnprepared
      return { rows: Number(/Heap Fetches: (\d+)/.exec(plan.join())?.[1] ?? 0), pid: pidOf(pid) }
    }))
  }
}

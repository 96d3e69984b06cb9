/**
 * The table of an inbox, and the SQL statements on the ids of one name.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { SqlClient } from "effect/sql/SqlClient"
import type { SqlError } from "effect/sql/SqlError"
import { createHash } from "node:crypto"
import { inIndexOrder, ownTransaction } from "../Sql/backgroundQuery.ts"
import { guardedStatement } from "../Sql/foreignTransaction.ts"
import { type Layout, notDeleted, refusal } from "../Sql/table.ts"
import { asHex, bytesOf } from "../Sql/texts.ts"

export const layout: Layout = {
  module: "SqlInbox",
  columns: {
    name: "text NOT NULL",
    id: "text NOT NULL",
    format: "smallint NOT NULL DEFAULT 1",
    handled_at: "timestamptz NOT NULL DEFAULT clock_timestamp()"
  },
  // The UNIQUE constraint exists only for its index, which makes deleting old ids fast.
  keys: ["PRIMARY KEY (name, id)", "UNIQUE (name, handled_at, id)"]
}

const maxStoredLength = 200
const idsPerDelete = 1000

/**
 * The form in which an inbox name or a message's id is stored (`format` 1). PostgreSQL refuses U+0000 and long index
 * entries, so the text is escaped as in JSON, and a long one is replaced by `\sha256:` and its digest. No JSON escape
 * begins with `\s`, so a digest can't collide with an escaped text.
 */
export const storedForm = (text: string): string => {
  const escaped = JSON.stringify(text).slice(1, -1)
  return escaped.length <= maxStoredLength ? escaped : `\\sha256:${createHash("sha256").update(escaped).digest("hex")}`
}

/** All ids here are in their stored form. They include the further rows of `records.ts`. */
export const makeIds = (sql: SqlClient, table: string, inbox: string) => {
  const [from, name] = [sql.literal(table), storedForm(inbox)]
  const givenIds = "json_array_elements_text($2::text::json)"
  // The ids return in hex, because a parser could take one for JSON or a date.
  const insert = guardedStatement(
    sql,
    "values",
    2,
    (isOpen) => `INSERT INTO ${table} (name, id) SELECT $1::text, id FROM ${givenIds} AS id WHERE ${isOpen}
    ON CONFLICT (name, id) DO NOTHING RETURNING ${asHex("convert_to(id, 'UTF8')")} AS id`
  )
  // It is a SELECT, because TypeORM gives the result of a DELETE in another form.
  const remove = guardedStatement(sql, "valuesUnprepared", 2, (isOpen) => `WITH deleted AS (
      DELETE FROM ${table} WHERE name = $1 AND id = ANY (ARRAY(SELECT ${givenIds})) AND ${isOpen} RETURNING 1
    ) SELECT 1 FROM deleted`)

  return {
    /** Inserts the ids, and returns those that were not in the table yet. They are sorted, so that two transactions can't deadlock. */
    record: (asked: ReadonlySet<string>): Effect.Effect<ReadonlySet<string>, SqlError> =>
      Effect.flatMap(insert([name, JSON.stringify([...asked].sort())]), (rows) => {
        const fresh = new Set<string>()
        for (const row of rows) {
          const id = bytesOf(String(row[0])).toString()
          if (!asked.has(id)) {
            return refusal(
              `${table} has returned an id that the inbox didn't insert; look for a trigger or a parser that changes it`
            )
          }
          fresh.add(id)
        }
        return Effect.succeed(fresh)
      }),

    /** Deletes ids that this transaction has recorded. */
    forget: (ids: ReadonlyArray<string>): Effect.Effect<void, SqlError> =>
      Effect.flatMap(
        remove([name, JSON.stringify(ids)]),
        ({ length }) => length === ids.length ? Effect.void : notDeleted(length, ids.length)
      ),

    /** Deletes the oldest of the ids that are older than `keep`. Gives whether there may be more. */
    deleteOld: (keep: Duration.Duration) =>
      ownTransaction(sql)(Effect.gen(function*() {
        yield* sql`SELECT ${sql.literal(inIndexOrder)}`.unprepared
        const isOld = sql`name = ${name} AND handled_at < now() - ${
          Duration.toSeconds(keep)
        }::float8 * interval '1 second'`
        const found = yield* sql`
          SELECT ctid::text FROM ${from} WHERE ${isOld} ORDER BY handled_at LIMIT ${idsPerDelete}::int`.valuesUnprepared
        if (found.length === 0) return false
        // Partitions share their ctids, so `isOld` is checked again. `IS TRUE` keeps the planner from scanning an index for it.
        const isFound = sql`ctid = ANY (${found.flat()}::text[]::tid[]) AND (${isOld}) IS TRUE`
        const { length } = yield* sql`DELETE FROM ${from} WHERE ${isFound} RETURNING 1`.valuesUnprepared
        // Another process may have deleted them first.
        const isStuck = length === 0 && (yield* sql`SELECT 1 FROM ${from} WHERE ${isFound}`.valuesUnprepared).length > 0
        return isStuck ? yield* notDeleted(length, found.length) : length >= idsPerDelete
      }))
  }
}

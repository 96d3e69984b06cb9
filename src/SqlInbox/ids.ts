/**
 * The table of an inbox, and the SQL statements on the ids of one name.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { SqlClient } from "effect/sql/SqlClient"
import { Buffer } from "node:buffer"
import { createHash } from "node:crypto"
import { inIndexOrder, ownTransaction } from "../Sql/backgroundQuery.ts"
import { foreignCondition } from "../Sql/foreignTransaction.ts"
import { type Layout, notDeleted, refusal } from "../Sql/table.ts"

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
  const always = sql.literal("true")
  const isOpen = Effect.map(foreignCondition, (condition) => condition ?? always)
  const setOf = (ids: ReadonlyArray<string>) => sql`json_array_elements_text(${JSON.stringify(ids)}::text::json)`

  return {
    /**
     * Inserts the ids, and returns those that were not in the table yet. They are
     * sorted, so that two transactions can't deadlock. They return in hex, because a parser could take an id for JSON or a date.
     */
    record: Effect.fnUntraced(function*(ids: ReadonlyArray<string>) {
      const asked = new Set(ids)
      const rows = yield* sql`
        INSERT INTO ${from} (name, id)
        SELECT ${name}::text, id FROM ${setOf([...asked].sort())} AS id WHERE ${yield* isOpen}
        ON CONFLICT (name, id) DO NOTHING
        RETURNING 'x' || encode(convert_to(id, 'UTF8'), 'hex') AS id`.values
      const fresh = new Set(rows.map(([id]) => Buffer.from(String(id).slice(1), "hex").toString()))
      if ([...fresh].every((id) => asked.has(id))) return fresh
      return yield* refusal(
        `${table} has returned an id that the inbox didn't insert; look for a trigger or a parser that changes it`
      )
    }),

    /** Deletes ids that this transaction has recorded. It is a SELECT, because TypeORM gives the result of a DELETE in another form. */
    forget: Effect.fnUntraced(function*(ids: ReadonlyArray<string>) {
      const { length } = yield* sql`
        WITH deleted AS (
          DELETE FROM ${from} WHERE name = ${name} AND id = ANY (ARRAY(SELECT ${
            setOf(ids)
          })) AND ${yield* isOpen} RETURNING 1
        ) SELECT 1 FROM deleted`.unprepared
      if (length !== ids.length) yield* notDeleted(length, ids.length)
    }),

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

/**
 * What the outbox and the inbox share: a table's name in SQL, its creation, and its errors.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as SqlClient from "effect/sql/SqlClient"
import { AuthorizationError, isSqlError, SqlError } from "effect/sql/SqlError"
import { Buffer } from "node:buffer"
import * as O from "../options/rules.ts"
import * as PulsarError from "../PulsarError.ts"

/**
 * The name of the property in which the outbox gives each message its id, and by which the inbox recognises a duplicate.
 *
 * @category constants
 */
export const idProperty = "OUTBOX_ID"

/** Whether a name is a valid identifier. PostgreSQL would silently truncate one above 63 bytes. */
const isIdentifier = (name: string) => name !== "" && !name.includes("\0") && Buffer.byteLength(name) <= 63

/** Validates a table's name, and returns it quoted for SQL. */
export const tableRule = O.rule(`a name of 1 to 63 bytes, or "schema.name"`, (value) => {
  const parts = typeof value === "string" ? value.split(".") : []
  return parts.length > 0 && parts.length <= 2 && parts.every(isIdentifier)
    ? parts.map((part) => `"${part.replaceAll(`"`, `""`)}"`).join(".")
    : undefined
})

export interface Layout {
  readonly module: "SqlOutbox" | "SqlInbox"
  /** The type and constraints of each column. */
  readonly columns: Readonly<Record<string, string>>
  readonly keys: ReadonlyArray<string>
}

export const createTable = ({ columns, keys }: Layout, table: string): string => {
  const lines = [...Object.entries(columns).map((column) => column.join(" ")), ...keys]
  return `CREATE TABLE IF NOT EXISTS ${table} (\n  ${lines.join(",\n  ")}\n)`
}

/**
 * The key of the advisory lock under which tables are created, because concurrent `CREATE TABLE IF NOT EXISTS` statements
 * can fail. The number is arbitrary, but must stay the same in every version.
 */
const creationLock = "8103502169719505408"

/**
 * Creates the table if it is missing. Returns the SQL client without its name transforms, which would rename the table's
 * columns.
 */
export const openTable = Effect.fnUntraced(function*(layout: Layout, table: string) {
  const sql = (yield* SqlClient.SqlClient).withoutTransforms()
  if (!sql.onDialectOrElse({ pg: () => true, orElse: () => false })) {
    return yield* PulsarError.invalidConfig(layout.module, "the SqlClient is not for PostgreSQL; use @effect/sql-pg")
  }
  // Read the columns from the catalog, which every role may read. A role that only inserts then needs no further privilege.
  const readColumns = Effect.map(
    sql<{ name: string }>`SELECT attname::text AS name FROM pg_attribute WHERE attrelid = to_regclass(${table})`
      .unprepared,
    (rows) => rows.map(({ name }) => name)
  )
  if ((yield* readColumns).length === 0) {
    yield* sql.withTransaction(Effect.andThen(
      sql`SELECT 1 FROM pg_advisory_xact_lock(${creationLock}::bigint)`.unprepared,
      sql.unsafe(createTable(layout, table)).unprepared
    ))
  }
  const columns = yield* readColumns
  const missing = Object.keys(layout.columns).filter((name) => !columns.includes(name))
  if (missing.length > 0) {
    return yield* PulsarError.invalidConfig(
      layout.module,
      `the table ${table} exists, and lacks the columns ${
        missing.join(", ")
      }; choose another name with the option table`
    )
  }
  return sql
})

/** Fails for something that the database doesn't allow, and doesn't report as an error. */
export const refusal = (message: string): Effect.Effect<never, SqlError> =>
  Effect.fail(new SqlError({ reason: new AuthorizationError({ message, cause: undefined }) }))

export const notDeleted = (deleted: number, wanted: number) =>
  refusal(
    `the database deleted ${deleted} of ${wanted} rows; look for row security without a DELETE policy, or a trigger`
  )

/** PostgreSQL's error code, if the failure is the server's answer. Node's errors have a `code` too, but no `severity`. */
export const sqlStateOf = (error: unknown): string | undefined => {
  const { code, severity } = Object(isSqlError(error) ? error.reason.cause : undefined)
  return severity === undefined ? undefined : code
}

/**
 * Whether a message may be to blame for a failed statement: the server refuses its data (classes 22 and 23), or an earlier statement of
 * the transaction has failed.
 */
export const mayBeOfMessage = (error: unknown): boolean => /^(22|23|25P02)/.test(sqlStateOf(error) ?? "")

/** The text of a database failure for the log. The driver's own message is generic, and PostgreSQL's is in its cause. */
export const reasonOf = (cause: Cause.Cause<unknown>): string => {
  const error = Cause.squash(cause)
  if (!isSqlError(error)) return error instanceof Error ? error.message : String(error)
  return error.reason.cause instanceof Error ? `${error.message}: ${error.reason.cause.message}` : error.message
}

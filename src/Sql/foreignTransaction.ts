/**
 * Work in a transaction that another library has begun, and may end at any moment.
 *
 * A statement that came after its end would commit by itself. So each write names the transaction's id, and does nothing in another.
 *
 * The library may rename columns and parse their values. So results are read by position, and have only texts that no parser would change.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type { SqlClient } from "effect/sql/SqlClient"
import type { Connection } from "effect/sql/SqlConnection"
import type { SqlError } from "effect/sql/SqlError"
import { refusal } from "./table.ts"

export interface ForeignTransaction {
  /** The application's object for the transaction. Effect's own object is a new one for each call. */
  readonly level: object
  readonly id: Effect.Effect<string, SqlError>
}

/** A connection of the promise API. That API has no spans or transformers for statements, so they can skip the SQL client. */
export interface DirectConnection extends Connection {
  /** Undefined for a connection that this package has borrowed. */
  readonly foreign: ForeignTransaction | undefined
}

const isDirect = (connection: Connection): connection is DirectConnection => "foreign" in connection

const directConnectionIn = (sql: SqlClient, context: Context.Context<never>): DirectConnection | undefined => {
  const connection = Context.getOrUndefined(context, sql.transactionService)?.[0]
  return connection !== undefined && isDirect(connection) ? connection : undefined
}

/** Undefined in a transaction of Effect's or of this package's, and outside any. */
export const foreignTransactionIn = (sql: SqlClient, context: Context.Context<never>) =>
  directConnectionIn(sql, context)?.foreign

export const notInTransaction = Effect.suspend(() =>
  refusal("there is no open SQL transaction; pass the transaction and not the pool, and await this call before it ends")
)

export const transactionIdStatement = "SELECT txid_current()::text AS id"

/**
 * Makes a statement that does nothing once a foreign transaction has ended. `textOf` gets the condition for that, and uses the
 * placeholders from `$1` to that of `parameters`. It is called here, and not for each run.
 */
export const guardedStatement = (
  sql: SqlClient,
  form: "values" | "valuesUnprepared",
  parameters: number,
  textOf: (isOpen: string) => string
) => {
  const [own, guarded] = [textOf("true"), textOf(`txid_current_if_assigned() = $${parameters + 1}::bigint`)]
  return (values: ReadonlyArray<unknown>): Effect.Effect<ReadonlyArray<ReadonlyArray<unknown>>, SqlError> =>
    Effect.withFiber(({ context }) => {
      const connection = directConnectionIn(sql, context)
      if (connection === undefined) return sql.unsafe(own, values)[form]
      if (connection.foreign === undefined) return connection.executeValues(own, values)
      return Effect.flatMap(connection.foreign.id, (id) => connection.executeValues(guarded, [...values, id]))
    })
}

/**
 * Like `withTransaction`. A foreign transaction must still be sound after the work: following a statement that has failed, its COMMIT
 * would roll back without an error.
 */
export const inTransaction = (sql: SqlClient) => {
  const check = guardedStatement(sql, "values", 0, (isOpen) => `SELECT 1 WHERE ${isOpen}`)
  const requireOpen = Effect.flatMap(check([]), ({ length }) => length > 0 ? Effect.void : notInTransaction)
  return <A, E, R>(work: Effect.Effect<A, E, R>) =>
    Effect.withFiber(({ context }): Effect.Effect<A, E | SqlError, R> => {
      const foreign = foreignTransactionIn(sql, context)
      return foreign === undefined
        ? sql.withTransaction(work)
        : Effect.andThen(foreign.id, Effect.tap(work, requireOpen))
    })
}

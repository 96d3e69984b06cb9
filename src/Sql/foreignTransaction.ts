/**
 * Work in a transaction that another library has begun, and may end at any moment.
 *
 * A statement that came after its end would commit by itself. So each write names the transaction's id, and does nothing in another.
 *
 * The library may rename columns and parse their values. So results are read by position, and have only texts that no parser would change.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { SqlClient } from "effect/sql/SqlClient"
import type { Connection } from "effect/sql/SqlConnection"
import type { SqlError } from "effect/sql/SqlError"
import type { Fragment } from "effect/sql/Statement"
import { refusal } from "./table.ts"

interface Foreign {
  readonly condition: Effect.Effect<Fragment, SqlError>
  /** The transaction's id. Undefined if the database hasn't told it. */
  readonly id: Effect.Effect<string | undefined>
}

export const ForeignTransaction = Context.Reference<Foreign | undefined>("effect-pulsar/Sql/ForeignTransaction", {
  defaultValue: () => undefined
})

/** The condition that a statement runs in the foreign transaction. Undefined in one of Effect's. */
export const foreignCondition = Effect.flatMap(
  ForeignTransaction,
  (foreign): Effect.Effect<Fragment | undefined, SqlError> => foreign?.condition ?? Effect.undefined
)

export const notInTransaction = Effect.suspend(() =>
  refusal("there is no open SQL transaction; pass the transaction and not the pool, and await this call before it ends")
)

export const transactionIdStatement = "SELECT txid_current()::text AS id"

/** The work begins at once, so that it reads its arguments before they change. */
export const joinTransaction = (sql: SqlClient, connection: Connection) => <A, E, R>(work: Effect.Effect<A, E, R>) =>
  Effect.flatMap(
    Effect.forkChild(connection.executeValues(transactionIdStatement, []), { startImmediately: true }),
    (asked) => {
      const condition = Effect.map(
        Fiber.join(asked),
        ([[id]]) => sql`txid_current_if_assigned() = ${String(id)}::bigint`
      )
      const id = Effect.map(
        Fiber.await(asked),
        (exit) => exit._tag === "Success" ? String(exit.value[0][0]) : undefined
      )
      return work.pipe(
        Effect.provideService(ForeignTransaction, { condition, id }),
        Effect.provideService(sql.transactionService, [connection, 0])
      )
    }
  )

/**
 * Like `withTransaction`. A foreign transaction must still be sound after the work: following a statement that has failed, its COMMIT
 * would roll back without an error.
 */
export const inTransaction = (sql: SqlClient) => <A, E, R>(work: Effect.Effect<A, E, R>) =>
  Effect.flatMap(foreignCondition, (isOpen) =>
    isOpen === undefined ? sql.withTransaction(work) : Effect.tap(
      work,
      Effect.flatMap(sql`SELECT 1 WHERE ${isOpen}`, ({ length }) => length > 0 ? Effect.void : notInTransaction)
    ))

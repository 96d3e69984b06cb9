/**
 * Effect's SQL client over the application's own pool and transactions.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Reactivity from "effect/reactivity/Reactivity"
import * as SqlClient from "effect/sql/SqlClient"
import type { Connection } from "effect/sql/SqlConnection"
import { isSqlError, SqlError, UnknownError } from "effect/sql/SqlError"
import * as Statement from "effect/sql/Statement"
import * as Stream from "effect/Stream"
import { untraced } from "../../internal/untraced.ts"
import * as PulsarError from "../../PulsarError.ts"
import { defaultLimit, endings, IsPoll, rolledBack } from "../../Sql/backgroundQuery.ts"
import { joinTransaction } from "../../Sql/foreignTransaction.ts"
import { isPgClient, queryInTurn, queryWithOwnParsers } from "../../Sql/pgClient.ts"
import { refusal } from "../../Sql/table.ts"
import { fromAsync } from "../userCode.ts"

/** Runs a statement with the placeholders `$1`, `$2` and so on, as a client of `pg` does. */
export interface Queryable {
  /** Gives each row as an object. */
  query(text: string, values?: Array<any>): PromiseLike<{ readonly rows: Array<any>; readonly command?: string }>
}

/** A `PoolClient` of `pg`. */
export interface PooledConnection extends Queryable {
  /** Returns the connection to its pool, or destroys it. */
  release(destroy?: boolean): void
  /** Listens for the loss of the connection. */
  on(event: "error", listener: () => void): unknown
  /** Undoes `on`. */
  off(event: "error", listener: () => void): unknown
}

/** A `Pool` of `pg`. */
export interface Pool<Db extends PooledConnection = PooledConnection> {
  /** Borrows a connection. */
  connect(): Promise<Db>
  /** Unused. TypeScript finds `Db` only if this type has both of the signatures of `pg`. */
  connect(callback: never): unknown
}

/** An open transaction: a client of `pg` after `BEGIN`, Kysely's `trx`, or the `tx` of Drizzle on `pg`. */
export type SqlTransaction = Queryable | { executeQuery(query: never): unknown } | {
  readonly _: { readonly session: object }
}

/** Calls the driver from the current fiber. */
const untracedInPoll = <A>(work: () => A): A => Fiber.getCurrent()?.getRef(IsPoll) ? untraced(work) : work()

const attempt = <A>(work: () => PromiseLike<A>) =>
  Effect.mapError(
    // A close must not wait for the BEGIN or COMMIT of a mute connection, which Effect would never interrupt.
    Effect.interruptible(fromAsync(() => untracedInPoll(work))),
    (cause) => new SqlError({ reason: new UnknownError({ cause, message: "the database has failed" }) })
  )

/** @internal */
export interface OwnConnection extends Connection {
  readonly db: Queryable
}

const connectionOf = (db: Queryable): OwnConnection => {
  const execute = (text: string, values: ReadonlyArray<unknown>) =>
    // After a ROLLBACK the late writes of a failed handler would commit. `borrow` destroys the connection instead.
    text === endings.rollback ?
      Effect.succeed([]) :
      Effect.flatMap(
        attempt(() => isPgClient(db) ? queryWithOwnParsers(db, text, [...values]) : db.query(text, [...values])),
        (result) =>
          text === endings.commit && result.command === "ROLLBACK"
            ? refusal(rolledBack)
            // A text of several statements gives a list of results, which nobody reads.
            : Effect.succeed(Array.isArray(result) ? [] : result.rows)
      )
  const executeValues = (text: string, values: ReadonlyArray<unknown>) =>
    Effect.map(execute(text, values), (rows) => rows.map(Object.values))
  return {
    db,
    execute,
    executeRaw: execute,
    executeUnprepared: execute,
    executeValues,
    executeValuesUnprepared: executeValues,
    executeStream: (text, values) => Stream.fromIterableEffect(execute(text, values))
  }
}

/** Without a listener, the loss of a borrowed connection would end the process. Its next statement reports the loss. */
const ignore = () => {}

/** After a failure the connection is destroyed. That rolls back, and a handler that runs on can write nothing more through it. */
const borrow = Effect.fnUntraced(function*(pool: Pool) {
  let isUsed = false
  const connect = async () => {
    const db = await pool.connect()
    db.on("error", ignore)
    return db
  }
  const coming = yield* Effect.acquireRelease(
    Effect.sync(() => untracedInPoll(connect)),
    (coming, exit) =>
      Effect.sync(() =>
        void coming.then((db) => {
          if (isUsed && exit._tag === "Failure") return db.release(true)
          db.off("error", ignore)
          db.release()
        }).catch(ignore)
      )
  )
  const db = yield* attempt(() => coming)
  isUsed = true
  return connectionOf(db)
})

const compiler = Statement.makeCompiler({
  dialect: "pg",
  placeholder: (index) => `$${index}`,
  onIdentifier: Statement.defaultEscape(`"`),
  onRecordUpdate: () => ["", []],
  onCustom: () => ["", []]
})

/** @internal Gives the application the driver's own error, whose `code` it knows. */
export const withPlainErrors = <A, R>(operation: string, work: Effect.Effect<A, unknown, R>) =>
  Effect.mapError(Effect.withTracerEnabled(work, false), (error) => {
    if (!isSqlError(error)) return error
    const { message, reason } = error
    const afterMillis = Duration.toMillis(defaultLimit)
    return reason.cause ?? (reason._tag === "StatementTimeoutError"
      ? PulsarError.make(operation, new PulsarError.TimeoutError({ message, afterMillis }))
      : PulsarError.notAllowed(operation, message))
  })

/** @internal An outbox or an inbox of the Effect API, with its SQL client. */
export interface OnPool<Core> {
  readonly core: Core
  readonly sql: SqlClient.SqlClient
}

/** @internal */
export const openOnPool = Effect.fnUntraced(
  function*<Core, R>(operation: string, pool: Pool, make: Effect.Effect<Core, unknown, R>) {
    // A single client of `pg` has `connect` too.
    if (typeof pool?.connect !== "function" || "escapeLiteral" in pool) {
      return yield* PulsarError.invalidConfig(operation, "pool must be a Pool of the package pg")
    }
    const sql = yield* SqlClient.make({
      acquirer: borrow(pool),
      // Without this, each statement of a transaction would open a scope of its own.
      borrower: (use) => Effect.scoped(Effect.flatMap(borrow(pool), use)),
      ...endings,
      compiler,
      driver: "pg",
      spanAttributes: []
    }).pipe(Effect.provide(Reactivity.layer))
    return { sql, core: yield* withPlainErrors(operation, Effect.provideService(make, SqlClient.SqlClient, sql)) }
  }
)

/** Refuses an adapter with another result, such as the bare `manager` of TypeORM. */
const checked = (operation: string, adapter: Queryable): Queryable => ({
  query: async (text, values) => {
    const result = await adapter.query(text, values)
    if (Array.isArray(result?.rows) && !Array.isArray(result.rows[0])) return result
    throw PulsarError.invalidConfig(
      operation,
      "the transaction's query(text, values) must give { rows }, with an object for each row; " +
        "docs/promises-production.md#database-libraries has adapters for common libraries"
    )
  }
})

/** Untyped, because the package depends on none of the three libraries, and Drizzle's `client` is private. */
const queryableOf = (operation: string, transaction: any): Queryable | undefined => {
  if (typeof transaction?.executeQuery !== "function") {
    const db = [transaction, transaction?._?.session?.client].find((it) => typeof it?.query === "function")
    // An adapter gets no queue, because one object may serve many transactions through the async context.
    return db && (isPgClient(db) ? { query: (text, values) => queryInTurn(db, text, values) } : checked(operation, db))
  }
  const kysely = transaction.withoutPlugins?.() ?? transaction
  return {
    query: (sql, parameters) => {
      const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] }
      return kysely.executeQuery({ sql, parameters, query, queryId: { queryId: "effect-pulsar" } })
    }
  }
}

/** @internal Runs work in the application's transaction. */
export const joining = <A>(
  operation: string,
  sql: SqlClient.SqlClient,
  transaction: SqlTransaction,
  work: Effect.Effect<A, unknown>
): Effect.Effect<A, unknown> => {
  const db = queryableOf(operation, transaction)
  const wanted = "a client of pg, a transaction of Kysely or of Drizzle on pg, or an object with query(text, values)"
  return db === undefined
    ? PulsarError.invalidConfig(operation, `the first argument must be ${wanted}`)
    : withPlainErrors(operation, joinTransaction(sql, connectionOf(db))(work))
}

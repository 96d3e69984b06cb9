/**
 * The work that the outbox and the inbox do outside the application's transactions: it has a time limit on the client's side,
 * and depends on no state of its connection.
 *
 * Its statements are never prepared. A pooler may give each transaction another connection, and PostgreSQL would keep a plan
 * that it made while the table was empty.
 */
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { SqlClient } from "effect/sql/SqlClient"
import type { Borrower } from "effect/sql/SqlConnection"
import { SqlError, StatementTimeoutError } from "effect/sql/SqlError"
import { isDirect } from "./foreignTransaction.ts"

/** The time limit of work that has no option for it. */
export const defaultLimit = Duration.minutes(1)
const rollbackLimit = Duration.seconds(5)

/** The statements that end a transaction. The connections of the promise API know them by these texts. */
export const endings = { commit: "COMMIT", rollback: "ROLLBACK" }

/** Why a commit has failed although the work before it has succeeded. */
export const rolledBack = "the SQL transaction has rolled back, because a statement had failed; don't catch that error"

/** Whether a statement belongs to a poll, and not to a call of the application. */
export const IsPoll = Context.Reference<boolean>("effect-pulsar/Sql/IsPoll", { defaultValue: () => false })

/** Traces no polls, because their spans would drown the application's own. */
export const withoutSpans = <A, E, R>(poll: Effect.Effect<A, E, R>) =>
  Effect.provideService(Effect.withTracerEnabled(poll, false), IsPoll, true)

export const maxPauseMillis = 10_000

/** The milliseconds to wait after a failure that follows this many others. */
export const pauseAfter = (failures: number): number => Math.min(100 * 2 ** failures, maxPauseMillis)

/** Keeps background work out of an SQL transaction in which it was started. */
export const outsideTransaction = (sql: SqlClient) => <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.updateContext(
    effect,
    (context: Context.Context<R>) => Context.omit(sql.transactionService)(context) as Context.Context<R>
  )

/**
 * Fails at the limit, and interrupts the work in the background. `Effect.timeout` would wait for that, and the driver takes
 * seconds to give up a mute connection.
 */
export const within =
  (limit: Duration.Duration, problem = () => "the database has not answered within the time limit") =>
  <A, E, R>(work: Effect.Effect<A, E, R>): Effect.Effect<A, E | SqlError, R> =>
    Effect.flatMap(Effect.forkChild(work, { startImmediately: true }), (fiber) =>
      Fiber.join(fiber).pipe(
        Effect.timeoutOrElse({
          duration: limit,
          orElse: () => {
            const message = `${problem()} of ${Duration.format(limit)}`
            fiber.interruptUnsafe()
            return Effect.fail(new SqlError({ reason: new StatementTimeoutError({ message, cause: undefined }) }))
          }
        }),
        Effect.onInterrupt(() => Fiber.interrupt(fiber))
      ))

const borrowFrom = (sql: SqlClient): Borrower => (use) => Effect.scoped(Effect.flatMap(sql.reserve, use))

/** Like `withTransaction`, whose BEGIN, COMMIT and ROLLBACK can't be interrupted, and so would keep a mute connection for ever. */
export const transactionBetween =
  (
    begin: ReadonlyArray<string>,
    commit: ReadonlyArray<string>,
    explain = (error: SqlError): Effect.Effect<never, SqlError> => Effect.fail(error)
  ) =>
  (sql: SqlClient, borrow = borrowFrom(sql)) =>
  <A, E, R>(work: Effect.Effect<A, E, R>) =>
    borrow((connection) => {
      const runOne = (text: string) => connection.executeUnprepared(text, [], undefined)
      const run = (statements: ReadonlyArray<string>) =>
        isDirect(connection) && connection.takesSeveral
          ? Effect.asVoid(runOne(statements.join("; ")))
          : Effect.forEach(statements, runOne, { discard: true })
      const worked = Effect.andThen(run(begin), Effect.provideService(work, sql.transactionService, [connection, 0]))
      const committed = Effect.flatMap(
        worked,
        (result) => Effect.matchEffect(run(commit), { onFailure: explain, onSuccess: () => Effect.succeed(result) })
      )
      return Effect.onError(
        committed,
        () => Effect.ignore(Effect.timeout(Effect.interruptible(runOne(endings.rollback)), rollbackLimit))
      )
    })

/**
 * It is READ COMMITTED, so that each statement sees what a lock's previous holder has done. It doesn't ask for READ WRITE,
 * which would overrule an operator's `default_transaction_read_only`.
 */
export const ownTransaction = transactionBetween(["BEGIN ISOLATION LEVEL READ COMMITTED"], [endings.commit])

/**
 * A select list that makes the rest of its transaction read in the order of an index. After a vacuum of the empty table the
 * planner expects no rows, and would sort all of them in each step. The penalty for a sort that remains would start the JIT.
 */
export const inIndexOrder = ["enable_seqscan", "enable_bitmapscan", "enable_sort", "jit"]
  .map((name) => `set_config('${name}', 'off', true)`).join(", ")

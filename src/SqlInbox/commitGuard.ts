/**
 * Makes a handler's own COMMIT fail, which would store a message's id with only a part of its writes.
 *
 * A commit runs the query of each open cursor `WITH HOLD` to its end. So the guard is such a cursor for a query that fails. It lives
 * in its transaction alone, which suits a pooler.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type { SqlClient } from "effect/sql/SqlClient"
import type { Borrower } from "effect/sql/SqlConnection"
import { isSqlError, type SqlError } from "effect/sql/SqlError"
import type { Envelope } from "../Message.ts"
import { endings, rolledBack, transactionBetween } from "../Sql/backgroundQuery.ts"
import { foreignTransactionIn } from "../Sql/foreignTransaction.ts"
import { reasonOf, refusal, sqlStateOf } from "../Sql/table.ts"

const [inFailedTransaction, noSuchCursor] = ["25P02", "34000"]

const advice = "the handler of an inbox must not commit; use a savepoint in place of its BEGIN and COMMIT"
const ended = "the handler has ended the inbox's transaction, or has run CLOSE ALL; " +
  "let it fail or use a savepoint in place of ROLLBACK, and close its cursors by name"
/** PostgreSQL's error quotes the text that is no number. */
const failingQuery = (text: string) => `SELECT advice::int FROM unnest(ARRAY['${text}']) AS advice`
const isOfGuard = (error: unknown) => isSqlError(error) && reasonOf(Cause.fail(error)).includes(advice)

const declare = (name: string, text = advice) => `DECLARE ${name} CURSOR WITH HOLD FOR ${failingQuery(text)}`

const quoted = (text: string) => `'${text.replaceAll("'", "''")}'`
const exists = (name: string) => `EXISTS (SELECT FROM pg_cursors WHERE name = '${name}')`

/** A guard that stays until its transaction rolls back, at least to a savepoint before the inbox's call. */
const lastingName = "pulsar_inbox_guard_declined"
const declareLasting = `IF NOT ${exists(lastingName)} THEN EXECUTE ${
  quoted(
    declare(lastingName, "a declined message commits nothing; let the error of the inbox roll the transaction back")
  )
}; END IF;`

/** The other guards count from 1. */
const firstName = "pulsar_inbox_guard_0"

/** Runs work in a new transaction under a guard. It needs the connections of {@link BorrowForSeveral}. */
export const guardedTransaction = transactionBetween(
  ["BEGIN", declare(firstName)],
  [`CLOSE ${firstName}`, endings.commit],
  (error) => {
    const state = sqlStateOf(error)
    return state === noSuchCursor
      ? refusal(ended)
      : state === inFailedTransaction
      ? refusal(rolledBack)
      : Effect.fail(error)
  }
)

/**
 * Borrows connections that may take several statements in one text, as those of `pg` do. In a transaction that the inbox begins, the guard then
 * travels with BEGIN and COMMIT, which saves two round trips. An inbox reads it when it is made.
 */
export const BorrowForSeveral = Context.Reference<Borrower | undefined>("effect-pulsar/SqlInbox/BorrowForSeveral", {
  defaultValue: () => undefined
})

/** Several guards can share a transaction. Their names are reused, because `pg_stat_statements` keeps a row for each text. */
const freeNames: Array<string> = []
let names = 0

/**
 * Runs the handler of the current transaction under a guard. The owner of a foreign transaction may catch the handler's error, and commit.
 * So after a failure the guard stays until `forget` has deleted the ids, and for good if the handler has declined one of its messages.
 */
export const withoutCommit =
  (sql: SqlClient, forget: Effect.Effect<void, SqlError>, messages: ReadonlyArray<Envelope>) =>
  <A, E, R>(handler: Effect.Effect<A, E, R>) =>
    Effect.withFiber((fiber): Effect.Effect<A, E | SqlError, R> => {
      const name = freeNames.pop() ?? `pulsar_inbox_guard_${++names}`
      const run = (statement: string) => sql.unsafe(statement).unprepared
      const closeOwn = () => Effect.catch(run(`CLOSE ${name}`), (error) =>
        sqlStateOf(error) === noSuchCursor
          ? refusal(ended)
          // The commit reports a statement that has failed earlier.
          : sqlStateOf(error) === inFailedTransaction
          ? Effect.void
          : Effect.fail(error))
      // A foreign connection may be in its next transaction by now, which a failed CLOSE would abort.
      const closeForeign = (next = "") =>
        run(`DO ${quoted(`BEGIN IF ${exists(name)} THEN EXECUTE 'CLOSE ${name}'; ${next} END IF; END`)}`)
      const closeFailed = () => closeForeign(messages.some(({ isDeclined }) => isDeclined) ? declareLasting : "")
      const guarded = foreignTransactionIn(sql, fiber.context) === undefined
        ? Effect.tap(Effect.catchIf(handler, isOfGuard, () => refusal(advice)), closeOwn)
        : Effect.tap(
          Effect.tapCause(handler, () => Effect.ignore(Effect.andThen(forget, closeFailed))),
          () => closeForeign()
        )
      return Effect.ensuring(Effect.andThen(run(declare(name)), guarded), Effect.sync(() => freeNames.push(name)))
    })

/**
 * Makes a handler's own COMMIT fail, which would store a message's id with only a part of its writes.
 *
 * A commit runs the query of each open cursor `WITH HOLD` to its end. So the guard is such a cursor for a query that fails. It lives
 * in its transaction alone, which suits a pooler.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import type { SqlClient } from "effect/sql/SqlClient"
import { isSqlError, type SqlError } from "effect/sql/SqlError"
import { foreignCondition } from "../Sql/foreignTransaction.ts"
import { reasonOf, refusal, sqlStateOf } from "../Sql/table.ts"

const [inFailedTransaction, noSuchCursor] = ["25P02", "34000"]

const advice = "the handler of an inbox must not commit; use a savepoint in place of its BEGIN and COMMIT"
const ended = "the handler has ended the inbox's transaction, or has run CLOSE ALL; " +
  "let it fail or use a savepoint in place of ROLLBACK, and close its cursors by name"
/** PostgreSQL's error quotes the text that is no number. */
const failingQuery = `SELECT advice::int FROM unnest(ARRAY['${advice}']) AS advice`
const isOfGuard = (error: unknown) => isSqlError(error) && reasonOf(Cause.fail(error)).includes(advice)

/** Several guards can share a transaction. Their names are reused, because `pg_stat_statements` keeps a row for each text. */
const freeNames: Array<string> = []
let names = 0

/**
 * Runs the handler of the current transaction under a guard. The owner of a foreign transaction may catch the handler's error, and commit.
 * So after a failure the guard stays until `forget` has deleted the ids.
 */
export const withoutCommit =
  (sql: SqlClient, forget: Effect.Effect<void, SqlError>) => <A, E, R>(handler: Effect.Effect<A, E, R>) =>
    Effect.flatMap(foreignCondition, (isOpen): Effect.Effect<A, E | SqlError, R> => {
      const name = freeNames.pop() ?? `pulsar_inbox_guard_${++names}`
      const run = (statement: string) => sql.unsafe(statement).unprepared
      const closeOwn = Effect.catch(run(`CLOSE ${name}`), (error) =>
        sqlStateOf(error) === noSuchCursor
          ? refusal(ended)
          // The commit reports a statement that has failed earlier.
          : sqlStateOf(error) === inFailedTransaction
          ? Effect.void
          : Effect.fail(error))
      // A foreign connection may be in its next transaction by now, which a failed CLOSE would abort.
      const closeForeign = run(
        `DO 'BEGIN IF EXISTS (SELECT FROM pg_cursors WHERE name = ''${name}'') THEN EXECUTE ''CLOSE ${name}''; END IF; END'`
      )
      const guarded = isOpen === undefined
        ? Effect.tap(Effect.catchIf(handler, isOfGuard, () => refusal(advice)), closeOwn)
        : Effect.tap(Effect.tapCause(handler, () => Effect.ignore(Effect.andThen(forget, closeForeign))), closeForeign)
      return Effect.ensuring(
        Effect.andThen(run(`DECLARE ${name} CURSOR WITH HOLD FOR ${failingQuery}`), guarded),
        Effect.sync(() => freeNames.push(name))
      )
    })

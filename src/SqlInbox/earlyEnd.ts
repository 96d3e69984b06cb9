/**
 * Deals with a handler that has ended the inbox's transaction with a COMMIT or ROLLBACK of its own.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { SqlClient } from "effect/sql/SqlClient"
import { within } from "../Sql/backgroundQuery.ts"
import { refusal, sqlStateOf } from "../Sql/table.ts"
import { logWarning } from "../Warnings/log.ts"

const inFailedTransaction = "25P02"

/** The handler's error waits this long at most, because a mute database may be its cause. */
const repairLimit = Duration.seconds(5)

export const makeEarlyEnd = (sql: SqlClient, subject: string) => {
  const statusOf = (transactionId: string) =>
    Effect.map(sql`SELECT txid_status(${transactionId}::text::bigint)`.values, ([[status]]) => String(status))

  const warn = logWarning(
    "inbox_committed_early",
    undefined,
    `a handler of ${subject} has committed the inbox's transaction, so after a failure its writes can be partial or repeated; ` +
      "use savepoints in place of its BEGIN and COMMIT"
  )

  return {
    /** Runs after a handler's success. A failure after its COMMIT wouldn't help, because the redelivery would be skipped. */
    check: (transactionId: string) =>
      Effect.matchEffect(statusOf(transactionId), {
        // The commit reports a statement that has failed earlier.
        onFailure: (error) => sqlStateOf(error) === inFailedTransaction ? Effect.void : Effect.fail(error),
        onSuccess: (status) =>
          status === "aborted"
            ? refusal("the handler has rolled back the inbox's transaction; let it fail instead, or use a savepoint")
            : status === "committed"
            ? warn
            : Effect.void
      }),

    /** Runs after a handler's failure. If the ids are committed, it runs `forget`, so that the redelivery is handled. */
    repair: <E>(transactionId: string, forget: Effect.Effect<void, E>) =>
      statusOf(transactionId).pipe(
        Effect.flatMap((status) => status === "committed" ? Effect.andThen(warn, forget) : Effect.void),
        within(repairLimit),
        Effect.ignore
      )
  }
}

/**
 * Chooses the connection for the application's statements in a `messageProperties` function, which runs during a round.
 *
 * They don't belong in the round's transaction. But if relays hold all connections of the pool, the statements and the rounds would
 * wait for each other. A round then lends its own connection.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { SqlClient } from "effect/sql/SqlClient"
import { outsideTransaction } from "../Sql/backgroundQuery.ts"

/** `callsApplication` says whether a send may run such a function. The result runs one send of a round. */
export const makeLending = (sql: SqlClient, callsApplication: boolean, lockTimeout: Duration.Duration) => {
  const patience = Math.min(1000, Duration.toMillis(lockTimeout) / 10)
  /** Whether the pool has given a second connection since the latest send began. */
  let hasSpare = true
  const findSpare = Effect.map(Effect.scoped(sql.reserve), () => hasSpare = true)
  const run = (statement: string) => sql.unsafe(statement).unprepared

  return Effect.fnUntraced(function*<E>(send: Effect.Effect<void, E>) {
    if (!callsApplication) return yield* outsideTransaction(sql)(send)
    const hadSpare = hasSpare
    hasSpare = false
    const search = yield* Effect.forkScoped(findSpare, { startImmediately: true })
    // Waiting at each send would slow down a relay whose pool never has a second connection.
    if (hadSpare) yield* Effect.timeoutOption(Fiber.await(search), patience)
    if (hasSpare) return yield* outsideTransaction(sql)(send)
    yield* Effect.andThen(run("SAVEPOINT pulsar_send"), send)
    // A failed statement that the application has caught would turn the round's COMMIT into a rollback.
    yield* Effect.catch(run("RELEASE SAVEPOINT pulsar_send"), () => run("ROLLBACK TO SAVEPOINT pulsar_send"))
  }, Effect.scoped)
}

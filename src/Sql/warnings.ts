/**
 * Warnings about statements in the application's own transaction, which the outbox and the inbox must not end.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { logWarning } from "../Warnings/log.ts"
import { sqlStateOf } from "./table.ts"

const patienceSeconds = 5

/** Names what the work waits for from now on, and the likely cause of a long wait. Undefined while it doesn't wait. */
export type WaitsFor = (awaited: string | undefined) => void

/** Warns once of each long wait of the work. It uses one plain timer, because a fiber for each wait slows an inbox by a third. */
export const warnOfWaits = <A, E, R>(subject: string, work: (waitsFor: WaitsFor) => Effect.Effect<A, E, R>) =>
  Effect.withFiber(({ context }) => {
    let awaited: string | undefined
    const timer = setTimeout(() => {
      if (awaited === undefined) return
      const line = `${subject} has waited ${patienceSeconds} seconds, and keeps waiting, for ${awaited}`
      Effect.runForkWith(context)(logWarning("database_slow", undefined, line))
    }, 1000 * patienceSeconds)
    const waitsFor: WaitsFor = (next) => {
      awaited = next
      if (next !== undefined) timer.refresh()
    }
    return Effect.ensuring(Effect.suspend(() => work(waitsFor)), Effect.sync(() => clearTimeout(timer)))
  })

/** Whether the server lacks a statement that the driver has prepared, as behind a pooler in transaction mode. */
const lacksStatement = (cause: Cause.Cause<unknown>): boolean => sqlStateOf(Cause.squash(cause)) === "26000"

/** Makes a wrapper that names the remedy at the first such failure. */
export const poolerAdvice = (subject: string) => {
  let hasWarned = false
  return <A, E, R>(work: Effect.Effect<A, E, R>) =>
    Effect.tapCause(work, (cause) => {
      if (hasWarned || !lacksStatement(cause)) return Effect.void
      hasWarned = true
      return logWarning(
        "prepared_statement_lost",
        undefined,
        `${subject} has lost a prepared statement; behind a pooler such as PgBouncer, give the PgClient prepare: false`
      )
    })
}

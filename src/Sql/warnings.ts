/**
 * Warnings about statements in the application's own transaction, which the outbox and the inbox must not end.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { captureAsyncContext } from "../internal/asyncContext.ts"
import { logWarning } from "../Warnings/log.ts"
import { sqlStateOf } from "./table.ts"

const patienceSeconds = 5

/** Names what the work waits for from now on, and the likely cause of a long wait. Undefined while it doesn't wait. */
export type WaitsFor = (awaited: string | undefined) => void

/** A plain timer that serves one call after the other, because starting and clearing one for each call is slow. */
class Alarm {
  #onTime: (() => void) | undefined
  hasRung = false
  readonly timer = setTimeout(() => {
    this.hasRung = true
    this.#onTime?.()
  }, 1000 * patienceSeconds).unref()

  /** A method, because V8 puts a function that is assigned to a property into the old generation, where it keeps its call's objects alive. */
  set(onTime: (() => void) | undefined): void {
    this.#onTime = onTime
  }
}

/** Whether the server lacks a statement that the driver has prepared, as behind a pooler in transaction mode. */
const lacksStatement = (cause: Cause.Cause<unknown>): boolean => sqlStateOf(Cause.squash(cause)) === "26000"

/**
 * Makes a wrapper that warns once of each long wait of some work, and names the remedy when the first prepared statement is lost. The work
 * begins by waiting for `first`.
 */
export const makeWarnings = (subject: string) => {
  // A timer takes the async context of its start, and again of a restart after it has rung. It must not keep a request's.
  const detached = captureAsyncContext()
  let spare: Alarm | undefined
  let hasAdvised = false
  const advise = (cause: Cause.Cause<unknown>): Effect.Effect<void> => {
    if (hasAdvised || !lacksStatement(cause)) return Effect.void
    hasAdvised = true
    return logWarning(
      "prepared_statement_lost",
      undefined,
      `${subject} has lost a prepared statement; behind a pooler such as PgBouncer, give the PgClient prepare: false`
    )
  }

  return <A, E, R>(first: string, work: (waitsFor: WaitsFor) => Effect.Effect<A, E, R>) =>
    Effect.withFiber(({ context }) => {
      const alarm = spare?.hasRung === false ? spare : detached(() => new Alarm())
      spare = undefined
      const asCaller = captureAsyncContext()
      let awaited: string | undefined
      alarm.set(() => {
        if (awaited === undefined) return
        const line = `${subject} has waited ${patienceSeconds} seconds, and keeps waiting, for ${awaited}`
        asCaller(() => Effect.runForkWith(context)(logWarning("database_slow", undefined, line)))
      })
      const waitsFor: WaitsFor = (next) => {
        awaited = next
        if (next !== undefined) alarm.timer.refresh()
      }
      waitsFor(first)
      return Effect.onExit(Effect.suspend(() => work(waitsFor)), (exit) => {
        alarm.set(undefined)
        if (spare === undefined && !alarm.hasRung) spare = alarm
        else clearTimeout(alarm.timer)
        return exit._tag === "Success" ? Effect.void : advise(exit.cause)
      })
    })
}

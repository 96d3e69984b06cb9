/**
 * Notices a transaction that keeps the relays' lock. The server ends a frozen relay's round, but not an application's
 * transaction that has called `remove`.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { within } from "../Sql/backgroundQuery.ts"
import type { Rows } from "./rows.ts"

export const makeLockWatch = (rows: Rows, lockTimeout: Duration.Duration) => {
  let last: { readonly at: number; readonly transaction?: string | undefined } | undefined

  /** Run it after a round without the lock. It names the obstacle if one transaction has held the lock since its last look. */
  const missed = Effect.gen(function*() {
    const now = yield* Clock.currentTimeMillis
    const before = last ??= { at: now }
    if (now - before.at < Duration.toMillis(lockTimeout)) return undefined
    // Ignore a failure, because the rounds report a failing database.
    const holder = yield* Effect.orElseSucceed(within(lockTimeout)(rows.lockHolder), () => undefined)
    last = { at: now, transaction: holder?.transaction }
    return holder === undefined || holder.transaction !== before.transaction
      ? undefined
      : `a transaction of process ${holder.pid} has held its lock for more than the lockTimeout; ` +
        "look for one that has called remove"
  })

  return { missed, reset: () => void (last = undefined) }
}

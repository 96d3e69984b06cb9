/**
 * Learns that the transaction of a send has rolled back, for a codec that has stored something outside its message.
 *
 * The application ends its transactions unseen, so the watch asks PostgreSQL for their outcome. That shows no rollback to a savepoint.
 */
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import type { SqlClient } from "effect/sql/SqlClient"
import { setTimeout } from "node:timers/promises"
import { outsideTransaction, pauseAfter, within, withoutSpans } from "../Sql/backgroundQuery.ts"
import { isTrue } from "../Sql/texts.ts"

/** On another server, or after a restart or a failover, a transaction's id may belong to another transaction. */
const server = "(1000 * extract(epoch FROM pg_postmaster_start_time()))::bigint::text"

/** An SQL expression that names the current transaction, as `id@server`. */
export const transactionName = `txid_current()::text || '@' || ${server}`

const limit = Duration.seconds(5)
/** About a minute. An ended pool fails for ever, and must not keep the payloads in memory. */
const maxFailures = 10

type Report = (isCertain: boolean) => Effect.Effect<void>

/** Gives the function that registers a report for the rollback of a named transaction. It makes no query while there is none. */
export const watchRollbacks = Effect.fnUntraced(function*(sql: SqlClient) {
  const context = yield* withoutSpans(outsideTransaction(sql)(Effect.context<never>()))
  const scope = Context.getOrUndefined(context, Scope.Scope)
  const pending = new Map<string, Array<Report>>()
  let watch: Fiber.Fiber<void> | undefined

  const look = Effect.gen(function*() {
    // `txid_status` fails for an id that this server has yet to give out.
    const outcomes = yield* within(limit)(
      sql`
      SELECT name, (split_part(name, '@', 2) = ${sql.literal(server)})::text AS same,
        CASE WHEN id < txid_snapshot_xmax(txid_current_snapshot()) THEN txid_status(id) ELSE 'in progress' END AS status
      FROM unnest(string_to_array(${[...pending.keys()].join()}::text, ',')) AS name,
        CAST(split_part(name, '@', 1) AS bigint) AS id`.valuesUnprepared
    )
    for (const [name, same, status] of outcomes as ReadonlyArray<readonly [string, string, string | null]>) {
      const isSameServer = isTrue(same)
      if (isSameServer && status === "in progress") continue
      if (status === "aborted") yield* Effect.forEach(pending.get(name) ?? [], (report) => report(isSameServer))
      pending.delete(name)
    }
  })

  const lookUntilDone = Effect.gen(function*() {
    for (let failures = 0; pending.size > 0 && failures < maxFailures;) {
      // A plain timer, because the database works in real time, and the watch must not keep the process alive.
      yield* Effect.promise((signal) => setTimeout(pauseAfter(failures + 1), undefined, { ref: false, signal }))
      failures = (yield* Effect.exit(look))._tag === "Success" ? 0 : failures + 1
    }
    pending.clear()
    watch = undefined
  }).pipe(Effect.onInterrupt(() => {
    watch = undefined
    return Effect.ignoreCause(within(limit)(look))
  }))

  return (name: string, report: Report): Effect.Effect<void> =>
    // The codec may need the services of the send's caller.
    Effect.map(outsideTransaction(sql)(Effect.context<never>()), (services) => {
      if (!pending.has(name)) pending.set(name, [])
      pending.get(name)!.push((isCertain) => Effect.ignoreCause(Effect.provideContext(report(isCertain), services)))
      if (watch !== undefined) return
      watch = Effect.runForkWith(context)(lookUntilDone)
      // An outbox needs no scope, and may outlive the one in which it was made.
      if (scope !== undefined && scope.state._tag !== "Closed") Fiber.runIn(watch, scope)
    })
})

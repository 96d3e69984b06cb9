/**
 * The health of an outbox: its backlog, for a caller and as gauges.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { metered } from "../internal/metrics/meter.ts"
import { gauge } from "../internal/metrics/metricNames.ts"
import * as O from "../options/rules.ts"
import { defaultLimit, outsideTransaction, within, withoutSpans } from "../Sql/backgroundQuery.ts"
import { reasonOf } from "../Sql/table.ts"
import { logWarning } from "../Warnings/log.ts"
import type { Rows } from "./rows.ts"

/**
 * The committed rows of a topic that no relay has sent yet.
 *
 * @category models
 */
export interface Backlog {
  /** The number of waiting rows. */
  readonly rows: number
  /** The time since the `send` of the oldest row, by the database's clock. Zero if no row waits. */
  readonly oldestAge: Duration.Duration
}

/**
 * The options of `monitor`.
 *
 * @category models
 */
export interface MonitorOptions {
  /** How often the rows are counted. Each counted row adds a millisecond, up to a minute. Default 5 seconds. */
  readonly interval?: Duration.Input | undefined
}

const rules = O.struct<MonitorOptions>()({ interval: O.withDefault(O.positiveDuration, "5 seconds") })

const rowsGauge = gauge("pulsar_outbox_waiting_rows", "Rows of the outbox that wait for a relay")
const ageGauge = gauge("pulsar_outbox_oldest_row_age_seconds", "The age of the oldest row that waits for a relay")

/** From this many deleted rows on, reading them costs a round more than sending its own rows. */
const manyDeadRows = 50_000

export const backlog = (rows: Rows) =>
  Effect.map(
    within(defaultLimit)(Effect.andThen(rows.mayHideRows, rows.count)),
    ({ ageMillis, rows }): Backlog => ({ rows, oldestAge: Duration.millis(Math.max(0, ageMillis)) })
  )

const warnOfDeadRows = Effect.fnUntraced(function*(rows: Rows) {
  const { pid, rows: count } = yield* rows.passedOver
  if (count < manyDeadRows) return false
  yield* logWarning(
    "outbox_deleted_rows",
    rows.topic,
    `${rows.topic}: each round of the relay reads ${count} deleted rows of ${rows.table}, which an old snapshot keeps; ` +
      `end the long transaction${pid === null ? "" : ` (the oldest is in process ${pid})`}, ` +
      "or check standbys, replication slots and prepared transactions"
  )
  return true
})

/** Exports the gauges from the first count until it is interrupted. After a failed count they keep their values. */
export const showBacklog = Effect.fnUntraced(
  function*(
    rows: Rows,
    interval: Duration.Duration,
    limit: Duration.Duration,
    onFailure: (reason: string) => Effect.Effect<void>
  ) {
    let [isExported, hasWarnedOfDead, hasWarnedOfHidden] = [false, false, false]
    const count = Effect.gen(function*() {
      if ((yield* rows.mayHideRows) && !hasWarnedOfHidden) {
        hasWarnedOfHidden = true
        yield* logWarning(
          "outbox_row_security",
          rows.topic,
          `${rows.topic}: row security may hide rows of ${rows.table}, which are then neither sent nor counted; ` +
            "give this role a policy for SELECT with USING (true)"
        )
      }
      const { dead } = rows.lastCount = yield* rows.count
      if (!isExported) {
        isExported = true
        // Outboxes in several tables or databases can share a topic. The worst one raises the alert.
        yield* metered({ topic: rows.topic }, (meter) => {
          meter.gauge(rowsGauge, () => rows.lastCount!.rows, Math.max)
          meter.gauge(ageGauge, () => rows.lastCount!.ageMillis / 1000, Math.max)
        })
      }
      hasWarnedOfDead = dead >= manyDeadRows && (hasWarnedOfDead || (yield* warnOfDeadRows(rows)))
    })
    return yield* Effect.forever(Effect.andThen(
      Effect.catchCause(within(limit)(count), (cause) => onFailure(reasonOf(cause))),
      // A count reads every waiting row. At a fixed interval, the counts of a burst would take quadratic time.
      () => Effect.sleep(Duration.toMillis(interval) + Math.min(rows.lastCount?.rows ?? 0, 60_000))
    ))
  },
  Effect.scoped,
  withoutSpans
)

export const monitor = (rows: Rows, given: MonitorOptions | undefined) =>
  Effect.flatMap(
    O.check(rules, given, { operation: "monitor", topic: rows.topic }),
    ({ interval }) =>
      showBacklog(rows, interval, defaultLimit, (reason) =>
        logWarning(
          "outbox_not_counted",
          rows.topic,
          `${rows.topic}: the rows of ${rows.table} can't be counted, so its gauges are stale: ${reason}`
        ))
  ).pipe(outsideTransaction(rows.sql))

/**
 * What an operator does with the rows that wait: list them, and remove one.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Result from "effect/Result"
import * as O from "../options/rules.ts"
import type { EncodedMessage } from "../Producer.ts"
import { defaultLimit, ownTransaction, within } from "../Sql/backgroundQuery.ts"
import { idProperty } from "../Sql/table.ts"
import { messagesOf, metadataProblem } from "./row.ts"
import type { Rows, RowSummary } from "./rows.ts"
import { lastFailureOf } from "./running.ts"

/**
 * A committed row that no relay has sent yet.
 *
 * @category models
 */
export interface WaitingRow {
  /** The row's id, as the relay's warning names it and `remove` takes it. */
  readonly id: string
  /** The id that `send` returned. Undefined if the row can't be read. */
  readonly outboxId: string | undefined
  /** The message's key. */
  readonly key: string | Uint8Array | undefined
  /** The time since `send`, by the database's clock. */
  readonly age: Duration.Duration
  /** The size of the payload. */
  readonly payloadBytes: number
  /**
   * Why this row can't be sent, where that is known. Any process sees an unknown format, damaged options and metadata above
   * 5 MiB. Only the process of a relay knows other reasons, such as a broker's refusal.
   */
  readonly reason: string | undefined
}

/**
 * The options of `waiting`.
 *
 * @category models
 */
export interface WaitingOptions {
  /** The most rows to list, up to 10,000. Default 100. */
  readonly limit?: number | undefined
  /** The `id` of the previous page's last row. Default: the list begins with the row that a relay sends next. */
  readonly after?: string | undefined
}

/**
 * A row that `remove` has deleted, with its columns as they were stored.
 *
 * @category models
 */
export interface RemovedRow {
  /** The row's id. */
  readonly id: string
  /** The row's message. Undefined if the row is damaged or has an unknown format. */
  readonly message: EncodedMessage | undefined
  /** The version of the row's format. */
  readonly format: number
  /** The send options, as JSON. */
  readonly options: string
  /** The payload's schema, as JSON. */
  readonly schema: string | null
  /** The encoded value. It is null for a tombstone. */
  readonly payload: Uint8Array | null
}

const rowId = O.rule(`the id of a row, like "17", and not its ${idProperty}`, (value) => {
  const text = Number.isSafeInteger(value) || typeof value === "bigint" ? String(value) : value
  return typeof text === "string" && /^-?\d+$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)
    ? String(BigInt(text))
    : undefined
})
const waitingRules = O.struct<WaitingOptions>()({ limit: O.withDefault(O.integer(1, 10_000), 100), after: rowId })
const removeRules = O.struct<{ readonly id: string }>()({ id: O.required(rowId) })

const describe = (rows: Rows) => (row: RowSummary): WaitingRow => {
  const read = messagesOf([{ ...row, schema: null, payload: null }])
  const options = Result.isSuccess(read) ? read.success[0].options : {}
  return {
    id: row.id,
    outboxId: options.properties?.[idProperty],
    key: options.key,
    age: Duration.millis(Math.max(0, row.ageMillis)),
    payloadBytes: row.payloadBytes,
    reason: lastFailureOf(rows, row) ?? (Result.isFailure(read) ? read.failure.message : metadataProblem(row))
  }
}

export const waiting = (rows: Rows, given: WaitingOptions | undefined) =>
  Effect.flatMap(
    O.check(waitingRules, given, { operation: "waiting", topic: rows.topic }),
    ({ after, limit }) =>
      within(defaultLimit)(Effect.andThen(rows.mayHideRows, rows.list(after, limit, describe(rows))))
  )

/** Twice the default `lockTimeout`, so that it outlasts a frozen relay. */
const removeLimit = Duration.minutes(2)

export const remove = Effect.fnUntraced(function*(rows: Rows, given: string) {
  const { id } = yield* O.check(removeRules, { id: given }, { operation: "remove", topic: rows.topic })
  const { sql } = rows
  let problem = "the relay's lock or the database has held up the removal for its time limit"
  const take = Effect.gen(function*() {
    yield* Effect.andThen(rows.mayHideRows, rows.lock)
    const row = yield* rows.find(id)
    if (row === undefined) return Option.none<RemovedRow>()
    yield* rows.remove([row])
    problem = "the row may be deleted, but the database has not confirmed the commit within the time limit"
    return Option.some<RemovedRow>({ ...row, message: Result.getOrUndefined(messagesOf([row]))?.[0] })
  })
  if (Option.isSome(yield* Effect.serviceOption(sql.transactionService))) return yield* take
  return yield* Effect.andThen(sql`SELECT ${rows.endsAfter(defaultLimit)}`.unprepared, take).pipe(
    ownTransaction(sql),
    within(removeLimit, () => problem)
  )
})

/**
 * An inbox for PostgreSQL: a handler's writes to the database happen once for each message, however often it arrives.
 *
 * The inbox records a message's id in the same SQL transaction in which the handler runs. Import this module as
 * `effect-pulsar/SqlInbox`; the index doesn't load it.
 *
 * @since 0.1.0
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type * as Scope from "effect/Scope"
import type { SqlClient } from "effect/sql/SqlClient"
import type { SqlError } from "effect/sql/SqlError"
import { createHash } from "node:crypto"
import { declinedMessages } from "./internal/declinedMessages.ts"
import * as O from "./internal/options.ts"
import type { Message } from "./Message.ts"
import * as PulsarError from "./PulsarError.ts"
import {
  createTable,
  idProperty,
  type Layout,
  openTable,
  outsideTransaction,
  reasonOf,
  tableRule
} from "./Sql/table.ts"

/**
 * The options of an inbox.
 *
 * @category models
 * @since 0.1.0
 */
export interface Options<A = unknown> {
  /** The inbox's name. Inboxes of the same name share their record of handled ids, so give each subscription its own. */
  readonly name: string
  /** The table's name, as `name` or `schema.name`. Several inboxes can share a table. Default `"pulsar_inbox"`. */
  readonly table?: string | undefined
  /**
   * Returns the id that the sender gave a message. By default, and when it returns `undefined`, the id is the property
   * `OUTBOX_ID`. Don't use the message id, because it changes when a message is sent again or retried.
   */
  readonly id?: ((message: Message<A>) => string | undefined) | undefined
  /**
   * How long the id of a handled message is kept, by the database's clock. A duplicate that arrives after that is handled
   * again. Default 7 days.
   */
  readonly keep?: Duration.Input | undefined
}

/**
 * Wraps handlers so that they skip the messages that have been handled.
 *
 * A handler that succeeds has handled its messages. To get a message again, let the handler fail. Don't call `nack`,
 * `reconsumeLater` or `deadLetter` inside it, because the inbox would skip the message when it comes back.
 *
 * @category models
 * @since 0.1.0
 */
export interface SqlInbox<A = unknown> {
  /** Wraps a handler for `consumer.run`. It calls the handler in an SQL transaction, unless the message is a duplicate. */
  readonly once: <B extends A, E, R>(
    handler: (message: Message<B>) => Effect.Effect<unknown, E, R>
  ) => (message: Message<B>) => Effect.Effect<void, E | SqlError | PulsarError.PulsarError, R>
  /** Wraps a handler for `consumer.runBatches`. It calls the handler in one SQL transaction with the new messages, if any. */
  readonly onceAll: <B extends A, E, R>(
    handler: (messages: ReadonlyArray<Message<B>>) => Effect.Effect<unknown, E, R>
  ) => (messages: ReadonlyArray<Message<B>>) => Effect.Effect<void, E | SqlError | PulsarError.PulsarError, R>
}

const layout: Layout = {
  module: "SqlInbox",
  columns: {
    name: "text NOT NULL",
    id: "text NOT NULL",
    format: "smallint NOT NULL DEFAULT 1",
    handled_at: "timestamptz NOT NULL DEFAULT clock_timestamp()"
  },
  // The UNIQUE constraint exists only for its index, which makes deleting old ids fast.
  keys: ["PRIMARY KEY (name, id)", "UNIQUE (name, handled_at, id)"]
}

const maxStoredLength = 200
const idsPerDelete = 1000
const deleteInterval = Duration.minutes(1)

/**
 * The form in which an inbox name or a message's id is stored (`format` 1). PostgreSQL refuses U+0000 and long index
 * entries, so the text is escaped as in JSON, and a long one is replaced by `\sha256:` and its digest. No JSON escape
 * begins with `\s`, so a digest can't collide with an escaped text.
 */
const storedForm = (text: string): string => {
  const escaped = JSON.stringify(text).slice(1, -1)
  return escaped.length <= maxStoredLength ? escaped : `\\sha256:${createHash("sha256").update(escaped).digest("hex")}`
}

const table = O.withDefault(tableRule, "pulsar_inbox")
const tableRules = O.struct<Pick<Options, "table">>()({ table })
const rules = O.struct<Options>()({
  name: O.required(O.nonEmptyText),
  table,
  id: O.callback<Options["id"]>(),
  keep: O.withDefault(O.positiveDuration, "7 days")
})

/**
 * Gives the statement that creates the table, for your migrations. With an existing table, {@link make} needs no right to create
 * one. Throws a `TypeError` for a wrong name.
 *
 * @category migrations
 * @since 0.1.0
 */
export const createTableSql = (options?: Pick<Options, "table">): string =>
  createTable(layout, O.checkSync(tableRules, options, "SqlInbox").table)

const deleteOldIds = (sql: SqlClient, table: string, name: string, keep: Duration.Duration) => {
  const from = sql.literal(table)
  const isOld = sql`name = ${storedForm(name)} AND handled_at < now() - ${
    Duration.toSeconds(keep)
  }::float8 * interval '1 second'`
  return sql`
    DELETE FROM ${from} WHERE ${isOld} AND ctid = ANY (ARRAY(SELECT ctid FROM ${from} WHERE ${isOld} LIMIT ${idsPerDelete}::int))
    RETURNING 1`.pipe(
    Effect.repeat({ while: (deleted) => deleted.length === idsPerDelete }),
    Effect.catchCause((cause) => Effect.logWarning(`the inbox ${name} can't delete its old ids: ${reasonOf(cause)}`)),
    Effect.repeat(Schedule.spaced(Duration.min(keep, deleteInterval))),
    Effect.withTracerEnabled(false),
    outsideTransaction(sql)
  )
}

/**
 * Makes an inbox, and creates its table if that is missing. It deletes old ids until the scope closes.
 *
 * Fails with an `InvalidConfigError` for wrong options, another database than PostgreSQL, or a table with other columns.
 *
 * @example
 * ```ts
 * import { Effect } from "effect"
 * import type { Consumer } from "effect-pulsar"
 * import * as SqlInbox from "effect-pulsar/SqlInbox"
 * import { SqlClient } from "effect/sql"
 *
 * const bill = Effect.fn(function*(orders: Consumer.Consumer<string>) {
 *   const sql = yield* SqlClient.SqlClient
 *   const inbox = yield* SqlInbox.make({ name: "billing" })
 *   yield* orders.run(inbox.once(({ value }) => sql`INSERT INTO invoices VALUES (${value})`))
 * })
 * ```
 *
 * @category constructors
 * @since 0.1.0
 */
export const make = Effect.fnUntraced(function*<A = unknown>(
  options: Options<A>
): Effect.fn.Return<SqlInbox<A>, PulsarError.PulsarError | SqlError, SqlClient | Scope.Scope> {
  const { id: ownIdOf, keep, name, table } = yield* O.check(rules, options, { operation: "SqlInbox" })
  const sql = yield* openTable(layout, table)
  if (Duration.isFinite(keep)) yield* Effect.forkScoped(deleteOldIds(sql, table, name, keep))

  const idOf = (message: Message<A>): Effect.Effect<string, PulsarError.PulsarError> => {
    const id: unknown = ownIdOf?.(message) ?? message.properties[idProperty]
    if (typeof id === "string" && id !== "") return Effect.succeed(storedForm(id))
    const problem = id === undefined
      ? `message ${message.messageId} has no property ${idProperty}; give the inbox ${name} the option id, for an id from the sender`
      : O.refusalOf(`the id of message ${message.messageId}`, id, "text that is not empty; check the option id")
    return Effect.fail(PulsarError.invalidConfig("SqlInbox", problem, message.topic))
  }

  /**
   * Inserts the ids, and returns those that were not in the table yet. They are sorted, so that two transactions can't
   * deadlock.
   */
  const record = (ids: ReadonlyArray<string>) =>
    Effect.map(
      sql<{ id: string }>`
        INSERT INTO ${sql.literal(table)} (name, id)
        SELECT ${storedForm(name)}::text, id
        FROM json_array_elements_text(${JSON.stringify([...new Set(ids)].sort())}::text::json) AS id
        ON CONFLICT (name, id) DO NOTHING RETURNING id`,
      (rows) => new Set(rows.map(({ id }) => id))
    )

  /**
   * Deletes the ids of messages that will be redelivered although their handler has succeeded, so that they are not
   * skipped then.
   */
  const forget = (ids: ReadonlyArray<string>) =>
    ids.length === 0 ? Effect.void : Effect.asVoid(sql`
      DELETE FROM ${sql.literal(table)}
      WHERE name = ${storedForm(name)} AND id IN (SELECT json_array_elements_text(${JSON.stringify(ids)}::text::json))`)

  const onceAll: SqlInbox<A>["onceAll"] = (handler) => (messages) =>
    Effect.flatMap(Effect.forEach(messages, idOf), (ids) =>
      sql.withTransaction(Effect.flatMap(record(ids), (fresh) => {
        const firstCopies = messages.filter((_, index) => fresh.delete(ids[index]))
        if (firstCopies.length === 0) return Effect.void
        const handled = new Set(firstCopies)
        return Effect.andThen(handler(firstCopies), () =>
          forget(ids.filter((_, index) => handled.has(messages[index]) && declinedMessages.has(messages[index]))))
      })))

  const once: SqlInbox<A>["once"] = (handler) => (message) => onceAll(() => handler(message))([message])

  return { once, onceAll }
})

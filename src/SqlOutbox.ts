/**
 * A transactional outbox for PostgreSQL: a message is published if its SQL transaction commits, and never otherwise.
 *
 * `send` writes a row in your transaction, and a relay moves the rows to the topic. A message can arrive twice, so give its
 * consumer an `SqlInbox`. Import this module as `effect-pulsar/SqlOutbox`; the index doesn't load it.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Option from "effect/Option"
import type { SqlClient } from "effect/sql/SqlClient"
import { isSqlError, type SqlError } from "effect/sql/SqlError"
import { randomUUID } from "node:crypto"
import type { Unsent } from "./Codec.ts"
import { cleanUpWithin } from "./internal/runDetached.ts"
import * as O from "./options/rules.ts"
import * as Producer from "./Producer.ts"
import { isOwnCopy } from "./Producer/encoder.ts"
import { sourceForId } from "./Producer/forwarding/ownCopies.ts"
import type { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import { foreignTransactionIn } from "./Sql/foreignTransaction.ts"
import { createTable, idProperty, openTable, reasonOf, sqlStateOf, tableRule } from "./Sql/table.ts"
import { makeWarnings } from "./Sql/warnings.ts"
import { type Backlog, backlog, monitor, type MonitorOptions } from "./SqlOutbox/backlog.ts"
import { makeCallOrder, OuterCall } from "./SqlOutbox/callOrder.ts"
import { briefAfterClose, OutboxClosed, untilClosed } from "./SqlOutbox/closing.ts"
import { relay, type RelayOptions } from "./SqlOutbox/relay.ts"
import { watchRollbacks } from "./SqlOutbox/rollbacks.ts"
import { layout, metadataProblem, type Row, rowOf, storedSchemaOf } from "./SqlOutbox/row.ts"
import { locate, makeRows } from "./SqlOutbox/rows.ts"
import { wakeRelays } from "./SqlOutbox/running.ts"
import { remove, type RemovedRow, waiting, type WaitingOptions, type WaitingRow } from "./SqlOutbox/waitingRows.ts"
import type { Topic } from "./Topic.ts"
import * as TopicName from "./TopicName.ts"
import { logWarning } from "./Warnings/log.ts"

export { idProperty } from "./Sql/table.ts"
export type { Backlog, MonitorOptions } from "./SqlOutbox/backlog.ts"
export type { RelayOptions } from "./SqlOutbox/relay.ts"
export type { ProducerOptions } from "./SqlOutbox/sender.ts"
export type { RemovedRow, WaitingOptions, WaitingRow } from "./SqlOutbox/waitingRows.ts"

/**
 * The options of an outbox.
 *
 * @category models
 */
export interface Options<A, Read = A> {
  /** The topic to publish to. It must be persistent. */
  readonly topic: Topic<Read, A>
  /**
   * The table's name, as `name` or `schema.name`. Several topics can share a table. A call fails if its transaction's `search_path` or
   * database leads to another table of that name. Default `"pulsar_outbox"`.
   */
  readonly table?: string | undefined
  /**
   * Properties to add to every message, evaluated at each `send`. If a name occurs twice, the message's own property wins,
   * then this option, then `messageProperties` of the client that runs the relay. Default: none.
   */
  readonly messageProperties?: Producer.MessageProperties | undefined
}

/**
 * The options of the outbox's `send`. They are those of a producer's `send`, without `sequenceId`. `deliverAfter` counts
 * from the call of `send`, not from the time of publishing.
 *
 * @category models
 */
export type SendOptions = Omit<Producer.SendOptions, "sequenceId">

/**
 * The outbox of one topic.
 *
 * @category models
 */
export interface SqlOutbox<A> {
  /** The topic's full name. */
  readonly topic: string
  /**
   * Encodes a message and stores it in the current SQL transaction. Returns a new unique id, which the message carries in
   * the property `OUTBOX_ID`, in place of any value that you gave that property. Fails with a `NotAllowedError` outside a
   * transaction. Don't change the value until the call has ended.
   *
   * Calls that overlap encode side by side, and insert in the order of the calls. An insert waits only for earlier calls of this
   * outbox in the same transaction, where each nested transaction counts as one of its own. A send from inside a codec or
   * `messageProperties` waits for no other call. But a codec must not await a later send that was begun outside of it: each
   * would wait for the other.
   *
   * A claim check's `onSendFailed` applies to a failed `send` and to a rollback. While a transaction with an object is open, that
   * costs five queries a second. An object stays without a warning after a rollback to a savepoint, if the process ends first, or
   * if the database is unreachable for a minute. After a restart or a failover of PostgreSQL, the outbox removes no object of an
   * earlier transaction.
   */
  readonly send: (value: A, options?: SendOptions) => Effect.Effect<string, PulsarError.PulsarError | SqlError>
  /** Like `send`, for many messages. Encodes up to 16 at once, stores them in order, and returns their ids. */
  readonly sendAll: (
    values: ReadonlyArray<A>,
    options?: SendOptions | ((value: A, index: number) => SendOptions)
  ) => Effect.Effect<ReadonlyArray<string>, PulsarError.PulsarError | SqlError>
  /**
   * Publishes the committed messages until it is interrupted. Any number of relays may run, and one works at a time.
   *
   * The relay outlives outages of the database and the broker. It fails only for wrong options, a closed client, or a fenced
   * producer. A row that can't be sent holds up its topic, and the log names the row. A relay that can't delete a row doesn't
   * publish it, and warns.
   *
   * A round sends up to 500 rows or 16 MiB. It occupies one database connection, for up to `sendTimeout` if the broker fails
   * meanwhile. No round begins while the producer reconnects. An unresponsive database connection holds up the topic for up to
   * `lockTimeout`.
   *
   * A `messageProperties` function of the relay's producer or client may use SQL. Its statements get a connection of their own.
   * If the pool has none to spare, they run in the round's transaction, and a failed round undoes their writes.
   */
  readonly relay: (options?: RelayOptions) => Effect.Effect<never, PulsarError.PulsarError, PulsarClient>
  /**
   * Counts the waiting rows, and gives the age of the oldest. It needs no relay and no broker, and works on a standby. Under row
   * security it fails without a policy to select, as `waiting` does.
   */
  readonly backlog: Effect.Effect<Backlog, SqlError>
  /**
   * Exports the backlog as gauges until it is interrupted, as a relay does. Run it in another process than the relay, so that
   * a dead relay raises an alert too. It needs no broker, and works on a standby.
   *
   * Under row security it warns without a policy to select. A monitor or a relay also warns once if its policy is not
   * `USING (true)`.
   */
  readonly monitor: (options?: MonitorOptions) => Effect.Effect<never, PulsarError.PulsarError>
  /** Lists the waiting rows, in the order in which a relay sends them. */
  readonly waiting: (
    options?: WaitingOptions
  ) => Effect.Effect<ReadonlyArray<WaitingRow>, PulsarError.PulsarError | SqlError>
  /**
   * Deletes the row with this `id` and returns it, or none if the topic has no such row. It waits for a relay's round, so no
   * relay is sending the row meanwhile. An earlier round that failed may have published it. The call fails if the round
   * doesn't end within 2 minutes.
   *
   * Inside an SQL transaction it takes part and has no time limit, so you can archive the row atomically. The relays wait until
   * that transaction ends, and warn after two `lockTimeout`s.
   */
  readonly remove: (id: string) => Effect.Effect<Option.Option<RemovedRow>, PulsarError.PulsarError | SqlError>
}

/** The most rows in one INSERT. A statement may have 32,767 parameters, and each row needs 4. */
const rowsPerInsert = 1000

/** How far a call of `sendAll` has come. */
interface Progress {
  readonly payloads: Array<Uint8Array | null>
  insertsBegun: number
}

/** Describes a failed call to the codec. After a driver's time-out, for example, the rows may still be inserted and committed. */
const unsentOf = (cause: Cause.Cause<unknown>, { insertsBegun }: Progress, topic: string): Unsent => {
  const error = Cause.squash(cause)
  const isRefused = sqlStateOf(error) !== undefined || (isSqlError(error) && error.reason._tag === "AuthorizationError")
  const isCertain = insertsBegun === 0 || (insertsBegun === 1 && isRefused)
  if (Cause.hasInterruptsOnly(cause)) return { error: undefined, isCertain }
  return {
    error: PulsarError.isPulsarError(error) ? error : PulsarError.notAllowed("send", reasonOf(cause), topic),
    isCertain
  }
}

const table = O.withDefault(tableRule, "pulsar_outbox")
const rules = O.struct<Options<unknown>>()({ topic: O.topic, table, messageProperties: O.parsedElsewhere<unknown>() })
const tableRules = O.struct<Pick<Options<unknown>, "table">>()({ table })

/**
 * Gives the statement that creates the table, for your migrations. With an existing table, {@link make} needs no right to create
 * one, and the service needs only `SELECT`, `INSERT` and `DELETE`. Throws a `TypeError` for a wrong name.
 *
 * @category migrations
 */
export const createTableSql = (options?: Pick<Options<unknown>, "table">): string =>
  createTable(layout, O.checkSync(tableRules, options, "SqlOutbox").table)

/**
 * Makes an outbox, and creates its table if that is missing. It needs no broker.
 *
 * Fails with an `InvalidConfigError` for wrong options, another database than PostgreSQL, or a table with other columns.
 *
 * @example
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, Topic } from "effect-pulsar"
 * import * as SqlOutbox from "effect-pulsar/SqlOutbox"
 * import { SqlClient } from "effect/sql"
 *
 * const program = Effect.gen(function*() {
 *   const sql = yield* SqlClient.SqlClient
 *   const outbox = yield* SqlOutbox.make({ topic: Topic.make("orders", { codec: Codec.string }) })
 *   yield* sql.withTransaction(Effect.andThen(sql`INSERT INTO orders VALUES ('A1')`, outbox.send("A1")))
 *   yield* outbox.relay()
 * })
 * ```
 *
 * @category constructors
 */
export const make = Effect.fnUntraced(function*<A, Read = A>(
  options: Options<A, Read>
): Effect.fn.Return<SqlOutbox<A>, PulsarError.PulsarError | SqlError, SqlClient> {
  const { table } = yield* O.check(rules, options, { operation: "SqlOutbox", topic: options?.topic?.name })
  const { encodeKeeping, reportUnsent, topic } = yield* Producer.makeEncoder({
    topic: options.topic,
    messageProperties: options.messageProperties
  })
  if (!TopicName.isPersistent(topic)) {
    return yield* PulsarError.invalidConfig(
      "SqlOutbox",
      "a non-persistent topic loses messages; use a persistent one",
      topic
    )
  }
  const sql = yield* openTable(layout, table)
  const rows = makeRows(sql, table, topic, yield* locate(sql, table))
  const withWarnings = makeWarnings(`${topic}: the outbox`)
  const closed = yield* OutboxClosed
  const { codec } = options.topic

  const onRollback = yield* watchRollbacks(sql)
  const reportRollback = (payloads: Progress["payloads"]) => (isCertain: boolean) => {
    const message = `its SQL transaction ${isCertain ? "has" : "may have"} rolled back`
    return reportUnsent(payloads, { error: PulsarError.alreadyClosed("send", message, topic), isCertain })
  }

  let isWatching = false
  /** Warns of a long wait for a turn, which never ends if the earlier send's codec awaits this one. One warning serves all that wait. */
  const watchingOne = (turn: Effect.Effect<void>) =>
    Effect.suspend(() => {
      if (isWatching) return turn
      isWatching = true
      const awaited = "an earlier send of its transaction, whose codec or store may be slow, or may await a later send"
      return withWarnings(awaited, () => turn).pipe(Effect.ensuring(Effect.sync(() => isWatching = false)))
    })

  const wakeAfterCommit = sql.afterCommit(wakeRelays(rows))
  const awaitedInsert = `an insert into ${table}, which may be locked`
  const { schemaInfo } = codec
  const storedSchema = storedSchemaOf(schemaInfo)

  const rowWithId = (message: Producer.EncodedMessage, id: string): Row => {
    const { options, payload, schema } = message
    const properties = { ...options.properties }
    if (isOwnCopy(message)) Object.assign(properties, sourceForId(properties, topic, id))
    // A computed name in the literal would be several times slower.
    properties[idProperty] = id
    return rowOf(
      { payload, schema, options: { ...options, properties } },
      schema === schemaInfo ? storedSchema : undefined
    )
  }

  const store = Effect.fnUntraced(function*(
    progress: Progress,
    turn: Effect.Effect<void> | undefined,
    values: ReadonlyArray<A>,
    sendOptions: Parameters<SqlOutbox<A>["sendAll"]>[1]
  ) {
    const messages = yield* untilClosed(encodeKeeping(progress.payloads, values, sendOptions), closed, topic)
    if (messages.some(({ options }) => options.sequenceId !== undefined)) {
      const message = "the outbox takes no sequenceId, because deduplication would drop later commits; leave it out"
      return yield* PulsarError.invalidConfig("send", message, topic)
    }
    if (turn !== undefined) yield* watchingOne(turn)
    // Call `afterCommit` before the insert. It dies if this fiber has outlived its SQL transaction, and no row must be written
    // then.
    yield* wakeAfterCommit
    const ids: Array<string> = []
    const stored: Array<Row> = []
    for (const message of messages) {
      const id = randomUUID()
      const row = rowWithId(message, id)
      ids.push(id)
      stored.push(row)
      const problem = metadataProblem(row)
      if (problem === undefined) continue
      const line = `${topic}: the message ${id} may hold up the outbox, because ${problem}`
      yield* logWarning("outbox_row_too_large", topic, line)
    }
    const watched = progress.payloads.filter((it) => it !== null && codec.needsOnUnsent?.(it) !== false)
    let transaction: string | undefined
    for (let start = 0; start < stored.length; start += rowsPerInsert) {
      transaction = yield* withWarnings(awaitedInsert, () => {
        progress.insertsBegun++
        return rows.insert(stored.slice(start, start + rowsPerInsert), watched.length > 0)
      })
    }
    if (transaction !== undefined) yield* onRollback(transaction, reportRollback(watched))
    return ids
  })

  const enter = makeCallOrder()
  const sendAll: SqlOutbox<A>["sendAll"] = (values, sendOptions) =>
    Effect.uninterruptibleMask((restore) =>
      Effect.withFiber((fiber) => {
        const level = Context.getOrUndefined(fiber.context, sql.transactionService)
        if (level === undefined) {
          const message = "the outbox needs an SQL transaction; call send inside withTransaction of the same SqlClient"
          return PulsarError.notAllowed("send", message, topic)
        }
        const progress: Progress = { payloads: [], insertsBegun: 0 }
        const { call, leave, turn } = enter(level, foreignTransactionIn(sql, fiber.context), fiber.getRef(OuterCall))
        const stored = Effect.provideService(store(progress, turn, values, sendOptions), OuterCall, call)
        return Effect.onExit(restore(stored), (exit) => {
          leave()
          if (exit._tag === "Success") return Effect.void
          const report = reportUnsent(progress.payloads, unsentOf(exit.cause, progress, topic))
          return cleanUpWithin(briefAfterClose(report, closed), "30 seconds", restore)
        })
      })
    )

  return {
    topic,
    send: (value, sendOptions) => Effect.map(sendAll([value], sendOptions), ([id]) => id),
    sendAll,
    relay: (relayOptions) => relay(rows, codec, relayOptions),
    backlog: backlog(rows),
    monitor: (monitorOptions) => monitor(rows, monitorOptions),
    waiting: (waitingOptions) => waiting(rows, waitingOptions),
    remove: (id) => remove(rows, id)
  }
})

/**
 * Creates a layer that provides an outbox as the given service. The layer starts no relay.
 *
 * @example
 * ```ts
 * import { Context } from "effect"
 * import { Codec, Topic } from "effect-pulsar"
 * import * as SqlOutbox from "effect-pulsar/SqlOutbox"
 *
 * class Orders extends Context.Service<Orders, SqlOutbox.SqlOutbox<string>>()("app/Orders") {
 *   static readonly layer = SqlOutbox.layer(this, { topic: Topic.make("orders", { codec: Codec.string }) })
 * }
 * ```
 *
 * @category layers
 */
export const layer = <I, A, Read = A>(
  service: Context.Key<I, SqlOutbox<A>>,
  options: Options<A, Read>
): Layer.Layer<I, PulsarError.PulsarError | SqlError, SqlClient> => Layer.effect(service, make(options))

/**
 * Transactions make sends and acknowledgements atomic, across any topics and subscriptions of one cluster. For a
 * consume-and-produce loop, use `consumer.runTransactions`.
 */
import type * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { dual } from "effect/Function"
import * as O from "./options/rules.ts"
import { PulsarClient } from "./PulsarClient.ts"
import type { PulsarError, TransactionError } from "./PulsarError.ts"
import { CurrentTransaction } from "./Transaction/openTransaction.ts"
import { timeoutRule, transact } from "./Transaction/transact.ts"

/**
 * The options of {@link withTransaction}.
 *
 * @category models
 */
export interface Options {
  /**
   * After this time the effect is interrupted and the transaction is aborted. If the process crashes, consumers of the
   * transaction's topics wait this long, plus the client's `operationTimeout`, plus 5 seconds. Default 1 minute.
   */
  readonly timeout?: Duration.Input | undefined
  /**
   * Whether the transaction is for `topic://` topics, which have their own coordinators. It takes either those or
   * `persistent://` topics, and refuses the other kind with a `NotAllowedError`. The default is false, and in a nested
   * call the kind of the outer one.
   *
   * - In such a transaction, a producer sends one entry at a time to each segment, and its other sends there wait. So
   *   leave batching on, and send at most some hundred delayed messages, because they are never batched.
   * - With an HTTP service URL, make a producer or consumer of a scalable topic before the first transaction. If topics
   *   aren't created automatically, the role also needs its permission for the whole namespace.
   */
  readonly scalable?: boolean | undefined
}

const rules = O.struct<Options>()({ timeout: timeoutRule, scalable: O.flag })

/**
 * Runs an effect in a transaction, which includes every send and acknowledgement inside it. Success commits. A failure,
 * a defect or an interruption aborts. After an abort the received messages stay unacknowledged with their consumer: try
 * again, or `nack` them.
 *
 * A nested call joins the outer transaction and its timeout. There are no savepoints: a failure of the inner effect aborts
 * the whole transaction, even when it is caught.
 *
 * Fails with the effect's own error, or with the reason `TransactionAbortedError` (nothing has happened),
 * `TransactionUnknownError` (the commit got no answer) or `NotAllowedError` (the cluster has no transactions).
 *
 * It can also fail in these ways:
 *
 * - Inside a transaction, these fail with a `NotAllowedError`: `ackCumulative`, `run`, a send with `sequenceId`, and
 *   the use of a non-persistent topic, a non-durable subscription or another client. Wrap them in {@link outside}.
 * - A `NotAllowedError` also comes if the option `scalable` doesn't fit the topic, or if you acknowledge a message from
 *   before its topic's migration.
 * - A `TimeoutError` means that no coordinator answered. Check the brokers and `maxActiveTransactionsPerCoordinator`.
 * - A fiber that outlives its transaction gets an `AlreadyClosedError`. Join fibers inside the transaction, and make
 *   consumers outside it.
 *
 * **Commit and abort.** The commit waits for every send that has begun. A send that is interrupted before it is queued
 * aborts the transaction. A commit or an abort can't be interrupted. While no coordinator is reachable, an abort waits
 * up to the client's `operationTimeout`. A commit waits up to the transaction's time to live: `timeout` plus
 * `operationTimeout` plus 5 seconds.
 *
 * A `nack` inside the transaction takes effect after the abort. The client sends a transaction's acknowledgements just
 * before the commit, and only an abort after that point makes the broker redeliver their messages at once.
 *
 * **After a seek.** Acknowledging a message that you received before a seek is usually a `conflict`. The transaction
 * can commit only if all of these hold:
 *
 * - The client knows that each seek since then went to a position after the message.
 * - No reconnect, nack, ack timeout or cumulative acknowledgement came before the seek.
 * - You have not acknowledged this message or a later one by its id.
 *
 * Another consumer may have handled such a message too. The client notices that only if all earlier messages were
 * acknowledged as well.
 *
 * **A lost connection.** If the connection breaks with unconfirmed acknowledgements, an abort waits until the broker
 * has dropped that connection. The client can tell that only if a producer or an Exclusive consumer used the connection
 * too. Otherwise it warns with `transaction_holds_messages`, and the abort waits for the transaction's time to live.
 *
 * A send that is refused doesn't abort the transaction, if you handle its error.
 *
 * An abort after a lost connection waits, because an acknowledgement that arrives after it would make the broker
 * withhold that message for good. Where the subscription keeps an order, the consumer gets no further message from that
 * partition until the transaction has ended.
 *
 * If an operator aborts a transaction just as the answer to its commit is lost, the client can wrongly report it as
 * committed, and runs its `afterCommit`. The transaction's input then comes again.
 *
 * @example Move one message
 * ```ts
 * import { Effect } from "effect"
 * import { type Consumer, type Producer, Transaction } from "effect-pulsar"
 *
 * const move = (orders: Consumer.Consumer<string>, invoices: Producer.Producer<string>) =>
 *   Effect.flatMap(orders.receive, (order) =>
 *     invoices.send(`invoice for ${order.value}`).pipe(
 *       Effect.andThen(orders.ack(order)),
 *       Transaction.withTransaction({ timeout: "30 seconds" })
 *     ))
 * ```
 *
 * @category combinators
 */
export const withTransaction: {
  (options?: Options): <A, E, R>(
    self: Effect.Effect<A, E, R>
  ) => Effect.Effect<A, E | PulsarError | TransactionError, R | PulsarClient>
  <A, E, R>(
    self: Effect.Effect<A, E, R>,
    options?: Options
  ): Effect.Effect<A, E | PulsarError | TransactionError, R | PulsarClient>
} = dual(
  (args) => Effect.isEffect(args[0]),
  Effect.fnUntraced(function*<A, E, R>(self: Effect.Effect<A, E, R>, options?: Options) {
    const { internals } = yield* PulsarClient
    const { scalable, timeout } = yield* O.check(rules, options, { operation: "transaction" })
    const outer = yield* CurrentTransaction
    if (outer === undefined) {
      return yield* transact(self, internals, {
        scalable: scalable === true,
        timeoutMillis: Duration.toMillis(timeout)
      })
    }
    const refusal = outer.refusal("transaction", internals, undefined, scalable)
    if (refusal !== undefined) return yield* refusal
    return yield* Effect.onError(
      self,
      () => Effect.sync(() => outer.doom("nested", "a nested withTransaction has failed, and Pulsar has no savepoints"))
    )
  })
)

/**
 * Runs an effect outside the current transaction. Its sends and acknowledgements take effect at once, and survive an
 * abort.
 *
 * @category combinators
 */
export const outside = <A, E, R>(self: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  Effect.provideService(self, CurrentTransaction, undefined)

/**
 * Runs an effect after the current transaction has committed, or at once where there is no transaction. The effect doesn't
 * run after an abort, an unknown outcome or a crash. It can't be interrupted, and its defect is only logged.
 *
 * A call after the end of the transaction is a defect.
 *
 * @category combinators
 */
export const afterCommit = <R>(effect: Effect.Effect<unknown, never, R>): Effect.Effect<void, never, R> =>
  Effect.withFiber((fiber) => {
    const transaction = fiber.getRef(CurrentTransaction)
    if (transaction === undefined) return Effect.asVoid(effect)
    if (!transaction.isOpen) return Effect.die(transaction.endedError("afterCommit"))
    transaction.afterCommit.push(Effect.setContext(outside(effect), fiber.context as Context.Context<R>))
    return Effect.void
  })

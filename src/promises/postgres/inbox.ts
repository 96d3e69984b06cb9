/**
 * The inbox with promises. It opens a transaction for the handler, or joins that of the application.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type { Message } from "../../Message.ts"
import { invalidConfig } from "../../PulsarError.ts"
import * as Core from "../../SqlInbox.ts"
import { BorrowForSeveral } from "../../SqlInbox/commitGuard.ts"
import type { Handler, HandlerContext } from "../handlers.ts"
import type { Lifetime } from "../lifetime.ts"
import { fromAsync } from "../userCode.ts"
import { LentConnection } from "./lentConnection.ts"
import {
  borrowFrom,
  joining,
  type OnPool,
  openOnPool,
  type OwnConnection,
  type Pool,
  type PooledConnection,
  type SqlTransaction,
  withPlainErrors
} from "./pool.ts"

/** The options of `client.createInbox`. */
export interface InboxOptions<A = unknown, Db extends PooledConnection = PooledConnection> extends Core.Options<A> {
  /** The pool for the transactions of `once`, and for deleting old ids. */
  readonly pool: Pool<Db>
}

/** A handler that writes through `db`, the connection of its transaction. The inbox commits and releases it. */
export type InboxHandler<Input, Db> = (input: Input, context: HandlerContext & { readonly db: Db }) => unknown

/** @internal */
export const openInbox = <A>(options: InboxOptions<A>) => {
  const { pool, ...rest } = { ...options }
  return openOnPool("createInbox", pool, Effect.provideService(Core.make<A>(rest), BorrowForSeveral, borrowFrom(pool)))
}

/** Refuses before the first message, because every message would fail, and might become a dead letter. */
const requireFunction = (handler: unknown): void => {
  if (typeof handler !== "function") throw invalidConfig("inbox", "the handler must be a function")
}

const requireMessages = (messages: unknown): void => {
  if (Array.isArray(messages) && messages.every((it) => it?.properties !== undefined)) return
  throw invalidConfig("inbox", "once and join take a whole message, and onceAll and joinAll a list of them")
}

/**
 * Lets a handler's writes to the database happen once for each message, however often it arrives.
 *
 * A handler that declines a message with `nack`, `reconsumeLater` or `deadLetter` commits nothing. If its group has other messages, or if
 * you use `join`, the call then rejects with a `NotAllowedError`. `run` and `runBatches` don't pass that to `onFailure`, and handle the other
 * messages again without using an attempt. Leave acknowledgements to the loop: docs/guarantees.md says what an `ack` in the handler risks.
 *
 * If the inbox's own SQL fails before the handler is called, as on a database that is down or read-only, the action `"nack"` means `"outage"`.
 * So the messages wait without using attempts, and `maxRedeliverCount` makes no dead letter of them. A failure after the handler began uses
 * an attempt, because the message may be the cause. With `join` you connect yourself, so let `onFailure` return `"outage"` if that fails.
 */
export class Inbox<A = unknown, Db = PooledConnection> implements AsyncDisposable {
  readonly #core: Core.SqlInbox<A>
  readonly #sql: OnPool<unknown>["sql"]
  readonly #life: Lifetime

  /** @internal */
  constructor({ core, sql }: OnPool<Core.SqlInbox<A>>, life: Lifetime) {
    this.#core = core
    this.#sql = sql
    this.#life = life
  }

  /**
   * Wraps a handler for `consumer.run`. It calls the handler in a new transaction, unless the message is a duplicate. The commit
   * waits for the outbox's sends on the handler's `db`.
   */
  readonly once = <B extends A>(handler: InboxHandler<Message<B>, Db>): Handler<Message<B>> => {
    requireFunction(handler)
    const all = this.onceAll<B>(([message], context) => handler(message, context))
    return (message, context) => all([message], context)
  }

  /** Like {@link once}, for `consumer.runBatches`. The handler gets the new messages, if there are any. */
  readonly onceAll = <B extends A>(
    handler: InboxHandler<ReadonlyArray<Message<B>>, Db>
  ): Handler<ReadonlyArray<Message<B>>> => {
    requireFunction(handler)
    return (messages, context) => {
      requireMessages(messages)
      const handle = this.#core.onceAll((fresh: typeof messages) =>
        Effect.withFiber((fiber) => {
          const { db } = Context.getUnsafe(fiber.context, this.#sql.transactionService)[0] as OwnConnection
          const lent = new LentConnection(db)
          const called = fromAsync((call) => handler(fresh, { ...call, db: lent.db as Db }), context?.attempt)
          return Effect.flatMap(called, () => lent.end())
        })
      )
      return this.#life.interruptibly("inbox", withPlainErrors("inbox", handle(messages)), context?.signal)
    }
  }

  /** Records the message in your open transaction, and calls `work` unless it is a duplicate. */
  readonly join = (transaction: SqlTransaction, message: Message<A>, work: () => unknown): Promise<void> =>
    this.joinAll(transaction, [message], () => work())

  /** Like {@link join}, for several messages. `work` gets the new ones, if there are any. */
  readonly joinAll = async <B extends A>(
    transaction: SqlTransaction,
    messages: ReadonlyArray<Message<B>>,
    work: (messages: ReadonlyArray<Message<B>>) => unknown
  ): Promise<void> => {
    requireMessages(messages)
    const handle = this.#core.onceAll((fresh: typeof messages) => fromAsync(() => work(fresh)))
    return this.#life.call(joining("inbox", this.#sql, transaction, handle(messages)))
  }

  /** Rolls back the open transactions of `once`, and stops deleting old ids. It leaves the pool open. */
  readonly close = (): Promise<void> => this.#life.close();

  /** Closes it at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

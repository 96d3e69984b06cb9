/**
 * The connection that a handler of `once` gets. The handler's own COMMIT or `release` would store the message's id without the rest of its
 * writes. After its success, a query would commit by itself, or join another message's transaction.
 */
import * as Effect from "effect/Effect"
import { setImmediate } from "node:timers/promises"
import { isPulsarError, notAllowed, type PulsarError } from "../../PulsarError.ts"
import { notOpen } from "../../Sql/foreignTransaction.ts"
import { controlsTransaction } from "../../Sql/transactionControl.ts"
import { fromAsync } from "../userCode.ts"
import { type Queryable, unfinishedSends } from "./pool.ts"

/**
 * Fails a query as `pg` does on a closed client. A throw would end the process if the call comes from a timer.
 *
 * The arguments are untyped, because `pg` takes a text, a configuration or an object such as a cursor, each with or without a callback.
 */
const failQuery = (error: Error, [query, ...rest]: ReadonlyArray<any>): unknown => {
  const callback = [...rest, query?.callback].find((it) => typeof it === "function")
  const isSubmittable = typeof query?.submit === "function"
  if (callback === undefined && !isSubmittable) return Promise.reject(error)
  process.nextTick(() => callback === undefined ? query.handleError(error) : callback(error))
  return isSubmittable ? query : undefined
}

/** Stands in for `end` once the connection is back in its pool. */
const endNothing = (callback?: () => void) => callback === undefined ? Promise.resolve() : process.nextTick(callback)

/** A send that the handler has rolled back to a savepoint is not missing. */
const unlessRolledBack = (error: unknown): void => {
  if (!isPulsarError(error) || error.reason.message !== notOpen) throw error
}

/** The turn of the event loop lets a caller of these sends begin its next one. */
const afterAll = async (sends: ReadonlySet<Promise<unknown>>): Promise<void> => {
  await Promise.all(Array.from(sends, (send) => send.catch(unlessRolledBack)))
  await setImmediate()
}

export class LentConnection {
  /** The handler's view of the connection. */
  readonly db: Queryable
  readonly #sends = new Set<Promise<unknown>>()
  #hasEnded = false
  #refusal: PulsarError | undefined

  constructor(db: Queryable) {
    const query = (...args: Parameters<Queryable["query"]>) => {
      if (!this.#hasEnded && !controlsTransaction(String(Object(args[0]).text ?? args[0]))) return db.query(...args)
      const problem = this.#hasEnded
        ? "the handler of once has ended, and so has its transaction; await each query"
        : "a handler of once is in a transaction already; for one of your own, use inbox.join"
      return failQuery(this.#refusal = notAllowed("inbox", problem), args)
    }
    const own = { query, release: () => {}, [unfinishedSends]: this.#sends }
    this.db = new Proxy(db, {
      get: (_, name) =>
        this.#hasEnded && name === "end" ? endNothing : Reflect.get(Object.hasOwn(own, name) ? own : db, name)
    })
  }

  /**
   * Follows the handler's success. It waits for the outbox's sends that the handler hasn't awaited, because without them the message would
   * count as handled. It fails after a refused statement, as the commit does after a failed one.
   */
  end(): Effect.Effect<void, unknown> {
    if (this.#sends.size > 0) return Effect.flatMap(fromAsync(() => afterAll(this.#sends)), () => this.end())
    this.#hasEnded = true
    return this.#refusal === undefined ? Effect.void : Effect.fail(this.#refusal)
  }
}

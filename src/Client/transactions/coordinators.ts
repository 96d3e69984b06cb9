/**
 * The transaction coordinators of one cluster: their number, a session with each one in use, and round-robin selection.
 *
 * No request or connection is made before the first transaction. A transaction id is valid only on its own cluster, so
 * a transaction keeps the `Coordinators` that it began with. Scalable topics have a second set of coordinators.
 */
import type * as Context from "effect/Context"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import * as PulsarError from "../../PulsarError.ts"
import { logWarning } from "../../Warnings/log.ts"
import * as BrokerVersion from "../brokerVersion.ts"
import * as ServerError from "../connection/serverError.ts"
import { CoordinatorWatch } from "../segments/coordinatorWatch.ts"
import * as Supervisor from "../sessions/supervisor.ts"
import { assignTopic, CoordinatorSession, type Kind, noTransactions } from "./coordinatorSession.ts"

interface Deps extends Pick<Supervisor.Options, "backoff" | "lookup" | "operationTimeout" | "outages" | "pool"> {
  /** Wraps the shutdown wait for open transactions, so that a test can advance its clock. */
  readonly ending: <A>(wait: Effect.Effect<A>) => Effect.Effect<A>
}

/** An open transaction, which must be ended before the client closes or switches clusters. */
export interface Closable {
  readonly close: Effect.Effect<void>
  /** Called before a cluster switch. Waits for the transaction to finish, if it still can. */
  leave(why: string): Effect.Effect<void>
  /** Called after the client has left the transaction's cluster. */
  abandon(why: string): void
}

/** How long a new transaction waits for a coordinator's session before it tries the next coordinator. */
const turnMillis = 1000

/** How long a cluster switch waits for open transactions to finish, and a close for unused ones. */
const leaveMillis = 2000

export const clientClosed = () => PulsarError.alreadyClosed("transaction", "the client is closed")

export class Coordinators {
  readonly kind: Kind
  readonly transactions = new Set<Closable>()
  /** Set when a switch away from this cluster begins. No new transaction may start here afterwards. */
  isLeft = false
  private readonly deps: Deps
  private readonly scope: Scope.Scope
  private readonly context: Context.Context<never>
  private readonly sessions = new Map<number, CoordinatorSession>()
  /** Only for the scalable kind. */
  private readonly watch: CoordinatorWatch | undefined
  /**
   * The number of coordinators. While it is 0 it is fetched again, because an operator may enable transactions later.
   */
  private count = 0
  private turn = 0
  private isVersionChecked = false
  /** Once set, new coordinator sessions are refused with this error. */
  private closed: PulsarError.PulsarError | undefined

  constructor(deps: Deps, kind: Kind, scope: Scope.Scope, context: Context.Context<never>) {
    this.kind = kind
    this.watch = kind.scalable && new CoordinatorWatch(deps, (id) => {
      const session = this.sessions.get(id)
      if (session?.isConnected) session.sessionState.lose({ error: undefined, onPurpose: true })
    })
    this.deps = deps
    this.scope = scope
    this.context = context
  }

  /** The connection error of any coordinator that is currently unreachable. */
  get failure(): PulsarError.PulsarError | undefined {
    return [...this.sessions.values()].find(({ failure }) => failure !== undefined)?.failure
  }

  isConnected(id: number): boolean {
    return this.sessions.get(id)?.isConnected === true
  }

  /** Runs work that outlives its caller, until the scope closes. */
  fork<A, E>(effect: Effect.Effect<A, E>): Fiber.Fiber<A, E> {
    return Fiber.runIn(Effect.runForkWith(this.context)(effect), this.scope)
  }

  /** Like `fork`, for the abort of a transaction that no caller has got. A close and a cluster switch give it a moment to finish. */
  cleanUp(abort: Effect.Effect<void, unknown>): void {
    const fiber = this.fork(abort)
    const close = Effect.asVoid(Effect.timeoutOption(Fiber.await(fiber), leaveMillis))
    const unused: Closable = { close, leave: () => close, abandon: () => {} }
    this.transactions.add(unused)
    fiber.addObserver(() => this.transactions.delete(unused))
  }

  /** Selects the next connected coordinator in round-robin order. Waits while none is reachable. */
  readonly next: Effect.Effect<CoordinatorSession, PulsarError.PulsarError> = Effect.gen({ self: this }, function*() {
    if (this.closed !== undefined) return yield* this.closed
    if (this.watch !== undefined) {
      this.count = yield* Effect.filterOrFail(this.inScope(this.watch.count), (count) => count > 0, noTransactions)
    } else if (this.count === 0) {
      this.count = yield* this.deps.lookup.existingPartitions(assignTopic).pipe(
        Effect.catchReason("PulsarError", "TopicNotFoundError", () => Effect.succeed(0)),
        Effect.filterOrFail((count) => count > 0, noTransactions)
      )
    }
    while (true) {
      const session = yield* this.session(this.turn++ % this.count)
      if (!session.isConnected) {
        if (session.failure !== undefined && [...this.sessions.values()].some((other) => other.isConnected)) continue
        if ((yield* Effect.timeoutOption(session.sessionState.ready, turnMillis))._tag === "None") continue
      }
      if (!this.isVersionChecked) yield* this.checkVersion(session.sessionState.connection?.serverVersion ?? "")
      return session
    }
  })

  private checkVersion(version: string): Effect.Effect<void> {
    this.isVersionChecked = true
    return BrokerVersion.hasSoundTransactions(version) ? Effect.void : logWarning(
      "transactions_on_old_broker",
      undefined,
      `the broker (${version}) can deliver messages of aborted transactions after an unload; use Pulsar 4 for transactions`
    )
  }

  /** Returns the session with a coordinator, and starts it on the first call. */
  session(id: number): Effect.Effect<CoordinatorSession, PulsarError.PulsarError> {
    return Effect.uninterruptible(Effect.suspend(() => {
      if (this.closed !== undefined) return Effect.fail(this.closed)
      const known = this.sessions.get(id)
      if (known !== undefined) return Effect.succeed(known)
      const session = new CoordinatorSession(id, this.kind)
      this.sessions.set(id, session)
      return Effect.as(this.supervise(session), session)
    }))
  }

  private inScope<A, E>(effect: Effect.Effect<A, E, Scope.Scope>): Effect.Effect<A, E> {
    return effect.pipe(Scope.provide(this.scope), Effect.setContext(this.context))
  }

  private supervise(session: CoordinatorSession): Effect.Effect<void, PulsarError.PulsarError> {
    const { deps: { lookup }, watch } = this
    return this.inScope(Supervisor.run({
      ...this.deps,
      lookup: watch === undefined ? lookup : { ...lookup, broker: () => this.inScope(watch.locate(session.id)) },
      topic: session.topic,
      deadline: undefined,
      sessionState: session.sessionState,
      open: (connection, within) => session.attach(connection, within),
      onState: (change) => {
        if (change._tag === "Reconnecting" && change.failed) session.failure = change.error
      },
      // A permanent error ends the coordinator session, so that its callers fail at once; the next caller starts a new
      // one. But keep retrying credentials that worked before: they may be rejected briefly while they are renewed.
      isFinal: (error) =>
        !error.isRetryable && ServerError.retryPolicyOf(error).create === "fails" &&
        !(session.wasConnected && error.reason._tag === "AuthenticationError"),
      fail: (error) => this.end(session, error.reason._tag === "NotAllowedError" ? noTransactions() : error)
    }))
  }

  private end(session: CoordinatorSession, error: PulsarError.PulsarError): void {
    this.sessions.delete(session.id)
    // Discard the returned effect: the protocol has no command to close a coordinator session.
    void session.sessionState.close(() => error)
  }

  /** Ends the open transactions before a cluster switch. A transaction left open would block its topics' consumers. */
  leave(message: string): Effect.Effect<void> {
    return Effect.suspend(() => {
      this.isLeft = true
      return this.endTransactions((transaction) => transaction.leave(message), leaveMillis)
    })
  }

  private endTransactions(
    end: (transaction: Closable) => Effect.Effect<void>,
    limit: Duration.Input
  ): Effect.Effect<void> {
    if (this.transactions.size === 0) return Effect.void
    const ended = Effect.forEach([...this.transactions], end, { concurrency: "unbounded" })
    return Effect.asVoid(this.deps.ending(Effect.timeoutOption(ended, limit)))
  }

  /**
   * Drops all sessions after a cluster switch. The coordinators abort the remaining transactions when those time out.
   */
  abandon(message: string): void {
    this.closed = PulsarError.alreadyClosed("transaction", message)
    for (const transaction of this.transactions) transaction.abandon(message)
    this.transactions.clear()
    for (const session of this.sessions.values()) this.end(session, this.closed)
  }

  /** Ends the open transactions, and then the sessions. */
  readonly close: Effect.Effect<void> = Effect.gen({ self: this }, function*() {
    yield* this.endTransactions(({ close }) => close, this.deps.operationTimeout)
    this.closed ??= clientClosed()
    for (const session of this.sessions.values()) this.end(session, clientClosed())
  })
}

export const make = Effect.fnUntraced(
  function*(deps: Deps, kind: Kind = {}): Effect.fn.Return<Coordinators, never, Scope.Scope> {
    const scope = yield* Scope.make()
    const coordinators = new Coordinators(deps, kind, scope, yield* Effect.context<never>())
    yield* Effect.addFinalizer(() => Effect.andThen(coordinators.close, Scope.close(scope, Exit.void)))
    return coordinators
  }
)

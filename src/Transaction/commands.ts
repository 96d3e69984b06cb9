/**
 * The commands that a transaction sends to its coordinator: how long each is retried, and what its response means.
 *
 * The commands know nothing of messages. `openTransaction.ts` decides when to send each.
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Random from "effect/Random"
import type { Request } from "../Client/connection/requests.ts"
import * as Backoff from "../Client/sessions/backoff.ts"
import { clientClosed, type Coordinators } from "../Client/transactions/coordinators.ts"
import { type CoordinatorSession, hasCode, type Kind } from "../Client/transactions/coordinatorSession.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import { CommandType } from "../Protocol/frame.ts"
import { type Long, pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import * as PulsarError from "../PulsarError.ts"

/** A transaction's id, in the two fields that every command has for it. */
export interface TransactionId {
  readonly txnidMostBits: Long
  readonly txnidLeastBits: Long
}

export interface Deps {
  readonly coordinators: Coordinators
  readonly clock: Clock.Clock
  readonly backoff: Backoff.Backoff
  readonly operationTimeout: Duration.Duration
}

/** `"presumed"` is a commit that is only inferred. The caller is told of a commit, but no message may be dropped because of it. */
export type Outcome = "committed" | "presumed" | "aborted" | "unknown"

/** The margin between the client's last write in a transaction and the transaction's timeout on the broker. */
const marginMillis = 5000
/** The longest pause before a command is retried. The topic's consumers wait for the transaction meanwhile. */
const maxPauseMillis = 1000

/** Whether the coordinator says that the transaction is not open any more. */
export const isEnded = (error: PulsarError.PulsarError): boolean =>
  hasCode(error, "TransactionNotFound") || hasCode(error, "InvalidTxnStatus")

/**
 * Infers whether a transaction was committed or aborted, from the error of a commit request that was sent `writes`
 * times. A coordinator forgets a transaction once it has ended. So "not found" on a retry means that an earlier attempt
 * committed it, unless it has timed out or an operator has aborted it.
 */
const outcomeOfCommit = (error: PulsarError.PulsarError, writes: number, isExpired: boolean): Outcome => {
  if (writes === 0) return "aborted"
  if (hasCode(error, "InvalidTxnStatus")) {
    const { message } = error.reason
    return /COMMITTED|is in COMMITTING/.test(message) && !message.includes("ABORT") ? "committed" : "aborted"
  }
  if (!hasCode(error, "TransactionNotFound")) return "unknown"
  return writes === 1 ? "aborted" : isExpired ? "unknown" : "presumed"
}

const mayPass = (error: PulsarError.PulsarError): boolean => error.isRetryable && !isEnded(error)

/**
 * Retries a request for the given time. The `TimeoutError` then names the last failure, or the text from `silence` if
 * no attempt got a response.
 */
const repeatFor = <A>(
  request: Effect.Effect<A, PulsarError.PulsarError>,
  afterMillis: number,
  { backoff, coordinators }: Deps,
  { isRepeated = mayPass, silence = (): string => "" } = {}
): Effect.Effect<A, PulsarError.PulsarError> =>
  Effect.suspend(() => {
    let failure: PulsarError.PulsarError | undefined
    const attempt = (count: number): Effect.Effect<A, PulsarError.PulsarError> =>
      Effect.catchIf(request, isRepeated, (error) => {
        if (error.reason._tag !== "TimeoutError") failure = error
        return Random.next.pipe(
          Effect.flatMap((random) =>
            Effect.sleep(Math.min(maxPauseMillis, Backoff.delayMillis(backoff, count, random)))
          ),
          Effect.flatMap(() => attempt(count + 1))
        )
      })
    return Effect.timeoutOrElse(attempt(0), {
      duration: Math.max(0, afterMillis),
      orElse: () => {
        const last = coordinators.failure ?? failure
        const message = `the transaction coordinator did not answer within ${afterMillis} ms` +
          (last === undefined ? silence() : `: ${last.reason.message}`)
        return Effect.fail(PulsarError.make("transaction", new PulsarError.TimeoutError({ message, afterMillis })))
      }
    })
  })

/**
 * The milliseconds after which the broker aborts a transaction. They stay finite even if the operation timeout is not.
 * Otherwise a crashed client would block consumers forever.
 */
export const timeToLiveOf = (timeoutMillis: number, operationTimeout: Duration.Duration): number => {
  const operationMillis = Duration.toMillis(operationTimeout)
  return Math.ceil(timeoutMillis + (Number.isFinite(operationMillis) ? operationMillis : 30_000)) + marginMillis
}

/** The argument of `Effect.uninterruptibleMask`, which makes a step interruptible again. */
export type Restore = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.Effect<A, E, R>

/**
 * Opens a transaction whose work may take `timeoutMillis`. Call it uninterruptibly.
 *
 * A request outlives a caller that stops waiting, so that its transaction is aborted when the response comes. If the response is lost,
 * the request is retried, and the unused first transaction expires on the broker.
 */
export const begin = Effect.fnUntraced(function*(timeoutMillis: number, deps: Deps, restore: Restore) {
  const { coordinators, operationTimeout } = deps
  const timeToLive = timeToLiveOf(timeoutMillis, operationTimeout)
  /** The latest request. The earlier ones have failed. */
  let asking: Fiber.Fiber<Commands, PulsarError.PulsarError> | undefined
  const opened = coordinators.next.pipe(
    Effect.flatMap((session) => Fiber.await(asking = coordinators.fork(askForNew(session, timeToLive, deps)))),
    Effect.flatMap((exit) => Exit.hasInterrupts(exit) ? Effect.fail(clientClosed()) : exit)
  )
  const silence = () =>
    asking === undefined
      ? ""
      : "; a coordinator keeps silent when it has maxActiveTransactionsPerCoordinator open transactions"
  return yield* Effect.onError(
    restore(repeatFor(opened, Duration.toMillis(operationTimeout), deps, { silence })),
    () => Effect.sync(() => asking && coordinators.cleanUp(Effect.flatMap(Fiber.join(asking), (it) => it.abort())))
  )
})

const askForNew = (session: CoordinatorSession, timeToLive: number, deps: Deps) => {
  let writtenAt = 0
  const request = session.request((requestId) => {
    writtenAt = monotonicMillis(deps.clock)
    const newTxn = { requestId, tcId: session.id, txnTtlSeconds: timeToLive, ...deps.coordinators.kind }
    return { type: CommandType.NEW_TXN, newTxn }
  }, Duration.millis(timeToLive))
  return Effect.map(request, ({ newTxnResponse }) => {
    const { txnidLeastBits, txnidMostBits } = newTxnResponse!
    return new Commands({ txnidLeastBits, txnidMostBits }, session.id, writtenAt + timeToLive, deps)
  })
}

export class Commands {
  readonly id: TransactionId
  readonly deps: Deps
  /** The fields that name the transaction to its coordinator. Both kinds of coordinator give out the same ids. */
  private readonly address: TransactionId & Kind
  private readonly coordinator: number
  /** The earliest moment at which the broker aborts the transaction on its own. */
  private readonly expiresAt: number

  constructor(id: TransactionId, coordinator: number, expiresAt: number, deps: Deps) {
    this.id = id
    this.address = { ...id, ...deps.coordinators.kind }
    this.coordinator = coordinator
    this.expiresAt = expiresAt
    this.deps = deps
  }

  /** The id as brokers write it in logs and statistics. */
  get name(): string {
    return `(${Uint64.toBigInt(this.id.txnidMostBits)},${Uint64.toBigInt(this.id.txnidLeastBits)})`
  }

  get isConnected(): boolean {
    return this.deps.coordinators.isConnected(this.coordinator)
  }

  get millisToLive(): number {
    return this.expiresAt - monotonicMillis(this.deps.clock)
  }

  /** How much longer sends and acknowledgements may be written in this transaction. */
  get millisToWrite(): number {
    return this.millisToLive - marginMillis
  }

  addPartitions(partitions: ReadonlyArray<string>): Effect.Effect<unknown, PulsarError.PulsarError> {
    return this.register((requestId) => ({
      type: CommandType.ADD_PARTITION_TO_TXN,
      addPartitionToTxn: { requestId, ...this.address, partitions }
    }))
  }

  addSubscriptions(
    subscription: ReadonlyArray<{ readonly topic: string; readonly subscription: string }>
  ): Effect.Effect<unknown, PulsarError.PulsarError> {
    return this.register((requestId) => ({
      type: CommandType.ADD_SUBSCRIPTION_TO_TXN,
      addSubscriptionToTxn: { requestId, ...this.address, subscription }
    }))
  }

  /** Requests the commit, and retries until the coordinator responds or the time to live expires. */
  commit(): Effect.Effect<{ readonly outcome: Outcome; readonly error?: PulsarError.PulsarError }> {
    let writes = 0
    return Effect.match(this.end(pulsar.proto.TxnAction.COMMIT, () => writes++), {
      onSuccess: () => ({ outcome: "committed" }),
      onFailure: (error) => ({ outcome: outcomeOfCommit(error, writes, this.millisToLive <= 0), error })
    })
  }

  /**
   * Requests the abort, with retries. A failure is harmless, because the broker aborts when the time to live expires.
   */
  abort(): Effect.Effect<void> {
    return Effect.ignore(this.end(pulsar.proto.TxnAction.ABORT))
  }

  private end(txnAction: number, onWrite?: () => void): Effect.Effect<unknown, PulsarError.PulsarError> {
    const ended = this.request((requestId) => {
      onWrite?.()
      return { type: CommandType.END_TXN, endTxn: { requestId, ...this.address, txnAction } }
    })
    return Effect.suspend(() =>
      repeatFor(ended, this.millisToLive, this.deps, {
        // Retry most errors: rejected credentials, for example, may be renewed in time.
        isRepeated: (error) => !isEnded(error) && error.reason._tag !== "AlreadyClosedError"
      })
    )
  }

  private register(command: (requestId: number) => Request): Effect.Effect<unknown, PulsarError.PulsarError> {
    return repeatFor(this.request(command), Duration.toMillis(this.deps.operationTimeout), this.deps)
  }

  private request(command: (requestId: number) => Request): Effect.Effect<unknown, PulsarError.PulsarError> {
    return Effect.flatMap(this.deps.coordinators.session(this.coordinator), (session) => session.request(command))
  }
}

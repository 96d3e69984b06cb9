/**
 * The state of one transaction: its participants, why it can no longer commit, and the steps of commit and abort.
 *
 * A commit waits until all sends have reached their producers and have their receipts, writes the acknowledgements, and
 * then asks the coordinator. An abort withdraws the sends, waits until no frame is in flight, and then asks the
 * coordinator. A broker accepts a frame that arrives after the transaction has ended, and that frame blocks the topic's
 * consumers.
 *
 * This file sees producers and consumers only through two interfaces.
 */
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { clientClosed, type Closable } from "../Client/transactions/coordinators.ts"
import type { Unsent } from "../Codec.ts"
import { Completion } from "../internal/completion.ts"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import type { ClusterWaits } from "./clusterWaits.ts"
import { type Commands, isEnded, type Outcome, type TransactionId } from "./commands.ts"
import { PartitionGate } from "./partitionGate.ts"

export type Failure = PulsarError.PulsarError | PulsarError.TransactionError
type Kind = PulsarError.TransactionAbortedError["kind"]

interface Participant {
  /** Waits until none of the participant's frames can still reach a broker. */
  readonly quiet: Effect.Effect<void>
}

/** A transaction's sends on one partition of one producer. */
export interface SendParticipant extends Participant {
  /**
   * Waits until every send has its receipt or has failed. Marks the transaction for abort if it is unknown whether an
   * entry was stored.
   */
  readonly settle: Effect.Effect<void>
  /** Fails the pending sends. None of their frames is written afterwards. */
  withdraw(error: PulsarError.PulsarError): void
}

/** A transaction's acknowledgements on one partition of one consumer. */
export interface AckParticipant extends Participant {
  readonly topic: string
  readonly subscription: string
  /**
   * Checks before the commit that the acknowledgements can be written. If not, it fails or marks the transaction for
   * abort.
   */
  readonly check: Effect.Effect<void, PulsarError.PulsarError>
  /**
   * Writes the acknowledgements and waits for the responses. Marks the transaction for abort unless all are accepted.
   */
  readonly write: Effect.Effect<void, PulsarError.PulsarError>
  end(outcome: Outcome): void
}

/** The transaction that a fiber's sends and acknowledgements belong to. */
export const CurrentTransaction = Context.Reference<OpenTransaction | undefined>("effect-pulsar/Transaction/Current", {
  defaultValue: () => undefined
})

type UnsentReport = (unsent: Unsent) => Effect.Effect<void>

/** Registers a report for the case that the current transaction, if there is one, doesn't commit. */
export const unlessCommitted = (report: UnsentReport): Effect.Effect<void> =>
  Effect.map(CurrentTransaction, (transaction) => void transaction?.unsentReports.push(report))

export class OpenTransaction implements Closable {
  readonly id: TransactionId
  readonly name: string
  readonly isScalable: boolean
  readonly gate: PartitionGate
  /** The participants, by their producer pipeline or consumer session. */
  readonly sends = new Map<object, SendParticipant>()
  readonly acks = new Map<object, AckParticipant>()
  readonly afterCommit: Array<Effect.Effect<unknown>> = []
  readonly unsentReports: Array<UnsentReport> = []
  /** Fails when the client leaves the transaction's cluster. */
  readonly abandoned = new Completion<never, Failure>()
  private readonly client: object
  private readonly commands: Commands
  private state: "Open" | "Committing" | "Aborting" = "Open"
  /** The first reason why the transaction can no longer commit. */
  doomed: Failure | undefined
  /** Completes when the caller gets the outcome. */
  readonly ended = new Completion()
  /** Completes when the client's cluster holds nothing more for the transaction. That is after `ended` if an abort goes on in the background. */
  readonly released = new Completion()

  constructor(client: object, commands: Commands, waits: ClusterWaits) {
    this.client = client
    this.commands = commands
    this.id = commands.id
    this.name = commands.name
    const { coordinators } = commands.deps
    this.isScalable = coordinators.kind.scalable === true
    coordinators.transactions.add(this)
    this.gate = new PartitionGate((partitions, done) =>
      coordinators.fork(Effect.match(waits.during(commands.addPartitions(partitions)), {
        onSuccess: () => done(),
        onFailure: (error) => {
          if (isEnded(error)) this.doomBy(error)
          done(error)
        }
      }))
    )
  }

  /** Whether sends and acknowledgements may still join the transaction. */
  get isOpen(): boolean {
    return this.state === "Open" && !this.abandoned.isDone
  }

  /**
   * Whether a frame written now would still arrive before the transaction expires. This reads the clock, because a
   * blocked event loop can delay the transaction's timeout timer.
   */
  get mayWrite(): boolean {
    return this.state !== "Aborting" && !this.abandoned.isDone && this.commands.millisToWrite > 0
  }

  /** Like `mayWrite`, but also during an abort, which waits for the answers to the acknowledgements. */
  get mayRepeatAcks(): boolean {
    return !this.abandoned.isDone && this.commands.millisToWrite > 0
  }

  get millisToLive(): number {
    return this.commands.millisToLive
  }

  get millisToWrite(): number {
    return this.commands.millisToWrite
  }

  /**
   * The error for an operation that can't join this transaction, or undefined if it can. A broker would take a scalable transaction's
   * send to a classic topic, and that topic would deliver nothing afterwards.
   */
  refusal(
    operation: string,
    client: object,
    topic?: string,
    isScalable = topic === undefined ? this.isScalable : TopicName.isScalable(topic)
  ): PulsarError.PulsarError | undefined {
    if (!this.isOpen) return this.endedError(operation, topic)
    const message = client !== this.client
      ? "the transaction belongs to another client"
      : topic !== undefined && !TopicName.isPersistent(topic)
      ? "a non-persistent topic can't take part in a transaction"
      : isScalable !== this.isScalable
      ? ofOtherKind(this.isScalable)
      : undefined
    return message === undefined ? undefined : PulsarError.notAllowed(operation, `${message}; ${useOutside}`, topic)
  }

  endedError(operation: string, topic?: string): PulsarError.PulsarError {
    const message =
      `transaction ${this.name} has ended; wait for this fiber or promise inside the transaction, or ${useOutside}`
    return PulsarError.alreadyClosed(operation, message, topic)
  }

  abortedError(kind: Kind, why: string): PulsarError.TransactionError {
    const reason = new PulsarError.TransactionAbortedError({ kind, message: `aborted: ${why}` })
    return new PulsarError.TransactionError({ reason, transactionId: this.name })
  }

  /** Marks the transaction for abort. The user's work continues, and gets the error when it tries to commit. */
  doom(kind: Kind, why: string): void {
    this.doomed ??= this.abortedError(kind, why)
  }

  /** Marks the transaction for abort because a request failed. A non-retryable error is reported unchanged. */
  doomBy(error: PulsarError.PulsarError): void {
    if (!error.isRetryable) this.doomed ??= error
    else if (isEnded(error)) this.doom("broker", `the broker or an operator has ended it (${error.reason.message})`)
    else this.doom(error.reason._tag === "ServerError" ? "broker" : "disconnected", error.reason.message)
  }

  /** Commits the transaction, or aborts it and fails with the reason. Must not be interrupted. */
  readonly commit: Effect.Effect<void, Failure> = Effect.suspend(() => this.commitOrAbort())

  private readonly commitOrAbort = Effect.fnUntraced({ self: this }, function*(this: OpenTransaction) {
    if (this.doomed === undefined) {
      yield* Effect.catch(this.gate.passed, (error) => Effect.sync(() => this.doomBy(error)))
    }
    if (this.doomed === undefined) {
      this.stopWork("Committing")
      yield* this.prepareInTime()
    }
    if (this.doomed === undefined) {
      const { error, outcome } = yield* this.commands.commit()
      if (outcome === "aborted") this.doomBy(error!)
      else {
        this.end(outcome)
        this.released.resolve(Effect.void)
        return outcome === "unknown" ? yield* this.unknownError(error!) : undefined
      }
    }
    const failure = this.doomed!
    yield* this.abort
    return yield* failure
  })

  private prepareInTime(): Effect.Effect<void> {
    const duration = Math.min(Duration.toMillis(this.commands.deps.operationTimeout), this.commands.millisToWrite)
    if (duration <= 0) return Effect.sync(() => this.doom("timeout", "its time was over before the commit began"))
    const acks = [...this.acks.values()]
    const steps = [
      Effect.forEach(this.sends.values(), ({ settle }) => settle),
      ...acks.length === 0 ? [] : [
        Effect.forEach(acks, ({ check }) => check),
        this.commands.addSubscriptions(acks.map(({ subscription, topic }) => ({ subscription, topic }))),
        Effect.forEach(acks, ({ write }) => write, { concurrency: "unbounded" })
      ]
    ]
    return Effect.forEach(steps, (step) => this.doomed === undefined ? step : Effect.void, { discard: true }).pipe(
      Effect.catch((error) => Effect.sync(() => this.doomBy(error))),
      Effect.timeoutOrElse({
        duration,
        orElse: () =>
          Effect.sync(() =>
            this.doom("disconnected", `its sends and acknowledgements were not confirmed within ${duration} ms`)
          )
      })
    )
  }

  private unknownError({ reason }: PulsarError.PulsarError): PulsarError.TransactionError {
    const hasAcknowledged = this.acks.size > 0
    const message = `the commit got no answer, and may have happened (${reason.message}); ` +
      (hasAcknowledged
        ? "a second try with the same messages is safe: it commits or conflicts"
        : "a second try may send the messages twice")
    return new PulsarError.TransactionError({
      reason: new PulsarError.TransactionUnknownError({ message, hasAcknowledged }),
      transactionId: this.name
    })
  }

  /**
   * Aborts the transaction. After the operation timeout the caller continues, and the abort goes on in the background.
   */
  readonly abort: Effect.Effect<void> = Effect.suspend(() => {
    if (this.state === "Aborting") return this.ended.await
    const { commands } = this
    this.stopWork("Aborting")
    for (const sends of this.sends.values()) sends.withdraw(this.endedError("send"))
    const told = commands.deps.coordinators.fork(
      Effect.forEach([...this.sends.values(), ...this.acks.values()], ({ quiet }) => quiet).pipe(
        Effect.andThen(commands.abort()),
        Effect.timeoutOption(Math.max(0, commands.millisToLive))
      )
    )
    told.addObserver(() => this.released.resolve(Effect.void))
    return Effect.ensuring(
      Effect.asVoid(Effect.timeoutOption(Fiber.await(told), commands.deps.operationTimeout)),
      Effect.sync(() => this.end("aborted"))
    )
  })

  /** Tells the codecs of the successful sends that the transaction has aborted, or that its outcome is unknown. */
  reportUnsent(): Effect.Effect<void> {
    if (this.unsentReports.length === 0) return Effect.void
    const isCertain = this.state === "Aborting"
    const error = PulsarError.alreadyClosed(
      "send",
      `transaction ${this.name} ${isCertain ? "has" : "may have"} aborted`
    )
    return Effect.forEach(this.unsentReports, (report) => report({ error, isCertain }), {
      concurrency: 16,
      discard: true
    })
  }

  /** Ends the transaction because the client is closing. */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    if (this.isOpen) {
      this.doomed = clientClosed()
      this.commands.deps.coordinators.fork(this.abort)
    }
    return this.untilEnded()
  })

  /** Aborts the transaction, unless its commit has begun. */
  leave(why: string): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (this.isOpen) {
        this.abandon(why)
        // Abort in the background: the user's work may be slow to stop, or may itself have requested the cluster
        // switch.
        this.commands.deps.coordinators.fork(this.abort)
      }
      return this.untilEnded()
    })
  }

  /** Waits for the transaction to end, but only if the coordinator is connected. */
  private untilEnded(): Effect.Effect<void> {
    return this.commands.isConnected ? this.ended.await : Effect.void
  }

  abandon(why: string): void {
    this.doom("disconnected", why)
    this.abandoned.resolve(Effect.fail(this.doomed!))
    this.released.resolve(Effect.void)
    this.gate.turnAway(() => this.endedError("send"))
    for (const sends of this.sends.values()) sends.withdraw(this.endedError("send"))
  }

  private stopWork(state: "Committing" | "Aborting"): void {
    this.state = state
    this.gate.turnAway(() => this.endedError("send"))
  }

  private end(outcome: Outcome): void {
    this.commands.deps.coordinators.transactions.delete(this)
    for (const acks of this.acks.values()) acks.end(outcome)
    this.ended.resolve(Effect.void)
  }
}

const ofOtherKind = (isScalable: boolean): string =>
  isScalable
    ? "a transaction with scalable: true takes only topic:// topics"
    : "topic:// topics need a transaction with scalable: true, which takes no others"

export const useOutside = "wrap the call in Transaction.outside (with promises, client.outsideTransaction)"

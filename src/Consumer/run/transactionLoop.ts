/**
 * One call of `runTransactions`: workers that gather messages, handle and acknowledge them in one transaction, and decide
 * what becomes of the messages of a transaction that didn't commit.
 *
 * Nothing is drained at the end. An interrupted transaction aborts, and its messages go back to the queue.
 */
import * as Cause from "effect/Cause"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Semaphore from "effect/Semaphore"
import type { Envelope, Message } from "../../Message.ts"
import type { Internals } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"
import { transact } from "../../Transaction/transact.ts"
import type { Letters } from "../deadLetter/writer.ts"
import type { ReceiveQueue } from "../delivery.ts"
import type { MessageQueue } from "../session/messageQueue.ts"
import { type Settlement, wantAgain } from "../settlement.ts"
import { entryKeyOf, gatherEntries, type Limits, openOnce } from "./transactionBatch.ts"

export interface Deps<A, R> extends Omit<Limits, "goesAlone"> {
  readonly topic: string
  readonly concurrency: number
  readonly timeoutMillis: number
  readonly handler: (messages: ReadonlyArray<Message<A>>) => Effect.Effect<unknown, unknown, R>
  readonly incoming: ReceiveQueue<A>
  readonly queue: MessageQueue
  readonly settlement: Settlement
  readonly letters: Letters | undefined
  readonly internals: Internals
}

/** A transaction that didn't commit, and the step that it had reached. */
interface Setback {
  readonly step: "begin" | "handler" | "commit"
  readonly cause: Cause.Cause<unknown>
}

/** So many failed entries are remembered. The oldest is forgotten first. */
const maxSuspects = 10_000
/** The pause after a transaction that could not begin. */
const pauseMillis = 1000

export class TransactionRun<A, R> {
  private readonly deps: Deps<A, R>
  private readonly gathering = Semaphore.makeUnsafe(1)
  private readonly inHand = new Set<ReadonlyArray<Message<A>>>()
  /** The entries whose handler has failed. Brokers count no redeliveries on Exclusive and Failover. */
  private readonly suspects = new Set<string>()
  private readonly stopping = Deferred.makeUnsafe<void>()
  private readonly stopped = Deferred.makeUnsafe<void>()

  constructor(deps: Deps<A, R>) {
    this.deps = deps
  }

  /** One message for each handler that is at work. */
  get atWork(): Iterable<Envelope> {
    return Array.from(this.inHand, ([first]) => first)
  }

  readonly stop: Effect.Effect<void> = Effect.andThen(
    Deferred.succeed(this.stopping, undefined),
    Deferred.await(this.stopped)
  )

  readonly effect: Effect.Effect<void, PulsarError.PulsarError, R> = Effect.suspend(() => {
    const worker = Effect.catchIf(Effect.forever(this.turn), Cause.isDone, () => Effect.void)
    return Effect.replicateEffect(worker, this.deps.concurrency, { concurrency: "unbounded", discard: true })
  }).pipe(
    Effect.raceFirst(Deferred.await(this.stopping)),
    Effect.ensuring(Deferred.succeed(this.stopped, undefined))
  )

  /** An entry that has failed before goes alone, so that a bad message doesn't fail the same neighbours again. */
  private readonly goesAlone = ({ received }: Envelope): boolean =>
    received.redeliveryCount > 0 || (this.suspects.size > 0 && this.suspects.has(entryKeyOf(received)))

  private readonly turn: Effect.Effect<void, PulsarError.PulsarError | Cause.Done, R> = Effect.suspend(() => {
    const { incoming, letters, queue } = this.deps
    let messages: Array<Message<A>> = []
    return gatherEntries(messages, incoming, queue, { ...this.deps, goesAlone: this.goesAlone }).pipe(
      (gather) => this.gathering.withPermit(gather),
      Effect.flatMap(() => {
        messages = openOnce(messages).filter((message) => letters?.joins(message) !== true)
        if (messages.length === 0) return Effect.void
        this.inHand.add(messages)
        return this.handle(messages)
      }),
      Effect.onExit((exit) =>
        Effect.sync(() => {
          this.inHand.delete(messages)
          if (Exit.isFailure(exit)) incoming.putBack(messages)
        })
      )
    )
  })

  private readonly handle = Effect.fnUntraced({ self: this }, function*(
    this: TransactionRun<A, R>,
    messages: ReadonlyArray<Message<A>>
  ) {
    const { letters, settlement } = this.deps
    const setback = yield* this.attempt(messages, settlement.ackAll(messages))
    if (setback === undefined) return
    const error = Cause.squash(setback.cause)
    if (setback.step === "begin") {
      if (PulsarError.isPulsarError(error) && !error.isRetryable) return yield* error
      yield* this.report(messages, setback, "they are tried again")
      yield* Effect.sleep(pauseMillis)
      return yield* this.tryAgain(messages)
    }
    if (isConflict(error) && openOnce(messages).length < messages.length) {
      // Somebody else has done, or is doing, a part of them. That is no failure.
      yield* Effect.logDebug(error.message)
      return yield* this.tryAgain(messages)
    }
    if (setback.step === "handler" && messages.every((message) => letters?.isLast(message))) {
      yield* this.report(messages, setback, "those that fail alone go to the dead letter topic")
      return yield* this.giveUp(messages)
    }
    yield* this.report(messages, setback, "they are asked for again")
    if (setback.step === "handler" || (PulsarError.isPulsarError(error) && !error.isRetryable)) this.suspect(messages)
    for (const { batchIndex, received } of messages) received.nack(batchIndex)
  })

  /** Handles the messages that are still open. The queue can't take them: another worker may be in the middle of a batch. */
  private tryAgain(messages: ReadonlyArray<Message<A>>): Effect.Effect<void, PulsarError.PulsarError, R> {
    const open = openOnce(messages)
    return open.length === 0 ? Effect.void : this.handle(open)
  }

  /** Runs the handler and then `finish` in one transaction. Undefined when it has committed. */
  private attempt(
    messages: ReadonlyArray<Message<A>>,
    finish: Effect.Effect<unknown, unknown>
  ): Effect.Effect<Setback | undefined, never, R> {
    const { handler, internals, timeoutMillis } = this.deps
    let step: Setback["step"] = "begin"
    const work = Effect.suspend(() => {
      step = "handler"
      // A copy, because the handler may sort or empty its array.
      return messages.length === 0 ? Effect.void : handler([...messages])
    }).pipe(Effect.flatMap(() => {
      step = "commit"
      return finish
    }))
    return Effect.matchCause(transact(work, internals, timeoutMillis), {
      onSuccess: () => undefined,
      onFailure: (cause) => {
        if (step === "handler") {
          messages.forEach((message) => this.deps.letters?.noteError(message, Cause.squash(cause)))
        }
        return { step, cause }
      }
    })
  }

  /** The last try has failed. One transaction writes the letters of the bad messages and handles the others. */
  private readonly giveUp = Effect.fnUntraced({ self: this }, function*(
    this: TransactionRun<A, R>,
    messages: ReadonlyArray<Message<A>>
  ) {
    const { letters, settlement } = this.deps
    const bad = new Set(yield* this.findFailing(messages))
    const written = Effect.forEach(bad, (message) => letters!.deadLetter(message, undefined, "redelivered"))
    const setback = yield* this.attempt(
      messages.filter((message) => !bad.has(message)),
      Effect.andThen(written, settlement.ackAll(messages))
    )
    if (setback === undefined) return
    const isHopeless = setback.step === "handler"
    yield* this.report(messages, setback, isHopeless ? "they go to the dead letter topic" : "they are asked for again")
    for (const message of messages) wantAgain(message, isHopeless ? letters : undefined)
  })

  /** Halves messages that have failed together, in transactions that always abort, down to those that fail alone. */
  private findFailing(messages: ReadonlyArray<Message<A>>): Effect.Effect<ReadonlyArray<Message<A>>, never, R> {
    if (messages.length === 1) return Effect.succeed(messages)
    const middle = messages.length >> 1
    return Effect.forEach([messages.slice(0, middle), messages.slice(middle)], (half) =>
      Effect.flatMap(
        this.attempt(half, Effect.fail("a trial only")),
        (setback) => setback?.step === "handler" ? this.findFailing(half) : Effect.succeed([])
      )).pipe(Effect.map((halves) => halves.flat()))
  }

  private suspect(messages: ReadonlyArray<Message<A>>): void {
    for (const received of new Set(messages.map(({ received }) => received))) this.suspects.add(entryKeyOf(received))
    for (const oldest of this.suspects) {
      if (this.suspects.size <= maxSuspects) return
      this.suspects.delete(oldest)
    }
  }

  private report(messages: ReadonlyArray<Message<A>>, { cause }: Setback, fate: string): Effect.Effect<void> {
    const line = `${this.deps.topic}: a transaction has failed, with ${messages.length} messages from ` +
      `${messages[0].messageId} on; ${fate}`
    const log = Effect.logWithLevel(Cause.hasDies(cause) ? "Error" : "Warn")
    // The handler's error may throw when it is printed.
    return Effect.catchCause(log(line, cause), () => log(line))
  }
}

const isConflict = (error: unknown): error is PulsarError.TransactionError =>
  PulsarError.isTransactionError(error) && error.reason._tag === "TransactionAbortedError" &&
  error.reason.kind === "conflict"

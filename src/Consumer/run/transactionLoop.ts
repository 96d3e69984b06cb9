/**
 * How `consumer.runTransactions` handles messages: each group is handled and acknowledged in one transaction.
 *
 * No ack timeout runs for the messages; the transaction's own timeout limits the handler. A broker acknowledges a batch as
 * a whole, so a batch is never split between groups, unless the consumer has `batchIndexAck`.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { errorLine } from "../../internal/errors/loggedError.ts"
import { transactionKindOf as kindOf } from "../../internal/errors/transactionOutage.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { Internals } from "../../PulsarClient.ts"
import { isPulsarError, notAllowed, type PulsarError } from "../../PulsarError.ts"
import { CurrentTransaction } from "../../Transaction/openTransaction.ts"
import { type Settings, transact } from "../../Transaction/transact.ts"
import { logError, logLazily, logWarning } from "../../Warnings/log.ts"
import { isSpent } from "../delivery/delivery.ts"
import type { Limits } from "../delivery/gather.ts"
import { refusalAmong } from "../messages/attemptNotes.ts"
import { type DeliveredEntry, giveBack, openRecordOf, recordOf, stateOf } from "../messages/deliveredEntry.ts"
import { State } from "../messages/messageState.ts"
import { payloadsOf } from "../messages/payloadHead.ts"
import type { Settlement } from "../settlement.ts"
import { inFailedSpan } from "../tracing.ts"
import {
  type Choice,
  isForTopic,
  isOwnOutage,
  longestWait,
  type OnFailure,
  ownOutage,
  type Wait
} from "./failureChoice.ts"
import { describeWait } from "./failureTexts.ts"
import {
  type Group,
  type GroupDeps,
  type GroupJob,
  groupJobs,
  halve,
  hasFailedOften,
  havePaused,
  inTurn,
  isProbe,
  isSuspect,
  suspect,
  suspectSpent,
  takeBack,
  takeBackAfterFailure
} from "./groupLoop.ts"
import { type FailedCall, HandlerCalls, loggable, reportError } from "./handlerCalls.ts"
import { InputOrder } from "./inputOrder.ts"
import { pauseAll } from "./pausing.ts"
import type { Jobs, Work } from "./workerPool.ts"

export interface Deps<A> extends GroupDeps<A>, Settings {
  readonly topic: string
  readonly batchIndexAck: boolean
  /** Whether the output must have the input's order, for all messages or for each key. */
  readonly keepsOrder: boolean
  readonly settlement: Settlement
  readonly internals: Internals
}

/** A transaction that didn't commit, and the step that it had reached. */
interface Setback {
  readonly step: "begin" | "handler" | "letters" | "commit"
  readonly cause: Cause.Cause<unknown>
}

/** A failure after which the whole group pauses, without using an attempt. It ends a search for bad messages too. */
class Pausing implements FailedCall<unknown> {
  readonly wait: Wait
  readonly cause: Cause.Cause<unknown>
  readonly round: number

  constructor(wait: Wait, { cause, round }: FailedCall<unknown>) {
    this.wait = wait
    this.cause = cause
    this.round = round
  }
}

/** The pause before a transaction is retried, if it could not begin or has been aborted more than once. */
const pauseMillis = 1000
/**
 * How often a transaction is retried after the cluster has aborted it. After that its messages are nacked, so that later
 * messages can proceed.
 */
const maxBrokenOff = 5

export const transactionJobs = <A, R>(
  deps: Deps<A>,
  handler: (messages: Group<A>) => Effect.Effect<unknown, unknown, R>,
  limits: Limits,
  // The public type ties the error to that of the handler, which this loop sees only as `unknown`.
  onFailure: OnFailure<A, any>
): Jobs<GroupJob<A>, R> => {
  const loop = new TransactionLoop(deps, handler, onFailure)
  const isAlone = (message: Envelope) => isProbe(deps, message) || loop.hasFailedBefore(message)
  const isApart = (first: Envelope, next: Envelope | undefined) =>
    next?.received !== first.received && (isAlone(first) || (next !== undefined && isAlone(next)))
  return groupJobs(deps, { ...limits, keepsBatches: !deps.batchIndexAck, isApart }, loop.handle)
}

class TransactionLoop<A, R> {
  private readonly deps: Deps<A>
  private readonly handler: (messages: Group<A>) => Effect.Effect<unknown, unknown, R>
  private readonly calls: HandlerCalls<A, unknown>
  private readonly hasOnFailure: boolean
  private readonly order: InputOrder | undefined

  constructor(
    deps: Deps<A>,
    handler: (messages: Group<A>) => Effect.Effect<unknown, unknown, R>,
    onFailure: OnFailure<A, unknown>
  ) {
    this.deps = deps
    this.handler = handler
    this.calls = new HandlerCalls(deps, onFailure)
    this.hasOnFailure = onFailure !== undefined
    this.order = deps.keepsOrder ? new InputOrder(deps) : undefined
  }

  /**
   * Whether the message was redelivered, or its handler has failed before. Its entry gets its own transaction,
   * so that another failure doesn't affect other entries.
   */
  hasFailedBefore(message: Envelope): boolean {
    return message.redeliveryCount > 0 || isSuspect(message)
  }

  readonly handle = (group: Group<A>): Work<R> =>
    Effect.catch(
      this.settle(group),
      (error) => error instanceof Pausing ? this.pause(group, error) : Effect.fail(error)
    )

  private pause(group: Group<A>, pausing: Pausing): Effect.Effect<void> {
    const { cause, wait } = pausing
    const messages = takeBack(this.deps, group)
    // One entry that always waits must not hold up the others for ever.
    if (hasFailedOften(messages)) suspect(messages)
    const [millis] = pauseAll(this.deps, [[messages, wait]], pausing)
    const fate = millis === undefined
      ? "they will be redelivered"
      : `they will be tried again ${describeWait(wait, millis)}`
    if (!this.hasOnFailure) return this.reportFailure(group, cause, fate)
    const text = () => `${this.failedWith(group, fate)}; ${errorLine(Cause.squash(cause), group.flatMap(payloadsOf))}`
    return this.calls.report(group, cause, undefined, logLazily("Info", text))
  }

  private readonly settle = Effect.fnUntraced({ self: this }, function*(this: TransactionLoop<A, R>, group: Group<A>) {
    const { batchIndexAck, letters } = this.deps
    const unfit = this.deps.scalable
      ? group.map(({ received }) => received.session.settings.transactionRefusal).find(Boolean)
      : undefined
    if (unfit !== undefined) return yield* notAllowed("runTransactions", unfit, this.deps.topic)
    if (this.order !== undefined) yield* this.order.keep(new Set(group.map(({ received }) => received.session)))
    // The search for the bad messages belongs to this attempt, although it may run in a pause that the failure began.
    for (const message of group) letters?.onAttempt(message)
    const record = group.length > 0 ? recordOf(group[0]) : undefined
    if (record?.isUnsearched === true) {
      record.isUnsearched = false
      return yield* this.tryEach(group)
    }
    const cause = yield* this.commit(group, [])
    if (cause === undefined) return
    const messages = takeBack(this.deps, group)
    if (messages.length === 0) {
      const isDead = group.every((message) => stateOf(message) === State.deadLetteringDetached)
      return yield* this.reportFailure(
        group,
        cause,
        isDead ? "they go to the dead letter topic" : "they will be redelivered"
      )
    }
    // It is asked twice, because the handler may pause the consumer during the search. The messages that have waited behind a bad one
    // have lower counts.
    const isExhausted = (message: Envelope) => letters?.isExhausted(message)
    const isLast = messages.some(isExhausted)
    const commitsHalves = batchIndexAck && messages.length > 1 && this.hasFailedBefore(messages[0])
    if (!isLast && !commitsHalves) return yield* this.redeliver(messages, cause)
    const bad = group.length === 1
      ? messages
      : yield* this.findFailing(messages, (half) => commitsHalves ? this.commit(half, []) : this.trial(half))
    if (!isLast) return yield* bad.length === 0 ? Effect.void : this.redeliver(bad, cause)
    if (!bad.every(isExhausted)) return yield* this.redeliver(commitsHalves ? bad : messages, cause)
    if (bad.length > 0) yield* this.reportFailure(bad, cause, "they go to the dead letter topic")
    const again = yield* this.commit(messages, bad)
    if (again === undefined) return
    // Only the messages that failed alone may become dead letters. The rest of the group is just redelivered.
    giveBack(bad, "failed")
    const others = takeBack(this.deps, messages)
    if (others.length > 0) yield* this.redeliver(others, again)
  })

  /** Like `findFailing` for payloads that last for one call. The good messages need yet another delivery. */
  private readonly tryEach = Effect.fnUntraced({ self: this }, function*(this: TransactionLoop<A, R>, group: Group<A>) {
    for (const message of group) {
      const cause = yield* this.trial([message])
      if (cause === undefined) continue
      giveBack([message], "failed")
      const isDead = stateOf(message) === State.deadLetteringDetached
      yield* this.reportFailure(
        [message],
        cause,
        isDead ? "it goes to the dead letter topic" : "it will be redelivered"
      )
    }
    giveBack(takeBack(this.deps, group), "blameless")
  })

  /**
   * Finds the messages on which the handler fails, by trying ever smaller halves of the group. `attempt` returns a cause
   * if the handler has failed.
   */
  private findFailing(
    messages: Group<A>,
    attempt: (half: Group<A>) => Effect.Effect<Cause.Cause<unknown> | undefined, PulsarError | Pausing, R>
  ): Effect.Effect<Group<A>, PulsarError | Pausing, R> {
    const bad: Array<Message<A>> = []
    const tryHalf = (half: Group<A>) =>
      Effect.map(attempt(half), (cause) => {
        if (cause !== undefined && half.length === 1) bad.push(half[0])
        return cause === undefined || half.length === 1 ? [] : half
      })
    return Effect.as(halve(messages, tryHalf), bad)
  }

  /**
   * Handles a group of messages in a transaction, and commits. The `bad` messages are dead-lettered instead of handled. A
   * failure outside the handler is retried here, which keeps the order. A failure of the handler is returned, and leaves
   * the messages unsettled.
   */
  private readonly commit = Effect.fnUntraced({ self: this }, function*(
    this: TransactionLoop<A, R>,
    group: Group<A>,
    bad: Group<A>
  ): Effect.fn.Return<Cause.Cause<unknown> | undefined, PulsarError | Pausing, R> {
    const badOnes = new Set(bad)
    let messages = yield* this.committable(group)
    for (let brokenOff = 0; messages.length > 0;) {
      const tried = messages
      const { round } = this.deps.outage
      const hasPaused = havePaused(tried)
      const setback = yield* this.attempt(
        tried.filter((message) => !badOnes.has(message)),
        tried.filter((message) => badOnes.has(message)),
        Effect.suspend((): Effect.Effect<void, unknown> => {
          const open = tried.filter((message) => stateOf(message) !== State.nacked)
          // The work for a message behind one that the handler has nacked must not commit.
          const isInTurn = open.length === tried.length || inTurn(this.deps, open).length === open.length
          return isInTurn ? this.deps.settlement.ackAll(open) : Effect.fail(noLongerTaken)
        })
      )
      if (setback === undefined) {
        if (tried.length > bad.length) this.calls.onSuccess(round, hasPaused)
        return undefined
      }
      const { cause, step } = setback
      const error = Cause.squash(cause)
      if (step === "begin" && isPulsarError(error) && isFinal(error)) return yield* error
      if (step === "handler" && isHandlersFault(setback)) return yield* refusalAmong(tried) ?? Effect.succeed(cause)
      messages = yield* this.committable(tried)
      if (error === noLongerTaken) continue
      // The commit was refused because some messages were acknowledged elsewhere, or the handler nacked a part of a batch.
      // Retry with the remaining messages, without counting a failure.
      if (step === "commit" && messages.length < tried.length && isRefusal(error)) {
        yield* Effect.logDebug(cause)
        continue
      }
      if (isHandlersFault(setback)) return cause
      if (step === "letters" || isRefusal(error) || (step !== "begin" && ++brokenOff > maxBrokenOff)) {
        if (step !== "letters" && isLostSend(error)) {
          return yield* Effect.fail(new Pausing(ownOutage, { cause, round }))
        }
        giveBack(messages, "blameless")
        yield* this.reportSetback(tried, setback, "they will be redelivered")
        return undefined
      }
      yield* this.reportSetback(tried, setback, "they are tried again")
      if (step !== "begin" && brokenOff === 1) continue
      yield* Effect.sleep(pauseMillis)
      messages = yield* this.committable(messages)
    }
    return undefined
  })

  /**
   * Runs the handler in a transaction that always aborts. Gives the cause when the handler is to blame for a failure.
   */
  private trial(half: Group<A>): Effect.Effect<Cause.Cause<unknown> | undefined, Pausing, R> {
    const messages = takeBack(this.deps, half)
    if (messages.length === 0) return Effect.undefined
    const abort = Effect.flatMap(CurrentTransaction, (transaction) => Effect.fail(transaction!.doomed ?? trialPassed))
    return Effect.map(
      this.attempt(messages, [], abort),
      (setback) => isHandlersFault(setback!) ? setback!.cause : undefined
    )
  }

  /**
   * Runs the handler, writes the dead letters and runs `finish`, all in one transaction. Returns the failure, or undefined
   * after a commit.
   */
  private attempt(
    good: Group<A>,
    bad: Group<A>,
    finish: Effect.Effect<unknown, unknown>
  ): Effect.Effect<Setback | undefined, Pausing, R> {
    const { calls, deps: { internals, letters }, handler } = this
    const all = [...good, ...bad]
    const { round } = this.deps.outage
    let step: Setback["step"] = "begin"
    const work = Effect.gen(function*() {
      yield* calls.pause
      // Beginning takes a round trip, in which the consumer may have resubscribed or turned passive.
      if (all.some((message) => stateOf(message) !== State.taken)) return yield* Effect.fail(noLongerTaken)
      step = "handler"
      if (good.length > 0) yield* Effect.catchCause(calls.call(handler, good), blameClusterFirst)
      step = "letters"
      for (const message of bad) yield* letters!.deadLetter(message, undefined, "redelivered")
      step = "commit"
      yield* finish
    })
    return calls.traced(all, transact(work, internals, this.deps)).pipe(
      // An abort restarts the messages' ack timeout. Suspend it again, because they wait for the next attempt.
      Effect.onError(() => Effect.sync(() => takeBack(this.deps, all))),
      Effect.matchCauseEffect({
        onSuccess: () => Effect.undefined,
        // A stopped loop doesn't get here, so it uses no attempt for a spent payload.
        onFailure: (cause) => this.afterAbort(good, all, { step, cause }, round)
      })
    )
  }

  private readonly afterAbort = Effect.fnUntraced({ self: this }, function*(
    this: TransactionLoop<A, R>,
    good: Group<A>,
    all: Group<A>,
    setback: Setback,
    round: number
  ): Effect.fn.Return<Setback, Pausing> {
    const { cause, step } = setback
    if (isHandlersFault(setback)) {
      const wait = refusalAmong(good) === undefined ? yield* this.askForWait(good, cause) : undefined
      this.calls.noteError(good, cause)
      if (wait !== undefined) return yield* Effect.fail(new Pausing(wait, { cause, round }))
      this.onHandlersFault(good)
    } else if (step === "handler" && isLostSend(Cause.squash(cause)) && all.some(isSpent)) {
      return yield* Effect.fail(new Pausing(ownOutage, { cause, round }))
    }
    if (step !== "begin") takeBackAfterFailure(this.deps, all)
    return setback
  })

  /** Asks `onFailure` for each message. An answer that a transaction can't follow is logged. */
  private askForWait(messages: Group<A>, cause: Cause.Cause<unknown>): Effect.Effect<Wait | undefined> {
    const choices = this.calls.choose(messages, cause).map(([, choice]) => choice)
    const mistake = choices.map((choice) => mistakeIn(choice, cause)).find((it) => it !== undefined)
    if (mistake === undefined) return Effect.succeed(longestWait(choices))
    const { topic } = this.deps
    const line = logError("handler_defect", topic, `${topic}: ${mistake}`)
    return Effect.as(this.calls.log(messages, cause, "handler_defect", line), longestWait(choices))
  }

  private onHandlersFault(messages: Group<A>): void {
    suspectSpent(messages)
    // A payload that can't be read again is not held for another transaction, so its dead letter is written outside one.
    if (messages.length === 1 && isSpent(messages[0])) giveBack(messages, "failed")
    const isOneBatch = messages.length > 1 && messages.every(({ received }) => received === messages[0].received)
    if (isOneBatch && messages.some((it) => this.deps.letters?.isExhausted(it)) && messages.some(isSpent)) {
      openRecordOf(messages[0]).isUnsearched = true
    }
  }

  /**
   * The messages of a group that a transaction can still acknowledge. Without `batchIndexAck` it can acknowledge only
   * whole batches, so the messages of a batch that is only partly in the group pause with the others, or are nacked.
   */
  private readonly committable = Effect.fnUntraced({ self: this }, function*(
    this: TransactionLoop<A, R>,
    group: Group<A>
  ) {
    const { batchIndexAck, letters, topic } = this.deps
    if (letters !== undefined) yield* letters.awaitNeighbours(group)
    const messages = inTurn(
      this.deps,
      takeBack(this.deps, group).filter((message) => letters?.attachIfInFlight(message) !== true)
    )
    if (batchIndexAck) return messages
    const parted = [...Map.groupBy(messages, ({ received }) => received)]
      .flatMap(([received, own]) => own.length < countUnacknowledged(received) ? own : [])
    if (parted.length === 0) return messages
    const { paused = [], stranded = [] } = Object.groupBy(
      parted,
      (message) => this.deps.messageDelivery.holds.pauseWithBatch(message) ? "paused" : "stranded"
    )
    const gone = new Set(paused)
    const left = () => inTurn(this.deps, takeBack(this.deps, messages.filter((message) => !gone.has(message))))
    if (stranded.length === 0) return left()
    giveBack(stranded, "blameless")
    yield* logWarning(
      "transaction_splits_batch",
      topic,
      `${topic}: ${stranded.length} messages from ${
        stranded[0].messageId
      } on will be redelivered with another message of ` +
        "their batch, because a transaction acknowledges a whole batch; batchIndexAck lets them commit alone"
    )
    return left()
  })

  /** Nacks messages whose handler has failed, and never dead-letters them. */
  private redeliver(messages: Group<A>, cause: Cause.Cause<unknown>): Effect.Effect<void> {
    suspect(messages)
    giveBack(messages, "blameless")
    const { batchSize } = messages[0].received
    const isBatchTooSlow = kindOf(Cause.squash(cause)) === "timeout" && batchSize > 1 && !this.deps.batchIndexAck
    const advice = `; a batch of ${batchSize} messages can't be cut, and must be handled within the timeout of ` +
      `${this.deps.timeoutMillis} ms: raise timeout, send smaller batches, or set batchIndexAck`
    return this.reportFailure(messages, cause, `they will be redelivered${isBatchTooSlow ? advice : ""}`)
  }

  private reportFailure(messages: Group<A>, cause: Cause.Cause<unknown>, fate: string): Effect.Effect<void> {
    return this.calls.report(messages, cause, "transaction_failed", this.log(messages, cause, fate))
  }

  /** Logs a failure for which the handler is not to blame. It is also reported if it has made the handler fail. */
  private reportSetback(messages: Group<A>, { cause, step }: Setback, fate: string): Effect.Effect<void> {
    const logged = this.calls.log(messages, cause, "transaction_failed", this.log(messages, cause, fate))
    return step === "handler" ? Effect.andThen(logged, inFailedSpan(messages[0], reportError(cause))) : logged
  }

  private failedWith(messages: Group<A>, fate: string): string {
    return `${this.deps.topic}: a transaction has failed, with ${messages.length} messages from ` +
      `${messages[0].messageId} on; ${fate}`
  }

  private log(messages: Group<A>, cause: Cause.Cause<unknown>, fate: string): Effect.Effect<void> {
    const line = this.failedWith(messages, fate)
    const log = (...more: Array<unknown>) =>
      (Cause.hasDies(cause) ? logError : logWarning)("transaction_failed", this.deps.topic, line, ...more)
    // If formatting the handler's error throws, log the line without the error.
    return Effect.catchCause(log(loggable(cause, messages)), () => log())
  }
}

const trialPassed = "the trial has passed"
const noLongerTaken = "a message was settled, outdated or held up before the commit"

const countUnacknowledged = (received: DeliveredEntry): number => {
  let count = 0
  for (let index = 0; index < received.batchSize; index++) if (!received.isAcked(index)) count++
  return count
}

const mistakeIn = (choice: Choice, cause: Cause.Cause<unknown>): string | undefined => {
  const asNack = `it counts as "nack"`
  if (choice._tag === "Unfit") return `${choice.text}; ${asNack}`
  if (choice._tag === "Defect" && choice.cause !== cause) {
    return `onFailure has failed: ${errorLine(Cause.squash(choice.cause), [])}; ${asNack}`
  }
  if (isForTopic(choice)) return `runTransactions can't pause a topic, so leave out scope; only the group pauses`
  return choice._tag === "Settle" && choice.action !== "nack"
    ? `in runTransactions, onFailure may return only "nack", "outage" or { retryAfter }; ${asNack}`
    : undefined
}

/** Whether the acknowledgements were refused, so that the same transaction would fail again. */
const isRefusal = (error: unknown): boolean =>
  kindOf(error) === "conflict" || (isPulsarError(error) && error.reason._tag === "NotAllowedError")

/** Whether the network or the cluster has caused an error. A send that times out says nothing against its message. */
const isBrokenOff = (error: unknown): boolean =>
  kindOf(error) === "disconnected" || kindOf(error) === "broker" ||
  (isPulsarError(error) && (isOfSend(error) || error.operation === "transaction") &&
    error.reason._tag === "TimeoutError")

/** Whether a send has failed for an outage. In a transaction, the loss of its connection shows as an abort. */
const isLostSend = (error: unknown): boolean => isOwnOutage(error) || kindOf(error) === "disconnected"

/** A handler may wrap the error of a send, so check the transaction itself for an abort by the cluster. */
const blameClusterFirst = (cause: Cause.Cause<unknown>): Effect.Effect<never, unknown> =>
  Effect.flatMap(
    CurrentTransaction,
    (transaction) => isBrokenOff(transaction?.doomed) ? Effect.fail(transaction!.doomed) : Effect.failCause(cause)
  )

/**
 * Whether the handler is to blame for a failed transaction. Its fault may show only at the commit, if a nested transaction
 * has failed or a send was refused.
 */
const isHandlersFault = ({ cause, step }: Setback): boolean => {
  const error = Cause.squash(cause)
  if (step === "handler") return !isBrokenOff(error)
  if (step !== "commit") return false
  return kindOf(error) === "nested" || (isPulsarError(error) && !error.isRetryable && isOfSend(error))
}

const isOfSend = ({ operation }: PulsarError): boolean => operation === "send"

/**
 * Whether an error makes `runTransactions` fail. Authentication errors don't: the consumer has connected before, so they
 * may be temporary.
 */
const isFinal = (error: PulsarError): boolean =>
  !error.isRetryable && error.reason._tag !== "AuthenticationError" && error.reason._tag !== "CertificateError"

/**
 * Wraps each call of the application's handler: measures it, traces it, and settles its messages after a failure.
 *
 * A message is settled before its failure is logged, because printing the application's error may fail too.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as ErrorReporter from "effect/ErrorReporter"
import * as Result from "effect/Result"
import { tagOf } from "../../internal/errors/errorText.ts"
import { cleanCause, errorLine, LoggedError } from "../../internal/errors/loggedError.ts"
import { handlerEffect, muteIfPromise } from "../../internal/userResult.ts"
import type { Envelope, Message } from "../../Message.ts"
import { forgetPassedOn } from "../../Producer/passedOnIds.ts"
import { logError, logHandlerFailure, logLazily } from "../../Warnings/log.ts"
import { type LetterWriter, missingTopicFor } from "../deadLetter/writer.ts"
import type { MessageDelivery } from "../delivery/delivery.ts"
import type { Turn } from "../delivery/turn.ts"
import { fateOn } from "../errors.ts"
import { giveBack, stateOf } from "../messages/deliveredEntry.ts"
import { Event, State } from "../messages/messageState.ts"
import { payloadsOf } from "../messages/payloadHead.ts"
import type { FailureAction, RunOptions } from "../options.ts"
import type { OrderedSource } from "../order/orderedSource.ts"
import { inFailedSpan, type TraceContext, traceGroup } from "../tracing.ts"
import type { WaitingCopies } from "./waitingCopies.ts"

/** The parts of a consumer that `run`, `runBatches` and `runTransactions` use. */
export interface LoopDeps<A> {
  readonly messageDelivery: MessageDelivery<A>
  /** Undefined for `ordering: "none"`. */
  readonly order: OrderedSource | undefined
  readonly copies: WaitingCopies<A>
  readonly letters: LetterWriter | undefined
  /** The attributes for handler spans. Undefined without tracing. */
  readonly tracing: TraceContext | undefined
  /** The monotonic time in milliseconds. */
  readonly now: () => number
  readonly turn: Turn
}

/** Registers a message as running. Returns false for a redelivered copy that waits for the handler of an earlier delivery. */
export const start = <A>({ copies, messageDelivery }: LoopDeps<A>, message: Message<A>): boolean => {
  if (copies.start(message)) return true
  messageDelivery.holds.forget(message)
  return false
}

/** The action that `onFailure` has chosen, or the defect that kept it from choosing. */
type Choice = Result.Result<FailureAction, Cause.Cause<unknown>>

export class HandlerCalls<A, E> {
  private readonly deps: LoopDeps<A>
  private readonly onFailure: RunOptions<A, E>["onFailure"]

  constructor(deps: LoopDeps<A>, onFailure?: RunOptions<A, E>["onFailure"]) {
    this.deps = deps
    this.onFailure = onFailure
  }

  /** Records the start of a handler call, and returns the start time for `end`. */
  start(): number {
    const now = this.deps.now()
    this.deps.turn.note(now)
    return now
  }

  end({ received }: Envelope, since: number): void {
    const now = this.deps.now()
    this.deps.turn.note(now)
    received.session.stats.onHandled?.(now - since)
  }

  /** Calls the handler with a group of messages, and records how long it takes. */
  call<F, R>(
    handler: (messages: ReadonlyArray<Message<A>>) => Effect.Effect<unknown, F, R>,
    messages: ReadonlyArray<Message<A>>
  ): Effect.Effect<unknown, F, R> {
    return Effect.suspend(() => {
      const since = this.start()
      messages.forEach(forgetPassedOn)
      // Pass a copy, because the handler may sort or empty its array.
      return Effect.ensuring(
        Effect.suspend(() => handlerEffect(handler([...messages]))),
        Effect.sync(() => this.end(messages[0], since))
      )
    })
  }

  traced<B, F, R>(messages: ReadonlyArray<Envelope>, work: Effect.Effect<B, F, R>): Effect.Effect<B, F, R> {
    return this.deps.tracing ? traceGroup(messages, this.deps.tracing, work) : work
  }

  /** Yields to the event loop if the handlers have used up their time slice. */
  readonly pause: Effect.Effect<void> = Effect.suspend(() => this.deps.turn.isOver ? this.nextTurn : Effect.void)
  private readonly nextTurn: Effect.Effect<void> = Effect.andThen(Effect.yieldNow, this.pause)

  /**
   * Asks `onFailure` what to do with a failed message. If the handler died or `onFailure` throws, returns that defect
   * instead of an action.
   */
  choose(message: Message<A>, cause: Cause.Cause<E>): Choice {
    const error = Cause.findErrorOption(cause)
    if (error._tag === "None") return Result.fail(cause)
    const { onFailure = () => "nack" } = this
    const action = Result.try(() => onFailure(error.value, message))
    return Result.isSuccess(action) && muteIfPromise(action.success)
      ? Result.fail(Cause.die(new TypeError("onFailure returned a promise; it must return its action at once")))
      : Result.mapError(action, Cause.die)
  }

  /** Whether an action ends a message's retries, by acknowledging or dead-lettering it. */
  isFinal(message: Envelope, action: FailureAction): boolean {
    const { letters } = this.deps
    if (action === "ack" || action === "nack") return action === "ack"
    return this.unfit(action) === undefined && letters!.isFinal(message, action)
  }

  /** Settles a message whose handler has failed, and reports it. */
  fail(message: Message<A>, cause: Cause.Cause<E>): Effect.Effect<void> {
    return this.failAll([[message, this.choose(message, cause)]], cause)
  }

  /** Settles the messages of one failed call, each by its own action, and logs one line for all. */
  failAll(
    choices: ReadonlyArray<readonly [Message<A>, Choice]>,
    cause: Cause.Cause<E>
  ): Effect.Effect<void> {
    const messages = choices.map(([message]) => message)
    this.noteError(messages, cause)
    const wrongs = choices.map(([message, choice]) => this.settle(message, actionOf(choice)))
    const bug = choices.map(([, choice]) => choice).find(Result.isFailure)
    if (bug !== undefined) {
      const isBypassed = this.onFailure !== undefined && bug.failure === cause && Cause.hasDies(cause)
      return this.reportBug(messages, bug.failure, isBypassed ? bypassText : "")
    }
    const wrong = wrongs.find((it) => it !== undefined)
    const fate = describeOutcome(choices[0][0], actionOf(choices[0][1]), this.deps)
    const isExpected = this.onFailure !== undefined && wrong === undefined
    const line = Effect.suspend(() => {
      const error = new LoggedError(Cause.squash(cause), messages.flatMap(payloadsOf))
      const text = () => [failedOn(messages), fate, wrong, error.line()].filter((part) => part !== undefined).join("; ")
      if (wrong !== undefined) return logError("handler_defect", messages[0].topic, text)
      return isExpected ? logLazily("Info", text) : logHandlerFailure(messages[0].topic, text, error)
    })
    return this.report(messages, cause, Effect.andThen(line, logLazily("Debug", loggable(cause, messages))), isExpected)
  }

  /** Remembers a handler's error in case these messages become dead letters, and reports it to the inspector. */
  noteError(messages: ReadonlyArray<Envelope>, cause: Cause.Cause<unknown>): void {
    const error = Cause.squash(cause)
    for (const message of messages) this.deps.letters?.noteError(message, error)
    messages[0]?.received.session.stats.onIncident?.(`a handler failed with ${tagOf(error)}`)
  }

  /**
   * Applies the action that `onFailure` has chosen for a message. For an invalid action it nacks the message, and returns
   * an error text.
   */
  private settle(message: Envelope, action: FailureAction): string | undefined {
    const { letters } = this.deps
    const { batchIndex, received } = message
    if (received.isOfEarlierCluster) return undefined
    if (action === "ack") return void received.ack(batchIndex, Event.handled)
    const wrong = action === "nack" ? undefined : this.unfit(action)
    if (action === "nack" || wrong !== undefined) giveBack([message], "failed")
    else if (!letters!.applyAction(message, action)) giveBack([message], "blameless")
    return wrong
  }

  private unfit(action: Exclude<FailureAction, "ack" | "nack">): string | undefined {
    const { letters } = this.deps
    if (letters === undefined) return missingTopicFor(action === "deadLetter" ? action : "reconsumeLater")
    return action === "deadLetter" || action?.reconsumeLater !== undefined
      ? letters.unfit(action)
      : `onFailure returned ${Object(action) === action ? "an object" : errorLine(action, [])}, which is no action`
  }

  reportBug(messages: ReadonlyArray<Envelope>, cause: Cause.Cause<unknown>, note = ""): Effect.Effect<void> {
    const line = logError("handler_defect", messages[0].topic, failedOn(messages) + note, loggable(cause, messages))
    return this.report(messages, cause, line)
  }

  /**
   * Counts messages whose handler did not succeed, writes the log line, and calls the `ErrorReporter`s. They don't get an expected
   * failure, which is one that `onFailure` has handled.
   */
  report(
    messages: ReadonlyArray<Envelope>,
    cause: Cause.Cause<unknown>,
    line: Effect.Effect<void>,
    isExpected = false
  ): Effect.Effect<void> {
    const kind = Cause.hasFails(cause) ? "error" : Cause.hasInterruptsOnly(cause) ? "interrupted" : "defect"
    const logged = Effect.suspend(() => {
      for (const { received } of messages) received.session.stats.handlerFailures[kind]++
      return line
    }).pipe(
      // Formatting the application's error may throw, and so may the application's logger. Neither must stop the consumer.
      Effect.catchDefect(() =>
        logError("handler_defect", messages[0].topic, `${failedOn(messages)}, with an error that can't be printed`)
      ),
      Effect.ignoreCause
    )
    return inFailedSpan(messages[0], isExpected ? logged : Effect.andThen(logged, reportError(cause)))
  }
}

/** Passes a handler's failure to the application's `ErrorReporter`s. A reporter that throws must not stop the consumer. */
export const reportError = (cause: Cause.Cause<unknown>): Effect.Effect<void> =>
  Effect.ignoreCause(ErrorReporter.report(cause))

export const failedOn = ([{ messageId, topic }, ...others]: ReadonlyArray<Envelope>): string =>
  `${topic}: the handler failed on message ${messageId}${others.length === 0 ? "" : ` and ${others.length} more`}`

/** A handler's failure as the log may show it, for `logLazily`. */
export const loggable = (cause: Cause.Cause<unknown>, messages: ReadonlyArray<Envelope>) => (): Cause.Cause<unknown> =>
  cleanCause(cause, messages.flatMap(payloadsOf))

const bypassText = "; onFailure gets no defects, so wrap code that can throw in Effect.try or Effect.tryPromise"

const actionOf = (choice: Choice): FailureAction => Result.getOrElse(choice, () => "nack")

const isForRetryTopic = (message: Envelope, action: FailureAction, letters: LetterWriter | undefined): boolean =>
  typeof action === "object" && letters?.unfit(action) === undefined && !letters!.isFinal(message, action)

/** Describes, for the log, what has happened to a failed message. */
const describeOutcome = <A>(
  message: Envelope,
  action: FailureAction,
  { letters, messageDelivery }: LoopDeps<A>
): string => {
  switch (stateOf(message)) {
    case State.void:
      return message.received.isOfEarlierCluster
        ? "it stays on its old cluster"
        : "a seek has moved the subscription"
    case State.acknowledged:
      return action === "ack" ? "it is acknowledged" : "it was acknowledged before"
    case State.deadLetteringDetached:
      return `it goes to the ${isForRetryTopic(message, action, letters) ? "retry" : "dead letter"} topic`
    default:
      // A nack does nothing to an incomplete message. Whether it comes again depends on why its stream has failed.
      if (message.received.streamed?.isLost === true) return "its stream has broken off"
      if (message.received.isRetriedHere(message.batchIndex) && !message.received.isGivenUp(message.batchIndex)) {
        return `it will be tried again${
          messageDelivery.holds.holdsUp(message) ? ", and later messages wait for it" : ""
        }`
      }
      return `it ${fateOn(message.received.session.settings)}`
  }
}

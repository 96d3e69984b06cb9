/**
 * How `consumer.runBatches` handles messages: a group of them for each call of the handler.
 *
 * A group that fails is halved until the bad messages fail alone. A failure that says nothing about the messages, such as
 * an outage, fails the whole group instead. No message is dead-lettered or acknowledged as failed before it has failed
 * alone.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Result from "effect/Result"
import type { Envelope, Message } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { logWarning } from "../../Warnings/log.ts"
import type { Limits } from "../delivery/gather.ts"
import { giveBack, stateOf } from "../messages/deliveredEntry.ts"
import { refusalAmong } from "../messages/loopRefusals.ts"
import { Event, State } from "../messages/messageState.ts"
import type { RunOptions } from "../options.ts"
import { inFailedSpan } from "../tracing.ts"
import {
  type Group,
  type GroupDeps,
  type GroupJob,
  groupJobs,
  halve,
  inTurn,
  takeBack,
  takeBackAfterFailure
} from "./groupLoop.ts"
import { failedOn, HandlerCalls, loggable } from "./handlerCalls.ts"
import { Suspects } from "./suspects.ts"
import type { Jobs } from "./workerPool.ts"

export const batchJobs = <A, E, R>(
  deps: GroupDeps<A>,
  handler: (messages: ReadonlyArray<Message<A>>) => Effect.Effect<unknown, E, R>,
  limits: Limits,
  onFailure: RunOptions<A, E>["onFailure"]
): Jobs<GroupJob<A>, R> => {
  const { letters, messageDelivery, messageDelivery: { holds } } = deps
  const calls = new HandlerCalls(deps, onFailure)
  const suspects = new Suspects()
  // At `maxRedeliverCount`, any failure of a message's group would dead-letter it, even an outage or an ack timeout.
  const isAlone = (message: Envelope) => letters?.isLast(message) === true || suspects.has(message)

  /** Calls the handler once with a group of messages. If it fails, returns the messages that must be retried in two halves. */
  const attempt = Effect.fnUntraced(function*(taken: Group<A>): Effect.fn.Return<Group<A>, PulsarError, R> {
    yield* calls.pause
    const messages = inTurn(deps, takeBack(deps, taken)).filter(messageDelivery.deliver)
    if (messages.length === 0) return []
    const exit = yield* Effect.exit(calls.traced(messages, calls.call(handler, messages)))
    if (Exit.isSuccess(exit)) {
      const late = messages.filter((message) => holds.attempts.isPast(message))
      // The messages behind one that the handler has nacked are handled again after it.
      const isCurrent = (message: Envelope) => stateOf(message) !== State.nacked && !holds.attempts.isPast(message)
      const handled = messages.every(isCurrent)
        ? messages
        : [...inTurn(deps, messages.filter(isCurrent)), ...late]
      for (const { batchIndex, received } of handled) received.ack(batchIndex, Event.handled)
      return []
    }
    const refusal = refusalAmong(messages)
    if (refusal !== undefined) return yield* refusal
    const { cause } = exit
    if (messages.length === 1) return yield* Effect.as(calls.fail(messages[0], cause), [])
    suspects.addSpent(messages)
    const open = new Set(takeBackAfterFailure(deps, messages))
    // Nack the messages that the failed handler left in an open transaction or a dead letter write. If that transaction or
    // write fails too, nothing else would redeliver them.
    giveBack(messages.filter((message) => !open.has(message)), "blameless")
    if (open.size === 0) {
      const line = logWarning("handler_failed", messages[0].topic, failedOn(messages), loggable(cause, messages))
      yield* calls.report(messages, cause, line)
      return []
    }
    if (isTransient(cause)) return yield* Effect.as(failTogether([...open], cause), [])
    const line = Effect.logInfo(`${failedOn(messages)}; it is called again with each half`)
    yield* inFailedSpan(messages[0], Effect.ignoreCause(line))
    return [...open]
  })

  const failTogether = Effect.fnUntraced(function*(messages: Group<A>, cause: Cause.Cause<E>) {
    const { alone = [], together = [] } = Object.groupBy(
      messages.map((message) => [message, calls.choose(message, cause)] as const),
      ([message, choice]) => Result.isSuccess(choice) && calls.isFinal(message, choice.success) ? "alone" : "together"
    )
    if (together.length > 0) yield* calls.failAll(together, cause)
    for (const [message] of alone) yield* attempt([message])
  })

  return groupJobs(
    deps,
    { ...limits, isApart: (first, next) => isAlone(first) || (next !== undefined && isAlone(next)) },
    (messages) => Effect.flatMap(attempt(messages), (failed) => halve(failed, attempt))
  )
}

/** Whether a failure is a timeout, or has `isRetryable` set. */
const isTransient = (cause: Cause.Cause<unknown>): boolean => {
  const error = Cause.findErrorOption(cause)
  // Catch exceptions, because `isRetryable` may be a getter of the application's error, and may throw.
  return error._tag === "Some" && Result.getOrElse(
    Result.try(() =>
      Cause.isTimeoutError(error.value) || (error.value as { isRetryable?: unknown }).isRetryable === true
    ),
    () => false
  )
}

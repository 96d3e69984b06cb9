/**
 * The jobs of `consumer.run`: one message for each call of the handler.
 */
import type * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import type { Envelope, Message } from "../../Message.ts"
import type { RunOptions } from "../options.ts"
import { raise } from "../session/deliveredEntry.ts"
import { Event } from "../session/messageState.ts"
import { traceHandler } from "../tracing.ts"
import { effectOf, HandlerCalls, type LoopDeps } from "./handlerCalls.ts"
import type { Jobs } from "./workerPool.ts"

export type Ordering = NonNullable<RunOptions<never, never>["ordering"]>

/** For each `ordering`, the key of the messages that are handled one at a time. A message without a key never waits. */
export const laneOf: Record<Ordering, (message: Envelope) => string | undefined> = {
  none: () => undefined,
  partition: (message) => message.topic,
  key: ({ key, orderingKey }) =>
    orderingKey === undefined
      ? key === undefined ? undefined : `k${key}`
      : `o${Buffer.from(orderingKey).toString("latin1")}`
}

export const messageJobs = <A, E, R>(
  deps: LoopDeps<A>,
  handler: (message: Message<A>) => Effect.Effect<unknown, E, R>,
  ordering: Ordering,
  onFailure: RunOptions<A, E>["onFailure"]
): Jobs<Message<A>, R> => {
  const { messageDelivery, running, tracing } = deps
  const calls = new HandlerCalls(deps, onFailure)
  return {
    next: messageDelivery.next,
    poll: () => messageDelivery.poll(),
    laneOf: laneOf[ordering],
    firstOf: (message) => message,
    // Each worker builds these effects once, not per message.
    handler: (goOn) => {
      let current: Message<A> | undefined
      let since = 0
      const call = Effect.suspend(() => effectOf(handler(current!)))
      const end = (): Message<A> => {
        const message = current!
        current = undefined
        calls.end(message, since)
        return message
      }
      const outcomes = {
        onSuccess: () => {
          const { batchIndex, received } = end()
          received.ack(batchIndex, Event.handled)
          return goOn()
        },
        // This sees a handler that interrupts itself, which counts as a failure. It doesn't see an interruption of
        // `run`.
        onFailure: (cause: Cause.Cause<E>) => Effect.flatMap(calls.fail(end(), cause), goOn)
      }
      const handle = Effect.matchCauseEffect(call, outcomes)
      return (message) => {
        if (!running.start(message) || !messageDelivery.deliver(message)) return Effect.suspend(goOn)
        current = message
        since = calls.start()
        return tracing ? Effect.matchCauseEffect(traceHandler(message, tracing, call), outcomes) : handle
      }
    },
    end: (message) => {
      const copy = running.end(message)
      if (copy !== undefined) messageDelivery.putBack([copy])
    },
    // Nack directly: a shutdown is not the message's fault, so it must not become a dead letter.
    onInterrupted: (message) => void raise(message, Event.nack),
    onCrashed: (message, cause) => {
      messageDelivery.nack(message)
      return calls.reportBug([message], cause)
    },
    putBack: (messages) => messageDelivery.putBack(messages)
  }
}

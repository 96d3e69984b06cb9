/** How `consumer.run` handles messages: one for each call of the handler. */
import type * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { handlerEffect } from "../../internal/userResult.ts"
import type { Envelope, Message } from "../../Message.ts"
import { fetchedBytesOf } from "../delivery/decoder.ts"
import { raise } from "../messages/deliveredEntry.ts"
import type { MessageQueue } from "../messages/messageQueue.ts"
import { Event } from "../messages/messageState.ts"
import type { RunOptions } from "../options.ts"
import { traceHandler } from "../tracing.ts"
import type { ReceiveTraps } from "../warnings/traps.ts"
import { HandlerCalls, type LoopDeps } from "./handlerCalls.ts"
import type { Jobs } from "./workerPool.ts"

export type Ordering = NonNullable<RunOptions<never, never>["ordering"]>

/**
 * For each value of `ordering`, a function that gives a message's lane. Messages of the same lane are handled one at a
 * time, and a message without a lane never waits.
 */
const laneOf: Record<Ordering, (message: Envelope) => string | undefined> = {
  none: () => undefined,
  partition: (message) => message.received.topic,
  key: ({ key, orderingKey }) =>
    orderingKey === undefined
      ? key === undefined ? undefined : `k${key}`
      : `o${Buffer.from(orderingKey).toString("latin1")}`
}

export const messageJobs = <A, E, R>(
  deps: LoopDeps<A> & { readonly queue: MessageQueue; readonly traps: ReceiveTraps },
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
    scale: {
      bytesOf: (message) => message.payloadSize + fetchedBytesOf(message),
      onWaiting: ({ received }, bytes) => received.session.onWaiting(received, bytes)
    },
    partitions: ordering === "partition" ? deps.queue : undefined,
    messagesOf: (message) => [message],
    // Each worker builds the effects that call the handler only once, so that a message allocates none.
    handler: (goOn) => {
      let current: Message<A> | undefined
      let since = 0
      const call = Effect.suspend(() => handlerEffect(handler(current!)))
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
        // Also reached when the handler interrupts itself, which counts as a failure. Not reached when `run` is interrupted.
        onFailure: (cause: Cause.Cause<E>) => {
          const message = end()
          const choice = calls.choose(message, cause)
          return Effect.flatMap(calls.failAll([[message, choice]], cause), () => {
            const isOrdered = laneOf[ordering](message) !== undefined
            if (isOrdered && calls.isRetried(message, choice)) deps.traps.onOrderedRetry(message.topic, ordering)
            return goOn()
          })
        }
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
    // Nack without checking `maxRedeliverCount`: a shutdown is not the message's fault, and must not dead-letter it.
    onInterrupted: (message) => void raise(message, Event.nack),
    onCrashed: (message, cause) => {
      messageDelivery.nack(message)
      return calls.reportBug([message], cause)
    },
    putBack: (messages) => messageDelivery.putBack(messages)
  }
}

/**
 * What `runBatches` and `runTransactions` have in common: their handlers get groups of messages, and they find a bad
 * message by retrying each half of a failed group.
 */
import * as Effect from "effect/Effect"
import type * as Semaphore from "effect/Semaphore"
import type { Message } from "../../Message.ts"
import { gather, type Rules } from "../delivery/gather.ts"
import { raise, stateOf } from "../messages/deliveredEntry.ts"
import type { MessageQueue } from "../messages/messageQueue.ts"
import { Event, State } from "../messages/messageState.ts"
import { HandlerCalls, type LoopDeps } from "./handlerCalls.ts"
import type { Jobs, Work } from "./workerPool.ts"

export type Group<A> = ReadonlyArray<Message<A>>

export interface GroupDeps<A> extends LoopDeps<A> {
  readonly queue: MessageQueue
  /** Lets only one `runTransactions` call collect messages at a time, so that two calls don't each get a part of one batch. */
  readonly gathering: Semaphore.Semaphore
}

/**
 * A group of messages for one handler call. `started` leaves out the redelivered messages whose earlier delivery is still
 * being handled.
 */
export interface GroupJob<A> {
  readonly gathered: Group<A>
  started: Group<A> | undefined
}

/**
 * Builds the worker pool operations for `runBatches` or `runTransactions`. `handle` must settle all the messages that it
 * gets, unless it fails or is interrupted.
 */
export const groupJobs = <A, R>(
  deps: GroupDeps<A>,
  rules: Omit<Rules, "waitsForFirst">,
  handle: (messages: Group<A>) => Work<R>
): Jobs<GroupJob<A>, R> => {
  const { queue, messageDelivery, running } = deps
  return {
    next: gather(
      messageDelivery,
      queue,
      { ...rules, waitsForFirst: true, lock: rules.keepsBatches === true ? deps.gathering : undefined },
      (gathered) => ({ gathered, started: undefined })
    ),
    poll: () => undefined,
    laneOf: () => undefined,
    messagesOf: ({ gathered }) => gathered,
    handler: (goOn) => (job) => {
      // Leave out messages that were received before a reconnect, because the broker redelivers them. The redelivered message
      // would have to wait for this handler call, and later messages would overtake it.
      job.started = hold(deps, job.gathered).filter((message) => running.start(message))
      return Effect.flatMap(handle(job.started), goOn)
    },
    end: ({ started = [] }) => messageDelivery.putBack(started.flatMap((message) => running.end(message) ?? [])),
    onInterrupted: ({ started = [] }) => {
      for (const message of started) if (stateOf(message) === State.delivered) raise(message, Event.nack)
      messageDelivery.putBack(started)
    },
    onCrashed: ({ gathered, started = [] }, cause) => {
      for (const message of started) messageDelivery.nack(message)
      return new HandlerCalls(deps).reportBug(gathered, cause)
    },
    putBack: (jobs) => messageDelivery.putBack(jobs.flatMap(({ gathered, started }) => started ?? gathered))
  }
}

/** Suspends the ack timeout of messages that wait for another handler call. Returns those that still have to be handled. */
export const hold = <A>({ messageDelivery }: LoopDeps<A>, messages: Group<A>): Group<A> =>
  messages.filter((message) => {
    raise(message, Event.hold)
    return stateOf(message) === State.held && !messageDelivery.redeliverIfSpent(message)
  })

/**
 * Splits a failed group of messages in two, and calls `attempt` on each half in order. `attempt` returns the messages that
 * have failed again, which are split further.
 */
export const halve = <A, E, R>(
  messages: Group<A>,
  attempt: (half: Group<A>) => Effect.Effect<Group<A>, E, R>
): Effect.Effect<void, E, R> => {
  const middle = messages.length >> 1
  return Effect.forEach(
    [messages.slice(0, middle), messages.slice(middle)].filter((half) => half.length > 0),
    (half) => Effect.flatMap(attempt(half), (failed) => halve(failed, attempt)),
    { discard: true }
  )
}

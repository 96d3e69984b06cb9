/**
 * Lets a promise that an interrupted handler has left running hold the handler's keys, and decides for how long.
 *
 * A withdrawal must not change what a handler can do. One without a time limit would have kept its keys until its end, so its promise does
 * too. Any other promise has a minute.
 */
import * as Effect from "effect/Effect"
import type { Code } from "../../Warnings/codes.ts"
import { aboutMessage, logWarning } from "../../Warnings/log.ts"
import { type EntryMessage, stateOf } from "../messages/deliveredEntry.ts"
import { State } from "../messages/messageState.ts"
import type { Timers } from "../timers.ts"
import type { Attempts } from "./attempts.ts"
import type { Places } from "./places.ts"
import type { Ticket } from "./ticket.ts"

const minute = 60_000

interface Deps {
  readonly attempts: Attempts
  readonly places: Places
  readonly timers: Timers
}

const isWithdrawn = (message: EntryMessage): boolean => stateOf(message) === State.withdrawn

export class AbortedPromises {
  private readonly deps: Deps

  constructor(deps: Deps) {
    this.deps = deps
  }

  /**
   * Holds the keys of an aborted call, whatever becomes of its messages. `timeoutMillis` is the handler's time limit. It is 0 if that is
   * not known, and undefined if there is none.
   */
  hold(messages: ReadonlyArray<EntryMessage>, running: PromiseLike<unknown>, timeoutMillis: number | undefined): void {
    const { attempts, places } = this.deps
    let ended: Promise<void> | undefined
    for (const message of messages) {
      const ticket = attempts.ticketIfLate(message) ?? places.ticketOf(message.received, message.batchIndex)
      if (ticket?.lane === undefined) continue
      const ackTimeout = ticket.session.settings.ackTimeoutOf?.(message.received.highestCount)
      const hasLimit = timeoutMillis !== undefined || ackTimeout !== undefined
      // After its own timeout a message has had its time, but a withdrawn one may have had none of it.
      const unused = isWithdrawn(message) ? ackTimeout ?? 0 : 0
      ended ??= !hasLimit && messages.some(isWithdrawn)
        ? this.settled(running, ticket)
        : this.settledOrAbandoned(running, ticket, Math.max(minute, timeoutMillis ?? 0, unused))
      attempts.awaitPromise(message, ticket, ended, () => ticket.isOver ? places.finish(ticket) : places.offer(ticket))
    }
  }

  /** The promises for which the worker of a withdrawn call must wait. Otherwise each withdrawal would raise the real concurrency. */
  ofWithdrawn(messages: ReadonlyArray<EntryMessage>): ReadonlyArray<Promise<void>> {
    return messages.filter(isWithdrawn).flatMap((message) => this.deps.attempts.promisesOf(message))
  }

  private settled(running: PromiseLike<unknown>, ticket: Ticket): Promise<void> {
    const advice =
      "so it keeps its key and its worker until its promise settles; let that promise reject when its signal aborts, or " +
      "limit it with Effect.timeout (with promises, the option timeout)"
    return this.watch(running, minute, () => warning("handler_stalled", ticket, minute, advice))
  }

  private settledOrAbandoned(running: PromiseLike<unknown>, ticket: Ticket, millis: number): Promise<void> {
    const advice =
      "so its key goes on without it, and it may still write out of order; pass its signal to what it awaits"
    return this.watch(
      running,
      millis,
      (giveUp) => Effect.andThen(giveUp, warning("handler_abandoned", ticket, millis, advice))
    )
  }

  /** Resolves when the promise has settled, or when `onOverdue` gives up on it. */
  private watch(
    running: PromiseLike<unknown>,
    millis: number,
    onOverdue: (giveUp: Effect.Effect<void>) => Effect.Effect<void>
  ): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiting = this.deps.timers.runUntilStopped(Effect.delay(onOverdue(Effect.sync(resolve)), millis))
    const end = () => {
      waiting.interruptUnsafe()
      resolve()
    }
    running.then(end, end)
    return promise
  }
}

const warning = (code: Code, { message: { messageId, topic }, session }: Ticket, millis: number, advice: string) => {
  const { subscription } = session.settings.subscribe
  const text = `${topic}: the handler of message ${messageId} still runs ${millis / 1000} s after its signal aborted, `
  return aboutMessage(logWarning(code, topic, text + advice), { messageId, subscription, topic })
}

/** Begins and ends the pause of a failed message. At its end the message gets from the broker what its next attempt lacks. */
import * as Effect from "effect/Effect"
import type { Envelope, Message } from "../../Message.ts"
import { roundedDue } from "../dueQueue.ts"
import { type DeliveredEntry, giveBack, pausesOf, type Session } from "../messages/deliveredEntry.ts"
import type { Pause } from "../messages/entryRecord.ts"
import { isShed } from "../messages/shedPayload.ts"
import type { Checked } from "../settings.ts"
import type { Timers } from "../timers.ts"
import { PausedTickets } from "./pausedTickets.ts"
import type { Places } from "./places.ts"
import type { Ticket } from "./ticket.ts"

/** The most by which a pause is rounded up, so that the messages of a failed group are due together. */
const pauseRoundingMillis = 100

/** The time at which a pause of this length ends. */
export const dueAfter = (millis: number, now: number): number =>
  millis === 0 ? 0 : roundedDue(now, millis, pauseRoundingMillis)

type Settings = Pick<Checked, "retryDelayOf" | "streaming">

interface Deps {
  readonly places: Places
  readonly timers: Timers
}

export class Pauses {
  /** The failed tickets that wait for their next attempt, from `begin` until `end` or their own end. */
  readonly tickets: PausedTickets
  /** Whether any message has paused without using an attempt. `Holds.pause` writes it. */
  hasBegun = false
  /** How many calls of the consumer's handlers have succeeded. */
  successes = 0
  /** The entries that the topic has not given again. `end` adds them, so that their next renewal waits. */
  private readonly unread = new WeakSet<DeliveredEntry>()
  private readonly settings: Settings
  private readonly deps: Deps

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
    this.tickets = new PausedTickets(deps.timers, (ticket) => this.end(ticket))
  }

  /** The pause after a failed attempt that had this redelivery count. */
  afterAttempt(redeliveryCount: number): Pause {
    return { dueAt: dueAfter(this.settings.retryDelayOf(redeliveryCount), this.deps.timers.now) }
  }

  /** The pause before a payload is read from the topic. */
  beforeRenewal({ received, redeliveryCount }: Envelope): Pause {
    return this.unread.has(received) ? this.afterAttempt(redeliveryCount) : { dueAt: 0 }
  }

  begin(ticket: Ticket, pause: Pause): void {
    const { places } = this.deps
    ticket.status = "paused"
    if (ticket.lane !== undefined) ticket.lane.isBehind = true
    if (ticket.failures++ === 0 && this.settings.streaming) {
      for (let one: Ticket | undefined = ticket; one !== undefined; one = one.next) one.dropChunks()
    }
    this.countRetry(ticket, -1)
    this.tickets.add(ticket, pause)
    this.countRetry(ticket, 1)
    // A guest's ticket ends with each pause.
    ticket.heldSince ??= pausesOf(ticket.message)?.since
    places.hold(ticket)
    places.wake()
  }

  /** Called at the end of a ticket that has had a pause. */
  onEnded(ticket: Ticket): void {
    this.tickets.delete(ticket)
    this.countRetry(ticket, -1)
  }

  private countRetry({ isGuest, lastPause, part: { topic: { queue, retrying } } }: Ticket, change: 1 | -1): void {
    if (!isGuest || lastPause?.reason !== "retry") return
    const count = (retrying.get(lastPause.call!) ?? 0) + change
    if (count > 0) return void retrying.set(lastPause.call!, count)
    retrying.delete(lastPause.call!)
    queue.enter()
  }

  /** How many of a session's messages pause for one of these reasons, or are due and wait for a worker. */
  count(session: Session, ...reasons: ReadonlyArray<Pause["reason"]>): number {
    return Iterator.from(this.deps.places.heldOf(session))
      .filter(({ lastPause, status }) =>
        (status === "paused" || status === "waiting") && reasons.includes(lastPause?.reason)
      )
      .reduce((count) => count + 1, 0)
  }

  private end(ticket: Ticket): void {
    if (ticket.status !== "paused") return
    const { failures, message, session } = ticket
    const goOn = (renewed: Message<unknown> | undefined) => {
      if (ticket.status !== "paused" || ticket.failures !== failures) return
      if (ticket.message !== message) this.end(ticket)
      else if (renewed === undefined) this.onUnread(ticket)
      else this.resume(ticket, renewed)
    }
    // A shed payload is read only when a worker takes the message, because many pauses can end at once.
    const renewing = isShed(message) ? undefined : session.renew(message as Message<never>)
    if (renewing === undefined) goOn(message)
    else this.deps.timers.runUntilStopped(Effect.map(renewing, goOn))
  }

  private resume(ticket: Ticket, message: Message<unknown>): void {
    const { places } = this.deps
    ticket.status = "waiting"
    if (message !== ticket.message) {
      ticket.message = message
      places.keep(ticket)
    }
    places.offer(ticket)
  }

  private onUnread(ticket: Ticket): void {
    const { places } = this.deps
    const { message, session } = ticket
    if (ticket.isGuest) {
      places.end(ticket)
      return giveBack([message], "blameless")
    }
    this.unread.add(message.received)
    // Only a resubscribe gets the payload again, and keeps the order.
    places.dismissWaiting(places.keptOf(session))
    session.resubscribe()
  }
}

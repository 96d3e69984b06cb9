/**
 * Knows who works on the messages of a consumer's ordered loops. Mutable, without an Effect runtime.
 *
 * Each attempt has a message object of its own, so what a handler does with its object can't be taken for a later attempt's result.
 * An attempt gets its record only when it fails or outlasts its worker.
 */
import type { EntryMessage } from "../messages/deliveredEntry.ts"
import type { Attempt, Ticket } from "./ticket.ts"

export class Attempts {
  private readonly byMessage = new WeakMap<EntryMessage, Attempt>()

  /** Whether the ticket has gone on without this object, so that its failure or its return changes nothing. */
  isPast(message: EntryMessage): boolean {
    return (this.byMessage.get(message)?.phase ?? "current") !== "current"
  }

  /** The ticket of a handler that runs on after its ack timeout. The message may no longer know that ticket. */
  ticketIfLate(message: EntryMessage): Ticket | undefined {
    const attempt = this.byMessage.get(message)
    return attempt?.phase === "late" ? attempt.ticket : undefined
  }

  /**
   * Whether another attempt has settled one of a handler's messages. The broker may then give that key to a peer, so the handler must stop.
   * Its other messages get a further attempt.
   */
  isNeedless(messages: ReadonlyArray<EntryMessage>): boolean {
    return messages.some((message) => this.byMessage.get(message)?.isNeedless === true)
  }

  /** Called when the ticket needs another attempt than this one. */
  supersede(message: EntryMessage, ticket: Ticket): void {
    const attempt = this.attemptOf(message, ticket)
    if (attempt.phase === "current") attempt.phase = "over"
  }

  onAckTimeout(ticket: Ticket): void {
    const attempt = this.attemptOf(ticket.message, ticket)
    attempt.phase = "late"
    updateLingering(attempt)
  }

  onLateHandlerEnded(message: EntryMessage): void {
    const attempt = this.byMessage.get(message)!
    attempt.phase = "over"
    updateLingering(attempt)
  }

  /** Lets an attempt linger until a promise of its handler has settled, and then calls back. */
  awaitPromise(message: EntryMessage, ticket: Ticket, promise: Promise<void>, onSettled: () => void): void {
    const attempt = this.attemptOf(message, ticket)
    attempt.promises = [...attempt.promises, promise]
    updateLingering(attempt)
    void promise.then(() => {
      attempt.promises = attempt.promises.filter((other) => other !== promise)
      updateLingering(attempt)
      onSettled()
    })
  }

  /** The promises of earlier calls with this object that hold its key. */
  promisesOf(message: EntryMessage): ReadonlyArray<Promise<void>> {
    return this.byMessage.get(message)?.promises ?? []
  }

  /** Called when one attempt has settled the ticket's message, while handlers of others may run. */
  setNeedless(ticket: Ticket): void {
    for (const attempt of [...ticket.lingering, this.attemptOf(ticket.message, ticket)]) attempt.isNeedless = true
  }

  private attemptOf(message: EntryMessage, ticket: Ticket): Attempt {
    const attempt = this.byMessage.get(message) ?? { ticket, phase: "current", promises: [], isNeedless: false }
    this.byMessage.set(message, attempt)
    return attempt
  }
}

const updateLingering = (attempt: Attempt): void => {
  const { phase, promises, ticket } = attempt
  const others = ticket.lingering.filter((other) => other !== attempt)
  ticket.lingering = phase === "late" || promises.length > 0 ? [...others, attempt] : others
}

/**
 * The messages that one run of a Stream has emitted and that nobody has settled. Mutable, without an Effect runtime.
 *
 * Operators pull ahead and drop what they hold when the Stream ends, so a pull says nothing about earlier messages. Only
 * settling a message takes it off the loan. An application that never settles must not fill the memory: beyond the limits
 * the loan keeps only the session, whose broker still has the messages.
 */
import type { Delivery, Envelope } from "../Message.ts"
import { keyOf, type MessageId } from "../MessageId.ts"
import { allOf, type DeliveredEntry, type Session } from "./session/deliveredEntry.ts"

const maxMessages = 10_000
const maxBytes = 32 * 1024 * 1024

/** Whether a message is still the application's to settle, and won't come again by itself. */
export const isOpen = ({ batchIndex, received }: Envelope): boolean =>
  !received.isHandled(batchIndex) && !received.session.comesAgain(received)

export class Loan {
  /** The sessions with messages that went over the limits. */
  readonly overdrawn = new Set<Session>()
  /** The number of arrays emitted so far. */
  pulls = 0
  /** Oldest first. Those from `lastFrom` on are of the last pull. */
  private messages: Array<Delivery<unknown>> = []
  private lastFrom = 0
  private bytes = 0
  private sweepAt = 0
  /** Ids that were settled without their message, each with the length of `messages` then: a later copy isn't meant. */
  private readonly settledIds = new Map<string, number>()

  add(messages: ReadonlyArray<Delivery<unknown>>): void {
    this.pulls++
    for (const message of messages) this.messages.push(message)
  }

  settleId(topic: string, id: MessageId): void {
    this.settledIds.set(nameOf(topic, id), this.messages.length)
    if (this.settledIds.size > maxMessages) this.sweep()
  }

  /** Lets go of settled messages, and of the values of the others. Its cost a message doesn't grow with the loan. */
  shrink(): void {
    const { messages } = this
    for (; this.lastFrom < messages.length; this.lastFrom++) {
      const message = messages[this.lastFrom]
      this.bytes += sizeOf(message)
      if (message._tag === "Message" && (this.sweepAt > messages.length || isOpen(message))) {
        messages[this.lastFrom] = message.undecoded()
      }
    }
    if (messages.length >= this.sweepAt || this.bytes > 2 * maxBytes) this.sweep()
  }

  private sweep(): void {
    const open = this.open
    let from = open.length
    let bytes = 0
    while (from > 0 && open.length - from < maxMessages && bytes + sizeOf(open[from - 1]) <= maxBytes) {
      bytes += sizeOf(open[--from])
    }
    for (const { received } of open.splice(0, from)) this.overdrawn.add(received.session)
    this.settledIds.clear()
    this.messages = open
    this.lastFrom = open.length
    this.bytes = bytes
    this.sweepAt = 2 * open.length
  }

  /** The unsettled messages, oldest first. */
  get open(): Array<Delivery<unknown>> {
    const { messages, settledIds } = this
    return messages.filter((message, at) =>
      // A claimed message is the application's again when its letter fails.
      (isOpen(message) || (message.received.isClaimed && !message.received.isSettled(message.batchIndex))) &&
      (settledIds.size === 0 || at >= (settledIds.get(nameOf(message.topic, message.messageId)) ?? 0))
    )
  }

  /** The number of unsettled entries of each session, which is how a broker counts its backlog. */
  countEntries(): ReadonlyMap<Session, number> {
    const counts = new Map<Session, number>()
    for (const entry of new Set<DeliveredEntry>(this.open.map(({ received }) => received))) {
      counts.set(entry.session, (counts.get(entry.session) ?? 0) + allOf(entry).length)
    }
    return counts
  }
}

const nameOf = (topic: string, id: MessageId): string => `${topic} ${keyOf(id)}:${Math.max(0, id.batchIndex)}`

const sizeOf = ({ payload }: Envelope): number => payload?.length ?? 0

/**
 * The messages that one run of a Stream has emitted and that nobody has settled. Mutable, without an Effect runtime.
 *
 * Operators pull ahead and drop what they hold when the Stream ends, so a pull says nothing about earlier messages. An
 * application that never settles must not fill the memory. Beyond the limits the oldest messages are only counted, and
 * the broker has to redeliver them.
 */
import * as Context from "effect/Context"
import type { Delivery, Envelope } from "../../Message.ts"
import { allOf, type DeliveredEntry, type Session, stateOf } from "../messages/deliveredEntry.ts"
import { isUnsettled, State } from "../messages/messageState.ts"
import { isSuperseded } from "../messages/standing.ts"

/** Set by a reader of the Stream that itself leaves out the emitted messages from before a seek. */
export const SkipsVoid = Context.Reference<boolean>("effect-pulsar/SkipsVoid", { defaultValue: () => false })

const maxMessages = 10_000
const maxBytes = 32 * 1024 * 1024

/** Counts the unsettled messages of one partition that a Stream has stopped tracking to limit memory. */
export class Overflow {
  private unsettledEntries = 0
  private last: DeliveredEntry

  constructor(first: DeliveredEntry) {
    this.last = first
  }

  add(received: DeliveredEntry): void {
    this.last = received
    if (received.onSettled !== undefined) return
    this.unsettledEntries++
    received.onSettled = () => {
      received.onSettled = undefined
      this.unsettledEntries--
    }
  }

  get session(): Session {
    return this.last.session
  }

  /** Whether one of the untracked messages may still be unsettled, so that the broker must be asked to redeliver it. */
  get needsRedelivery(): boolean {
    const { last, session } = this
    return this.unsettledEntries > 0 && !isSuperseded(last.standing) &&
      !session.acks.isCoveredCumulatively(last)
  }
}

export class UnsettledMessages {
  readonly overflows = new Map<Session, Overflow>()
  /** How many times the Stream has emitted messages so far. */
  pulls = 0
  /** The emitted messages, oldest first. Those from `lastFrom` on belong to the last pull. */
  private messages: Array<Delivery<unknown>> = []
  private lastFrom = 0
  /** The bytes of the buffers that the messages of earlier pulls keep in memory. */
  private bytes = 0
  private sweepAt = 0
  private readonly skipsVoid: boolean

  constructor(skipsVoid = false) {
    this.skipsVoid = skipsVoid
  }

  add(messages: ReadonlyArray<Delivery<unknown>>): void {
    this.pulls++
    for (const message of messages) {
      message.received.session.outstanding.onEmitted(message)
      this.messages.push(message)
    }
  }

  /** Stops tracking, at the Stream's end. Returns the unsettled messages, oldest first. */
  takeAll(): ReadonlyArray<Delivery<unknown>> {
    const { all } = this
    this.messages.splice(0).forEach(untrack)
    this.lastFrom = 0
    return all
  }

  /**
   * Frees memory: forgets the settled messages, and drops the decoded values of the unsettled ones. The cost per message
   * is constant on average.
   */
  shrink(): void {
    const { messages } = this
    // A sequential Stream has usually settled its only message.
    if (messages.length === 1 && this.lastFrom === 0 && !isUnsettled(stateOf(messages[0]))) {
      return untrack(messages.pop()!)
    }
    for (; this.lastFrom < messages.length; this.lastFrom++) {
      const message = messages[this.lastFrom]
      this.bytes += addedBytes(messages, this.lastFrom, this.lastFrom - 1)
      if (message._tag === "Message" && (this.sweepAt > messages.length || isUnsettled(stateOf(message)))) {
        messages[this.lastFrom] = shrunk(message.undecoded())
      }
    }
    if (messages.length >= this.sweepAt || this.bytes > 2 * maxBytes) this.sweep()
  }

  private sweep(): void {
    let open: Array<Delivery<unknown>> = []
    for (const message of this.messages) {
      if (isUnsettled(stateOf(message))) open.push(message)
      else untrack(message)
    }
    // A small message may keep its whole batch in memory. Copying the payloads out frees the batches, but takes time, so do it
    // only above the byte limit.
    if (this.bytes > maxBytes) open = open.map((it) => it._tag === "Incomplete" ? it : shrunk(it.compacted()))
    let from = open.length
    let bytes = 0
    while (from > 0 && open.length - from < maxMessages && bytes + addedBytes(open, from - 1, from) <= maxBytes) {
      bytes += addedBytes(open, from - 1, from--)
    }
    for (const message of open.splice(0, from)) {
      const { received } = message
      untrack(message)
      if (!this.overflows.has(received.session)) this.overflows.set(received.session, new Overflow(received))
      this.overflows.get(received.session)!.add(received)
    }
    this.messages = open
    this.lastFrom = open.length
    this.bytes = bytes
    this.sweepAt = 2 * open.length
  }

  /** Whether the application may yet begin a message from before a seek. It has begun the first one of the last pull. */
  get hasVoidWaiting(): boolean {
    return !this.skipsVoid && this.messages.slice(this.lastFrom + 1).some((message) => stateOf(message) === State.void)
  }

  /** The unsettled messages, oldest first. */
  get all(): Array<Delivery<unknown>> {
    return this.messages.filter((message) => isUnsettled(stateOf(message)))
  }

  /** The number of unsettled entries of each session, which is how a broker counts its backlog. */
  countEntries(): ReadonlyMap<Session, number | "uncounted"> {
    const counts = new Map<Session, number>()
    for (const entry of new Set<DeliveredEntry>(this.all.map(({ received }) => received))) {
      counts.set(entry.session, (counts.get(entry.session) ?? 0) + allOf(entry).length)
    }
    const all = new Map<Session, number | "uncounted">(counts)
    for (const [session, overflow] of this.overflows) if (overflow.needsRedelivery) all.set(session, "uncounted")
    return all
  }
}

const untrack = (message: Envelope): void => message.received.session.outstanding.onUntracked(message)

const shrunk = <M extends Envelope>(copy: M): M => {
  copy.received.session.outstanding.onShrunk(copy)
  return copy
}

/** The buffer bytes that a message keeps alive, or 0 if it shares its buffer with the neighbouring message. */
const addedBytes = (messages: ReadonlyArray<Envelope>, at: number, neighbour: number): number => {
  const { buffer } = messages[at]
  return buffer === undefined || buffer === messages[neighbour]?.buffer ? 0 : buffer.byteLength
}

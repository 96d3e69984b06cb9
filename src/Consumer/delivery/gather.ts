/**
 * Collects a group of messages for `receiveBatch`, `runBatches` and `runTransactions`, up to a limit of messages, bytes or
 * time.
 *
 * No ack timeout runs for the messages while they are collected. However collecting ends, each message is in the group or
 * back at the front of the receiver queue.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Semaphore from "effect/Semaphore"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { undoOnFailure } from "../../internal/undoOnFailure.ts"
import type { Envelope, Message } from "../../Message.ts"
import { giveBack } from "../messages/deliveredEntry.ts"
import type { Source } from "../queue/messageQueue.ts"
import { fetchedBytesOf } from "./decoder.ts"
import type { Decodings } from "./decodings.ts"
import type { MessageDelivery, Taking } from "./delivery.ts"

export interface Limits {
  readonly maxMessages: number
  readonly maxBytes: number
  readonly maxWaitMillis: number
}

export interface Rules extends Limits {
  /** Whether `maxWait` counts from the first message, so that the group is never empty. Otherwise it counts from the call. */
  readonly waitsForFirst: boolean
  /** Whether all messages of a producer's batch go into the same group, even if that exceeds `maxMessages` or `maxBytes`. */
  readonly keepsBatches?: boolean | undefined
  /** The lock to hold while a group is collected. */
  readonly lock?: Semaphore.Semaphore | undefined
  /** Whether `next` must stay out of the group that begins with `first`. Without `next`, true if `first` must be alone. */
  readonly isApart?: ((first: Envelope, next: Envelope | undefined) => boolean) | undefined
}

export const limitsOf = (
  { maxBytes, maxMessages, maxWait }: Omit<Limits, "maxWaitMillis"> & { readonly maxWait: Duration.Duration }
): Limits => ({ maxBytes, maxMessages, maxWaitMillis: Duration.toMillis(maxWait) })

class Group<A> {
  readonly messages: Array<Message<A>> = []
  private readonly rules: Rules
  private readonly decodings: Decodings<A>
  private bytes = 0
  private isClosed = false

  constructor(rules: Rules, decodings: Decodings<A>) {
    this.rules = rules
    this.decodings = decodings
  }

  /** Whether the message must be added, because the group already has a part of its batch. */
  needs(next: Envelope | undefined): boolean {
    return this.rules.keepsBatches === true && next !== undefined && next.received === this.messages.at(-1)?.received
  }

  /**
   * Whether this message may join the group. A claim counts with the length in its key. Called with undefined, it tells whether the
   * group has room for more at all.
   */
  readonly accepts = (next: Envelope | undefined): boolean => {
    const { messages, rules } = this
    if (messages.length === 0 || this.needs(next)) return true
    const size = next === undefined ? 0 : this.decodings.claimedBytesOf(next) || next.payloadSize
    return !this.isClosed && messages.length < rules.maxMessages && this.bytes < rules.maxBytes &&
      this.bytes + size <= rules.maxBytes && rules.isApart?.(messages[0], next) !== true
  }

  /** Adds a message. Returns false if it doesn't fit at its decompressed size. */
  add(message: Message<A>, fetchedBytes: number): boolean {
    if (!this.accepts(message)) {
      this.isClosed = true
      return false
    }
    this.messages.push(message)
    this.bytes += fetchedBytes || this.decodings.claimedBytesOf(message) || message.payloadSize
    return true
  }
}

/**
 * Collects a group of messages from a source, and returns what `finish` makes of it. At the end of a terminated
 * topic the remaining messages are returned first, and the next call reports the end.
 */
export const gather = <A, B>(
  from: MessageDelivery<A>,
  source: Source,
  rules: Rules,
  finish: (messages: Array<Message<A>>) => B
): Taking<B> =>
  Clock.clockWith((clock) => {
    const group = new Group<A>(rules, from.decodings)
    const { messages } = group
    let until = rules.waitsForFirst ? undefined : monotonicMillis(clock) + rules.maxWaitMillis

    /**
     * Whether the queue was asked for a message. That must happen once even with `maxWait` 0, because with
     * `receiverQueueSize` 0 only asking grants the broker a permit.
     */
    let hasTried = false

    const add = (message: Message<A>, fetchedBytes: number): void => {
      until ??= monotonicMillis(clock) + rules.maxWaitMillis
      if (!group.add(message, fetchedBytes)) giveBack([message], "unused")
    }
    const takeOne = (isOver?: () => boolean) =>
      Effect.map(
        from.take(1, from.wholeOnly, { accepts: group.accepts, isOver, source }),
        ([message]) => message && add(message, fetchedBytesOf(message))
      )
    // Decode the first message without a time limit. Otherwise a slow codec would leave every group empty.
    const takeQueued = Effect.catchIf(
      takeOne(() => true),
      Cause.isDone,
      () => Effect.void
    )

    const more = (): Taking<unknown> => {
      for (let message; (message = from.poll(source, group.accepts)) !== undefined;) add(message, 0)
      const next = source.peek()
      if (!group.accepts(next)) return Effect.void
      if (until === undefined) return Effect.flatMap(takeOne(), more)
      const left = until - monotonicMillis(clock)
      if (group.needs(next) || (next !== undefined && messages.length === 0 && (left > 0 || !hasTried))) {
        hasTried = true
        return Effect.flatMap(takeQueued, more)
      }
      if (left <= 0 && (messages.length > 0 || hasTried)) return Effect.void
      hasTried = true
      return Effect.flatMap(
        Effect.timeoutOption(takeOne(), Math.max(0, left)),
        (taken) => taken._tag === "Some" ? more() : Effect.void
      )
    }

    return undoOnFailure(
      (rules.lock?.withPermit(Effect.suspend(more)) ?? Effect.suspend(more)).pipe(
        Effect.catch((error) => messages.length > 0 && Cause.isDone(error) ? Effect.void : Effect.fail(error)),
        Effect.map(() => finish(messages))
      ),
      () => giveBack(messages, "unused")
    )
  })

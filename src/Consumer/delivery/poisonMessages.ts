/**
 * Finds the message on which Streams keep ending. The ack timeout restarts with each delivery, so such a poison message would
 * otherwise block a retried Stream for ever.
 *
 * When Streams have ended on the same oldest message for longer than the ack timeout, it times out. If other messages were
 * unsettled too, all are *suspects*: Streams emit each only after the one before is settled, so that only the cause times out.
 */
import type * as Clock from "effect/Clock"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import type { RunFork } from "../../internal/runFork.ts"
import type { Envelope } from "../../Message.ts"
import { logWarning } from "../../Warnings/log.ts"
import { type DeliveredEntry, stateOf } from "../messages/deliveredEntry.ts"
import { State } from "../messages/messageState.ts"
import type { DelayOf } from "../settings.ts"

/** Warn after this many Streams have ended on the same unsettled message, because it blocks the later ones. */
const returnsToWarn = 10

interface Deps {
  readonly clock: Clock.Clock
  readonly runFork: RunFork
  readonly ackTimeoutOf: DelayOf | undefined
}

export class PoisonMessages {
  private readonly deps: Deps
  /** How many of the next messages are suspects. */
  private suspects = 0
  /** For each entry: which of its messages was the oldest unsettled one when a Stream ended, since when, and how many times. */
  private readonly returned = new WeakMap<DeliveredEntry, { batchIndex: number; since: number; times: number }>()

  constructor(deps: Deps) {
    this.deps = deps
  }

  /** Called with the oldest unsettled message of a Stream that has ended, and the number of the others. */
  onStreamEnded({ batchIndex, messageId, received, received: { session } }: Envelope, others: number): void {
    if (!session.settings.isPersistent) return
    const { ackTimeoutOf, clock, runFork } = this.deps
    const now = monotonicMillis(clock)
    const known = this.returned.get(received)
    const record = known?.batchIndex === batchIndex ? known : { batchIndex, since: now, times: 0 }
    this.returned.set(received, record)
    if (ackTimeoutOf === undefined && ++record.times === returnsToWarn) {
      runFork(
        logWarning(
          "stream_blocked",
          received.topic,
          `${received.topic}: ${returnsToWarn} Streams have ended without settling message ${messageId}, which holds up the ` +
            "messages after it; nack a message that fails, or set ackTimeout"
        )
      )
    }
    if (ackTimeoutOf === undefined || now - record.since < ackTimeoutOf(received.redeliveryCount)) return
    if (others === 0) session.redelivery.timeOut([received])
    else this.suspects = 1 + others
  }

  get hasSuspects(): boolean {
    return this.suspects > 0
  }

  /** Whether the message that a Stream has just emitted is a suspect. */
  takeSuspect(): boolean {
    return this.suspects > 0 && this.suspects-- > 0
  }

  /** Looks at what became of a suspect. Returns true while its Stream must wait for it. */
  examine(suspect: Envelope): boolean {
    // The cause is found when a suspect reaches its ack timeout. An application that acknowledges in groups would otherwise
    // time out on every message.
    if (stateOf(suspect) === State.redelivering) this.suspects = 0
    return stateOf(suspect) === State.delivered
  }
}

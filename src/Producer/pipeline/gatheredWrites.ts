/**
 * Lets the small entries of a busy producer share socket writes.
 *
 * With many keys, nearly each message ends the batch before it. Such an entry may stay in its connection's outbox until one of the
 * producer's batches is flushed, at the latest when the batch delay is over. That is allowed only while hundreds of entries are unconfirmed.
 * Each then waits several milliseconds for its receipt anyway, and the saved CPU time shortens that wait. With fewer, the delay would add to
 * the latency, and slow down callers that await their receipts.
 */
import type { Outbox } from "../../Client/connection/outbox.ts"

/** A producer is busy with this many unconfirmed entries on all its partitions. */
const busyEntries = 500

type Sessions = ReadonlySet<{ readonly pipeline: { readonly unconfirmedEntries: number } }>

const areBusy = (sessions: Sessions): boolean => {
  let count = 0
  for (const { pipeline } of sessions) if ((count += pipeline.unconfirmedEntries) >= busyEntries) return true
  return false
}

export class GatheredWrites {
  private readonly sessions: Sessions
  /** The outboxes in which entries wait. A session may have left that connection since. */
  private readonly outboxes = new Set<Outbox>()
  /** The entries until the next count. One is skipped for each session, so that an entry's cost doesn't grow with the partitions. */
  private uncounted = 0

  constructor(sessions: Sessions) {
    this.sessions = sessions
  }

  /** Whether an entry may wait in this outbox. The batch timer of its session must be running. */
  mayWaitIn(outbox: Outbox): boolean {
    if (this.outboxes.size === 0) {
      if (--this.uncounted > 0) return false
      const isBusy = areBusy(this.sessions)
      this.uncounted = isBusy ? 0 : this.sessions.size
      if (!isBusy) return false
    }
    this.outboxes.add(outbox)
    return true
  }

  flush(): void {
    if (this.outboxes.size === 0) return
    for (const outbox of this.outboxes) outbox.flushSoon()
    this.outboxes.clear()
  }
}

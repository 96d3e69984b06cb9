/**
 * Faults of real brokers for which the client has workarounds. They are off by default, because a workaround may wait for a
 * TestClock that an application's test doesn't advance.
 */
export interface Quirks {
  /** A terminated topic whose newest ledger is empty names no last message, and a subscription at its end stands in that ledger. */
  readonly losesLastId?: boolean
  /** A subscription announces the topic's end to its first consumers. Later ones must acknowledge something to hear of it. */
  readonly announcesEndOnce?: boolean
  /** A non-durable subscription outlives its consumer for a moment, so a quick resubscribe gets the old cursor. */
  readonly deletesCursorsLate?: boolean
  /**
   * On Shared, a chunked message stays tied to a consumer that has left. And if its consumer's permits run out during a read with the
   * last chunk, the tie ends before the rest is sent.
   */
  readonly strandsChunks?: boolean
  /** If the active Failover consumer leaves before its first message, the next one is not told, and gets nothing until it grants a permit. */
  readonly overlooksTakeover?: boolean
  /** The last message id may name an entry that no consumer gets, as before Pulsar 3.2.3. */
  readonly namesMarkers?: boolean
  /** A mark-delete position that moves to the end of a closed ledger goes on to the start of the next one, as on Pulsar 5.0.2. */
  readonly marksNextLedger?: boolean
  /** A compacted read that has gone on to the topic's own ledgers passes over the compacted entries once those are wholly trimmed, as on Pulsar 5. */
  readonly passesCompacted?: boolean
}

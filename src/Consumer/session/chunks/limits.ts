/** The times and sizes of the chunk path that no option sets, each with its reason. Times are in milliseconds. */

const MiB = 1024 * 1024

// ---- assembling ------------------------------------------------------------------------------------------------

/**
 * After a chunked message of this size, the connection yields to the application. Node otherwise reads megabytes first,
 * and the next message's buffer would be in memory beside it. Yielding more often would slow the connection in a busy process.
 */
export const yieldAfterBytes = 4 * MiB
/** How often a parked message checks whether its room is with a session that can't deliver. No event says so. */
export const roomCheckMillis = 1000
/** On Key_Shared, the wait for each of the first chunks of a moved key. They never come to a subscription that begins inside the message. */
export const movedKeyMillis = 5000
/** How many messages a session remembers as tied, restarted or timed out. Broken uploads would add to them for ever. */
export const maxRemembered = 1000

// ---- streaming -------------------------------------------------------------------------------------------------

/** The heap that a parked chunk takes. It counts as queued, which limits their number. */
export const parkedChunkBytes = 600
/** A resubscribe stops waiting for a stream that has neither been read nor got a chunk for this long. */
export const idleStreamMillis = 60_000

/** The search for a stream's next chunk ahead of the subscription. */
export const lookAhead = {
  /** A chunk that is on its way gets this time to arrive first. */
  overdueMillis: 250,
  /** The pause between two searches, while the producer has not sent the chunk. */
  pauseMillis: 1000,
  /** The most chunks whose places are kept in memory. */
  maxKnownChunks: 20_000,
  /** How often the topic's end is noted to learn the age of entries, and how many such notes are kept. */
  endMillis: 2000,
  maxEnds: 10_000
}

// ---- Shared subscriptions --------------------------------------------------------------------------------------

/** The most bytes to have permits out for, so that a closing consumer can use them up. */
export const maxGrantedBytes = 24 * MiB
/** A link counts as narrow unless the chunks of one of the latest messages have come at this rate. */
export const wideLink = { bytesPerMilli: 16_000, messages: 10 }
/** A narrow link gets permits for the bytes of about the last `millis`. */
export const narrowLink = { millis: 1000, leastBytes: 3 * MiB, leastMessages: 2 }

/** What a broker reads at once by default. It can strand only chunks of the same read as the last one. */
export const brokerReadBytes = 5 * MiB
/** A tied message without a chunk for this long has lost its producer. */
export const abandonedTieMillis = 60_000
/** The silence after which a suspect message is restarted. Each redelivery doubles it, so that a rate limit causes no loop. */
export const strandedMillis = 300
/** A large chunk gets the time to arrive at this rate too. */
export const slowBytesPerMilli = 5000
/** The longest random delay of a restart. One consumer's restart can spare the others theirs. */
export const maxSpreadMillis = 640

/** The times of a departure. */
export const leaving = {
  /** The whole wait. The close's confirmation gets the rest of its 5 seconds. */
  limit: 4000,
  /** After this time any moment between two messages will do. */
  choosy: 3000,
  /** The same two for all consumers of a client that shuts down. */
  limitForAll: 8000,
  choosyForAll: 5000,
  /** The time without a chunk after which a new message is unlikely to cross the close. */
  quiet: 2000,
  /** The time without a chunk after which a message's producer counts as dead. A chunk can wait seconds behind redeliveries. */
  abandoned: 8000
}

/** An orphan uses its former consumer's permits again whenever the subscription has been without consumers. */
export const rewindsToOutlast = 100

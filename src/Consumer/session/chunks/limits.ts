/** The times and sizes of the chunk path that no option sets, each with its reason. Times are in milliseconds. */

const MiB = 1024 * 1024

// ---- assembling ------------------------------------------------------------------------------------------------

/**
 * After a chunked message of this size, the connection yields to the application. Node otherwise reads megabytes first,
 * and the next message's buffer would be in memory beside it. Yielding more often would slow the connection in a busy process.
 */
export const yieldAfterBytes = 4 * MiB
/** How often a parked message checks whether the memory that it needs is with a session that can't deliver. No event says so. */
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

/** A message for which the broker waits, on Shared and Key_Shared. */
export const slow = {
  /** The sum of the waits that makes it slow. Shorter ones cost less than the second reading of its chunks. */
  waitMillis: 2000,
  checkMillis: 250,
  /** How long the result of a trial reading holds. Later a topic's limit of consumers may be reached. */
  trialMillis: 60_000,
  /** How often a trial counts the free subscriptions again. Peers that count at the same time take each other's. */
  recounts: 3,
  /** The most unread bytes that slow streams keep if `maxPendingChunkBytes` is off, because no permits limit them. */
  unlimitedBytes: 64 * MiB
}

/** The search for a stream's next chunk ahead of the subscription. */
export const lookAhead = {
  /** A chunk that is on its way gets this time to arrive first. */
  overdueMillis: 250,
  /** The pause between two searches, while the producer has not sent the chunk. */
  pauseMillis: 1000,
  /** The most chunks whose ids are kept in memory. */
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

// ---- reading the topic again -----------------------------------------------------------------------------------

export const rereading = {
  /** One temporary subscription reads adjacent entries until it has this many bytes. */
  runBytes: 8 * MiB,
  maxSubscriptions: 8,
  /** How often in a row a broker may refuse a temporary subscription with an error that could pass, and with one that won't. */
  maxRefusals: { retryable: 6, final: 2 },
  retryMillis: 500,
  /** How long after a refusal no message is parked, and how often a full topic is tried meanwhile. */
  refusedMillis: 600_000,
  fullMillis: 30_000
}

/** A stream becomes slow only if the topic's limits allow so many further consumers, as those of a deploy. */
export const sparePlaces = 8

// ---- watching a held message -----------------------------------------------------------------------------------

/** The time between looks once all held messages have expired. Exclusive and Failover withhold no chunk. */
export const restMillis = { shared: 10_000, keyShared: 10_000, singleActive: 30_000 }
/** On Shared a stranded chunk silences the subscription. While other entries arrive, a pause is far more likely the producer's. */
export const busyPatienceMillis = 30_000
/** The longest wait between two restarts of a message: where a restart is likely to help, and where it is a guess or is costly. */
export const restartMillis = { likely: 60_000, unlikely: 3_600_000 }
/** After so many restarts, a next chunk that the broker passes over is probably acknowledged. */
export const maxHopefulRestarts = 5
/** A look reads this much, and then judges what it has found. */
export const bytesOfLook = 64 * MiB
/** How far past a message's latest chunk the topic is read. Without a limit, an orphan would double the traffic for ever. */
export const maxBytesPastChunk = 1024 * MiB
/** A chunk that reached the broker damaged is stored after the producer's later messages, but within its bytes in flight. */
export const bytesPastSuccessor = 64 * MiB
/** How many messages the watch keeps facts about. */
export const maxWatched = 10_000

// ---- watching the oldest entry ---------------------------------------------------------------------------------

/** How often a consumer that expects chunks asks for the mark-delete position. Each answer costs the broker a read. */
export const lookMillis = 10_000
/** How long any other consumer asks that often, after it has found a backlog at its subscribe, or at its first silence beside one. */
export const waryMillis = 120_000
/** Otherwise it looks once a minute, and reads the oldest entry at the second look of a standstill. */
export const calmStalledMillis = 55_000
/** After a remedy the next standstill is often of the same kind. So for a while the looks come quickly. */
export const eager = { lookMillis: 1000, forMillis: 60_000 }
/** Messages that share a grace are rescued one after the other. The patience lets a peer show a message that it has only just got. */
export const betweenRescues = { lookMillis: 200, patienceMillis: 150, forMillis: 1000 }
/** How long the mark-delete position may stand before the watch looks for the cause. Most handlers have ended by then. */
export const stalledMillis = 35_000
/** How long after an expiry the consumer that holds the chunks may take to settle them. */
export const peerSweepMillis = 60_000
/** How much every consumer reads on a mere suspicion. More needs a lock. */
export const maxBytesOnSuspicion = 16 * MiB
/** How far a starved consumer searches. A delayed or failing message can lie long before the chunks that block the subscription. */
export const maxSearch = { bytes: 256 * MiB, entries: 100_000 }
/** How long a look searches while it finds no chunk. A search shares a topic's rate limit with the subscriptions. */
export const plainSearchMillis = 2000
/** Delayed messages count as having stopped only after they have kept coming for this long. Sparse ones leave a gap after each. */
export const steadyMillis = 300_000
/** Behind a slow handler, so many whole messages count as the jobs of peers for this long. Only then is there a warning. */
export const longJobs = { most: 2, millis: 600_000 }
/**
 * The runs of entries that a reading leaves out. A command names at most `maxRuns`. An aborted message with a resent chunk has at least
 * `leastEntries`, and a shorter run is probably of markers.
 */
export const leftOut = { maxRuns: 20, leastEntries: 3 }
/** The pause after the broker has failed to deliver even the first entry. `watch/silence.ts` warns of that. */
export const unreadableMillis = 30_000
/** Another consumer's slow handler can look like a stall, so the warning must not come for each of its messages. */
export const warnAgainMillis = 600_000
/**
 * How long a consumer must have been subscribed before it unloads. An unload closes all consumers of the partition, so this bounds
 * the rate over all of them, and rules out a topic that is still loading.
 */
export const unloadAfterMillis = 60_000

/** In place of `stalledMillis`, for a consumer without permits that knows of no chunk. It leaves just the time for the default rescue. */
export const busyStalledMillis = 75_000
/** The lock by which a consumer shows that it holds the oldest message. */
export const holder = {
  /** It comes at the second look of a standstill, so that quick handlers need no temporary subscription. */
  showAfterMillis: lookMillis / 2,
  /** How long a message must be without that lock before its rescue. That takes three looks, of which a holder needs two. */
  graceMillis: 29_000,
  /** The peers become alert at the third look, when a holder has had its two, and before any grace is over. */
  alertAfterMillis: 1.5 * lookMillis,
  /** An alert consumer moves its lock after this time, so the quickest handlers need none. */
  followMillis: 20,
  /** How many messages it shows early for one standstill. Behind a delayed message they would never end. */
  maxEarlyLocks: 100,
  /** How long each answer is good. The broker logs a warning for each that is not `free`. */
  askAgainMillis: { free: lookMillis / 2, held: 29_000, unknown: 29_000 },
  /** A trial can fill a topic for a moment. So the time for `unknown` doubles, up to this. */
  maxBackoffMillis: 120_000
}

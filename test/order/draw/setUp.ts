/** Draws how a history's messages are sent and consumed. */
import { diceOf } from "./dice.ts"

/** What a history must do without. */
export interface Limits {
  /** The clock is real, so no pause may take a minute. */
  readonly isReal: boolean
  /** Before Pulsar 4.0, Key_Shared and Failover can hand a key over out of order. So only Exclusive keeps an order there. */
  readonly handsOverInOrder: boolean
  /** What the broker does with the acknowledged parts of a batch. Without it, the history chooses. */
  readonly ackSets?: AckSets
  /** The time of a crash that all histories on the broker share. Without it, a real broker doesn't crash. */
  readonly crashAt?: number | undefined
}

/** They are ignored by default before Pulsar 4.2, forgotten at an unload before 5.0.2, and stored from then on. */
export type AckSets = "ignored" | "forgotten" | "stored"

/**
 * The seeds take these in turn, so any ten in a row have them all. Each family puts together what one kind of fault needs.
 *
 * - `mixed`: batches of several keys, as Java's producer sends them by default.
 * - `peers`: several workers, between which the keys move.
 * - `any`: any other durable `run` or `runBatches` with an ordering.
 * - `transactions`: `runTransactions`.
 * - `fleeting`: a non-durable subscription, or a consumer that never acknowledges.
 * - `unordered`: Shared, or `ordering: "none"`.
 */
const families = [
  "mixed",
  "peers",
  "transactions",
  "mixed",
  "peers",
  "unordered",
  "mixed",
  "peers",
  "fleeting",
  "any"
] as const

/** From this size on, a value is chunked or stored. */
export const largeBytes = 2000

/** A message of this size is alone in its entry, and `poolMessages` reuses its buffer. */
export const pooledBytes = 132 * 1024

export const timeLimitMillis = 1000

export type SetUp = ReturnType<typeof setUpOf>

const subscriptionOf = (seed: number, { handsOverInOrder }: Limits) => {
  const { oneIn, oneOf } = diceOf("subscription", seed)
  const family = families[seed % families.length]
  const drawn = family === "mixed"
    ? oneOf("exclusive", "failover", "failover")
    : family === "peers"
    ? oneOf("failover", "keyShared", "keyShared")
    : family === "unordered"
    ? oneOf("shared", "shared", "shared", "exclusive", "failover", "keyShared")
    : oneOf("exclusive", "failover", "keyShared", "keyShared")
  const type = handsOverInOrder || drawn === "shared" ? drawn : "exclusive" as const
  /** The loop `"receive"` takes each message, and never settles it. Nothing fails there, because its nacks would keep no order. */
  const loop = family === "transactions"
    ? "runTransactions" as const
    : family === "fleeting" && oneIn(3)
    ? "receive" as const
    : oneOf("run", "run", "runBatches")
  // On Key_Shared a reconnect repeats some unacknowledged messages, and the manual promises nothing else.
  const durable = family !== "fleeting" || (loop === "receive" && (type === "keyShared" || oneIn(4)))
  // Key_Shared spreads a partition over the workers.
  const isByPartition = family !== "mixed" && loop !== "receive" && type !== "keyShared" && oneIn(3)
  // The output of transactions must have each message once, which a seek rules out.
  const seeks = loop === "runTransactions" ? 0 : oneOf(0, 0, 0, 0, 0, 0, 1, 2)
  // The manual allows a seek of a non-durable subscription only without peers.
  const isAlone = type === "exclusive" || loop === "receive" || (!durable && seeks > 0)
  return {
    family,
    type,
    api: oneOf("effect", "promises"),
    loop,
    loops: loop !== "receive" && oneIn(5) ? 2 : 1,
    durable,
    ordering: family === "unordered" ? "none" as const : isByPartition ? "partition" as const : undefined,
    seeks,
    isAlone,
    workers: isAlone ? 1 : family === "peers" ? oneOf(2, 3) : oneOf(1, 2, 3)
  }
}

/** Four seeds in ten have several topics, and any ten of those in a row have all families. */
export const hasTenants = (seed: number) => seed % 100 >= 40 && seed % 100 < 80

/** Whether the loop takes all options of `run`. */
export const hasLoopOptions = ({ loop }: { readonly loop: string }) => loop === "run" || loop === "runBatches"

interface Tenancy {
  readonly topics: number
  readonly concurrencyPerTopic: number | undefined
  /** Whether it gets a small `maxReceiveBytes` in any case, so that a pile-up stops its topic. */
  readonly hasSmallBudget: boolean
}

const tenancyOf = (seed: number, hasOptions: boolean): Tenancy => {
  if (!hasTenants(seed)) return { topics: 1, concurrencyPerTopic: undefined, hasSmallBudget: false }
  const { oneIn, oneOf } = diceOf("tenants", seed)
  return {
    topics: oneOf(2, 3, 4),
    concurrencyPerTopic: hasOptions ? oneOf(undefined, undefined, 1, 1, 2, 3) : undefined,
    hasSmallBudget: oneIn(6)
  }
}

export const setUpOf = (seed: number, limits: Limits) => {
  const subscription = subscriptionOf(seed, limits)
  const { api, durable, family, loop, loops, ordering, type } = subscription
  const { isReal } = limits
  const { oneIn, oneOf } = diceOf("options", seed)
  const settles = loop !== "receive"
  const hasOptions = hasLoopOptions(subscription)
  const { hasSmallBudget, ...tenancy } = tenancyOf(seed, hasOptions)

  // A kill can stop a Shared subscription that has chunks, and a large message shares no batch.
  const payloads = type === "shared" || (family === "mixed" && !oneIn(4))
    ? oneOf("small", "small", "small", "pooled", "claims")
    : oneOf("small", "pooled", "chunks", "transfers", durable ? "streams" : "chunks", settles ? "claims" : "small")
  const poolMessages = payloads === "pooled" || (payloads === "chunks" && oneIn(2))
  const maxRedeliverCount = settles ? oneOf(undefined, undefined, 2) : undefined
  const pauses = oneOf("default", "nackDelay", "nackBackoff")
  const pausesForMinute = pauses === "default" && (maxRedeliverCount !== undefined || ordering === "none")
  const timeLimit = hasOptions && oneIn(3)
    ? oneOf("ackTimeout", api === "promises" ? "timeout" : "ackTimeout")
    : undefined
  const onFailure = hasOptions ? oneOf(undefined, "deadLetter", "ack") : undefined
  const ignoresInterruption = hasOptions && oneIn(5)
  // On a real broker with transactions, a seek of these types leaves out what `batchIndexAck` has acknowledged. The manual says so.
  const seekKeepsAckSets = isReal && subscription.seeks > 0 && (type === "shared" || type === "keyShared")
  const batchIndexAck = oneIn(family === "mixed" ? 12 : 4) && !seekKeepsAckSets
  const needsAckSets = batchIndexAck || loop === "runTransactions"
  const ackSets = limits.ackSets ?? (needsAckSets ? undefined : oneIn(6) ? "stored" : oneOf("ignored", "forgotten"))
  // The manual promises no order for mixed batches on Key_Shared, or if an unload forgets the ack sets of `batchIndexAck`.
  // In `runTransactions`, a failed message holds all keys of its batch.
  const mayMixKeys = loop !== "runTransactions" && type !== "keyShared" && !(batchIndexAck && ackSets === "forgotten")

  return {
    ...subscription,
    ...tenancy,
    payloads,
    poolMessages,
    /** Whether a handler that will succeed with a large message first acknowledges it by its id. */
    acksFirst: hasOptions && poolMessages && oneIn(2),
    /** Whether a handler's work goes on after an interruption, as under `Effect.tryPromise` or with an ignored signal. */
    ignoresInterruption,
    concurrency: family === "mixed" ? oneOf(undefined, 2, 8, 8) : oneOf(undefined, 2, 8),
    maxMessages: oneOf(undefined, 3, 10),
    partitions: oneIn(family === "mixed" ? 6 : 3) ? 3 : 0,
    keyedBy: ordering === "partition" ? "key" : oneOf("key", "key", "orderingKey"),
    pauses: pausesForMinute && isReal ? "nackDelay" as const : pauses,
    maxRedeliverCount,
    hasLetters: maxRedeliverCount !== undefined || onFailure === "deadLetter",
    onFailure,
    /** The pause that a throttled message asks for. */
    retryAfter: oneOf(400, 400, 400, 2500),
    /** Whether `onFailure` asks for a pause only for the message that has caused it, and not for its whole group. */
    namesCulprit: oneIn(2),
    timeLimit,
    // Each loop counts its own retries, so with two the manual sets no limit.
    retries: api === "promises" && hasOptions && loops === 1 && oneIn(3) ? 1 : undefined,
    // Work that can't be stopped would outlive a loop that doesn't drain.
    drainTimeout: timeLimit !== "timeout" && !ignoresInterruption && oneIn(3) ? 0 : undefined,
    receiverQueueSize: oneOf(undefined, undefined, 4),
    maxReceiveBytes: oneIn(8) || hasSmallBudget
      ? (payloads === "pooled" ? 2 * pooledBytes : 4 * largeBytes)
      : undefined,
    batchIndexAck,
    decodeConcurrency: payloads === "claims" ? oneOf(undefined, 4) : undefined,
    /** The delay of each frame on the way to the broker and back. */
    latency: isReal ? oneOf(0, 0, 15) : oneOf(0, 1, 15),
    ackSets,
    mixesKeys: mayMixKeys && (family === "mixed" || oneIn(2)),
    /** How long a dependency of all keys is down at least, or 0. */
    outageMillis: !settles || !oneIn(4) ? 0 : isReal ? oneOf(3000, 10_000) : oneOf(3000, 20_000, 60_000),
    /** How long a `stuck` message goes on failing after its removal. A consumer must notice that within a minute. */
    stuckMillis: isReal ? 2000 : 80_000
  }
}

/** Whether the broker stores what `run` or `runBatches` acknowledges. */
export const isDurableRun = ({ durable, loop }: SetUp) => durable && (loop === "run" || loop === "runBatches")

export const isChunked = ({ payloads }: SetUp) =>
  payloads === "chunks" || payloads === "transfers" || payloads === "streams"

/** Whether a call uses up a large payload, so that the next attempt needs it from the topic. */
export const spendsPayloads = ({ payloads }: SetUp) => payloads === "transfers" || payloads === "streams"

/** A skip or an expiry is not drawn beside a seek, which would bring the messages back. */
export const mayRemove = (setUp: SetUp) => isDurableRun(setUp) && setUp.seeks === 0

/**
 * Seeded histories of overlapping writers, and of one way to read them. Pure.
 *
 * A byte here stands for a KiB, so sizes and limits have their default ratios. All times are the defaults.
 */
import { Effect, Random } from "effect"

export const mebi = 1024
export const entryLimit = 5 * mebi

/** The delay of a delayed message, and the time of a slow handler. Both outlast the expiry and the default rescue. */
export const longMillis = 200_000

export const ways = ["exclusive", "failover", "shared", "keyShared", "reader", "view"] as const

export interface Send {
  readonly name: string
  readonly key: string
  /** 0 is a tombstone. */
  readonly size: number
  /** The milliseconds before the send, and between its chunks. */
  readonly pause: number
  /** What happens after the first half of its chunks. After a `"kill"` the writer sends nothing more. */
  readonly mishap?: "cancel" | "kill" | "longPause" | undefined
  /** `"lostReceipt"` stores a copy of the last chunk, and `"aborted"` does so in a transaction that aborts. */
  readonly twist?: "lostReceipt" | "aborted" | "delayed" | "slowHandler" | undefined
}

export interface Trouble {
  readonly kind: "reconnect" | "unload" | "join" | "kill" | "drain"
  /** The milliseconds after the start of the reading. */
  readonly at: number
}

export interface History {
  readonly spooling?: { readonly maxTotalBytes?: number }
  readonly writers: ReadonlyArray<ReadonlyArray<Send>>
  readonly partitions: number
  readonly way: typeof ways[number]
  readonly isStreamed: boolean
  readonly isBacklog: boolean
  readonly consumers: number
  readonly concurrency: number
  readonly handlerMillis: number
  readonly troubles: ReadonlyArray<Trouble>
  /** The subscription is created after so many entries. */
  readonly startsAfter: number
  /** Whether the broker has the faults of Pulsar 4.0.8 on Shared. The consumers then have `rescueAfter`, except in a pool. */
  readonly strandsChunks: boolean
  /** Leaves `rescueAfter` at its default outside a pool too. */
  readonly hasDefaultRescue?: boolean
  /** Whether the consumers have the option that removes the chunks of a killed producer. */
  readonly removesByAge: boolean
  /** A pool of workers needs no order. In a `"tight"` one, a slow handler fills its worker's queue. */
  readonly pool?: "roomy" | "tight"
}

const oneOf = <const A>(...all: ReadonlyArray<A>) =>
  Effect.map(Random.nextIntBetween(0, all.length - 1), (index) => all[index])

/** Sizes on both sides of an entry's limit, of a streaming consumer's queue, and of the two limits of 64 MiB. */
const sizeIn = (mix: "small" | "mixed" | "large") =>
  mix === "small"
    ? oneOf(0, 20, 4.5 * mebi, 4.5 * mebi, 5.1 * mebi, 6 * mebi)
    : mix === "mixed"
    ? oneOf(0, 20, 20, 4.5 * mebi, 6 * mebi, 9 * mebi, 20 * mebi, 30 * mebi)
    : oneOf(0, 20, 30 * mebi, 63 * mebi, 65 * mebi, 130 * mebi)

const generate = Effect.fnUntraced(function*(seed: number) {
  const way = ways[seed % ways.length]
  const isConsumer = way !== "reader" && way !== "view"
  const count = yield* oneOf(1, 2, 3, 4, 6, 9, 10, 11, 12, 24, 40, 64)
  const mix = yield* count > 12 ? oneOf("small", "mixed") : oneOf("small", "mixed", "large")
  const slowest = yield* oneOf(1, 400, 400, 8000, 20_000)
  const isRough = Math.floor(seed / ways.length) % 2 === 1
  const mishap = isRough ? yield* oneOf(undefined, "cancel", "cancel", "kill", "longPause") : undefined
  const strandsChunks = isRough && way === "shared"
  const writers: Array<Array<Send>> = []
  for (let writer = 0; writer < count; writer++) {
    const pause = yield* oneOf(1, Math.min(400, slowest), slowest)
    const sends: Array<Send> = []
    // One kind of writer fills the queue with messages that are not chunked.
    const isFiller = writer === 1 && (yield* Random.next) < 0.3
    for (let left = isFiller ? 24 : yield* Random.nextIntBetween(1, 3); left > 0; left--) {
      const size = Math.floor(isFiller ? 4.5 * mebi : yield* sizeIn(mix))
      sends.push({
        name: `${writer}/${sends.length}`,
        key: `${writer}${yield* oneOf("a", "a", "b")}`,
        size,
        pause: isFiller ? Math.ceil(slowest / 10) : size > 30 * mebi ? Math.min(pause, 2000) : pause,
        mishap: size > 2 * entryLimit && (yield* Random.next) < 0.3 ? mishap : undefined
      })
      const sent = sends.at(-1)!
      if (sent.mishap === "kill") break
      if (sent.mishap === "cancel") {
        sends.push({ ...sent, name: `${writer}/${sends.length}`, size: 20, mishap: undefined })
      }
    }
    writers.push(sends)
  }
  const removesByAge = mishap === "kill" && isConsumer && (strandsChunks || (yield* Random.nextBoolean))
  const isBacklog = yield* Random.nextBoolean
  const troubles: Array<Trouble> = []
  for (let left = yield* oneOf(0, 0, 1, 3); left > 0; left--) {
    const kind = yield* oneOf("reconnect", "unload", isConsumer && way !== "exclusive" ? "join" : "reconnect")
    troubles.push({
      kind: isRough && isConsumer && (yield* Random.nextBoolean) ? "kill" : kind,
      at: yield* Random.nextIntBetween(0, isBacklog ? 300 : 6 * slowest)
    })
  }
  return {
    writers,
    partitions: yield* oneOf(0, 0, 0, 3, 16),
    way,
    isStreamed: isConsumer && (yield* Random.next) < 0.35,
    isBacklog,
    consumers: way === "shared" || way === "keyShared" ? yield* oneOf(1, 3) : 1,
    concurrency: yield* oneOf(1, 1, 4),
    handlerMillis: yield* oneOf(0, 10, 100),
    troubles,
    startsAfter: isRough && isConsumer && (yield* Random.next) < 0.4 ? yield* Random.nextIntBetween(1, 4 * count) : 0,
    strandsChunks,
    removesByAge
  } satisfies History
})

export const historyOf = (seed: number): History => Effect.runSync(Random.withSeed(generate(seed), seed))

const hardships = ["lostReceipt", "aborted", "slowHandler", "drain", "kill", "join"] as const

const generatePool = Effect.fnUntraced(function*(seed: number) {
  const hardship = hardships[seed % hardships.length]
  const isResent = hardship === "lostReceipt" || hardship === "aborted"
  const way = hardship === "join" ? "keyShared" : yield* oneOf("shared", "shared", "shared", "keyShared")
  const sendOf = (writer: number, i: number, size: number, pause: number, twist?: Send["twist"]): Send => ({
    name: `${writer}/${i}`,
    key: `${seed} ${writer}/${i}`,
    size: Math.floor(size),
    pause,
    twist
  })
  // The first writer's first message is the oldest. A rescue would wait for it, so in a kill it is an ordinary one.
  const oldest = isResent
    ? yield* oneOf("delayed", "delayed", undefined)
    : hardship === "kill"
    ? undefined
    : "slowHandler"
  const writers = [[sendOf(0, 0, yield* oneOf(20, 12 * mebi, 12 * mebi), 1, oldest)]]
  writers[0].push(sendOf(0, 1, 12 * mebi, isResent ? 1 : 1500, isResent ? hardship : undefined))
  for (let writer = 1, count = yield* oneOf(1, 2); writer <= count; writer++) {
    const [sizes, pause] = [yield* Effect.replicateEffect(sizeIn("mixed"), 6), yield* oneOf(100, 400, 1000)]
    writers.push(sizes.map((size, i) => sendOf(writer, i, size, pause)))
  }
  const at = yield* Random.nextIntBetween(1500, 4500)
  const isTight = hardship === "join"
  return {
    writers,
    partitions: 0,
    way,
    isStreamed: yield* Random.nextBoolean,
    isBacklog: false,
    consumers: isTight ? 1 : 3,
    concurrency: isTight ? 1 : 4,
    handlerMillis: yield* oneOf(0, 100),
    troubles: isResent || hardship === "slowHandler"
      ? []
      : Array.from({ length: isTight ? 3 : 1 }, () => ({ kind: hardship, at })),
    startsAfter: 0,
    strandsChunks: way === "shared",
    removesByAge: isTight,
    pool: isTight ? "tight" : "roomy"
  } satisfies History
})

/** A few writers and a pool of workers, of which one has trouble. */
export const poolHistoryOf = (seed: number): History => Effect.runSync(Random.withSeed(generatePool(seed), seed))

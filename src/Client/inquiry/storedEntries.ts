/**
 * Finds stored entries with temporary subscriptions, where the broker's own answers are wrong: on segments, and on terminated topics that
 * were loaded again.
 */
import * as Effect from "effect/Effect"
import { earliest, type EntryId, isEntry } from "../../MessageId.ts"
import { isBefore, isEnd, next } from "../../MessageId/entryOrder.ts"
import * as BrokerVersion from "../brokerVersion.ts"
import { isTopicFull } from "../connection/serverError.ts"
import type { Answer } from "./answer.ts"
import type { Last } from "./consumerQuestions.ts"
import { openProbe, probe } from "./probe.ts"
import { type Asker, subscribeTemporarily } from "./temporarySubscription.ts"

const purpose = "end"
/** How long a probe listens before it looks for other evidence. A broker with a rate limit reads once a second. */
const listenMillis = 1500
/** So many reads, each within this time, show that neither a rate limit nor slow storage holds a probe up. */
const controls = { count: 4, millis: 400 }

/** The mark-delete position of a new subscription, by default at the end. The broker moves a ledger's start to the entry before it. */
export const markOf = Effect.fnUntraced(function*(asker: Asker, from?: EntryId, name: string = purpose) {
  const { last, mark } = yield* (yield* subscribeTemporarily(asker, { from, purpose: name })).last
  return mark ?? last
}, Effect.scoped)

/** The position up to which the broker has trimmed, or the one before `from` if that is later. Undefined without an answer. */
export const trimMarkOf = (asker: Asker, from: EntryId): Effect.Effect<EntryId | undefined> =>
  Effect.orElseSucceed(markOf(asker, from, "probe"), () => undefined)

export interface Trim {
  /** The result of `trimMarkOf`. */
  readonly mark: EntryId
  /** Whether the compacted topic has shown a message from before the trim. A broker trims such a topic only as far as it is compacted. */
  readonly isCompacted: boolean
}

/** What the broker has trimmed of a compacted read that begins at `from`, and whose last message is `last`. */
export const trimOf = Effect.fnUntraced(
  function*(asker: Asker, from: EntryId, last: EntryId): Effect.fn.Return<Trim | "unknown"> {
    const mark = yield* trimMarkOf(asker, from)
    if (mark === undefined) return "unknown"
    if (!isEntry(last) || isBefore(mark, from)) return { mark, isCompacted: false }
    const place = { from: earliest, purpose: "probe", readCompacted: true }
    const first = yield* Effect.orElseSucceed(probe(asker, place, listenMillis), () => "silent")
    return { mark, isCompacted: typeof first === "object" && !isBefore(mark, first) }
  }
)

/**
 * Whether an id lies beyond the topic's end. The last id of an answer is too early behind an open transaction, on a compacted or
 * terminated topic and on a segment, so a new subscription confirms it. The result is `"unconfirmed"` only if the broker will keep
 * refusing that subscription. Any other failure says nothing about the id, and is worth another attempt.
 */
export const liesBeyondEnd = (
  asker: Asker,
  id: EntryId,
  { last, mark = last }: Last
): Answer<boolean | "unconfirmed"> =>
  isBefore(last, id) && isBefore(mark, id)
    ? markOf(asker).pipe(
      Effect.map((end) => isBefore(end, id)),
      Effect.catchIf(
        ({ error, isFinal }) => isFinal || isTopicFull(error),
        () => Effect.succeed("unconfirmed" as const)
      )
    )
    : Effect.succeed(false)

/** The number of entries in this ledger and all later ones. */
const backlogFrom = Effect.fnUntraced(function*(asker: Asker, ledgerId: bigint) {
  const { view } = yield* subscribeTemporarily(asker, { from: { ledgerId, entryId: 0n }, purpose })
  return (yield* view).backlog
}, Effect.scoped)

/** Searches for the last ledger with a backlog. That backlog is the ledger's length, so no entry needs to arrive. */
const lastByBacklog = Effect.fnUntraced(function*(asker: Asker, end: EntryId) {
  let [filled, empty, length] = [0n, end.ledgerId, yield* backlogFrom(asker, 0n)]
  if (length === 0) return earliest
  while (empty - filled > 1n) {
    const ledgerId = (filled + empty) / 2n
    const backlog = yield* backlogFrom(asker, ledgerId)
    if (backlog > 0) [filled, length] = [ledgerId, backlog]
    else empty = ledgerId
  }
  // If the topic has got its first messages meanwhile, the search has counted those.
  return (yield* backlogFrom(asker, end.ledgerId)) > 0 ? earliest : { ledgerId: filled, entryId: BigInt(length - 1) }
})

/** The last entry of a topic that ends with the start of a ledger. */
const lastBefore = (asker: Asker, end: EntryId): Answer<EntryId> =>
  isEnd(end)
    ? Effect.succeed(end)
    : BrokerVersion.movesMarksToEntries(asker.connection.serverVersion)
    ? markOf(asker, next(end))
    : lastByBacklog(asker, end)

/** The last stored entry, committed or not. With transactions on, a broker gives as a segment's last id what it was at the load. */
export const lastStored = (asker: Asker): Answer<EntryId> =>
  Effect.flatMap(markOf(asker), (end) => isEntry(end) ? Effect.succeed(end) : lastBefore(asker, end))

/**
 * Finds the last stored entry, if that is later than the `named` one and no open transaction hides it. A broker names no last message,
 * or the last compacted one, in two states:
 * - The topic was terminated with nothing in its newest ledger, as when idle since an unload.
 * - With transactions on, a compaction has loaded the topic, and nothing was sent since (seen on 5.0.2).
 */
export const findHiddenLast = Effect.fnUntraced(function*(asker: Asker, named: EntryId) {
  const { last, mark: end = last } = yield* Effect.scoped(
    Effect.flatMap(subscribeTemporarily(asker, { purpose }), ({ last }) => last)
  )
  if (isEntry(end)) return !isEntry(last) && isBefore(named, end) && (yield* isReadable(asker, end)) ? end : undefined
  const stored = yield* lastBefore(asker, end)
  return isEntry(stored) && isBefore(named, stored) ? stored : undefined
})

/** False for an entry that is trimmed, or that the broker withholds. */
const isReadable = Effect.fnUntraced(function*(asker: Asker, entry: EntryId) {
  const { last, listen } = yield* openProbe(asker, { from: entry, purpose })
  const { mark } = yield* last
  return (mark === undefined || isBefore(mark, entry)) && typeof (yield* listen(listenMillis)) === "object"
}, Effect.scoped)

/** Listens for a stored entry. The broker itself acknowledges a marker or an aborted message, so the probe's position shows those. */
const listenFor = Effect.fnUntraced(function*(asker: Asker, entry: EntryId, readCompacted?: boolean) {
  const { last, listen } = yield* openProbe(asker, { from: entry, purpose, readCompacted })
  return Effect.fnUntraced(function*(millis: number) {
    const probed = yield* listen(millis)
    if (probed !== "silent") return probed === "endOfTopic" ? "skipped" : probed
    const { mark } = yield* last
    return mark === undefined || isBefore(mark, entry) ? "silent" : "skipped"
  })
})

/** Waits, without a limit of its own, until the broker delivers or skips a stored entry. */
export const readEntry = Effect.fnUntraced(function*(asker: Asker, entry: EntryId) {
  const listen = yield* listenFor(asker, entry)
  while (true) {
    const result = yield* listen(listenMillis)
    if (result !== "silent") return result
  }
}, Effect.scoped)

/**
 * As `readEntry`, on the compacted topic. No answer shows that compaction has removed an entry. The best sign is that the broker stays
 * silent here, while it keeps giving the same entry at once to subscriptions without compaction.
 */
export const readCompactedEntry = Effect.fnUntraced(function*(asker: Asker, entry: EntryId) {
  const listen = yield* listenFor(asker, entry, true)
  const control = Effect.scoped(Effect.flatMap(listenFor(asker, entry), (listen) => listen(2 * controls.millis)))
  for (let prompt = 0;; prompt = (yield* control) === "silent" ? 0 : prompt + 1) {
    const result = yield* listen(prompt === 0 ? listenMillis : controls.millis)
    if (result !== "silent" || prompt === controls.count) return result
  }
}, Effect.scoped)

/**
 * The last entry before a time in the last ledger of a sealed segment, which a broker's seek takes for empty. Undefined if the time is
 * earlier than that ledger. An entry that the broker withholds, as after an open transaction, counts as later. So in doubt the result
 * is too early.
 */
export const lastEntryBefore = Effect.fnUntraced(function*(asker: Asker, millis: number) {
  const last = yield* lastStored(asker)
  if (!isEntry(last)) return undefined
  const { ledgerId } = last
  // The entries up to `early` are before the time, and those from `late` on are not. Most segments lie wholly on one side.
  let [early, late] = [-1n, last.entryId + 1n]
  for (const guesses = [0n, last.entryId]; late - early > 1n;) {
    const entryId = guesses.shift() ?? (early + late) / 2n
    const probed = yield* probe(asker, { from: { ledgerId, entryId }, purpose }, 2 * listenMillis)
    if (typeof probed === "object" && probed.publishTime < millis) early = probed.entryId
    else late = entryId
  }
  return early < 0n ? undefined : { ledgerId, entryId: early }
})

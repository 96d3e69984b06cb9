/**
 * What `reset`, `skip` and `unsubscribe` do to a subscription: the entries that it loses, and those that it gets again.
 */
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import { type EntryId, isMessageId, MessageId } from "../../MessageId.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { boundsOf, countBefore, countStored, entryAt, locate, unacknowledgedOf } from "../../PulsarAdmin/storage.ts"
import { countable } from "../../PulsarAdmin/subscriptions.ts"
import { compactionSubscription } from "../../PulsarAdmin/verdict.ts"
import * as TopicName from "../../TopicName.ts"
import { topicText } from "../../Warnings/commandText.ts"
import * as Errors from "../output/errors.ts"
import { counted } from "../output/table.ts"
import { hasOpenTransaction } from "./backlog.ts"
import { alignCut, type Numbered } from "./chunkCut.ts"
import type { ReadEntries } from "./entries.ts"

/** A cursor move that acknowledges all entries before `to`. With `rewinds`, all later entries become unacknowledged. */
export interface Move {
  readonly to: "earliest" | "latest" | Date | MessageId | { readonly entries: number }
  readonly rewinds: boolean
}

/** A number of entries and of their messages. Each is null if the broker can't count it. */
export interface Amount {
  readonly entries: number | null
  readonly messages: number | null
}

type Ranges = ReturnType<typeof unacknowledgedOf>

const countBelow = (ranges: Ranges, cut: number): number =>
  ranges.reduce((sum, [from, to]) => sum + Math.max(0, Math.min(to, cut) - from), 0)

/** The index of the entry that follows the first `entries` unacknowledged entries. Pure. */
export const cutAfter = (unacknowledged: Ranges, entries: number): number => {
  for (const [from, to] of unacknowledged) {
    if (entries <= to - from) return from + entries
    entries -= to - from
  }
  return unacknowledged.at(-1)?.[1] ?? 0
}

/** Counts the unacknowledged entries before the index `cut`, and the acknowledged entries from there on. Pure. */
export const effectOf = (unacknowledged: Ranges, stored: number, cut: number) => {
  const dropped = countBelow(unacknowledged, cut)
  return { dropped, acknowledgedAfter: stored - cut - (countBelow(unacknowledged, stored) - dropped) }
}

const sumOf = (counts: ReadonlyArray<number | null | undefined>): number | null =>
  counts.reduce<number | null>((sum, count) => sum === null || count == null ? null : sum + count, 0)

export const entries = (count: number): string => counted(count, "entry", "entries")

/** Without `isExact`, the messages are the broker's count, which can include markers, aborted messages and each chunk. */
export const describeAmount = (amount: Amount, isExact = false): string =>
  amount.entries === null
    ? "an unknown number of entries"
    : entries(amount.entries) + (amount.messages === null || amount.entries === 0
      ? ""
      : ` with ${isExact ? "" : "at most "}${counted(amount.messages, "message")}`)

const cursorOf = (storage: PulsarAdmin.InternalStats | undefined, subscription: string) => {
  const cursor = storage !== undefined && Object.hasOwn(storage.cursors, subscription)
    ? storage.cursors[subscription]
    : undefined
  return cursor !== undefined && boundsOf(cursor).length > 0 ? cursor : undefined
}

/** The index of the first entry that a move doesn't acknowledge. Undefined if the broker can't tell. */
const cutOf = Effect.fnUntraced(function*(
  partition: string,
  storage: PulsarAdmin.InternalStats,
  unacknowledged: Ranges,
  { to }: Move
) {
  if (to === "earliest") return 0
  if (to === "latest" || countStored(storage) === 0) return countStored(storage)
  if ("entries" in to) return cutAfter(unacknowledged, to.entries)
  if (!(to instanceof Date)) return countBefore(storage, to.firstChunk ?? to)
  const { topics } = yield* PulsarAdmin.PulsarAdmin
  const found = (yield* Effect.orElseSucceed(topics.messageIdsAt(partition, to), () => undefined))?.[partition]
  const cut = found && countBefore(storage, found)
  // Distrust a position inside the compacted range. There the broker's search by time sees only the messages that survived
  // compaction, while a reset by time searches all of them.
  const compaction = cursorOf(storage, compactionSubscription)
  const compacted = compaction && (unacknowledgedOf(storage, compaction).at(0)?.[0] ?? countStored(storage))
  return cut !== undefined && cut > 0 && cut < (compacted ?? 0) ? undefined : cut
})

/** The partitions that a move affects. Refuses a target that names no partition. */
const partitionsOf = Effect.fnUntraced(function*(all: ReadonlyArray<string>, isPartitioned: boolean, { to }: Move) {
  if (typeof to === "string" || to instanceof Date) return all
  if ("entries" in to) {
    return isPartitioned ? yield* Errors.usage(`--count needs one partition; name one, like ${topicText(all[0])}`) : all
  }
  const own = all.filter((name) => TopicName.partitionIn(name) === to.partition || (!isPartitioned && to.partition < 0))
  return own.length > 0 ? own : yield* Errors.usage(`message id ${to} names no partition of this topic`)
})

/** The number of messages in some entries. A chunked message counts once. */
const countMessages = <E>(entries: Stream.Stream<Numbered, E>) =>
  Effect.map(
    Stream.runCollect(entries),
    (all) =>
      all.reduce((sum, { chunk, messages }) => sum + (chunk === undefined ? messages : 0), 0) +
      new Set(all.flatMap(({ chunk }) => chunk?.uuid ?? [])).size
  )

/** The target for a cut that was shifted to keep a chunked message whole. An id stays an id, and a count stays a count. */
const shiftedTo = (to: Move["to"], firstKept: EntryId | undefined, dropped: number): Move["to"] =>
  isMessageId(to) ? new MessageId(firstKept!.ledgerId, firstKept!.entryId, to.partition) : { entries: dropped }

const requireStored = (id: MessageId, partition: string, storage: PulsarAdmin.InternalStats | undefined) => {
  const problem = {
    here: undefined,
    elsewhere: `message id ${id} is not on ${partition}; check --to`,
    before: `message ${id} is deleted or on another topic; for the oldest message pass --to earliest`,
    unknown: `this role may not check that message id ${id} is on ${partition}; pass its publish time to --to`
  }[storage === undefined ? "unknown" : locate(storage, id)]
  return problem === undefined ? Effect.void : Errors.usage(problem)
}

interface Subject {
  readonly partition: string
  readonly subscription: string
  readonly stats: PulsarAdmin.PartitionStats
  readonly read: ReadEntries | undefined
  /** This partition's share of the entries and bytes that a plan may read to count messages. */
  readonly share: number
}

const planPartition = Effect.fnUntraced(
  function*({ partition, read, share, stats, subscription }: Subject, move: Move) {
    const { subscriptions, topics } = yield* PulsarAdmin.PulsarAdmin
    const { rewinds, to } = move
    // Go on without the internal statistics if they are forbidden: a role may be allowed to move the cursor, but not to read
    // them. A scalable topic has none.
    const storage = TopicName.isScalable(partition) ?
      undefined :
      (yield* Effect.catchIf(topics.internalStats(partition), PulsarAdmin.isNotAllowed, () => Effect.undefined))
        ?.[partition]
    if (isMessageId(to)) yield* requireStored(to, partition, storage)

    const cursor = cursorOf(storage, subscription)
    const unacknowledged = cursor && unacknowledgedOf(storage!, cursor)
    const asked = unacknowledged && (yield* cutOf(partition, storage!, unacknowledged, move))
    if (storage === undefined || unacknowledged === undefined || asked === undefined) {
      const dropped = to === "latest" ? stats.subscriptions[subscription].msgBacklog : to === "earliest" ? 0 : null
      return { partition, to, dropped, messages: null, repeated: rewinds && to !== "latest" ? null : 0 }
    }

    /** Streams the entries from the first one of `due` at or after `start`. */
    const entriesFrom = (start: number, due: Ranges) => {
      const range = due.find(([, end]) => start < end)
      const from = range && entryAt(storage, Math.max(start, range[0]))
      return Stream.map(
        read === undefined || from === undefined ? Stream.empty : read(partition, subscription, from),
        (entry): Numbered => {
          const index = countBefore(storage, entry)
          return { ...entry, index, isDue: due.some(([from, end]) => from <= index && index < end) }
        }
      )
    }
    const stored = countStored(storage)
    const { cut, isInside } = typeof to === "string" ? { cut: asked, isInside: false } : yield* alignCut(
      asked,
      to instanceof Date ? "never" : rewinds ? "back" : "forward",
      (cut) => entriesFrom(cut, rewinds ? [[0, stored]] : unacknowledged)
    )
    const { acknowledgedAfter, dropped } = effectOf(unacknowledged, stored, cut)
    const firstKept = entryAt(storage, cut)

    // The acknowledged entries between the dropped ones must be read too.
    const end = cutAfter(unacknowledged, dropped)
    const span = dropped === 0 ? 0 : end - unacknowledged[0][0]
    const isExact = span === 0 || (read !== undefined && !hasOpenTransaction(stats) &&
      span <= countable.entries * share && span * storage.totalSize <= countable.bytes * share * stored)
    const countByReading = entriesFrom(0, unacknowledged).pipe(
      Stream.takeWhile(({ index }) => index < end),
      Stream.filter(({ isDue }) => isDue),
      countMessages
    )
    const countByBroker = Effect.gen(function*() {
      const countFrom = (from?: EntryId) =>
        Effect.orElseSucceed(subscriptions.countMessages(partition, subscription, { from }), () => undefined)
      const [before, after] = [yield* countFrom(), firstKept ? yield* countFrom(firstKept) : 0]
      return before === undefined || after === undefined ? null : Math.max(dropped, before - after)
    })
    return {
      partition,
      to: cut === asked ? to : shiftedTo(to, firstKept, dropped),
      dropped,
      messages: dropped === 0 ? 0 : isExact ? yield* countByReading : yield* countByBroker,
      isExact,
      isInside,
      repeated: rewinds ? acknowledgedAfter : 0,
      /** The last entry that the move acknowledges. Undefined if there is none. */
      lastPassed: cut === 0 ? undefined : entryAt(storage, cut - 1)
    }
  }
)

/** Without `read`, the plan has only the broker's count of messages, and doesn't see chunks. */
export const planMove = Effect.fnUntraced(function*(
  topic: string,
  subscription: string,
  stats: PulsarAdmin.TopicStats,
  move: Move,
  read?: ReadEntries
) {
  const isPartitioned = !TopicName.isScalable(topic) && Object.keys(stats.partitions).length > 0
  const all: PulsarAdmin.ByPartition<PulsarAdmin.PartitionStats> = isPartitioned ? stats.partitions : { [topic]: stats }
  const names = (yield* partitionsOf(Object.keys(all), isPartitioned, move))
    .filter((name) => Object.hasOwn(all[name].subscriptions, subscription))
  const parts = yield* Effect.forEach(
    names,
    (partition) =>
      planPartition({ partition, subscription, stats: all[partition], read, share: 1 / names.length }, move),
    { concurrency: 4 }
  )
  const dropped: Amount = {
    entries: sumOf(parts.map(({ dropped }) => dropped)),
    messages: sumOf(parts.map(({ messages }) => messages))
  }
  return {
    parts,
    dropped,
    loss: `${subscription} loses ${describeAmount(dropped, parts.every(({ isExact }) => isExact))}`,
    repeated: sumOf(parts.map(({ repeated }) => repeated)),
    /** The move's target. It differs from the given one where that lies inside a chunked message. */
    to: parts.at(0)?.to ?? move.to,
    cutsMessage: parts.some(({ isInside }) => isInside),
    seesChunks: read !== undefined
  }
})

export type MovePlan = Effect.Success<ReturnType<typeof planMove>>

/** Counts the entries that the cursor move should have acknowledged, but that are still unacknowledged. */
export const countLeft = Effect.fnUntraced(function*({ parts }: MovePlan, subscription: string) {
  const { topics } = yield* PulsarAdmin.PulsarAdmin
  let left = 0
  for (const { lastPassed, partition } of parts) {
    if (lastPassed === undefined) continue
    const storage = (yield* topics.internalStats(partition))[partition]
    const cursor = cursorOf(storage, subscription)
    const cut = countBefore(storage, { ...lastPassed, entryId: lastPassed.entryId + 1n })
    if (cursor !== undefined) left += countBelow(unacknowledgedOf(storage, cursor), cut)
  }
  return left
})

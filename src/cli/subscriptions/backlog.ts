/**
 * Reads a subscription's backlog without consuming it. A reader supplies the messages, and the cursors show which are
 * unacknowledged. A cursor tracks entries only, so a whole batch counts as unacknowledged while one of its messages is.
 */
import * as Effect from "effect/Effect"
import * as Record from "effect/Record"
import type { Envelope } from "../../Message.ts"
import { compareEntries, type EntryId, MessageId } from "../../MessageId.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { boundsOf } from "../../PulsarAdmin/storage.ts"
import { compactionSubscription } from "../../PulsarAdmin/verdict.ts"
import * as TopicName from "../../TopicName.ts"
import { type Look, openReader } from "../messages/reading.ts"
import * as Errors from "../output/errors.ts"

export const protectSystem = (subscription: string, isAllowed: boolean) =>
  subscription !== compactionSubscription || isAllowed ? Effect.void : Effect.fail(Errors.usage(
    `${subscription} is a system subscription, and changing it permanently deletes compacted messages; ` +
      "pass --allow-system if you want that"
  ))

/** The subscriptions that keep messages for applications. Readers and the compactor are left out. */
export const durableSubscriptions = ({ subscriptions }: PulsarAdmin.TopicStats): Array<string> =>
  Object.keys(subscriptions).filter((name) => subscriptions[name].durable && name !== compactionSubscription)

/** Refuses a scalable topic, mostly because no route shows its cursors and entries. */
export const requireClassic = (topic: string, what: string, instead?: string) =>
  TopicName.isScalable(topic)
    ? Effect.fail(Errors.usage(`${what} does not work on a scalable topic${instead ? `; ${instead}` : ""}`))
    : Effect.void

/** Fails if a partition has no broker, because the preview of a change would then count too few messages. */
export const requireAllPartitions = ({ missingPartitions }: PulsarAdmin.TopicStats) =>
  missingPartitions.length === 0
    ? Effect.void
    : Effect.fail(Errors.failure(`no broker serves ${missingPartitions.join(", ")}; nothing was changed`))

/** Fetches a topic's statistics. Fails if the subscription is missing or a partition has no broker. */
export const statsWith = Effect.fnUntraced(function*(topic: string, subscription: string) {
  const stats = yield* (yield* PulsarAdmin.PulsarAdmin).topics.stats(topic)
  yield* requireAllPartitions(stats)
  const known = Object.keys(stats.subscriptions)
  return known.includes(subscription)
    ? stats
    : yield* Errors.failure(`${topic} has no subscription ${subscription}; it has ${known.join(", ") || "none"}`)
})

/**
 * Whether the topic has an open transaction. It hides its own and all later messages from readers, although the backlog
 * has them.
 */
export const hasOpenTransaction = (stats: PulsarAdmin.PartitionStats & Partial<PulsarAdmin.TopicStats>): boolean =>
  [stats, ...Object.values(stats.partitions ?? {})].some(({ ongoingTxnCount }) => ongoingTxnCount > 0)

export const transactionWarning = Effect.logWarning(
  "a transaction is open, and hides all later messages; transactions --topic shows it"
)

/** The acknowledged entries of a cursor. Pure. */
export const acknowledgedBy = (
  cursor: Pick<PulsarAdmin.CursorStats, "markDeletePosition" | "individuallyDeletedMessages">
) => {
  const bounds = boundsOf(cursor)
  const has = (entry: EntryId): boolean => {
    let [below, end] = [0, bounds.length]
    while (below < end) {
      const middle = (below + end) >>> 1
      if (compareEntries(bounds[middle], entry) < 0) below = middle + 1
      else end = middle
    }
    return below < bounds.length && below % 2 === 0
  }
  return { mark: bounds.at(0), has }
}

export interface Backlog {
  readonly subscription: string
  readonly stats: PulsarAdmin.TopicStats
  readonly storages: PulsarAdmin.ByPartition<PulsarAdmin.InternalStats>
  /** The acknowledged entries of each partition. Undefined for a partition that lacks the subscription. */
  readonly cursors: PulsarAdmin.ByPartition<ReturnType<typeof acknowledgedBy> | undefined>
}

export const findBacklog = Effect.fnUntraced(function*(topic: string, subscription: string) {
  const stats = yield* statsWith(topic, subscription)
  const storages = yield* (yield* PulsarAdmin.PulsarAdmin).topics.internalStats(topic)
  const cursors = Record.map(
    storages,
    ({ cursors }) => Object.hasOwn(cursors, subscription) ? acknowledgedBy(cursors[subscription]) : undefined
  )
  return { subscription, stats, storages, cursors } satisfies Backlog
})

export const isWaiting = ({ cursors }: Backlog, { messageId, topic }: Pick<Envelope, "messageId" | "topic">): boolean =>
  cursors[topic]?.has(messageId) === false

/** The partition that a message was read from. */
export const partitionOf = ({ cursors }: Backlog, { partition }: MessageId): string | undefined =>
  Object.keys(cursors).find((topic) => TopicName.partitionIn(topic) === partition)

/** Opens a reader that starts after each cursor's mark-delete position. It also reads individually acknowledged messages. */
export const openBehindMarks = (look: Look, backlog: Backlog | undefined) =>
  openReader(
    look,
    backlog === undefined ? "earliest" : ({ partition, topic }) => {
      const mark = backlog.cursors[topic]?.mark
      return mark === undefined || mark.entryId < 0n
        ? "earliest"
        : new MessageId(mark.ledgerId, mark.entryId, partition)
    }
  )

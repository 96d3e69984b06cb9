/**
 * TestBroker's statistics in the form of the admin API. TestBroker computes no rates.
 */
import * as Uint64 from "../../../Protocol/uint64.ts"
import * as Inspect from "../inspect.ts"
import type { Subscription } from "../subscription.ts"
import type { Topic } from "../topic.ts"

/** The indexes of the unacknowledged entries. */
export const backlogOf = ({ log }: Topic, { cursor }: Subscription): ReadonlyArray<number> => {
  const first = Math.max(log.first, cursor.mark + 1)
  return Array.from({ length: log.end - first }, (_, i) => first + i).filter((index) => !cursor.isAcked(index))
}

export const statsOf = (topic: Topic) => {
  const stats = Inspect.topicStats(topic)
  const subscriptions = Array.from(topic.subscriptions, ([name, subscription]) => {
    const own = stats.subscriptions[name]
    const backlog = backlogOf(topic, subscription).map((index) => topic.log.at(index))
    return [name, {
      ...own,
      backlogSize: backlog.reduce((sum, { body }) => sum + body.length, 0),
      earliestMsgPublishTimeInBacklog: backlog.length === 0 ? 0 : Uint64.toNumber(backlog[0].metadata.publishTime),
      msgOutCounter: Inspect.total(own.consumers, "msgOutCounter"),
      lastAckedTimestamp: subscription.lastAckedAt,
      consumers: own.consumers.map((consumer) => ({
        ...consumer,
        connectedSince: new Date(subscription.lastJoinedAt).toISOString(),
        lastAckedTimestamp: subscription.lastAckedAt
      }))
    }] as const
  })
  return {
    ...stats,
    deduplicationStatus: topic.deduplication ? "Enabled" : "Disabled",
    msgOutCounter: subscriptions.reduce((sum, [, { msgOutCounter }]) => sum + msgOutCounter, 0),
    backlogSize: Math.max(0, ...subscriptions.map(([, { backlogSize }]) => backlogSize)),
    subscriptions: Object.fromEntries(subscriptions)
  }
}

/** Adds up the numbers of records. Times and other fields are those of the first record. */
const sumOf = (records: ReadonlyArray<Record<string, unknown>>) =>
  Object.fromEntries(
    Object.entries(records[0]).map(([name, first]) => [
      name,
      typeof first === "number" && !name.includes("Time")
        ? records.reduce((sum, record) => sum + Number(record[name]), 0)
        : first
    ])
  )

export const partitionedStatsOf = (topics: ReadonlyArray<Topic>) => {
  const parts = topics.map(statsOf)
  const byName = Map.groupBy(parts.flatMap(({ subscriptions }) => Object.entries(subscriptions)), ([name]) => name)
  return {
    ...sumOf(parts),
    subscriptions: Object.fromEntries(Array.from(byName, ([name, own]) => [name, sumOf(own.map(([, one]) => one))])),
    partitions: Object.fromEntries(topics.map(({ name }, index) => [name, parts[index]]))
  }
}

export const internalStatsOf = ({ log, subscriptions }: Topic) => {
  const at = (index: number, offset = 0) => `${log.position(index).ledgerId}:${log.position(index).entryId + offset}`
  const cursorOf = ({ consumers, cursor }: Subscription) => {
    const acknowledged = log.stored().filter(({ index }) => index > cursor.mark && cursor.isAcked(index))
    const hasRead = consumers.some(({ messagesOut }) => messagesOut > 0)
    return {
      markDeletePosition: at(cursor.mark),
      individuallyDeletedMessages: `[${acknowledged.map(({ index }) => `(${at(index, -1)}..${at(index)}]`).join(",")}]`,
      numberOfEntriesSinceFirstNotAckedMessage: hasRead ? log.end - cursor.mark : 1
    }
  }
  return {
    entriesAddedCounter: log.end,
    numberOfEntries: log.end - log.first,
    totalSize: log.bytes,
    lastConfirmedEntry: at(log.end - 1),
    ledgers: Array.from(
      Map.groupBy(log.stored(), ({ ledgerId }) => ledgerId),
      ([ledgerId, entries]) => ({ ledgerId, entries: entries.at(-1)!.entryId + 1 })
    ),
    cursors: Object.fromEntries(Array.from(subscriptions, ([name, one]) => [encodeURIComponent(name), cursorOf(one)]))
  }
}

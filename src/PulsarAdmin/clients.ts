/**
 * Counts the clients in a topic's statistics.
 */
import type { TopicStats } from "./admin.ts"
import type { PartitionStats } from "./answers.ts"

/**
 * Counts a topic's producers or consumers. Each of them connects to every partition, so the highest count of any partition
 * is used, not the sum.
 */
export const countClients = (stats: TopicStats, count: (part: PartitionStats) => number): number =>
  Math.max(0, ...Object.values(stats.partitions).map(count)) ||
  count(stats)

/** The consumers of a scalable topic share out its segments, and its statistics list each once. */
export const countConsumers = (stats: TopicStats, name: string): number => {
  const count = ({ subscriptions }: PartitionStats) => subscriptions[name]?.consumers?.length ?? 0
  return Math.max(countClients(stats, count), stats.uncoveredSegments === undefined ? 0 : count(stats))
}

/** Counts a topic's producers and consumers together. */
export const countConnected = (stats: TopicStats): number =>
  Object.keys(stats.subscriptions).reduce(
    (sum, name) => sum + countConsumers(stats, name),
    countClients(stats, ({ publishers }) => publishers.length)
  )

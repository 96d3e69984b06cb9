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
  Math.max(0, ...Object.values(stats.partitions).map(count)) || count(stats)

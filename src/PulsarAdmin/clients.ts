/**
 * Counts the clients in a topic's statistics.
 */
import type { TopicStats } from "./admin.ts"
import type { PartitionStats } from "./answers.ts"

/** A client has a producer or consumer on each partition, so the fullest partition counts the clients. */
export const countClients = (stats: TopicStats, count: (part: PartitionStats) => number): number =>
  Math.max(0, ...Object.values(stats.partitions).map(count)) || count(stats)

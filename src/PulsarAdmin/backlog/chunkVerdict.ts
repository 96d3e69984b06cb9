/**
 * Corrects the judgement of a subscription whose oldest entry is a chunk. The statistics count chunks as messages, so alone they blame
 * handlers for a message that none has got. Pure.
 */
import { keyOf } from "../../MessageId.ts"
import * as TopicName from "../../TopicName.ts"
import { skipCommand, unloadCommand } from "../../Warnings/commandText.ts"
import type { SubscriptionStats } from "../answers.ts"
import { type ChunkedMessage, chunkPatienceMillis, type Evidence, type Judgement } from "../verdict.ts"
import type { Survey } from "./survey.ts"
import type { Chunks } from "./tally.ts"

/** After nacks inside partly acknowledged batches a broker's counts are too high or too low, and can be negative. */
const heldIn = ({ consumers }: SubscriptionStats): number => consumers.reduce((sum, it) => sum + it.unackedMessages, 0)

export const isHeldByNobody = ({ consumers }: SubscriptionStats): boolean =>
  consumers.every((it) => it.unackedMessages === 0)

/** The subscription's own count also has the chunks that the broker has dispatched to a consumer that was gone. */
export const sentToNobody = (stats: SubscriptionStats): number => stats.unackedMessages - heldIn(stats)

/** A consumer without permits may be the reason why its message, and all later ones, wait. */
export const canAllReceive = (stats: SubscriptionStats): boolean =>
  !stats.blockedSubscriptionOnUnackedMsgs &&
  stats.consumers.every((it) => it.availablePermits > 0 && !it.blockedConsumerOnUnackedMsgs)

/** Whether the judgement of a whole oldest message depends on the entries after it. */
export const needsAll = (stats: SubscriptionStats): boolean =>
  stats.type === "Shared" && sentToNobody(stats) > 0 && !isHeldByNobody(stats)

/**
 * Whether a whole message has gone to nobody. That count also has the chunks of unfinished messages, and doesn't fall when they are
 * acknowledged. So it means nothing if the consumers hold just the rest of the backlog.
 */
export const hasLostWhole = (stats: SubscriptionStats, survey: Survey | undefined): boolean => {
  const unexplained = stats.msgBacklog - stats.msgDelayed - heldIn(stats)
  return sentToNobody(stats) > 0 && (unexplained < 0 || unexplained > (survey?.tally.brokenEntries ?? 0))
}

const maxIdsInCommand = 20

/** Clients begin a uuid with the producer's name. A replicated message's producer is on another cluster. */
const mayGoOn = ({ kind, uuid }: Chunks, { publishers, replication }: Evidence["partition"]): boolean =>
  kind === "unfinished" &&
  (Object.keys(replication).length > 0 || publishers.some(({ producerName }) => uuid.startsWith(`${producerName}-`)))

export const judgeChunks = (
  plain: Judgement,
  { name, topic }: { readonly name: string; readonly topic: string },
  { now, partition, stalledAfterMillis, subscription }: Evidence,
  survey: Survey
): Judgement => {
  const { end, grownAt, isWhole, tally, tally: { broken, brokenEntries, oldest } } = survey
  const isCalm = plain.state === "ok" || plain.state === "unknown"
  if (end === "failed" && !isCalm) {
    const doubt = "its oldest entries can't be read, so the cause may instead be an unfinished chunked message"
    return { ...plain, message: `${plain.message}; ${doubt}` }
  }
  if (oldest === undefined || oldest.uuid === "") return plain
  const idOf = ({ entries }: Chunks) => `${keyOf(entries[0].id)}:${TopicName.partitionIn(topic)}`
  const subject = `chunked message ${oldest.uuid} at ${idOf(oldest)}`
  const isShared = subscription.type === "Shared"
  // Uploads that may still run are left out.
  const removable = broken.filter((one) => one === oldest || (end === "all" && !mayGoOn(one, partition)))
  const judgement = (state: Judgement["state"], problem: ChunkedMessage["problem"], text: string): Judgement => {
    const command = isWhole
      ? unloadCommand(topic)
      : skipCommand(topic, name, removable.slice(0, maxIdsInCommand).map(idOf))
    const foundChunks = isWhole ? oldest.count : oldest.indexes.size
    return {
      state,
      message: `${text} with: ${command}`,
      chunkedMessage: {
        problem,
        messageId: idOf(oldest),
        uuid: oldest.uuid,
        chunks: oldest.count,
        foundChunks,
        command
      }
    }
  }

  if (isWhole) {
    if (!isShared || !canAllReceive(subscription)) return plain
    const isCertain = hasLostWhole(subscription, survey)
    const isUndelivered = (isHeldByNobody(subscription) && subscription.msgDelayed === 0) ||
      (subscription.msgInReplay > 0 && subscription.consumers.every((it) => it.unackedMessages < oldest.count))
    if (!isCertain && (isCalm || !isUndelivered)) return plain
    return judgement(
      "notDelivering",
      "withheld",
      `${subject} is whole, and ${
        isCertain ? "" : "unless a dispatch rate limit holds it up, "
      }the broker keeps it for a ` +
        "consumer that has gone; wait for its rescue (chunks.rescueAfter), or free it"
    )
  }
  if (broken[0] !== oldest) return plain

  const remove = `remove its chunks${removable.length > 1 ? ", and those of other broken messages," : ""}`
  const othersWait = tally.hasWholeBy(now - stalledAfterMillis)
  const fillsLimit = plain.state === "blocked" && 2 * brokenEntries >= Math.min(heldIn(subscription), tally.entries)
  // Handlers can hang on later messages as well.
  const hasOtherCause = !isCalm && !fillsLimit && othersWait && (!isShared || heldIn(subscription) > brokenEntries)
  const explain = (isCertain: boolean, problem: ChunkedMessage["problem"], text: string) =>
    fillsLimit
      ? judgement(
        "blocked",
        problem,
        `${brokenEntries} chunks of incomplete messages fill the broker's limit of unacknowledged messages, so raise that ` +
          `limit or remove them: ${text}`
      )
      : hasOtherCause || plain.state === "blocked"
      ? judgement(plain.state, problem, `${plain.message}; besides, ${text}`)
      : judgement(isCertain || (!isCalm && othersWait) ? "notDelivering" : "unknown", problem, text)

  if (oldest.kind === "tail") {
    return explain(
      true,
      "firstChunkMissing",
      `the subscription stands inside ${subject}, whose first chunk is deleted or acknowledged` +
        `${
          isShared ? ", so later messages can't pass" : ""
        }; a consumer of this client ends that within 90 seconds if it may open temporary subscriptions, or ${remove}`
    )
  }
  const found = `${oldest.indexes.size} of ${oldest.count} chunks`
  if (end !== "all") {
    const text = `${subject} may be unfinished: the first ${tally.entries} entries of the backlog have ${found}`
    return explain(false, "unfinished", `${text}; if its producer has given up, ${remove}`)
  }
  const text = `${subject} is unfinished, and its ${found} keep all later storage`
  if (!mayGoOn(oldest, partition)) return explain(true, "unfinished", `${text}; its producer is gone, so ${remove}`)
  const grewBy = Math.max(
    oldest.entries[0].publishTime,
    Math.min(grownAt, subscription.lastConsumedTimestamp || grownAt)
  )
  const hasStopped = now - grewBy >= chunkPatienceMillis
  const doubt = hasStopped ? "no chunk has come for a minute" : "the subscription may still be receiving the chunks"
  return explain(hasStopped, "unfinished", `${text}; ${doubt}; if its producer has given up, ${remove}`)
}

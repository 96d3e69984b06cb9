/**
 * The state of one subscription on one partition, judged from the broker's statistics. Pure.
 *
 * Only an acknowledgement proves progress. A consumer that connects proves nothing: a failing one connects again and again.
 */
import type { ConsumerStats, CursorStats, PartitionStats, SubscriptionStats } from "./answers.ts"

/**
 * The diagnosed state of a subscription on one partition. The states not listed here are values of `StallCause`.
 *
 * - `ok`: the backlog is empty, or acknowledgements arrive.
 * - `unknown`: no acknowledgement arrives, and a healthy consumer could look the same.
 * - `system`: the subscription belongs to the broker.
 */
export type SubscriptionState =
  | "ok"
  | "unknown"
  | "system"
  | "redelivering"
  | "noConsumer"
  | "blocked"
  | "notAcknowledging"
  | "noPermits"
  | "openTransaction"
  | "notDelivering"
  | "delayed"

/**
 * The chunked message at which a subscription stands.
 *
 * | `problem` | fix |
 * | --- | --- |
 * | `unfinished` | Run `effect-pulsar skip --id ID --unfinished`, once the message's producer has given up |
 * | `firstChunkMissing` | Run the same command. A consumer of this client removes such chunks by itself |
 * | `withheld` | Run `effect-pulsar unload`, or wait for a consumer of this client to rescue the message |
 */
export interface ChunkedMessage {
  /**
   * - `unfinished`: its last chunks are not stored. Its upload has broken off, or still runs.
   * - `firstChunkMissing`: the subscription stands inside the message.
   * - `withheld`: it is whole, and the broker keeps it for a consumer that has gone.
   */
  readonly problem: "unfinished" | "firstChunkMissing" | "withheld"
  /** The id of its oldest unacknowledged chunk, as the command line takes it. */
  readonly messageId: string
  /** The id that all its chunks share. */
  readonly uuid: string
  /** The number of chunks of the whole message. */
  readonly chunks: number
  /** How many of them were found in the backlog. */
  readonly foundChunks: number
  /** The command line that removes the chunks, or frees a withheld message. */
  readonly command: string
}

export interface Judgement {
  readonly state: SubscriptionState
  /** A sentence for people that gives the evidence and what to do. */
  readonly message: string
  /** Present if a chunked message holds the subscription up. */
  readonly chunkedMessage?: ChunkedMessage
}

export interface Evidence {
  readonly partition: Pick<PartitionStats, "ongoingTxnCount" | "publishers" | "replication">
  readonly subscription: SubscriptionStats
  /** The subscription's cursor from the internal statistics. It is fetched only if {@link needsCursor} says so. */
  readonly cursor: CursorStats | undefined
  /** The oldest unacknowledged entry. Reading it downloads the entry, so that is done only if {@link needsSurvey} says so. */
  readonly oldest?:
    | { readonly messages: number; readonly isChunk: boolean; readonly deliverAt?: number | undefined }
    | undefined
  readonly now: number
  readonly stalledAfterMillis: number
  /** Since when the subscription is known to have had consumers. */
  readonly consumedSince: number
}

/** The compactor's subscription. Deleting it deletes the compacted messages, and messages that it skips are never compacted. */
export const compactionSubscription = "__compaction"

/** How long a consumer waits for the next chunk of a message by default. */
export const chunkPatienceMillis = 60_000

const ok: Judgement = { state: "ok", message: "the backlog is empty, or acknowledgements arrive" }
const unknown = (message: string): Judgement => ({ state: "unknown", message })

const nameOf = ({ address, consumerName }: ConsumerStats): string =>
  `consumer ${[consumerName, address.replace(/^\//, "at ")].filter(Boolean).join(" ")}`.trim()

const isShared = ({ type }: SubscriptionStats): boolean => type === "Shared" || type === "Key_Shared"

export const connectedAt = ({ connectedSince }: ConsumerStats): number => Date.parse(connectedSince) || 0

/** The time of the last acknowledgement. For consumers that have left, only the mark-delete timestamp shows it. */
const lastProgressOf = (subscription: SubscriptionStats): number =>
  Math.max(
    subscription.lastAckedTimestamp,
    subscription.lastMarkDeleteAdvancedTimestamp,
    ...subscription.consumers.map(({ lastAckedTimestamp }) => lastAckedTimestamp)
  )

/**
 * Whether the verdict needs the subscription's cursor. Only the cursor shows whether an Exclusive or Failover consumer
 * holds unacknowledged messages.
 */
export const needsCursor = (subscription: SubscriptionStats, quietSince: number): boolean =>
  !isShared(subscription) && subscription.msgBacklog > 0 && subscription.consumers.length > 0 &&
  lastProgressOf(subscription) <= quietSince

/** Whether the backlog's oldest entries may change a judgement. Later messages can flow while the oldest stays. */
export const needsSurvey = ({ state }: Judgement, subscription: SubscriptionStats, quietSince: number): boolean =>
  state === "ok" || state === "unknown"
    ? subscription.durable && subscription.msgBacklog > 0 &&
      Math.max(subscription.earliestMsgPublishTimeInBacklog, subscription.lastMarkDeleteAdvancedTimestamp) <= quietSince
    : state === "notAcknowledging" || state === "redelivering" || state === "notDelivering" || state === "blocked"

const messagesPerEntry = ({ msgBacklog }: SubscriptionStats, consumer: ConsumerStats): number =>
  Math.max(1, consumer.avgMessagesPerEntry, consumer.unackedMessages / msgBacklog)

/**
 * A broker learns of no progress inside a batch, so a consumer gets `stalledAfter` for each of its messages, but at most this many
 * times. Otherwise large batches would hide a stall for hours.
 */
const maxBatchPatience = 20

/**
 * Judges a consumer that holds messages and has acknowledged none for too long. A loop tries failed messages again from memory, so the
 * broker can't tell a held key or an outage from a handler that hangs.
 */
const judgeHolder = (evidence: Evidence, holder: ConsumerStats): Judgement => {
  const { consumedSince, now, oldest, stalledAfterMillis, subscription } = evidence
  const name = nameOf(holder)
  const joined = isShared(subscription) ? connectedAt(holder) : consumedSince
  const workingSince = Math.max(holder.lastAckedTimestamp, joined, subscription.earliestMsgPublishTimeInBacklog)
  const batchSize = Math.max(messagesPerEntry(subscription, holder), oldest?.messages ?? 1)
  if (now - workingSince < stalledAfterMillis * Math.min(batchSize, maxBatchPatience)) {
    return unknown(`${name} holds a batch, which it acknowledges only after the batch's last message`)
  }
  if (oldest?.isChunk && now - holder.lastConsumedTimestamp < chunkPatienceMillis) {
    return unknown(`${name} may be receiving the chunks of a large message`)
  }
  if (subscription.msgDelayed > 0 && now - holder.lastConsumedTimestamp < stalledAfterMillis) {
    return unknown(`${name} may just have got a delayed message`)
  }
  const doubt = now - workingSince < stalledAfterMillis * batchSize
    ? `; it may also still be working on a batch of about ${Math.round(batchSize)} messages`
    : ""
  return {
    state: "notAcknowledging",
    message: `${name} holds messages and acknowledges none; failed or undecodable messages hold their keys, it waits ` +
      `for the end of an outage, or its handlers hang or are very slow, so read its log${doubt}`
  }
}

/**
 * Judges a subscription that has recent acknowledgements. One consumer of a Shared subscription can still hang while the
 * others acknowledge.
 */
const judgeMoving = (evidence: Evidence, quietSince: number): Judgement => {
  const { subscription } = evidence
  if (!isShared(subscription) || subscription.earliestMsgPublishTimeInBacklog > quietSince) return ok
  const judgements = subscription.consumers.filter((one) =>
    one.unackedMessages > 0 && Math.max(one.lastAckedTimestamp, connectedAt(one)) <= quietSince &&
    // Don't blame an idle consumer that has only just received its first entry.
    (one.lastConsumedTimestamp <= quietSince || one.unackedMessages > messagesPerEntry(subscription, one))
  ).map((holder) => judgeHolder(evidence, holder))
  return judgements.find(({ state }) => state !== "unknown") ?? judgements.at(0) ?? ok
}

/** By default, a broker reads no further on Key_Shared once it withholds this many entries. Pulsar 5.0 allows twice as many. */
const lookAheadLimit = ({ consumers }: SubscriptionStats): number => Math.min(2000 * consumers.length, 20_000)

/** Judges a Key_Shared subscription whose consumers could all take more, if keys that have moved use up the broker's look-ahead. */
const judgeMovedKeys = (subscription: SubscriptionStats): Judgement | undefined => {
  const { consumers, msgInReplay } = subscription
  const holders = consumers.filter(({ drainingHashesCount }) => drainingHashesCount > 0)
  const haveRoom = consumers.every(({ availablePermits }) => availablePermits > 0)
  return holders.length === 0 || !haveRoom || msgInReplay < lookAheadLimit(subscription) ? undefined : {
    state: "notDelivering",
    message:
      `the broker may have stopped all keys, because it withholds ${msgInReplay} entries of keys that have moved ` +
      `to another consumer; they wait for unacknowledged messages of ${holders.map(nameOf).join(" and ")}; mend or ` +
      `skip those messages, or stop ${holders.length === 1 ? "that consumer" : "those consumers"} without a replacement`
  }
}

const judgeStill = (evidence: Evidence, quietSince: number): Judgement => {
  const { consumedSince, cursor, oldest, partition, subscription } = evidence
  const { consumers } = subscription
  if (subscription.earliestMsgPublishTimeInBacklog > quietSince) return unknown("the backlog is too young to judge")
  const movedKeys = judgeMovedKeys(subscription)
  if (movedKeys !== undefined) return movedKeys
  if (!isShared(subscription) && (oldest?.deliverAt ?? 0) > quietSince) {
    return unknown("the oldest entry is a delayed message, which the consumer may keep until it is due")
  }

  const active = consumers.find(({ consumerName }) => consumerName === subscription.activeConsumerName) ?? consumers[0]
  const hasRead = (cursor?.numberOfEntriesSinceFirstNotAckedMessage ?? Infinity) > 1
  const heldBy = (one: ConsumerStats) =>
    isShared(subscription) ? one.unackedMessages : one === active && hasRead ? one.msgOutCounter : 0
  const holders = consumers.filter((one) => heldBy(one) > 0)
  const held = holders.reduce((sum, one) => sum + heldBy(one), 0)
  const hasNeverAcknowledged = lastProgressOf(subscription) === 0 &&
    subscription.nonContiguousDeletedMessagesRanges === 0
  const isNew = (one: ConsumerStats) => connectedAt(one) > quietSince
  const isWatched = consumedSince <= quietSince
  // Require three deliveries, because one restart of a healthy consumer already causes a second.
  const isRedelivering = (hasNeverAcknowledged && subscription.msgOutCounter >= 3 * held) ||
    (isWatched && (subscription.msgRateRedeliver > 0 || consumers.every(isNew)))
  if (held > 0 && isRedelivering) {
    return {
      state: "redelivering",
      message: `${nameOf(holders[0])} gets messages again and again, and acknowledges none; its handlers fail or ` +
        "time out, or it restarts, so read its log"
    }
  }
  if (!isWatched || consumers.every(isNew) || (held > 0 && isShared(subscription) && holders.every(isNew))) {
    return unknown("a consumer has just connected and has acknowledged nothing yet; if that stays so, it is failing")
  }
  const judgements = holders.map((holder) => judgeHolder(evidence, holder))
  if (held > 0) return judgements.find(({ state }) => state !== "unknown") ?? judgements[0]
  if ((isShared(subscription) ? consumers : [active]).every(({ availablePermits }) => availablePermits <= 0)) {
    return {
      state: "noPermits",
      message: `${nameOf(active)} gives no permits; it is paused, or nothing receives from it`
    }
  }
  return partition.ongoingTxnCount > 0
    ? {
      state: "openTransaction",
      message: "an open transaction holds back all later messages; wait for its commit, its abort or its timeout"
    }
    : {
      state: "notDelivering",
      message: "consumers have permits and get nothing; look for a dispatch rate limit or keys without a consumer, " +
        "then unload the topic"
    }
}

/**
 * Corrects a judgement of one segment of a scalable topic. Its statistics show no cursor, no delayed messages and no transactions, and
 * ordered consumers leave it alone while an earlier segment has a backlog.
 */
export const onSegment = (
  judgement: Judgement,
  own: SubscriptionStats,
  whole: { readonly hasConsumers: boolean; readonly hasEarlierBacklog: boolean }
): Judgement => {
  const { state } = judgement
  const isIdle = state === "noConsumer" || state === "noPermits" || state === "notDelivering"
  if (isIdle && whole.hasConsumers && whole.hasEarlierBacklog && own.type !== "Shared") {
    return unknown("its consumers may be waiting for the end of an earlier segment")
  }
  return state === "notDelivering" || (state === "noPermits" && !isShared(own))
    ? unknown("nothing is acknowledged, and a scalable topic doesn't show why; read the consumers' logs")
    : judgement
}

export const judge = (name: string, evidence: Evidence): Judgement => {
  const { now, stalledAfterMillis, subscription } = evidence
  const { consumers, msgBacklog, msgDelayed } = subscription
  if (name === compactionSubscription) return { state: "system", message: "the broker compacts the topic with it" }
  if (msgBacklog === 0) return ok
  if (consumers.length === 0) {
    return { state: "noConsumer", message: "no consumer is connected; start one, or remove the subscription" }
  }
  const quietSince = now - stalledAfterMillis
  const isMoving = lastProgressOf(subscription) > quietSince
  // Report a consumer as blocked only if it has not acknowledged recently, because a merely slow one is at the limit of
  // unacknowledged messages most of the time.
  const blocked = consumers.find((one) => one.blockedConsumerOnUnackedMsgs && one.lastAckedTimestamp <= quietSince)
  if ((subscription.blockedSubscriptionOnUnackedMsgs && !isMoving) || blocked !== undefined) {
    return {
      state: "blocked",
      message: `the broker blocks ${blocked === undefined ? "the subscription" : nameOf(blocked)} for too many ` +
        "unacknowledged messages; acknowledge them, or raise the limit"
    }
  }
  if (msgDelayed >= msgBacklog) return { state: "delayed", message: "all messages wait for their delivery time" }
  return isMoving ? judgeMoving(evidence, quietSince) : judgeStill(evidence, quietSince)
}

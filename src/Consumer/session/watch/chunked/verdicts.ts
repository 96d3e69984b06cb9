/** Judges why a chunked message doesn't arrive, and chooses the remedy. Pure. Times are in milliseconds. */
import * as Expiry from "../../chunks/expiry.ts"
import * as Limits from "../../chunks/limits.ts"
import { maxEntriesOfRead } from "../../flow/permits.ts"

const { likely, unlikely } = Limits.restartMillis

/** What is known of an unfinished message that this consumer holds. */
export interface Held {
  readonly type: "shared" | "keyShared" | "singleActive"
  /** Whether the topic is read for it. That needs all its first chunks, except on Key_Shared. */
  readonly isTraced: boolean
  readonly hasExpired: boolean
  /** Whether it has stopped just where the permits ran out, and has had the time to go on. */
  readonly isSuspect: boolean
  /** The time since its latest chunk, and since the consumer's latest new entry. */
  readonly quiet: number
  readonly silence: number
  /** Twice `stallTimeout`. */
  readonly patience: number
  /** How often its redelivery has brought nothing new, or has not finished it within its wait. */
  readonly restarts: number
  /**
   * What the topic has after its latest chunk. `"unread"`: entries that are yet to be read. `"unknown"`: entries that can't be read.
   * `"waiting"`: its next chunk, or on Key_Shared a message that it may hold up. `"passed"`: the same, and later entries have arrived.
   * `"split"`: nothing, but an earlier chunk that it lacks is in the backlog.
   */
  readonly topic: "nothing" | "unread" | "unknown" | "waiting" | "passed" | "split" | "dead"
}

/** `"restart"` requests redelivery of the held chunks, which lets the broker choose the message's consumer anew. */
export const judgeHeld = (held: Held): "wait" | "read" | "restart" | "remove" => {
  const { hasExpired, isSuspect, patience, quiet, restarts, silence, topic, type } = held
  const isSilent = type !== "singleActive" && (silence >= patience || isSuspect)
  const hasWaited = (longest: number) =>
    isSuspect || quiet >= Math.max(patience, Math.min(patience * 2 ** restarts, longest))
  if (topic === "nothing") return "wait"
  // Another consumer has the other chunks, and the key may be with either. Each restart counts towards a dead letter.
  if (topic === "split") return quiet >= Math.min(likely * 2 ** restarts, unlikely) ? "restart" : "wait"
  if (!held.isTraced) return type === "shared" && isSilent && hasWaited(unlikely) ? "restart" : "wait"
  switch (topic) {
    case "unread": {
      const isOverdue =
        quiet >= (type === "shared" && !isSilent ? Math.max(patience, Limits.busyPatienceMillis) : patience)
      return hasExpired || isSuspect || (type !== "singleActive" && isOverdue) ? "read" : "wait"
    }
    case "unknown":
      return (isSilent || type === "keyShared") && hasWaited(unlikely) ? "restart" : "wait"
    case "waiting":
      return isSilent && hasWaited(likely) ? "restart" : "wait"
    case "passed":
      // On Exclusive and Failover a restart redelivers everything.
      return hasWaited(type === "singleActive" ? unlikely : likely) ? "restart" : "wait"
    case "dead":
      return hasExpired ? "remove" : "wait"
  }
}

/** What is known of the oldest message of a Shared subscription, which this consumer has only in part. */
export interface PartlyHeld {
  readonly hasExpired: boolean
  readonly isRedelivered: boolean
  /** Whether it has got no chunk for twice `stallTimeout`, so that its restart is due. */
  readonly isOverdue: boolean
  readonly isStreamed: boolean
  readonly hasPermits: boolean
}

/** Whether to leave the message to a rescue, because neither permits nor a restart bring its chunks. A stream reads them itself. */
export const isStuck = ({ hasExpired, hasPermits, isOverdue, isRedelivered, isStreamed }: PartlyHeld): boolean =>
  hasExpired || ((isRedelivered || isOverdue) && hasPermits && !isStreamed)

/** What makes a standstill urgent. `isEager` holds during a rescue, and for a while after a remedy. */
export interface Urgency {
  /** The time to the watch's next minute, if nothing suggests chunks. */
  readonly untilMinute?: number | undefined
  readonly isEager: boolean
  /** Whether a rescue has just begun or ended, and the next message may share its grace. */
  readonly isBetweenRescues: boolean
  readonly knowsOfChunks: boolean
  readonly hasPermits: boolean
  readonly rescueAfter: number | undefined
}

export interface Pace {
  /** The time between two looks at the mark-delete position. */
  readonly look: number
  /** How long a standstill lasts before the topic is read. */
  readonly patience: number
}

export const judgePace = (urgency: Urgency): Pace => {
  const { hasPermits, isBetweenRescues, isEager, knowsOfChunks, rescueAfter = Infinity, untilMinute } = urgency
  if (isBetweenRescues) {
    return { look: Limits.betweenRescues.lookMillis, patience: Limits.betweenRescues.patienceMillis }
  }
  if (isEager) return { look: Limits.eager.lookMillis, patience: Limits.eager.lookMillis }
  const usual = knowsOfChunks || hasPermits ? Limits.stalledMillis : Limits.busyStalledMillis
  // A rescue on time needs the search for a holder to begin before it, though not before the second look.
  const latest = Math.max(Limits.holder.showAfterMillis, rescueAfter - Limits.holder.graceMillis - Limits.lookMillis)
  const patience = Math.min(usual, latest)
  return untilMinute === undefined
    ? { look: Limits.lookMillis, patience }
    : { look: untilMinute, patience: Math.min(patience, Limits.calmStalledMillis) }
}

/** What is known of this consumer during a standstill. */
export interface Look {
  readonly permits: number
  readonly isPaused: boolean
  /** Whether entries have arrived since the look before, or the application has taken messages. */
  readonly isWorking: boolean
  readonly rescues: boolean
  /** Whether the topic can be read, and no rescue is running. */
  readonly mayRead: boolean
}

/** What to treat. `"leave"` leaves the standstill to a consumer that would soon handle a message. */
export const judgeLook = (look: Look): "leave" | "oldest" | "backlog" => {
  const { isPaused, isWorking, mayRead, permits, rescues } = look
  // A busy pool hardly ever has permits, and must rescue all the same.
  if (isPaused || (permits <= 0 && !(isWorking && rescues))) return "leave"
  return mayRead ? "oldest" : "backlog"
}

/** What is known of a reading from the mark-delete position. */
export interface Reading {
  /** What was read since its start, or since the latest tail. */
  readonly bytes: number
  readonly entries: number
  /** Whether a tail has further chunks. */
  readonly followsTail: boolean
  /** Whether the oldest message has further chunks and may be withheld, or a search goes on. */
  readonly hasLead: boolean
  readonly hasLock: boolean
  /** Whether nothing arrives from a topic with chunks, so that a tail may lie within the broker's first read. */
  readonly isSilent: boolean
}

export const judgeReading = (reading: Reading): "read" | "lock" | "stop" => {
  const { bytes, entries, followsTail, hasLead, hasLock, isSilent } = reading
  const isShort = bytes < Limits.maxBytesOnSuspicion
  if (followsTail && bytes < Limits.maxBytesPastChunk) return "read"
  if (hasLead) return isShort || hasLock ? "read" : "lock"
  return isShort && isSilent && entries < maxEntriesOfRead ? "read" : "stop"
}

/** What is known of the oldest unacknowledged message of a Shared subscription, which this consumer doesn't hold. */
export interface Oldest {
  readonly kind: "small" | "whole" | "unfinished" | "dead" | "unread"
  /** For how long it has been the oldest, with all the chunks that it has now. */
  readonly waited: number
  /** Whether the backlog has other messages while nothing arrives. The broker doesn't say whether other consumers hold them. */
  readonly mayBlockOthers: boolean
  /** Undefined if the rescue is off. */
  readonly rescueAfter: number | undefined
  /** For how long no consumer has shown that it holds the message, or 0 if this one has not asked. */
  readonly unlocked: number
  /** Whether no consumer shows it now, and one would have since the grace of an earlier message. */
  readonly sharesGrace: boolean
  readonly expiry: number
  /** What the options say of an expired message. */
  readonly onExpiry: "keep" | "settle" | "redeliver"
}

export const lacksChunks = ({ kind }: Oldest): boolean => kind === "unfinished" || kind === "dead"

export type OldestAction = "wait" | "rescue" | "dead" | "expired" | "stalled" | "unfinished"

/** `"rescue"`, `"dead"` and `"expired"` make this consumer take the message from the topic, and treat it so. */
export const judgeOldest = (oldest: Oldest): OldestAction => {
  const { mayBlockOthers, expiry, kind, onExpiry, rescueAfter = Infinity, unlocked, waited } = oldest
  if (lacksChunks(oldest)) {
    const isOverdue = Expiry.hasExpiredUnheld(oldest, expiry)
    if (isOverdue && onExpiry === "settle") return "expired"
    if (kind === "dead" && onExpiry === "keep") return isOverdue ? "dead" : "wait"
    return mayBlockOthers && waited >= Limits.stalledMillis ? "stalled" : isOverdue ? "unfinished" : "wait"
  }
  const isUnheld = oldest.sharesGrace || unlocked >= Limits.holder.graceMillis
  if (kind === "whole" && isUnheld && waited >= rescueAfter) return "rescue"
  return kind !== "small" && waited >= Limits.stalledMillis ? "stalled" : "wait"
}

/** Whether the rescue would be late if the search for a holder began anew, which takes up to two looks longer than its grace. */
export const isRescueNear = ({ kind, rescueAfter = Infinity, waited }: Oldest): boolean =>
  kind === "whole" && waited + Limits.holder.graceMillis + 2 * Limits.lookMillis >= rescueAfter

/** Whether the oldest message explains a stall, or soon may. A delayed one has waited for a negative time. */
export const explainsStall = ({ kind, waited }: Oldest): boolean =>
  waited >= 0 && kind !== "small" && kind !== "unfinished"

/** What is known of the backlog of a Shared subscription, apart from a search. */
export interface Backlog {
  readonly backlog: number
  /** The messages that this consumer holds, and whether they fill the broker's limit. */
  readonly unacknowledged: number
  readonly isBlocked: boolean
  /** The entries of the oldest message. */
  readonly ofOldest: number
  /** Whether the topic has later entries than those that have arrived. */
  readonly isBehind: boolean
  /** Whether nothing new has arrived for `stalledMillis` of the standstill. */
  readonly isStarved: boolean
}

/** Whether to search past the oldest message. `"rest"`: the backlog has only that message, or what this consumer holds. */
export const judgeBacklog = (facts: Backlog): "rest" | "wait" | "search" => {
  const { backlog, isBehind, isBlocked, isStarved, ofOldest, unacknowledged } = facts
  // The broker counts the backlog in entries, and the unacknowledged in messages. So a held batch must not hide later entries.
  if (isBlocked || backlog <= Math.max(ofOldest, isBehind ? 0 : unacknowledged)) return "rest"
  return isStarved ? "search" : "wait"
}

/**
 * Whether a chunk may have stopped a consumer's messages. That takes two entries. It also changes the number of entries that are elsewhere
 * from the one that the latest search has `explained`.
 */
export const hasStopped = (facts: Backlog, explained: number | undefined): boolean => {
  const elsewhere = facts.backlog - facts.unacknowledged
  return facts.isStarved && facts.isBehind && facts.backlog > 1 && elsewhere !== explained
}

/** What a search that has found no tail shows. */
export interface Searched {
  /** The entries of the backlog that this consumer doesn't hold, and how many entries are delayed or unfinished. */
  readonly elsewhere: number
  readonly waiting: number
  /** The entries of the whole messages in the search, if the oldest is one and is due. Slow handlers may have them all. */
  readonly withHandlers: number
  readonly rescue: "none" | "running" | "failing"
  /** Where the search has ended. */
  readonly end: "refused" | "midway" | "limit" | "topicEnd"
  readonly hasChunks: boolean
  /** Whether a consumer shows that it holds the oldest message, which an unload would deliver again. */
  readonly isAtSlowHandler: boolean
  /** Where the broker has left entries out that may be aborted chunks. */
  readonly leftOut: "none" | "oldest" | "later"
  /** The entries of each later whole message that the broker may withhold, in rising order. */
  readonly ofLater: ReadonlyArray<number>
  /** Whether nothing arrives, and the broker may keep a later unfinished message for a consumer that has gone. */
  readonly hasLaterUpload: boolean
  /** How long the standstill has lasted. */
  readonly stood: number
}

export type HiddenCause =
  | "refused"
  | "failingRescue"
  | "beyondSearch"
  | "abortedChunks"
  | "behindHandler"
  | "laterMessage"

/** Names the cause to warn of. A later message can't be rescued, because the broker doesn't say which later entries are acknowledged. */
export const judgeSearched = (searched: Searched): HiddenCause | undefined => {
  const { elsewhere, end, hasChunks, leftOut, ofLater, rescue, waiting } = searched
  if (leftOut === "oldest") return "abortedChunks"
  if (elsewhere <= 0) return undefined
  if (end === "refused") return "refused"
  if (rescue !== "none") return rescue === "failing" ? "failingRescue" : undefined
  if (end === "midway" || elsewhere <= waiting) return undefined
  if (end === "topicEnd" && leftOut === "later") return "abortedChunks"
  const mayBeWithheld = searched.hasLaterUpload || (ofLater[0] ?? Infinity) <= elsewhere - waiting
  if (end === "limit") {
    if (!hasChunks || elsewhere <= waiting + searched.withHandlers) return undefined
    return mayBeWithheld && !searched.isAtSlowHandler ? "laterMessage" : "beyondSearch"
  }
  if (!mayBeWithheld) return undefined
  if (!searched.isAtSlowHandler) return "laterMessage"
  // A stall piles messages up, so a few are likelier the jobs of peers. Their rescue would follow without an operator anyway.
  const withPeers = ofLater.slice(-Limits.longJobs.most).reduce((sum, entries) => sum + entries, 0)
  return elsewhere - waiting <= withPeers && searched.stood < Limits.longJobs.millis ? undefined : "behindHandler"
}

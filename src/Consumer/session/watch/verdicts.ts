/** Judges why a chunked message doesn't arrive, and chooses the remedy. Pure. Times are in milliseconds. */

const minute = 60_000
const hour = 60 * minute
/** On Shared a stranded chunk silences the subscription. While other entries arrive, a pause is far more likely the producer's. */
const busyPatience = 30_000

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
  /** How often its redelivery has brought nothing new. */
  readonly releases: number
  /**
   * What the topic has after its latest chunk. `"unread"`: entries that are yet to be read. `"unknown"`: entries that can't be read.
   * `"waiting"`: its next chunk, or on Key_Shared a message that it may hold up. `"passed"`: the same, and later entries have arrived.
   */
  readonly topic: "nothing" | "unread" | "unknown" | "waiting" | "passed" | "dead"
}

/** `"release"` requests redelivery of the held chunks, which lets the broker choose the message's consumer anew. */
export const judgeHeld = (held: Held): "wait" | "read" | "release" | "remove" => {
  const { hasExpired, isSuspect, patience, quiet, releases, silence, topic, type } = held
  const isSilent = type !== "singleActive" && (silence >= patience || isSuspect)
  const hasWaited = (longest: number) =>
    isSuspect || quiet >= Math.max(patience, Math.min(patience * 2 ** releases, longest))
  if (topic === "nothing") return "wait"
  if (!held.isTraced) return type === "shared" && isSilent && hasWaited(hour) ? "release" : "wait"
  switch (topic) {
    case "unread": {
      const isOverdue = quiet >= (type === "shared" && !isSilent ? Math.max(patience, busyPatience) : patience)
      return hasExpired || isSuspect || (type !== "singleActive" && isOverdue) ? "read" : "wait"
    }
    case "unknown":
      return (isSilent || type === "keyShared") && hasWaited(hour) ? "release" : "wait"
    case "waiting":
      return isSilent && hasWaited(minute) ? "release" : "wait"
    case "passed":
      // On Exclusive and Failover a release redelivers everything.
      return hasWaited(type === "singleActive" ? hour : minute) ? "release" : "wait"
    case "dead":
      return hasExpired ? "remove" : "wait"
  }
}

/** What is known of the oldest unacknowledged message of a Shared subscription, which this consumer doesn't hold. */
export interface Oldest {
  readonly kind: "small" | "whole" | "unfinished" | "dead" | "unread"
  /** For how long it has been the oldest, with all the chunks that it has now. */
  readonly waited: number
  /** Whether the backlog has other messages while nothing arrives. The broker doesn't say whether other consumers hold them. */
  readonly mayBlockOthers: boolean
  readonly rescueAfter: number | undefined
  readonly expiry: number
  /** What the options say of an expired message. */
  readonly onExpiry: "keep" | "settle" | "redeliver"
}

/** How long the mark-delete position may stand before the watch looks for the cause. It looks every 10 seconds. */
export const stalledMillis = 35_000

/** `"rescue"`, `"dead"` and `"expired"` make this consumer take the message from the topic, and treat it so. */
export const judgeOldest = (oldest: Oldest): "wait" | "rescue" | "dead" | "expired" | "stalled" | "unfinished" => {
  const { mayBlockOthers, expiry, kind, onExpiry, rescueAfter = Infinity, waited } = oldest
  if (kind === "unfinished" || kind === "dead") {
    // A consumer that holds the chunks settles them after one expiry and the wait for its next check.
    const isOverdue = waited >= (mayBlockOthers ? expiry : expiry + minute)
    if (isOverdue && onExpiry === "settle") return "expired"
    if (kind === "dead" && onExpiry === "keep") return isOverdue ? "dead" : "wait"
    return mayBlockOthers && waited >= stalledMillis ? "stalled" : isOverdue ? "unfinished" : "wait"
  }
  if (kind !== "unread" && waited >= rescueAfter) return "rescue"
  return kind !== "small" && waited >= stalledMillis ? "stalled" : "wait"
}

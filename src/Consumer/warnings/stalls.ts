/**
 * Decides whether a consumer's application has stalled, and when to say so. Pure. Times are in seconds.
 *
 * An old message alone proves nothing, because a Stream emits hundreds at once. So a stall needs a time without progress.
 */
import type { Unsettled } from "../messages/deliveryLog.ts"

/** What a consumer knows of its application at one moment. */
export interface Sight {
  readonly now: number
  readonly isPaused: boolean
  readonly hasQueued: boolean
  readonly hasHandlers: boolean
  /** The message of the handler that has run longest. */
  readonly handled: Unsettled | undefined
  /** The message for whose codec a receive has waited longest. */
  readonly decoded: Unsettled | undefined
  /** The oldest of the messages that the application must settle one by one. */
  readonly delivered: Unsettled | undefined
  readonly takenAt: number
  readonly settledAt: number
}

export type Stall =
  | {
    readonly code: "handler_stalled" | "codec_stalled" | "message_not_settled"
    readonly since: number
    readonly message: Unsettled
  }
  | { readonly code: "nobody_receives"; readonly since: number }

/** What earlier sights have shown. */
export interface Memory {
  /** When the consumer was last seen paused. Nothing before that counts. */
  readonly pausedAt: number
  /** When the receiver queue was last seen empty. */
  readonly emptyAt: number
  /** The oldest delivered message, and when it was first seen overtaken. */
  readonly overtaken: { readonly name: string; readonly at: number } | undefined
  /** For each code: when it was last reported, and the pause until its next report. */
  readonly reported: { readonly [code in Stall["code"]]?: { readonly at: number; readonly pause: number } }
}

const longestPause = 24 * 3600

export const initial = (now: number): Memory => ({ pausedAt: now, emptyAt: now, overtaken: undefined, reported: {} })

const remember = (memory: Memory, { delivered, hasQueued, isPaused, now }: Sight): Memory => {
  const name = delivered?.isOvertaken === true ? `${delivered.topic} ${delivered.messageId}` : undefined
  return {
    ...memory,
    pausedAt: isPaused ? now : memory.pausedAt,
    emptyAt: hasQueued ? memory.emptyAt : now,
    overtaken: name === undefined ? undefined : name === memory.overtaken?.name ? memory.overtaken : { name, at: now }
  }
}

/** The application's longest time without progress, however short it is. */
const suspect = ({ emptyAt, overtaken }: Memory, sight: Sight): Stall | undefined => {
  const { decoded, delivered, handled, settledAt, takenAt } = sight
  if (sight.hasHandlers) return handled && { code: "handler_stalled", since: handled.since, message: handled }
  if (decoded !== undefined) return { code: "codec_stalled", since: decoded.since, message: decoded }
  if (delivered === undefined) return { code: "nobody_receives", since: Math.max(emptyAt, takenAt, settledAt) }
  // Progress with later messages doesn't count for one that they have overtaken.
  const since = Math.max(delivered.since, Math.min(settledAt, overtaken?.at ?? Infinity))
  return { code: "message_not_settled", since, message: delivered }
}

/** Returns the stall to report now, if any. The first report comes after `limit`, and the pauses between later ones double. */
export const step = (before: Memory, sight: Sight, limit: number): readonly [Memory, Stall | undefined] => {
  const { now } = sight
  const memory = remember(before, sight)
  const stall = suspect(memory, sight)
  if (stall === undefined || now - Math.max(stall.since, memory.pausedAt) < limit) return [memory, undefined]
  const last = memory.reported[stall.code]
  if (last !== undefined && now - last.at < last.pause) return [memory, undefined]
  // The pauses begin anew only after a quiet day, or an application that is always too slow would fill the log.
  const isAnew = last === undefined || now - last.at > last.pause + longestPause
  const pause = isAnew ? 2 * limit : Math.min(longestPause, 2 * last.pause)
  return [{ ...memory, reported: { ...memory.reported, [stall.code]: { at: now, pause } } }, stall]
}

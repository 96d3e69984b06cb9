/**
 * The send timeout: finds the sends that have timed out, and gives each the error that explains why.
 */
import * as Duration from "effect/Duration"
import * as PulsarError from "../../PulsarError.ts"
import type { OpenBatch } from "./openBatch.ts"
import type { Deps, SendState } from "./state.ts"

/**
 * Restarts the timeouts that depend on more than a send's own receipts. Flowing bytes are progress for a chunked or streamed message.
 * All progress of the pipeline counts for a spooled message or a sink's send, and for the sends behind it. No time counts
 * behind a value whose codec has its own timeout, as while a claim check stores it.
 */
export const creditProgress = (state: SendState, now: number, isFlowing: boolean): void => {
  const flowedAt = isFlowing ? now : -Infinity
  if (isFlowing) {
    state.pauses.onProgress(flowedAt)
    for (const message of [state.current, ...Array.from(state.pending, ({ unbatched }) => unbatched)]) {
      if (message !== undefined && (message.isChunked || message.source !== undefined)) {
        message.group.progressedAt = flowedAt
      }
    }
  }
  let [isPatient, isBehindCodec] = [false, false]
  for (const group of state.sends.all) {
    if (group.progressedAt === Infinity) isBehindCodec ||= group.waiting > 0
    else if (isBehindCodec) group.progressedAt = now
    isPatient ||= group.isPatient || group.items?.[0]?.source?.isSpooled === true
    // A codec that hangs must still time out.
    if (isPatient && group.items !== undefined) {
      group.progressedAt = Math.max(group.progressedAt, state.progressedAt, flowedAt)
    }
  }
}

/** The end of a timeout's error. */
export const repeatIsOvertaken = "Later sends go on, and can overtake a repeat; " +
  "where the order matters, await each send of a key before the next, or set sendTimeout: 0"

/** Fails the chunked message that has paused for too long. Returns false if there is none. */
export const failPaused = ({ settings }: Deps, state: SendState): boolean => {
  const { found } = state.pauses
  if (found === undefined) return false
  const afterMillis = Duration.toMillis(settings.sendTimeout)
  const message =
    `the send stood still for ${Math.round(found.millis)} ms between two chunks, as in a frozen or blocked process, ` +
    "so consumers may have given up its first chunks; send it again. " + repeatIsOvertaken
  state.failEntries([], state.error(new PulsarError.TimeoutError({ message, afterMillis })), [found.message])
  return true
}

/** Fails the sends that have made no progress within the timeout. Returns false if there are none. */
export const failLateSends = (
  { budget, now, settings, whyNoReceipt }: Deps,
  state: SendState,
  batch: OpenBatch
): boolean => {
  const timeout = Duration.toMillis(settings.sendTimeout)
  if (timeout === 0 || state.sends.size === 0) return false
  const deadline = now() - timeout
  const { current } = state
  const isBehindEncoding = state.queue.isEncoding
  const waitsForMemory = state.limits.lacksMemory && state.pending.length === 0
  const expired = state.pending.expire(deadline)
  const waiting = state.queue.expire(deadline)
  const batched = batch.container.count > 0 && batch.container.progressedAt <= deadline
  // A chunked message that is waiting to write its next chunk may have no pending entry, so check it separately.
  const stuck = current !== undefined && current.group.progressedAt <= deadline && !state.isPending(current)
    ? [current]
    : []
  if (expired.length === 0 && waiting.length === 0 && !batched && stuck.length === 0) return false
  const late = (why: string) =>
    state.error(new PulsarError.TimeoutError({ message: `${why}. ${repeatIsOvertaken}`, afterMillis: timeout }))
  // Share one error per cause, because a thousand sends may time out at once.
  if (stuck.length > 0 && stuck[0].isIncomplete && !stuck[0].hasNext) {
    state.failEntries([], late(`the stream gave nothing for ${timeout} ms`), stuck)
  }
  const noReceipt = late(`no receipt within ${timeout} ms: ${whyNoReceipt(deadline)}. The message may still be stored`)
  const noRoom = waitsForMemory
    ? late(
      `waited ${timeout} ms for memory: other producers of this client hold ${budget.used} bytes without receipts, ` +
        `and memoryLimit is ${budget.limit}; find the producer that is stuck, or raise memoryLimit`
    )
    : noReceipt
  state.failEntries(expired, noReceipt)
  state.failEntries([], noRoom, stuck)
  const behind = current?.source?.isSpooled === false
    ? late(
      `waited ${timeout} ms behind a message that comes from a stream; give streams a producer of their own, or spool: true`
    )
    : isBehindEncoding
    ? late(`waited ${timeout} ms behind a value that is being encoded`)
    : noRoom
  state.failWaiting(
    waiting.filter(({ items }) => items === undefined),
    late(`encoding the value took more than ${timeout} ms`)
  )
  state.failWaiting(waiting.filter(({ items }) => items !== undefined), behind)
  if (batched) batch.fail(noReceipt)
  return true
}

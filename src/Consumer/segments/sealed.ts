/**
 * Looks after the session of a sealed segment until it ends. Its children wait for that, so whatever holds it up must be cleared, or told.
 */
import * as Effect from "effect/Effect"
import { logWarning } from "../../Warnings/log.ts"
import type { ConsumerSession } from "../session/session.ts"

const secondsToWarn = 60

/** `holdsBack` is whether other segments wait for this one. */
export const tendSealed = Effect.fnUntraced(function*(session: ConsumerSession, holdsBack: boolean) {
  const { ackSender, buffer, entryReader, position, settings: { baseTopic, segment, subscribe }, stats } = session
  /** The chunked messages whose last chunk is stored. */
  const whole = new Set<string>()
  let before = ""
  let quietSeconds = 0
  while (!session.end.isReached) {
    ackSender.flush()
    yield* Effect.sleep("1 second")
    const now = `${position.cursor.furthest?.entryId} ${stats.acknowledged}`
    const isWaitingForApplication = buffer.permits.accountUnsafe.isPaused || buffer.permits.isExhausted
    quietSeconds = now === before && !isWaitingForApplication ? quietSeconds + 1 : 0
    before = now
    if (quietSeconds > 0) yield* entryReader.chunks.acknowledgeCutMessages(whole)
    if (quietSeconds !== secondsToWarn || !holdsBack || buffer.permits.accountUnsafe.queued > 0) continue
    yield* logWarning(
      "segment_holds_back",
      baseTopic,
      `${baseTopic}: the sealed segment ${segment} has had a backlog of subscription ${subscribe.subscription} for ` +
        `${secondsToWarn} s, and later messages of its keys wait for that; acknowledge its last messages without waiting for more`
    )
  }
})

/**
 * Looks after the session of a sealed segment until it ends. Its children wait for that, so whatever holds it up must be cleared, or told.
 */
import * as Effect from "effect/Effect"
import { logWarning } from "../../Warnings/log.ts"
import type { ConsumerSession } from "../session/session.ts"

const secondsToWarn = 60

/** `holdsBack` is whether other segments wait for this one. */
export const tendSealed = Effect.fnUntraced(function*(session: ConsumerSession, holdsBack: boolean) {
  const { ackSender, buffer: { permits }, entryReader, position, settings: { baseTopic, segment, subscribe }, stats } =
    session
  const progress = () => `${position.cursor.furthest?.entryId} ${stats.acknowledged}`
  /** The chunked messages whose last chunk is stored. */
  const whole = new Set<string>()
  session.end.onSealed()
  // Each generation of segments that an earlier consumer has drained would otherwise cost a second.
  if (session.subscription.beganAtEnd) yield* session.end.confirm()
  for (let quietSeconds = 0; !session.end.isReached;) {
    ackSender.flush()
    const before = progress()
    yield* Effect.sleep("1 second")
    if (progress() !== before || permits.accountUnsafe.isPaused || permits.isExhausted) {
      quietSeconds = 0
      continue
    }
    yield* entryReader.chunks.acknowledgeCutMessages(whole)
    // A broker doesn't always announce the end, for example after a seek to it.
    if (++quietSeconds <= 3 || quietSeconds % 10 === 0) yield* session.end.confirm()
    if (quietSeconds !== secondsToWarn || !holdsBack || permits.accountUnsafe.queued > 0) continue
    yield* logWarning(
      "segment_holds_back",
      baseTopic,
      `${baseTopic}: the sealed segment ${segment} has had a backlog of subscription ${subscribe.subscription} for ` +
        `${secondsToWarn} s, and later messages of its keys wait for that; acknowledge its last messages without waiting for more`
    )
  }
})

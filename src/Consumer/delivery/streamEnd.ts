/**
 * A broker announces the end of a terminated topic only when everything is acknowledged. An application that acknowledges after its
 * Stream's end would wait for ever. So a Stream that has emitted the whole backlog checks for termination itself.
 */
import * as Effect from "effect/Effect"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { Sessions } from "../sessions.ts"
import type { UnsettledMessages } from "./unsettledMessages.ts"

/** The pause between two looks at the Stream doubles, from the first value to the longest. */
const lookMillis = { first: 1000, longest: 60_000 }
/** A check costs the broker a subscription, so while no message arrives, the pause between checks goes on doubling up to this. */
const longestCheckMillis = 3_600_000

/** Waits until all topics are terminated, and the Stream's unsettled messages are all that is left of them. */
export const untilBacklogIsEmitted = Effect.fnUntraced(function*(
  unsettled: UnsettledMessages,
  { queue, sessions }: { readonly queue: MessageQueue; readonly sessions: Sessions }
) {
  let look = lookMillis.first
  let pause = 0
  let waited = 0
  let pullsAtCheck = 0
  while (true) {
    const { pulls } = unsettled
    yield* Effect.sleep(look)
    waited += look
    if (unsettled.pulls !== pulls) continue
    look = Math.min(lookMillis.longest, 2 * look)
    if (pulls !== pullsAtCheck) pause = 0
    // Only a Stream that waits for a message needs its end, and one with a slow handler doesn't wait.
    if (waited < pause || !queue.isEmpty || !queue.isAwaited) continue
    const counts = unsettled.countEntries()
    if (counts.size > 0 && (yield* haveEnded(sessions, counts))) return
    pause = Math.min(longestCheckMillis, Math.max(look, 2 * pause))
    waited = 0
    pullsAtCheck = pulls
  }
})

const haveEnded = Effect.fnUntraced(
  function*(sessions: Sessions, counts: ReturnType<UnsettledMessages["countEntries"]>) {
    for (const session of sessions.all) {
      const { end } = session
      if (!end.isReached && !(yield* end.isReadToEnd?.(counts.get(session) ?? 0) ?? Effect.succeed(false))) return false
    }
    return true
  }
)

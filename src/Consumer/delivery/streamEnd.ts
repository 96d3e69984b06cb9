/**
 * A broker announces the end of a terminated topic only when everything is acknowledged. An application that acknowledges after its
 * Stream's end would wait for ever. So a Stream that has emitted the whole backlog checks for termination itself.
 */
import * as Effect from "effect/Effect"
import type { MessageQueue } from "../messages/messageQueue.ts"
import type { Sessions } from "../sessions.ts"
import type { UnsettledMessages } from "./unsettledMessages.ts"

/** The pause between two looks at the Stream doubles, from the first value to the longest. */
const lookMillis = { first: 1000, longest: 60_000 }
/** A check costs the broker a subscription, so the pause between checks goes on doubling up to this. */
const longestCheckMillis = 3_600_000

/** Waits until all topics are terminated, and the Stream's unsettled messages are all that is left of them. */
export const untilBacklogIsEmitted = Effect.fnUntraced(function*(
  unsettled: UnsettledMessages,
  { queue, sessions }: { readonly queue: MessageQueue; readonly sessions: Sessions }
) {
  let look = lookMillis.first
  let pause = 0
  let waited = 0
  let mostHeld = 0
  let pullsAtCheck = 0
  while (true) {
    const { pulls } = unsettled
    yield* Effect.sleep(look)
    waited += look
    if (unsettled.pulls !== pulls) continue
    look = Math.min(lookMillis.longest, 2 * look)
    const counts = queue.isEmpty ? unsettled.countEntries() : undefined
    if (counts === undefined || counts.size === 0) continue
    // An application that acknowledges only at the end holds ever more. One with slow handlers doesn't, and needs no check.
    const held = [...counts.values()].reduce(
      (sum: number, count) => sum + (count === "uncounted" ? Infinity : count),
      0
    )
    if (held > mostHeld || (held === Infinity && pulls !== pullsAtCheck)) pause = 0
    if (waited < pause) continue
    if (yield* haveEnded(sessions, counts)) return
    pause = Math.min(longestCheckMillis, Math.max(look, 2 * pause))
    waited = 0
    mostHeld = Math.max(mostHeld, held)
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

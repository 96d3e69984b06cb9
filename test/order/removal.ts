/** Takes messages out of the backlog behind the consumers' backs. Each call returns the position up to which none is left. */
import { Effect, Schedule } from "effect"
import { comparePositions, type EntryId, type MessageId } from "../../src/MessageId.ts"
import type { PulsarAdmin } from "../../src/PulsarAdmin.ts"

/** A broker refuses admin calls while it loads the topic. */
const patiently = Effect.retry({ schedule: Schedule.spaced(250), times: 40 })

const markOf = (admin: PulsarAdmin, part: string) =>
  Effect.map(patiently(admin.topics.internalStats(part)), (parts): EntryId => {
    const [ledgerId, entryId] = Object.values(parts)[0].cursors["s"].markDeletePosition.split(":").map(BigInt)
    return { ledgerId, entryId }
  })

/** An operator skips a part's oldest entries, or all of them. */
export const skip = (admin: PulsarAdmin, part: string, entries: number | "all") =>
  Effect.andThen(
    patiently(
      entries === "all" ? admin.subscriptions.skipAll(part, "s") : admin.subscriptions.skip(part, "s", entries)
    ),
    markOf(admin, part)
  )

/** Moves the cursor as a TTL does, but to a given message, because a broker looks for old messages only every five minutes. */
export const expireUpTo = (admin: PulsarAdmin, part: string, id: MessageId) => {
  const path = `${part.replace("://", "/")}/subscription/s/expireMessages`
  const body = { ledgerId: Number(id.ledgerId), entryId: Number(id.entryId), partitionIndex: id.partition }
  // The broker answers before it has moved the cursor, and refuses if there is nothing to expire.
  return Effect.andThen(Effect.ignore(admin.request("POST", path, body)), markOf(admin, part)).pipe(
    Effect.repeat({ until: (mark) => comparePositions(mark, id) >= 0, schedule: Schedule.spaced(100) }),
    Effect.timeout("1 minute")
  )
}

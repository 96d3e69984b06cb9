/**
 * Reads the metadata of a sealed segment's last entries: for a producer whose receipts were lost, and for a consumer that waits for a
 * last chunk.
 */
import * as Effect from "effect/Effect"
import { Completion } from "../../internal/completion.ts"
import { entryFromProto } from "../../MessageId.ts"
import { decodeEntry } from "../../Protocol/frame.ts"
import type { MessageIdData, MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import type { Unknown } from "./answer.ts"
import { type Asker, type Place, subscribeTemporarily } from "./temporarySubscription.ts"

const permits = 1000

/**
 * Shows `visit` each entry from a position on, until it returns true or the segment ends. The broker tells the end only when all is
 * acknowledged, and no transaction is open there. Its answer to GET_LAST_MESSAGE_ID can be outdated.
 */
export const readSealed = Effect.fnUntraced(
  function*(asker: Asker, place: Place, visit: (metadata: MessageMetadata, id: MessageIdData) => boolean) {
    const done = new Completion<void, Unknown>()
    let last: MessageIdData | undefined
    let used = 0
    const { acknowledgeUpTo, grant } = yield* subscribeTemporarily(asker, place, {
      onMessage: ({ messageId }, body) => {
        const entry = decodeEntry(body, false)
        last = messageId
        used += entry._tag === "Success" ? Math.max(1, entry.success.metadata.numMessagesInBatch) : 1
        if (entry._tag === "Success" && visit(entry.success.metadata, messageId)) done.resolve(Effect.void)
      },
      onReadEnd: () => {
        if (done.isDone) return
        acknowledgeUpTo(entryFromProto(last!))
        grant(used)
        used = 0
      },
      onEndOfTopic: () => done.resolve(Effect.void),
      onLost: (unknown) => done.resolve(Effect.fail(unknown))
    })
    grant(permits)
    yield* done.await
  },
  Effect.scoped
)

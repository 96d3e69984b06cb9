/**
 * A temporary subscription with one permit. It shows facts for which the protocol has no request: whether a topic is terminated,
 * whether the broker can deliver the next entry at all, and which entry that is.
 */
import * as Effect from "effect/Effect"
import { Completion } from "../../internal/completion.ts"
import { entryFromProto, type EntryId } from "../../MessageId.ts"
import { decodeEntry } from "../../Protocol/frame.ts"
import * as Uint64 from "../../Protocol/uint64.ts"
import { type Answer, orUnknown, type Unknown } from "./answer.ts"
import { type Asker, type Place, subscribeTemporarily } from "./temporarySubscription.ts"

export interface ProbedEntry extends EntryId {
  readonly messages: number
  /** Infinity for a damaged entry. */
  readonly publishTime: number
  /** 0 for an entry without a delay. */
  readonly deliverAt: number
  /** 0 for an entry that is no chunk. */
  readonly chunkId: number
  readonly uuid: string
}

/**
 * `"silent"` rules out a slow network, because the broker has answered later requests. It doesn't rule out slow storage, a rate
 * limit or an open transaction, so it never proves that there is no entry.
 */
export type Probed = ProbedEntry | "endOfTopic" | "silent"

export const openProbe = Effect.fnUntraced(function*(asker: Asker, place: Place) {
  const result = new Completion<Probed, Unknown>()
  const { close, grant, last } = yield* subscribeTemporarily(asker, place, {
    onMessage: ({ messageId }, body) => {
      const entry = decodeEntry(body, false)
      const metadata = entry._tag === "Success" ? entry.success.metadata : undefined
      const publishTime = metadata === undefined ? Infinity : Uint64.toNumber(metadata.publishTime)
      const messages = metadata?.numMessagesInBatch ?? 1
      const deliverAt = metadata === undefined ? 0 : Uint64.toNumber(metadata.deliverAtTime)
      const { chunkId = 0, uuid = "" } = metadata ?? {}
      result.resolve(Effect.succeed({ ...entryFromProto(messageId), chunkId, deliverAt, messages, publishTime, uuid }))
    },
    onEndOfTopic: () => result.resolve(Effect.succeed("endOfTopic")),
    onLost: (unknown) => result.resolve(Effect.fail(unknown))
  })
  grant(1)
  const listen = (millis: number): Answer<Probed> =>
    Effect.raceFirst(result.await, Effect.as(orUnknown(asker.connection.waitOnBroker(millis)), "silent" as const))
  return { close, last, listen }
})

export const probe = (asker: Asker, place: Place, millis: number): Answer<Probed> =>
  Effect.scoped(Effect.flatMap(openProbe(asker, place), ({ listen }) => listen(millis)))

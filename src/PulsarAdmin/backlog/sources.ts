/**
 * Two ways to read entries without consuming them. A peek needs only the admin API. But it takes a request for each entry, and a broker
 * never answers it for a compressed chunk.
 */
import * as Effect from "effect/Effect"
import { isChunk } from "../../Chunking/reducer.ts"
import { orFail } from "../../Client/inquiry/answer.ts"
import { readEntries } from "../../Client/inquiry/readEntries.ts"
import { type EntryId, keyOf } from "../../MessageId.ts"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { Internals } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Call, Topics } from "../admin.ts"
import { entryAt, type Storage, type unacknowledgedOf } from "../storage.ts"
import type { Entry } from "./tally.ts"

/** Shows `visit` these adjacent entries in order, until it returns true. It may leave out those that no consumer gets. */
export type Source<E = PulsarError.PulsarError> = (
  ids: ReadonlyArray<EntryId>,
  visit: (entry: Entry) => boolean
) => Effect.Effect<void, E>

/** Peeks by id, because a peek at a subscription could recreate a reader's. */
export const byPeeks = (topics: Topics, partition: string): Source =>
  Effect.fnUntraced(function*(ids, visit) {
    for (const id of ids) {
      const messages = yield* topics.peek(partition, id)
      const { chunk, chunkUuid: uuid = "", deliverAt, publishTime = 0 } = messages.at(0) ?? {}
      const bytes = messages.reduce((sum, { payload }) => sum + (payload?.length ?? 0), 0)
      if (
        visit({ id, bytes, messages: messages.length, publishTime, deliverAt, chunk: chunk && { ...chunk, uuid } })
      ) return
    }
  })

const failAt = (id: EntryId, topic: string): Call<never> =>
  Effect.fail(
    PulsarError.make("read", new PulsarError.ProtocolError({ message: `entry ${keyOf(id)} is damaged` }), topic)
  )

/** Reads through a temporary subscription. It fails at a damaged entry, which may be any message's chunk. */
export const byClient = (client: Internals, topic: string, subscription: string): Source =>
  Effect.fnUntraced(function*(ids, visit) {
    const connection = yield* client.pool.get(yield* client.lookup.broker(topic))
    const asker = { connection, topic, subscription, nextConsumerId: client.nextConsumerId }
    let isDamaged = false
    const stretch = { purpose: "backlog", from: ids[0], until: ids.at(-1)! }
    const reached = yield* orFail(readEntries(asker, stretch, ({ bytes, content, id }) => {
      if (content === undefined) return isDamaged = true
      const { metadata, metadata: { chunkId: index, numChunksFromMsg: count, uuid } } = content
      return visit({
        id,
        bytes,
        messages: Math.max(1, metadata.numMessagesInBatch),
        publishTime: Uint64.toNumber(metadata.publishTime),
        deliverAt: Uint64.toNumber(metadata.deliverAtTime),
        chunk: isChunk(metadata) ? { uuid, index, count } : undefined
      })
    }))
    if (isDamaged) return yield* failAt(reached, topic)
  }, Effect.scoped)

const maxIdsAtOnce = 5000

/** Reads ranges of entries until `visit` returns true. Succeeds with whether it has read them all. */
export const readRanges = Effect.fnUntraced(function*<E>(
  source: Source<E>,
  storage: Storage,
  ranges: ReturnType<typeof unacknowledgedOf>,
  visit: (entry: Entry) => boolean
) {
  let stoppedAt: EntryId | undefined
  for (const [from, to] of ranges) {
    for (let at = from; at < to; at += maxIdsAtOnce) {
      const ids = Array.from({ length: Math.min(maxIdsAtOnce, to - at) }, (_, i) => entryAt(storage, at + i)!)
      yield* source(ids, (entry) => (stoppedAt = visit(entry) ? entry.id : undefined) !== undefined)
      if (stoppedAt !== undefined) return keyOf(stoppedAt) === keyOf(entryAt(storage, ranges.at(-1)![1] - 1)!)
    }
  }
  return true
})

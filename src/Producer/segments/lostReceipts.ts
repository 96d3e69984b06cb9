/**
 * Finds out which entries a sealed segment has stored, when their receipts were lost. Deduplication can't tell, because a child knows
 * nothing of its parent's sequence ids.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { orFail } from "../../Client/inquiry/answer.ts"
import { readSealed } from "../../Client/inquiry/sealedEntries.ts"
import { whyOf } from "../../Client/observing/outages.ts"
import * as Supervisor from "../../Client/sessions/supervisor.ts"
import { earliest, entryFromProto } from "../../MessageId.ts"
import type { MessageIdData, MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { Internals } from "../../PulsarClient.ts"
import { logWarning } from "../../Warnings/log.ts"
import { decodeMetadataOf } from "../entryWriter.ts"
import { longestClose } from "../options.ts"
import type { ProducerSession } from "../session.ts"

/** The time tells this producer's entry from that of an earlier one with the same name and sequence ids. */
const identityOf = ({ chunkId, producerName, publishTime, sequenceId }: MessageMetadata): string =>
  `${Uint64.toNumber(sequenceId)} ${chunkId} ${Uint64.toNumber(publishTime)} ${producerName}`

/** Gives the stored entries their receipts. A transaction's entries can't be read before it ends, so it aborts at the hand-over. */
export const findLostReceipts = Effect.fnUntraced(function*(session: ProducerSession, client: Internals) {
  const { pipeline: { receipts }, settings, settings: { baseTopic, topic } } = session
  const doubtful = receipts.inDoubt.filter(({ transaction }) => transaction === undefined)
  if (doubtful.length === 0) return
  const wanted = new Map(doubtful.map((entry) => [identityOf(decodeMetadataOf(entry)), entry]))
  const found = new Map<object, MessageIdData>()
  const visit = (metadata: MessageMetadata, id: MessageIdData) => {
    const entry = metadata.producerName === session.name ? wanted.get(identityOf(metadata)) : undefined
    if (entry !== undefined) found.set(entry, id)
    return found.size === wanted.size
  }
  // Leave the sends most of their time, for the case that they must be sent again.
  const time = Duration.min(client.operationTimeout, Duration.divideUnsafe(longestClose(settings), 3))
  const read = Effect.scoped(Effect.gen(function*() {
    const connection = yield* client.pool.get(yield* client.lookup.broker(topic))
    const asker = { connection, topic, subscription: "reader", nextConsumerId: client.nextConsumerId }
    const from = receipts.lastId === undefined ? earliest : entryFromProto(receipts.lastId)
    yield* orFail(readSealed(asker, { from, purpose: "receipts" }, visit))
  }))
  yield* Effect.catch(Supervisor.retryCreate(topic, read, yield* Supervisor.deadlineIn(time), client), (error) => {
    const count = doubtful.reduce((sum, entry) => found.has(entry) ? sum : sum + entry.count, 0)
    const why = error.reason._tag === "TimeoutError" ? "its end didn't come in time" : whyOf(error)
    return logWarning(
      "resent_after_seal",
      baseTopic,
      `${baseTopic}: up to ${count} messages may be stored twice. Their receipts were lost, and the sealed segment ` +
        `${settings.segment} could not be read (${why}); let the producer's role consume, or raise sendTimeout`
    )
  })
  receipts.onFound(found)
})

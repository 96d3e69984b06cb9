/**
 * Takes chosen messages out of a backlog, for `skip --id` and `letters drop`.
 *
 * The admin API can only move a cursor. So the command joins the subscription as a consumer that asks for no message, and
 * acknowledges the ids.
 */
import * as Effect from "effect/Effect"
import * as Consumer from "../../Consumer.ts"
import type { Envelope } from "../../Message.ts"
import { MessageId } from "../../MessageId.ts"
import * as Client from "../client.ts"
import type { AdminConnection } from "../input/flags.ts"
import { rawTopic } from "../messages/reading.ts"
import * as Errors from "../output/errors.ts"
import { counted } from "../output/table.ts"
import { type Backlog, findBacklog, isWaiting, partitionOf } from "./backlog.ts"
import { entries } from "./cursorPlan.ts"

export const entryOf = ({ entryId, ledgerId, partition }: MessageId) => new MessageId(ledgerId, entryId, partition)

/** The number of messages in a delivery. An encrypted batch is one delivery of several messages. */
export const countOf = ({ messageId, raw }: Envelope): number =>
  messageId.batchIndex < 0 ? Math.max(1, raw[0].numMessagesInBatch) : 1

/** Sorts the ids of messages into whole entries and parts of batches. Pure. */
export const splitBatches = (ids: ReadonlyArray<MessageId>) => {
  const groups = [...Map.groupBy(ids, (id) => String(entryOf(id))).values()]
  const isPart = ({ 0: first, length }: ReadonlyArray<MessageId>) => first.batchIndex >= 0 && length < first.batchSize
  return {
    whole: groups.filter((same) => !isPart(same)).map(([id]) => id.batchIndex < 0 ? id : entryOf(id)),
    parts: groups.filter(isPart).flat()
  }
}

const types: Readonly<Record<string, "shared" | "failover" | "keyShared" | undefined>> = {
  Shared: "shared",
  Failover: "failover",
  Key_Shared: "keyShared"
}

/** The lowest priority level, so that joining a Failover subscription doesn't displace its active consumer. */
const lowestPriority = 1_000_000

/**
 * Plans the acknowledgement of single messages. `ids` must come from a reader, because only such ids include their batch's
 * size and their chunks.
 */
export const planDrop = Effect.fnUntraced(function*(
  command: string,
  input: AdminConnection & { readonly topic: string },
  backlog: Backlog,
  ids: ReadonlyArray<MessageId>
) {
  const { stats, subscription } = backlog
  const { parts, whole } = splitBatches(ids)
  const partitions = Array.from(
    Map.groupBy([...whole, ...parts], (id) => partitionOf(backlog, id)!),
    ([topic, ids]) => {
      const own = (stats.partitions[topic] ?? stats).subscriptions[subscription]
      return { topic, ids, type: types[own?.type], isConsumed: own?.consumers.length > 0 }
    }
  )
  if (partitions.some(({ isConsumed, type }) => isConsumed && type === undefined)) {
    return yield* Errors.failure(
      `${subscription} has an Exclusive consumer, so no other client can acknowledge a message; stop that consumer first`
    )
  }
  const partsNote =
    `${counted(parts.length, "message is", "messages are")} only a part of a batch, and may be redelivered ` +
    "unless the broker has batch index acknowledgement; an id without its fourth number drops the whole batch"
  return {
    entries: whole.reduce((sum, { chunks }) => sum + (chunks?.length ?? 1), 0),
    details: [
      parts.length > 0 && partsNote,
      partitions.some(({ isConsumed }) => isConsumed) && "connected consumers may still handle what they have received"
    ].filter((line) => line !== false),
    /**
     * Joins the subscription, and returns the effect that acknowledges the messages. So if the broker refuses the
     * consumer, nothing has been changed yet.
     */
    join: Effect.map(
      Effect.forEach(partitions, ({ ids, topic, type }) =>
        Effect.map(
          Consumer.make({
            topic: rawTopic(topic),
            subscription,
            type,
            priorityLevel: lowestPriority,
            createTopic: false,
            initialPosition: "earliest",
            startPaused: true,
            ackReceipt: true,
            batchIndexAck: true
          }),
          (consumer) => consumer.ackAll(ids)
        )),
      (acks) => Effect.all(acks, { discard: true })
    ),
    check: Effect.map(Client.runAdmin(command, input, findBacklog(input.topic, subscription)), (now) => {
      const waits = (messageId: MessageId) => isWaiting(now, { messageId, topic: partitionOf(backlog, messageId)! })
      const left = whole.filter(waits).length
      return [
        left > 0 && `${entries(left)} that the plan drops are still in the backlog; look with read --subscription`,
        parts.some(waits) && partsNote
      ].filter((line) => line !== false)
    })
  }
})

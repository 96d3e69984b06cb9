/**
 * Takes chosen messages out of a backlog, for `skip --id` and `letters drop`.
 *
 * The admin API can only move a cursor. So the command joins the subscription as a consumer that asks for no message, and
 * acknowledges the ids. An Exclusive consumer lets nobody join, and there a move serves for the oldest entries.
 */
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import * as Consumer from "../../Consumer.ts"
import type { Envelope } from "../../Message.ts"
import { compareEntries, MessageId } from "../../MessageId.ts"
import { isPadded, paddedText, subscriptionCure } from "../../options/padding.ts"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { onTopic } from "../../PulsarAdmin/names.ts"
import { countBefore, unacknowledgedOf } from "../../PulsarAdmin/storage.ts"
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

const lastOf = (ids: ReadonlyArray<MessageId>): MessageId => ids.toSorted(compareEntries).at(-1)!

const countEntries = (ids: ReadonlyArray<MessageId>): number =>
  ids.reduce((sum, { chunks }) => sum + (chunks?.length ?? 1), 0)

/** Whether no other entry waits before the last of these. */
const areOldest = ({ storages, subscription }: Backlog, topic: string, ids: ReadonlyArray<MessageId>): boolean => {
  const storage = storages[topic]
  const end = countBefore(storage, lastOf(ids)) + 1
  return countEntries(ids) ===
    unacknowledgedOf(storage, storage.cursors[subscription]).reduce(
      (sum, [from, to]) => sum + Math.max(0, Math.min(to, end) - from),
      0
    )
}

/**
 * Drops all entries up to a position. A skip by count would hit other entries if these had just been acknowledged, and a reset would
 * repeat the later messages.
 */
const expireUpTo = Effect.fnUntraced(function*(topic: string, subscription: string, messageId: MessageId) {
  const { request } = yield* PulsarAdmin.PulsarAdmin
  const { entryId, ledgerId, partition: partitionIndex } = messageId
  // A broker decodes the name twice.
  const route = `subscription/${encodeURIComponent(encodeURIComponent(subscription))}/expireMessages`
  yield* onTopic(
    "subscriptions.expire",
    topic,
    ({ path }) => request("POST", `${path}/${route}`, { ledgerId, entryId, partitionIndex })
  )
  // The broker finishes in the background.
  yield* Effect.ignore(Effect.repeat(findBacklog(topic, subscription), {
    while: (now) => isWaiting(now, { messageId, topic }),
    schedule: Schedule.spaced("100 millis"),
    times: 50
  }))
})

/**
 * Plans the acknowledgement of single messages. `ids` must include their batch's size and their chunks, as a reader's do.
 * `areBroken` says that all lack chunks, so that no handler has one.
 */
export const planDrop = Effect.fnUntraced(function*(
  command: string,
  input: AdminConnection & { readonly topic: string },
  backlog: Backlog,
  ids: ReadonlyArray<MessageId>,
  areBroken = false
) {
  const { stats, subscription } = backlog
  // A consumer would be refused only after the command has sent its copies.
  if (isPadded(subscription)) return yield* Errors.usage(`--subscription ${paddedText(subscription, subscriptionCure)}`)
  const { parts, whole } = splitBatches(ids)
  const partitions = Array.from(
    Map.groupBy([...whole, ...parts], (id) => partitionOf(backlog, id)!),
    ([topic, ids]) => {
      const own = (stats.partitions[topic] ?? stats).subscriptions[subscription]
      const [type, isConsumed] = [types[own?.type], own?.consumers.length > 0]
      // The broker refuses a consumer whose Key_Shared policy differs from that of the others.
      const keyShared = type === "keyShared" ? { allowOutOfOrder: own.allowOutOfOrderDelivery } : undefined
      return { topic, ids, type, keyShared, isConsumed, isClosed: isConsumed && type === undefined }
    }
  )
  if (partitions.some(({ ids, isClosed, topic }) => isClosed && !(areBroken && areOldest(backlog, topic, ids)))) {
    return yield* Errors.failure(
      `${subscription} has an Exclusive consumer, so no other client can acknowledge a message; stop that consumer first` +
        (areBroken
          ? ", or wait until no other message waits before or between these chunks; stats then names the command"
          : "")
    )
  }
  const moves = partitions.filter(({ isClosed }) => isClosed).map(({ ids, topic }) =>
    Client.runAdmin(command, input, expireUpTo(topic, subscription, lastOf(ids)))
  )
  const partsNote =
    `${counted(parts.length, "message is", "messages are")} only a part of a batch, and may be redelivered ` +
    "unless the broker has batch index acknowledgement; an id without its fourth number drops the whole batch"
  const consumed = areBroken ? [] : partitions.filter(({ isConsumed }) => isConsumed).map(({ topic }) => topic)
  return {
    entries: countEntries(whole),
    /** The partitions whose consumers may have received one of the messages. */
    consumed,
    details: [
      parts.length > 0 && partsNote,
      consumed.length > 0 && "connected consumers may still handle what they have received"
    ].filter((line) => line !== false),
    /**
     * Joins the subscription, and returns the effect that acknowledges the messages. So if the broker refuses the
     * consumer, nothing has been changed yet.
     */
    join: Effect.map(
      Effect.forEach(partitions.filter(({ isClosed }) => !isClosed), ({ ids, keyShared, topic, type }) =>
        Effect.map(
          Consumer.make({
            topic: rawTopic(topic),
            subscription,
            type,
            keyShared,
            priorityLevel: lowestPriority,
            createTopic: false,
            initialPosition: "earliest",
            startPaused: true,
            ackReceipt: true,
            batchIndexAck: true
          }),
          (consumer) => consumer.ackAll(ids)
        )),
      (acks) => Effect.all([...acks, ...moves], { discard: true })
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

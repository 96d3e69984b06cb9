/**
 * Reads along on a worker's connections, and records what the broker delivers and takes away. So the judge knows when a worker has
 * heard of a loss without asking the client, and without guessing how slow the broker was.
 */
import { Result } from "effect"
import { entryFromProto, keyOf } from "../../src/MessageId.ts"
import { decodeFrame, type Frame } from "../../src/Protocol/frame.ts"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import type { Tap } from "./link.ts"
import type { Loss, Moment, Record } from "./record.ts"

/** `FrameSplitter` would take buffers from the pool, and so change what `poolMessages` does. */
const commandReader = (onCommand: (command: Frame["command"]) => void) => {
  let rest = Buffer.alloc(0)
  return (bytes: Uint8Array) => {
    rest = Buffer.concat([rest, bytes])
    while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE()) {
      const frame = rest.subarray(4, 4 + rest.readUInt32BE())
      rest = rest.subarray(4 + frame.length)
      onCommand(Result.getOrThrow(decodeFrame(frame)).command)
    }
  }
}

const idOf = ({ consumerId }: { readonly consumerId: Parameters<typeof Uint64.toNumber>[0] }) =>
  String(Uint64.toNumber(consumerId))

/** The result makes the tap of one connection. */
export const tapsOf = (record: Record, now: () => Moment, worker: string, subscription: string) => (): Tap => {
  /** The subscription's consumers by their ids. A reading of stored chunks has a subscription of its own. */
  const consumers = new Map<string, { readonly part: string; hasMessages: boolean }>()
  let openQuestions = 0
  const lose = (id: string, cause: Loss["cause"]) => {
    const consumer = consumers.get(id)
    if (consumer === undefined) return
    // A Failover consumer also gets notices when it has nothing to lose.
    if (cause === "connection" || cause === "closed") consumers.delete(id)
    else if (!consumer.hasMessages) return
    if (cause === "passive") consumer.hasMessages = false
    record.losses.push({ worker, part: consumer.part, cause, at: now(), wasAsking: openQuestions > 0 })
  }
  return {
    onWritten: commandReader(({ consumerStats, subscribe }) => {
      if (consumerStats != null) openQuestions++
      if (subscribe?.subscription !== subscription) return
      // A consumer that subscribes again may do so with a new id.
      for (const [id, { part }] of consumers) if (part === subscribe.topic) consumers.delete(id)
      consumers.set(idOf(subscribe), { part: subscribe.topic, hasMessages: false })
    }),
    onRead: commandReader(({ activeConsumerChange: notice, closeConsumer, consumerStatsResponse, message }) => {
      if (consumerStatsResponse != null) openQuestions--
      if (closeConsumer != null) lose(idOf(closeConsumer), "closed")
      if (notice != null) lose(idOf(notice), notice.isActive ? "rewound" : "passive")
      const consumer = message == null ? undefined : consumers.get(idOf(message))
      if (consumer === undefined) return
      consumer.hasMessages = true
      const entry = keyOf(entryFromProto(message!.messageId))
      record.deliveries.push({ worker, part: consumer.part, entry, at: now() })
    }),
    onLost: () => consumers.forEach((_, id) => lose(id, "connection"))
  }
}

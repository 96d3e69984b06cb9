/**
 * Decides which segments of a scalable topic a consumer has open, where each of them starts, and which options can't work. Pure.
 */
import type { Checkpoint } from "../../Checkpoint.ts"
import { bucketsOf, type Layout, readable, type Segment } from "../../Client/segments/layout.ts"
import * as MessageId from "../../MessageId.ts"
import { type KeySharedMetaInput, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import type { CheckedOptions } from "../optionRules.ts"
import * as TopicPosition from "../position.ts"

/** `"any"` for Shared, `"parentsFirst"` for Exclusive and readers, and for Key_Shared the segments that the controller has assigned. */
export type Order = "any" | "parentsFirst" | ReadonlySet<number>

export const wanted = (layout: Layout, order: Order, finished: ReadonlySet<number>): ReadonlyArray<Segment> =>
  order === "parentsFirst"
    ? readable(layout, ({ id }) => finished.has(id))
    : [...layout.segments.values()].filter(({ id }) => !finished.has(id) && (order === "any" || order.has(id)))

/** The controller assigns a segment only when the earlier ones of its keys have no backlog. It may say so before their brokers do. */
export const precedesAssigned = ({ segments }: Layout, order: Order, id: number): boolean => {
  const earlier = segments.get(id)
  return typeof order !== "string" && earlier !== undefined && [...order].some((assigned) => {
    const later = segments.get(assigned)
    return later !== undefined && later.id > id && !later.isLegacy && later.start <= earlier.end &&
      earlier.start <= later.end
  })
}

/** Where a reader, or a consumer that isn't durable, begins. */
export type From = Checkpoint["positions"]

export type Start = TopicPosition.TopicPosition | "finished"

/** `first` is the layout at the beginning. The end holds only for its segments: later ones have only later messages. */
export const startOf = (from: From, first: Layout, { id }: Segment): Start => {
  const known = first.segments.get(id)
  if (typeof from === "object") {
    const after = from.get(id) ?? MessageId.earliest
    return known?.isSealed === true && isFinishedId(after) ? "finished" : TopicPosition.ofMessage(after, false)
  }
  if (known === undefined || from === "earliest") return TopicPosition.everything
  return known.isSealed ? "finished" : TopicPosition.ofMessage(MessageId.latest, false)
}

/** A checkpoint has `MessageId.latest` for a sealed segment that is read to its end. */
export const isFinishedId = (id: MessageId.MessageId): boolean => MessageId.Order(id, MessageId.latest) === 0

/** The broker deals the buckets among the members that share a segment, so each of them names all. */
export const bucketDispatchOf = (segment: Segment): KeySharedMetaInput => ({
  keySharedMode: pulsar.proto.KeySharedMode.STICKY,
  hashRanges: bucketsOf(segment),
  entryBucketDispatch: true
})

/** The error text for an option that can't work on a scalable topic, if there is one. */
export const unfitOption = (options: CheckedOptions): string | undefined => {
  const refusals: ReadonlyArray<readonly [boolean, string, string]> = [
    [options.type === "failover", "type: \"failover\"", "use \"keyShared\", which also keeps each key's order"],
    [options.keyShared !== undefined, "keyShared", "its controller spreads the keys"],
    [
      options.type === "keyShared" && !options.durable,
      "type: \"keyShared\" with durable: false",
      "its controller follows durable cursors"
    ],
    [options.replicateSubscription, "replicateSubscription", "it has no geo-replication"],
    [
      options.startAfter !== undefined,
      "startAfter",
      "an id names a place on one segment only; start a reader at a checkpoint"
    ],
    [options.receiverQueueSize === 0, "receiverQueueSize: 0", "each segment sends ahead of the others; use 1 or more"],
    [
      options.readCompacted === true,
      "readCompacted",
      "a compacted segment would hide that a key of its parent was deleted"
    ]
  ]
  const refusal = refusals.find(([applies]) => applies)
  return refusal && `${refusal[1]} can't be used on a scalable topic: ${refusal[2]}`
}

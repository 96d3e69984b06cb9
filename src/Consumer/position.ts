/**
 * Converts a user's position into the entry at which the broker starts, and the messages that the client must drop.
 * Pure.
 *
 * The broker can start only at an entry. A message may be a part of an entry (a batch), or span several (chunks, with
 * other messages between them). So a `TopicPosition` has a first entry, and a message id up to which everything is
 * dropped.
 */
import * as Duration from "effect/Duration"
import * as Result from "effect/Result"
import * as MessageId from "../MessageId.ts"
import { isEnd, next } from "../MessageId/entryOrder.ts"
import { choiceOf, dateTimeAdvice, durationOf } from "../options/rules.ts"
import type { MessageIdDataInput } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import * as TopicName from "../TopicName.ts"
import { positionTimeText } from "../Warnings/timeUnit.ts"

/**
 * A position on a topic: one of its ends, a message id, or a publish time. A time is a `Date`, milliseconds since 1970,
 * or `{ ago: duration }`. Pass an Effect `DateTime` as `DateTime.toEpochMillis(time)`.
 *
 * @category models
 */
export type Position =
  | "earliest"
  | "latest"
  | MessageId.MessageId
  | Date
  | number
  | { readonly ago: Duration.Input }

/**
 * A message id with its topic. A received message has both fields.
 *
 * @category models
 */
export interface TopicMessageId {
  /** The full topic name, with `-partition-n` on a partitioned topic. */
  readonly topic: string
  /** The id of a message on that topic. */
  readonly messageId: MessageId.MessageId
}

/**
 * The target of a seek: one position for all partitions, a message id with its topic, or a function that gives the
 * position of each partition.
 *
 * @category models
 */
export type Destination =
  | Position
  | TopicMessageId
  | ((partition: {
    /** The full topic name, with `-partition-n` on a partitioned topic. */
    readonly topic: string
    /** The partition index, or -1 on a topic without partitions. */
    readonly partition: number
  }) => Position | undefined)

export interface TopicPosition {
  readonly _tag: "Place"
  /** The first entry for the broker to send, or `earliest` or `latest`. */
  readonly from: MessageId.EntryId
  /** The client drops the messages up to and including this id. If it is `earliest` or `latest`, nothing is dropped. */
  readonly after: MessageId.MessageId
  /** Whether the id that gave the position shows that a message to deliver begins at `from`, or follows in its batch. */
  readonly hasMessage?: boolean
  /** Whether a {@link LedgerStart} gave the position. */
  readonly mayBeInEmptyLedger?: boolean
}

/** The start of a ledger, as a checkpoint names it. While that ledger is empty, a broker may show an earlier end of the topic. */
export class LedgerStart extends MessageId.MessageId {
  constructor(ledgerId: bigint, partition: number) {
    super(ledgerId, -1n, partition)
  }
}

/** The position of the first message published at or after a time. */
export interface PublishTime {
  readonly _tag: "Time"
  readonly millis: number
}

const signed = (value: bigint): bigint => BigInt.asIntN(64, value)

/** The error text for a message id as a position on a non-persistent topic, where all messages have the same id. */
export const unfitFor = (topic: string, position: TopicPosition | PublishTime | undefined): string | undefined =>
  !TopicName.isPersistent(topic) && ifAtId(position) !== undefined
    ? `${topic} stores no messages, so a message id names no position on it`
    : undefined

/** An id that no message of this entry comes after, for an entry whose number of messages is unknown. */
export const endOfEntry = ({ entryId, ledgerId }: MessageId.EntryId, partition: number): MessageId.MessageId =>
  new MessageId.MessageId(ledgerId, entryId, partition, 2 ** 31 - 1)

/** The entry at which reading continues after this message: its own entry if its batch has more messages. */
export const entryAfter = (id: MessageId.MessageId): MessageId.EntryId =>
  isEnd(id) || (id.batchIndex >= 0 && id.batchIndex !== id.batchSize - 1) ? id : next(id)

/** Whether further messages are known to follow in the id's batch. */
const isInsideBatch = ({ batchIndex, batchSize }: MessageId.MessageId): boolean =>
  batchIndex >= 0 && batchIndex + 1 < batchSize

/** The id just before a message. */
const justBefore = ({ batchIndex, batchSize, entryId, ledgerId, partition }: MessageId.MessageId) =>
  batchIndex > 0
    ? new MessageId.MessageId(ledgerId, entryId, partition, batchIndex - 1, batchSize)
    : new MessageId.MessageId(ledgerId, entryId - 1n, partition)

/** Whether the chunks are known to be consecutive entries, with no other message between them. */
const isContiguous = ({ chunks }: MessageId.MessageId): boolean =>
  chunks !== undefined &&
  chunks.every((entry, i) =>
    i === 0 || (entry.ledgerId === chunks[i - 1].ledgerId && entry.entryId === chunks[i - 1].entryId + 1n)
  )

/**
 * The position at a message (`inclusive`), or after it. For a chunked message the broker starts at the first chunk. It
 * does so even for the position after the message, if chunks of other messages may lie between the message's chunks.
 */
export const ofMessage = (id: MessageId.MessageId, inclusive: boolean): TopicPosition => {
  if (isEnd(id)) return { _tag: "Place", from: id, after: id }
  const entryId = signed(id.entryId)
  // An empty topic reports entry -1 as its last message.
  const real = entryId < 0n ? new MessageId.MessageId(id.ledgerId, entryId, id.partition) : id
  const after = inclusive && entryId >= 0n ? justBefore(real) : real
  const from = real.firstChunk === undefined || (!inclusive && isContiguous(real)) ? entryAfter(after) : real.firstChunk
  const hasMessage = entryId >= 0n && (inclusive || isInsideBatch(real))
  return { _tag: "Place", from, after, hasMessage, mayBeInEmptyLedger: id instanceof LedgerStart }
}

/** An id for the position after a message, without the details that make no difference there. */
export const shortestAfter = (id: MessageId.MessageId): MessageId.MessageId =>
  isContiguous(id) || (id.batchIndex >= 0 && id.batchIndex === id.batchSize - 1)
    ? new MessageId.MessageId(id.ledgerId, id.entryId, id.partition)
    : id

/** The position after a whole entry, or after a mark-delete position. */
export const afterEntry = ({ entryId, ledgerId }: MessageId.EntryId): TopicPosition =>
  ofMessage(new MessageId.MessageId(ledgerId, entryId), false)

/** The position, if a message id has given it, and not a time or one of the topic's ends. */
export const ifAtId = (position: TopicPosition | PublishTime | undefined): TopicPosition | undefined =>
  position?._tag === "Place" && !isEnd(position.after) ? position : undefined

/** The position before the first message of a topic. */
export const everything: TopicPosition = ofMessage(MessageId.earliest, true)

/**
 * Converts the position that a user has given into a start entry or a publish time. Fails with an error text if it is
 * invalid.
 */
export const resolve = (
  position: Position,
  inclusive: boolean,
  now: number
): Result.Result<TopicPosition | PublishTime, string> => {
  const end = endOf(position)
  if (end !== undefined) return Result.succeed(ofMessage(MessageId[end], inclusive))
  if (MessageId.isMessageId(position)) return Result.succeed(ofMessage(position, inclusive))
  const millis = millisOf(position, now)
  const slip = positionTimeText(position, millis, now)
  if (slip !== undefined) return Result.fail(slip)
  return Number.isFinite(millis) && millis >= 0
    ? Result.succeed({ _tag: "Time", millis: Math.floor(millis) })
    : Result.fail(
      `${describe(position)} is not a position: it must be "earliest", "latest", a message id, a Date, ` +
        "milliseconds since 1970, or { ago: duration }" + dateTimeAdvice(position)
    )
}

/** Returns `"earliest"` or `"latest"` if the position names one of them, in any accepted spelling. */
export const endOf = (position: unknown) => choiceOf(["earliest", "latest"], position)

const millisOf = (position: unknown, now: number): number => {
  if (typeof position === "number") return position
  if (position instanceof Date) return position.getTime()
  if (typeof position !== "object" || position === null || !("ago" in position)) return NaN
  const ago = durationOf(position.ago)
  return ago === undefined ? NaN : Math.max(0, now - Duration.toMillis(ago))
}

const describe = (position: unknown): string =>
  typeof position === "object" && position !== null ? JSON.stringify(position) : String(position)

/** The start id for the SUBSCRIBE command. */
export const toStart = (from: MessageId.EntryId): MessageIdDataInput => MessageId.entryToProto(from)

/**
 * The id for the SEEK command. Inside a batch it has an ack set of the remaining messages, for brokers that support it.
 */
export const toSeek = ({ after, from }: TopicPosition): MessageIdDataInput => {
  const id = MessageId.entryToProto(from)
  if (after.batchIndex < 0 || MessageId.compareEntries(after, from) !== 0) return id
  const words = new Array<bigint>(Math.ceil(after.batchSize / 64)).fill(0n)
  for (let i = after.batchIndex + 1; i < after.batchSize; i++) words[i >> 6] |= 1n << BigInt(i & 63)
  return { ...id, ackSet: words.map(Uint64.fromBigInt) }
}

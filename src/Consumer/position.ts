/**
 * Places on a topic: what a position that somebody names means to the broker, and what has to be dropped because the
 * broker can begin at an entry only. Pure.
 *
 * The broker begins with an entry, that one included. A message may lie within an entry (a batch) or over several (its
 * chunks, with others' in between). So a place is an entry to begin with, and a message up to which everything that comes
 * is dropped.
 */
import * as Duration from "effect/Duration"
import * as Result from "effect/Result"
import { choiceOf, durationOf } from "../internal/options.ts"
import * as MessageId from "../MessageId.ts"
import type { MessageIdDataInput } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"

/**
 * A position on a topic: one of its ends, a message, a time (a `Date`, milliseconds since 1970, or so long ago).
 *
 * @category models
 * @since 0.1.0
 */
export type Position =
  | "earliest"
  | "latest"
  | MessageId.MessageId
  | Date
  | number
  | { readonly ago: Duration.Input }

/**
 * A message id, and the topic (with its partition) that it is of: what `message.topic` and `message.messageId` say.
 *
 * @category models
 * @since 0.1.0
 */
export interface TopicMessageId {
  readonly topic: string
  readonly messageId: MessageId.MessageId
}

/**
 * Where each partition goes: all to one position, or each to its own.
 *
 * @category models
 * @since 0.1.0
 */
export type Destination =
  | Position
  | TopicMessageId
  | ((partition: {
    readonly topic: string
    /** -1 on a topic without partitions. */
    readonly partition: number
  }) => Position | undefined)

export interface TopicPosition {
  readonly _tag: "Place"
  /** The first entry that the broker is to send; or one of the topic's ends. */
  readonly from: MessageId.EntryId
  /** Messages are dropped up to here, this included. One of the topic's ends: nothing is. */
  readonly after: MessageId.MessageId
}

/** The first message that was published then, or later. */
export interface PublishTime {
  readonly _tag: "Time"
  readonly millis: number
}

const signed = (value: bigint): bigint => BigInt.asIntN(64, value)

/** Whether it is an end of the topic (`MessageId.earliest`, `MessageId.latest`), not a place on it. */
export const isEnd = ({ ledgerId }: MessageId.EntryId): boolean =>
  ledgerId >= MessageId.latest.ledgerId || ledgerId < 0n

/** The complaint about a message id as a position on a non-persistent topic, whose messages all have the same id. */
export const unfitFor = (topic: string, position: TopicPosition | PublishTime | undefined): string | undefined =>
  topic.startsWith("non-persistent:") && position?._tag === "Place" && !isEnd(position.after)
    ? `${topic} stores no messages, so a message id names no position on it`
    : undefined

/** The entry behind one, if it is of the same ledger. */
export const next = ({ entryId, ledgerId }: MessageId.EntryId): MessageId.EntryId => ({
  ledgerId,
  entryId: entryId + 1n
})

/** The entry to go on with, when everything up to this message is done. */
export const behind = (id: MessageId.MessageId): MessageId.EntryId =>
  isEnd(id) || (id.batchIndex >= 0 && id.batchIndex !== id.batchSize - 1) ? id : next(id)

/** The place right before a message. */
const justBefore = ({ batchIndex, batchSize, entryId, ledgerId, partition }: MessageId.MessageId) =>
  batchIndex > 0
    ? new MessageId.MessageId(ledgerId, entryId, partition, batchIndex - 1, batchSize)
    : new MessageId.MessageId(ledgerId, entryId - 1n, partition)

/** Whether the chunks are known to lie in neighbouring entries: nothing of another message is between them. */
const isInOnePiece = ({ chunks }: MessageId.MessageId): boolean =>
  chunks !== undefined &&
  chunks.every((entry, i) =>
    i === 0 || (entry.ledgerId === chunks[i - 1].ledgerId && entry.entryId === chunks[i - 1].entryId + 1n)
  )

/**
 * The place at a message, or behind it. Of a chunked message that begins with its first chunk; also when it begins
 * behind it, unless it is known that no other message has its chunks in between.
 */
export const ofMessage = (id: MessageId.MessageId, inclusive: boolean): TopicPosition => {
  if (isEnd(id)) return { _tag: "Place", from: id, after: id }
  const entryId = signed(id.entryId)
  // The last message of a topic that is empty is entry -1.
  const real = entryId < 0n ? new MessageId.MessageId(id.ledgerId, entryId, id.partition) : id
  const after = inclusive && entryId >= 0n ? justBefore(real) : real
  const from = real.firstChunk === undefined || (!inclusive && isInOnePiece(real)) ? behind(after) : real.firstChunk
  return { _tag: "Place", from, after }
}

/** In front of everything. */
export const everything: TopicPosition = ofMessage(MessageId.earliest, true)

/** The meaning of a position, or why it means nothing. */
export const resolve = (
  position: Position,
  inclusive: boolean,
  now: number
): Result.Result<TopicPosition | PublishTime, string> => {
  const end = endOf(position)
  if (end !== undefined) return Result.succeed(ofMessage(MessageId[end], inclusive))
  if (MessageId.isMessageId(position)) return Result.succeed(ofMessage(position, inclusive))
  const millis = millisOf(position, now)
  return Number.isFinite(millis) && millis >= 0
    ? Result.succeed({ _tag: "Time", millis: Math.floor(millis) })
    : Result.fail(
      `${describe(position)} is not a position: it must be "earliest", "latest", a message id, a Date, ` +
        "milliseconds since 1970, or { ago: duration }"
    )
}

/** The end of a topic that a position names, in any spelling. */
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

/** The id that SUBSCRIBE names. */
export const toStart = (from: MessageId.EntryId): MessageIdDataInput => MessageId.entryToProto(from)

/** The id that SEEK names: within a batch also which of its messages are left, for brokers that know. */
export const toSeek = ({ after, from }: TopicPosition): MessageIdDataInput => {
  const id = MessageId.entryToProto(from)
  if (after.batchIndex < 0 || MessageId.compareEntries(after, from) !== 0) return id
  const words = new Array<bigint>(Math.ceil(after.batchSize / 64)).fill(0n)
  for (let i = after.batchIndex + 1; i < after.batchSize; i++) words[i >> 6] |= 1n << BigInt(i & 63)
  return { ...id, ackSet: words.map(Uint64.fromBigInt) }
}

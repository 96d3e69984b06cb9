/**
 * Message ids. An id consists of a ledger id, an entry id, a partition and, for a batched message, a batch index.
 *
 * A chunked message spans several entries, and its id is that of the last chunk. For a message that this process sent
 * or received, `chunks` lists all entries. Only `firstChunk` survives serialization to bytes. Order and equality
 * compare ledger, entry, partition and batch index. So a chunked id equals the plain id of its last chunk, and has the
 * same hash. On a scalable topic an id also names its segment. A ledger belongs to one segment, so order and equality ignore it.
 */
import * as Equal from "effect/Equal"
import * as Hash from "effect/Hash"
import { NodeInspectSymbol } from "effect/Inspectable"
import * as Order_ from "effect/Order"
import * as Result from "effect/Result"
import { type MessageIdData, type MessageIdDataInput, pulsar } from "./Protocol/PulsarApiGenerated.js"
import * as Uint64 from "./Protocol/uint64.ts"

/**
 * The property that marks an object as a {@link MessageId}.
 *
 * @category type IDs
 */
export const TypeId = "~effect-pulsar/MessageId"

/**
 * The position of one entry on a topic.
 *
 * @category models
 */
export interface EntryId {
  /** The id of the BookKeeper ledger that holds the entry. */
  readonly ledgerId: bigint
  /** The entry's number within its ledger. */
  readonly entryId: bigint
}

/**
 * Identifies a message on a topic. Use it to acknowledge, to seek, or to start a reader.
 *
 * @category models
 */
export class MessageId implements EntryId, Equal.Equal {
  readonly [TypeId] = TypeId
  readonly _tag = "MessageId"
  /** The id of the BookKeeper ledger that holds the message. */
  readonly ledgerId: bigint
  /** The number of the message's entry within its ledger. */
  readonly entryId: bigint
  /** The partition's index, -1 on a topic without partitions. */
  readonly partition: number
  /** The message's index in its batch, -1 outside a batch. */
  readonly batchIndex: number
  /** The number of messages in the batch, 0 outside a batch. */
  readonly batchSize: number
  /** The entries of all chunks in order, ending with this id's own entry. `undefined` if the message is not chunked. */
  readonly chunks: ReadonlyArray<EntryId> | undefined
  /** The entry of the first chunk. `undefined` if the message is not chunked. */
  readonly firstChunk: EntryId | undefined
  /** The id of the segment that holds the message, on a scalable topic. -1 on any other topic. */
  readonly segment: number

  constructor(
    ledgerId: bigint,
    entryId: bigint,
    partition = -1,
    batchIndex = -1,
    batchSize = 0,
    chunks?: ReadonlyArray<EntryId>,
    firstChunk: EntryId | undefined = chunks?.[0],
    segment = -1
  ) {
    this.ledgerId = ledgerId
    this.entryId = entryId
    this.partition = partition
    this.batchIndex = batchIndex
    this.batchSize = batchSize
    this.chunks = chunks
    this.firstChunk = firstChunk
    this.segment = segment
  }

  [Equal.symbol](that: unknown): boolean {
    return isMessageId(that) && compare(this, that) === 0
  }

  [Hash.symbol](): number {
    return Hash.string(`${signed(this.ledgerId)}:${signed(this.entryId)}:${this.partition}:${this.batchIndex}`)
  }

  /**
   * Formats the id as `ledger:entry:partition`, plus `:batchIndex` for a batched message, as the Java client does. On a scalable topic
   * `@segment` follows.
   */
  toString(): string {
    const text = `${signed(this.ledgerId)}:${signed(this.entryId)}:${this.partition}`
    const own = (this.batchIndex < 0 ? text : `${text}:${this.batchIndex}`) +
      (this.segment < 0 ? "" : `@${this.segment}`)
    return this.firstChunk === undefined
      ? own
      : `${signed(this.firstChunk.ledgerId)}:${signed(this.firstChunk.entryId)}:${this.partition};${own}`
  }

  /** Returns the same text as `toString`. */
  toJSON(): string {
    return this.toString()
  }

  /** @internal */
  [NodeInspectSymbol](): string {
    return `MessageId(${this})`
  }
}

/** @internal Compares entries by position on the topic: negative if `a` comes before `b`. */
export const compareEntries = (a: EntryId, b: EntryId): number =>
  a.ledgerId !== b.ledgerId
    ? a.ledgerId < b.ledgerId ? -1 : 1
    : a.entryId === b.entryId
    ? 0
    : a.entryId < b.entryId
    ? -1
    : 1

/**
 * @internal The position just before an entry. Before a ledger's first entry that is entry -1, which brokers accept.
 */
export const before = ({ entryId, ledgerId }: EntryId): EntryId => ({ ledgerId, entryId: entryId - 1n })

/** @internal The earliest of the given entries. */
export const firstOf = (entries: ReadonlyArray<EntryId>): EntryId =>
  entries.reduce((first, entry) => compareEntries(entry, first) < 0 ? entry : first)

/** @internal The latest of the given entries. */
export const lastOf = (entries: ReadonlyArray<EntryId>): EntryId =>
  entries.reduce((last, entry) => compareEntries(last, entry) < 0 ? entry : last)

/** @internal Formats an entry id for use as a map key. */
export const keyOf = ({ entryId, ledgerId }: EntryId): string => `${ledgerId}:${entryId}`

/** @internal The later of two entries. */
export const further = (a: EntryId | undefined, b: EntryId): EntryId =>
  a === undefined || compareEntries(a, b) < 0 ? b : a

const signed = (value: bigint): bigint => BigInt.asIntN(64, value)

/**
 * Compares as signed numbers. A broker sends -1 as 2^64-1, as in an empty topic's last id, and it must sort before 0.
 */
const compareSigned = (self: bigint, that: bigint): -1 | 0 | 1 => {
  if (self === that) return 0
  const a = signed(self)
  const b = signed(that)
  return a === b ? 0 : a < b ? -1 : 1
}

/** @internal Compares broker positions, in which entry -1 comes before a ledger's first entry. */
export const comparePositions = (a: EntryId, b: EntryId): number =>
  compareSigned(a.ledgerId, b.ledgerId) || compareSigned(a.entryId, b.entryId)

/**
 * @internal Whether a broker position names a real entry. Entry -1, as on an empty topic, is before the ledger's start.
 */
export const isEntry = ({ entryId }: EntryId): boolean => signed(entryId) >= 0n

const compare = (self: MessageId, that: MessageId): -1 | 0 | 1 => {
  const ledger = compareSigned(self.ledgerId, that.ledgerId)
  if (ledger !== 0) return ledger
  const entry = compareSigned(self.entryId, that.entryId)
  if (entry !== 0) return entry
  if (self.partition !== that.partition) return self.partition < that.partition ? -1 : 1
  if (self.batchIndex !== that.batchIndex) return self.batchIndex < that.batchIndex ? -1 : 1
  return 0
}

/**
 * Tells whether a value is a {@link MessageId}.
 *
 * @category guards
 */
export const isMessageId = (u: unknown): u is MessageId => typeof u === "object" && u !== null && TypeId in u

/**
 * Orders message ids by ledger, then entry, partition and batch index.
 *
 * @category instances
 */
export const Order: Order_.Order<MessageId> = Order_.make(compare)

/**
 * The position before every message of a topic.
 *
 * @category constants
 */
export const earliest: MessageId = new MessageId(Uint64.max, Uint64.max)

/**
 * The position after every message of a topic.
 *
 * @category constants
 */
export const latest: MessageId = new MessageId(0x7fffffffffffffffn, 0x7fffffffffffffffn)

/**
 * Serializes an id to the same bytes as the Java client (`MessageIdData`). A chunked id includes its first chunk. The id of
 * a scalable topic has the bytes of Java's v5 client.
 *
 * @category encoding
 */
export const toBytes = (self: MessageId): Uint8Array => {
  const classic = toClassicBytes(self)
  if (self.segment < 0) return classic
  // Java's id goes on with the positions of the other segments and with its topic. Write none, and two absent fields.
  return Buffer.concat([withSegment(self.segment, classic), Buffer.from("00000000ffffffffffffffff", "hex")])
}

/** @internal The bytes of an id without its segment. */
export const toClassicBytes = (self: MessageId): Uint8Array => {
  const { firstChunkMessageId, ...own } = toProto(self)
  // Java (4.2.4) always writes the batch size. Do the same, so that equal ids have equal bytes in both clients.
  return pulsar.proto.MessageIdData.encode({
    ...own,
    batchSize: self.batchSize,
    ...(firstChunkMessageId == null ? undefined : { firstChunkMessageId: { ...firstChunkMessageId, batchSize: 0 } })
  }).finish()
}

/**
 * Parses a serialized id. The id of a chunked message then knows only its first and last chunk.
 *
 * @category encoding
 */
export const fromBytes = (bytes: Uint8Array): Result.Result<MessageId, Error> =>
  Result.try({
    // No field of `MessageIdData` has the tag 0, and a segment's id begins with that byte.
    try: () => bytes[0] === 0 ? readWithSegment(bytes, 0)[0] : fromClassicBytes(bytes, -1),
    catch: (cause) => new Error("not the bytes of a message id", { cause })
  })

/**
 * Parses the text of a message's id: that of `toString` and of Java, or `(ledger,entry,partition,batchIndex)` of the Node addon. Text
 * lacks the size of a batch, so store `toBytes` to acknowledge later.
 *
 * @category encoding
 */
export const fromString = (text: string): Result.Result<MessageId, Error> => {
  const own = String(text).trim().replace(/\((-?\d+),(-?\d+),(-?\d+),(-?\d+)\)/g, "$1:$2:$3:$4")
  if (/^-1:-1(:-1){1,2}$/.test(own)) return Result.succeed(earliest)
  const [, classic, segment = -1] = /^(.*?)(?:@(\d{1,9}))?$/s.exec(own)!
  const match =
    /^(?:(\d{1,18}):(\d{1,18}):-?\d+(?::-1)?(?:;|\.\.))?(\d{1,19}):(\d{1,19})(?::(-1|\d{1,9})(?::(-1|\d{1,9}))?)?$/
      .exec(classic)
  if (match === null) return Result.fail(new Error("not the text of a message id, such as 12:3:-1 or (12,3,-1,-1)"))
  const [, firstLedger, firstEntry, ledger, entry, partition = -1, index = -1] = match
  const first = firstLedger === undefined ? undefined : { ledgerId: BigInt(firstLedger), entryId: BigInt(firstEntry) }
  return Result.succeed(
    new MessageId(
      BigInt(ledger),
      BigInt(entry),
      Number(partition),
      Number(index),
      0,
      undefined,
      first,
      Number(segment)
    )
  )
}

const fromClassicBytes = (bytes: Uint8Array, segment: number): MessageId => {
  const data = pulsar.proto.MessageIdData.decode(bytes)
  return fromProto(data, segment < 0 ? data.partition : -1, segment)
}

const segmentHeaderBytes = 12

/** @internal Puts a segment's id and a length before the bytes of a classic id, both big-endian. */
export const withSegment = (segment: number, classic: Uint8Array): Uint8Array => {
  const header = Buffer.alloc(segmentHeaderBytes)
  header.writeBigInt64BE(BigInt(segment))
  header.writeInt32BE(classic.length, 8)
  return Buffer.concat([header, classic])
}

/** @internal Reads what `withSegment` wrote, and gives the offset after it. Throws for other bytes. */
export const readWithSegment = (bytes: Uint8Array, at: number): readonly [id: MessageId, end: number] => {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const segment = Number(view.getBigInt64(at))
  const end = at + segmentHeaderBytes + view.getUint32(at + 8)
  if (!Number.isSafeInteger(segment) || segment < 0 || end > bytes.length) throw new RangeError("no segment's id")
  return [fromClassicBytes(bytes.subarray(at + segmentHeaderBytes, end), segment), end]
}

/** @internal */
export const toProto = (self: MessageId): MessageIdDataInput => ({
  ledgerId: Uint64.fromBigInt(self.ledgerId),
  entryId: Uint64.fromBigInt(self.entryId),
  ...(self.partition >= 0 ? { partition: self.partition } : undefined),
  ...(self.batchIndex >= 0 ? { batchIndex: self.batchIndex } : undefined),
  ...(self.batchSize > 0 ? { batchSize: self.batchSize } : undefined),
  ...(self.firstChunk === undefined
    ? undefined
    : { firstChunkMessageId: entryToProto(self.firstChunk, self.partition) })
})

/** @internal */
export const entryToProto = (entry: EntryId, partition = -1): MessageIdDataInput => ({
  ledgerId: Uint64.fromBigInt(entry.ledgerId),
  entryId: Uint64.fromBigInt(entry.entryId),
  partition: partition >= 0 ? partition : undefined
})

/** @internal */
export const entryFromProto = (data: MessageIdData): EntryId => ({
  ledgerId: Uint64.toRepeatedBigInt(data.ledgerId),
  entryId: Uint64.toBigInt(data.entryId)
})

/** @internal Converts a message id from the broker. The broker leaves out partition and segment, so the caller supplies them. */
export const fromProto = (data: MessageIdData, partition: number, segment = -1): MessageId =>
  new MessageId(
    Uint64.toBigInt(data.ledgerId),
    Uint64.toBigInt(data.entryId),
    partition,
    data.batchIndex,
    data.batchSize,
    undefined,
    data.firstChunkMessageId == null ? undefined : entryFromProto(data.firstChunkMessageId),
    segment
  )

/**
 * Reads a topic's stored entries as the messages that were sent. It uses no client, so it leaves no trace on the broker, and
 * works while that is stopped.
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { versionOf } from "../../Client/schemas/schemas.ts"
import * as CodecRun from "../../Codec/codecRun.ts"
import { fromWire } from "../../Codec/schemaInfo.ts"
import { fromPairs } from "../../internal/properties.ts"
import { MessageId } from "../../MessageId.ts"
import { readBatch } from "../../Protocol/batchView.ts"
import * as Compression from "../../Protocol/compression.ts"
import type { MessageMetadata, SingleMessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Readable } from "../../Topic.ts"
import { type StoredEntry, storedEntry } from "./inspect.ts"
import type { SchemaRegistry } from "./schemaRegistry.ts"
import { partitionOf, type Topic } from "./topic.ts"

/** A message that a topic has stored. */
export interface SentMessage<out A> {
  /** The decoded value. */
  readonly value: A
  /** The key as text. A key that was sent as bytes is given in base64. */
  readonly key: string | undefined
  /** The message's properties. */
  readonly properties: Readonly<Record<string, string>>
  /** The event time that the producer set, in milliseconds since 1970. */
  readonly eventTime: number | undefined
  /** The time of a delayed message's delivery, in milliseconds since 1970. */
  readonly deliverAt: number | undefined
  /** The topic's full name, with the suffix `-partition-N` on a partitioned topic. */
  readonly topic: string
  /** The id that the message's send has returned. */
  readonly messageId: MessageId
}

/** A topic, partition or segment, with the name and the segment id that its messages show. */
export interface Source {
  readonly part: Topic
  readonly topic: string
  readonly segment: number
}

/** The entries of one batch or message: a single one, or all chunks in order. */
interface Whole {
  readonly topic: string
  readonly segment: number
  readonly entries: ReadonlyArray<StoredEntry>
}

interface Encoded {
  readonly messageId: MessageId
  readonly payload: Uint8Array | null
  readonly own: MessageMetadata | SingleMessageMetadata | undefined
}

/** Leaves out markers, the entries of open and aborted transactions, and messages that lack a chunk. */
const wholesOf = ({ part: { log, transactions }, segment, topic }: Source): ReadonlyArray<Whole> => {
  const chunksByUuid = new Map<string, Map<number, StoredEntry>>()
  return log.stored().flatMap((stored): Array<Whole> => {
    const { chunkId, numChunksFromMsg, uuid } = stored.metadata
    if (Object.hasOwn(stored.metadata, "markerType") || !transactions.isCommitted(stored.index)) return []
    if (numChunksFromMsg < 2) return [{ topic, segment, entries: [storedEntry(stored)] }]
    const chunks = chunksByUuid.get(uuid) ?? new Map<number, StoredEntry>()
    if (chunks.has(chunkId)) return []
    chunksByUuid.set(uuid, chunks.set(chunkId, storedEntry(stored)))
    if (chunks.size < numChunksFromMsg) return []
    return [{ topic, segment, entries: [...chunks.values()].sort((a, b) => a.metadata.chunkId - b.metadata.chunkId) }]
  })
}

const unpack = ({ entries, segment, topic }: Whole): Result.Result<ReadonlyArray<Encoded>, string> => {
  const { entryId, ledgerId, metadata } = entries.at(-1)!
  if (metadata.encryptionKeys.length > 0) return Result.fail("it is encrypted; use a Reader with the option encryption")
  const partition = partitionOf(topic)
  const bytes = Buffer.concat(entries.map(({ payload }) => payload))
  const body = bytes.length === 0
    ? Result.succeed(bytes)
    : Compression.decompress(
      metadata.compression,
      bytes,
      metadata.uncompressedSize,
      Compression.largestUncompressedSize
    )
  if (body._tag === "Failure") return Result.fail(body.failure.message)
  // Copy each payload, so that the value of `Codec.bytes` is a plain array that equals the one that was sent.
  const encoded = (messageId: MessageId, payload: Uint8Array, own: Encoded["own"]): Encoded => ({
    messageId,
    payload: own?.nullValue ? null : new Uint8Array(payload),
    own
  })
  if (!Object.hasOwn(metadata, "numMessagesInBatch")) {
    const chunks = entries.length > 1 ? entries.map(({ entryId, ledgerId }) => ({ ledgerId, entryId })) : undefined
    return Result.succeed([
      encoded(new MessageId(ledgerId, entryId, partition, -1, 0, chunks, undefined, segment), body.success, metadata)
    ])
  }
  return Result.map(
    readBatch(body.success, metadata.numMessagesInBatch),
    (batch) =>
      batch.map(({ metadata, payload }, index) =>
        encoded(
          new MessageId(ledgerId, entryId, partition, index, batch.length, undefined, undefined, segment),
          payload,
          metadata
        )
      )
  )
}

export const sentMessages = Effect.fnUntraced(function*<A>(
  parts: ReadonlyArray<Source>,
  codec: Readable<A>["codec"],
  schemas: SchemaRegistry
): Effect.fn.Return<ReadonlyArray<SentMessage<A>>, PulsarError.PulsarError> {
  const decode = CodecRun.decoder(codec, yield* Effect.context<never>())
  const wholes = parts.flatMap(wholesOf).sort((a, b) => a.entries.at(-1)!.storedAt - b.entries.at(-1)!.storedAt)
  const messages: Array<SentMessage<A>> = []
  for (const whole of wholes) {
    const { topic } = whole
    const { entryId, ledgerId, metadata } = whole.entries.at(-1)!
    const undecodable = (message: string, cause?: unknown) =>
      PulsarError.make(
        "messages",
        new PulsarError.DecodeError({ message: `entry ${ledgerId}:${entryId}: ${message}`, cause }),
        topic
      )
    const unpacked = unpack(whole)
    if (unpacked._tag === "Failure") return yield* undecodable(unpacked.failure)
    const schemaVersion = metadata.schemaVersion.length === 0 ? undefined : metadata.schemaVersion
    const stored = schemaVersion && schemas.get(topic, Number(versionOf(schemaVersion)))
    const schema = stored && fromWire(stored.schema)
    for (const { messageId, own, payload } of unpacked.success) {
      const key = own !== undefined && Object.hasOwn(own, "partitionKey") ? own.partitionKey : undefined
      const sentKey = key !== undefined && own!.partitionKeyB64Encoded ? Buffer.from(key, "base64") : key
      const context = { key: own?.nullPartitionKey ? null : sentKey, schema, schemaVersion }
      messages.push({
        value: yield* Effect.mapError(decode(payload, context), (error) => undecodable(error.message, error.cause)),
        key,
        properties: fromPairs(own?.properties ?? []),
        eventTime: (own && Uint64.toNumber(own.eventTime)) || undefined,
        deliverAt: Uint64.toNumber(metadata.deliverAtTime) || undefined,
        topic,
        messageId
      })
    }
  }
  return messages
})

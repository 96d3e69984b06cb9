/**
 * Compaction as Pulsar 4.0 does it: the last message of each key stays, unless it is empty. Pure.
 *
 * If the broker can't read the messages inside an entry, it uses only the entry's own key. So an encrypted batch stays or
 * goes as a whole, and only the last chunk of a chunked message stays.
 */
import * as Result from "effect/Result"
import { BatchView } from "../../Protocol/batchView.ts"
import * as Compression from "../../Protocol/compression.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as SingleMessage from "../../Protocol/singleMessage.ts"
import { encodeEntry } from "./entryBody.ts"
import type { Entry } from "./entryLog.ts"

interface Part {
  readonly key: string | undefined
  readonly isEmpty: boolean
}

const keyOf = (metadata: { readonly partitionKey: string } | undefined): string | undefined =>
  metadata !== undefined && Object.hasOwn(metadata, "partitionKey") ? metadata.partitionKey : undefined

const openBatch = ({ body, metadata, payloadSize }: Entry): BatchView | undefined => {
  if (!Object.hasOwn(metadata, "numMessagesInBatch") || metadata.encryptionKeys.length > 0) return undefined
  const { compression, numMessagesInBatch, uncompressedSize } = metadata
  return Compression.decompress(compression, body.subarray(body.length - payloadSize), uncompressedSize, 2 ** 31).pipe(
    Result.flatMap((bytes) => BatchView.read(bytes, numMessagesInBatch)),
    Result.getOrUndefined
  )
}

const partsOf = ({ messages: length, metadata, payloadSize }: Entry, batch: BatchView | undefined): Array<Part> =>
  batch === undefined
    ? [{
      key: keyOf(metadata),
      isEmpty: (Object.hasOwn(metadata, "uncompressedSize") ? metadata.uncompressedSize : payloadSize) === 0
    }]
    : Array.from({ length }, (_, i) => ({ key: keyOf(batch.metadataAt(i)), isEmpty: batch.payloadAt(i).length === 0 }))

/** Rewrites a batch for compaction. A removed message leaves a placeholder, so the others keep their ids. */
const rewrite = (entry: Entry, batch: BatchView, stays: ReadonlyArray<boolean>): Entry => {
  const payload = Buffer.concat(stays.flatMap((isKept, i) => {
    const head = SingleMessage.encodeMetadata(isKept ? batch.metadataAt(i)! : { payloadSize: 0, compactedOut: true })
    const size = Buffer.alloc(4)
    size.writeUInt32BE(head.length)
    return isKept ? [size, head, batch.payloadAt(i)] : [size, head]
  }))
  const { MessageMetadata } = pulsar.proto
  const changed = { ...entry.metadata, compression: 0, uncompressedSize: payload.length }
  const metadata = MessageMetadata.decode(MessageMetadata.encode(changed).finish())
  return { ...entry, metadata, body: encodeEntry(metadata, payload), payloadSize: payload.length }
}

export const compact = (entries: ReadonlyArray<Entry>): ReadonlyArray<Entry> => {
  const opened = entries.map((entry) => {
    const batch = openBatch(entry)
    return { entry, batch, parts: partsOf(entry, batch) }
  })
  const lasts = new Map(opened.flatMap(({ parts }) => parts.map((part) => [part.key, part] as const)))
  return opened.flatMap(({ batch, entry, parts }) => {
    const stays = parts.map((part) => part.key !== undefined && !part.isEmpty && lasts.get(part.key) === part)
    return !stays.includes(true) ? [] : [batch === undefined ? entry : rewrite(entry, batch, stays)]
  })
}

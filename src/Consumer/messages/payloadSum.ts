/**
 * Notices whether the application has changed a payload in place. The checksums with which its entries have arrived serve for a message,
 * so that one that succeeds is not hashed a second time.
 */
import { isTransferred } from "../../internal/bytes.ts"
import { crc32c } from "../../Protocol/checksum.ts"
import type { Entry } from "../../Protocol/frame.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"

/** Bytes with the checksum that they had at their arrival. `seed` is the checksum of what came before them in their entry. */
interface Piece {
  readonly bytes: Uint8Array
  readonly seed: number
  readonly checksum: number
}

/** The entry that a payload is a view of, or the chunks that it consists of. */
export type EntrySum = ReadonlyArray<Piece>

/** The checksum of a payload, or of its whole entry. */
export type PayloadSum = number | EntrySum

/** A smaller entry is quickly hashed again, and more objects in the receiver queue would cost more. */
const minEntryBytes = 4096

/** Each failed message of a batch hashes the whole entry, so without a limit the cost would be quadratic. */
const maxBatchBytes = 256 * 1024

/** Equals no checksum. */
const changed = -1

export const entrySumOf = ({ checked, checksum, metadata }: Entry): EntrySum | undefined =>
  checked !== undefined && checked.length >= minEntryBytes && metadata.compression === 0 &&
    metadata.encryptionKeys.length === 0 && (metadata.numMessagesInBatch === 1 || checked.length <= maxBatchBytes)
    ? [{ bytes: checked, seed: 0, checksum: checksum! }]
    : undefined

/** The checksum of each chunk, by its metadata. The chunk's frame is reused long before its message is whole. */
const ofChunks = new WeakMap<MessageMetadata, Omit<Piece, "bytes">>()

export const rememberChunk = (metadata: MessageMetadata, payload: Uint8Array, [{ bytes, checksum }]: EntrySum): void =>
  void ofChunks.set(metadata, { seed: crc32c(bytes.subarray(0, bytes.length - payload.length)), checksum })

/** The sum of an assembled message. Only a chunk that was too small to be remembered is hashed, such as the last one. */
export const sumOfChunks = (
  whole: Uint8Array,
  metadata: ReadonlyArray<MessageMetadata>,
  chunks: ReadonlyArray<Uint8Array>
): EntrySum | undefined => {
  if (!ofChunks.has(metadata[0])) return undefined
  let end = 0
  return chunks.map(({ length }, i) => {
    const bytes = whole.subarray(end, end += length)
    return { bytes, ...ofChunks.get(metadata[i]) ?? { seed: 0, checksum: crc32c(bytes) } }
  })
}

/** With an entry's checksum, a change of another message of the batch counts too. */
export const hasChanged = (payload: Uint8Array, sum: PayloadSum): boolean =>
  typeof sum === "number"
    ? crc32c(payload) !== sum
    : sum.some(({ bytes, checksum, seed }) => crc32c(bytes, seed) !== checksum)

/** The payload's own checksum, which keeps no entry in memory. */
export const ownSum = (payload: Uint8Array, sum: PayloadSum): number =>
  typeof sum === "number" ? sum : isTransferred(payload) || hasChanged(payload, sum) ? changed : crc32c(payload)

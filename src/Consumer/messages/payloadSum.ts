/**
 * Notices whether the application has changed a payload in place. The broker's checksum of an entry serves for its messages, so that a
 * message that succeeds is not hashed a second time.
 */
import { isTransferred } from "../../internal/bytes.ts"
import { crc32c } from "../../Protocol/checksum.ts"
import type { Entry } from "../../Protocol/frame.ts"

/** An entry's bytes as they arrived, which its payloads are views of. */
export interface EntrySum {
  readonly bytes: Uint8Array
  readonly checksum: number
}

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
    ? { bytes: checked, checksum: checksum! }
    : undefined

/** With an entry's checksum, a change of another message of the batch counts too. */
export const hasChanged = (payload: Uint8Array, sum: PayloadSum): boolean =>
  typeof sum === "number" ? crc32c(payload) !== sum : crc32c(sum.bytes) !== sum.checksum

/** The payload's own checksum, which keeps no entry in memory. */
export const ownSum = (payload: Uint8Array, sum: PayloadSum): number =>
  typeof sum === "number" ? sum : isTransferred(payload) || hasChanged(payload, sum) ? changed : crc32c(payload)

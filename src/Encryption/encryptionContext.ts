/**
 * What is known of entries that came encrypted: kept beside their metadata, of which a decrypted entry's says nothing of
 * encryption any more. So whatever handles entries behind the decryption sees one that was never encrypted.
 */
import type { KeyObject } from "node:crypto"
import type { EncryptedKey, EncryptedPart, EncryptionContext } from "../Encryption.ts"
import { fromPairs } from "../internal/properties.ts"
import * as Compression from "../Protocol/compression.ts"
import type { EncryptionKeys, MessageMetadata } from "../Protocol/PulsarApiGenerated.js"
import type { EncryptionError } from "../PulsarError.ts"

interface Known {
  readonly part: EncryptedPart
  readonly isEncrypted: boolean
  readonly error: EncryptionError | undefined
}

const known = new WeakMap<MessageMetadata, Known>()
const nothing = new Uint8Array(0)

/** A data key that was found, and its recipients as the first entry told them. */
export interface Found {
  readonly dataKey: KeyObject
  readonly keys: ReadonlyArray<EncryptedKey>
}

/** The recipients in an entry's metadata. */
export const keysOf = (keys: ReadonlyArray<EncryptionKeys>): ReadonlyArray<EncryptedKey> =>
  keys.map(({ key, metadata, value }) => ({
    name: key,
    value,
    metadata: fromPairs(metadata)
  }))

/** The entry is decrypted. Its metadata forgets the encryption. */
export const markOpened = (metadata: MessageMetadata, keys: ReadonlyArray<EncryptedKey>, size: number): void => {
  known.set(metadata, { part: { keys, iv: metadata.encryptionParam, size }, isEncrypted: false, error: undefined })
  Object.assign(metadata, { encryptionKeys: [] })
  delete (metadata as { encryptionParam?: Uint8Array }).encryptionParam
}

/** The entry stays encrypted; `error` says why it could not be decrypted. */
export const markSealed = (metadata: MessageMetadata, size: number, error: EncryptionError | undefined): void => {
  const { encryptionKeys, encryptionParam } = metadata
  const part = { keys: keysOf(encryptionKeys), iv: encryptionParam.length === 0 ? nothing : encryptionParam, size }
  known.set(metadata, { part, isEncrypted: true, error })
}

/** How a message of these entries was encrypted. Undefined when it wasn't. */
export const contextOf = (
  metadata: ReadonlyArray<MessageMetadata>,
  batchSize: number
): EncryptionContext | undefined => {
  const all = metadata.flatMap((one) => known.get(one) ?? [])
  if (all.length === 0) return undefined
  const [first] = all
  const { compression, numMessagesInBatch, uncompressedSize } = metadata[0]
  const isBatch = batchSize > 0 || Object.hasOwn(metadata[0], "numMessagesInBatch")
  return {
    isEncrypted: all.some(({ isEncrypted }) => isEncrypted),
    keys: first.part.keys,
    parts: all.map(({ part }) => part),
    compression: Compression.fromWire(compression) ?? String(compression),
    uncompressedSize,
    batchSize: isBatch ? numMessagesInBatch : 0,
    error: all.find(({ error }) => error !== undefined)?.error
  }
}

/** A chunk whose bytes the consumer has left on the topic. A type only. */
import type { EntryId } from "../../MessageId.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"

export interface StoredChunk {
  readonly entry: EntryId
  /** If it has no encryption keys, the chunk is decrypted when it is read again. */
  readonly metadata: MessageMetadata
  /** The size of its payload. */
  readonly size: number
}

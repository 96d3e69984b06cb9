/** A chunk whose bytes the consumer has left on the topic. Types only. */
import type * as Stream from "effect/Stream"
import type { EntryId } from "../../MessageId.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../PulsarError.ts"

export interface StoredChunk {
  readonly entry: EntryId
  /** If it has no encryption keys, the chunk is decrypted when it is read again. */
  readonly metadata: MessageMetadata
  /** The size of its payload. */
  readonly size: number
}

/** A payload that is read from the topic or decompressed piece by piece, as often as needed. Each array is valid only until the next pull. */
export interface StoredPayload {
  readonly length: number
  readonly bytes: Stream.Stream<Uint8Array, PulsarError>
}

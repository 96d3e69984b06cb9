/**
 * The events of encryption, as plain data, in the manner of `Chunking/chunkTelemetry.ts`. Only failures are told.
 *
 * @since 0.1.0
 */

/**
 * A producer's data key had to be renewed, and could not be. `key_names` are the recipients' names, with commas; `action`
 * is what becomes of the messages that waited.
 *
 * @category models
 * @since 0.1.0
 */
export interface ProducerEncryptionFailed {
  readonly _tag: "ProducerEncryptionFailed"
  readonly measurements: { readonly keys: number }
  readonly attributes: {
    readonly topic: string
    readonly key_names: string
    readonly action: "fail" | "send"
    readonly error: string
  }
}

/**
 * An entry (a message, a batch, a chunk) could not be decrypted. `size` is its payload in bytes; `message_id` its id on
 * `topic`, as text; `action` is what becomes of it.
 *
 * @category models
 * @since 0.1.0
 */
export interface ConsumerDecryptionFailed {
  readonly _tag: "ConsumerDecryptionFailed"
  readonly measurements: { readonly size: number; readonly redelivery_count: number }
  readonly attributes: {
    readonly topic: string
    readonly subscription_name: string
    readonly message_id: string
    readonly key_names: string
    readonly action: "fail" | "discard" | "consume"
    readonly error: string
  }
}

/**
 * @category models
 * @since 0.1.0
 */
export type EncryptionEvent = ProducerEncryptionFailed | ConsumerDecryptionFailed

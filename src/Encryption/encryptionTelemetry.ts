/**
 * The telemetry events of encryption, as plain data. Only failures are reported.
 */

/**
 * Emitted when a producer could not renew its data key. `key_names` lists the recipients' key names, separated by
 * commas. `action` says what happens to the waiting messages.
 *
 * @category models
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
 * Emitted when an entry (a message, a batch or a chunk) could not be decrypted. `size` is its payload size in bytes,
 * `message_id` its id as text, and `action` says what happens to it.
 *
 * @category models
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
 * The events about a failure to encrypt or decrypt.
 *
 * @category models
 */
export type EncryptionEvent = ProducerEncryptionFailed | ConsumerDecryptionFailed

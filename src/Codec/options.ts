/**
 * The options that the Avro, JSON and Protobuf codecs have in common.
 */
import type { Size } from "../options/size.ts"

/**
 * Limits the memory that decoding one message may use.
 *
 * @category models
 */
export interface DecodeLimit {
  /**
   * The maximum memory for the objects and lists of one decoded message, in bytes. The size is estimated, and a message
   * above the limit is undecodable. Default: an eighth of the JavaScript heap. A large message may take more: up to 32 times its
   * encoded size, within a sixth of a small heap, or nearly half of a large one.
   */
  readonly maxDecodedSize?: Size | undefined
}

/**
 * The options shared by the Avro, JSON and Protobuf codecs.
 *
 * @category models
 */
export interface FormatOptions extends DecodeLimit {
  /**
   * Whether the codec may add its schema to a topic. Default `true`. Set `false` for another team's topic. A consumer
   * then subscribes without a schema. A producer uses an existing schema version of the topic, or fails with an
   * `IncompatibleSchemaError`.
   *
   * A codec with a `definition` uses the version that matches it. An Avro or JSON codec without one uses the newest version that
   * it can write. Such a codec can encode only when a producer uses it, directly or inside `Codec.nullable`, `Codec.keyValue` or
   * `ClaimCheck.wrap`.
   */
  readonly register?: boolean | undefined
  /**
   * Accepted because older generated modules have it. It switches no check on, and `false` is refused. An Avro codec whose definition gives a
   * `DateFromMillis` another unit goes on converting it, so that its stored messages keep their meaning.
   *
   * @deprecated Leave it out, after you have changed such a field to `Schema.Date`.
   */
  readonly strict?: boolean | undefined
}

/** A codec's options after their check, which turns a size into bytes. */
export type Checked<Options> = Options & { readonly maxDecodedSize?: number | undefined }

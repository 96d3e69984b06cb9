/**
 * The options that the Avro, JSON and Protobuf codecs have in common.
 */
import { Doubts } from "./doubts.ts"

/**
 * @category models
 * @since 0.1.0
 */
export interface DecodeLimit {
  /**
   * The most memory that the objects and lists of one decoded message may take, in bytes. The size is estimated, and a
   * message above it is undecodable. Default: an eighth of the JavaScript heap; in a large heap also 32 times the message.
   */
  readonly maxDecodedSize?: number | undefined
}

/**
 * @category models
 * @since 0.1.0
 */
export interface FormatOptions extends DecodeLimit {
  /**
   * Whether the codec may add its schema to a topic. Default `true`. Set `false` for a topic of another team: a consumer
   * then brings no schema, and a producer uses a version that the topic has, or fails.
   */
  readonly register?: boolean | undefined
  /**
   * Whether a doubtful schema or value fails, such as a key that the definition lacks. Otherwise the codec logs a warning,
   * once. Default `false`, and `true` with `register: false`.
   */
  readonly strict?: boolean | undefined
}

export const doubtsOf = (codec: string, { register, strict = register === false }: FormatOptions): Doubts =>
  new Doubts(codec, strict)

/**
 * The alternative spellings that functions accept in their options.
 *
 * The options types themselves stay narrow, because programs also read from them, and expect a size to be a number.
 */
import type { ByteSize } from "effect/ByteSize"
import type * as Duration from "effect/Duration"

/** A number of bytes, or a size like `"64 MiB"`. `ByteSize.Input` lists every unit, which is too complex to spread. */
export type Size = number | `${number} ${string}B` | ByteSize

type SizeOption =
  | "memoryLimit"
  | "maxBytes"
  | "maxMessageSize"
  | "maxReceiveBytes"
  | "maxUncompressedSize"
  | "maxPendingChunkBytes"
  | "maxChunkedMessageSize"
  | "maxDecodedSize"
  | "threshold"

/**
 * The given options type, extended to accept sizes as text, `"nack"` in `onIncomplete`, and `min` in the client's
 * `backoff`.
 */
export type Lenient<Options> = {
  readonly [K in keyof Options]: K extends SizeOption ? (number extends Options[K] ? Size | undefined : Options[K])
    : K extends "chunks" | "batching" ? Lenient<Options[K]>
    : K extends "onIncomplete" ? Options[K] | "nack"
    : K extends "backoff" ? Options[K] | { readonly min: Duration.Input; readonly max: Duration.Input }
    : Options[K]
}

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
 * An options type that also accepts other spellings: sizes as text like `"5 MiB"`, `"nack"` for `onIncomplete`, and `{
 * min, max }` for the client's `backoff`.
 */
export type Lenient<Options> = {
  readonly [K in keyof Options]: K extends SizeOption ? (number extends Options[K] ? Size | undefined : Options[K])
    : K extends "chunks" | "batching" ? Lenient<Options[K]>
    : K extends "onIncomplete" ? Options[K] | "nack"
    : K extends "backoff" ? Options[K] | { readonly min: Duration.Input; readonly max: Duration.Input }
    : Options[K]
}

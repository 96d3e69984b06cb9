/**
 * The alternative spellings that functions accept in their options.
 *
 * The options types themselves stay narrow, because programs also read from them, and expect a size to be a number.
 */
import type { ByteSize } from "effect/ByteSize"
import type * as Duration from "effect/Duration"

// `Size` avoids `ByteSize.Input`, which lists every unit. Options with such a large union are too complex to spread.
/** A number of bytes, or a size as text like `"64 MiB"`, or a `ByteSize`. */
export type Size = number | `${number} ${string}B` | ByteSize

type SizeOption =
  | "memoryLimit"
  | "maxBytes"
  | "maxMessageSize"
  | "maxReceiveBytes"
  | "maxTotalBytes"
  | "maxUncompressedSize"
  | "maxPendingChunkBytes"
  | "maxChunkedMessageSize"
  | "maxDecodedSize"
  | "threshold"

/**
 * An options type that also accepts other spellings: sizes as text like `"5 MiB"`, `"nack"` for `onIncomplete`, and
 * `{ min, max }` for the client's `backoff`.
 */
export type Lenient<Options> = {
  readonly [K in keyof Options]: K extends SizeOption ? (number extends Options[K] ? Size | undefined : Options[K])
    : K extends "chunks" | "batching" | "spooling" ? Lenient<Options[K]>
    : K extends "onIncomplete" ? Options[K] | "nack"
    : K extends "backoff" ? Options[K] | { readonly min: Duration.Input; readonly max: Duration.Input }
    : Options[K]
}

import type { ByteSize } from "effect/ByteSize"

/**
 * A number of bytes, or a size like `"64 MiB"`.
 *
 * `ByteSize.Input` lists every unit. Spreading an object with several such fields is too complex for the compiler.
 */
export type Size = number | `${number} ${string}B` | ByteSize

/** The type of the options that are sizes. */
import type { ByteSize } from "effect/ByteSize"

// `Size` avoids `ByteSize.Input`, which lists every unit. Options with such a large union are too complex to spread.
/** A number of bytes, or a size as text like `"64 MiB"`, or a `ByteSize`. */
export type Size = number | `${number} ${string}B` | ByteSize

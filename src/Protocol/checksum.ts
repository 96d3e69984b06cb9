/**
 * CRC32C (Castagnoli) over wire bytes, by the processor's own instruction where it has one.
 */
import * as JsFallbacks from "./jsFallbacks.ts"
import * as NativePackages from "./nativePackages.ts"

const native = NativePackages.load<typeof import("@node-rs/crc32")>("@node-rs/crc32")?.crc32c

/** The checksum of `bytes`, continuing from `seed`, the checksum of what came before. */
export const crc32c: (bytes: Uint8Array, seed?: number) => number = native === undefined
  ? (bytes, seed = 0) => JsFallbacks.crc32c(bytes, seed)
  : (bytes, seed = 0) => native(bytes, seed) >>> 0

/**
 * A codec may encode every value into the same buffer. A caller that encodes the next value before it has used the last
 * one must copy the bytes first.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { asPlain } from "../../internal/bytes.ts"

/**
 * Copies the encoded bytes, so that the codec's next call can't overwrite them. If the codec returned the value itself, as
 * `Codec.bytes` does, the bytes are the caller's and are not copied.
 */
export const ownBytes = <E>(
  encoded: Effect.Effect<Uint8Array | null, E>,
  value: unknown
): Effect.Effect<Uint8Array | null, E> =>
  Effect.mapEager(encoded, (bytes) => bytes === null || bytes === value ? bytes : asPlain(Buffer.from(bytes)))

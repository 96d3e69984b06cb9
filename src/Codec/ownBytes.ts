/**
 * A codec may encode every value into the same buffer. A caller that encodes the next value before it has used the last
 * one must copy the bytes first.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { asPlain } from "../internal/bytes.ts"

/** The encoded bytes, safe from the codec's next call. A value that is its own encoding belongs to the caller, and is not copied. */
export const ownBytes = <E>(
  encoded: Effect.Effect<Uint8Array | null, E>,
  value: unknown
): Effect.Effect<Uint8Array | null, E> =>
  Effect.mapEager(encoded, (bytes) => bytes === null || bytes === value ? bytes : asPlain(Buffer.from(bytes)))

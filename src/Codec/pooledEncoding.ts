/**
 * Lets a codec's `encode` take its bytes from a buffer pool.
 *
 * Allocating a buffer costs about as much as the rest of a small send. A producer never exposes the bytes, so it uses
 * the pool. Other callers get a buffer of their own, which they may transfer or read whole.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import type { EncodeError } from "../PulsarError.ts"

type Encode<A> = (value: A) => Effect.Effect<Uint8Array | null, EncodeError>

const encoder = new TextEncoder()
/**
 * Maps each `encode` function to its variant that uses the buffer pool. The key is not the codec, because a copy of a
 * codec may replace `encode`.
 */
const pooled = new WeakMap<Encode<never>, Encode<never>>()

const encodeBy = <A, B>(
  write: (value: A) => Effect.Effect<B, EncodeError>,
  toOwn: (written: B) => Uint8Array,
  toPooled: (written: B) => Uint8Array
): Encode<A> => {
  const encode: Encode<A> = (value) => Effect.mapEager(write(value), toOwn)
  pooled.set(encode, (value) => Effect.mapEager(write(value), toPooled))
  return encode
}

export const makeTextEncode = <A>(toText: (value: A) => Effect.Effect<string, EncodeError>): Encode<A> =>
  encodeBy(toText, (text) => encoder.encode(text), (text) => Buffer.from(text))

/** Builds an `encode` with a pooled variant. `toBytes` may return a view of a shared buffer. */
export const makeBytesEncode = <A>(toBytes: (value: A) => Effect.Effect<Uint8Array, EncodeError>): Encode<A> =>
  encodeBy(
    toBytes,
    (bytes) => bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes),
    (bytes) => bytes
  )

/** The variant of `encode` that uses the buffer pool, or undefined if it has none. */
export const pooledFormOf = <A>(encode: Encode<A>): Encode<A> | undefined => pooled.get(encode) as Encode<A> | undefined

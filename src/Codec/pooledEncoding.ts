/**
 * The `encode` of codecs whose bytes can come from a pool.
 *
 * An array with a buffer of its own costs about as much as the rest of a small send. A producer shows the bytes to nobody, so
 * it takes them from a pool. Everybody else gets an own buffer, which may be transferred or read whole.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import type { EncodeError } from "../PulsarError.ts"

type Encode<A> = (value: A) => Effect.Effect<Uint8Array | null, EncodeError>

const encoder = new TextEncoder()
/** By the function, because a copy of a codec may have another `encode`. */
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

/** `toBytes` may give a view of a shared buffer. */
export const makeBytesEncode = <A>(toBytes: (value: A) => Effect.Effect<Uint8Array, EncodeError>): Encode<A> =>
  encodeBy(
    toBytes,
    (bytes) => bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes),
    (bytes) => bytes
  )

/** The same `encode` with bytes from the pool, if it was made here. */
export const pooledFormOf = <A>(encode: Encode<A>): Encode<A> | undefined => pooled.get(encode) as Encode<A> | undefined

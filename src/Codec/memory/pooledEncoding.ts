/**
 * Lets a codec's `encode` take its bytes from a buffer pool.
 *
 * Allocating a buffer costs about as much as the rest of a small send. A producer never exposes the bytes, so it uses
 * the pool. Other callers get a buffer of their own, which they may transfer or read whole.
 */
import * as Effect from "effect/Effect"
import type * as Exit from "effect/Exit"
import { Buffer } from "node:buffer"
import { immediateExit } from "../../internal/effectInternals.ts"
import type { EncodeError } from "../../PulsarError.ts"

type Encode<A> = (value: A) => Effect.Effect<Uint8Array | null, EncodeError>

const encoder = new TextEncoder()
/**
 * Maps each `encode` function to its variant that uses the buffer pool. The key is not the codec, because a copy of a
 * codec may replace `encode`.
 */
const pooled = new WeakMap<Encode<never>, Encode<never>>()

const toOwn = (written: string | Uint8Array): Uint8Array =>
  typeof written === "string"
    ? encoder.encode(written)
    : written.length === written.buffer.byteLength
    ? written
    : new Uint8Array(written)

/** Builds an `encode` with a pooled variant. `write` gives text, or bytes that may be a view of a shared buffer. */
export const makeEncode = <A>(write: (value: A) => Effect.Effect<string | Uint8Array, EncodeError>): Encode<A> => {
  const encode: Encode<A> = (value) => Effect.mapEager(write(value), toOwn)
  pooled.set(encode, (value) => {
    const result = write(value)
    const exit = immediateExit(result)
    if (exit?._tag === "Success" && typeof exit.value !== "string") return exit as Exit.Exit<Uint8Array>
    return Effect.mapEager(result, (written) => typeof written === "string" ? Buffer.from(written) : written)
  })
  return encode
}

/** The variant of `encode` that uses the buffer pool, or undefined if it has none. */
export const pooledFormOf = <A>(encode: Encode<A>): Encode<A> | undefined => pooled.get(encode) as Encode<A> | undefined

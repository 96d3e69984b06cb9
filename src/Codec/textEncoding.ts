/**
 * The `encode` of codecs that write text.
 *
 * An array with a buffer of its own costs about as much as the rest of a small send. A producer shows the bytes to nobody, so
 * it takes them from Node's pool. Everybody else gets an own buffer, which may be transferred or read whole.
 */
import type * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { Buffer } from "node:buffer"
import type { EncodeError } from "../PulsarError.ts"

type Encode<A> = (value: A) => Effect.Effect<Uint8Array | null, EncodeError>

const encoder = new TextEncoder()
/** By the function, because a copy of a codec may have another `encode`. */
const pooled = new WeakMap<Encode<never>, Encode<never>>()

export const makeTextEncode = <A>(toText: (value: A) => string | EncodeError): Encode<A> => {
  const encodeWith = (toBytes: (text: string) => Uint8Array): Encode<A> => (value) => {
    const text = toText(value)
    return typeof text === "string" ? Exit.succeed(toBytes(text)) : Exit.fail(text)
  }
  const encode = encodeWith((text) => encoder.encode(text))
  pooled.set(encode, encodeWith((text) => Buffer.from(text)))
  return encode
}

/** The same `encode` with bytes from the pool, if it was made here. */
export const pooledFormOf = <A>(encode: Encode<A>): Encode<A> | undefined => pooled.get(encode) as Encode<A> | undefined

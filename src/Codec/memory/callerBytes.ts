/**
 * A caller may refill its buffer once a send has begun, and a stream may do so at its next pull. Code that keeps such bytes across a
 * wait takes its copy from here. Code that passes them to a codec uses `valueFor` or `guardedEncodeStream`.
 */
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { isDeepStrictEqual } from "node:util"
import { isUint8Array } from "node:util/types"
import type { Codec } from "../model.ts"
import { markOf } from "../unions/unionCases.ts"

/** A larger payload is not copied, because that would double its memory. */
export const maxCopiedBytes = 1024 * 1024

/** A copy of a small payload, of the same class. Any other value stays itself, also the empty view of a transferred buffer. */
export function ownIfSmall<A>(value: A): A
export function ownIfSmall(value: unknown): unknown {
  if (!(value instanceof Uint8Array) || value.length === 0 || value.length > maxCopiedBytes) return value
  return Uint8Array.prototype.slice.call(value)
}

/** Like `ownIfSmall`, but a subclass and an array with added properties stay themselves, because their codec may need those fields. */
const ownIfOnlyBytes = <A>(value: A): A => {
  if (!(value instanceof Uint8Array) || (value.constructor !== Uint8Array && value.constructor !== Buffer)) return value
  const copy = ownIfSmall(value)
  // `Object.keys` would list every index.
  return isDeepStrictEqual(copy, value) ? copy : value
}

/** Copies each piece, whatever its size, before the stream is pulled again. A piece of text stays, because its copy would be empty. */
export const ownPieces = <E, R>(pieces: Stream.Stream<Uint8Array, E, R>): Stream.Stream<Uint8Array, E, R> =>
  Stream.map(
    pieces,
    (piece) => Buffer.isBuffer(piece) ? Buffer.from(piece) : isUint8Array(piece) ? new Uint8Array(piece) : piece
  )

/** Copies a plain object if these fields hold small payloads, directly or within `depth` further objects. */
const ownFields = <A>(given: A, fields: ReadonlyArray<string>, depth: number): A => {
  if (typeof given !== "object" || given === null || Object.getPrototypeOf(given) !== Object.prototype) {
    return ownIfOnlyBytes(given)
  }
  if (depth < 0 || markOf(given) !== undefined) return given
  let own: A = given
  for (const field of fields) {
    const part: unknown = Reflect.get(given, field)
    const copy = ownFields(part, fields, depth - 1)
    if (!Object.is(copy, part)) own = { ...own, [field]: copy }
  }
  return own
}

/** For a value that is encoded after a wait: copies a payload, also inside a key/value pair or an encoded message. */
export const ownValue = <A>(value: A): A => ownFields(value, ["key", "value", "payload"], 3)

/** For a message's options that are read after a wait: copies the binary keys. */
export const ownKeys = <O>(options: O): O => ownFields(options, ["key", "orderingKey"], 0)

/** The functions are the keys, because a copy of a codec may replace them. */
const safe = new WeakSet<object>()

/** Declares that an `encode` or `encodeStream` reads none of its caller's bytes after a wait. */
export const needsNoCopy = <F extends object>(encode: F): F => {
  safe.add(encode)
  return encode
}

type ValueCodec<I> = Pick<Codec<unknown, I>, "encode">

/** The value to give a codec. An unknown codec gets a copy of a payload, because only its result shows whether it waits. */
export const valueFor = <I>(codec: ValueCodec<I>, value: I): I =>
  value instanceof Uint8Array && !safe.has(codec.encode) ? ownIfOnlyBytes(value) : value

/** Declares that an `encode` passes its values to `inner` at once, and so needs a copy only if that codec does. */
export const passingTo = <I, F extends object>(inner: ValueCodec<I>, encode: F): F =>
  safe.has(inner.encode) ? needsNoCopy(encode) : encode

type StreamCodec = Pick<Codec<unknown>, "encodeStream">

/** A codec's `encodeStream`. An unknown codec gets copies of the pieces, because it may keep them. */
export const guardedEncodeStream = (codec: StreamCodec): StreamCodec["encodeStream"] =>
  codec.encodeStream === undefined || safe.has(codec.encodeStream)
    ? codec.encodeStream
    : (value) => codec.encodeStream!({ ...value, bytes: ownPieces(value.bytes) })

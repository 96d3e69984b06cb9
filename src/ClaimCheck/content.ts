/**
 * Content-addressed object keys. A key contains the object's SHA-256 and length, so a consumer can verify the bytes
 * that it fetched, and equal objects share one key.
 *
 *     sha256-<64 hex digits>-<length>            one object for equal bytes
 *     sha256-<64 hex digits>-<length>-<uuid>     an object of its own
 */
import * as Effect from "effect/Effect"
import { createHash } from "node:crypto"
import { keyPattern } from "../Codec/unfetchedClaim.ts"

export interface Content {
  /** The SHA-256 digest of the object, in lower-case hex. */
  readonly sha256: string
  readonly length: number
}

export const keyOf = ({ length, sha256 }: Content, uuid?: string): string =>
  `sha256-${sha256}-${length}${uuid === undefined ? "" : `-${uuid}`}`

/** Extracts the digest and the length from a key. Returns undefined for a key in another format. */
export const parse = (key: string): Content | undefined => {
  const match = keyPattern.exec(key)
  return match === null ? undefined : { sha256: match[1], length: Number(match[2]) }
}

const bytesPerTurn = 2 * 1024 * 1024

/** Hashes in turns of the event loop. Node's thread pool would first copy the bytes, and a hung mount can block all its threads. */
export const of = Effect.fnUntraced(function*(bytes: Uint8Array) {
  const meter = new Meter()
  for (let at = 0; at < bytes.length; at += bytesPerTurn) {
    if (at > 0) yield* Effect.yieldNow
    meter.add(bytes.subarray(at, at + bytesPerTurn))
  }
  return meter.content()
})

/** Computes the length and digest of a stream, piece by piece. */
export class Meter {
  private readonly hash = createHash("sha256")
  length = 0

  add(bytes: Uint8Array): void {
    this.hash.update(bytes)
    this.length += bytes.length
  }

  /** Returns the digest and length. Call it only once, after the last piece. */
  content(): Content {
    return { sha256: this.hash.digest("hex"), length: this.length }
  }
}

/**
 * Keys that say what they name: the SHA-256 and the length of the object's bytes, so that whoever fetches it can tell
 * whether it got the right ones, and equal objects have one key.
 *
 *     sha256-<64 hex digits>-<length>            one object for equal bytes
 *     sha256-<64 hex digits>-<length>-<uuid>     an object of its own
 */
import { createHash, webcrypto } from "node:crypto"

export interface Content {
  /** Lower-case hex. */
  readonly sha256: string
  readonly length: number
}

const pattern = /^sha256-([0-9a-f]{64})-(0|[1-9]\d{0,14})(?:-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})?$/

/** From this size on the digest is made on another thread. */
const asyncDigestBytes = 256 * 1024

export const keyOf = ({ length, sha256 }: Content, uuid?: string): string =>
  `sha256-${sha256}-${length}${uuid === undefined ? "" : `-${uuid}`}`

/** What a key says of its object; undefined for keys of other kinds. */
export const parse = (key: string): Content | undefined => {
  const match = pattern.exec(key)
  return match === null ? undefined : { sha256: match[1], length: Number(match[2]) }
}

/** The content of some bytes: at once, or as a promise for many. */
export const of = (bytes: Uint8Array): Content | Promise<Content> =>
  bytes.length < asyncDigestBytes
    ? { sha256: createHash("sha256").update(bytes).digest("hex"), length: bytes.length }
    : webcrypto.subtle.digest("SHA-256", bytes as Uint8Array<ArrayBuffer>).then((digest) => ({
      sha256: Buffer.from(digest).toString("hex"),
      length: bytes.length
    }))

/** Counts and digests bytes that come one after another. */
export class Meter {
  private readonly hash = createHash("sha256")
  length = 0

  add(bytes: Uint8Array): void {
    this.hash.update(bytes)
    this.length += bytes.length
  }

  /** Once, at the end. */
  content(): Content {
    return { sha256: this.hash.digest("hex"), length: this.length }
  }
}

/**
 * Encrypts and decrypts the payload of one entry: AES-256-GCM under a data key, with a random 12-byte IV per entry and
 * the 16-byte tag after the ciphertext.
 *
 * Pure except for the random bytes. The input is the payload after batching, compression and chunking. This file knows
 * nothing of recipients, metadata or messages.
 */
import * as Result from "effect/Result"
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject, randomBytes } from "node:crypto"
import { asPlain } from "../internal/bytes.ts"

export const dataKeySize = 32
export const ivSize = 12
export const tagSize = 16

/** The most entries to encrypt under one data key. With more, two random IVs might collide (NIST SP 800-38D). */
export const maxEntries = 2 ** 32

const algorithm = "aes-256-gcm"

/** The bytes of a fresh data key. */
export const randomDataKey = (): Uint8Array => randomBytes(dataKeySize)

/** A data key in the form that {@link seal} and {@link open} take; it can't be printed by accident. */
export const toKey = (bytes: Uint8Array): KeyObject => createSecretKey(bytes)

export interface Sealed {
  readonly iv: Uint8Array
  /** The ciphertext and its tag: 16 bytes longer than the plaintext. */
  readonly payload: Uint8Array
}

/** Random bytes are drawn for this many IVs at once, because a call costs as much as encrypting a small entry. */
const ivsAtOnce = 256
let unusedIvs: Uint8Array = new Uint8Array(0)

const nextIv = (): Uint8Array => {
  if (unusedIvs.length === 0) unusedIvs = asPlain(randomBytes(ivsAtOnce * ivSize))
  const iv = unusedIvs.subarray(0, ivSize)
  unusedIvs = unusedIvs.subarray(ivSize)
  return iv
}

export const seal = (key: KeyObject, plain: Uint8Array): Sealed => {
  const iv = nextIv()
  const cipher = createCipheriv(algorithm, key, iv)
  const body = cipher.update(plain)
  cipher.final()
  return { iv, payload: Buffer.concat([body, cipher.getAuthTag()], body.length + tagSize) }
}

/** V8 keeps a new array of this size in its heap, and would have to allocate other memory for it before Node can read it. */
const ivOutsideHeap = new Uint8Array(new ArrayBuffer(ivSize))

/** Decrypts a payload. Fails with an explanation if the key is wrong or the bytes were changed. */
export const open = (key: KeyObject, iv: Uint8Array, payload: Uint8Array): Result.Result<Uint8Array, string> => {
  if (iv.length !== ivSize) return Result.fail(`its IV has ${iv.length} bytes, not ${ivSize}`)
  const end = payload.length - tagSize
  if (end < 0) return Result.fail(`its payload of ${payload.length} bytes is shorter than its tag`)
  ivOutsideHeap.set(iv)
  const decipher = createDecipheriv(algorithm, key, ivOutsideHeap)
  // The tag always has its full size, so no `authTagLength` is needed to refuse a shortened one.
  decipher.setAuthTag(payload.subarray(end))
  // No plaintext is returned before the authentication tag has been verified.
  const plain = decipher.update(payload.subarray(0, end))
  try {
    decipher.final()
  } catch {
    return Result.fail("its tag does not fit: the bytes were changed, or the data key is another one")
  }
  return Result.succeed(asPlain(plain))
}

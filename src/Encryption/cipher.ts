/**
 * The payload of one entry, sealed and opened: AES-256-GCM under a data key, with a random IV of 12 bytes for each entry
 * and the tag of 16 bytes behind the ciphertext.
 *
 * Pure but for the random bytes. It knows no recipients, no metadata and no message: what is sealed is one entry's
 * payload as it would have travelled, compressed, batched and cut.
 */
import * as Result from "effect/Result"
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject, randomBytes } from "node:crypto"
import { asPlain } from "../internal/bytes.ts"

export const dataKeySize = 32
export const ivSize = 12
export const tagSize = 16

/**
 * The entries that may be sealed under one data key: with random IVs, more would make it likely that two have the same
 * one (NIST SP 800-38D).
 */
export const maxEntries = 2 ** 32

const algorithm = "aes-256-gcm"

/** The bytes of a fresh data key. */
export const randomDataKey = (): Uint8Array => randomBytes(dataKeySize)

/** A data key in the form that {@link seal} and {@link open} take; it can't be printed by accident. */
export const toKey = (bytes: Uint8Array): KeyObject => createSecretKey(bytes)

export interface Sealed {
  readonly iv: Uint8Array
  /** 16 bytes longer than what was sealed. */
  readonly payload: Uint8Array
}

export const seal = (key: KeyObject, plain: Uint8Array): Sealed => {
  const iv = randomBytes(ivSize)
  const cipher = createCipheriv(algorithm, key, iv, { authTagLength: tagSize })
  const body = cipher.update(plain)
  cipher.final()
  return { iv, payload: Buffer.concat([body, cipher.getAuthTag()], body.length + tagSize) }
}

/** The bytes that were sealed; or, as a sentence, that this key or these bytes are not those of the sender. */
export const open = (key: KeyObject, iv: Uint8Array, payload: Uint8Array): Result.Result<Uint8Array, string> => {
  if (iv.length !== ivSize) return Result.fail(`its IV has ${iv.length} bytes, not ${ivSize}`)
  const end = payload.length - tagSize
  if (end < 0) return Result.fail(`its payload of ${payload.length} bytes is shorter than its tag`)
  const decipher = createDecipheriv(algorithm, key, iv, { authTagLength: tagSize })
  decipher.setAuthTag(payload.subarray(end))
  // Not one byte of it leaves here before the tag is known to be right.
  const plain = decipher.update(payload.subarray(0, end))
  try {
    decipher.final()
  } catch {
    return Result.fail("its tag does not fit: the bytes were changed, or the data key is another one")
  }
  return Result.succeed(asPlain(plain))
}

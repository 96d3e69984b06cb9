/** Keeps a codec that takes any bytes from passing a claim's key off as the value. */
import * as Exit from "effect/Exit"
import { asBuffer } from "../internal/bytes.ts"
import { DecodeError } from "../PulsarError.ts"
import { tombstone } from "./mismatch.ts"

/** The keys that a claim check makes, with their digest and length. */
export const keyPattern = /^sha256-([0-9a-f]{64})-(0|[1-9]\d{0,14})(?:-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})?$/

/** Whether a payload is the header of `ClaimCheck/framing.ts` and such a key. Short binary values can look like a claim with another. */
export const isClaim = (bytes: Uint8Array): boolean =>
  bytes[0] === 0xac && bytes[1] === 1 && bytes[2] === 1 && bytes.length < 200 &&
  keyPattern.test(asBuffer(bytes).toString("latin1", 3))

/** The values of claim checks that are claims themselves. */
const unframed = new WeakSet<Uint8Array>()

export const asUnframed = (value: Uint8Array): Uint8Array => {
  if (isClaim(value)) unframed.add(value)
  return value
}

export const unfetchedClaim = new DecodeError({
  message: "the message holds only the key of a claim check; fetch its value with ClaimCheck.wrap around the codec, " +
    "or take the key with the codec ClaimCheck.frames"
})

export const unlessClaim = (bytes: Uint8Array): Exit.Exit<Uint8Array, DecodeError> =>
  isClaim(bytes) && !unframed.has(bytes) ? Exit.fail(unfetchedClaim) : Exit.succeed(bytes)

/** The decoder of the codecs that pass payloads on. */
export const decodeRaw = (bytes: Uint8Array | null): Exit.Exit<Uint8Array, DecodeError> =>
  bytes === null ? Exit.fail(tombstone) : Exit.succeed(bytes)

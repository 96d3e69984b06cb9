/**
 * Protects a message from a caller that reuses its buffer before the receipt.
 *
 * A small payload is copied. Copying a large one would double the memory, so samples of it are compared before it is
 * framed. After that, the frame's checksum reveals a change.
 */
import { Buffer } from "node:buffer"
import { InvalidConfigError } from "../PulsarError.ts"
import type { Item } from "./pipeline/pendingSend.ts"

const maxCopiedBytes = 1024 * 1024
const samples = 64
const sampleBytes = 64

/** Copies a small payload, or fingerprints a large one so that a later change is detected. */
export const protect = (item: Item): Item => {
  const { payload } = item
  if (payload === null || item.protection !== undefined) return item
  if (payload.length > maxCopiedBytes) item.protection = fingerprintOf(payload)
  else {
    item.payload = Buffer.from(payload)
    item.protection = "own"
  }
  return item
}

/** For a value that is encoded later: a copy if it is a small payload, and otherwise itself. */
export const ownIfSmall = <A>(value: A): A =>
  value instanceof Uint8Array && value.length <= maxCopiedBytes ? Uint8Array.prototype.slice.call(value) as A : value

export const hasChanged = ({ payload, protection }: Item): boolean =>
  typeof protection === "number" && protection !== fingerprintOf(payload!)

export const changedError = (): InvalidConfigError =>
  new InvalidConfigError({
    message:
      "the payload changed while it was being sent; leave a buffer above 1 MiB alone until its receipt, or send a copy"
  })

/** Computes FNV-1a over evenly spaced samples of the bytes, including both ends. */
const fingerprintOf = (bytes: Uint8Array): number => {
  let hash = 0x811c9dc5
  for (let sample = 0; sample < samples; sample++) {
    const start = Math.floor((bytes.length - sampleBytes) * sample / (samples - 1))
    for (let at = start; at < start + sampleBytes; at++) hash = Math.imul(hash ^ bytes[at], 0x01000193)
  }
  return hash
}

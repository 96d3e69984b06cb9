/**
 * Protects a message from a caller that reuses its buffer before the receipt.
 *
 * A small payload is copied. Copying a large one would double the memory, so samples of it are compared before it is
 * framed. After that, the frame's checksum reveals a change.
 */
import { Buffer } from "node:buffer"
import { maxCopiedBytes, ownKeys, ownValue } from "../Codec/memory/callerBytes.ts"
import { recordOf } from "../internal/properties.ts"
import { InvalidConfigError } from "../PulsarError.ts"
import type { SendOptions } from "./options.ts"
import type { Item } from "./pipeline/pendingSend.ts"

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

const isRefilled = (given: unknown, copy: unknown): boolean =>
  given instanceof Uint8Array && copy instanceof Uint8Array && given !== copy && Buffer.compare(given, copy) !== 0

/** For a message's options that are read after a wait: copies what the caller may change meanwhile. Wrong values stay, for their check. */
export const ownOptions = <O extends SendOptions | undefined>(options: O): O => {
  // A copy of a class's instance would lose its getters.
  if (options == null || Object.getPrototypeOf(options) !== Object.prototype) return options
  const { deliverAt, eventTime, properties, replicateTo } = options
  const isRecord = typeof properties === "object" && properties !== null && !Array.isArray(properties)
  return ownKeys({
    ...options,
    ...(isRecord && { properties: { ...recordOf(properties) } }),
    ...(Array.isArray(replicateTo) && { replicateTo: [...replicateTo] }),
    ...(deliverAt instanceof Date && { deliverAt: new Date(deliverAt) }),
    ...(eventTime instanceof Date && { eventTime: new Date(eventTime) })
  })
}

type Call<A> = readonly [
  values: ReadonlyArray<A>,
  options: SendOptions | ((value: A, index: number) => SendOptions) | undefined
]

/**
 * Copies the bytes of a `sendAll` whose values are encoded after a wait. A function for the options still gets the caller's own objects,
 * by which it may look something up. It gets the copy only of an array that has been refilled.
 */
export const keptCall = <A>([values, options]: Call<A>, own: (value: A) => A = ownValue): Call<A> => {
  const given = [...values]
  return [
    given.map((value) => own(value)),
    typeof options === "function"
      ? (value, index) => options(isRefilled(given[index], value) ? value : given[index], index)
      : ownOptions(options)
  ]
}

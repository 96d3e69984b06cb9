/**
 * Buffer and Uint8Array name the same bytes, and differ in one thing that costs data: `slice` of a Buffer copies nothing.
 *
 * Whoever is given a Uint8Array can't see which it is. So the application gets plain ones, and in here `slice` of bytes
 * doesn't compile (test/support/byteSlice.d.ts): `subarray` is a view, `new Uint8Array(bytes)` is a copy.
 */
import { Buffer } from "node:buffer"
import { markAsUntransferable } from "node:worker_threads"

/** A view of the same bytes for what asks for a Buffer. */
export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** A view of the same bytes that is no Buffer. */
export const asPlain = (bytes: Uint8Array): Uint8Array =>
  Buffer.isBuffer(bytes) ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength) : bytes

/** Whether a view keeps a buffer in memory that is over twice its size. Every view of Node's pool does. */
export const pinsMore = (bytes: Uint8Array): boolean => bytes.buffer.byteLength > 2 * bytes.length

/** Bytes to be kept or shown to the application: a copy where the view would bring much else with it. */
export const standalone = (bytes: Uint8Array): Uint8Array => pinsMore(bytes) ? new Uint8Array(bytes) : asPlain(bytes)

let canForbidTransfer = true

/** Makes `postMessage` refuse to transfer a buffer that several messages share. A transfer would empty all of them. */
export const forbidTransfer = (buffer: ArrayBufferLike): void => {
  if (!canForbidTransfer) return
  try {
    markAsUntransferable(buffer)
  } catch {
    // Bun and Deno may lack it. There `isTransferred` finds the emptied messages before they are delivered.
    canForbidTransfer = false
  }
}

/** Whether the buffer of a view was transferred, which leaves the view empty. */
export const isTransferred = (bytes: Uint8Array | null): boolean =>
  bytes !== null && bytes.length === 0 && (bytes.buffer as ArrayBuffer).detached === true

/** Copies neighbouring parts of at most `smallBytes` together. Larger parts stay as they are. */
export const joinSmallParts = (parts: ReadonlyArray<Uint8Array>, smallBytes: number): Array<Uint8Array> => {
  const joined: Array<Uint8Array> = []
  let run: Array<Uint8Array> = []
  const endRun = () => {
    if (run.length > 0) joined.push(run.length === 1 ? run[0] : Buffer.concat(run))
    run = []
  }
  for (const part of parts) {
    if (part.length <= smallBytes) {
      run.push(part)
    } else {
      endRun()
      joined.push(part)
    }
  }
  endRun()
  return joined
}

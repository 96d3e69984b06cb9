/**
 * Buffer and Uint8Array name the same bytes, and differ in one thing that costs data: `slice` of a Buffer copies nothing.
 *
 * Whoever is given a Uint8Array can't see which it is. So the application gets plain ones, and in here `slice` of bytes
 * doesn't compile (test/support/byteSlice.d.ts): `subarray` is a view, `new Uint8Array(bytes)` is a copy.
 */
import { Buffer } from "node:buffer"

/** A view of the same bytes for what asks for a Buffer. */
export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** A view of the same bytes that is no Buffer. */
export const asPlain = (bytes: Uint8Array): Uint8Array =>
  Buffer.isBuffer(bytes) ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength) : bytes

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

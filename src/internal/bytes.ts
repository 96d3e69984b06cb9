/**
 * Conversions between Buffer and Uint8Array. They differ in a way that can corrupt data: a Buffer's `slice` doesn't
 * copy.
 *
 * The type Uint8Array doesn't show which of the two a value is. So the application gets plain Uint8Arrays, and `slice`
 * on bytes doesn't compile in this project (test/support/byteSlice.d.ts). Use `subarray` for a view and `new
 * Uint8Array(bytes)` for a copy.
 */
import { Buffer } from "node:buffer"
import * as WorkerThreads from "node:worker_threads"

/** A Buffer view of the same bytes, for APIs that require a Buffer. */
export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** A view of the same bytes that is no Buffer. */
export const asPlain = (bytes: Uint8Array): Uint8Array =>
  Buffer.isBuffer(bytes) ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength) : bytes

/** Whether a view pins a buffer of more than twice its size. Every view of Node's pool does. */
export const pinsMore = (bytes: Uint8Array): boolean => bytes.buffer.byteLength > 2 * bytes.length

/** Bytes that are safe to keep or give to the application. Copies a view that would pin a much larger buffer. */
export const standalone = (bytes: Uint8Array): Uint8Array => pinsMore(bytes) ? new Uint8Array(bytes) : asPlain(bytes)

const gone = new ArrayBuffer(0)

/**
 * Makes a stand-in for bytes that the client has given up, which counts as transferred. A buffer that is really detached would make V8 check
 * every access to a typed array in the process, at a cost of about 5 % of a consumer's time.
 */
export const goneBytes = (): Uint8Array => new Uint8Array(gone)

let canForbidTransfer = true

/** Makes `postMessage` refuse to transfer a buffer that several messages share. A transfer would empty all of them. */
export const forbidTransfer = (buffer: ArrayBufferLike): void => {
  if (!canForbidTransfer) return
  try {
    // Node has marked a native package's buffer itself. A second mark keeps it from detaching that, so the process aborts at its exit.
    if (!WorkerThreads.isMarkedAsUntransferable?.(buffer)) WorkerThreads.markAsUntransferable(buffer)
  } catch {
    // Bun and Deno may be unable to forbid a transfer. There `isTransferred` finds emptied messages before delivery.
    canForbidTransfer = false
  }
}

/** Whether the buffer of a view was transferred, which leaves the view empty. */
export const isTransferred = (bytes: Uint8Array | null): boolean =>
  bytes !== null && bytes.length === 0 && (bytes.buffer === gone || (bytes.buffer as ArrayBuffer).detached === true)

/** Concatenates adjacent parts of at most `smallBytes` each. Larger parts are not copied. */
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

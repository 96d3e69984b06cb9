/**
 * What sends have read of their sources. A source that can be read only once gives a retry its rest or nothing, and only the bytes
 * tell it from a source that begins again.
 */
import { crc32 } from "node:zlib"

interface Beginning {
  readonly size: number
  readonly checksum: number
}

const beginnings = new WeakMap<object, Beginning>()

export class Reading implements Beginning {
  size = 0
  checksum = 0
  /** Whether it has given the bytes of the earlier reading, if there was one. */
  repeatsEarlier: boolean
  private readonly earlier: Beginning

  /** In Effect's server each `request.stream` is a new Stream, so only the `request` shows a retry. */
  constructor(source: object, request: object = source) {
    this.earlier = beginnings.get(source) ?? beginnings.get(request) ?? { size: 0, checksum: 0 }
    this.repeatsEarlier = this.earlier.size === 0
  }

  get earlierSize(): number {
    return this.earlier.size
  }

  add(bytes: Uint8Array): void {
    if (bytes.length === 0) return
    const missing = this.earlier.size - this.size
    if (missing > 0 && missing <= bytes.length) {
      this.repeatsEarlier = crc32(bytes.subarray(0, missing), this.checksum) === this.earlier.checksum
    }
    this.size += bytes.length
    this.checksum = crc32(bytes, this.checksum)
  }

  /** Makes the next reading of `source` repeat these bytes. */
  remember(source: object): void {
    if (this.repeatsEarlier) beginnings.set(source, { size: this.size, checksum: this.checksum })
  }

  forget(source: object): void {
    beginnings.delete(source)
  }
}

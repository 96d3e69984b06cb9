/**
 * What failed sends have read of sources that may or may not begin again. One that doesn't gives a retry only its rest, and nothing
 * but the bytes shows that.
 */
import { crc32 } from "node:zlib"

interface Beginning {
  readonly size: number
  readonly checksum: number
}

const beginnings = new WeakMap<object, Beginning>()

export class Reading {
  /** Whether it has given the bytes of the earlier reading, if there was one. */
  repeatsEarlier: boolean
  readonly earlier: Beginning
  private readonly source: object
  private readonly read = { size: 0, checksum: 0 }

  constructor(source: object) {
    this.source = source
    this.earlier = beginnings.get(source) ?? { size: 0, checksum: 0 }
    this.repeatsEarlier = this.earlier.size === 0
  }

  add(bytes: Uint8Array): void {
    if (bytes.length === 0) return
    const { earlier, read } = this
    const missing = earlier.size - read.size
    if (missing > 0 && missing <= bytes.length) {
      this.repeatsEarlier = crc32(bytes.subarray(0, missing), read.checksum) === earlier.checksum
    }
    read.size += bytes.length
    read.checksum = crc32(bytes, read.checksum)
  }

  end(mustBeRepeated: boolean): void {
    if (!mustBeRepeated) beginnings.delete(this.source)
    else if (this.repeatsEarlier) beginnings.set(this.source, this.read)
  }
}

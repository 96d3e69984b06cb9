/**
 * Counts the frames of Zstandard data by their headers (RFC 8878). Node's decoder can't tell: some versions stop after the first
 * frame, and others go on without a sign.
 */
const frameMagic = 0xfd2fb528
const isSkippable = (magic: number): boolean => magic >>> 4 === 0x184d2a5

/** The fields that say where the next one is, with their sizes. */
const fieldBytes = { magic: 4, skippedSize: 4, descriptor: 1, block: 3 }

export class ZstdFrames {
  /** How many frames with content have begun. */
  count = 0
  private field: keyof typeof fieldBytes | "padding" | "unknown" = "magic"
  private toSkip = 0
  private value = 0
  private filled = 0
  private checksumBytes = 0
  private hasContent = false

  /** Reads the next bytes. Returns them without padding after the frames, which some versions of Node refuse. */
  read(bytes: Uint8Array): Uint8Array {
    let at = this.toSkip
    while (at < bytes.length && this.field !== "unknown") {
      if (this.field === "magic" && this.filled === 0 && this.count > 0 && bytes[at] === 0) this.field = "padding"
      if (this.field === "padding") break
      this.value += bytes[at++] * 256 ** this.filled++
      if (this.filled < fieldBytes[this.field]) continue
      at += this.onField(this.value)
      this.value = this.filled = 0
    }
    this.toSkip = Math.max(0, at - bytes.length)
    return this.field === "padding" ? bytes.subarray(0, at) : bytes
  }

  /** Chooses the next field, and returns the bytes before it. */
  private onField(value: number): number {
    switch (this.field) {
      case "magic":
        this.field = value === frameMagic ? "descriptor" : isSkippable(value) ? "skippedSize" : "unknown"
        return 0
      case "skippedSize":
        this.field = "magic"
        return value
      case "descriptor": {
        this.field = "block"
        this.hasContent = false
        this.checksumBytes = value & 4
        const windowBytes = value & 0x20 ? 0 : 1
        const dictionaryIdBytes = [0, 1, 2, 4][value & 3]
        const contentSizeBytes = [1 - windowBytes, 2, 4, 8][value >> 6]
        return windowBytes + dictionaryIdBytes + contentSizeBytes
      }
      default: {
        const [isLast, isRepeatedByte, size] = [(value & 1) === 1, (value & 6) === 2, value >> 3]
        if (size > 0 && !this.hasContent) this.count++
        this.hasContent ||= size > 0
        if (isLast) this.field = "magic"
        return (isRepeatedByte ? 1 : size) + (isLast ? this.checksumBytes : 0)
      }
    }
  }
}

export const hasSeveralFrames = (bytes: Uint8Array): boolean => {
  const frames = new ZstdFrames()
  frames.read(bytes)
  return frames.count > 1
}

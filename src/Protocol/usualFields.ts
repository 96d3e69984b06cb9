/**
 * Reads the key or the properties from a batched message's metadata, which `batchView.ts` has validated and found in
 * the usual encoding.
 *
 * The generated codec makes an object for each field. Those objects would live as long as the message, and a handler
 * that calls `Effect.gen` keeps its message until the next full garbage collection.
 */
import { keepShape } from "../internal/keepShape.ts"
import type { Properties } from "../internal/properties.ts"
import { readShortText, RecentTexts } from "../internal/shortText.ts"
import { propertiesOf, sharedPairs } from "./repeatedMetadata.ts"
import { tags } from "./singleMessage.ts"

const lengthDelimited = 2

const recentTexts = new RecentTexts()

export class UsualFields {
  private readonly bytes: Buffer
  private end: number
  private at: number

  constructor(bytes: Buffer, start: number, end: number) {
    this.bytes = bytes
    this.at = start
    this.end = end
  }

  /** Reads the key. If the field occurs twice the last one wins, as in the generated codec. */
  readKey(): string | undefined {
    let key: string | undefined
    while (this.skipTo(tags.partitionKey)) key = this.readText(this.readLength())
    return key
  }

  readProperties(): Properties {
    const pairs: Array<{ key: string; value: string }> = []
    for (let position = 0; this.skipTo(tags.properties); position += 2) {
      this.readLength()
      pairs.push({ key: this.readPart(position), value: this.readPart(position + 1) })
    }
    return pairs.length === 0 ? {} : propertiesOf(sharedPairs(pairs))
  }

  /** Narrows this reader to the ordering key, or else the key, of the metadata between two offsets. It allocates nothing. */
  selectSpreadingKey(start: number, end: number): void {
    this.at = start
    this.end = end
    if (!this.skipTo(tags.orderingKey)) {
      this.at = start
      if (!this.skipTo(tags.partitionKey)) return
    }
    const length = this.readLength()
    this.end = this.at + length
  }

  hasSameBytes(other: UsualFields): boolean {
    const length = this.end - this.at
    if (length !== other.end - other.at) return false
    for (let i = 0; i < length; i++) if (this.bytes[this.at + i] !== other.bytes[other.at + i]) return false
    return true
  }

  /** Moves past the next tag of the wanted field. Returns false if there is none. */
  private skipTo(wanted: number): boolean {
    while (this.at < this.end) {
      const tag = this.bytes[this.at++]
      if (tag === wanted) return true
      const length = this.readLength()
      if ((tag & 7) === lengthDelimited) this.at += length
    }
    return false
  }

  /** Reads a varint. The result is exact up to 2^32. */
  private readLength(): number {
    let length = 0
    for (let shift = 0, byte = 128; byte >= 128; shift += 7) length |= ((byte = this.bytes[this.at++]) & 127) << shift
    return length >>> 0
  }

  /** Reads the name or the value of a property. */
  private readPart(position: number): string {
    this.at++
    const length = this.readLength()
    const short = recentTexts.read(this.bytes, this.at, length, position)
    if (short === undefined) return this.readText(length)
    this.at += length
    return short
  }

  private readText(length: number): string {
    const start = this.at
    this.at += length
    return readShortText(this.bytes, start, length) ?? this.bytes.toString("utf8", start, this.at)
  }
}

keepShape(new UsualFields(Buffer.alloc(0), 0, 0))

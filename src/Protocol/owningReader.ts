/**
 * Reads protobuf messages that outlive their input buffer, by copying each bytes field.
 *
 * The generated codec would return a view. Metadata is kept until its message is settled. An eight-byte view, such as a
 * schema version, would keep a 5 MiB frame in memory, or be overwritten by a later frame.
 */
import protobuf from "protobufjs/minimal.js"
import { asBuffer } from "../internal/bytes.ts"
import { keepShape } from "../internal/keepShape.ts"
import { RecentTexts } from "../internal/shortText.ts"

const BufferReader: new(bytes: Uint8Array) => protobuf.Reader = protobuf.BufferReader

const Long = protobuf.util.Long as unknown as new(low: number, high: number, unsigned: boolean) => protobuf.Long

/** Up to this size, as for a schema version, a loop costs less than a view to copy from. */
const maxLoopedBytes = 32

const recentTexts = new RecentTexts()

export class OwningReader extends BufferReader {
  private texts = 0

  constructor(bytes: Uint8Array, position: number) {
    super(asBuffer(bytes))
    this.pos = position
  }

  override string(): string {
    const { buf, pos } = this
    const end = pos + 1 + buf[pos]
    const short = end <= this.len ? recentTexts.read(buf, pos + 1, buf[pos], this.texts++) : undefined
    if (short === undefined) return super.string()
    this.pos = end
    return short
  }

  /** Reads ids and times, which have at most seven bytes, without the objects that protobufjs makes on the way. */
  override uint64(): protobuf.Long {
    const { buf, len } = this
    let low = 0
    let high = 0
    for (let at = this.pos, shift = 0; at < len && shift < 49; shift += 7) {
      const byte = buf[at++]
      const bits = byte & 127
      // The fifth byte has bits of both halves.
      if (shift < 32) low |= bits << shift
      if (shift >= 28) high |= shift === 28 ? bits >> 4 : bits << (shift - 32)
      if (byte >= 128) continue
      this.pos = at
      return new Long(low, high, true)
    }
    return super.uint64()
  }

  /** protobufjs reads every bytes field through this method. */
  override raw(start: number, end: number): Uint8Array {
    if (end - start > maxLoopedBytes) return new Uint8Array(this.buf.subarray(start, end))
    const copy = new Uint8Array(end - start)
    for (let at = start; at < end; at++) copy[at - start] = this.buf[at]
    return copy
  }
}

keepShape(new OwningReader(new Uint8Array(0), 0))

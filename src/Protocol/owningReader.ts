/**
 * Reads protobuf messages that outlive their input buffer, by copying each bytes field.
 *
 * The generated codec would return a view. Metadata is kept until its message is settled. An eight-byte view, such as a
 * schema version, would keep a 5 MiB frame in memory, or be overwritten by a later frame.
 */
import protobuf from "protobufjs/minimal.js"
import { asBuffer } from "../internal/bytes.ts"
import { RecentTexts } from "../internal/shortText.ts"

const BufferReader: new(bytes: Uint8Array) => protobuf.Reader = protobuf.BufferReader

const Long = protobuf.util.Long as unknown as new(low: number, high: number, unsigned: boolean) => protobuf.Long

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
    let value = 0
    for (let at = this.pos, factor = 1; at < len && factor < 2 ** 49; factor *= 128) {
      const byte = buf[at++]
      value += (byte & 127) * factor
      if (byte >= 128) continue
      this.pos = at
      return new Long(value | 0, value / 2 ** 32 | 0, true)
    }
    return super.uint64()
  }

  /** protobufjs reads every bytes field through this method. */
  override raw(start: number, end: number): Uint8Array {
    return new Uint8Array(this.buf.subarray(start, end))
  }
}

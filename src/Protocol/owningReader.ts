/**
 * Reads protobuf messages that outlive the buffer they came in.
 *
 * The codec gives a field of bytes as a view into what it reads. Metadata is kept for as long as its message isn't settled,
 * and a view of eight bytes (a schema version) would keep a frame of 5 MiB in memory, or show what a later frame has written
 * there. So here such a field is a copy.
 */
import protobuf from "protobufjs/minimal.js"
import { asBuffer } from "../internal/bytes.ts"
import { readShortText } from "../internal/shortText.ts"

const BufferReader: new(bytes: Uint8Array) => protobuf.Reader = protobuf.BufferReader

export class OwningReader extends BufferReader {
  /** Begins at `position`. */
  constructor(bytes: Uint8Array, position: number) {
    super(asBuffer(bytes))
    this.pos = position
  }

  override string(): string {
    const { buf, pos } = this
    const end = pos + 1 + buf[pos]
    const short = end <= this.len ? readShortText(buf, pos + 1, buf[pos]) : undefined
    if (short === undefined) return super.string()
    this.pos = end
    return short
  }

  /** What every field of bytes is read with. */
  override raw(start: number, end: number): Uint8Array {
    return new Uint8Array(this.buf.subarray(start, end))
  }
}

/**
 * Writes protobuf messages whose texts are valid UTF-8.
 *
 * protobufjs encodes a short text by itself, and writes a lone surrogate as three bytes on which other clients throw. Node encodes the
 * longer texts, and writes U+FFFD.
 */
import protobuf from "protobufjs/minimal.js"

const BufferWriter: new() => protobuf.Writer = protobuf.BufferWriter

export class WellFormedWriter extends BufferWriter {
  override string(text: string): protobuf.Writer {
    return super.string(typeof text === "string" ? text.toWellFormed() : text)
  }

  /** Writes ids and times without the conversion to two halves, which allocates. */
  override uint64(value: protobuf.Long | number | string): protobuf.Writer {
    if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 0) return super.uint64(value)
    if (value < 2 ** 32) return this.uint32(value)
    // The low 28 bits are four bytes that each announce another one.
    const low = value % 2 ** 28
    const spread = (low & 0x7f) | (low << 1 & 0x7f00) | (low << 2 & 0x7f_0000) | (low << 3 & 0x7f00_0000)
    return this.fixed32((spread | 0x8080_8080) >>> 0).uint32(Math.floor(value / 2 ** 28))
  }
}

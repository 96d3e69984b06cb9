/**
 * Standard input as lines of bytes.
 *
 * The traces of an editor are dropped: a byte order mark, carriage returns before line feeds, and blank lines at the end.
 * UTF-16 with a byte order mark becomes UTF-8. All other bytes stay as they are.
 */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js"
import * as Stream from "effect/Stream"

const lineFeed = 0x0a
const carriageReturn = 0x0d
const empty = Buffer.alloc(0)

class LineCutter {
  /** The first bytes of the input, held back until it is clear whether they are a byte order mark. */
  private head: Buffer | undefined = empty
  private decoder: InstanceType<typeof TextDecoder> | undefined
  private rest: Array<Uint8Array> = []
  private blankLines = 0

  private decode(bytes: Uint8Array, isLast: boolean): Uint8Array {
    if (this.head !== undefined) {
      this.head = Buffer.concat([this.head, bytes])
      // No mark has a line feed, so a short first line needn't wait.
      if (!isLast && this.head.length < 3 && !this.head.includes(lineFeed)) return empty
      const encoding = getBOMEncoding(this.head)
      if (encoding !== null && encoding !== "utf-8") this.decoder = new TextDecoder(encoding)
      bytes = this.head.subarray(encoding === "utf-8" ? 3 : 0)
      this.head = undefined
    }
    return this.decoder === undefined ? bytes : Buffer.from(this.decoder.decode(bytes, { stream: !isLast }))
  }

  private endLine(piece: Uint8Array, lines: Array<Uint8Array>): void {
    const whole = this.rest.length === 0 ? piece : Buffer.concat([...this.rest.splice(0), piece])
    const line = whole.at(-1) === carriageReturn ? whole.subarray(0, -1) : whole
    if (line.length === 0) return void this.blankLines++
    for (; this.blankLines > 0; this.blankLines--) lines.push(empty)
    lines.push(line)
  }

  cut(input: Uint8Array, isLast: boolean): Array<Uint8Array> {
    const bytes = this.decode(input, isLast)
    const lines: Array<Uint8Array> = []
    let from = 0
    for (let at = bytes.indexOf(lineFeed); at >= 0; at = bytes.indexOf(lineFeed, from)) {
      this.endLine(bytes.subarray(from, at), lines)
      from = at + 1
    }
    if (isLast) this.endLine(bytes.subarray(from), lines)
    else if (from < bytes.length) this.rest.push(bytes.subarray(from))
    return lines
  }
}

/** The lines of pieces that come together stay together, up to 4,096 of them. */
export const lines = <E, R>(stdin: Stream.Stream<Uint8Array, E, R>): Stream.Stream<Uint8Array, E, R> =>
  Stream.suspend(() => {
    const cutter = new LineCutter()
    function* cutAll(pieces: ReadonlyArray<Uint8Array>) {
      for (const bytes of pieces) yield* cutter.cut(bytes, false)
    }
    return Stream.concat(
      Stream.flatMap(Stream.chunks(stdin), (pieces) => Stream.fromIterable(cutAll(pieces), { chunkSize: 4096 })),
      Stream.suspend(() => Stream.fromIterable(cutter.cut(empty, true)))
    )
  })

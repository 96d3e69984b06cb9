/**
 * The broker's outgoing bytes. They are buffered until the end of the event loop turn and written together. A test can
 * have them split into pieces or held back. Any transport that can write, end and pause will do.
 */
import { joinSmallParts } from "../../internal/bytes.ts"

/** The transport of one connection: writing, closing, and pausing its reads. */
export interface Wire {
  /** Writes the byte arrays in order. */
  readonly write: (chunks: ReadonlyArray<Uint8Array>) => void
  /** Closes the connection after the earlier writes. */
  readonly end: () => void
  /** Drops the connection. Unsent bytes are lost. */
  readonly destroy: () => void
  /** Stops taking bytes from the client, so that its writes begin to block. */
  readonly pause: () => void
  readonly resume: () => void
}

/** The broker's callbacks for one connection. */
export interface Session {
  readonly receive: (chunk: Uint8Array) => void
  /** Called when the client has disconnected. */
  readonly closed: () => void
}

/** How all of a broker's connections write; tests change it while they run. */
export interface OutgoingMode {
  /** The size of each written piece, in bytes. `undefined` doesn't split writes. */
  pieceSize: number | undefined
  /** Whether all writes are held back for now. */
  isHeld: boolean
}

/** Parts smaller than this are concatenated. Larger ones are written without copying. */
const smallPart = 16 * 1024

export class Outbox {
  private readonly wire: Wire
  private readonly mode: OutgoingMode
  private parts: Array<Uint8Array> = []
  private afterwards: Array<() => void> = []
  private isScheduled = false

  constructor(wire: Wire, mode: OutgoingMode) {
    this.wire = wire
    this.mode = mode
  }

  push(part: Uint8Array): void {
    if (part.length > 0) this.parts.push(part)
    this.schedule()
  }

  /** Runs `action` once everything that was pushed so far has been written. */
  afterFlush(action: () => void): void {
    this.afterwards.push(action)
    this.schedule()
  }

  flush(): void {
    if (this.mode.isHeld) return
    const parts = this.parts
    const afterwards = this.afterwards
    this.parts = []
    this.afterwards = []
    // Run the `afterFlush` callbacks before the write, because an in-memory client may already respond during the write.
    for (const action of afterwards) action()
    if (parts.length === 0) return
    const { pieceSize } = this.mode
    if (pieceSize === undefined) return this.wire.write(joinSmallParts(parts, smallPart))
    const all = Buffer.concat(parts)
    for (let at = 0; at < all.length; at += pieceSize) this.wire.write([all.subarray(at, at + pieceSize)])
  }

  private schedule(): void {
    if (this.isScheduled) return
    this.isScheduled = true
    queueMicrotask(() => {
      this.isScheduled = false
      this.flush()
    })
  }
}

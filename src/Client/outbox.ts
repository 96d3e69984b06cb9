/**
 * The frames that wait for one connection's socket. One write is under way at a time, and producers take turns when it is slow.
 */
import type * as Arr from "effect/Array"
import type * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Socket from "effect/socket/Socket"
import { joinSmallParts } from "../internal/bytes.ts"
import type * as Frame from "../Protocol/frame.ts"

/**
 * With so many bytes to write no further entry is taken. A broker that throttles producers stops reading: what is here
 * then is bounded by nobody else. Commands are small, and taken always.
 */
const highWaterBytes = 1024 * 1024
/** A frame's parts are written in order; parts this small are copied together first, which is cheaper than a longer writev. */
const smallPart = 2048

export class Outbox {
  private writer: Socket.Writer | undefined
  private queued: Array<Uint8Array> = []
  private flushing = false
  /** The bytes in `queued`, and those that the socket has not taken yet. */
  private unwritten = 0
  /** Those whose entries were not taken. */
  private readonly heldUp = new Set<() => void>()
  private readonly runFork: (effect: Effect.Effect<unknown>) => unknown
  private readonly onFailure: (cause: Cause.Cause<Socket.SocketError>) => void

  constructor(runFork: Outbox["runFork"], onFailure: Outbox["onFailure"]) {
    this.runFork = runFork
    this.onFailure = onFailure
  }

  /** Frames are dropped until now, because nothing may go before CONNECT. */
  open(writer: Socket.Writer): void {
    this.writer = writer
  }

  /** Frames are dropped from now on. Returns the effect that writes the queued ones, if there are any. */
  close(): Effect.Effect<void, Socket.SocketError> | undefined {
    const { writer } = this
    const rest = this.queued.splice(0)
    this.writer = undefined
    this.heldUp.clear()
    return writer === undefined || rest.length === 0 ? undefined : Effect.suspend(() => writer.writeAll(join(rest)))
  }

  /** Queues a frame's bytes. Everything queued in one microtask leaves as one write. */
  write(bytes: Uint8Array): void {
    if (this.writer === undefined) return
    this.queued.push(bytes)
    this.unwritten += bytes.length
    if (!this.flushing) {
      this.flushing = true
      queueMicrotask(this.flush)
    }
  }

  /** Queues an entry. False when too much is queued: it isn't taken, and `onWritable` is called when it would be. */
  writeEntry(frame: Frame.EntryFrame, onWritable: () => void): boolean {
    if (this.unwritten >= highWaterBytes) {
      this.heldUp.add(onWritable)
      return false
    }
    this.write(frame.head)
    if (frame.payload.length > 0) this.write(frame.payload)
    return true
  }

  /** In turn, so that one with much to write doesn't keep the others waiting. */
  private letWrite(): void {
    for (const onWritable of this.heldUp) {
      if (this.unwritten >= highWaterBytes) return
      this.heldUp.delete(onWritable)
      onWritable()
    }
  }

  private readonly flush = (): void => {
    if (this.queued.length === 0 || this.writer === undefined) {
      this.flushing = false
      return
    }
    const parts = join(this.queued)
    const bytes = this.unwritten
    this.queued = []
    this.runFork(
      Effect.onExit(this.writer.writeAll(parts), (exit) => {
        if (Exit.isFailure(exit)) this.onFailure(exit.cause)
        this.unwritten -= bytes
        this.letWrite()
        this.flush()
        return Effect.void
      }).pipe(Effect.ignore)
    )
  }
}

/** `parts` is not empty. */
const join = (parts: Array<Uint8Array>) => joinSmallParts(parts, smallPart) as Arr.NonEmptyArray<Uint8Array>

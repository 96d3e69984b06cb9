/**
 * The write queue of one connection. One socket write is in flight at a time, and producers take turns when the socket
 * is slow.
 */
import type * as Arr from "effect/Array"
import type * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Fiber from "effect/Fiber"
import type * as Socket from "effect/socket/Socket"
import { joinSmallParts } from "../../internal/bytes.ts"
import type * as Frame from "../../Protocol/frame.ts"

/**
 * Above this many unwritten bytes, no further entry is accepted. A broker that throttles producers stops reading, and
 * nothing else would bound the queue. Commands are small, and are always accepted.
 */
const highWaterBytes = 1024 * 1024
/** Frame parts up to this size are copied into one buffer before writing, which is cheaper than a longer writev. */
const smallPart = 2048
/** A larger part is written in slices, because a socket reports no progress within one write. */
const sliceBytes = 1024 * 1024
/** Entries wait for a shared write only up to this many bytes, because a larger write saves nothing more. */
const maxGatheredBytes = 64 * 1024

export class Outbox {
  private writer: Socket.Writer | undefined
  private queued: Array<Uint8Array> = []
  private flushing = false
  /** The bytes in `queued`, plus those of the write in flight. */
  private unwritten = 0
  /** The bytes that the socket has accepted so far. */
  accepted = 0
  /** Whether the write in flight is a slice, and more of its part waits. */
  isInLargePart = false
  /** The callbacks of producers whose entries were refused because the queue was full. */
  private readonly blockedWriters = new Set<() => void>()
  private readonly runFork: <A, E>(effect: Effect.Effect<A, E>) => Fiber.Fiber<A, E>
  private readonly onFailure: (cause: Cause.Cause<Socket.SocketError>) => void

  constructor(runFork: Outbox["runFork"], onFailure: Outbox["onFailure"]) {
    this.runFork = runFork
    this.onFailure = onFailure
  }

  /** The bytes that were queued so far. */
  get total(): number {
    return this.accepted + this.unwritten
  }

  /** Starts accepting frames. Earlier frames are dropped, because nothing may precede CONNECT. */
  open(writer: Socket.Writer): void {
    this.writer = writer
  }

  /** Stops accepting frames. Returns the effect that writes the queued ones, if there are any. */
  close(): Effect.Effect<void, Socket.SocketError> | undefined {
    const { writer } = this
    const rest = this.queued.splice(0)
    this.writer = undefined
    this.blockedWriters.clear()
    return writer === undefined || rest.length === 0 ? undefined : Effect.suspend(() => writer.writeAll(join(rest)))
  }

  /** Queues a frame's bytes. Everything queued in one microtask leaves as one write. */
  write(bytes: Uint8Array): void {
    this.enqueue(bytes)
    this.flushSoon()
  }

  /**
   * Queues an entry. If the queue is full it returns false without queueing, and calls `onWritable` once there is
   * capacity. With `mayWait` the entry leaves with the next write, and the caller must call `flushSoon` later.
   */
  writeEntry(frame: Frame.EntryFrame, onWritable: () => void, mayWait: boolean): boolean {
    if (this.unwritten >= highWaterBytes) {
      this.blockedWriters.add(onWritable)
      return false
    }
    this.enqueue(frame.head)
    if (frame.payload.length > 0) this.enqueue(frame.payload)
    if (!mayWait || this.unwritten >= maxGatheredBytes) this.flushSoon()
    return true
  }

  /** Writes what is queued in a microtask, or after the write in flight. */
  flushSoon(): void {
    if (this.flushing || this.queued.length === 0) return
    this.flushing = true
    queueMicrotask(this.flush)
  }

  private enqueue(bytes: Uint8Array): void {
    if (this.writer === undefined) return
    this.queued.push(bytes)
    this.unwritten += bytes.length
  }

  /** Resumes blocked producers in order, so that one busy producer doesn't starve the others. */
  private resumeWriters(): void {
    for (const onWritable of this.blockedWriters) {
      if (this.unwritten >= highWaterBytes) return
      this.blockedWriters.delete(onWritable)
      onWritable()
    }
  }

  /** Removes the parts of the next write from the queue. */
  private takeParts(): Array<Uint8Array> {
    const parts = this.queued
    const at = parts.findIndex(({ length }) => length > sliceBytes)
    this.isInLargePart = at >= 0
    this.queued = at < 0 ? [] : [parts[at].subarray(sliceBytes), ...parts.splice(at + 1)]
    if (at >= 0) parts[at] = parts[at].subarray(0, sliceBytes)
    return parts
  }

  private readonly flush = (): void => {
    if (this.queued.length === 0 || this.writer === undefined) {
      this.flushing = false
      return
    }
    const parts = join(this.takeParts())
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    this.runFork(this.writer.writeAll(parts)).addObserver((exit) => {
      if (Exit.isFailure(exit)) this.onFailure(exit.cause)
      this.unwritten -= bytes
      this.accepted += bytes
      this.resumeWriters()
      this.flush()
    })
  }
}

/** Merges small buffers into larger ones for a write. `parts` must not be empty. */
const join = (parts: Array<Uint8Array>) => joinSmallParts(parts, smallPart) as Arr.NonEmptyArray<Uint8Array>

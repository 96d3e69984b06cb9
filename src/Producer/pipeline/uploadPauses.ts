/**
 * Notices a pause in the middle of a chunked message, as of a frozen process. The send timeout would miss it, because the first progress
 * after the pause restarts it. But consumers may have given the first chunks up by then, and would never deliver the message.
 */
import type { Entry } from "../entryWriter.ts"
import type { UnbatchedMessage } from "../unbatchedMessage.ts"

export class UploadPauses {
  /** The message that has paused. No more of it is written, and it must fail. */
  found: { readonly message: UnbatchedMessage; readonly millis: number } | undefined
  /** The message of which some chunks are written, and some are not. */
  private partlyWritten: UnbatchedMessage | undefined
  private progressedAt = 0
  private readonly longest: number

  /** Twice the default timeout is the consumers' default expiry. Without a pause, the timeout itself comes first. */
  constructor(timeoutMillis: number) {
    this.longest = 2 * timeoutMillis || Infinity
  }

  /** Any progress of the pipeline counts, because the message may wait behind the bytes of others. */
  onProgress(now: number): void {
    this.look(now)
    this.progressedAt = now
  }

  look(now: number): void {
    if (this.partlyWritten === undefined) return
    const millis = now - this.progressedAt
    if (millis > this.longest) this.found ??= { message: this.partlyWritten, millis }
  }

  /** Writes a chunk, unless its message has paused. One reading of the clock serves both steps, so that no pause fits between them. */
  write(chunk: Entry, now: number, write: (entry: Entry) => boolean): boolean {
    this.onProgress(now)
    if (this.found?.message === chunk.unbatched || !write(chunk)) return false
    this.partlyWritten = chunk.hasNextChunk ? chunk.unbatched : undefined
    this.progressedAt = now
    return true
  }

  forget(message = this.found?.message ?? this.partlyWritten): void {
    if (this.partlyWritten === message) this.partlyWritten = undefined
    if (this.found?.message === message) this.found = undefined
  }
}

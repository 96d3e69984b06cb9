/**
 * Detects a broker that has stopped delivering in the middle of a chunked message, on a Shared subscription. Mutable,
 * one per session. It only decides, and sends nothing.
 *
 * The broker assigns all chunks of a message to the consumer of the first chunk. If that consumer has no permit for the
 * last chunk, the broker requeues the chunk and forgets the assignment. That chunk then blocks delivery to all
 * consumers (seen on 4.0.8 with two consumers). Redelivering the first chunks ends the stall.
 *
 * Silence may also mean an empty backlog or a slow producer. So a stall needs two checks, `wait` apart, with a
 * half-assembled message and no new entry between them. The session then checks that the topic has more entries. Each
 * unsuccessful remedy doubles the wait.
 */

export class StallWatch {
  private readonly firstWait: number
  private wait: number
  private isQuiet = false
  /** Whether a check is scheduled. */
  private isWatching = false

  /**
   * `firstWait` is the time between two stall checks in milliseconds, before any doubling. `Infinity` turns stall
   * detection off.
   */
  constructor(firstWait: number) {
    this.firstWait = firstWait
    this.wait = firstWait
  }

  /** Records a first delivery of an entry, which shows that the broker has not stalled. */
  onEntry(): void {
    this.isQuiet = false
  }

  /**
   * Starts watching a half-assembled message. Returns the delay until the first check, or undefined if a check is
   * scheduled or detection is off.
   */
  begin(): number | undefined {
    if (this.isWatching || this.firstWait === Infinity) return undefined
    this.isWatching = true
    this.isQuiet = false
    this.wait = this.firstWait
    return this.wait
  }

  /**
   * Checks for a stall. If `stalledSince` is set, the chunked messages that got no chunk in that many milliseconds may be
   * stalled. `next` is the delay until the next check, or undefined if none is needed.
   */
  check(isHalfAssembled: boolean): { readonly next: number | undefined; readonly stalledSince: number | undefined } {
    if (!isHalfAssembled) {
      this.isWatching = false
      return { next: undefined, stalledSince: undefined }
    }
    if (!this.isQuiet) {
      this.isQuiet = true
      this.wait = this.firstWait
      return { next: this.wait, stalledSince: undefined }
    }
    const stalledSince = this.wait
    this.wait *= 2
    return { next: this.wait, stalledSince }
  }
}

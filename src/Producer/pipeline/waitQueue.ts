/**
 * The order of a session's sends: the wait queue, the list of unfinished sends, and the flushes that wait for them.
 *
 * These classes only track which send is next and which flushes are done. The pipeline resumes the callers.
 */
import type * as Effect from "effect/Effect"
import { Fifo } from "../../internal/fifo.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { SendGroup } from "./pendingSend.ts"

/**
 * The wait queue: the sends that are not batched or written yet, in call order. They wait for capacity, or for their
 * values to be encoded. A send that waits blocks those after it.
 */
export class WaitQueue {
  private readonly groups = new Fifo<SendGroup>()
  /**
   * The number of cancelled sends that are still in the queue. They are removed in bulk, because otherwise interrupting
   * thousands of sends would take quadratic time.
   */
  private withdrawn = 0

  get isEmpty(): boolean {
    return this.first === undefined
  }

  private get first(): SendGroup | undefined {
    while (this.groups.peek()?.waiting === 0) this.groups.shift()
    return this.groups.peek()
  }

  /** The number of messages in the wait queue. */
  get messages(): number {
    let count = 0
    for (const group of this.groups) count += group.waiting
    return count
  }

  /** The number of waiting messages that awaited their receipts on a sealed segment. */
  get movedMessages(): number {
    let count = 0
    for (const group of this.groups) if (group.movedAs === "pending") count += group.waiting
    return count
  }

  /** Whether the send at the head of the wait queue is still being encoded. */
  get isEncoding(): boolean {
    const { first } = this
    return first !== undefined && first.items === undefined
  }

  push(group: SendGroup): void {
    this.groups.push(group)
  }

  /**
   * The first send that still has messages to batch or write. Undefined if there is none, or if it is still being
   * encoded.
   */
  next(): SendGroup | undefined {
    const { first } = this
    return first?.items === undefined ? undefined : first
  }

  /** Cancels the messages of a send group that are still in the wait queue, and returns their number. */
  withdraw(group: SendGroup): number {
    const { waiting } = group
    group.next = group.size
    if (waiting > 0 && 2 * ++this.withdrawn > this.groups.length) this.remove(() => false)
    return waiting
  }

  /** Removes and returns the waiting sends that have made no progress since `deadline`, and so have timed out. */
  expire(deadline: number): Array<SendGroup> {
    return this.remove((group) => group.progressedAt <= deadline)
  }

  remove(drop: (group: SendGroup) => boolean): Array<SendGroup> {
    this.withdrawn = 0
    return this.groups.removeUnless((group) => group.waiting > 0 && !drop(group)).filter((group) => group.waiting > 0)
  }

  clear(): Array<SendGroup> {
    return this.remove(() => true)
  }
}

/** A `flush` call, which waits for all earlier sends. */
export interface Flush {
  /** The flush waits for the sends with a smaller serial number than this, which are those called before it. */
  readonly serial: number
  /** The first failure of a send that this flush waits for. */
  error: PulsarError | undefined
  readonly resume: (effect: Effect.Effect<void, PulsarError>) => void
}

export class UnsettledSends {
  private serial = 0
  private oldest: SendGroup | undefined
  private newest: SendGroup | undefined
  private readonly flushes: Array<Flush> = []
  /** The number of unfinished send groups. */
  size = 0

  /** Whether a `flush` is waiting for the send with this serial number. */
  isFlushing(serial: number): boolean {
    return this.flushes.length > 0 && serial < this.flushes[this.flushes.length - 1].serial
  }

  get all(): ReadonlyArray<SendGroup> {
    const groups: Array<SendGroup> = []
    for (let group = this.oldest; group !== undefined; group = group.newer) groups.push(group)
    return groups
  }

  begin<Group extends SendGroup>(group: Group): Group {
    group.serial = this.serial++
    group.older = this.newest
    if (this.newest === undefined) this.oldest = group
    else this.newest.newer = group
    this.newest = group
    this.size++
    return group
  }

  /** Removes a send from the list of unfinished sends, once none of its messages is pending. */
  end(group: SendGroup): void {
    const { newer, older } = group
    if (older === undefined && this.oldest !== group) return
    if (older === undefined) this.oldest = newer
    else older.newer = newer
    if (newer === undefined) this.newest = older
    else newer.older = older
    group.older = group.newer = undefined
    this.size--
  }

  /** Reports a send's failure to the `flush` calls that wait for it, even if the send's own caller was interrupted. */
  fail(group: SendGroup, error: PulsarError): void {
    for (const flush of this.flushes) if (group.serial < flush.serial) flush.error ??= error
  }

  flush(resume: Flush["resume"]): Flush {
    const flush: Flush = { serial: this.serial, error: undefined, resume }
    this.flushes.push(flush)
    return flush
  }

  /** Removes a flush whose caller was interrupted. */
  cancel(flush: Flush): void {
    const index = this.flushes.indexOf(flush)
    if (index >= 0) this.flushes.splice(index, 1)
  }

  /** Removes and returns the oldest flush, if all the sends that it waits for have finished. */
  nextFlushed(): Flush | undefined {
    if (this.flushes.length === 0) return undefined
    return (this.oldest?.serial ?? Infinity) >= this.flushes[0].serial ? this.flushes.shift() : undefined
  }
}

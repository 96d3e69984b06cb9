/**
 * The sends of a session in the order of their calls: those that wait for a place, those that are not settled, and the flushes
 * that wait for them.
 *
 * Pure state: it says whose turn it is and which flushes are done. The send path tells their callers.
 */
import type * as Effect from "effect/Effect"
import { Fifo } from "../../internal/fifo.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { SendGroup } from "./pendingSend.ts"

/**
 * The sends that have no place in the queue yet, in the order of their calls. One whose values are still being encoded holds
 * up those behind it. Pure state.
 */
export class SendQueue {
  private readonly groups = new Fifo<SendGroup>()
  /** Withdrawn groups leave in bulk: one by one, interrupting thousands of sends would take quadratic time. */
  private withdrawn = 0

  get isEmpty(): boolean {
    return this.first === undefined
  }

  private get first(): SendGroup | undefined {
    while (this.groups.peek()?.waiting === 0) this.groups.shift()
    return this.groups.peek()
  }

  /** The messages in it. */
  get messages(): number {
    let count = 0
    for (const group of this.groups) count += group.waiting
    return count
  }

  /** Whether the first of all is still being encoded. */
  get isEncoding(): boolean {
    const { first } = this
    return first !== undefined && first.items === undefined
  }

  push(group: SendGroup): void {
    this.groups.push(group)
  }

  /** The send whose turn it is; none while the first is being encoded. Who has all his places is out. */
  next(): SendGroup | undefined {
    const { first } = this
    return first?.items === undefined ? undefined : first
  }

  /** Takes out what has no place yet of a group. Returns how many messages that are. */
  withdraw(group: SendGroup): number {
    const { waiting } = group
    group.next = group.size
    if (waiting > 0 && 2 * ++this.withdrawn > this.groups.length) this.remove(() => false)
    return waiting
  }

  /** Takes out all that did not get on after `deadline`. */
  expire(deadline: number): Array<SendGroup> {
    return this.remove((group) => group.movedAt <= deadline)
  }

  remove(drop: (group: SendGroup) => boolean): Array<SendGroup> {
    this.withdrawn = 0
    return this.groups.filter((group) => group.waiting > 0 && !drop(group)).filter((group) => group.waiting > 0)
  }

  clear(): Array<SendGroup> {
    return this.remove(() => true)
  }
}

/** A caller that waits for everything that was sent before it. */
export interface Flush {
  /** Groups with a smaller number came before it. */
  readonly serial: number
  /** The first failure among them since. */
  error: PulsarError | undefined
  readonly resume: (effect: Effect.Effect<void, PulsarError>) => void
}

export class UnsettledSends {
  private serial = 0
  private oldest: SendGroup | undefined
  private newest: SendGroup | undefined
  private readonly flushes: Array<Flush> = []
  /** The number of groups. */
  size = 0

  /** Whether a flush waits for the group of this number. Later groups may take their time. */
  isFlushing(serial: number): boolean {
    return this.flushes.length > 0 && serial < this.flushes[this.flushes.length - 1].serial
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

  /** Nothing of the group is under way any more. */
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

  /** A message of the group has failed: those who flush hear of it, also when the group's caller is gone. */
  fail(group: SendGroup, error: PulsarError): void {
    for (const flush of this.flushes) if (group.serial < flush.serial) flush.error ??= error
  }

  flush(resume: Flush["resume"]): Flush {
    const flush: Flush = { serial: this.serial, error: undefined, resume }
    this.flushes.push(flush)
    return flush
  }

  /** Nobody waits for this flush any more. */
  cancel(flush: Flush): void {
    const index = this.flushes.indexOf(flush)
    if (index >= 0) this.flushes.splice(index, 1)
  }

  /** Takes out the next flush that has nothing left to wait for. */
  nextFlushed(): Flush | undefined {
    if (this.flushes.length === 0) return undefined
    return (this.oldest?.serial ?? Infinity) >= this.flushes[0].serial ? this.flushes.shift() : undefined
  }
}

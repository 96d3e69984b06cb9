/**
 * The sends that one send path has under way, shared by its parts, and the steps that settle or fail them. Callers hear of
 * the outcome later, in `SendPath.run`.
 */
import type { MemoryBudget } from "../../Client/memoryBudget.ts"
import type * as Frame from "../../Protocol/frame.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { ChunkEvents } from "../chunkEvents.ts"
import type { PayloadEncryption } from "../encryption.ts"
import type { Entry, EntryWriter } from "../entryWriter.ts"
import type { Settings } from "../options.ts"
import { SequenceIds } from "../sequenceIds.ts"
import { SendStats } from "../stats.ts"
import type { TransactionalEntries } from "../transactionalEntries.ts"
import type { OwnEntryMessage } from "../unbatchedMessage.ts"
import { UnconfirmedEntries } from "../unconfirmedEntries.ts"
import { SendLimits } from "./limits.ts"
import type { Messages, SendGroup } from "./pendingSend.ts"
import { SendQueue, UnsettledSends } from "./waitQueue.ts"

/** The parts that the send path works with. */
export interface Deps {
  readonly settings: Settings
  readonly budget: MemoryBudget
  /** Messages on the wire: sizes, cuts, frames. */
  readonly entries: EntryWriter
  /** Holds messages up while the data key that they are to be encrypted with is renewed. */
  readonly encryption?: PayloadEncryption | undefined
  readonly events: ChunkEvents
  /** Milliseconds that only grow. */
  readonly now: () => number
  /**
   * Writes a frame, when there is a connection that takes it. When it doesn't, `writable` is to be called once it does again,
   * or `writeAll` for the next one.
   */
  readonly write: (frame: Frame.EntryFrame) => boolean
  /** The likely reason that a send has had no receipt since this time. */
  readonly whyNoReceipt: (since: number) => string
  /** Calls back once, when the batch delay is over. */
  readonly afterBatchDelay: (f: () => void) => void
}

export class SendState {
  readonly stats = new SendStats()
  readonly sequenceIds = new SequenceIds()
  /** Every group that isn't settled, and those who wait for them. */
  readonly sends = new UnsettledSends()
  readonly queue = new SendQueue()
  readonly pending: UnconfirmedEntries<Entry>
  readonly transactional: TransactionalEntries
  /** The places and bytes that messages take until they have their receipts. */
  readonly limits: SendLimits
  /** The message whose chunks are being written: nothing else is written before its last one. */
  current: OwnEntryMessage | undefined
  /** The calls to other code that are due. */
  answers: Array<() => void> = []
  private readonly topic: string

  constructor({ budget, settings, write }: Deps, transactional: TransactionalEntries, run: () => void) {
    this.topic = settings.topic
    this.transactional = transactional
    this.limits = new SendLimits(settings, budget, run)
    this.pending = new UnconfirmedEntries((entry) => transactional.write(entry, write))
  }

  error(reason: PulsarError.Reason): PulsarError.PulsarError {
    return PulsarError.make("send", reason, this.topic)
  }

  /** So many messages of the group are not under way any more. */
  done(group: SendGroup, count: number): void {
    if (!group.done(count)) return
    this.sends.end(group)
    this.transactional.onGroupEnded(group)
  }

  settle(messages: Messages, error?: PulsarError.PulsarError): void {
    this.done(messages.group, messages.count)
    const answer = messages.group.answerFor(messages, error)
    if (answer !== undefined) this.answers.push(answer)
  }

  /** Fails the messages of a group that have no place yet. */
  failGroup(group: SendGroup, error: PulsarError.PulsarError): void {
    this.failMessages({ group, start: group.next, count: 0 }, error)
  }

  /** These messages are not sent, and neither are those of their group that have no place yet. The others go on. */
  failMessages(messages: Messages, error: PulsarError.PulsarError): void {
    const { count, group } = messages
    const withdrawn = this.queue.withdraw(group)
    this.stats.failed(error, count + withdrawn)
    this.sends.fail(group, error)
    group.done(withdrawn)
    this.settle(messages, error)
  }

  /** Fails groups that have left the line. */
  failLine(groups: ReadonlyArray<SendGroup>, error: PulsarError.PulsarError): void {
    for (const group of groups) {
      const { next, waiting } = group
      group.next = group.size
      this.failMessages({ group, start: next, count: waiting }, error)
    }
  }

  /** Nothing of this message is written any more. Its chunks that are pending have to leave the queue, too. */
  drop(outgoing: OwnEntryMessage): void {
    outgoing.dropped = true
    this.limits.leave(1)
    if (this.current === outgoing) this.current = undefined
  }

  failOutgoing(outgoing: OwnEntryMessage, error: PulsarError.PulsarError): void {
    if (outgoing.dropped) return
    this.drop(outgoing)
    this.failMessages({ group: outgoing.group, start: outgoing.index, count: 1 }, error)
  }

  /** Fails the messages of entries that have left the queue, and `also` those that had none in it. */
  failEntries(
    entries: ReadonlyArray<Entry>,
    error: PulsarError.PulsarError,
    also: ReadonlyArray<OwnEntryMessage> = []
  ): void {
    for (const outgoing of also) this.failOutgoing(outgoing, error)
    for (const entry of entries) {
      this.limits.release(entry)
      if (entry.outgoing !== undefined) {
        this.failOutgoing(entry.outgoing, error)
      } else {
        this.limits.leave(entry.count)
        for (const range of entry.ranges) this.failMessages(range, error)
      }
    }
    this.releaseDropped()
  }

  /** The other chunks of a message that failed: they are pending, too, and would be sent again. */
  releaseDropped(): void {
    for (const entry of this.pending.remove(({ outgoing }) => outgoing?.dropped === true)) this.limits.release(entry)
  }

  isPending(outgoing: OwnEntryMessage): boolean {
    for (const entry of this.pending) if (entry.outgoing === outgoing) return true
    return false
  }
}

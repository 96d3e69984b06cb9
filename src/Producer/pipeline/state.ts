/**
 * The state that the parts of one pipeline share, and the steps that complete or fail its sends. Callers are resumed
 * later, in `SendPipeline.run`.
 */
import * as Duration from "effect/Duration"
import type { MemoryBudget } from "../../Client/memoryBudget.ts"
import type * as Frame from "../../Protocol/frame.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { PayloadEncryption } from "../encryption.ts"
import type { Entry, EntryWriter } from "../entryWriter.ts"
import type { Settings } from "../options.ts"
import { SequenceIds } from "../sequenceIds.ts"
import { SendStats } from "../stats.ts"
import type { TransactionalEntries } from "../transactionalEntries.ts"
import type { UnbatchedMessage } from "../unbatchedMessage.ts"
import { UnconfirmedEntries } from "../unconfirmedEntries.ts"
import type { ChunkEvents } from "./chunkEvents.ts"
import type { GatheredWrites } from "./gatheredWrites.ts"
import { SendLimits } from "./limits.ts"
import type { Messages, SendGroup } from "./pendingSend.ts"
import { UploadPauses } from "./uploadPauses.ts"
import { UnsettledSends, WaitQueue } from "./waitQueue.ts"

/** The dependencies of a pipeline. */
export interface Deps {
  readonly settings: Settings
  readonly budget: MemoryBudget
  /** Builds the entries and frames of the producer's messages. */
  readonly entries: EntryWriter
  /** The producer's encryption, which delays messages while their data key is renewed. */
  readonly encryption?: PayloadEncryption | undefined
  readonly events: ChunkEvents
  /** The monotonic time, in milliseconds. */
  readonly now: () => number
  /**
   * Writes a frame, and returns false if no connection accepts it. The session must then call `writable` when the
   * connection has capacity, or `writeAll` on the next connection.
   */
  readonly write: (frame: Frame.EntryFrame, isTransactional: boolean) => boolean
  readonly gatheredWrites?: GatheredWrites | undefined
  /** Compresses on the thread pool, and then calls back, without bytes if that has failed. */
  readonly compress: (bytes: Uint8Array, onDone: (compressed: Uint8Array | undefined) => void) => void
  /** Explains why a send has probably had no receipt since the given time. */
  readonly whyNoReceipt: (since: number) => string
  /** Calls back once, at the latest when the batch delay is over. */
  readonly afterBatchDelay: (f: () => void) => void
  /** Called when a send begins. The session must call `sweep` from then on, until the pipeline has no sends. */
  readonly onSend: () => void
}

export class SendState {
  readonly stats = new SendStats()
  readonly sequenceIds = new SequenceIds()
  /** All unfinished send groups, and the flushes that wait for them. */
  readonly sends = new UnsettledSends()
  readonly queue = new WaitQueue()
  readonly pending: UnconfirmedEntries<Entry>
  readonly transactional: TransactionalEntries
  /** The queue slots and memory that messages hold until their receipts. */
  readonly limits: SendLimits
  readonly pauses: UploadPauses
  /** The message whose chunks are being written. Nothing else is written before its last chunk. */
  current: UnbatchedMessage | undefined
  /**
   * The callbacks that `SendPipeline.run` calls once the state is consistent, such as those that resume finished
   * senders.
   */
  answers: Array<() => void> = []
  /** When the pipeline last got a receipt, or bytes from an application's stream. */
  progressedAt = -Infinity
  private readonly topic: string
  private readonly entries: EntryWriter

  constructor({ budget, entries, now, settings, write }: Deps, transactional: TransactionalEntries, run: () => void) {
    this.entries = entries
    this.topic = settings.topic
    this.transactional = transactional
    this.limits = new SendLimits(settings, budget, run)
    this.pauses = new UploadPauses(Duration.toMillis(settings.sendTimeout))
    const writeEntry = (entry: Entry) => entry.awaitsCompression !== true && transactional.write(entry, write)
    this.pending = new UnconfirmedEntries((entry) =>
      entry.unbatched?.isChunked === true ? this.pauses.write(entry, now(), writeEntry) : writeEntry(entry)
    )
  }

  onProgress(now: number): void {
    this.progressedAt = now
    this.pauses.onProgress(now)
  }

  error(reason: PulsarError.Reason): PulsarError.PulsarError {
    return PulsarError.make("send", reason, this.topic)
  }

  /** Marks `count` messages of a send as finished, and stops tracking the send when all its messages are. */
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

  /** Fails the messages of a send group that are still in the wait queue. */
  failGroup(group: SendGroup, error: PulsarError.PulsarError): void {
    this.failMessages({ group, start: group.next, count: 0 }, error)
  }

  /**
   * Fails these messages, and drops the rest of their send group from the wait queue. Messages of the group that are
   * already batched or written are still sent.
   */
  failMessages(messages: Messages, error: PulsarError.PulsarError): void {
    const { count, group } = messages
    const withdrawn = this.queue.withdraw(group)
    this.stats.failed(error, count + withdrawn)
    this.sends.fail(group, error)
    group.done(withdrawn)
    this.settle(messages, error)
  }

  /** Fails sends that were already removed from the wait queue. */
  failWaiting(groups: ReadonlyArray<SendGroup>, error: PulsarError.PulsarError): void {
    for (const group of groups) {
      const { next, waiting } = group
      group.next = group.size
      this.failMessages({ group, start: next, count: waiting }, error)
    }
  }

  /**
   * Abandons an unbatched message, so that no more of it is written. The caller must also remove its pending chunks.
   */
  drop(unbatched: UnbatchedMessage): void {
    unbatched.dropped = true
    this.pauses.forget(unbatched)
    if (unbatched.isChunked) this.entries.signature.onBroken()
    this.limits.leave(1)
    if (this.current === unbatched) this.current = undefined
  }

  failUnbatched(unbatched: UnbatchedMessage, error: PulsarError.PulsarError): void {
    if (unbatched.dropped) return
    this.drop(unbatched)
    this.failMessages({ group: unbatched.group, start: unbatched.index, count: 1 }, error)
  }

  /**
   * Fails the messages of entries that were removed from the pending queue. `also` adds chunked messages that must fail
   * although none of their chunks is among those entries.
   */
  failEntries(
    entries: ReadonlyArray<Entry>,
    error: PulsarError.PulsarError,
    also: ReadonlyArray<UnbatchedMessage> = []
  ): void {
    for (const unbatched of also) this.failUnbatched(unbatched, error)
    for (const entry of entries) {
      this.limits.release(entry)
      if (entry.unbatched !== undefined) {
        this.failUnbatched(entry.unbatched, error)
      } else {
        this.limits.leave(entry.count)
        for (const range of entry.ranges) this.failMessages(range, error)
      }
    }
    this.releaseDropped()
  }

  /**
   * Fails every unfinished send, without looking where its messages are. For use after an exception, which may have left a
   * message in no queue at all.
   */
  failUnfinished(error: PulsarError.PulsarError): void {
    this.current = undefined
    this.pauses.forget()
    this.queue.clear()
    this.pending.clear()
    this.limits.freeAll()
    for (const group of this.sends.all) {
      group.next = group.size
      this.stats.failed(error, group.left)
      this.sends.fail(group, error)
      this.done(group, group.left)
      // A caller that already has its answer ignores this one.
      const answer = group.answerFor({ group, start: 0, count: group.size }, error)
      if (answer !== undefined) this.answers.push(answer)
    }
  }

  /** Removes the remaining pending chunks of failed messages, so that they aren't resent. */
  releaseDropped(): void {
    for (const entry of this.pending.remove(({ unbatched }) => unbatched?.dropped === true)) this.limits.release(entry)
  }

  isPending(unbatched: UnbatchedMessage): boolean {
    for (const entry of this.pending) if (entry.unbatched === unbatched) return true
    return false
  }
}

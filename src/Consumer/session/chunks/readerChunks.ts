/** Acknowledges the chunks that a reader doesn't wait for, because a broker tells a reader of the topic's end only when all is acknowledged. */
import type { Chunk } from "../../../Chunking/reducer.ts"
import * as MessageId from "../../../MessageId.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import { SessionComponent } from "../sessionComponent.ts"

export class ReaderChunks extends SessionComponent<{ readonly ackSender: AckSender }> {
  /** Whether chunks of a message that may still complete are acknowledged. */
  private hasAcknowledgedExpired = false

  acknowledgeExpired(entries: ReadonlyArray<MessageId.EntryId>): void {
    this.hasAcknowledgedExpired = true
    this.deps.position.cursor.done(entries)
    this.deps.ackSender.addEntries(entries)
  }

  /** A resubscribe for one message can begin inside another, which the reader has already delivered. */
  endsDeliveredMessage({ chunkId, entry, numChunks }: Chunk<unknown>): boolean {
    const { cursor } = this.deps.position
    return chunkId === numChunks - 1 && cursor.isDropped([entry], -1) && !cursor.wantsUpTo(MessageId.latest)
  }

  forgetEpoch(): void {
    // The reader may go back for an expired message, and then needs its chunks.
    if (this.hasAcknowledgedExpired) this.deps.ackSender.void()
    this.hasAcknowledgedExpired = false
  }
}

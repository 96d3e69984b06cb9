/**
 * Collects the ids of the chunks that a streaming consumer can't decrypt, so that one sealed message can stand for them and hold their
 * key. Mutable, without an Effect runtime. Only the first chunk keeps its bytes, because a streamed message may exceed the memory.
 */
import { BoundedMap } from "../../../internal/boundedMap.ts"
import type { EntryId } from "../../../MessageId.ts"
import type { Arrived } from "../../messages/deliveredEntry.ts"

export interface SealedMessage {
  readonly first: Arrived
  readonly entries: Array<EntryId>
}

/** The most messages to collect at once. An earlier one is only redelivered. */
const maxMessages = 16

export class SealedChunks {
  private readonly messages = new BoundedMap<string, SealedMessage>(maxMessages)

  /** Returns the message if this chunk is its last, and all others have arrived in their order. */
  add(chunk: Arrived): SealedMessage | undefined {
    const { chunkId, numChunksFromMsg, producerName, uuid } = chunk.metadata
    const name = `${producerName} ${uuid}`
    if (chunkId === 0) this.messages.set(name, { first: chunk, entries: [] })
    const message = this.messages.get(name)
    if (message?.entries.length !== chunkId || message.entries.push(chunk.entry) < numChunksFromMsg) return undefined
    this.messages.delete(name)
    return message
  }

  clear(): void {
    this.messages.clear()
  }
}

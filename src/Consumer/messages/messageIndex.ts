/**
 * Finds messages that the client holds, by their id. Mutable, without an Effect runtime.
 *
 * Most programs never settle by id and never see a duplicate. So a message is indexed only at the first lookup after it
 * was added. Adding and removing a single message costs one assignment each.
 */
import type { Envelope } from "../../Message.ts"
import { type EntryId, keyOf, lastOf, type MessageId } from "../../MessageId.ts"

/** Identifies an entry, over all its deliveries. */
export const entryKeyOf = (topic: string, entry: EntryId): string => `${topic} ${keyOf(entry)}`

/** The lookup key of a message id. A chunked message uses its first chunk, which is known before the others arrive. */
export const idKeyOf = (topic: string, id: MessageId): string =>
  `${entryKeyOf(topic, id.firstChunk ?? id)}:${Math.max(0, id.batchIndex)}`

/** The lookup key of a message. It derives from the message id, so all deliveries of the message share it. */
export const messageKeyOf = ({ batchIndex, received }: Envelope): string =>
  `${entryKeyOf(received.topic, received.entries[0])}:${Math.max(0, batchIndex)}`

/**
 * Identifies a message that is written to another topic, over all its deliveries from one cluster. On a non-persistent topic
 * all ids are equal and nothing is redelivered, so the order in which it was taken serves there.
 */
export const copiesKeyOf = ({ batchIndex, received }: Envelope): string =>
  // A streamed message's last entry is not known at first.
  received.streamed !== undefined
    ? `${received.switchesBefore} ${entryKeyOf(received.topic, received.entries[0])}:streamed`
    : received.session.settings.isPersistent
    ? `${received.switchesBefore} ${entryKeyOf(received.topic, lastOf(received.entries))}:${batchIndex}`
    : `${received.takenAs} ${batchIndex}`

/** A part of a consumer that holds messages. Settling by id searches these holders for the message. */
export interface MessageHolder {
  /** The deliveries of the message with this `idKeyOf` key, oldest first. */
  find(key: string): ReadonlyArray<Envelope>
}

export class MessageIndex implements MessageHolder {
  private newest: Envelope | undefined
  private readonly unindexed = new Set<Envelope>()
  private readonly indexed = new Map<string, Array<Envelope>>()

  get isEmpty(): boolean {
    return this.newest === undefined && this.unindexed.size === 0 && this.indexed.size === 0
  }

  add(message: Envelope): void {
    if (this.newest !== undefined) this.unindexed.add(this.newest)
    this.newest = message
  }

  /** Removes a message. Returns false if it was not in the index. */
  delete(message: Envelope): boolean {
    if (message === this.newest) {
      this.newest = undefined
      return true
    }
    if (this.unindexed.delete(message)) return true
    const key = messageKeyOf(message)
    const copies = this.indexed.get(key) ?? []
    if (!copies.includes(message)) return false
    if (copies.length === 1) this.indexed.delete(key)
    else copies.splice(copies.indexOf(message), 1)
    return true
  }

  find(key: string): ReadonlyArray<Envelope> {
    this.indexAll()
    return this.indexed.get(key) ?? []
  }

  clear(): void {
    this.newest = undefined
    this.unindexed.clear()
    this.indexed.clear()
  }

  *[Symbol.iterator](): IterableIterator<Envelope> {
    for (const copies of this.indexed.values()) yield* copies
    yield* this.unindexed
    if (this.newest !== undefined) yield this.newest
  }

  private indexAll(): void {
    if (this.newest !== undefined) this.unindexed.add(this.newest)
    this.newest = undefined
    for (const message of this.unindexed) {
      const key = messageKeyOf(message)
      this.indexed.set(key, [...this.indexed.get(key) ?? [], message])
    }
    this.unindexed.clear()
  }
}

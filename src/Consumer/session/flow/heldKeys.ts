/** The messages of a Key_Shared session that wait for an earlier message of their key. Mutable, without an Effect runtime. */
import { compareEntries } from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { slotOf } from "../../keyShared.ts"
import type { Queued } from "../../messages/messageQueue.ts"

const placeOf = ({ received: { entries, streamed } }: Queued) => entries.at(streamed === undefined ? -1 : 0)!

export class HeldKeys {
  private readonly slots = new Map<number, { holds: number; readonly messages: Array<Queued> }>()
  /** Called with 1 when a key gets its first waiting message, and with -1 when it has none again. */
  private readonly onWaiting: (change: 1 | -1) => void

  constructor(onWaiting: (change: 1 | -1) => void) {
    this.onWaiting = onWaiting
  }

  /** Holds this entry's key until the result is called. The end of a key's last hold gives its messages, in the order of the topic. */
  hold(metadata: MessageMetadata): () => ReadonlyArray<Queued> {
    const slot = slotOf(metadata)
    const key = this.slots.get(slot) ?? { holds: 0, messages: [] }
    key.holds++
    this.slots.set(slot, key)
    return () => {
      if (--key.holds > 0) return []
      this.slots.delete(slot)
      return this.take(key.messages).sort((a, b) => compareEntries(placeOf(a), placeOf(b)))
    }
  }

  /** Returns false if the message's key is not held. */
  add(message: Queued): boolean {
    const key = this.slots.size === 0 ? undefined : this.slots.get(slotOf(message.received.metadata[0]))
    if (key?.messages.push(message) === 1) this.onWaiting(1)
    return key !== undefined
  }

  get messages(): ReadonlyArray<Queued> {
    return [...this.slots.values()].flatMap(({ messages }) => messages)
  }

  takeAll(): ReadonlyArray<Queued> {
    return [...this.slots.values()].flatMap(({ messages }) => this.take(messages))
  }

  private take(messages: Array<Queued>): Array<Queued> {
    if (messages.length > 0) this.onWaiting(-1)
    return messages.splice(0)
  }
}

/** The messages of a Key_Shared session that wait for an earlier message of their key. */
import { compareEntries } from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import type { SlotOf } from "../../keyShared.ts"
import type { Queued } from "../../queue/queued.ts"
import type { FlowControl } from "./flowControl.ts"

const placeOf = ({ received: { entries, streamed } }: Queued) => entries.at(streamed === undefined ? -1 : 0)!

/** A broker sends redelivered chunks first. If it uses this many further permits for other entries, it has no such chunks. */
const maxIntruders = 20

export class BlockedKeys {
  private readonly slots = new Map<number, { blocks: number; readonly messages: Array<Queued> }>()
  private readonly permits: FlowControl
  private readonly slotOf: SlotOf
  /** For this many further entries the broker gets permits beyond the receiver queue, which the waiting messages may fill. */
  private allowance = 0

  constructor(permits: FlowControl, slotOf: SlotOf) {
    this.permits = permits
    this.slotOf = slotOf
  }

  /** Blocks this entry's key until the result is called. The end of a key's last block gives its messages, in the order of the topic. */
  block(metadata: MessageMetadata): () => ReadonlyArray<Queued> {
    const slot = this.slotOf(metadata)
    const key = this.slots.get(slot) ?? { blocks: 0, messages: [] }
    key.blocks++
    this.slots.set(slot, key)
    this.renewAllowance()
    return () => {
      if (--key.blocks === 0) this.slots.delete(slot)
      this.renewAllowance()
      return key.blocks > 0 ? [] : key.messages.sort((a, b) => compareEntries(placeOf(a), placeOf(b)))
    }
  }

  /** Returns false if the message's key is not blocked. */
  add(message: Queued): boolean {
    if (this.slots.size === 0) return false
    const key = this.slots.get(this.slotOf(message.received.metadata[0]))
    key?.messages.push(message)
    this.allow(Math.max(0, this.allowance - 1))
    return key !== undefined
  }

  get messages(): ReadonlyArray<Queued> {
    return [...this.slots.values()].flatMap(({ messages }) => messages)
  }

  takeAll(): ReadonlyArray<Queued> {
    return [...this.slots.values()].flatMap(({ messages }) => messages.splice(0))
  }

  private renewAllowance(): void {
    this.allow(this.slots.size === 0 ? 0 : Math.max(0, this.permits.accountUnsafe.available) + maxIntruders)
  }

  private allow(entries: number): void {
    const hasChanged = (entries > 0) !== (this.allowance > 0)
    this.allowance = entries
    if (hasChanged) this.permits.raise({ _tag: "WaitingReaders", change: entries > 0 ? 1 : -1 })
  }
}

/** On Key_Shared: the furthest entry that has arrived for the hash slot of each chunk. Mutable, without an Effect runtime. */
import { isChunk } from "../../../../Chunking/reducer.ts"
import { type EntryId, further } from "../../../../MessageId.ts"
import type { MessageMetadata } from "../../../../Protocol/PulsarApiGenerated.js"
import type { SlotOf } from "../../../keyShared.ts"

export class KeySlots {
  readonly slotOf: SlotOf
  private readonly arrived = new Map<number, EntryId>()

  constructor(slotOf: SlotOf) {
    this.slotOf = slotOf
  }

  onEntry(entry: EntryId, metadata: MessageMetadata): void {
    const slot = this.slotOf(metadata)
    if (isChunk(metadata) || this.arrived.has(slot)) this.arrived.set(slot, further(this.arrived.get(slot), entry))
  }

  arrivedWith(chunk: MessageMetadata): EntryId | undefined {
    return this.arrived.get(this.slotOf(chunk))
  }

  clear(): void {
    this.arrived.clear()
  }
}

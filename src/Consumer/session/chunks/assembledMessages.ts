/** Joins a message's chunks into one payload, and queues the message. A parked one is queued without its bytes. */
import * as ChunkPlacement from "../../../Chunking/chunkPlacement.ts"
import type * as ChunkAssembly from "../../../Chunking/reducer.ts"
import { Message } from "../../../Message.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { allOf, DeliveredEntry, type Session } from "../../messages/deliveredEntry.ts"
import { sumOfChunks } from "../../messages/payloadSum.ts"
import type { Undecoded } from "../../queue/queued.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import { SessionComponent } from "../sessionComponent.ts"
import * as Limits from "./limits.ts"
import { type Deps as ParkedDeps, ParkedMessages } from "./parkedMessages.ts"

export interface Deps extends ParkedDeps {
  readonly session: Session
  readonly ackSender: AckSender
}

export class AssembledMessages extends SessionComponent<Deps> {
  private parked: ParkedMessages | undefined

  onComplete(parts: ChunkAssembly.Deliver<MessageMetadata>): void {
    const { ackSender, buffer, position: { cursor } } = this.deps
    if (cursor.isDropped(parts.entries, -1)) {
      cursor.done(parts.entries)
      ackSender.addDropped(allOf(parts))
      return buffer.permits.giveBack(parts.permits)
    }
    const received = this.receivedParts(parts, undefined)
    const payload = this.join(parts, received)
    if (payload === undefined) return buffer.permits.giveBack(parts.permits)
    received.ackGuard?.release(allOf(received))
    const message = new Message<never>(received, -1, payload, undefined, -1, parts.permits)
    if (payload !== null) {
      message.entrySum = sumOfChunks(payload, parts.metadata, parts.payloads)
      if (this.settings.poolMessages) received.recycleAtAck(payload.buffer, ChunkPlacement.recycle)
      this.yieldAfter(payload)
    }
    this.enqueue(message, parts)
  }

  enqueue(message: Undecoded, parts: ChunkAssembly.Parts<MessageMetadata>): void {
    const { heldBytes, parkedSizes } = parts
    const { buffer, consumer: { memory }, parkedBytes } = this.deps
    if (parkedSizes === undefined) {
      memory.hold(message.received, heldBytes)
      return buffer.addMessage(message, heldBytes)
    }
    parkedBytes.keep(message, parts)
    const onEnd = () => {
      parkedBytes.free(message)
      buffer.unpark(message)
    }
    buffer.addParked(message, heldBytes, () => this.restore(message, parkedSizes, onEnd))
  }

  restore(message: Undecoded, sizes: ReadonlyArray<number>, onEnd: () => void): void {
    this.parked ??= new ParkedMessages(this.deps, this.deps)
    this.parked.restore(message, sizes, onEnd)
  }

  /** Joins the chunks into one payload, which is null for a parked message. If memory runs out, the message is redelivered. */
  join(
    { parkedSizes, payloads }: ChunkAssembly.Parts<unknown>,
    received: DeliveredEntry
  ): Uint8Array | null | undefined {
    try {
      return parkedSizes === undefined ? ChunkPlacement.join(payloads) : null
    } catch (cause) {
      this.warnNoMemory("could not be assembled, and will be redelivered", cause as Error)
      received.onPayloadUnavailable()
      return undefined
    }
  }

  receivedParts(
    parts: ChunkAssembly.Parts<MessageMetadata>,
    reason: ChunkAssembly.IncompleteReason | undefined
  ): DeliveredEntry {
    const received = new DeliveredEntry(this.deps.session, {
      entries: parts.entries,
      stale: parts.stale,
      metadata: parts.metadata,
      redeliveryCount: parts.redeliveryCount,
      firstArrival: parts.firstArrival,
      chunk: {
        uuid: parts.uuid,
        numChunks: parts.numChunks,
        receivedChunks: parts.entries.length,
        complete: reason === undefined,
        ...(reason === undefined ? undefined : { reason })
      },
      batchSize: 0
    })
    received.highestRedeliveryCount = parts.highestRedeliveryCount
    return received
  }

  private yieldAfter(payload: Uint8Array): void {
    const { connection } = this.deps.subscription
    if (connection !== undefined && payload.length >= Limits.yieldAfterBytes) connection.yieldsAfterRead = true
  }

  forgetEpoch(): void {
    this.parked?.forgetEpoch()
  }
}

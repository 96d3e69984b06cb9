/** Warns of a chunked message that the reducer has given up, and acknowledges it, writes its dead letter, or hands it to the application. */
import * as ChunkAssembler from "../../../Chunking/chunkAssembler.ts"
import type * as ChunkAssembly from "../../../Chunking/reducer.ts"
import { IncompleteMessage } from "../../../Message.ts"
import * as MessageId from "../../../MessageId.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import { allOf, type Session } from "../../messages/deliveredEntry.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import { isUpTo } from "../position/cursor.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { cureForUnfinished } from "./advice.ts"
import type { AssembledMessages } from "./assembledMessages.ts"
import type { ReaderChunks } from "./readerChunks.ts"
import type { StreamedMessages } from "./streamedMessages.ts"

interface Deps {
  readonly config: ChunkAssembly.Config
  readonly session: Session
  readonly ackSender: AckSender
  readonly assembled: AssembledMessages
  readonly streamed: StreamedMessages | undefined
  readonly reader: ReaderChunks | undefined
}

export class IncompleteMessages extends SessionComponent<Deps> {
  /** Whether a healthy message was given up in this epoch, only because others filled the pending limits. */
  hasGivenUpForRoom = false

  onIncomplete(parts: ChunkAssembly.Incomplete<MessageMetadata>): void {
    const { entries, fate, parkedSizes, reason, settledBy } = parts
    const { ackSender, assembled, consumer: { letters, memory }, position, reader, session, streamed } = this.deps
    const isForRoom = ChunkAssembler.isForRoom(reason, parts.totalSize, this.deps.config.maxTotalSize)
    this.hasGivenUpForRoom ||= isForRoom
    // A reader that goes back for first chunks also meets broken uploads, which are not its business.
    if (reader !== undefined && !isForRoom && isUpTo(MessageId.lastOf(entries), -1, position.cursor.start)) {
      return reader.acknowledgeExpired(allOf(parts))
    }
    this.report(parts)
    if (fate === "kept") reader?.acknowledgeExpired(allOf(parts))
    if (settledBy === "policy") return
    // The send of a broken upload has failed, so nobody misses it, and its dead letter could be resent as a whole message.
    if (fate === "dead" && !this.settings.writesIncomplete) {
      position.cursor.done(allOf(parts))
      return void ackSender.addEntries(allOf(parts))
    }
    // A new non-durable cursor can start inside a held message. Acknowledging its last chunks would prevent its redelivery.
    if (!this.settings.streaming && parts.chunkIds[0] > 0 && position.cursor.isUnacknowledged(entries)) {
      return session.acks.ackGuard?.release(entries)
    }
    const received = assembled.receivedParts(parts, reason)
    const payload = assembled.join(parts, received)
    if (payload === undefined) return
    received.ackGuard?.spare(received, -1)
    const incomplete = new IncompleteMessage(received, -1, payload, undefined, -1, 0)
    if (!this.settings.writesIncomplete) return assembled.enqueue(incomplete, parts)
    if (parkedSizes !== undefined && streamed !== undefined) {
      const chunks = parkedSizes.map((size, i) => ({ entry: entries[i], metadata: parts.metadata[i], size }))
      received.storedPayload = streamed.payloadOf(chunks)
    } else if (parts.chunkIds[0] === 0 && streamed?.canRead(parts.metadata[0]) === true) {
      // The bytes have gone to a stream, and the broker refuses a second reading.
      return void received.onPayloadUnavailable()
    }
    const hasBytes = () => incomplete.payload !== null || received.storedPayload !== undefined
    const write = () => {
      if (hasBytes() && letters?.write(incomplete, "incomplete") !== true) {
        received.onPayloadUnavailable()
      }
      memory.free(received)
    }
    if (parkedSizes === undefined || hasBytes()) write()
    else assembled.restore(incomplete, parkedSizes, write)
  }

  private report(parts: ChunkAssembly.Incomplete<MessageMetadata>): void {
    const { age, entries, fate, numChunks, reason, totalSize, uuid } = parts
    const { position, stats } = this.deps
    stats.onAssembled?.(fate === "dead" ? "abandoned" : reason, age)
    if (!position.cursor.isLocal || !lacksOnlyBeginning(parts)) {
      stats.onIncident?.(`a chunked message was given up (${reason})`)
    }
    const arrived = `${entries.length} of ${numChunks} chunks arrived`
    const why = ChunkAssembler.explain(reason, totalSize, this.deps.config.maxTotalSize)
    const text = `chunked message ${uuid} is incomplete (${reason}), ${arrived}: ${why}`
    if (fate === "dead") {
      this.warn(
        "message_abandoned",
        `chunked message ${uuid} at ${
          MessageId.keyOf(entries[0])
        } was broken off: ${arrived}, and its producer has sent later ` +
          `messages. Its chunks ${this.settings.writesIncomplete ? "go to the dead letter topic" : "are acknowledged"}`
      )
    } else if (fate === "kept" && position.reader !== undefined) {
      this.warnOfOmitted({
        why: "incomplete",
        id: this.idOf(entries[0]),
        isCertain: false,
        code: "message_skipped",
        text: `${text}. It is skipped, unless its producer finishes it`
      })
    } else if (fate === "kept") {
      this.warn("message_incomplete", `${text}. ${cureForUnfinished(this.settings, entries[0])}`)
    } else if (this.deps.config.onIncomplete !== "handOver") this.warn("message_incomplete", text)
  }

  forgetEpoch(): void {
    this.hasGivenUpForRoom = false
  }
}

/**
 * Whether only the first chunks are missing. That is normal for a reader that starts in the middle of a chunked
 * message.
 */
const lacksOnlyBeginning = ({ chunkIds, numChunks, reason }: ChunkAssembly.Incomplete<unknown>): boolean =>
  reason === "expired" && chunkIds[0] + chunkIds.length === numChunks

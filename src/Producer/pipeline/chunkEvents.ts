/** Emits a producer's telemetry events about chunked messages. Without a listener it creates no events. */
import * as ChunkTelemetry from "../../Chunking/chunkTelemetry.ts"
import { shownNameOf } from "../../Client/parts.ts"
import type { Emit } from "../../Telemetry.ts"
import type { Settings } from "../options.ts"
import type { UnbatchedMessage } from "../unbatchedMessage.ts"

export class ChunkEvents {
  private readonly settings: Settings
  private readonly name: () => string
  private readonly emit: Emit | undefined

  constructor(settings: Settings, name: () => string, emit: Emit | undefined) {
    this.settings = settings
    this.name = name
    this.emit = emit
  }

  /** Reports that a message was split into chunks. It is called again if the message is split again for a resend. */
  started(unbatched: UnbatchedMessage): void {
    const { chunkSize, numChunks, size } = unbatched
    this.report("ProducerChunkStart", unbatched, { total_size: size, num_chunks: numChunks, chunk_size: chunkSize })
  }

  sent(unbatched: UnbatchedMessage, chunkId: number, bytes: number): void {
    this.report("ProducerChunkSent", unbatched, { chunk_id: chunkId, chunk_size: bytes })
  }

  completed(unbatched: UnbatchedMessage, now: number): void {
    const { group, numChunks, size } = unbatched
    const measurements = { total_size: size, num_chunks: numChunks, duration_ms: now - group.since }
    this.report("ProducerChunkComplete", unbatched, measurements)
  }

  private report<Tag extends ChunkTelemetry.ProducerChunkEvent["_tag"]>(
    tag: Tag,
    unbatched: UnbatchedMessage,
    measurements: ChunkTelemetry.EventOf<Tag>["measurements"]
  ): void {
    if (this.emit === undefined || !unbatched.isChunked) return
    const { settings, settings: { producerId } } = this
    const source = {
      ...ChunkTelemetry.topicSourceOf({ ...settings, topic: shownNameOf(settings) }),
      producerId,
      producerName: this.name()
    }
    this.emit(ChunkTelemetry.producerEvent(tag, source, unbatched.uuid, measurements))
  }
}

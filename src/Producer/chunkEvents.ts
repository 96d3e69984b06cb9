/** The events of a producer about the chunks it sends. Nothing is made when nobody listens. */
import * as ChunkTelemetry from "../Chunking/chunkTelemetry.ts"
import type { TelemetryEvent } from "../Telemetry.ts"
import type { Settings } from "./options.ts"
import type { OwnEntryMessage } from "./unbatchedMessage.ts"

export class ChunkEvents {
  private readonly settings: Settings
  private readonly name: () => string
  private readonly emit: ((event: TelemetryEvent) => void) | undefined

  constructor(settings: Settings, name: () => string, emit: ((event: TelemetryEvent) => void) | undefined) {
    this.settings = settings
    this.name = name
    this.emit = emit
  }

  /** A message was cut: when it is sent, and again when it has to be cut anew. */
  started(outgoing: OwnEntryMessage): void {
    if (this.emit === undefined || !outgoing.isChunked) return
    this.emit(ChunkTelemetry.producerChunkStart(this.source(), outgoing.uuid, {
      total_size: outgoing.size,
      num_chunks: outgoing.numChunks,
      chunk_size: outgoing.chunkSize
    }))
  }

  sent(outgoing: OwnEntryMessage, chunkId: number, bytes: number): void {
    if (this.emit === undefined || !outgoing.isChunked) return
    this.emit(
      ChunkTelemetry.producerChunkSent(this.source(), outgoing.uuid, { chunk_id: chunkId, chunk_size: bytes })
    )
  }

  completed(outgoing: OwnEntryMessage, now: number): void {
    if (this.emit === undefined || !outgoing.isChunked) return
    this.emit(ChunkTelemetry.producerChunkComplete(this.source(), outgoing.uuid, {
      total_size: outgoing.size,
      num_chunks: outgoing.numChunks,
      duration_ms: now - outgoing.group.since
    }))
  }

  private source(): ChunkTelemetry.ProducerSource {
    const { baseTopic, partition, producerId, topic } = this.settings
    return {
      topic,
      baseTopic,
      ...(partition >= 0 ? { partition } : undefined),
      producerId,
      producerName: this.name()
    }
  }
}

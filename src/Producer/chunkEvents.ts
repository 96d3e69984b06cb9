/** Emits a producer's telemetry events about chunked messages. Without a listener it creates no events. */
import * as ChunkTelemetry from "../Chunking/chunkTelemetry.ts"
import type { TelemetryEvent } from "../Telemetry.ts"
import type { Settings } from "./options.ts"
import type { UnbatchedMessage } from "./unbatchedMessage.ts"

export class ChunkEvents {
  private readonly settings: Settings
  private readonly name: () => string
  private readonly emit: ((event: TelemetryEvent) => void) | undefined

  constructor(settings: Settings, name: () => string, emit: ((event: TelemetryEvent) => void) | undefined) {
    this.settings = settings
    this.name = name
    this.emit = emit
  }

  /** Reports that a message was split into chunks. It is called again if the message is split again for a resend. */
  started(unbatched: UnbatchedMessage): void {
    if (this.emit === undefined || !unbatched.isChunked) return
    this.emit(ChunkTelemetry.producerChunkStart(this.source(), unbatched.uuid, {
      total_size: unbatched.size,
      num_chunks: unbatched.numChunks,
      chunk_size: unbatched.chunkSize
    }))
  }

  sent(unbatched: UnbatchedMessage, chunkId: number, bytes: number): void {
    if (this.emit === undefined || !unbatched.isChunked) return
    this.emit(
      ChunkTelemetry.producerChunkSent(this.source(), unbatched.uuid, { chunk_id: chunkId, chunk_size: bytes })
    )
  }

  completed(unbatched: UnbatchedMessage, now: number): void {
    if (this.emit === undefined || !unbatched.isChunked) return
    this.emit(ChunkTelemetry.producerChunkComplete(this.source(), unbatched.uuid, {
      total_size: unbatched.size,
      num_chunks: unbatched.numChunks,
      duration_ms: now - unbatched.group.since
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

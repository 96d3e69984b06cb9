/**
 * What a consumer's sessions share about the bytes of parked messages. With `chunks.spooling` that is the spool, and which of its files
 * belongs to which unfinished message. Without the option it is the time that second readings take.
 */
import * as Effect from "effect/Effect"
import { tmpdir } from "node:os"
import type { Resolved } from "../../Chunking/chunkAssembler.ts"
import { checkFolder, OpenFile } from "../../Chunking/namelessFile.ts"
import { type MessageOnTopic, stateOf } from "../../Chunking/progress.ts"
import type * as ChunkAssembly from "../../Chunking/reducer.ts"
import type { RunFork } from "../../internal/runFork.ts"
import type { Code } from "../../Warnings/codes.ts"
import { logWarning } from "../../Warnings/log.ts"
import { ChunkSpool, SpooledMessage } from "./chunkSpool.ts"

type Warn = (code: Code, text: string) => void

/** Second readings are slow when they take this much of such a period. */
const slow = { millis: 10_000, periodMillis: 60_000 }

const keyOf = ({ producerName, source, uuid }: MessageOnTopic): string =>
  JSON.stringify([source.topic, producerName, uuid])

export class Parking {
  readonly spool: ChunkSpool | undefined
  /** A chunk of one partition can park a message of another, so no session keeps these. */
  private readonly unfinished = new Map<string, MessageOnTopic & { readonly spooled: SpooledMessage }>()
  private readonly warn: Warn
  private period = { from: -Infinity, until: -Infinity, millis: 0 }

  constructor(spool: ChunkSpool | undefined, warn: Warn) {
    this.spool = spool
    this.warn = warn
  }

  /** The spooled chunks of a message under assembly. */
  placeOf({ producerName, source, uuid }: MessageOnTopic): SpooledMessage {
    const key = keyOf({ producerName, source, uuid })
    const spooled = this.unfinished.get(key)?.spooled ?? new SpooledMessage()
    this.unfinished.set(key, { producerName, source, spooled, uuid })
    return spooled
  }

  /** Hands over a message that has left the reducer. The caller frees it. */
  take(message: MessageOnTopic): SpooledMessage | undefined {
    const spooled = this.unfinished.get(keyOf(message))?.spooled
    this.unfinished.delete(keyOf(message))
    return spooled
  }

  /** Frees a topic's messages that are not parked in this state. That includes the expired ones, which may never finish. */
  prune(topic: string, state: ChunkAssembly.State<unknown>): void {
    for (const message of this.unfinished.values()) {
      if (message.source.topic === topic && stateOf(state, message) !== "parked") this.spool!.free(this.take(message)!)
    }
  }

  /** Notes a second reading, and warns once if they are slow. Those that run side by side count once. */
  onSecondReading(from: number, until: number): void {
    if (this.spool !== undefined || this.period.millis >= slow.millis) return
    if (from - this.period.from > slow.periodMillis) this.period = { from, until: from, millis: 0 }
    const { period } = this
    period.millis += until - Math.max(from, period.until)
    period.until = until
    if (period.millis < slow.millis) return
    const [spent, passed] = [period.millis, until - period.from].map((millis) => Math.round(millis / 1000))
    this.warn(
      "second_readings_slow",
      `reading parked chunks from the broker again took ${spent} of the last ${passed} seconds; ` +
        "set chunks.spooling to keep them in temporary files, or raise chunks.maxPendingChunkBytes and chunks.maxPendingChunkedMessages"
    )
  }
}

export const makeParking = Effect.fnUntraced(
  function*({ spooling }: Resolved, isEncrypted: boolean, topic: string, runFork: RunFork) {
    const warn: Warn = (code, text) => void runFork(logWarning(code, topic, `${topic}: ${text}`))
    if (spooling === undefined) return new Parking(undefined, warn)
    const { folder = tmpdir(), maxTotalBytes } = spooling
    yield* checkFolder(folder, "chunks.spooling.folder", topic)
    const spool = new ChunkSpool({
      folder,
      isEncrypted,
      maxTotalBytes,
      openFile: yield* OpenFile,
      warn: (why) => warn("chunks_not_spooled", `parked chunks may be read from the broker again, because ${why}`)
    })
    return new Parking(spool, warn)
  }
)

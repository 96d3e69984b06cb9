/** A disk in memory for a consumer's spool. It answers at once, so a test clock skips none of its work. */
import { Effect, Random } from "effect"
import type { OpenFile } from "../../src/Chunking/namelessFile.ts"

export type Operation = "open" | "write" | "read" | "close"
/** A `"short"` write or read does half of its work, and a `"wrong"` one none, although it reports success. */
export type Fault = "error" | "short" | "wrong" | Promise<unknown> | undefined

export class MemoryDisk {
  readonly files = new Set<{ bytes: Buffer }>()
  mostBytes = 0
  /** A promise holds the operation up. */
  faultOf: (operation: Operation) => Fault = () => undefined

  get bytes(): number {
    return [...this.files].reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  private async begin(operation: Operation) {
    const fault = await this.faultOf(operation)
    if (fault === "error") throw new Error(`EIO: i/o error, ${operation}`)
    return fault
  }

  readonly open: OpenFile = async () => {
    await this.begin("open")
    const file = { bytes: Buffer.alloc(0) }
    this.files.add(file)
    return {
      writev: async (parts, position) => {
        const fault = await this.begin("write")
        const all = Buffer.concat(parts)
        const bytesWritten = fault === "short" ? Math.ceil(all.length / 2) : all.length
        file.bytes = Buffer.concat([file.bytes], position + bytesWritten)
        if (fault !== "wrong") all.copy(file.bytes, position)
        this.mostBytes = Math.max(this.mostBytes, this.bytes)
        return { bytesWritten }
      },
      read: async (into, offset, length, position) => {
        const fault = await this.begin("read")
        const end = position + (fault === "short" ? Math.ceil(length / 2) : length)
        const bytesRead = file.bytes.copy(into, offset, position, end)
        if (fault === "wrong") into.fill(0)
        return { bytesRead }
      },
      close: async () => {
        this.files.delete(file)
        await this.begin("close")
      }
    }
  }
}

/** Disturbs one operation in five. Some take a moment on the caller's clock, and a few take longer than a read may. */
export const failAtRandom = Effect.fnUntraced(function*(disk: MemoryDisk) {
  const context = yield* Effect.context<never>()
  const delay = (millis: number) => Effect.runPromiseWith(context)(Effect.sleep(millis))
  disk.faultOf = () => {
    const draw = Effect.runSyncWith(context)(Random.nextIntBetween(0, 200))
    if (draw < 10) return delay(draw === 0 ? 6000 : 20)
    return draw < 40 ? (["error", "short", "wrong"] as const)[draw % 3] : undefined
  }
})

/** The bytes of one spooled stream: in memory while they are few, and then in a temporary file. */
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { NamelessFile } from "../../Chunking/namelessFile.ts"

/** A body of up to this size needs no file. A file is written and read in blocks of this size. */
export const blockBytes = 256 * 1024

export class SpoolFile<E> {
  private readonly file: NamelessFile
  private readonly onError: (cause: unknown) => E
  private inFile = 0
  /** The bytes after those of the file. */
  private block = new Uint8Array(0)
  private inBlock = 0

  constructor(folder: string, isEncrypted: boolean, onError: (cause: unknown) => E) {
    this.file = new NamelessFile(folder, isEncrypted)
    this.onError = onError
  }

  get size(): number {
    return this.inFile + this.inBlock
  }

  /** It is uninterruptible, so that `close` can't miss a file that is being opened. */
  private attempt<A>(step: () => Promise<A>): Effect.Effect<A, E> {
    return Effect.uninterruptible(Effect.tryPromise({ try: step, catch: this.onError }))
  }

  /** Copies the bytes, so the caller may reuse their buffer afterwards. */
  append(bytes: Uint8Array): Effect.Effect<void, E> {
    return Effect.suspend(() => {
      const part = bytes.subarray(0, blockBytes - this.inBlock)
      const filled = this.inBlock + part.length
      if (filled > this.block.length) this.block = Buffer.concat([this.block], Math.min(blockBytes, 2 * filled))
      this.block.set(part, this.inBlock)
      this.inBlock = filled
      if (part.length === bytes.length) return Effect.void
      return Effect.andThen(this.attempt(() => this.writeBlock()), this.append(bytes.subarray(part.length)))
    })
  }

  private async writeBlock(): Promise<void> {
    await this.file.write([this.block], this.inFile)
    this.inFile += blockBytes
    this.inBlock = 0
  }

  /** All bytes. Each array is valid only until the next pull. */
  readonly bytes: Stream.Stream<Uint8Array, E> = Stream.suspend(() => {
    const rest = Stream.succeed(this.block.subarray(0, this.inBlock))
    if (this.inFile === 0) return rest
    const buffer = new Uint8Array(blockBytes)
    return Stream.unfold(0, (at) =>
      at === this.inFile ? Effect.undefined : Effect.map(
        this.attempt(() => this.file.read(at, buffer)),
        (block) => [block, at + blockBytes] as const
      )).pipe(Stream.concat(rest))
  })

  readonly close: Effect.Effect<void> = Effect.suspend(() =>
    this.file.isOpen ? Effect.uninterruptible(Effect.promise(() => this.file.close())) : Effect.void
  )
}

/**
 * The bytes of one spooled stream: in memory while they are few, and then in a temporary file. The file has no name, so the
 * operating system frees it however the process ends.
 */
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { type Cipheriv, createCipheriv, randomBytes, randomUUID } from "node:crypto"
import { constants, type FileHandle, open, unlink } from "node:fs/promises"
import { join } from "node:path"

/** A body of up to this size needs no file. A file is written and read in blocks of this size. */
export const blockBytes = 256 * 1024

/** Linux's O_TMPFILE, for which Node has no constant. */
const nameless = 0o20000000 | constants.O_DIRECTORY | constants.O_RDWR

const openAndUnlink = async (folder: string): Promise<FileHandle> => {
  const path = join(folder, `effect-pulsar-${randomUUID()}`)
  const file = await open(path, "wx+", 0o600)
  try {
    await unlink(path)
    return file
  } catch (error) {
    await file.close()
    throw error
  }
}

const openNameless = (folder: string): Promise<FileHandle> =>
  process.platform === "linux"
    ? open(folder, nameless, 0o600).catch(() => openAndUnlink(folder))
    : openAndUnlink(folder)

export class SpoolFile<E> {
  private readonly folder: string
  private readonly onError: (cause: unknown) => E
  /** The key exists only in memory, and serves only this file. */
  private readonly key: Uint8Array | undefined
  private cipher: Cipheriv | undefined
  private file: FileHandle | undefined
  private inFile = 0
  /** The bytes after those of the file. */
  private block = new Uint8Array(0)
  private inBlock = 0

  constructor(folder: string, isEncrypted: boolean, onError: (cause: unknown) => E) {
    this.folder = folder
    this.key = isEncrypted ? randomBytes(32) : undefined
    this.onError = onError
  }

  get size(): number {
    return this.inFile + this.inBlock
  }

  /** In counter mode the same operation encrypts and decrypts. */
  private newCipher(): Cipheriv | undefined {
    return this.key && createCipheriv("aes-256-ctr", this.key, new Uint8Array(16))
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
    this.file ??= await openNameless(this.folder)
    this.cipher ??= this.newCipher()
    const bytes = this.cipher?.update(this.block) ?? this.block
    for (let at = 0; at < blockBytes;) {
      at += (await this.file.write(bytes, at, blockBytes - at, this.inFile + at)).bytesWritten
    }
    this.inFile += blockBytes
    this.inBlock = 0
  }

  private async readBlock(position: number, into: Uint8Array): Promise<Uint8Array> {
    for (let at = 0; at < blockBytes;) {
      const { bytesRead } = await this.file!.read(into, at, blockBytes - at, position + at)
      if (bytesRead === 0) throw new Error("the temporary file has lost its end")
      at += bytesRead
    }
    return into
  }

  /** All bytes. Each array is valid only until the next pull. */
  readonly bytes: Stream.Stream<Uint8Array, E> = Stream.suspend(() => {
    const rest = Stream.succeed(this.block.subarray(0, this.inBlock))
    if (this.inFile === 0) return rest
    const buffer = new Uint8Array(blockBytes)
    const cipher = this.newCipher()
    return Stream.unfold(0, (at) =>
      at === this.inFile ? Effect.undefined : Effect.map(
        this.attempt(() => this.readBlock(at, buffer)),
        (block) => [cipher?.update(block) ?? block, at + blockBytes] as const
      )).pipe(Stream.concat(rest))
  })

  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    const { file } = this
    this.file = undefined
    return file === undefined ? Effect.void : Effect.ignore(this.attempt(() => file.close()))
  })
}

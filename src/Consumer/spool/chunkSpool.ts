/**
 * A consumer's spool: it keeps parked chunks in one temporary file for each message. It is only a cache of the topic, so it leaves out
 * what the disk can't take or give back in time, and its caller reads those chunks from the broker.
 *
 * One write or close, and one read, run at a time, so a disk that hangs takes only two threads of Node's pool.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { NamelessFile, type OpenFile } from "../../Chunking/namelessFile.ts"
import { Fifo } from "../../internal/fifo.ts"
import { crc32c } from "../../Protocol/checksum.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import { asThreadPoolJob } from "../../Protocol/threadPool.ts"

const MiB = 1024 * 1024
/** While this many bytes wait for the disk, further chunks are left out. */
const maxUnwrittenBytes = 64 * MiB
/** Each file takes a descriptor of the process. */
const maxFiles = 256
/** One write or read takes adjacent chunks until it has this many bytes. */
const runBytes = 4 * MiB
const readLimitMillis = 5000

export interface SpoolSettings {
  readonly folder: string
  readonly maxTotalBytes: number
  readonly isEncrypted: boolean
  readonly openFile: OpenFile
  /** Called once for each kind of trouble, with its cause and cure. */
  readonly warn: (text: string) => void
}

/** The object `metadata` identifies one arrival of a chunk. An entry's id may name other bytes after a resubscribe. */
interface Chunk {
  readonly metadata: MessageMetadata
}

export interface ArrivedChunk extends Chunk {
  readonly payload: Uint8Array
}

/** Gets each payload back when the spool no longer needs its buffer. */
type Release = (payload: Uint8Array) => void

interface Piece extends Chunk {
  readonly message: SpooledMessage
  readonly position: number
  readonly size: number
  /** A file system may report a lost write only at `close`, and give zeros until then. */
  checksum: number
  /** Undefined once it is written. */
  payload: Uint8Array | undefined
  readonly release: Release
}

export class SpooledMessage {
  readonly pieces: Array<Piece> = []
  readonly unwritten = new Fifo<Piece>()
  file: NamelessFile | undefined
  size = 0
  isFreed = false
}

const endOf = ({ position, size }: Piece): number => position + size

const runsOf = (pieces: ReadonlyArray<Piece>): ReadonlyArray<ReadonlyArray<Piece>> => {
  const runs: Array<Array<Piece>> = []
  for (const piece of pieces) {
    const run = runs.at(-1)
    const isNext = run?.[0].message === piece.message && endOf(run.at(-1)!) === piece.position
    if (isNext && piece.position - run[0].position < runBytes) run.push(piece)
    else runs.push([piece])
  }
  return runs
}

export class ChunkSpool {
  private readonly settings: SpoolSettings
  private readonly pieces = new Map<MessageMetadata, Piece>()
  /** The messages that wait for a write or a close, and the one that has its turn. */
  private readonly due = new Set<SpooledMessage>()
  private readonly used = { files: 0, bytes: 0, unwrittenBytes: 0 }
  private readonly warned = new Set<string>()
  private lastRead: Promise<unknown> = Promise.resolve()
  /** Whether a read has passed its time limit, and still runs. */
  private isStuck = false

  constructor(settings: SpoolSettings) {
    this.settings = settings
  }

  get unwrittenBytes(): number {
    return this.used.unwrittenBytes
  }

  /** Takes over the chunks' buffers. They come together when their message is parked, and are in memory already. */
  add(message: SpooledMessage, chunks: ReadonlyArray<ArrivedChunk>, release: Release): void {
    const { settings: { folder, isEncrypted, openFile }, used } = this
    const isBehind = this.isStuck || used.unwrittenBytes >= maxUnwrittenBytes
    if (isBehind) this.warnOfSlowness()
    for (const { metadata, payload, payload: { length: size } } of chunks) {
      if (isBehind || message.isFreed || this.pieces.has(metadata) || !this.hasRoom(message, size)) {
        release(payload)
        continue
      }
      if (message.file === undefined) used.files++
      message.file ??= new NamelessFile(folder, isEncrypted, openFile)
      const piece = { message, metadata, payload, position: message.size, release, size, checksum: 0 }
      this.pieces.set(metadata, piece)
      message.pieces.push(piece)
      message.unwritten.push(piece)
      message.size += size
      used.bytes += size
      used.unwrittenBytes += size
      this.schedule(message)
    }
  }

  private hasRoom({ file }: SpooledMessage, size: number): boolean {
    const { settings: { maxTotalBytes }, used } = this
    if (used.bytes + size > maxTotalBytes) {
      this.warnOnce("full", `they fill the ${maxTotalBytes} bytes of chunks.spooling.maxTotalBytes; raise that option`)
    } else if (file === undefined && used.files >= maxFiles) {
      this.warnOnce(
        "files",
        `more than ${maxFiles} messages are parked; raise chunks.maxPendingChunkedMessages and chunks.maxPendingChunkBytes`
      )
    } else return true
    return false
  }

  /** Drops a message's chunks, and takes no more of them. Their space is free once the file is closed. */
  free(message: SpooledMessage): void {
    if (message.isFreed) return
    message.isFreed = true
    for (const { metadata } of message.pieces.splice(0)) this.pieces.delete(metadata)
    for (const piece of message.unwritten) this.dropPayload(piece)
    message.unwritten.clear()
    if (message.file !== undefined) this.schedule(message)
  }

  private dropPayload(piece: Piece): void {
    const { payload, release, size } = piece
    this.used.unwrittenBytes -= size
    piece.payload = undefined
    release(payload!)
  }

  private schedule(message: SpooledMessage): void {
    if (this.due.size === 0) queueMicrotask(() => void this.work())
    this.due.add(message)
  }

  private async work(): Promise<void> {
    for (const message of this.due) {
      if (message.unwritten.length > 0) await this.writeRun(message)
      if (message.isFreed) {
        await message.file!.close()
        this.used.files--
        this.used.bytes -= message.size
      }
      this.due.delete(message)
      if (message.unwritten.length > 0) this.due.add(message)
    }
  }

  private async writeRun(message: SpooledMessage): Promise<void> {
    const { file, unwritten } = message
    const { position } = unwritten.peek()!
    const run: Array<Piece> = []
    while ((unwritten.peek()?.position ?? Infinity) < position + runBytes) run.push(unwritten.shift()!)
    try {
      for (const piece of run) piece.checksum = crc32c(piece.payload!)
      await file!.write(run.map(({ payload }) => payload!), position)
    } catch (error) {
      this.onFailure(message, error)
    }
    for (const piece of run) this.dropPayload(piece)
  }

  /** Passes the chunks that it has to `use`, and succeeds with the others. A payload is `"lent"` only for that call, or `"given"`. */
  read<A extends Chunk>(
    chunks: ReadonlyArray<A>,
    use: (chunk: A, payload: Uint8Array) => void,
    payloads: "lent" | "given"
  ): Effect.Effect<ReadonlyArray<A>> {
    return Effect.gen({ self: this }, function*() {
      const left = new Map(chunks.map((chunk) => [chunk.metadata, chunk]))
      const pass = ({ metadata }: Piece, payload: Uint8Array) => {
        use(left.get(metadata)!, payload)
        left.delete(metadata)
      }
      const written: Array<Piece> = []
      for (const { metadata } of chunks) {
        const piece = this.pieces.get(metadata)
        if (piece?.payload !== undefined) {
          pass(piece, payloads === "lent" ? piece.payload : new Uint8Array(piece.payload))
        } else if (piece !== undefined) written.push(piece)
      }
      let buffer: Uint8Array | undefined
      const bufferOf = (size: number) => {
        if (buffer === undefined || buffer.length < size || payloads === "given") buffer = Buffer.allocUnsafeSlow(size)
        return buffer.subarray(0, size)
      }
      for (const run of runsOf(written)) {
        const found = this.isStuck ? [] : yield* this.inTurn(() => this.readRun(run, bufferOf))
        found.forEach((payload, i) => pass(run[i], payload))
      }
      return [...left.values()]
    })
  }

  /** Runs a read after the earlier ones. It gives nothing if that takes too long. */
  private inTurn(read: () => Promise<ReadonlyArray<Uint8Array>>): Effect.Effect<ReadonlyArray<Uint8Array>> {
    const result = this.lastRead.then(read)
    this.lastRead = result.then(() => {})
    return Effect.timeoutOrElse(asThreadPoolJob(Effect.promise(() => result)), {
      duration: readLimitMillis,
      orElse: () => {
        this.isStuck = true
        void result.then(() => this.isStuck = false)
        this.warnOfSlowness()
        return Effect.succeed([])
      }
    })
  }

  /** The payloads of adjacent pieces, or none. */
  private async readRun(run: ReadonlyArray<Piece>, bufferOf: (size: number) => Uint8Array) {
    const [{ message, position: start }] = run
    if (message.isFreed) return []
    try {
      const bytes = await message.file!.read(start, bufferOf(endOf(run.at(-1)!) - start))
      return run.map((piece) => {
        const payload = bytes.subarray(piece.position - start, endOf(piece) - start)
        if (crc32c(payload) !== piece.checksum) throw new Error("its bytes have changed")
        return payload
      })
    } catch (error) {
      if (!message.isFreed) this.onFailure(message, error)
      return []
    }
  }

  /** The whole file goes, which also gives a full disk space for the other messages. */
  private onFailure(message: SpooledMessage, error: unknown): void {
    this.free(message)
    const failure = `a temporary file in ${this.settings.folder} failed (${(error as Error).message})`
    this.warnOnce("failure", `${failure}; set chunks.spooling.folder to a writable folder with free space`)
  }

  warnOfSlowness(): void {
    this.warnOnce("slow", `the disk of ${this.settings.folder} doesn't keep up; choose a faster chunks.spooling.folder`)
  }

  private warnOnce(kind: "full" | "files" | "failure" | "slow", text: string): void {
    if (!this.warned.has(kind)) this.settings.warn(text)
    this.warned.add(kind)
  }
}

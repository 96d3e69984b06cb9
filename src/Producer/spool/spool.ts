/**
 * A producer's spool: it reads streams to their end and compresses them, within the limits of the option `spooling`.
 *
 * Compression is a second pass, because a compressor takes megabytes, and any number of slow uploads may be open.
 */
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import * as Stream from "effect/Stream"
import { tmpdir } from "node:os"
import { checkFolder, folderAdvice } from "../../Chunking/namelessFile.ts"
import { compressStream, type StreamableType } from "../../Protocol/streamCompression.ts"
import { maxJobsAtOnce } from "../../Protocol/threadPool.ts"
import * as PulsarError from "../../PulsarError.ts"
import { warnOfStall } from "../../Warnings/stalledStream.ts"
import { blockBytes, SpoolFile } from "./spoolFile.ts"

export interface SpoolSettings {
  readonly folder: string | undefined
  readonly maxBytes: number
  readonly maxTotalBytes: number
}

/** A stream that was read to its end. */
export interface Spooled {
  /** Each array is valid only until the next pull. */
  readonly bytes: Stream.Stream<Uint8Array, PulsarError.PulsarError>
  readonly length: number
  /** Frees the bytes before their scope closes. */
  readonly free: Effect.Effect<void>
}

/** How many files are compressed at once. Node's thread pool has four threads, and reads and writes the files too. */
const maxCompressions = 3

/** The turns of the streams that fit into memory. They are short, so they don't wait behind files, and all producers share them. */
const smallCompressions = Semaphore.makeUnsafe(maxJobsAtOnce)

const unusableFolder: ReadonlySet<unknown> = new Set(["EROFS", "EACCES", "EPERM", "ENOENT", "ENOTDIR"])
const fullDisk: ReadonlySet<unknown> = new Set(["ENOSPC", "EDQUOT", "EFBIG"])

/** Like a claim check's store, a spool that fails for now gives a retryable `EncodeError`. */
const notSpooled = (topic: string, why: string, error?: unknown): PulsarError.PulsarError => {
  const cause = Object.assign(error ?? new Error(why), { isRetryable: true })
  const message = `the stream could not be spooled: ${why}`
  return PulsarError.make("send", new PulsarError.EncodeError({ message, cause }), topic)
}

const diskError = (topic: string, folder: string, cause: unknown): PulsarError.PulsarError => {
  const { code, message } = cause as Error & { readonly code?: string }
  if (unusableFolder.has(code)) {
    return PulsarError.invalidConfig("send", folderAdvice(folder, code, "spooling.folder"), topic)
  }
  const why = fullDisk.has(code)
    ? `the disk of ${folder} is full (${code}); free space, or choose another spooling.folder`
    : `a temporary file in ${folder} failed (${message})`
  return notSpooled(topic, why, cause)
}

export class Spool {
  private readonly settings: SpoolSettings
  private readonly isEncrypted: boolean
  private readonly compressions = Semaphore.makeUnsafe(maxCompressions)
  private used = 0
  private hasCheckedFolder = false

  constructor(settings: SpoolSettings, isEncrypted: boolean) {
    this.settings = settings
    this.isEncrypted = isEncrypted
  }

  /** Warns once of an unusable `spooling.folder`. Small streams need no file, so a send would show it only late. */
  checkFolder(topic?: string): Effect.Effect<void> {
    const { folder } = this.settings
    if (folder === undefined || this.hasCheckedFolder) return Effect.void
    this.hasCheckedFolder = true
    return checkFolder(folder, "spooling.folder", topic)
  }

  /** The error for a stream that has at least this size, if that is too much. */
  checkSize(size: number, topic: string): PulsarError.PulsarError | undefined {
    const option = this.settings.maxBytes <= this.settings.maxTotalBytes ? "maxBytes" : "maxTotalBytes"
    const limit = this.settings[option]
    if (size <= limit) return undefined
    const message = `the stream has more than the ${limit} bytes of spooling.${option}; send less, or raise that option`
    return PulsarError.make("send", new PulsarError.MessageTooLargeError({ message, size, limit }), topic)
  }

  /** Reads an application's stream, and keeps its bytes until the scope closes. */
  read<E, R>(stream: Stream.Stream<Uint8Array, E, R>, topic: string) {
    return Effect.suspend(() => {
      let size = 0
      const limited = Stream.tap(stream, ({ length }) => this.checkSize(size += length, topic) ?? Effect.void)
      const warning = warnOfStall(() => size, topic, "a spooled stream", "of spooling.maxTotalBytes")
      return Effect.raceFirst(this.keep(limited, topic), warning)
    })
  }

  /** Like `read`, without the limit of one stream. A full spool fails, because unfinished uploads could wait for each other for ever. */
  keep<E, R>(
    stream: Stream.Stream<Uint8Array, E, R>,
    topic: string
  ): Effect.Effect<Spooled, E | PulsarError.PulsarError, R | Scope.Scope> {
    return Effect.suspend(() => {
      const { folder = tmpdir(), maxTotalBytes } = this.settings
      const file = new SpoolFile(folder, this.isEncrypted, (cause) => diskError(topic, folder, cause))
      let reserved = 0
      const free = Effect.suspend(() => {
        this.used -= reserved
        reserved = 0
        return file.close
      })
      const append = (bytes: Uint8Array): Effect.Effect<void, PulsarError.PulsarError> => {
        if (this.used + bytes.length > maxTotalBytes) {
          return notSpooled(
            topic,
            `unsent streams fill the ${maxTotalBytes} bytes of spooling.maxTotalBytes; try later, or raise that option`
          )
        }
        this.used += bytes.length
        reserved += bytes.length
        return file.append(bytes)
      }
      return Effect.addFinalizer(() => free).pipe(
        Effect.andThen(Effect.onError(Stream.runForEach(stream, append), () => free)),
        Effect.map(() => ({ bytes: file.bytes, length: file.size, free }))
      )
    })
  }

  /** Replaces the bytes by a compressed copy. Without room for that copy they stay as they are, which saves the upload. */
  compress(plain: Spooled, type: StreamableType, topic: string): Effect.Effect<Spooled, never, Scope.Scope> {
    const copy = this.keep(compressStream(type, plain.bytes, plain.length, (cause) => cause), topic)
    return (plain.length <= blockBytes ? smallCompressions : this.compressions).withPermit(copy).pipe(
      Effect.tap(plain.free),
      Effect.orElseSucceed(() => plain)
    )
  }
}

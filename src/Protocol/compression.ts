/**
 * The four compression codecs, in the byte formats of the Java client: a raw LZ4 block, a zlib stream, a Zstandard
 * frame and raw Snappy.
 *
 * The sender declares the uncompressed size, and may lie. So no function allocates more than the caller's limit, or
 * more than the codec could produce from the received bytes. Output is never longer than declared, and shorter output
 * is an error. Bad bytes cause no exception.
 *
 * This module doesn't decide what is worth compressing, and knows nothing of entries, batches and chunks.
 *
 * LZ4 and Snappy are native packages, loaded on first use. Without their binaries `jsFallbacks.ts` still decompresses
 * both, but creating a producer that uses them fails.
 */
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"
import { promisify } from "node:util"
import * as zlib from "node:zlib"
import { asBuffer, standalone } from "../internal/bytes.ts"
import * as JsFallbacks from "./jsFallbacks.ts"
import * as NativePackages from "./nativePackages.ts"
import { pulsar } from "./PulsarApiGenerated.js"
import { maxSmallLz4, packSmallLz4, unpackSmallLz4 } from "./smallLz4.ts"
import { Turns } from "./threadPool.ts"
import { hasSeveralFrames } from "./zstdFrames.ts"

/** The compression algorithms for message payloads. */
export type CompressionType = "none" | "lz4" | "zlib" | "zstd" | "snappy"

/** A codec's number in `MessageMetadata.compression`. */
export const toWire = (type: CompressionType): number => algorithms[type].wire

/** The codec of a number in `MessageMetadata.compression`; a number newer than this client has none. */
export const fromWire = (wire: number): CompressionType | undefined => types.find((type) => toWire(type) === wire)

const validationError = pulsar.proto.CommandAck.ValidationError

/**
 * A payload that can't be decompressed:
 *
 * - `UnknownCodec`: the codec's number is newer than this client.
 * - `Corrupt`: the bytes are not valid for the codec.
 * - `SizeMismatch`: the size differs from the declared one.
 * - `SeveralStreams`: more compressed data follows the first stream, as when each chunk was compressed by itself.
 * - `TooLarge`: the announced size is over the limit; nothing was read.
 * - `WindowTooLarge`: a Zstandard frame asks for more memory than the decoder may take.
 * - `NoMemory`: the codec could not allocate memory. The payload may be fine.
 */
export class CompressionError extends Data.TaggedError("CompressionError")<{
  readonly reason:
    | "UnknownCodec"
    | "Corrupt"
    | "SizeMismatch"
    | "SeveralStreams"
    | "TooLarge"
    | "WindowTooLarge"
    | "NoMemory"
  readonly message: string
}> {
  /** Whether the payload is no damage, but in a form that this client doesn't read. Such a message must not be discarded. */
  get isUnsupported(): boolean {
    return this.reason === "SeveralStreams" || this.reason === "WindowTooLarge"
  }

  /** The `CommandAck.ValidationError` that reports this failure to the broker. */
  get validationError(): number {
    return this.reason === "SizeMismatch" || this.reason === "TooLarge"
      ? validationError.UncompressedSizeCorruption
      : validationError.DecompressionError
  }
}

/** The interface that the native LZ4 and Snappy packages share. */
interface Codec {
  readonly compressSync: (bytes: Buffer) => Buffer
  readonly uncompressSync: (bytes: Buffer) => Buffer
  readonly compress: (bytes: Buffer) => Promise<Buffer>
  readonly uncompress: (bytes: Buffer) => Promise<Buffer>
}

const packages = { lz4: "lz4-napi", snappy: "snappy" } as const

const native = (type: "lz4" | "snappy"): Codec | undefined => NativePackages.load(packages[type])

/** From this output size on, a trial allocation checks that a native codec will get its memory. */
const probedBytes = 16 * 1024 * 1024

/**
 * Returns the native codec, after a trial allocation of its output size. If memory is short, the trial throws a
 * `RangeError`, whereas the native codec would abort the process.
 */
const nativeWithRoom = (type: "lz4" | "snappy", size: number): Codec | undefined => {
  // On Bun, the Snappy package's empty result is a detached buffer.
  if (size === 0) return undefined
  // The LZ4 package copies its output once, so it needs twice the size. `transfer(0)` frees the trial buffer at once.
  if (size >= probedBytes) new ArrayBuffer(type === "lz4" ? 2 * size : size).transfer(0)
  return native(type)
}

const missingPackage = (type: "lz4" | "snappy"): string | undefined =>
  native(type) !== undefined ?
    undefined :
    `compression "${type}" needs the npm package ${packages[type]} with its binary ` +
    `for ${process.platform}-${process.arch}, which is not installed beside this code. A bundle or the standalone output of Next.js ` +
    `leaves it out (see docs/getting-started.md#bundles), and so does --omit=optional; "zlib" and "zstd" need none`

/** lz4-napi prefixes the block with its uncompressed size in four bytes. Pulsar sends the block without that prefix. */
const lz4Prefix = 4

const lz4WithPrefix = (bytes: Uint8Array, uncompressedSize: number): Buffer => {
  const out = Buffer.allocUnsafe(lz4Prefix + bytes.length)
  out.writeUInt32LE(uncompressedSize, 0)
  out.set(bytes, lz4Prefix)
  return out
}

/**
 * Puts the payload's size into the Zstandard frame header. Node omits it when it compresses asynchronously, and some
 * clients' decoders require it.
 */
const zstdHeader = (bytes: Uint8Array) => ({ pledgedSrcSize: bytes.length })

/** One codec. The functions with a promise work on libuv's thread pool. */
interface Algorithm {
  readonly wire: number
  readonly missing?: () => string | undefined
  readonly compress: (bytes: Uint8Array) => Uint8Array
  readonly compressAsync: (bytes: Uint8Array) => Promise<Uint8Array>
  readonly decompress: (bytes: Uint8Array, size: number) => Uint8Array
  readonly decompressAsync: (bytes: Uint8Array, size: number) => Promise<Uint8Array>
  /** Whether a payload that has failed to decompress has a second stream, where the decoder may not say so. */
  readonly hasSeveral?: (bytes: Uint8Array, size: number) => boolean
}

/** Decompresses with a native package. The JavaScript fallback has no thread pool, so it always works on this thread. */
const nativeOr = (
  type: "lz4" | "snappy",
  inputOf: (bytes: Uint8Array, size: number) => Buffer,
  fallback: Algorithm["decompress"]
): Pick<Algorithm, "missing" | "decompress" | "decompressAsync"> => ({
  missing: () => missingPackage(type),
  decompress: (bytes, size) =>
    nativeWithRoom(type, size)?.uncompressSync(inputOf(bytes, size)) ?? fallback(bytes, size),
  decompressAsync: async (bytes, size) =>
    nativeWithRoom(type, size)?.uncompress(inputOf(bytes, size)) ?? fallback(bytes, size)
})

/** The result of `node:zlib` with the option `info`, which another runtime may ignore. */
type Inflated = Uint8Array | { readonly buffer: Uint8Array; readonly engine: { readonly bytesWritten: number } }

const outputOf = (result: Inflated): Uint8Array => "engine" in result ? result.buffer : result

const isTooLarge = (error: unknown): boolean => (error as { readonly code?: string }).code === "ERR_BUFFER_TOO_LARGE"

const severalStreams = new Error(
  "more compressed data follows the first stream; its producer may compress each chunk by itself"
)

/** Node may stop at the end of the first stream, and ignore the rest. Padding may follow, but no stream with content. */
const oneStream = (
  inflate: (bytes: Uint8Array, size: number) => Inflated,
  inflateAsync: (bytes: Uint8Array, size: number, done: (error: unknown, result: Inflated) => void) => void
): Pick<Algorithm, "decompress" | "decompressAsync"> => {
  const hasMore = (bytes: Uint8Array, result: Inflated): boolean => {
    const read = "engine" in result ? result.engine.bytesWritten : 0
    try {
      return read > 0 && read < bytes.length &&
        outputOf(inflate(bytes.subarray(read), outputOf(result).length)).length > 0
    } catch (error) {
      return isTooLarge(error)
    }
  }
  const onlyOutput = (bytes: Uint8Array, result: Inflated): Uint8Array => {
    if (hasMore(bytes, result)) throw severalStreams
    return outputOf(result)
  }
  return {
    decompress: (bytes, size) => onlyOutput(bytes, inflate(bytes, size)),
    decompressAsync: async (bytes, size) => onlyOutput(bytes, await promisify(inflateAsync)(bytes, size))
  }
}

const largeLz4 = nativeOr("lz4", lz4WithPrefix, JsFallbacks.unpackLz4)

const algorithms: Readonly<Record<CompressionType, Algorithm>> = {
  none: {
    wire: pulsar.proto.CompressionType.NONE,
    compress: (bytes) => bytes,
    compressAsync: async (bytes) => bytes,
    decompress: (bytes) => bytes,
    decompressAsync: async (bytes) => bytes
  },
  lz4: {
    wire: pulsar.proto.CompressionType.LZ4,
    compress: (bytes) =>
      bytes.length <= maxSmallLz4
        ? packSmallLz4(bytes)
        : native("lz4")!.compressSync(asBuffer(bytes)).subarray(lz4Prefix),
    compressAsync: async (bytes) => (await native("lz4")!.compress(asBuffer(bytes))).subarray(lz4Prefix),
    hasSeveral: (bytes, size) => JsFallbacks.endsEarly("lz4", bytes, size),
    ...largeLz4,
    decompress: (bytes, size) =>
      (size <= maxSmallLz4 ? unpackSmallLz4(bytes, size) : undefined) ?? largeLz4.decompress(bytes, size)
  },
  zlib: {
    wire: pulsar.proto.CompressionType.ZLIB,
    compress: (bytes) => zlib.deflateSync(bytes),
    compressAsync: (bytes) => promisify(zlib.deflate)(bytes),
    ...oneStream(
      (bytes, size) => zlib.inflateSync(bytes, zlibOptions(bytes, size)),
      (bytes, size, done) => zlib.inflate(bytes, zlibOptions(bytes, size), done)
    )
  },
  zstd: {
    wire: pulsar.proto.CompressionType.ZSTD,
    missing: () =>
      typeof zlib.zstdDecompressSync === "function"
        ? undefined
        : `this package needs Node.js 26 or newer, and runs on ${process.version}, which has no Zstandard`,
    compress: (bytes) => zlib.zstdCompressSync(bytes, zstdHeader(bytes)),
    compressAsync: (bytes) => promisify(zlib.zstdCompress)(bytes, zstdHeader(bytes)),
    hasSeveral: hasSeveralFrames,
    ...oneStream(
      (bytes, size) => zlib.zstdDecompressSync(bytes, zstdOptions(bytes, size)),
      (bytes, size, done) => zlib.zstdDecompress(bytes, zstdOptions(bytes, size), done)
    )
  },
  snappy: {
    wire: pulsar.proto.CompressionType.SNAPPY,
    compress: (bytes) => native("snappy")!.compressSync(asBuffer(bytes)),
    compressAsync: (bytes) => native("snappy")!.compress(asBuffer(bytes)),
    hasSeveral: (bytes) => JsFallbacks.endsEarly("snappy", bytes, snappySize(bytes) ?? 0),
    ...nativeOr("snappy", asBuffer, JsFallbacks.unpackSnappy)
  }
}

export const types = Object.keys(algorithms) as ReadonlyArray<CompressionType>

/** Why this installation can't compress with a codec, or undefined if it can. Checked when a producer is created. */
export const missing = (type: CompressionType): string | undefined => algorithms[type].missing?.()

/**
 * Compresses on this thread. `none` returns the same bytes. Check {@link missing} for the codec first.
 *
 * Send an empty payload uncompressed, as Java does. The C++ client (in Python client 3.13) can't read an empty zlib
 * stream.
 */
export const compress = (type: CompressionType, bytes: Uint8Array): Uint8Array => algorithms[type].compress(bytes)

/** Each direction has its own turns, so that a burst of sends doesn't hold up the consumers. */
const [compressions, decompressions] = [new Turns(), new Turns()]

/**
 * Compresses on libuv's thread pool, for payloads that would block the event loop. The bytes must not change until it
 * is done. Only a few compressions of the process run at a time.
 */
export const compressAsync = (type: CompressionType, bytes: Uint8Array): Effect.Effect<Uint8Array> =>
  Effect.orDie(compressions.run(() => algorithms[type].compressAsync(bytes)))

/** The largest uncompressed size of a message from any client. Java stores the size in 31 bits. */
export const largestUncompressedSize = 0x7fff_ffff

/** Whether a payload may be valid, but exceeds the size that the consumer is willing to decompress. */
export const isAboveLimit = (
  { compression, uncompressedSize }: { readonly compression: number; readonly uncompressedSize: number },
  limit: number
): boolean => compression !== 0 && uncompressedSize > limit && uncompressedSize <= largestUncompressedSize

/** The most output per byte of an LZ4 block: each byte extends a match by up to 255. */
const lz4MaxRatio = 255
/** The most output per byte of raw Snappy: three bytes encode a copy of 64. */
const snappyMaxRatio = 22

/** Runs the checks that need no decompression, and returns the codec to use. */
const check = (
  wire: number,
  bytes: Uint8Array,
  uncompressedSize: number,
  limit: number
): Result.Result<CompressionType, CompressionError> => {
  const type = fromWire(wire)
  if (type === undefined) return fail("UnknownCodec", `compression ${wire} is not known to this client`)
  // Some encoders leave an empty payload uncompressed, although the metadata names a codec.
  if (type === "none" || (bytes.length === 0 && uncompressedSize === 0)) return Result.succeed("none")
  if (uncompressedSize > limit) {
    return fail("TooLarge", `${uncompressedSize} bytes were announced; the limit is ${limit}`)
  }
  if (type === "lz4" && uncompressedSize > bytes.length * lz4MaxRatio) {
    return fail("SizeMismatch", `${bytes.length} bytes of LZ4 can't hold the ${uncompressedSize} that were announced`)
  }
  if (type === "snappy") {
    const size = snappySize(bytes)
    if (size === undefined) return fail("Corrupt", "not Snappy: it doesn't start with a size")
    if (size !== uncompressedSize) return unlessSeveral(type, bytes, size, sizeMismatch(size, uncompressedSize))
    if (size > bytes.length * snappyMaxRatio) {
      return fail("Corrupt", `${bytes.length} bytes of Snappy can't hold ${size}`)
    }
  }
  return Result.succeed(type)
}

/** The size that raw Snappy starts with, a varint of 32 bits. */
const snappySize = (bytes: Uint8Array): number | undefined => {
  let size = 0
  for (let i = 0; i < 5 && i < bytes.length; i++) {
    size += (bytes[i] & 0x7f) * 2 ** (7 * i)
    if (bytes[i] < 0x80) return size < 2 ** 32 ? size : undefined
  }
  return undefined
}

/** The most output per byte of deflate and of Zstandard. A four-byte Zstandard block can expand to 128 KiB. */
const zlibMaxRatio = 1032
const zstdMaxRatio = 32_768

/**
 * Options that make zlib decompress into a single buffer, allocated during the call. Node would join several buffers in
 * a callback, where running out of memory is an uncaught exception. One spare byte lets Node find the end without a
 * second buffer.
 */
const inflateOptions = (bytes: Uint8Array, uncompressedSize: number, maxRatio: number) => ({
  info: true,
  maxOutputLength: Math.max(1, uncompressedSize),
  chunkSize: Math.max(64, Math.min(uncompressedSize, bytes.length * maxRatio) + 1)
})

/**
 * The Java client flushes its zlib streams and never ends them: the last block and the checksum are missing. So a
 * stream that stops early is no error here; a payload that was cut short is found by its size.
 */
const zlibOptions = (bytes: Uint8Array, uncompressedSize: number) => ({
  ...inflateOptions(bytes, uncompressedSize, zlibMaxRatio),
  finishFlush: zlib.constants.Z_SYNC_FLUSH
})

/**
 * Limits the Zstandard decoder's memory, because a frame may declare a window of up to 2 GiB. A one-shot encoder never needs more
 * than the payload's size. A streaming one doesn't know that size, and declares up to 128 MiB at its highest level.
 */
export const zstdWindowLimit = (uncompressedSize: number) => ({
  [zlib.constants.ZSTD_d_windowLogMax]: Math.max(27, Math.min(31, Math.ceil(Math.log2(uncompressedSize))))
})

const zstdOptions = (bytes: Uint8Array, uncompressedSize: number) => ({
  ...inflateOptions(bytes, uncompressedSize, zstdMaxRatio),
  params: zstdWindowLimit(uncompressedSize)
})

/**
 * Decompresses on this thread. `wire` and `uncompressedSize` come from the metadata, and `limit` is the largest size
 * that the caller accepts. An uncompressed payload is returned unchecked, because not every client declares its size.
 */
export const decompress = (
  wire: number,
  bytes: Uint8Array,
  uncompressedSize: number,
  limit: number
): Result.Result<Uint8Array, CompressionError> => {
  const checked = check(wire, bytes, uncompressedSize, limit)
  if (Result.isFailure(checked)) return Result.fail(checked.failure)
  const type = checked.success
  if (type === "none") return Result.succeed(bytes)
  try {
    const out = algorithms[type].decompress(bytes, uncompressedSize)
    return unlessSeveral(type, bytes, uncompressedSize, sized(out, uncompressedSize))
  } catch (cause) {
    return unlessSeveral(type, bytes, uncompressedSize, failed(type, cause, uncompressedSize))
  }
}

/** {@link decompress} on a thread of libuv's pool; see {@link compressAsync}. */
export const decompressAsync = (
  wire: number,
  bytes: Uint8Array,
  uncompressedSize: number,
  limit: number
): Effect.Effect<Uint8Array, CompressionError> =>
  Effect.suspend(() => {
    const checked = check(wire, bytes, uncompressedSize, limit)
    if (Result.isFailure(checked)) return Effect.fail(checked.failure)
    const type = checked.success
    if (type === "none") return Effect.succeed(bytes)
    const done = (result: Result.Result<Uint8Array, CompressionError>) =>
      Effect.fromResult(unlessSeveral(type, bytes, uncompressedSize, result))
    return Effect.matchEffect(decompressions.run(() => algorithms[type].decompressAsync(bytes, uncompressedSize)), {
      onSuccess: (out) => done(sized(out, uncompressedSize)),
      onFailure: (error) => done(failed(type, error, uncompressedSize))
    })
  })

const fail = (reason: CompressionError["reason"], message: string): Result.Result<never, CompressionError> =>
  Result.fail(new CompressionError({ reason, message }))

/** Several streams look like damage to a decoder, and a damaged message is discarded. */
const unlessSeveral = <A>(
  type: CompressionType,
  bytes: Uint8Array,
  size: number,
  result: Result.Result<A, CompressionError>
): Result.Result<A, CompressionError> =>
  Result.isFailure(result) && result.failure.reason !== "NoMemory" &&
    algorithms[type].hasSeveral?.(bytes, size) === true
    ? fail("SeveralStreams", severalStreams.message)
    : result

const sizeMismatch = (size: number | string, announced: number) =>
  fail("SizeMismatch", `the payload has ${size} bytes where ${announced} were announced`)

const sized = (out: Uint8Array, announced: number): Result.Result<Uint8Array, CompressionError> =>
  out.length === announced ? Result.succeed(standalone(out)) : sizeMismatch(out.length, announced)

/** Converts a codec's exception to a `CompressionError`. It tells a wrong size from corrupt bytes if the codec does. */
const failed = (type: CompressionType, cause: unknown, announced: number): Result.Result<never, CompressionError> => {
  const error = cause as Error & { readonly code?: string }
  if (error === severalStreams) return fail("SeveralStreams", error.message)
  if (isTooLarge(error) || /output is too small/.test(error.message)) {
    return sizeMismatch("more", announced)
  }
  return Result.fail(failureOf(type, cause))
}

/** Tells a decoder's lack of memory from corrupt bytes. */
export const failureOf = (type: CompressionType, cause: unknown): CompressionError => {
  const { code, message } = cause as Error & { readonly code?: string }
  if (/windowTooLarge/.test(`${code}`)) {
    return new CompressionError({
      reason: "WindowTooLarge",
      message: "the zstd frame declares a window above 128 MiB and above its own size; lower its producer's windowLog"
    })
  }
  return cause instanceof RangeError || /MEM_ERROR|memory_allocation|INITIALIZATION_FAILED/.test(`${code}`)
    ? new CompressionError({ reason: "NoMemory", message: `no memory to decompress ${type}: ${message}` })
    : new CompressionError({ reason: "Corrupt", message: `not ${type}: ${message}` })
}

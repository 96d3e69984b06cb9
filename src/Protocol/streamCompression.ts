/**
 * Compresses and decompresses a Stream in constant memory, in the formats of `compression.ts`. Only zlib and Zstandard allow that,
 * because Pulsar's LZ4 and Snappy are single blocks.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as Pull from "effect/Pull"
import * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import type { Transform } from "node:stream"
import * as zlib from "node:zlib"
import { asPlain } from "../internal/bytes.ts"
import { CompressionError, type CompressionType, failureOf, zstdWindowLimit } from "./compression.ts"
import { asThreadPoolJob } from "./threadPool.ts"
import { ZstdFrames } from "./zstdFrames.ts"

export type StreamableType = "zlib" | "zstd"

export const canStream = (type: CompressionType | undefined): type is StreamableType =>
  type === "zlib" || type === "zstd"

/** The size of a codec's output buffers. Each costs a trip to the thread pool. */
const chunkSize = 256 * 1024

/**
 * Passes bytes through a codec. The input is pulled only when the codec has used up the previous bytes, so it may reuse its buffer.
 * The output ends only after the input has.
 */
const through = <E, E2, R>(
  input: Stream.Stream<Uint8Array, E, R>,
  create: () => Transform,
  onError: (cause: unknown) => E2
): Stream.Stream<Uint8Array, E | E2, R> =>
  Stream.transformPull(
    input,
    Effect.fnUntraced(function*(pullInput, scope) {
      const codec = yield* Effect.try({ try: create, catch: onError })
      yield* Scope.addFinalizer(scope, Effect.sync(() => codec.destroy()))
      const changed = Latch.makeUnsafe()
      const wake = () => void changed.openUnsafe()
      codec.on("readable", wake).on("end", wake).on("error", wake)
      let hasInput = true
      const feed = pullInput.pipe(
        Effect.map((pieces) => codec.readableEnded || pieces.forEach((piece) => codec.write(piece, wake))),
        Pull.catchDone(() =>
          Effect.sync(() => {
            hasInput = false
            codec.end()
          })
        )
      ) as Effect.Effect<unknown, E>
      const pull: Pull.Pull<readonly [Uint8Array], E | E2> = Effect.suspend(() => {
        changed.closeUnsafe()
        const output: Uint8Array | null = codec.read()
        if (codec.errored) return Effect.fail(onError(codec.errored))
        if (output !== null) return Effect.succeed([output] as const)
        if (codec.readableEnded && !hasInput) return Cause.done()
        return Effect.andThen(
          hasInput && (codec.readableEnded || codec.writableLength === 0) ? feed : asThreadPoolJob(changed.await),
          pull
        )
      })
      return pull
    })
  )

/** `size` is the input's exact length. It goes into the Zstandard header, where some clients' decoders require it. */
export const compressStream = <E, E2, R>(
  type: StreamableType,
  input: Stream.Stream<Uint8Array, E, R>,
  size: number,
  onError: (cause: unknown) => E2
): Stream.Stream<Uint8Array, E | E2, R> => {
  const options = { chunkSize, pledgedSrcSize: size }
  return through(input, () => type === "zlib" ? zlib.createDeflate(options) : zlib.createZstdCompress(options), onError)
}

/** Java never ends its zlib streams. */
const decompressorOf = (type: StreamableType, size: number): Transform & zlib.Zlib =>
  type === "zlib"
    ? zlib.createInflate({ chunkSize, finishFlush: zlib.constants.Z_SYNC_FLUSH })
    : zlib.createZstdDecompress({ chunkSize, params: zstdWindowLimit(size) })

/** Emits at most the declared `size`, and fails unless the input has exactly that. */
export const decompressStream = <E, R>(
  type: StreamableType,
  input: Stream.Stream<Uint8Array, E, R>,
  size: number
): Stream.Stream<Uint8Array, E | CompressionError, R> =>
  Stream.suspend(() => {
    let codec: zlib.Zlib
    const frames = type === "zstd" ? new ZstdFrames() : undefined
    let [total, given, givenWithoutPadding] = [0, 0, 0]
    const counted = Stream.map(input, (bytes) => {
      const last = bytes.findLastIndex((byte) => byte !== 0)
      if (last >= 0) givenWithoutPadding = given + last + 1
      given += bytes.length
      return frames?.read(bytes) ?? bytes
    })
    const unlessSeveral = (error: CompressionError) =>
      frames !== undefined && frames.count > 1 ? severalStreams() : error
    const mismatch = (found: number | "more") => {
      const message = `${size} bytes were announced, and the payload has ${found}`
      return Effect.fail(unlessSeveral(new CompressionError({ reason: "SizeMismatch", message })))
    }
    const emit = (bytes: Uint8Array) => (total += bytes.length) > size ? mismatch("more") : Effect.succeed(ownOf(bytes))
    const verdict = () => {
      const hasIgnoredStream = codec.bytesWritten < givenWithoutPadding && frames?.count !== 1
      return hasIgnoredStream ? Effect.fail(severalStreams()) : total < size ? mismatch(total) : Effect.void
    }
    return through(counted, () => codec = decompressorOf(type, size), (cause) => unlessSeveral(failureOf(type, cause)))
      .pipe(
        Stream.mapEffect(emit),
        Stream.onEnd(Effect.suspend(verdict))
      )
  })

const severalStreams = () =>
  new CompressionError({
    reason: "SeveralStreams",
    message: "more data follows the first compressed stream; its producer may compress each chunk by itself"
  })

/** The codec goes on writing into a buffer that is not full, so the application must not get a view of it. */
const ownOf = (bytes: Uint8Array): Uint8Array =>
  bytes.length === bytes.buffer.byteLength ? asPlain(bytes) : new Uint8Array(bytes)

/**
 * Writing a value or a stream: in one request, or in parts.
 *
 * A stream's name is known only at its end. So a stream of several parts goes to a temporary name, and S3 copies it from there.
 */
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { createHash, randomUUID } from "node:crypto"
import type { Bucket } from "./bucket.ts"
import { download } from "./download.ts"
import { S3Failure } from "./failure.ts"
import { makeSharedPut } from "./sharedPut.ts"
import { makeWrites, type Part, type Target } from "./writes.ts"

export interface Limits {
  /** The size of each part of a multipart upload. S3 demands at least 5 MiB for each part but the last. */
  readonly partBytes: number
  readonly maxParts: number
  /** The largest object to copy in one request. S3 allows at most 5 GB. */
  readonly copyBytes: number
}

export const s3Limits: Limits = { partBytes: 8 * 1024 * 1024, maxParts: 10_000, copyBytes: 5_000_000_000 }

/** The folder for temporary objects, below the prefix. No key begins with a dot, so none can collide with it. */
const temporaryFolder = ".incoming/"

export const makeUploads = (bucket: Bucket, prefix: string, { copyBytes, maxParts, partBytes }: Limits) => {
  const writes = makeWrites(bucket)
  const { forget, join } = makeSharedPut()

  const checkLength = (length: number) =>
    length > maxParts * partBytes
      ? Effect.fail(
        new S3Failure({ message: `an object has at most ${maxParts} parts, which are ${maxParts * partBytes} bytes` })
      )
      : Effect.void

  const inParts = Effect.fnUntraced(function*(target: Target, parts: ReadonlyArray<Part>, isCopy: boolean) {
    const upload = yield* writes.begin(target, isCopy)
    yield* Effect.forEach(parts, upload.addPart, { concurrency: isCopy ? 1 : "unbounded", discard: true })
    yield* upload.complete
  }, Effect.scoped)

  const rangesOf = (length: number, size: number) =>
    Array.from(
      { length: Math.ceil(length / size) },
      (_, i) => ({ start: i * size, end: Math.min((i + 1) * size, length) })
    )

  const put = Effect.fnUntraced(function*(name: string, bytes: Uint8Array) {
    const target = { name, mark: randomUUID(), isTemporary: false }
    yield* checkLength(bytes.length)
    const parts = rangesOf(bytes.length, partBytes).map(({ end, start }) => ({ body: bytes.subarray(start, end) }))
    yield* join(name, bytes, parts.length <= 1 ? writes.put(target, bytes) : inParts(target, parts, false))
  })

  const beginningOf = (name: string) =>
    download(bucket, name, undefined).pipe(
      Stream.flattenIterable,
      Stream.take(64),
      Stream.runCollect,
      Effect.map(String)
    )

  const copy = Effect.fnUntraced(function*(from: string, target: Target, source: string, length: number) {
    if (length <= copyBytes) return yield* writes.copy(target, source, length)
    yield* inParts(target, rangesOf(length, copyBytes).map((range) => ({ source, ...range })), true)
    // SeaweedFS 4.18 confirms such a copy of an encrypted object, although all its bytes are wrong.
    if ((yield* beginningOf(from)) !== (yield* beginningOf(target.name))) {
      return yield* new S3Failure({
        message:
          `the bucket has damaged the object in a copy in parts; keep encrypted streams within ${copyBytes} bytes`
      })
    }
  })

  /**
   * Uploads a stream with two parts in memory. `nameOf` is called once, at the stream's end.
   */
  const putStream = <E, R, E2>(
    stream: Stream.Stream<Uint8Array, E, R>,
    nameOf: (content: { readonly sha256: string; readonly length: number }) => Effect.Effect<string, E2>
  ) =>
    Effect.scopedWith(Effect.fnUntraced(function*(scope) {
      const mark = randomUUID()
      const temporary = { name: `${prefix}${temporaryFolder}${mark}`, mark, isTemporary: true }
      const hash = createHash("sha256")
      let [filling, spare] = [Buffer.allocUnsafeSlow(partBytes), Buffer.allocUnsafeSlow(partBytes)]
      let [filled, length, index] = [0, 0, 0]
      let upload: Effect.Success<ReturnType<typeof writes.begin>> | undefined
      let sending: Effect.Effect<void, S3Failure> = Effect.void

      /** Starts the part in `filling`, and waits for the one before it. */
      const sendPart = Effect.gen(function*() {
        upload ??= yield* Scope.provide(writes.begin(temporary, false), scope)
        const part = yield* Effect.forkIn(upload.addPart({ body: filling.subarray(0, filled) }, index++), scope)
        yield* Effect.raceFirst(sending, Effect.andThen(Fiber.join(part), sending))
        sending = Fiber.join(part)
        ;[filling, spare, filled] = [spare, filling, 0]
        return upload
      })

      yield* Stream.runForEach(
        stream,
        Effect.fnUntraced(function*(piece) {
          hash.update(piece)
          yield* checkLength(length += piece.length)
          for (let at = 0; at < piece.length;) {
            if (filled === partBytes) yield* sendPart
            const some = piece.subarray(at, at + partBytes - filled)
            filling.set(some, filled)
            filled += some.length
            at += some.length
          }
        })
      )
      const digest = hash.digest()
      const name = yield* nameOf({ sha256: digest.toString("hex"), length })
      if (length <= partBytes) return yield* put(name, filling.subarray(0, filled))
      const { complete, source } = yield* sendPart
      yield* sending
      yield* complete
      yield* join(name, digest, copy(temporary.name, { name, mark, isTemporary: false }, source, length))
    }))

  return { put, putStream, forget }
}

/**
 * Writing objects: in one request, or as a multipart upload.
 *
 * A stream's name is known only at its end. So a stream of several parts goes to a temporary name, and S3 copies it from there.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { createHash, randomUUID } from "node:crypto"
import { type Bucket, encodeName, type Request, S3Failure } from "./bucket.ts"
import { escape, textOf } from "./xml.ts"

export interface Limits {
  /** The size of each part of a multipart upload. S3 demands at least 5 MiB for each part but the last. */
  readonly partBytes: number
  readonly maxParts: number
  /** The largest object to copy in one request. S3 allows at most 5 GB. */
  readonly copyBytes: number
  /** The time limit for requests that can't be interrupted: starting an upload, and cleaning up after it. */
  readonly cleanupTimeout: Duration.Duration
}

export const s3Limits: Limits = {
  partBytes: 8 * 1024 * 1024,
  maxParts: 10_000,
  copyBytes: 5_000_000_000,
  cleanupTimeout: Duration.seconds(10)
}

/** The folder for temporary objects, below the prefix. No key begins with a dot, so none can collide with it. */
const temporaryFolder = ".incoming/"

/**
 * Fails if an expected element is missing from S3's response. With the status 200, that means that the response was cut
 * off.
 */
const expect = (value: string | undefined, what: string) =>
  value ? Effect.succeed(value) : Effect.fail(new S3Failure({ message: `the answer has no ${what}` }))

export const makeUploads = (bucket: Bucket, prefix: string, limits: Limits) => {
  const { cleanupTimeout, copyBytes, maxParts, partBytes } = limits

  const sendInTime = (request: Request) =>
    Effect.timeoutOrElse(bucket.send(request), {
      duration: cleanupTimeout,
      orElse: () => Effect.fail(new S3Failure({ message: `no answer within ${Duration.format(cleanupTimeout)}` }))
    })

  const cleanUp = (name: string, query?: Request["query"]) =>
    Effect.catch(
      sendInTime({ method: "DELETE", name, query }),
      ({ code, message }) =>
        code === "NoSuchUpload" || code === "NoSuchKey"
          ? Effect.void
          : Effect.logWarning(`the rest of an upload stays in the bucket, as ${name}: ${message}`)
    )

  /** Starts a multipart upload, which is aborted when the scope closes unless it has been completed. */
  const beginUpload = Effect.fnUntraced(function*(name: string) {
    let isComplete = false
    const { bucketName, fullName, uploadId } = yield* Effect.acquireRelease(
      Effect.flatMap(sendInTime({ method: "POST", name, query: { uploads: "" } }), ({ xml }) =>
        Effect.all({
          uploadId: expect(textOf(xml, "UploadId"), "UploadId"),
          // Take the bucket's name from the response, because it can't be derived reliably from the URL.
          bucketName: expect(textOf(xml, "Bucket"), "Bucket"),
          fullName: Effect.succeed(textOf(xml, "Key"))
        })),
      ({ uploadId }) => isComplete ? Effect.void : cleanUp(name, { uploadId })
    )
    const parts: Array<string> = []
    return {
      /** The name of this object as the source of an S3 copy. If the bucket's URL ends in folders, the name includes them. */
      source: `/${bucketName}/${encodeName(fullName?.endsWith(`/${name}`) ? fullName.replace(/^\//, "") : name)}`,
      /** Uploads the next part. Calls must not overlap. */
      addPart: Effect.fnUntraced(function*(content: Pick<Request, "body" | "headers">) {
        const partNumber = String(parts.length + 1)
        if (parts.length === maxParts) {
          return yield* new S3Failure({
            message: `an object has at most ${maxParts} parts, which are ${maxParts * partBytes} bytes`
          })
        }
        const { headers, xml } = yield* bucket.send({
          method: "PUT",
          name,
          query: { partNumber, uploadId },
          ...content
        })
        const etag = yield* expect(textOf(xml, "ETag") ?? headers["etag"], "ETag")
        parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${escape(etag)}</ETag></Part>`)
      }),
      complete: Effect.gen(function*() {
        const body = Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`)
        const { xml } = yield* bucket.send({ method: "POST", name, query: { uploadId }, body })
        yield* expect(textOf(xml, "ETag"), "ETag")
        isComplete = true
      })
    }
  })

  const inParts = Effect.fnUntraced(function*(
    name: string,
    length: number,
    size: number,
    partOf: (start: number, end: number) => Pick<Request, "body" | "headers">
  ) {
    const upload = yield* beginUpload(name)
    for (let start = 0; start < length; start += size) {
      yield* upload.addPart(partOf(start, Math.min(start + size, length)))
    }
    yield* upload.complete
  }, Effect.scoped)

  const put = (name: string, bytes: Uint8Array) =>
    bytes.length <= partBytes
      ? Effect.asVoid(bucket.send({ method: "PUT", name, body: bytes }))
      : inParts(name, bytes.length, partBytes, (start, end) => ({ body: bytes.subarray(start, end) }))

  const copy = (source: string, name: string, length: number) => {
    const headers = { "x-amz-copy-source": source }
    return length <= copyBytes
      ? Effect.flatMap(
        bucket.send({ method: "PUT", name, headers }),
        ({ xml }) => Effect.asVoid(expect(textOf(xml, "ETag"), "ETag"))
      )
      : inParts(name, length, copyBytes, (start, end) => ({
        headers: { ...headers, "x-amz-copy-source-range": `bytes=${start}-${end - 1}` }
      }))
  }

  /**
   * Uploads a stream with two parts in memory: one is filled while the other is sent. `nameOf` is called once, at the
   * stream's end.
   */
  const putStream = <E, R, E2>(
    stream: Stream.Stream<Uint8Array, E, R>,
    nameOf: (content: { readonly sha256: string; readonly length: number }) => Effect.Effect<string, E2>
  ) =>
    Effect.scopedWith(Effect.fnUntraced(function*(scope) {
      const temporary = `${prefix}${temporaryFolder}${randomUUID()}`
      const hash = createHash("sha256")
      let [filling, spare] = [Buffer.allocUnsafeSlow(partBytes), Buffer.allocUnsafeSlow(partBytes)]
      let [filled, length] = [0, 0]
      let upload: Effect.Success<ReturnType<typeof beginUpload>> | undefined
      let sending: Effect.Effect<void, S3Failure> = Effect.void

      const sendPart = Effect.gen(function*() {
        upload ??= yield* Scope.provide(beginUpload(temporary), scope)
        yield* sending
        sending = Fiber.join(yield* Effect.forkIn(upload.addPart({ body: filling.subarray(0, filled) }), scope))
        ;[filling, spare, filled] = [spare, filling, 0]
        return upload
      })

      yield* Stream.runForEach(
        stream,
        Effect.fnUntraced(function*(piece) {
          hash.update(piece)
          length += piece.length
          for (let at = 0; at < piece.length;) {
            if (filled === partBytes) yield* sendPart
            const some = piece.subarray(at, at + partBytes - filled)
            filling.set(some, filled)
            filled += some.length
            at += some.length
          }
        })
      )
      const name = yield* nameOf({ sha256: hash.digest("hex"), length })
      if (length <= partBytes) return yield* put(name, filling.subarray(0, filled))
      const { complete, source } = yield* sendPart
      yield* sending
      yield* Effect.ensuring(Effect.andThen(complete, copy(source, name, length)), cleanUp(temporary))
    }))

  return { put, putStream }
}

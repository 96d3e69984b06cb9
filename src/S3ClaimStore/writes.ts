/**
 * The requests that make an object. Each succeeds only when the store has confirmed that very object.
 *
 * Every write stores a random mark with its object. If the answer is lost, the mark tells whether the write has happened.
 */
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { Buffer } from "node:buffer"
import { finishing } from "../ClaimCheck/transfers.ts"
import { useRunDetached } from "../internal/runDetached.ts"
import { type Bucket, isObject, type Reader } from "./bucket.ts"
import { makeCleanUp } from "./cleanUp.ts"
import { lengthIn } from "./download.ts"
import { S3Failure } from "./failure.ts"
import { encodeName, markHeader, type Request } from "./request.ts"
import { escape, textOf } from "./xml.ts"

export interface Target {
  readonly name: string
  readonly mark: string
  /** Whether the name is a new, random one, which nobody else writes. */
  readonly isTemporary: boolean
}

/** The bytes of a part, or the range of another object that S3 copies into it. */
export type Part =
  | { readonly body: Uint8Array }
  | { readonly source: string; readonly start: number; readonly end: number }

/** The store may be silent while it copies or assembles an object. That takes one more `requestTimeout` for each 64 MiB. */
const timeoutsFor = (length: number) => 1 + length / 2 ** 26

/** S3 answers an upload with an ETag and nothing else. A web page may have an ETag too. */
const etagInHeader: Reader<string> = ({ headers: { etag }, xml }) => etag && xml.trim() === "" ? etag : undefined

/** Web frameworks give even an empty answer a weak ETag. */
const strongEtag: Reader<string> = (answer) =>
  answer.headers["etag"]?.startsWith("W/") ? undefined : etagInHeader(answer)

const etagInXml: Reader<string> = ({ xml }) => textOf(xml, "ETag") || undefined

export const makeWrites = (bucket: Bucket) => {
  const cleanUp = makeCleanUp(bucket)

  let repeatsEncryption = false

  /**
   * Sends a part or a completion once. Amazon S3 refuses the header for encryption on them, but MinIO needs it there if a policy
   * demands it. So it is added only after a denial.
   */
  const askInUpload = Effect.fnUntraced(function*<A>(request: Request, read: Reader<A>) {
    const isLastWay = repeatsEncryption || !("x-amz-server-side-encryption" in bucket.settings.headers)
    const first = yield* Effect.result(bucket.ask({ ...request, repeatsEncryption }, read))
    if (first._tag === "Success" || first.failure.code !== "AccessDenied" || isLastWay) {
      return yield* Effect.fromResult(first)
    }
    const second = yield* Effect.mapError(
      bucket.ask({ ...request, repeatsEncryption: true }, read),
      (failure) => failure.transient === undefined ? first.failure : failure
    )
    repeatsEncryption = true
    return second
  })

  const isWritten = ({ isTemporary, mark, name }: Target, length: number) =>
    bucket.ask(
      { operation: "HeadObject", name },
      // Stores differ in the prefix under which they return metadata.
      ({ headers }) =>
        lengthIn(headers) === length && ((isTemporary && isObject(headers)) || Object.values(headers).includes(mark))
    ).pipe(Effect.orElseSucceed(() => false))

  const confirmed = (target: Target, length: number, request: Request, attempt: Effect.Effect<unknown, S3Failure>) => {
    const checked = Effect.catchIf(
      attempt,
      ({ isInDoubt }) => isInDoubt === true,
      (failure) => Effect.filterOrFail(isWritten(target, length), (isThere) => isThere, () => failure)
    )
    const isUnderWay = () => request.operation !== "PutObject"
    return Effect.andThen(finishing(length), Effect.asVoid(bucket.queued(request, checked, { isUnderWay })))
  }

  const put = (target: Target, body: Uint8Array) => {
    const request: Request = { operation: "PutObject", name: target.name, headers: { [markHeader]: target.mark }, body }
    return confirmed(target, body.length, request, bucket.ask(request, strongEtag))
  }

  /** The copy keeps the source's metadata, so `target` must have the source's mark. */
  const copy = (target: Target, source: string, length: number) => {
    const headers = { "x-amz-copy-source": source }
    const request: Request = { operation: "CopyObject", name: target.name, headers, timeouts: timeoutsFor(length) }
    return confirmed(target, length, request, bucket.ask(request, etagInXml))
  }

  /** Starts a multipart upload. When the scope closes, it is aborted unless it is complete, and a temporary object is removed. */
  const begin = Effect.fnUntraced(function*(target: Target, isUnderWay: boolean) {
    const { isTemporary, mark, name } = target
    let openId: string | undefined
    let [hasUnknownId, mayExist] = [false, false]
    yield* Effect.addFinalizer(Effect.fnUntraced(function*() {
      if (openId !== undefined) yield* cleanUp.upload(name, openId)
      if (hasUnknownId) yield* cleanUp.unknownUploads(name, isTemporary)
      if (mayExist && isTemporary) yield* cleanUp.temporaryObject(name, openId === undefined)
    }))

    const headers = { [markHeader]: mark }
    const start: Request = { operation: "CreateMultipartUpload", name, query: { uploads: "" }, headers, isTemporary }
    const { source, uploadId } = yield* bucket.ask(
      start,
      ({ xml }) => {
        // Take the bucket's name from the answer, because it can't be derived reliably from the URL.
        const [uploadId, bucketName, key] = ["UploadId", "Bucket", "Key"].map((element) => textOf(xml, element))
        // If the bucket's URL ends in folders, the key includes them.
        const fullName = key?.endsWith(`/${name}`) ? key.replace(/^\//, "") : name
        return uploadId && bucketName ? { uploadId, source: `/${bucketName}/${encodeName(fullName)}` } : undefined
      }
    ).pipe(
      Effect.tap(({ uploadId }) => Effect.sync(() => openId = uploadId)),
      Effect.tapError(({ isInDoubt }) => Effect.sync(() => hasUnknownId ||= isInDoubt === true)),
      // Only the answer has the id with which the upload can be aborted, so an interruption waits for it as long as for a clean-up.
      (asking) =>
        useRunDetached(
          asking,
          (fiber) =>
            Effect.onInterrupt(Fiber.join(fiber), () =>
              Effect.timeoutOrElse(Fiber.await(fiber), {
                duration: bucket.settings.requestTimeout,
                orElse: () => Effect.sync(() => hasUnknownId = true)
              }))
        ),
      (attempt) => bucket.queued(start, attempt, { isUnderWay: () => isUnderWay })
    )

    const parts: Array<string> = []
    let length = 0

    /** Uploads the part at `index`, which counts from 0. Calls may overlap. */
    const addPart = Effect.fnUntraced(function*(part: Part, index: number) {
      const query = { partNumber: String(index + 1), uploadId }
      const bytes = "body" in part ? part.body.length : part.end - part.start
      const request: Request = "body" in part ? { operation: "UploadPart", name, query, body: part.body } : {
        operation: "UploadPartCopy",
        name,
        query,
        headers: { "x-amz-copy-source": part.source, "x-amz-copy-source-range": `bytes=${part.start}-${part.end - 1}` },
        timeouts: timeoutsFor(bytes)
      }
      if (!("body" in part)) yield* finishing(bytes)
      const attempt = askInUpload(request, "body" in part ? etagInHeader : etagInXml)
      const etag = yield* bucket.queued(request, attempt, { isUnderWay: () => true }).pipe(
        // If the store doesn't know the id before any part has arrived, the id was damaged.
        Effect.tapError(({ code }) => Effect.sync(() => hasUnknownId ||= code === "NoSuchUpload" && parts.length === 0))
      )
      parts[index] = `<Part><PartNumber>${query.partNumber}</PartNumber><ETag>${escape(etag)}</ETag></Part>`
      length += bytes
    })

    const complete = Effect.gen(function*() {
      const body = Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`)
      const timeouts = timeoutsFor(length)
      const request: Request = { operation: "CompleteMultipartUpload", name, query: { uploadId }, body, timeouts }
      const attempt = askInUpload(
        request,
        (answer) => (textOf(answer.xml, "Key") ?? name).endsWith(name) ? etagInXml(answer) : undefined
      ).pipe(
        // An earlier attempt may have ended the upload, and its object may not be visible yet.
        Effect.mapError((failure) =>
          failure.code === "NoSuchUpload"
            ? new S3Failure({ message: failure.message, transient: "fault", isInDoubt: true })
            : failure
        )
      )
      mayExist = true
      yield* confirmed(target, length, request, attempt)
      openId = undefined
    })

    return { source, addPart, complete }
  })

  return { put, copy, begin }
}

/**
 * Removing what an upload leaves behind: its open parts, and its temporary object. Whatever stays is named in a warning.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { logWarning } from "../Warnings/log.ts"
import { type Bucket, confirmsDeletion, isObject, type Reader } from "./bucket.ts"
import { S3Failure } from "./failure.ts"
import type { Request } from "./request.ts"
import { elementsOf, textOf } from "./xml.ts"

/** A repeated completion can make a second version. More than a few mean that the store doesn't delete them. */
const maxVersions = 4

const isGone = ({ code }: S3Failure) => code === "NoSuchUpload" || code === "NoSuchKey" || code === "NoSuchVersion"

const because = (what: string, right: string) => ({ message, status }: S3Failure) =>
  new S3Failure({ message: `${what}: ${message}${status === 403 ? ` (it needs the right ${right})` : ""}` })

export const makeCleanUp = (bucket: Bucket) => {
  const { requestTimeout } = bucket.settings
  // A clean-up can't be interrupted, so all its requests and their repeats share one `requestTimeout`.
  const send = <A>(request: Request, read: Reader<A>) => bucket.send({ ...request, timeouts: 1 / 4 }, read, true)

  const orWarn = (name: string, work: Effect.Effect<unknown, S3Failure>) =>
    work.pipe(
      Effect.timeoutOrElse({
        duration: requestTimeout,
        orElse: () => new S3Failure({ message: `no answer within ${Duration.format(requestTimeout)}` })
      }),
      Effect.catch(({ message }) =>
        logWarning("s3_upload_left", undefined, `the rest of an upload stays in the bucket, as ${name}: ${message}`)
      ),
      Effect.asVoid
    )

  const remove = (operation: "DeleteObject" | "AbortMultipartUpload", name: string, query?: Request["query"]) =>
    Effect.catchIf(send({ operation, name, query }, confirmsDeletion), isGone, () => Effect.undefined)

  const abort = (name: string, uploadId: string) =>
    Effect.mapError(
      remove("AbortMultipartUpload", name, { uploadId }),
      because(`the open upload ${uploadId}`, "s3:AbortMultipartUpload")
    )

  const unknownUpload = "perhaps an empty upload, whose id was lost"

  const abortAll = Effect.fnUntraced(function*(name: string) {
    const uploads = yield* send(
      { operation: "ListMultipartUploads", name: "", query: { uploads: "", prefix: name } },
      ({ xml }) => xml.includes("</ListMultipartUploadsResult>") ? elementsOf(xml, "Upload") : undefined
    ).pipe(Effect.mapError(because(unknownUpload, "s3:ListBucketMultipartUploads")))
    for (const upload of uploads) {
      const uploadId = textOf(upload, "UploadId")
      if (uploadId && textOf(upload, "Key")?.endsWith(name)) yield* abort(name, uploadId)
    }
  })

  /**
   * Asks for the current version. The answer of the write won't do: it may be lost, and R2 names a version in it although it
   * has none.
   */
  const look = (name: string) =>
    send(
      { operation: "HeadObject", name },
      ({ headers }) => isObject(headers) ? { versionId: headers["x-amz-version-id"] ?? "null" } : undefined
    ).pipe(Effect.catch(({ status }) => Effect.succeed(status === 404 ? "absent" as const : "unknown" as const)))

  const removeVersions = Effect.fnUntraced(function*(name: string, isConfirmed: boolean) {
    for (let removed = 0; removed < maxVersions; removed++) {
      const found = yield* look(name)
      // Without the right to list, Amazon S3 refuses to say that an object is absent. A cache may say it of one that exists.
      const isUnseen = found === "absent" || found === "unknown"
      if (isUnseen && (removed > 0 || (found === "absent" && !isConfirmed))) return
      if (isUnseen || found.versionId === "null") {
        const answer = yield* Effect.mapError(remove("DeleteObject", name), because("the object", "s3:DeleteObject"))
        const isOnlyHidden = isUnseen && answer?.headers["x-amz-delete-marker"] === "true"
        return isOnlyHidden ? yield* new S3Failure({ message: "a version whose id could not be read" }) : undefined
      }
      yield* remove("DeleteObject", name, found).pipe(
        // A delete marker lets the lifecycle rule for noncurrent versions take over.
        Effect.tapError(() => Effect.ignore(remove("DeleteObject", name))),
        Effect.mapError(because(`the version ${found.versionId}`, "s3:DeleteObjectVersion, and no lock"))
      )
    }
    return yield* new S3Failure({ message: "a version that the store keeps although it has confirmed its deletion" })
  })

  return {
    upload: (name: string, uploadId: string) => orWarn(name, abort(name, uploadId)),
    /** Under a key, another process may be uploading too. So only the uploads of a temporary name are looked up. */
    unknownUploads: (name: string, isTemporary: boolean) =>
      orWarn(name, isTemporary ? abortAll(name) : new S3Failure({ message: unknownUpload })),
    /** `isConfirmed` says that the store has confirmed the object. Otherwise it may not exist. */
    temporaryObject: (name: string, isConfirmed: boolean) => orWarn(name, removeVersions(name, isConfirmed))
  }
}

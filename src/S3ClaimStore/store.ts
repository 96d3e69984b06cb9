/**
 * The functions of a claim check store on a bucket. Only S3's code `NoSuchKey` means that an object is absent, because a missing
 * bucket has the status 404 too.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import { ClaimKeyError, ClaimNotFoundError, ClaimStoreError } from "../ClaimCheck.ts"
import * as Content from "../ClaimCheck/content.ts"
import { withQueues } from "../ClaimCheck/storeCalls.ts"
import * as ClaimCheckStore from "../ClaimCheckStore.ts"
import { type Bucket, confirmsDeletion, isObject, type Reader } from "./bucket.ts"
import { download, downloadWhole, lengthIn } from "./download.ts"
import { S3Failure, unexpected } from "./failure.ts"
import { type Limits, makeUploads } from "./upload.ts"
import { elementsOf, textOf } from "./xml.ts"

/** Keys come from messages, and must not lead out of the prefix. */
const safeKey = /^[a-z0-9][a-z0-9._-]{0,199}$/

const shown = (key: string) => JSON.stringify(key.slice(0, 200))
const isAbsent = (failure: S3Failure) => failure.code === "NoSuchKey"
const isRefusal = ({ status, transient }: S3Failure) => status !== undefined && transient === undefined

/** A page that is cut off, or that lacks the token of the next one, would make the list look complete. */
const readPage: Reader<{ readonly contents: ReadonlyArray<string>; readonly next: string | undefined }> = ({ xml }) => {
  const next = textOf(xml, "NextContinuationToken") || undefined
  const isWhole = xml.includes("</ListBucketResult>") && (next !== undefined || textOf(xml, "IsTruncated") !== "true")
  return isWhole ? { contents: elementsOf(xml, "Contents"), next } : undefined
}

export const makeStore = (
  bucket: Bucket,
  { bucketUrl, prefix }: { readonly bucketUrl: string; readonly prefix: string },
  limits: Limits
): ClaimCheckStore.Store => {
  const uploads = makeUploads(bucket, prefix, limits)

  const failed = (operation: ClaimStoreError["operation"], key: string) => ({ code, message }: S3Failure) => {
    const hint = code === "AccessDenied" && (operation === "get" || operation === "has")
      ? " (without the right s3:ListBucket, Amazon S3 also says this of an absent object)"
      : ""
    const subject = key === "" ? operation : `${operation} of ${shown(key)}`
    // Readers tell an outage by the code. The status is left out, because a gateway's 404 says nothing of the object.
    const details = operation === "get" && code !== undefined ? { cause: { code, message } } : undefined
    return new ClaimStoreError({ key, operation, message: `${subject} in ${bucketUrl}: ${message}${hint}`, ...details })
  }

  const nameOf = (key: string): Effect.Effect<string, ClaimKeyError> =>
    safeKey.test(key)
      ? Effect.succeed(prefix + key)
      : Effect.fail(new ClaimKeyError({ key, message: `${shown(key)} is no key of this store` }))

  const onObject = <A>(
    operation: ClaimStoreError["operation"],
    key: string,
    call: (name: string) => Effect.Effect<A, S3Failure>
  ) => Effect.flatMap(nameOf(key), (name) => Effect.mapError(call(name), failed(operation, key)))

  /**
   * Returns an object's size. The response to a HEAD has no body with S3's error code, so a refused HEAD is repeated as a
   * GET. Without the headers of an object, only its bytes prove that it is there.
   */
  const size: ClaimCheckStore.Store["size"] = (key) =>
    onObject("has", key, (name) => {
      const content = Content.parse(key)
      const ask = (operation: "HeadObject" | "GetObject") =>
        bucket.open({ operation, name }).pipe(
          // Only an answer that is read to its end leaves its connection for the next request.
          Effect.tap(({ xml }) => operation === "HeadObject" ? xml : Effect.void),
          Effect.scoped,
          Effect.map(({ headers }) => isObject(headers) ? lengthIn(headers) : content),
          Effect.filterOrFail((size) => size !== undefined, () => unexpected(`result of ${operation}`)),
          (attempt) => bucket.queued({ operation, name }, bucket.watch({ operation, name }, attempt))
        )
      const headOrGet = Effect.catchIf(ask("HeadObject"), isRefusal, () => ask("GetObject"))
      const proven = Effect.flatMap(headOrGet, (found) =>
        typeof found === "number"
          ? Effect.succeed(found)
          : Effect.as(Stream.runDrain(download(bucket, name, found)), found.length))
      return Effect.catchIf(proven, isAbsent, () => Effect.undefined)
    })

  const listPage = Effect.fnUntraced(function*(token: string | undefined) {
    const query = { "list-type": "2", prefix, ...(token && { "continuation-token": token }) }
    const { contents, next } = yield* bucket.send({ operation: "ListObjectsV2", name: "", query }, readPage)
    if (!contents.every((object) => textOf(object, "Key")?.startsWith(prefix))) {
      return yield* new S3Failure({
        message: `the server lists names outside the prefix ${shown(prefix)}; some drop a leading "/"`
      })
    }
    const objects = contents.map((object) => ({
      key: textOf(object, "Key")?.slice(prefix.length) ?? "",
      size: Number(textOf(object, "Size")),
      putAt: Date.parse(textOf(object, "LastModified") ?? "") || undefined
    }))
    return [objects.filter(({ key }) => safeKey.test(key)), Option.fromUndefinedOr(next)] as const
  })

  // Leave out `removeUnused`, whose default removes nothing. It can't be safe here, because S3 has no DELETE that spares an
  // object which was just put again with equal bytes.
  const store = ClaimCheckStore.make({
    put: (key, bytes) => onObject("put", key, (name) => uploads.put(name, bytes)),
    putStream: (stream, keyOf) =>
      Effect.suspend(() => {
        let key = ""
        return uploads.putStream(stream, (content) => nameOf(key = keyOf(content))).pipe(
          Effect.mapBoth({
            onSuccess: () => key,
            onFailure: (error) => error instanceof S3Failure ? failed("put", key)(error) : error
          })
        )
      }),
    get: (key) =>
      onObject("get", key, (name): Effect.Effect<Uint8Array | undefined, S3Failure> => {
        const content = Content.parse(key)
        return Effect.catchIf(
          downloadWhole(bucket, name, content),
          isAbsent,
          () => Effect.undefined
        )
      }),
    getStream: (key) =>
      Stream.unwrap(
        Effect.map(
          nameOf(key),
          (name) =>
            Stream.mapError(download(bucket, name, Content.parse(key)), (failure) =>
              isAbsent(failure)
                ? new ClaimNotFoundError({ key, message: `${bucketUrl} has no object ${shown(name)}` })
                : failed("get", key)(failure))
        )
      ),
    size,
    has: (key) => Effect.map(size(key), (bytes) => bytes !== undefined),
    remove: (key) =>
      onObject(
        "remove",
        key,
        (name) =>
          bucket.send({ operation: "DeleteObject", name }, confirmsDeletion).pipe(
            Effect.catchIf(isAbsent, () => Effect.void),
            Effect.ensuring(uploads.forget(name)),
            Effect.asVoid
          )
      ),
    list: Stream.mapError(Stream.paginate(undefined as string | undefined, listPage), failed("list", ""))
  })
  // A direct call has as many repeats of a stalled request as a claim check's with the default limits.
  const timeout = Duration.max(Duration.minutes(1), Duration.times(bucket.settings.requestTimeout, 6))
  return withQueues(store, {
    maxRequests: 128,
    maxBytes: 64 * 1024 * 1024,
    firstRequests: 1,
    timeout,
    isBuffered: true
  })
}

/**
 * The functions of a claim check store on a bucket. Only S3's code `NoSuchKey` means that an object is absent, because a missing
 * bucket has the status 404 too.
 */
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { ClaimKeyError, ClaimNotFoundError, ClaimStoreError } from "../ClaimCheck.ts"
import * as ClaimCheckStore from "../ClaimCheckStore.ts"
import { type Bucket, lostConnection, maxRetries, S3Failure, withRetries } from "./bucket.ts"
import { type Limits, makeUploads } from "./upload.ts"
import { elementsOf, textOf } from "./xml.ts"

/** Keys come from messages, and must not lead out of the prefix. */
const safeKey = /^[a-z0-9][a-z0-9._-]{0,199}$/

const shown = (key: string) => JSON.stringify(key.slice(0, 200))
const isAbsent = (failure: S3Failure) => failure.code === "NoSuchKey"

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
    return new ClaimStoreError({ key, operation, message: `${subject} in ${bucketUrl}: ${message}${hint}` })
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

  /** Streams an object. After a lost connection it requests the rest of the same object. */
  const read = (name: string, offset = 0, etag?: string, retries = 0): Stream.Stream<Uint8Array, S3Failure> =>
    Stream.unwrap(Effect.gen(function*() {
      const headers = offset === 0 ? {} : { range: `bytes=${offset}-`, ...(etag && { "if-match": etag }) }
      const response = yield* withRetries(bucket.open({ method: "GET", name, headers }))
      if (offset > 0 && response.status !== 206) {
        return yield* new S3Failure({
          message: "the connection failed, and the server can't send the rest of an object"
        })
      }
      let end = offset
      return response.stream.pipe(
        Stream.map((piece) => (end += piece.length, piece)),
        Stream.catch((error) =>
          error.reason._tag === "EmptyBodyError"
            ? Stream.empty
            : retries < maxRetries
            ? read(name, end, response.headers["etag"], retries + 1)
            : Stream.fail(lostConnection(error))
        )
      )
    }))

  /**
   * Returns an object's size. The response to a HEAD has no body with S3's error code, so a refused HEAD is repeated as a
   * GET.
   */
  const size: ClaimCheckStore.Store["size"] = (key) =>
    onObject("has", key, (name) => {
      const ask = (method: "HEAD" | "GET") => withRetries(Effect.scoped(bucket.open({ method, name })))
      return ask("HEAD").pipe(
        Effect.catchIf(({ isTransient, status }) => status !== undefined && !isTransient, () => ask("GET")),
        Effect.map(({ headers }) => Number(headers["content-length"])),
        Effect.catchIf(isAbsent, () => Effect.undefined)
      )
    })

  const listPage = Effect.fnUntraced(function*(token: string | undefined) {
    const query = { "list-type": "2", prefix, ...(token && { "continuation-token": token }) }
    const { xml } = yield* bucket.send({ method: "GET", name: "", query })
    if (!xml.includes("</ListBucketResult>")) {
      return yield* new S3Failure({ message: "the answer is no list of objects; check that bucketUrl names a bucket" })
    }
    const contents = elementsOf(xml, "Contents")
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
    const next = Option.fromUndefinedOr(textOf(xml, "NextContinuationToken") || undefined)
    return [objects.filter(({ key }) => safeKey.test(key)), next] as const
  })

  // Leave out `removeUnused`, whose default removes nothing. It can't be safe here, because S3 has no DELETE that spares an
  // object which was just put again with equal bytes.
  return ClaimCheckStore.make({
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
      onObject("get", key, (name) =>
        Stream.runCollect(read(name)).pipe(
          Effect.map((pieces): Uint8Array => Buffer.concat(pieces)),
          Effect.catchIf(isAbsent, () => Effect.undefined)
        )),
    getStream: (key) =>
      Stream.unwrap(Effect.map(nameOf(key), (name) =>
        Stream.mapError(read(name), (failure) =>
          isAbsent(failure)
            ? new ClaimNotFoundError({ key, message: `${bucketUrl} has no object ${shown(name)}` })
            : failed("get", key)(failure)))),
    size,
    has: (key) => Effect.map(size(key), (bytes) => bytes !== undefined),
    remove: (key) =>
      onObject(
        "remove",
        key,
        (name) => Effect.asVoid(Effect.catchIf(bucket.send({ method: "DELETE", name }), isAbsent, () => Effect.void))
      ),
    list: Stream.mapError(Stream.paginate(undefined as string | undefined, listPage), failed("list", ""))
  })
}

/**
 * The errors of a claim check. Each has the object key, as given in the message or by the store's caller.
 */
import * as Predicate from "effect/Predicate"
import * as Schema from "effect/Schema"
import { causesOf } from "../internal/unwrapUnknown.ts"
import { recogniseCopies } from "../PulsarError.ts"

const id = "effect-pulsar/ClaimCheck"

/**
 * A message names an object, or a value is large enough to be stored, and no store was provided.
 *
 * @category errors
 */
export class ClaimNoStoreError extends Schema.TaggedError<ClaimNoStoreError>(`${id}/ClaimNoStoreError`)(
  "ClaimNoStoreError",
  { key: Schema.String, message: Schema.String }
) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The store has no object with this key. It was removed too early, is in another store, or is not visible yet.
 *
 * @category errors
 */
export class ClaimNotFoundError extends Schema.TaggedError<ClaimNotFoundError>(`${id}/ClaimNotFoundError`)(
  "ClaimNotFoundError",
  { key: Schema.String, message: Schema.String }
) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * A store operation failed or timed out.
 *
 * For an S3 store, the message has S3's error code. The client judges a failed fetch by the `name`, `code`, HTTP status
 * and `message` of the error and its causes:
 *
 * - **An outage** is a timeout, throttling, a status 5xx or an unknown error.
 * - **A missing object** is `NoSuchKey`, `BlobNotFound`, the status 404, `ENOENT` for the object's file, or an
 *   `AccessDenied` that names `s3:ListBucket`. An archived object (`InvalidObjectState`) and a file that is too large
 *   to read at once count as missing too.
 * - **A refusal** is any other `AccessDenied`, the status 403 or 410, a disabled KMS key, a missing file permission, or
 *   `ENOENT` without a path.
 *
 * A refusal doesn't say whether you have lost access to one object or to all. So it counts as an outage until the store
 * has refused the object repeatedly, and has served another one in between. The error then has `servesOthers: true`.
 *
 * A refusal stays an outage while the store refuses most objects, or while this process knows no other object to fetch.
 * In the second case, send one value above `threshold`, or for a table view replace the key's value.
 *
 * The table shows what a missing object, an outage and a refusal do to a read:
 *
 * | the store | a consumer | a reader | a table view |
 * | --- | --- | --- | --- |
 * | lacks the object, or it is damaged | follows `onUndecodable` | follows `onUndecodable` | follows `onUndecodable` |
 * | has an outage: it is down, throttles, or fails in an unknown way | tries again, and makes no dead letter | fails with a retryable error, and stays at the message | keeps its values, warns and retries. `make` and `refresh` fail |
 * | keeps refusing one object while it serves others | follows `onUndecodable` and `maxRedeliverCount`, but treats `"ack"` as `"nack"` | stays at the message. To get past it, use `deliveries` or `seek` | goes on and retries. Reads of that key fail meanwhile, unless `onUndecodable` is `"skip"` |
 *
 * - In all three cases, a table view with `onUndecodable: "fail"` fails.
 * - In `run`, `runBatches` and `runTransactions` the message pauses for 1 to 30 seconds, which uses no attempt. Other ways of receiving
 *   nack it, which raises its `redeliveryCount`.
 *
 * @category errors
 */
export class ClaimStoreError extends Schema.TaggedError<ClaimStoreError>(`${id}/ClaimStoreError`)("ClaimStoreError", {
  key: Schema.String,
  operation: Schema.Literals(["put", "get", "has", "remove", "list"]),
  message: Schema.String,
  cause: Schema.optional(Schema.Defect()),
  /** True if the store has refused this object several times, and has served others in between. */
  servesOthers: Schema.optional(Schema.Boolean)
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The store rejects the key as unsafe. The key comes from the message's sender, and could be a path outside the store.
 *
 * @category errors
 */
export class ClaimKeyError extends Schema.TaggedError<ClaimKeyError>(`${id}/ClaimKeyError`)("ClaimKeyError", {
  key: Schema.String,
  message: Schema.String
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The payload is no valid claim-check frame: another program wrote it, or it is damaged. `key` is the readable part of
 * the key, or empty if there is none.
 *
 * @category errors
 */
export class ClaimFramingError extends Schema.TaggedError<ClaimFramingError>(`${id}/ClaimFramingError`)(
  "ClaimFramingError",
  { key: Schema.String, message: Schema.String }
) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The fetched object's length differs from the length in its key.
 *
 * @category errors
 */
export class ClaimLengthError extends Schema.TaggedError<ClaimLengthError>(`${id}/ClaimLengthError`)(
  "ClaimLengthError",
  {
    key: Schema.String,
    message: Schema.String,
    /** The length in the key, in bytes. */
    expected: Schema.Number,
    actual: Schema.Number
  }
) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The fetched object's SHA-256 differs from the digest in its key: the object was changed or damaged.
 *
 * @category errors
 */
export class ClaimDigestError extends Schema.TaggedError<ClaimDigestError>(`${id}/ClaimDigestError`)(
  "ClaimDigestError",
  {
    key: Schema.String,
    message: Schema.String,
    /** The digest in the key, in hex. */
    expected: Schema.String,
    actual: Schema.String
  }
) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

recogniseCopies(
  ClaimNoStoreError,
  ClaimNotFoundError,
  ClaimStoreError,
  ClaimKeyError,
  ClaimFramingError,
  ClaimLengthError,
  ClaimDigestError
)

/**
 * The errors with which a store's operations can fail.
 *
 * @category errors
 */
export type StoreError = ClaimStoreError | ClaimKeyError | ClaimNotFoundError

/**
 * All errors of storing or fetching a claim-checked value. Such an error is the `cause` of the producer's `EncodeError`
 * or the consumer's `DecodeError`.
 *
 * Only a `ClaimNotFoundError` and a `ClaimStoreError` are retryable.
 *
 * @category errors
 */
export type ClaimCheckError = StoreError | ClaimNoStoreError | ClaimFramingError | ClaimLengthError | ClaimDigestError

const objectCodes = [
  ...["ClaimNotFoundError", "ClaimKeyError", "NoSuchKey", "BlobNotFound"],
  // The object is archived, or too large to read at once.
  ...["InvalidObjectState", "ERR_FS_FILE_TOO_LARGE"]
]
const storeCodes = ["NoSuchBucket", "ContainerNotFound"]

/** Whether a store's failure concerns only this object. A store may just pass on the error of a file system or an SDK. */
const isOfObject = (cause: unknown, key: string): boolean => {
  const { _tag, code, message, name, path, status, statusCode } = Object(cause)
  const has = (...codes: ReadonlyArray<unknown>) =>
    [_tag, code, name, status, statusCode].some((it) => codes.includes(it))
  // The missing file may also be a socket, or hold credentials. A store may use the key's start for folders.
  if (has("ENOENT", "ENAMETOOLONG")) return String(path).includes(key.slice(-16))
  // Without the right to list, Amazon S3 says this of an absent object. A refusal that names no right may be an outage.
  if (has("AccessDenied")) return /to perform: s3:ListBucket/.test(message)
  return has(...objectCodes) || (has(404) && !has(...storeCodes))
}

/** @internal Whether a decoding failed because its store did, which says nothing against the message. */
export const isStoreOutage = (error: unknown): boolean => {
  const failure = causesOf(error).find(Predicate.isTagged("ClaimStoreError")) as ClaimStoreError | undefined
  return failure !== undefined && !causesOf(failure.cause).some((cause) => isOfObject(cause, failure.key))
}

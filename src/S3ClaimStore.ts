/**
 * A claim check store in Amazon S3, or in an object store with the same API. Streams are uploaded in parts.
 *
 * Import this module as `effect-pulsar/S3ClaimStore`; the index doesn't load it.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Redacted from "effect/Redacted"
import { ClaimCheckStore, type Store } from "./ClaimCheckStore.ts"
import * as O from "./options/rules.ts"
import type { PulsarError } from "./PulsarError.ts"
import { makeBucket } from "./S3ClaimStore/bucket.ts"
import { headersRule } from "./S3ClaimStore/request.ts"
import { type Credentials, credentialsRule } from "./S3ClaimStore/signing.ts"
import { makeStore } from "./S3ClaimStore/store.ts"
import { s3Limits } from "./S3ClaimStore/upload.ts"

export type { Credentials } from "./S3ClaimStore/signing.ts"

/**
 * The options of a store in a bucket.
 *
 * @category models
 */
export interface Options {
  /**
   * The bucket's URL, such as `https://claims.s3.eu-central-1.amazonaws.com` or `http://127.0.0.1:9000/claims`. The bucket
   * must exist.
   *
   * Put folders into `prefix`. The store follows no redirect. A key is sent only after the bucket has confirmed its
   * object, so a send fails if the URL leads to a web page.
   */
  readonly bucketUrl: string
  /** The region that requests are signed for. Default `"us-east-1"`. */
  readonly region?: string | undefined
  /** The text that precedes the key in each object's name, such as `claims/`. Default: none. */
  readonly prefix?: string | undefined
  /**
   * The keys that sign requests, or an Effect that is run for each request to get them. The store looks for credentials
   * nowhere else.
   */
  readonly credentials: Credentials | Effect.Effect<Credentials, unknown>
  /**
   * More headers to sign and send, for a bucket that needs encryption, a storage class or a gateway's token. By default
   * there are none. No value appears in an error, a log or a span.
   *
   * - For KMS, set `{ "x-amz-server-side-encryption": "aws:kms" }`, and choose a key with
   *   `x-amz-server-side-encryption-aws-kms-key-id`.
   * - A header that the store sets itself, such as `Content-MD5`, is refused.
   * - The values never change, so for Object Lock use the bucket's default retention instead of a header with a date.
   *
   * | header | is sent with |
   * | --- | --- |
   * | `x-amz-server-side-encryption-customer-*` | each read and write of an object. **Consumers need these too** |
   * | `x-amz-object-lock-*`, `x-amz-storage-class` | requests that create an object, but not in `.incoming/`. Exempt that folder if a bucket policy demands these headers |
   * | `x-amz-bypass-governance-retention`, `x-amz-mfa` | deletions |
   * | `x-amz-request-payer`, `x-amz-expected-bucket-owner` | all requests |
   * | other `x-amz-*`, `x-goog-*`, `content-*`, `cache-control`, `expires` | requests that create an object |
   * | any other, such as a gateway's token | all requests |
   */
  readonly headers?: Readonly<Record<string, Redacted.Redacted | string | undefined>> | undefined
  /**
   * How long the bucket may be silent before a request is repeated, with a warning. An upload gets as long again for each 2 MiB of
   * its body, because socket buffers hide its end, and a copy for each 64 MiB. Each repeat gets more time. Default 10 seconds.
   *
   * The claim check's `timeout` ends all repeats. A direct call of the store has a minute instead, or six times this limit if that is longer.
   */
  readonly requestTimeout?: Duration.Input | undefined
}

const rules = O.struct<Options>()({
  bucketUrl: O.required(O.rule("the http:// or https:// URL of a bucket, without credentials or a query", (value) => {
    const url = URL.parse(String(value))
    const isPlain = url !== null && /^https?:$/.test(url.protocol) && url.href === url.origin + url.pathname
    return isPlain ? url.href.replace(/\/+$/, "") : undefined
    // Don't show the URL in the error, because it may hold a secret.
  }, () => "not usable")),
  region: O.withDefault(
    O.rule(
      `a region like "eu-central-1"`,
      (value) => typeof value === "string" && /^[\w-]+$/.test(value) ? value : undefined
    ),
    "us-east-1"
  ),
  prefix: O.withDefault(
    // URL parsing would collapse "." and "..", and so change the object's name.
    O.rule(
      `text without the folders "." and ".."`,
      (value) => typeof value === "string" && value.isWellFormed() && !/(^|\/)\.\.?\//.test(value) ? value : undefined
    ),
    ""
  ),
  credentials: O.required(O.or(
    credentialsRule,
    "an Effect of one (with promises, a function that returns one)",
    (value) => Effect.isEffect(value) ? value as Effect.Effect<Credentials, unknown> : undefined
  )),
  headers: O.withDefault(headersRule, {}),
  requestTimeout: O.withDefault(O.positiveDuration, "10 seconds")
})

const open = Effect.fnUntraced(function*(options: Options) {
  const { credentials, ...settings } = yield* O.check(rules, options, { operation: "S3ClaimStore" })
  const bucket = yield* makeBucket({
    ...settings,
    credentials: Effect.isEffect(credentials) ? credentials : Effect.succeed(credentials)
  })
  return { store: makeStore(bucket, settings, s3Limits), close: bucket.close }
})

/**
 * Makes a store. It sends no request before its first use. Fails with an `InvalidConfigError` for wrong options.
 *
 * The store's `removeUnused` removes nothing. Give the bucket a lifecycle rule instead.
 *
 * @category constructors
 */
export const make = (options: Options): Effect.Effect<Store, PulsarError> =>
  Effect.map(open(options), ({ store }) => store)

/**
 * Provides the `ClaimCheckStore` in a bucket.
 *
 * - A key may have only lower-case letters, digits, `.`, `-` and `_`.
 * - An object has at most 10,000 parts of 8 MiB, and a longer stream fails.
 * - Up to 128 requests run at once in each direction, as far as the bucket and the link keep up. A stream holds two parts in memory.
 * - The store keeps its own connections, with undici, or on Bun with `fetch`. With `NODE_USE_ENV_PROXY=1` or Node's flag
 *   `--use-env-proxy`, it follows `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`. It can't see `http.setGlobalProxyFromEnv()`.
 * - If you provide an `HttpClient`, the store uses that as it is. There, and on Bun, an upload shows its progress only at the end of each
 *   part, so the claim check's `timeout` must suffice for 8 MiB.
 * - A stream of several parts goes to `<prefix>.incoming/`, and is copied to its key from there.
 * - The store retries a temporary failure, and resumes a broken download.
 * - If a server sends neither an ETag nor a request id, `has` and `size` download the object, and a key without a
 *   digest can't be read.
 * - If the store can't clean up after a write, a warning names what is left in the bucket. If the response to the start
 *   of a multipart upload is lost, an empty upload may remain. The store removes such an upload from `.incoming/` if
 *   you allow `s3:ListBucketMultipartUploads`.
 *
 * | if the bucket uses | what to do |
 * | --- | --- |
 * | a KMS key, also as the bucket's default | allow `kms:GenerateDataKey` and `kms:Decrypt` on the key |
 * | versioning | allow `s3:DeleteObjectVersion`, or each stream above 8 MiB leaves a hidden copy in `.incoming/`, and a warning. Let the lifecycle rules expire noncurrent versions too, because each put makes one |
 * | Object Lock with a default retention | expect each stream above 8 MiB to leave a hidden copy in `.incoming/`, with a warning. In governance mode you can avoid both: send the header `x-amz-bypass-governance-retention: true`, and grant the permission for it |
 * | a lock that forbids overwriting, as on R2 | use `keys: "unique"` |
 *
 * | store | checked by | note |
 * | --- | --- | --- |
 * | SeaweedFS 4.18 | tests | Tested with versions, Object Lock, an encryption policy and a customer-provided key. SeaweedFS damages an encrypted stream above 5 GB, whose send then fails |
 * | MinIO 2025-01-20 | tests in `npm run verify -- s3` | Tested with the same settings as SeaweedFS |
 * | Amazon S3 | **no tests**, only its API reference | |
 * | Cloudflare R2 | **no tests**, only its compatibility table, limits and error codes | R2 supports only the encryption headers for a customer-provided key |
 * | Google Cloud Storage | **no tests**, only its pages on migration, multipart uploads and copies | It needs an HMAC key. Users report that it can't copy in parts, which a stream above 5 GB needs |
 *
 * @example
 * ```ts
 * import { Config } from "effect"
 * import * as S3ClaimStore from "effect-pulsar/S3ClaimStore"
 *
 * const store = S3ClaimStore.layer({
 *   bucketUrl: "https://claims.s3.eu-central-1.amazonaws.com",
 *   region: "eu-central-1",
 *   credentials: Config.all({
 *     accessKeyId: Config.String("AWS_ACCESS_KEY_ID"),
 *     secretAccessKey: Config.Redacted("AWS_SECRET_ACCESS_KEY")
 *   })
 * })
 * ```
 *
 * @category layers
 */
export const layer = (options: Options): Layer.Layer<ClaimCheckStore, PulsarError> =>
  Layer.effect(
    ClaimCheckStore,
    Effect.map(Effect.acquireRelease(open(options), ({ close }) => close), ({ store }) => store)
  )

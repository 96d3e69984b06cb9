/**
 * Credentials, and the signed HTTP request.
 */
import { AwsV4Signer } from "aws4fetch"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as HttpClientRequest from "effect/http/HttpClientRequest"
import * as Redacted from "effect/Redacted"
import { createHash, createHmac, createSecretKey, getFips, type KeyObject } from "node:crypto"
import { runDetached } from "../internal/runDetached.ts"
import { unwrapUnknown } from "../internal/unwrapUnknown.ts"
import * as O from "../options/rules.ts"
import { S3Failure } from "./failure.ts"
import { type Headers, headersFor, methods, pathOf, type Request } from "./request.ts"

/**
 * The keys that sign requests.
 *
 * @category models
 */
export interface Credentials {
  /** The access key id, as in `AWS_ACCESS_KEY_ID`. */
  readonly accessKeyId: string
  /** The secret access key, as in `AWS_SECRET_ACCESS_KEY`. */
  readonly secretAccessKey: Redacted.Redacted | string
  /** The token of temporary credentials, as in `AWS_SESSION_TOKEN`. An empty token counts as none. */
  readonly sessionToken?: Redacted.Redacted | string | undefined
}

/** Validates a secret. Its error doesn't show the value. */
const secretRule = (pattern: RegExp) =>
  O.rule("text without blanks or line breaks", (value) => {
    const text = Redacted.isRedacted(value) ? Redacted.value(value) : value
    return typeof text === "string" && pattern.test(text) ? text : undefined
  }, () => "not usable")

export const credentialsRule = O.required(
  O.struct<Credentials>()({
    accessKeyId: O.required(secretRule(/^[!-~]+$/)),
    secretAccessKey: O.required(secretRule(/^[!-~]+$/)),
    sessionToken: secretRule(/^[!-~]*$/)
  }, true)
)

type Keys = O.Checked<typeof credentialsRule>

/** Runs the option `credentials`. Its failure is transient, because it may ask a service. */
export const keysOf = (credentials: Effect.Effect<Credentials, unknown>): Effect.Effect<Keys, S3Failure> =>
  Effect.matchCauseEffect(runDetached(credentials), {
    onFailure: (cause) =>
      Effect.fail(
        new S3Failure({
          message: `the option credentials failed: ${unwrapUnknown(Cause.squash(cause))}`,
          transient: "fault"
        })
      ),
    onSuccess: (given) =>
      Effect.mapError(
        Effect.fromResult(O.read(credentialsRule, given, "credentials")),
        (message) => new S3Failure({ message })
      )
  })

/** S3 refuses a body that doesn't match these digests. Object Lock demands the MD5, which Node lacks in FIPS mode. */
const digestsOf = ({ body, operation }: Request): Headers => ({
  "x-amz-content-sha256": createHash("sha256").update(body ?? "").digest("hex"),
  ...(body !== undefined && methods[operation] === "PUT" && !getFips() &&
    { "content-md5": createHash("md5").update(body).digest("base64") })
})

const hmac = (key: KeyObject, text: string) => createHmac("sha256", key).update(text).digest()

/** The latest signing key, which serves one secret and region for a day. */
let derived: { readonly from: string; readonly key: KeyObject } | undefined

const signingKeyOf = (secret: string, scope: string): KeyObject => {
  const from = `${secret} ${scope}`
  if (derived?.from !== from) {
    const first = createSecretKey(`AWS4${secret}`, "utf8")
    derived = { from, key: scope.split("/").reduce((key, step) => createSecretKey(hmac(key, step)), first) }
  }
  return derived.key
}

/** Signs without WebCrypto, whose six jobs in the thread pool cost half as much as all the rest of a small download. */
class Signer extends AwsV4Signer {
  override async signature(): Promise<string> {
    const digest = createHash("sha256").update(await this.canonicalString()).digest("hex")
    const key = signingKeyOf(this.secretAccessKey, this.credentialString)
    return hmac(key, ["AWS4-HMAC-SHA256", this.datetime, this.credentialString, digest].join("\n")).toString("hex")
  }
}

export const sign = Effect.fnUntraced(function*(
  request: Request,
  { sessionToken, ...keys }: Keys,
  settings: { readonly bucketUrl: string; readonly region: string; readonly headers: Headers }
) {
  const method = methods[request.operation]
  const url = settings.bucketUrl + pathOf(request)
  // A cache in front of the store may change the range, so it isn't signed.
  const { range, ...headers } = { ...headersFor(request, settings.headers), ...request.headers, ...digestsOf(request) }
  const signer = new Signer({
    ...keys,
    ...(sessionToken && { sessionToken }),
    method,
    url,
    headers,
    allHeaders: true,
    service: "s3",
    region: settings.region
  })
  const signed = yield* Effect.promise(() => signer.sign())
  const bare = HttpClientRequest.make(method)(url)
  return HttpClientRequest.setHeaders(
    request.body === undefined ? bare : HttpClientRequest.bodyUint8Array(bare, request.body),
    // Ask for no content encoding, so that sizes and ranges are those of the stored bytes.
    { ...Object.fromEntries(signed.headers), ...(range && { range }), "accept-encoding": "identity" }
  )
})

/**
 * Signed requests to one bucket, their retries, and the meaning of their answers.
 *
 * A failure keeps only S3's code and message. The request and the rest of S3's answer contain the signature and the session token.
 */
import { AwsV4Signer } from "aws4fetch"
import * as Cause from "effect/Cause"
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as HttpClient from "effect/http/HttpClient"
import type { HttpClientError } from "effect/http/HttpClientError"
import * as HttpClientRequest from "effect/http/HttpClientRequest"
import * as Option from "effect/Option"
import * as Redacted from "effect/Redacted"
import * as Schedule from "effect/Schedule"
import { createHash } from "node:crypto"
import * as O from "../internal/options.ts"
import { textOf } from "./xml.ts"

/**
 * The keys that sign requests.
 *
 * @category models
 * @since 0.1.0
 */
export interface Credentials {
  /** The access key id, as in `AWS_ACCESS_KEY_ID`. */
  readonly accessKeyId: string
  /** The secret access key, as in `AWS_SECRET_ACCESS_KEY`. */
  readonly secretAccessKey: Redacted.Redacted | string
  /** The token of temporary credentials, as in `AWS_SESSION_TOKEN`. */
  readonly sessionToken?: Redacted.Redacted | string | undefined
}

/** Validates a secret. Its error doesn't show the value. */
const secretRule = O.rule("text without blanks or line breaks", (value) => {
  const text = Redacted.isRedacted(value) ? Redacted.value(value) : value
  return typeof text === "string" && /^[!-~]+$/.test(text) ? text : undefined
}, () => "not usable")

export const credentialsRule = O.required(
  O.struct<Credentials>()({
    accessKeyId: O.required(secretRule),
    secretAccessKey: O.required(secretRule),
    sessionToken: secretRule
  })
)

export class S3Failure extends Data.TaggedError("S3Failure")<{
  readonly message: string
  /** The HTTP status of S3's response. Undefined if S3 has not answered. */
  readonly status?: number | undefined
  /** S3's code, such as `NoSuchKey`. */
  readonly code?: string | undefined
  readonly isTransient?: boolean | undefined
}> {}

export interface Request {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE"
  /** The object's name. Empty for the bucket itself. */
  readonly name: string
  readonly query?: Readonly<Record<string, string>> | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly body?: Uint8Array | undefined
}

export const maxRetries = 3
const backoff = Schedule.jittered(Schedule.exponential("100 millis"))
const transientCodes = ["InternalError", "SlowDown", "ServiceUnavailable", "RequestTimeout"]

export const withRetries = <A, R>(attempt: Effect.Effect<A, S3Failure, R>) =>
  Effect.retry(attempt, { while: ({ isTransient }) => isTransient === true, times: maxRetries, schedule: backoff })

const encode = (text: string) =>
  encodeURIComponent(text).replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)

export const encodeName = (name: string): string => name.split("/").map(encode).join("/")

export const lostConnection = ({ reason }: HttpClientError): S3Failure => {
  // fetch says only "fetch failed", and has the reason in its cause.
  let cause = "cause" in reason ? reason.cause : undefined
  while (cause instanceof Error && cause.cause !== undefined) cause = cause.cause
  const why = cause instanceof Error ? cause.message || String(Reflect.get(cause, "code")) : reason._tag
  return new S3Failure({ message: `the connection failed: ${why}`, isTransient: true })
}

const refusal = (status: number, xml: string): S3Failure => {
  const code = textOf(xml, "Code")
  const hint = status >= 300 && status < 400 ? " (the store follows no redirect; check bucketUrl and region)" : ""
  const words = code === undefined ? "" : ` ${code}: ${textOf(xml, "Message")?.slice(0, 300) ?? ""}`
  const isTransient = status === 429 || status >= 500 || transientCodes.includes(code ?? "")
  return new S3Failure({ message: `status ${status}${words}${hint}`, status, code, isTransient })
}

export type Bucket = Effect.Success<ReturnType<typeof makeBucket>>

export const makeBucket = Effect.fnUntraced(function*(settings: {
  /** The bucket's URL, without a slash at the end. */
  readonly bucketUrl: string
  readonly region: string
  readonly credentials: Effect.Effect<Credentials, unknown>
}) {
  const { bucketUrl, region } = settings
  const http = HttpClient.withScope(yield* HttpClient.HttpClient)
  const fetchOptions = Option.getOrUndefined(yield* Effect.serviceOption(FetchHttpClient.RequestInit))

  const credentials = Effect.matchCauseEffect(settings.credentials, {
    onFailure: (cause) =>
      Effect.fail(new S3Failure({ message: `the option credentials failed: ${Cause.squash(cause)}` })),
    onSuccess: (given) =>
      Effect.mapError(
        Effect.fromResult(O.read(credentialsRule, given, "credentials")),
        (message) => new S3Failure({ message })
      )
  })

  const sign = Effect.fnUntraced(function*({ body, headers, method, name, query = {} }: Request) {
    const { sessionToken, ...keys } = yield* credentials
    const search = Object.entries(query).map((pair) => pair.map(encode).join("=")).join("&")
    const url = `${bucketUrl}/${encodeName(name)}${search && `?${search}`}`
    const signer = new AwsV4Signer({
      ...keys,
      ...(sessionToken === undefined ? undefined : { sessionToken }),
      method,
      url,
      // Send the body's SHA-256, so that S3 refuses a body that was changed on the way.
      headers: { ...headers, "x-amz-content-sha256": createHash("sha256").update(body ?? "").digest("hex") },
      service: "s3",
      region
    })
    const signed = yield* Effect.promise(() => signer.sign())
    const request = HttpClientRequest.make(method)(url, {
      // Ask for no content encoding, so that sizes and ranges are those of the stored bytes.
      headers: { ...Object.fromEntries(signed.headers), "accept-encoding": "identity" }
    })
    return body === undefined ? request : HttpClientRequest.bodyUint8Array(request, body)
  })

  /** Sends a request once, without retries. The response stays open until the scope closes. */
  const open = Effect.fnUntraced(function*(request: Request) {
    const response = yield* http.execute(yield* sign(request)).pipe(
      Effect.provideService(FetchHttpClient.RequestInit, { ...fetchOptions, redirect: "manual" }),
      Effect.provideService(HttpClient.TracerHeaderFilter, () => false),
      Effect.mapError(lostConnection)
    )
    if (response.status < 300) return response
    return yield* refusal(response.status, yield* Effect.mapError(response.text, lostConnection))
  })

  /**
   * Sends a request whose response is empty or XML. It looks for an error in the XML too, because S3 can fail a copy or
   * the completion of an upload after it has sent the status 200.
   */
  const send = (request: Request) =>
    withRetries(Effect.scoped(Effect.gen(function*() {
      const response = yield* open(request)
      const xml = yield* Effect.mapError(response.text, lostConnection)
      return /<Error[ >]/.test(xml) ? yield* refusal(response.status, xml) : { headers: response.headers, xml }
    })))

  return { open, send }
})

/**
 * Why a request failed, and whether a repeat may help.
 *
 * A failure keeps only S3's code and message. The request and the rest of S3's answer contain the signature and other secrets.
 */
import * as Data from "effect/Data"
import type { HttpClientError } from "effect/http/HttpClientError"
import type { Transient } from "../ClaimCheck/transfers.ts"
import { textOf } from "./xml.ts"

export class S3Failure extends Data.TaggedError("S3Failure")<{
  readonly message: string
  /** The HTTP status of S3's refusal. Undefined if S3 has not refused. */
  readonly status?: number | undefined
  /** S3's code, such as `NoSuchKey`. */
  readonly code?: string | undefined
  /** Why a repeat may succeed. Undefined if it can't. */
  readonly transient?: Transient | undefined
  /** Whether the store may have carried out the request. */
  readonly isInDoubt?: boolean | undefined
}> {}

/** The codes of a connection that was never made. */
const notConnected = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN"]

export const lostConnection = ({ reason }: HttpClientError): S3Failure => {
  // fetch says only "fetch failed", and has the reason in its cause.
  let cause = "cause" in reason ? reason.cause : undefined
  while (cause instanceof Error && cause.cause !== undefined) cause = cause.cause
  const code = cause instanceof Error ? String(Reflect.get(cause, "code")) : reason._tag
  const message = `the connection failed: ${(cause instanceof Error && cause.message) || code}`
  return new S3Failure({ message, transient: "fault", isInDoubt: !notConnected.includes(code) })
}

/** The failure for a successful answer that S3 would not give. It was damaged on the way, or comes from another server. */
export const unexpected = (expected: string): S3Failure =>
  new S3Failure({
    message: `the answer is no ${expected}; check that bucketUrl names a bucket`,
    transient: "fault",
    isInDoubt: true
  })

const busyStatuses = [409, 429, 503]
const faultCodes = [
  ...["InternalError", "ServiceUnavailable", "RequestTimeout"],
  // The body was damaged or cut on its way to the store.
  ...["BadDigest", "XAmzContentSHA256Mismatch", "IncompleteBody", "ClientDisconnect"],
  // A repeat asks for the credentials again.
  "ExpiredToken"
]

const transientOf = (status: number, code = ""): S3Failure["transient"] =>
  busyStatuses.includes(status) || code === "SlowDown"
    ? "busy"
    : status === 408 || (status >= 500 && status !== 501) || faultCodes.includes(code)
    ? "fault"
    : undefined

/** A short value is taken out only where it is no part of a word, or it would garble the text. */
const redact = (text: string, secret: string) =>
  text.replaceAll(
    secret,
    (_, at: number) =>
      secret.length < 8 && /\w/.test(text.charAt(at - 1) + text.charAt(at + secret.length)) ? secret : "<redacted>"
  )

/** Reads S3's error. Its message may quote the request, so `secrets` are taken out. */
export const refusal = (status: number, xml: string, secrets: ReadonlyArray<string>): S3Failure => {
  const code = textOf(xml, "Code")
  const text = secrets.toSorted((a, b) => b.length - a.length).reduce(
    redact,
    `${code}: ${textOf(xml, "Message") ?? ""}`
  )
  const words = code === undefined ? "" : ` ${text.slice(0, 400)}`
  const hint = status >= 300 && status < 400 ? " (the store follows no redirect; check bucketUrl and region)" : ""
  const transient = transientOf(status, code)
  // A gateway that has lost the store's answer reports 502, 503 or 504.
  const isInDoubt = transient !== undefined && (status < 400 || status >= 500) && code !== "SlowDown"
  return new S3Failure({ message: `status ${status}${words}${hint}`, status, code, transient, isInDoubt })
}

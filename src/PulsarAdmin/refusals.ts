/**
 * The reasons for network failures of the admin API, and which failures allow a retry. Pure.
 */
import type { HttpClientError } from "effect/http/HttpClientError"
import { noBroker } from "../Client/rest/status.ts"
import * as PulsarError from "../PulsarError.ts"

export const headersTooLarge = "the answer's headers are too large for the HTTP client"

const codeOf = (error: unknown): string => error instanceof Error && "code" in error ? String(error.code) : ""

/** The reason for a network failure. It omits the HTTP client's own error, whose request holds the credentials. */
export const reasonOfFailure = (host: string, error: HttpClientError): PulsarError.Reason => {
  let cause: unknown = "cause" in error.reason ? error.reason.cause : undefined
  if (PulsarError.isPulsarError(cause)) return cause.reason
  if (cause instanceof Error && cause.cause instanceof Error) cause = cause.cause
  if (cause instanceof AggregateError) cause = cause.errors[0]
  const code = codeOf(cause)
  const text = cause instanceof Error ? cause.message.split("\n")[0] : error.reason._tag
  if (/^(HPE_HEADER|UND_ERR_HEADERS)_OVERFLOW$/.test(code)) {
    return new PulsarError.ProtocolError({ message: headersTooLarge })
  }
  return /CERT|UNABLE_TO_VERIFY|UNKNOWN_CA/.test(code)
    ? new PulsarError.CertificateError({ message: `TLS with ${host} failed: ${text}`, code, cause })
    : new PulsarError.ConnectionError({ message: `connection to ${host}: ${text}`, cause })
}

/** Whether a request changes nothing, has the same effect when it is made twice, or has a further effect each time. */
export type RequestKind = "read" | "idempotent" | "once"

/** Whether a request may be sent again. */
export const mayRepeat = (reason: PulsarError.Reason, kind: RequestKind): boolean => {
  const isRead = kind === "read"
  switch (reason._tag) {
    case "ServiceNotReadyError":
      // A gateway may answer 503 after it has passed the request on. So repeat a non-idempotent request only if the broker
      // itself clearly refused it.
      return kind !== "once" || reason.overloaded === true || noBroker.test(reason.message)
    case "ConnectionError":
      return isRead || /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/.test(codeOf(reason.cause))
    case "ServerError":
      return isRead && (reason.code === 502 || reason.code === 504)
    case "NotAllowedError":
      return /concurrent modification/i.test(reason.message)
    default:
      return false
  }
}

/**
 * The reasons for HTTP statuses and network failures of the admin API. Pure.
 *
 * A status alone is not enough: Pulsar answers 401 for a missing permission too, and 500 for many refusals.
 */
import type { HttpClientError } from "effect/http/HttpClientError"
import * as Result from "effect/Result"
import { advice } from "../internal/advice.ts"
import * as PulsarError from "../PulsarError.ts"

const maxTextLength = 500

/** The reason in a broker's JSON. Undefined for the answers of other servers. */
const reasonIn = (body: string): unknown => Result.getOrUndefined(Result.try(() => JSON.parse(body).reason))

/** The broker's own words: from JSON, from the title of an error page, or from the head of a Java stack trace. */
const wordsOf = (body: string): string => {
  let text = body
  try {
    text = String(reasonIn(body) ?? JSON.parse(body).message ?? body)
  } catch {
    text = /<title>([^<]*)<\/title>/i.exec(body)?.[1] ?? body
  }
  return (/^Message: (.*)$/m.exec(text)?.[1] ?? text).replace(/\s+/g, " ").trim().slice(0, maxTextLength)
}

const noBroker = /no broker|failed to (find|get) (the )?owner|being unloaded|ServiceUnitNotReady|not served by this/i

/** The start of the message for a refusal without a body. */
export const wordless = "the request was refused"

export const reasonOfStatus = (status: number, body: string): PulsarError.Reason => {
  const words = wordsOf(body)
  const message = `${words || wordless} (HTTP ${status})`
  if (status === 403 || (status === 401 && /permission|super-?user|unauthorized to|not authorized/i.test(words))) {
    return new PulsarError.AuthorizationError({ message })
  }
  if (status === 401) return new PulsarError.AuthenticationError({ message })
  if (status === 404) {
    // A 404 without Pulsar's JSON reason means a wrong admin URL, which must not look like a missing topic.
    return reasonIn(body) === undefined
      ? new PulsarError.NotAllowedError({ message: `the server has no such API: ${message}; ${advice.checkAdminUrl}` })
      : new PulsarError.TopicNotFoundError({ message })
  }
  if (status === 429) return new PulsarError.ServiceNotReadyError({ message, overloaded: true })
  if (status === 503 || noBroker.test(words)) return new PulsarError.ServiceNotReadyError({ message })
  if (/IncompatibleSchema|SchemaValidationException|incompatible schema|schema compatibility check/i.test(body)) {
    return new PulsarError.IncompatibleSchemaError({ message })
  }
  if (status === 409 || status === 412) {
    return new PulsarError.NotAllowedError({ message, conflict: /already exist/i.test(words) ? "exists" : "state" })
  }
  return status < 500
    ? new PulsarError.NotAllowedError({ message })
    : new PulsarError.ServerError({ message, code: status })
}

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

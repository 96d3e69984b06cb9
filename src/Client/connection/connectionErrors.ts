/**
 * Constructors for connection errors. The messages name the peer where it is known.
 */
import * as Duration from "effect/Duration"
import type * as Socket from "effect/socket/Socket"
import type { FrameError } from "../../Protocol/frame.ts"
import * as PulsarError from "../../PulsarError.ts"

export const lost = (name: string, what: string, cause?: unknown): PulsarError.PulsarError =>
  PulsarError.make(
    "connection",
    new PulsarError.ConnectionError({
      message: `connection to ${name}: ${what}`,
      ...(cause === undefined ? undefined : { cause })
    })
  )

export const closed = (name: string): PulsarError.PulsarError =>
  PulsarError.alreadyClosed("connection", `this client closed its connection to ${name}`)

export const nonsense = (name: string, what: string): PulsarError.PulsarError =>
  PulsarError.make(
    "connection",
    new PulsarError.ProtocolError({ message: `${name} sent invalid protocol data: ${what}` })
  )

/** Extends the message of a failure to reach a host. */
export const withHint = (hint: string) => (error: PulsarError.PulsarError): PulsarError.PulsarError => {
  const { operation, reason, topic } = error
  const message = `${reason.message}; ${hint}`
  const explained = reason._tag === "ConnectionError"
    ? new PulsarError.ConnectionError({ message, cause: reason.cause })
    : reason._tag === "TimeoutError"
    ? new PulsarError.TimeoutError({ message, afterMillis: reason.afterMillis })
    : reason._tag === "CertificateError"
    ? new PulsarError.CertificateError({ message, code: reason.code, cause: reason.cause })
    : undefined
  return explained === undefined ? error : PulsarError.make(operation, explained, topic)
}

/**
 * Extends a failure to reach a broker's advertised address: says that a lookup returned the address, and how to fix it.
 */
export const ofAdvertised = (
  address: string,
  error: PulsarError.PulsarError,
  isByRest: boolean
): PulsarError.PulsarError =>
  withHint(
    `a lookup gave the address ${address}, and if this client can't use it, ` +
      "correct the broker's advertisedAddress or set the option listenerName" +
      // A proxy passes a REST lookup on unchanged, so the answer names the broker behind it.
      (isByRest ? "; a Pulsar proxy needs its pulsar:// or pulsar+ssl:// URL" : "")
  )(error)

/** The ASCII bytes `HTTP`, as they appear when an HTTP response is read as a frame size. */
const http = 0x48_54_54_50

/** The error for bytes that can't be split into frames. It recognizes an HTTP server. */
export const notFrames = (name: string, { message, size }: FrameError): PulsarError.PulsarError => {
  if (size !== http) return nonsense(name, message)
  const text = `${name} speaks HTTP; the service URL needs the port for clients, 6650 by default, or 6651 with TLS, ` +
    "or must begin with http:// or https://"
  return PulsarError.make("connect", new PulsarError.ProtocolError({ message: text }))
}

/** `what` says what has not happened in time. */
export const timedOut = (
  operation: string,
  what: string,
  after: Duration.Duration,
  topic?: string
): PulsarError.PulsarError => {
  const afterMillis = Duration.toMillis(after)
  const reason = new PulsarError.TimeoutError({ message: `${what} within ${afterMillis} ms`, afterMillis })
  return PulsarError.make(operation, reason, topic)
}

export const unanswered = (
  operation: string,
  topic: string | undefined,
  after: Duration.Duration
): PulsarError.PulsarError => timedOut(operation, "no answer from the broker", after, topic)

/** The error codes of Node.js and OpenSSL that mean a rejected certificate, either the broker's or the client's. */
const certificateCode = new RegExp(
  "^(CERT_\\w+|UNABLE_TO_(GET|VERIFY|DECRYPT|DECODE)_\\w+|DEPTH_ZERO_\\w+|SELF_SIGNED_\\w+|INVALID_(CA|PURPOSE)|" +
    "PATH_LENGTH_EXCEEDED|HOSTNAME_MISMATCH|ERR_TLS_CERT_\\w+|ERR_SSL_\\w+_ALERT_(BAD_CERTIFICATE|UNKNOWN_CA|" +
    "CERTIFICATE_(REQUIRED|EXPIRED|REVOKED|UNKNOWN)|UNSUPPORTED_CERTIFICATE|ACCESS_DENIED|HANDSHAKE_FAILURE))$"
)

/** Classifies a socket failure as a network error, or as a certificate error, which a retry won't fix. */
export const ofSocket = (name: string, error: Socket.SocketError, plainScheme = "pulsar"): PulsarError.PulsarError => {
  const text = describe(error, plainScheme)
  const cause = "cause" in error.reason ? error.reason.cause : undefined
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : ""
  if (!certificateCode.test(code)) return lost(name, text, error.reason)
  const ours = code.startsWith("ERR_SSL_")
  const message = ours
    ? `${name} refused this client's certificate, or the lack of one: ${text}`
    : `the certificate of ${name} is refused: ${text}; see the option tls`
  return PulsarError.make("connect", new PulsarError.CertificateError({ message, code, cause }))
}

/** Like `ofSocket`, for a failure during the handshake. A close at that point suggests a TLS port. */
export const ofHandshake = (name: string, error: Socket.SocketError, hasTls: boolean): PulsarError.PulsarError => {
  if (error.reason._tag !== "SocketCloseError") return ofSocket(name, error)
  const hint = hasTls ? "" : "; a port with TLS does that, write pulsar+ssl:// for one"
  return lost(name, `closed in the handshake${hint}`)
}

/** The errors that TLS reports when the peer doesn't speak TLS. A plain broker port just closes the connection. */
const withoutTls = /before secure TLS connection|wrong version number|packet length too long/

const describe = (error: Socket.SocketError, plainScheme: string): string => {
  if (error.reason._tag === "SocketCloseError") return "the broker closed the connection"
  const cause = error.reason.cause
  // A host with several addresses fails with an AggregateError that has no message of its own.
  const first = cause instanceof AggregateError ? cause.errors[0] : cause
  // OpenSSL ends its messages with a line break.
  const text = (first instanceof Error ? first.message : String(first)).split("\n")[0].trim()
  return withoutTls.test(text) ? `${text}; a port without TLS does that, write ${plainScheme}:// for one` : text
}

/**
 * Maps the broker's error codes to reasons of {@link PulsarError}, and has the table of which failures are retried.
 * No other file decides on retries. `docs/protocol.md` shows the table by error code, and a test compares the two.
 */
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"

const codes = pulsar.proto.ServerError
const names: ReadonlyMap<number, string> = new Map(Object.entries(codes).map(([name, code]) => [code, name]))

/**
 * Tidies a broker's error text into one line. Brokers print schemas over many lines, and repeat an exception as its own
 * cause.
 */
const tidyText = (text: string): string =>
  [...new Set(text.replace(/\s+/g, " ").trim().split(" caused by "))].join(" caused by ")

/** Matches the broker's error for an unknown listener. Pulsar 5 adds the broker's name to that text. */
const missingListener = /the broker (?:'[^']*' )?do(?:es)? not have .{0,500} listener/i

/**
 * Permanent rejections that brokers report with retryable error codes, recognized by their text, with the remedy for
 * each.
 */
const permanentRejections: ReadonlyArray<readonly [words: RegExp, remedy: string]> = [
  [missingListener, "set the option listenerName to one of the brokers' advertisedListeners"],
  [/^metadata has a max size of/, "make the option properties smaller"],
  [/^Encryption is required in/, "set the producer's option encryption, or deadLetter.encryption for dead letters"],
  [/reserved subscription name/, "choose another name for the subscription"]
]

export const permanentRejectionOf = (message: string): PulsarError.Reason | undefined => {
  const remedy = permanentRejections.find(([words]) => words.test(message))?.[1]
  return remedy === undefined ? undefined : new PulsarError.NotAllowedError({ message: `${message}; ${remedy}` })
}

const topicFull = /Topic reached max (same address )?consumers limit|Exceed the maximum number of subscriptions/

/** The remedies for the refusals that a new user meets first. */
const remedies: ReadonlyArray<readonly [words: RegExp, remedy: string]> = [
  [
    /^Exclusive consumer is already connected$/,
    `choose another subscription, or restart all its consumers with one type that keeps the order: "failover" for a standby, ` +
    `or "keyShared" to share the work`
  ],
  [topicFull, "raise that limit, to which readers and temporary subscriptions count too"],
  [/Namespace not found/, "check the topic's name, or create its tenant and namespace"]
]

export const withRemedy = (message: string): string =>
  [message, ...remedies.filter(([words]) => words.test(message)).map(([, remedy]) => remedy)].join("; ")

/** For the command line, which has its own advice for these refusals. */
export const withoutRemedy = (message: string): string =>
  remedies.reduce((text, [, remedy]) => text.replace(`; ${remedy}`, ""), message)

/** Converts a broker's error code and text, which may be empty, to a reason. */
export const toReason = (code: number, text: string): PulsarError.Reason => {
  const message = tidyText(text) || (names.get(code) ?? `unknown error ${code}`)
  const rejection = permanentRejectionOf(message)
  if (rejection !== undefined) return rejection
  // Pulsar 2.10 reports a missing namespace as a failure of its metadata store.
  if (code === codes.MetadataError && message.endsWith("Namespace not found")) {
    return new PulsarError.TopicNotFoundError({ message: withRemedy(message) })
  }
  switch (code) {
    case codes.AuthenticationError:
      return new PulsarError.AuthenticationError({ message })
    case codes.AuthorizationError:
      return new PulsarError.AuthorizationError({ message })
    case codes.ConsumerBusy:
      return new PulsarError.BusyError({ message: withRemedy(message), holder: "consumer" })
    case codes.ProducerBusy:
      return new PulsarError.BusyError({ message, holder: "producer" })
    case codes.ServiceNotReady:
      return new PulsarError.ServiceNotReadyError({ message })
    case codes.TooManyRequests:
      return new PulsarError.ServiceNotReadyError({ message, overloaded: true })
    // The namespace's backlog quota policy decides which of these two codes the broker sends.
    case codes.ProducerBlockedQuotaExceededError:
      return new PulsarError.QuotaExceededError({ message, policy: "producer_request_hold" })
    case codes.ProducerBlockedQuotaExceededException:
      return new PulsarError.QuotaExceededError({ message, policy: "producer_exception" })
    case codes.TopicNotFound:
      return new PulsarError.TopicNotFoundError({
        message: text === "" ? "the topic doesn't exist" : withRemedy(message)
      })
    case codes.TopicTerminatedError:
      return new PulsarError.TopicTerminatedError({ message })
    case codes.IncompatibleSchema:
      return new PulsarError.IncompatibleSchemaError({ message: `${message}; change the codec` })
    case codes.ProducerFenced:
      return new PulsarError.ProducerFencedError({ message })
    case codes.SubscriptionNotFound:
    case codes.InvalidTopicName:
    case codes.ConsumerAssignError:
    case codes.NotAllowedError:
    case codes.TransactionConflict:
      return new PulsarError.NotAllowedError({ message: withRemedy(message) })
    // Metadata, persistence, checksum and transaction errors, and unknown codes, are all retryable.
    default:
      return new PulsarError.ServerError({ message, code })
  }
}

/** The retry policy for an error: when a producer or consumer is first created, and when it reconnects. */
interface RetryPolicy {
  readonly create: "again" | "fails"
  readonly reconnect: "again" | "ends"
}

const alwaysRetry: RetryPolicy = { create: "again", reconnect: "again" }
/**
 * The policy for errors that usually mean a wrong configuration. Creation fails at once, so that the caller needn't
 * wait for the timeout. A reconnect is retried, because the same configuration worked before.
 */
const retryOnReconnect: RetryPolicy = { create: "fails", reconnect: "again" }
const neverRetry: RetryPolicy = { create: "fails", reconnect: "ends" }

type Tag = PulsarError.Reason["_tag"]

const retryPolicies: { readonly [kind in Tag | "Handshake" | "OldCredentials" | "ProducerException"]: RetryPolicy } = {
  // The network, the broker or its storage may recover.
  ConnectionError: alwaysRetry,
  TimeoutError: alwaysRetry,
  ProtocolError: alwaysRetry,
  ServerError: alwaysRetry,
  // The broker is starting, moving the topic, or overloaded.
  ServiceNotReadyError: alwaysRetry,
  // The backlog quota policy decides whether a new producer waits or fails.
  QuotaExceededError: alwaysRetry,
  ProducerException: retryOnReconnect,
  // Don't retry a failed handshake on creation: a peer that accepts the connection and then stays silent, or answers in
  // HTTP, is most likely not a broker.
  Handshake: retryOnReconnect,
  // Retrying rejected credentials doesn't help on creation, unless they were cached: those are replaced on the next
  // attempt.
  AuthenticationError: retryOnReconnect,
  OldCredentials: alwaysRetry,
  // Retry on a reconnect: certificate and key files are replaced at runtime, and may be read while half written.
  CertificateError: retryOnReconnect,
  InvalidConfigError: retryOnReconnect,
  AuthorizationError: retryOnReconnect,
  // Another client has exclusive access. On a reconnect that may be this client's own lost connection.
  BusyError: retryOnReconnect,
  NotAllowedError: retryOnReconnect,
  // No retry can fix these errors.
  TopicNotFoundError: neverRetry,
  TopicTerminatedError: neverRetry,
  ProducerFencedError: neverRetry,
  IncompatibleSchemaError: neverRetry,
  AlreadyClosedError: neverRetry,
  // These errors concern single messages, and never arise when a producer or consumer connects.
  MessageTooLargeError: neverRetry,
  StreamError: neverRetry,
  IncompleteError: neverRetry,
  MessagesMissedError: neverRetry,
  QueueFullError: neverRetry,
  EncodeError: neverRetry,
  DecodeError: neverRetry,
  EncryptionError: neverRetry
}

/** Returns the retry policy for a failure to look up, create or reconnect a producer or consumer. */
export const retryPolicyOf = ({ operation, reason }: PulsarError.PulsarError): RetryPolicy => {
  const isOfAnswer = reason._tag === "TimeoutError" || reason._tag === "ProtocolError"
  if (isOfAnswer && operation === "connect") return retryPolicies.Handshake
  if (reason._tag === "AuthenticationError" && reason.outdated === true) return retryPolicies.OldCredentials
  if (reason._tag === "QuotaExceededError" && reason.policy === "producer_exception") {
    return retryPolicies.ProducerException
  }
  return retryPolicies[reason._tag]
}

/**
 * Converts the error of a SEND to a reason. Here a MetadataError concerns the message's own metadata, not the metadata
 * store: for example, the topic requires encryption (seen on 4.0.8).
 */
export const toMessageReason = (code: number, text: string): PulsarError.Reason =>
  toReason(code === codes.MetadataError ? codes.NotAllowedError : code, text)

/**
 * Classifies the error of a SEND. `"ends"`: the producer fails permanently. `"fails"`: only this message fails, because
 * it would be rejected again. `"again"`: the producer reconnects and resends all pending messages.
 */
export const sendErrorOutcome = ({ reason }: PulsarError.PulsarError): "ends" | "fails" | "again" => {
  switch (reason._tag) {
    case "TopicTerminatedError":
    case "ProducerFencedError":
      return "ends"
    case "NotAllowedError":
      return "fails"
    default:
      return "again"
  }
}

/** Whether the broker rejected a request because it has too many requests. */
export const isOverload = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ServiceNotReadyError" && reason.overloaded === true

/** Whether the broker doesn't know the requesting consumer. Brokers report that with the code of a MetadataError. */
export const isOfUnknownConsumer = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ServerError" && reason.message === "Consumer not found"

/** Whether the host was unreachable, silent or violated the protocol, as opposed to a broker's error response. */
export const isHostFailure = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ConnectionError" || reason._tag === "CertificateError" || reason._tag === "TimeoutError" ||
  reason._tag === "ProtocolError"

export const isTopicNotFound = ({ reason }: PulsarError.PulsarError): boolean => reason._tag === "TopicNotFoundError"

/** Whether the broker doesn't own the topic. The same code also stands for passing faults, so the text is matched. */
export const isOfOtherBroker = ({ reason }: PulsarError.PulsarError): boolean =>
  reason.message.includes("not served by this instance")

/** Whether the topic has reached a limit of its consumers or subscriptions. */
export const isTopicFull = ({ reason }: PulsarError.PulsarError): boolean => topicFull.test(reason.message)

export const isMissingListener = ({ reason }: PulsarError.PulsarError): boolean => missingListener.test(reason.message)

/**
 * Whether the failure concerns access to the cluster as a whole, not one topic. Another cluster may accept the client.
 */
export const isAccessFailure = (error: PulsarError.PulsarError): boolean =>
  error.reason._tag !== "AlreadyClosedError" &&
  (error.operation === "connect" || error.reason._tag === "AuthenticationError" || isMissingListener(error))

/**
 * Whether the broker rejected a consumer or producer only because it still remembers its earlier, failed attempt.
 * The error code is then that of the earlier failure. The broker forgets it with this response, so a retry can succeed.
 * Pulsar 2.10 has one text for a producer that has failed and for one that is still being created, which gets ServiceNotReady.
 */
export const isOfEarlierAttempt = ({ reason: { _tag, message } }: PulsarError.PulsarError): boolean =>
  /^(Consumer that failed is already|Producer is already failed to register) present on the connection/.test(message) ||
  (message.startsWith("Producer is already present on the connection") && _tag !== "ServiceNotReadyError")

/**
 * Whether a producer was fenced by an exclusive producer of the same name. On a reconnect, that is usually this same
 * producer, still registered on its lost connection until the broker notices the loss. (Pulsar 4.0.8 doesn't probe the
 * old connection in this case.) If it is really another client, the topic epoch reveals that once the other client is
 * gone.
 */
export const isFencedByName = ({ reason }: PulsarError.PulsarError, name: string): boolean =>
  reason._tag === "ProducerFencedError" && reason.message.endsWith(`existing exclusive producer: ${name}`)

export const isFencedByShared = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ProducerFencedError" && reason.message.endsWith("existing shared producers")

/** Whether a producer waits for exclusive access behind shared ones. The broker then prints the name of a holder that it lacks. */
export const isFencedByWaiting = (error: PulsarError.PulsarError): boolean => isFencedByName(error, "null")

/**
 * Whether a schema was rejected because the topic is in use without a schema. Brokers have no error code for this, so
 * the text is matched. If the text changes, the user gets an error that says what to do.
 */
export const isTopicWithoutSchema = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "IncompatibleSchemaError" && /empty\(BYTES\) schema|does not have schema/i.test(reason.message)

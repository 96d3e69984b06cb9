/**
 * What failures mean: the broker's error numbers as reasons of {@link PulsarError}, and one table of which are tried again.
 * Nothing else decides that. `docs/errors.md` shows it by number, and a test compares the two.
 */
import { pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"

const codes = pulsar.proto.ServerError
const names: ReadonlyMap<number, string> = new Map(Object.entries(codes).map(([name, code]) => [code, name]))

/** A broker's text in one line, once: it writes schemas over dozens of them, and that an exception is caused by itself. */
const said = (text: string): string =>
  [...new Set(text.replace(/\s+/g, " ").trim().split(" caused by "))].join(" caused by ")

/** Pulsar 5 puts the broker's name into this sentence. */
const missingListener = /the broker (?:'[^']*' )?do(?:es)? not have .* listener/i

/** Refusals that waiting doesn't end, with their cures. Brokers give them the numbers of failures that pass. */
const lastingRefusals: ReadonlyArray<readonly [words: RegExp, cure: string]> = [
  [missingListener, "set the option listenerName to one of the brokers' advertisedListeners"],
  [/^metadata has a max size of/, "make the option properties smaller"],
  [/^Encryption is required in/, "set the producer's option encryption, or deadLetter.encryption for letters"],
  [/reserved subscription name/, "choose another name for the subscription"]
]

/** The reason for an error number and the broker's text, which may be empty. */
export const toReason = (code: number, text: string): PulsarError.Reason => {
  const message = said(text) || (names.get(code) ?? `unknown error ${code}`)
  const cure = lastingRefusals.find(([words]) => words.test(message))?.[1]
  if (cure !== undefined) return new PulsarError.NotAllowedError({ message: `${message}; ${cure}` })
  // Pulsar 2.10 calls a missing namespace a failure of its metadata store.
  if (code === codes.MetadataError && message.endsWith("Namespace not found")) {
    return new PulsarError.TopicNotFoundError({ message })
  }
  switch (code) {
    case codes.AuthenticationError:
      return new PulsarError.AuthenticationError({ message })
    case codes.AuthorizationError:
      return new PulsarError.AuthorizationError({ message })
    case codes.ConsumerBusy:
      return new PulsarError.BusyError({ message, holder: "consumer" })
    case codes.ProducerBusy:
      return new PulsarError.BusyError({ message, holder: "producer" })
    case codes.ServiceNotReady:
      return new PulsarError.ServiceNotReadyError({ message })
    case codes.TooManyRequests:
      return new PulsarError.ServiceNotReadyError({ message, overloaded: true })
    // The namespace chooses which of the two is said.
    case codes.ProducerBlockedQuotaExceededError:
      return new PulsarError.QuotaExceededError({ message, policy: "producer_request_hold" })
    case codes.ProducerBlockedQuotaExceededException:
      return new PulsarError.QuotaExceededError({ message, policy: "producer_exception" })
    case codes.TopicNotFound:
      return new PulsarError.TopicNotFoundError({ message })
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
      return new PulsarError.NotAllowedError({ message })
    // Metadata, persistence, checksum, transactions, and numbers newer than this client: worth another try.
    default:
      return new PulsarError.ServerError({ message, code })
  }
}

/** What becomes of a producer or consumer that can't be made for a reason: at first, and when it has worked before. */
interface Line {
  readonly create: "again" | "fails"
  readonly reconnect: "again" | "ends"
}

const again: Line = { create: "again", reconnect: "again" }
/** It has worked, so it can pass. But whoever has no handle yet should hear of it at once, not after the timeout. */
const patient: Line = { create: "fails", reconnect: "again" }
const final: Line = { create: "fails", reconnect: "ends" }

type Tag = PulsarError.Reason["_tag"]

const lines: { readonly [kind in Tag | "Handshake" | "OldCredentials" | "ProducerException"]: Line } = {
  // The network, a broker or what is behind it may be back.
  ConnectionError: again,
  TimeoutError: again,
  ProtocolError: again,
  ServerError: again,
  // It is starting, moving the topic, or has too much to do.
  ServiceNotReadyError: again,
  // The namespace wants producers to wait for room; or to hear of it.
  QuotaExceededError: again,
  ProducerException: patient,
  // A peer that takes the connection and never answers, or in HTTP, is not a broker that is starting.
  Handshake: patient,
  // They are asked for at each attempt, and don't get better by being shown again. Those that were kept are replaced.
  AuthenticationError: patient,
  OldCredentials: again,
  // Certificates and keys are replaced while the program runs, and may be read half way.
  CertificateError: patient,
  InvalidConfigError: patient,
  AuthorizationError: patient,
  // Somebody else has the place; on a reconnect it may be our own lost connection.
  BusyError: patient,
  NotAllowedError: patient,
  // Nobody can do anything about it here.
  TopicNotFoundError: final,
  TopicTerminatedError: final,
  ProducerFencedError: final,
  IncompatibleSchemaError: final,
  AlreadyClosedError: final,
  // Of single messages, and never of a producer or consumer.
  MessageTooLargeError: final,
  StreamError: final,
  IncompleteError: final,
  QueueFullError: final,
  EncodeError: final,
  DecodeError: final,
  EncryptionError: final
}

/** What becomes of a producer or consumer that can't be made, or can't be looked up, because of this failure. */
export const lineOf = ({ operation, reason }: PulsarError.PulsarError): Line => {
  const isOfAnswer = reason._tag === "TimeoutError" || reason._tag === "ProtocolError"
  if (isOfAnswer && operation === "connect") return lines.Handshake
  if (reason._tag === "AuthenticationError" && reason.outdated === true) return lines.OldCredentials
  if (reason._tag === "QuotaExceededError" && reason.policy === "producer_exception") return lines.ProducerException
  return lines[reason._tag]
}

/**
 * The reason for the answer to a message. There a MetadataError is about the message's own metadata (it had to be encrypted,
 * say; seen on 4.0.8), and not about the metadata store.
 */
export const toMessageReason = (code: number, text: string): PulsarError.Reason =>
  toReason(code === codes.MetadataError ? codes.NotAllowedError : code, text)

/**
 * What such an answer means: the producer's end; that this message would be refused again; or that all that is pending is
 * sent again, on a new session.
 */
export const ofMessage = ({ reason }: PulsarError.PulsarError): "ends" | "fails" | "again" => {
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

/** Whether the broker turned a request down because it has too many. */
export const isOverload = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ServiceNotReadyError" && reason.overloaded === true

/** Whether the broker doesn't know the consumer that asked. Brokers say so with the number of a MetadataError. */
export const isOfUnknownConsumer = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ServerError" && reason.message === "Consumer not found"

/** Whether a host could not be reached or spoke nonsense, as opposed to what a broker answers. */
export const isOfHost = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "ConnectionError" || reason._tag === "CertificateError" || reason._tag === "TimeoutError" ||
  reason._tag === "ProtocolError"

export const isOfMissingListener = ({ reason }: PulsarError.PulsarError): boolean =>
  missingListener.test(reason.message)

/** Whether the failure concerns the way into a cluster, whatever the topic. Another cluster may let the client in. */
export const isOfAccess = (error: PulsarError.PulsarError): boolean =>
  error.reason._tag !== "AlreadyClosedError" &&
  (error.operation === "connect" || error.reason._tag === "AuthenticationError" || isOfMissingListener(error))

/**
 * Whether the broker speaks of an earlier attempt of the same consumer that it refused: with this answer it forgets that
 * one, and a further attempt is looked at. The code is the earlier attempt's.
 */
export const isOfEarlierAttempt = ({ reason }: PulsarError.PulsarError): boolean =>
  reason.message.startsWith("Consumer that failed is already present on the connection")

/**
 * Whether a producer was refused because one of this name has the topic exclusively. To a producer that has worked that is
 * its own lost connection, which the broker finds out sooner or later (seen on 4.0.8: it doesn't look after it, as it does for
 * names). Should somebody else have the name, the topic's epoch says so once that one is gone.
 */
export const isFencedByName = ({ reason }: PulsarError.PulsarError, name: string): boolean =>
  reason._tag === "ProducerFencedError" && reason.message.endsWith(`existing exclusive producer: ${name}`)

/**
 * Whether a schema was refused because the topic is in use and has none. Brokers have no number of its own for it; when
 * they change the words, it is an error that says what to do.
 */
export const isTopicWithoutSchema = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "IncompatibleSchemaError" && /empty\(BYTES\) schema|does not have schema/i.test(reason.message)

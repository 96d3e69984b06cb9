/**
 * Error texts that explain a send timeout or a broker's terse rejection, and name the remedy.
 */
import type { SessionState } from "../Client/sessions/sessionState.ts"
import { advice } from "../internal/advice.ts"
import { defaultMaxMessageSize } from "../Protocol/frame.ts"
import { pulsar } from "../Protocol/PulsarApiGenerated.js"
import { NotAllowedError, type PulsarError, ServiceNotReadyError } from "../PulsarError.ts"
import { type Entry, entrySize } from "./entryWriter.ts"
import type { Settings } from "./options.ts"

/** A period in which the producer had no connection. `until` is `Infinity` while it lasts. */
export interface Outage {
  /** The cause of the outage. Undefined if the broker closed the producer without an error. */
  readonly error: PulsarError | undefined
  readonly until: number
}

export const isQuotaException = ({ reason }: PulsarError): boolean =>
  reason._tag === "QuotaExceededError" && reason.policy === "producer_exception"

const causeOf = ({ error }: Outage): string => {
  if (error === undefined) return "the broker had closed it"
  return error.reason._tag === "QuotaExceededError"
    ? `${error.reason.message}; consume the backlog, or raise the backlog quota`
    : `${error.operation}: ${error.reason.message}`
}

/** Explains why a send has had no receipt since the given time. */
export const whyNoReceipt = (
  { connection }: Pick<SessionState, "connection">,
  outage: Outage | undefined,
  since: number,
  { accessMode }: Pick<Settings, "accessMode">
): string => {
  if (connection === undefined) {
    const queued = accessMode === pulsar.proto.ProducerAccessMode.WaitForExclusive
      ? ", or waits for exclusive access"
      : ""
    return `the producer is not connected${queued}${outage === undefined ? "" : ` (${causeOf(outage)})`}`
  }
  if (outage !== undefined && outage.until > since) return `the producer had to reconnect (${causeOf(outage)})`
  const bookies = connection.maxMessageSize > defaultMaxMessageSize
    ? ". The broker's maxMessageSize is raised, and a larger entry gets no receipt unless the bookies' nettyMaxFrameSizeBytes is raised too"
    : ""
  return "the producer is connected, so the broker is slow or has stopped reading the connection, or the link is narrow. A publish rate limit " +
    `on one topic stops all topics of its connection; ${advice.dedicateConnection}${bookies}`
}

/** Added to a timeout's explanation if the connection has taken the bytes only slowly. */
export const narrowLink =
  ". The bytes were leaving slowly: on a narrow link, send chunks that take only a few seconds each (maxMessageSize)"

/** The reason for a receipt without an id on a non-persistent topic, which has no deduplication. */
export const droppedByBroker = (): ServiceNotReadyError =>
  new ServiceNotReadyError({
    message: "the overloaded broker has dropped this message of a non-persistent topic; send it again, send fewer " +
      "messages at once, or use a persistent topic",
    overloaded: true
  })

/**
 * Recognizes a rejection by the topic's own size limit. Brokers neither announce that limit nor give it an error code.
 */
export const isOverTopicLimit = ({ reason }: PulsarError): boolean =>
  reason.message.endsWith("Exceed maximum message size")

const overLimit = "is over the topic's own size limit (its policy max-message-size)"

/** Recognizes the error of {@link overTopicLimit}. */
export const wasOverTopicLimit = ({ reason }: PulsarError): boolean => reason.message.includes(overLimit)

/**
 * The error for an entry above the topic's size limit. It isn't split and resent: later entries may already be stored,
 * and deduplication would then drop the pieces.
 */
export const overTopicLimit = (
  { count, frame }: Entry,
  { chunking, isPersistent }: Pick<Settings, "chunking" | "isPersistent">
): NotAllowedError => {
  const size = `${entrySize(frame)} bytes with metadata`
  const chunks = chunking ? advice.lowerChunkSize : isPersistent ? advice.useChunks : "make it smaller"
  return new NotAllowedError({
    message: count > 1
      ? `a batch of ${count} messages, ${size}, ${overLimit}; ${advice.lowerBatchSize}, or raise the limit`
      : `a message of ${size} ${overLimit}; ${chunks}, or raise the limit`
  })
}

/**
 * The causes behind a send's timeout and behind a broker's bare refusal, in words that name the cure. Pure.
 */
import type { SessionState } from "../Client/sessionState.ts"
import { pulsar } from "../Protocol/PulsarApiGenerated.js"
import { NotAllowedError, type PulsarError } from "../PulsarError.ts"
import { type Entry, entrySize } from "./entryWriter.ts"
import type { Settings } from "./options.ts"

/** A time without a connection. `until` is `Infinity` while it lasts. */
export interface Outage {
  /** Undefined when the broker has closed the producer without a reason. */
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

/** Why a send has had no receipt since this time. */
export const whyNoReceipt = (
  { connection }: Pick<SessionState, "connection">,
  outage: Outage | undefined,
  since: number,
  { accessMode }: Pick<Settings, "accessMode">
): string => {
  if (connection === undefined) {
    const queued = accessMode === pulsar.proto.ProducerAccessMode.WaitForExclusive
      ? ", or waits for another producer's exclusive access to end"
      : ""
    return `the producer is not connected${queued}${outage === undefined ? "" : ` (${causeOf(outage)})`}`
  }
  if (outage !== undefined && outage.until > since) return `the producer had to reconnect (${causeOf(outage)})`
  return "the producer is connected, so the broker is slow or has stopped reading the connection. A publish rate limit " +
    "on one topic stops all topics of its connection; give the limited topic's producer dedicatedConnection: true"
}

/** A broker announces only its own limit, and gives a topic's lower one no error number. */
export const isOverTopicLimit = ({ reason }: PulsarError): boolean =>
  reason.message.endsWith("Exceed maximum message size")

/** The refused entry is not sent again in pieces: later entries may be stored, and deduplication would drop the pieces. */
export const overTopicLimit = ({ count, frame }: Entry, { chunking }: Pick<Settings, "chunking">): NotAllowedError => {
  const size = `${entrySize(frame)} bytes with metadata`
  const limit = "is over the topic's own size limit (its policy max-message-size)"
  const chunks = chunking ? "set" : "choose sending: \"auto\" and set"
  return new NotAllowedError({
    message: count > 1
      ? `a batch of ${count} messages, ${size}, ${limit}; set batching.maxBytes well below that limit, or raise the limit`
      : `a message of ${size} ${limit}; ${chunks} maxMessageSize well below that limit, or raise the limit`
  })
}

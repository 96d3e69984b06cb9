/**
 * The one error of this package: {@link PulsarError}, with a `reason` that says what kind of failure it is and whether
 * trying again can help. Programs match on the reason with `Effect.catchReason("PulsarError", ...)`.
 *
 * A failure to encode or decode a user's value is a reason too ({@link EncodeError}, {@link DecodeError}), so that a
 * send has one error channel.
 *
 * @since 0.1.0
 */
import * as Schema from "effect/Schema"

const id = "effect-pulsar/PulsarError"

/**
 * No connection to a broker could be made, or one broke.
 *
 * @category errors
 * @since 0.1.0
 */
export class ConnectionError extends Schema.TaggedError<ConnectionError>(`${id}/ConnectionError`)("ConnectionError", {
  message: Schema.String,
  cause: Schema.optional(Schema.Defect())
}) {
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The broker did not answer a request, or acknowledge a message, in time.
 *
 * @category errors
 * @since 0.1.0
 */
export class TimeoutError extends Schema.TaggedError<TimeoutError>(`${id}/TimeoutError`)("TimeoutError", {
  message: Schema.String,
  /** How long was waited, in milliseconds. */
  afterMillis: Schema.Number
}) {
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The broker did not accept who we say we are, or no credentials could be had.
 *
 * @category errors
 * @since 0.1.0
 */
export class AuthenticationError
  extends Schema.TaggedError<AuthenticationError>(`${id}/AuthenticationError`)("AuthenticationError", {
    message: Schema.String,
    /** The credentials had been kept from an earlier connection; the next attempt has fresh ones. */
    outdated: Schema.optional(Schema.Boolean),
    /** The source of the credentials is unreachable or overloaded at the moment. */
    temporary: Schema.optional(Schema.Boolean),
    cause: Schema.optional(Schema.Defect())
  })
{
  get isRetryable(): boolean {
    return this.outdated === true || this.temporary === true
  }
}

/**
 * TLS was refused: the broker's certificate is not accepted here (another authority, another name, expired), or the
 * client's is not accepted there. `code` is the name that OpenSSL or Node.js has for it.
 *
 * @category errors
 * @since 0.1.0
 */
export class CertificateError
  extends Schema.TaggedError<CertificateError>(`${id}/CertificateError`)("CertificateError", {
    message: Schema.String,
    code: Schema.String,
    cause: Schema.optional(Schema.Defect())
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The broker knows us and does not allow this operation.
 *
 * @category errors
 * @since 0.1.0
 */
export class AuthorizationError
  extends Schema.TaggedError<AuthorizationError>(`${id}/AuthorizationError`)("AuthorizationError", {
    message: Schema.String
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The topic, its namespace or its tenant does not exist, and the broker does not create it. The admin client also gives
 * this reason for a missing cluster, subscription or schema.
 *
 * @category errors
 * @since 0.1.0
 */
export class TopicNotFoundError
  extends Schema.TaggedError<TopicNotFoundError>(`${id}/TopicNotFoundError`)("TopicNotFoundError", {
    message: Schema.String
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The topic was terminated: it can be read to its end, never written again.
 *
 * @category errors
 * @since 0.1.0
 */
export class TopicTerminatedError
  extends Schema.TaggedError<TopicTerminatedError>(`${id}/TopicTerminatedError`)("TopicTerminatedError", {
    message: Schema.String
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * Somebody else holds what can be held only once: a producer name, or the exclusive place on a topic or subscription.
 *
 * @category errors
 * @since 0.1.0
 */
export class BusyError extends Schema.TaggedError<BusyError>(`${id}/BusyError`)("BusyError", {
  message: Schema.String,
  holder: Schema.Literals(["producer", "consumer"])
}) {
  get isRetryable(): boolean {
    return true
  }
}

/**
 * Another producer took over with exclusive access; this one may not write any more.
 *
 * @category errors
 * @since 0.1.0
 */
export class ProducerFencedError
  extends Schema.TaggedError<ProducerFencedError>(`${id}/ProducerFencedError`)("ProducerFencedError", {
    message: Schema.String
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The namespace's backlog quota is used up. With the policy `"producer_request_hold"` sends wait for it to be drained,
 * up to their timeout; with `"producer_exception"` they fail, and producers can't be made.
 *
 * @category errors
 * @since 0.1.0
 */
export class QuotaExceededError
  extends Schema.TaggedError<QuotaExceededError>(`${id}/QuotaExceededError`)("QuotaExceededError", {
    message: Schema.String,
    /** What the namespace has chosen for producers. */
    policy: Schema.Literals(["producer_request_hold", "producer_exception"])
  })
{
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The message does not fit into one broker entry, and was not (or could not be) sent in chunks.
 *
 * @category errors
 * @since 0.1.0
 */
export class MessageTooLargeError
  extends Schema.TaggedError<MessageTooLargeError>(`${id}/MessageTooLargeError`)("MessageTooLargeError", {
    message: Schema.String,
    /** The payload's size in bytes as it would be sent, after compression. */
    size: Schema.Number,
    /** The largest payload that would have been accepted, in bytes. */
    limit: Schema.Number
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The stream of a `sendStream` failed, or had not as many bytes as was said. The topic may have the beginning of the
 * message, which no consumer takes for a whole one. This is what a `flush` hears; the `sendStream` itself fails with
 * the stream's own failure, if it has one.
 *
 * @category errors
 * @since 0.1.0
 */
export class StreamError extends Schema.TaggedError<StreamError>(`${id}/StreamError`)("StreamError", {
  message: Schema.String,
  /** The length that was said, in bytes. */
  length: Schema.Number,
  /** The bytes that came, up to that length. */
  received: Schema.Number,
  /** The stream's failure. */
  cause: Schema.optional(Schema.Defect())
}) {
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The bytes of a message that was being read as it came (`assembly: "stream"`) end in the middle: its other chunks did
 * not come, or it was cut off by a reconnect. What was read is not a message. It comes again from its beginning, unless
 * it was acknowledged, by the application or by `chunks.onIncomplete`.
 *
 * @category errors
 * @since 0.1.0
 */
export class IncompleteError extends Schema.TaggedError<IncompleteError>(`${id}/IncompleteError`)("IncompleteError", {
  message: Schema.String,
  /**
   * Why; `epoch` is a reconnect, a seek, or all being asked for again, `restarted` the producer that began anew, and
   * `settled` that the message was acknowledged or asked for again while it was being read.
   */
  reason: Schema.Literals([
    "queue_full",
    "memory_limit",
    "expired",
    "invalid",
    "restarted",
    "epoch",
    "stalled",
    "settled"
  ])
}) {
  get isRetryable(): boolean {
    return true
  }
}

/**
 * `onQueueFull: "fail"` was chosen and no place or memory was free for this send.
 *
 * @category errors
 * @since 0.1.0
 */
export class QueueFullError extends Schema.TaggedError<QueueFullError>(`${id}/QueueFullError`)("QueueFullError", {
  message: Schema.String,
  /** Which bound was reached. */
  bound: Schema.Literals(["maxPendingMessages", "memoryLimit"])
}) {
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The schema does not fit the ones that the topic has already.
 *
 * @category errors
 * @since 0.1.0
 */
export class IncompatibleSchemaError
  extends Schema.TaggedError<IncompatibleSchemaError>(`${id}/IncompatibleSchemaError`)("IncompatibleSchemaError", {
    message: Schema.String
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The broker is overloaded, starting, or moving the topic: a later attempt may work.
 *
 * @category errors
 * @since 0.1.0
 */
export class ServiceNotReadyError
  extends Schema.TaggedError<ServiceNotReadyError>(`${id}/ServiceNotReadyError`)("ServiceNotReadyError", {
    message: Schema.String,
    /** The broker turns requests down because it has too many. */
    overloaded: Schema.optional(Schema.Boolean)
  })
{
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The broker refuses this operation for a reason that repeating it will not change.
 *
 * @category errors
 * @since 0.1.0
 */
export class NotAllowedError extends Schema.TaggedError<NotAllowedError>(`${id}/NotAllowedError`)("NotAllowedError", {
  message: Schema.String,
  /** Set by the admin client: the thing to create `exists`, or the present `state` forbids the change. */
  conflict: Schema.optional(Schema.Literals(["exists", "state"]))
}) {
  get isRetryable(): boolean {
    return false
  }
}

/**
 * An option or argument can't be right. Nothing was sent or dialled.
 *
 * @category errors
 * @since 0.1.0
 */
export class InvalidConfigError
  extends Schema.TaggedError<InvalidConfigError>(`${id}/InvalidConfigError`)("InvalidConfigError", {
    message: Schema.String
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The producer, consumer or client was closed.
 *
 * @category errors
 * @since 0.1.0
 */
export class AlreadyClosedError
  extends Schema.TaggedError<AlreadyClosedError>(`${id}/AlreadyClosedError`)("AlreadyClosedError", {
    message: Schema.String
  })
{
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The peer does not speak the protocol as this client knows it.
 *
 * @category errors
 * @since 0.1.0
 */
export class ProtocolError extends Schema.TaggedError<ProtocolError>(`${id}/ProtocolError`)("ProtocolError", {
  message: Schema.String
}) {
  get isRetryable(): boolean {
    return true
  }
}

/** A codec that asks a service may fail for now only; then its own error says so. */
const isRetryableCause = (cause: unknown): boolean =>
  typeof cause === "object" && cause !== null && "isRetryable" in cause && cause.isRetryable === true

/**
 * A value could not be turned into bytes. Nothing was sent.
 *
 * @category errors
 * @since 0.1.0
 */
export class EncodeError extends Schema.TaggedError<EncodeError>(`${id}/EncodeError`)("EncodeError", {
  message: Schema.String,
  cause: Schema.optional(Schema.Defect())
}) {
  get isRetryable(): boolean {
    return isRetryableCause(this.cause)
  }
}

/**
 * A message's bytes could not be turned into a value: a wrong schema, or bytes that were damaged.
 *
 * @category errors
 * @since 0.1.0
 */
export class DecodeError extends Schema.TaggedError<DecodeError>(`${id}/DecodeError`)("DecodeError", {
  message: Schema.String,
  cause: Schema.optional(Schema.Defect())
}) {
  get isRetryable(): boolean {
    return isRetryableCause(this.cause)
  }
}

/**
 * A message could not be encrypted or decrypted. `kind` says what is wrong: the key `source` failed, hangs, or has no
 * key of this name; what it gave is no `key` that fits; or the `payload` is not what was encrypted with the data key.
 *
 * @category errors
 * @since 0.1.0
 */
export class EncryptionError extends Schema.TaggedError<EncryptionError>(`${id}/EncryptionError`)("EncryptionError", {
  message: Schema.String,
  kind: Schema.Literals(["source", "key", "payload"]),
  /** The key that it is about. */
  keyName: Schema.optional(Schema.String),
  cause: Schema.optional(Schema.Defect())
}) {
  get isRetryable(): boolean {
    return this.kind === "source"
  }
}

/**
 * An error number of the broker that has no reason of its own here. `code` is that number, also one newer than this
 * client.
 *
 * @category errors
 * @since 0.1.0
 */
export class ServerError extends Schema.TaggedError<ServerError>(`${id}/ServerError`)("ServerError", {
  message: Schema.String,
  code: Schema.Number
}) {
  get isRetryable(): boolean {
    return true
  }
}

/**
 * Every kind of failure.
 *
 * @category errors
 * @since 0.1.0
 */
export const Reason = Schema.Union([
  ConnectionError,
  TimeoutError,
  AuthenticationError,
  CertificateError,
  AuthorizationError,
  TopicNotFoundError,
  TopicTerminatedError,
  BusyError,
  ProducerFencedError,
  QuotaExceededError,
  MessageTooLargeError,
  StreamError,
  IncompleteError,
  QueueFullError,
  IncompatibleSchemaError,
  ServiceNotReadyError,
  NotAllowedError,
  InvalidConfigError,
  AlreadyClosedError,
  ProtocolError,
  EncodeError,
  DecodeError,
  EncryptionError,
  ServerError
])

/**
 * @category errors
 * @since 0.1.0
 */
export type Reason = typeof Reason.Type

/**
 * What every operation of this package fails with.
 *
 * @category errors
 * @since 0.1.0
 */
export class PulsarError extends Schema.TaggedError<PulsarError>(id)("PulsarError", {
  reason: Reason,
  /** What was being done: `connect`, `lookup`, `createProducer`, `subscribe`, `send`, `ack`, ... */
  operation: Schema.String,
  topic: Schema.optional(Schema.String)
}) {
  /** What the reason goes back to, if anything. Not the reason itself, whose text would be printed twice. */
  override get cause(): unknown {
    return "cause" in this.reason ? this.reason.cause : undefined
  }

  /** The operation, the topic and what went wrong, in one line. */
  override get message(): string {
    const topic = this.topic === undefined ? "" : ` ${this.topic}`
    return `${this.operation}${topic}: ${this.reason.message || this.reason._tag}`
  }

  /** Whether the same operation can work when it is tried again later. */
  get isRetryable(): boolean {
    return this.reason.isRetryable
  }
}

/**
 * @category guards
 * @since 0.1.0
 */
export const isPulsarError = (u: unknown): u is PulsarError => u instanceof PulsarError

/**
 * The transaction was aborted: none of its sends and acknowledgements has happened.
 *
 * @category errors
 * @since 0.1.0
 */
export class TransactionAbortedError
  extends Schema.TaggedError<TransactionAbortedError>(`${id}/TransactionAbortedError`)("TransactionAbortedError", {
    message: Schema.String,
    /**
     * - `timeout`: the work took too long.
     * - `conflict`: a message is acknowledged already, or another transaction holds it.
     * - `disconnected`: the answer to a send or an acknowledgement was lost.
     * - `duplicate`: the broker's deduplication dropped a message.
     * - `nested`: an inner `withTransaction` failed.
     * - `broker`: the broker or an operator ended it.
     */
    kind: Schema.Literals(["timeout", "conflict", "disconnected", "duplicate", "nested", "broker"])
  })
{
  get isRetryable(): boolean {
    return this.kind !== "conflict" && this.kind !== "nested"
  }
}

/**
 * The commit got no answer while the transaction lived. All of the transaction has happened, or nothing.
 *
 * @category errors
 * @since 0.1.0
 */
export class TransactionUnknownError
  extends Schema.TaggedError<TransactionUnknownError>(`${id}/TransactionUnknownError`)("TransactionUnknownError", {
    message: Schema.String,
    /** The transaction acknowledged messages. A second try with the same messages commits or conflicts, and so is safe. */
    hasAcknowledged: Schema.Boolean
  })
{
  get isRetryable(): boolean {
    return this.hasAcknowledged
  }
}

/**
 * The failure of a transaction's end. It has the tag and the fields of a {@link PulsarError}, so
 * `Effect.catchReason("PulsarError", "TransactionAbortedError", ...)` catches it. It is a type of its own because no other
 * operation has these two reasons: code that matches every {@link Reason} needs no case for them.
 *
 * @category errors
 * @since 0.1.0
 */
export class TransactionError extends Schema.TaggedError<TransactionError>(`${id}/TransactionError`)("PulsarError", {
  reason: Schema.Union([TransactionAbortedError, TransactionUnknownError]),
  /** The id as brokers write it: `(coordinator,number)`. */
  transactionId: Schema.String
}) {
  readonly operation = "transaction"
  readonly topic = undefined

  override get message(): string {
    return `transaction ${this.transactionId}: ${this.reason.message}`
  }

  /** Whether the same work can safely run again in a new transaction. */
  get isRetryable(): boolean {
    return this.reason.isRetryable
  }
}

/**
 * @category guards
 * @since 0.1.0
 */
export const isTransactionError = (u: unknown): u is TransactionError => u instanceof TransactionError

/** @internal */
export const make = (operation: string, reason: Reason, topic?: string): PulsarError =>
  new PulsarError({ reason, operation, ...(topic === undefined ? undefined : { topic }) })

/** @internal */
export const invalidConfig = (operation: string, message: string, topic?: string): PulsarError =>
  make(operation, new InvalidConfigError({ message }), topic)

/**
 * The error of this package: {@link PulsarError}. Its `reason` gives the kind of failure, and tells whether a retry can
 * help. Match on the reason with `Effect.catchReason("PulsarError", ...)`.
 *
 * A failure to encode or decode a value is a reason too ({@link EncodeError}, {@link DecodeError}), so a send has a
 * single error type.
 */
import { NodeInspectSymbol } from "effect/Inspectable"
import * as Schema from "effect/Schema"
import { inspect, type InspectOptions } from "node:util"

const id = "effect-pulsar/PulsarError"

/**
 * A connection to a broker could not be established, or was lost.
 *
 * @category errors
 */
export class ConnectionError extends Schema.TaggedError<ConnectionError>(`${id}/ConnectionError`)("ConnectionError", {
  message: Schema.String,
  cause: Schema.optional(Schema.Defect())
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The broker did not answer a request, or acknowledge a message, in time.
 *
 * @category errors
 */
export class TimeoutError extends Schema.TaggedError<TimeoutError>(`${id}/TimeoutError`)("TimeoutError", {
  message: Schema.String,
  /** The time limit that was exceeded, in milliseconds. */
  afterMillis: Schema.Number
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The broker rejected the client's credentials, or the credentials could not be loaded.
 *
 * @category errors
 */
export class AuthenticationError
  extends Schema.TaggedError<AuthenticationError>(`${id}/AuthenticationError`)("AuthenticationError", {
    message: Schema.String,
    /** Whether the rejected credentials were cached from an earlier connection. If so, the next attempt uses fresh ones. */
    outdated: Schema.optional(Schema.Boolean),
    /** Whether the source of the credentials, such as an OAuth 2 issuer, is only unreachable or overloaded at the moment. */
    temporary: Schema.optional(Schema.Boolean),
    cause: Schema.optional(Schema.Defect())
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return this.outdated === true || this.temporary === true
  }
}

/**
 * The TLS handshake failed. Either the client rejected the broker's certificate (unknown authority, wrong name,
 * expired), or the broker rejected the client's. `code` is the error code of OpenSSL or Node.js.
 *
 * @category errors
 */
export class CertificateError
  extends Schema.TaggedError<CertificateError>(`${id}/CertificateError`)("CertificateError", {
    message: Schema.String,
    code: Schema.String,
    cause: Schema.optional(Schema.Defect())
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The client is authenticated, but its role is not permitted to do this operation.
 *
 * @category errors
 */
export class AuthorizationError
  extends Schema.TaggedError<AuthorizationError>(`${id}/AuthorizationError`)("AuthorizationError", {
    message: Schema.String
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The topic, its namespace or its tenant does not exist, and the broker does not create it. The admin client also gives
 * this reason for a missing cluster, subscription or schema.
 *
 * Open producers and consumers can meet it after a deletion:
 *
 * - If a topic without partitions is deleted, they go on if the broker creates the topic again automatically, and
 *   otherwise fail. Consumers read the new topic from its first message.
 * - They fail if a partitioned topic is deleted, or if a topic is created again with fewer partitions, or with
 *   partitions where it had none. A consumer of several topics doesn't fail, but waits for that topic to return.
 *
 * @category errors
 */
export class TopicNotFoundError
  extends Schema.TaggedError<TopicNotFoundError>(`${id}/TopicNotFoundError`)("TopicNotFoundError", {
    message: Schema.String
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The topic was terminated: it can be read to its end, never written again.
 *
 * @category errors
 */
export class TopicTerminatedError
  extends Schema.TaggedError<TopicTerminatedError>(`${id}/TopicTerminatedError`)("TopicTerminatedError", {
    message: Schema.String
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * Another client already uses the producer name, or has exclusive access to the topic or subscription.
 *
 * A consumer also gets this reason if the subscription's other consumers have another `type`.
 *
 * @category errors
 */
export class BusyError extends Schema.TaggedError<BusyError>(`${id}/BusyError`)("BusyError", {
  message: Schema.String,
  /** Which kind of client holds the name or the exclusive access: a producer or a consumer. */
  holder: Schema.Literals(["producer", "consumer"])
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * Another producer took exclusive access to the topic, so this producer can't send any more.
 *
 * On a reconnect, the broker's ProducerFenced by a producer of the same name counts as ProducerBusy, and is retried.
 *
 * @category errors
 */
export class ProducerFencedError
  extends Schema.TaggedError<ProducerFencedError>(`${id}/ProducerFencedError`)("ProducerFencedError", {
    message: Schema.String
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The namespace's backlog quota is exceeded. With the policy `"producer_request_hold"`, sends wait for the backlog to
 * shrink, up to their timeout. With `"producer_exception"`, sends fail and producers can't be created.
 *
 * @category errors
 */
export class QuotaExceededError
  extends Schema.TaggedError<QuotaExceededError>(`${id}/QuotaExceededError`)("QuotaExceededError", {
    message: Schema.String,
    /** The namespace's backlog quota policy. */
    policy: Schema.Literals(["producer_request_hold", "producer_exception"])
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The message does not fit into one broker entry, and was not (or could not be) sent in chunks.
 *
 * A message also gets this reason if it exceeds 2 GiB or `spooling.maxBytes`, or if its metadata alone fills an entry.
 *
 * A chunked send fails with this reason if a reconnect in the middle of the message leads to a broker with a smaller
 * limit.
 *
 * @category errors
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
  /**
   * @internal Set if the message failed only when it was resent, for a new broker's smaller limit. The first copy may be
   * stored, so a claim check must not delete its value.
   */
  declare readonly wasSent?: true

  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The source stream of a `sendStream` failed, or its length differed from the declared one. The topic may hold the
 * first chunks, which no consumer delivers as a complete message. `flush` fails with this reason. The `sendStream` call
 * itself fails with the stream's own error, if there is one.
 *
 * @category errors
 */
export class StreamError extends Schema.TaggedError<StreamError>(`${id}/StreamError`)("StreamError", {
  message: Schema.String,
  /** The declared length, in bytes. */
  length: Schema.Number,
  /** The number of bytes that the stream emitted, up to the declared length. */
  received: Schema.Number,
  /** The stream's failure. */
  cause: Schema.optional(Schema.Defect())
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * A streamed message (`assembly: "stream"`) ended early, because its remaining chunks did not arrive or the consumer
 * reconnected. Discard the bytes that were read. The message is redelivered from its start, unless the application or
 * `chunks.onIncomplete` has acknowledged it.
 *
 * @category errors
 */
export class IncompleteError extends Schema.TaggedError<IncompleteError>(`${id}/IncompleteError`)("IncompleteError", {
  message: Schema.String,
  /**
   * Why the message ended early. `epoch` means a reconnect, a seek, a redelivery of all messages or the consumer's close.
   * `restarted` means that the producer started the message again. `settled` means that the message was acknowledged or nacked
   * while it was being read, or has reached the ack timeout.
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
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The broker has deleted messages before a reader got them. The reader has delivered the earlier ones, and its next read goes on
 * with the first message that is still stored.
 *
 * @category errors
 */
export class MessagesMissedError
  extends Schema.TaggedError<MessagesMissedError>(`${id}/MessagesMissedError`)("MessagesMissedError", {
    message: Schema.String
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The send exceeded `maxPendingMessages` or `memoryLimit`, and the producer has `onQueueFull: "fail"`.
 *
 * @category errors
 */
export class QueueFullError extends Schema.TaggedError<QueueFullError>(`${id}/QueueFullError`)("QueueFullError", {
  message: Schema.String,
  /** The limit that was reached. */
  bound: Schema.Literals(["maxPendingMessages", "memoryLimit"])
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The schema is incompatible with the topic's existing schemas.
 *
 * A new producer also fails with this reason for the differences below, which a broker accepts, and with which a Java
 * consumer would read wrong values or fail.
 *
 * | schema | refused difference |
 * | --- | --- |
 * | Avro | a time's unit or `jsr310`, unless the producer can adopt the topic's |
 * | Avro | a decimal's scale; a decimal as text or as bytes; Kafka Connect's header before the payload (`__AVRO_READ_OFFSET__`) |
 * | JSON | a time as a count, as seconds, as text or as a list. `Codec.standard` only warns, and needs a `definition` |
 * | Protobuf | a top-level field's number or type, even `bytes` for a `string` or `int64` for an `int32`; a missing `required` field |
 * | native Protobuf | the same at any depth; an enum's numbers; separate fields for a `oneof`; a proto3 field where the topic's is `required` or has another default |
 * | key/value | the encoding; a part's type; any other row within a part |
 * | string | the charset |
 * | none | JSON, text or Protobuf on a topic of another format; Avro on a topic with any schema |
 *
 * A single Avro or JSON send fails if a value doesn't fit Java's `byte`, `short`, `char`, `UUID`, `BigDecimal`,
 * `BigInteger` or `String`. JSON that is sent without a schema must fit the topic's definition in the same way, and
 * also its `int` and `long`. An outbox's relay converts a row's times, and holds a row that a producer would refuse.
 *
 * Dead letters, retry messages and the copies of `Codec.encodedAs("message")` are never compared.
 *
 * A producer that can't read the schemas tries until `operationTimeout`, and then fails. It starts without the
 * comparison if its role may not read them, or if the broker has lost them.
 *
 * A producer only gets a warning if its schema is one of the topic's versions, or if those versions disagree on the
 * difference.
 *
 * **A codec that can't write.** A producer also fails with this reason if its schema alone shows that a value would not
 * arrive as it was sent. Such a codec still reads.
 *
 * | refused at a producer's start | what to do |
 * | --- | --- |
 * | an Avro field that is optional and also accepts `null`, as with `NullishOr` or an optional `Option`, unless the definition has a default other than `null` | make it optional or nullable, and not both |
 * | an optional field whose definition has neither null nor a default, such as Java's `boolean` | make it required, or change the definition |
 * | a member that the definition can't hold: a `null`, a `None`, a symbol that the enum lacks, or `undefined` in an Avro list | remove the member, or widen the definition |
 * | a schema that lacks a field which the definition requires | add the field |
 * | a named struct that matches no record of an Avro union | give it the record's name as `_tag` |
 * | in JSON, a class whose fields an earlier member of its union has too | give each member a tag |
 * | in a Standard Schema, a default that is a function and comes after a transform or a preprocessor | make it a constant, or move it in front. To upgrade old messages, write `z.union([Current, z.preprocess(upgrade, Current)])` |
 * | in a Standard Schema, a required part that accepts no JSON, such as `z.set()` | declare its JSON form, and convert that with a transform |
 * | a JSON schema that doesn't fit its `definition`, or has an `avro` annotation before its last check | correct the definition, or move the annotation |
 *
 * An outbox has no such start. It refuses a send that has the absent field or the member, and its relay passes on the
 * stored rows.
 *
 * @category errors
 */
export class IncompatibleSchemaError
  extends Schema.TaggedError<IncompatibleSchemaError>(`${id}/IncompatibleSchemaError`)("IncompatibleSchemaError", {
    message: Schema.String
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The broker is overloaded, starting, or moving the topic: a later attempt may work.
 *
 * @category errors
 */
export class ServiceNotReadyError
  extends Schema.TaggedError<ServiceNotReadyError>(`${id}/ServiceNotReadyError`)("ServiceNotReadyError", {
    message: Schema.String,
    /** Whether the broker rejected the request because it has too many requests. */
    overloaded: Schema.optional(Schema.Boolean)
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The broker refuses this operation for a reason that repeating it will not change.
 *
 * A policy, the broker's version or the subscription type may forbid the call. Or the message is from before a switch of
 * clusters, or the topic was migrated to a scalable topic.
 *
 * Brokers use a retryable code for four permanent refusals, which get this reason too: an unknown `listenerName`, more
 * than 1024 characters of consumer `properties`, missing required encryption, and a reserved subscription name.
 *
 * @category errors
 */
export class NotAllowedError extends Schema.TaggedError<NotAllowedError>(`${id}/NotAllowedError`)("NotAllowedError", {
  message: Schema.String,
  /**
   * Why the admin API refused a change as a conflict. `"exists"`: the resource already exists. `"state"`: its current
   * state forbids the change. Only the admin client sets this.
   */
  conflict: Schema.optional(Schema.Literals(["exists", "state"]))
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * An option or argument is invalid. Nothing was sent, and no connection was attempted.
 *
 * A routing function that names no partition causes this reason too.
 *
 * A codec's constructor throws this error. For a wrong option, `ClaimCheck` and the key sources of `Encryption` throw a
 * `TypeError` instead. `Auth.oauth2`, `Clusters.poll` and `Inspector.layer` have no error channel, so they die with the
 * error as a defect.
 *
 * @category errors
 */
export class InvalidConfigError
  extends Schema.TaggedError<InvalidConfigError>(`${id}/InvalidConfigError`)("InvalidConfigError", {
    message: Schema.String
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The producer, consumer or client was closed.
 *
 * @category errors
 */
export class AlreadyClosedError
  extends Schema.TaggedError<AlreadyClosedError>(`${id}/AlreadyClosedError`)("AlreadyClosedError", {
    message: Schema.String
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return false
  }
}

/**
 * The peer sent data that violates the Pulsar protocol as this client knows it.
 *
 * @category errors
 */
export class ProtocolError extends Schema.TaggedError<ProtocolError>(`${id}/ProtocolError`)("ProtocolError", {
  message: Schema.String
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/** A codec that calls a service may fail temporarily. It signals this with `isRetryable` on the error's cause. */
const isRetryableCause = (cause: unknown): boolean =>
  typeof cause === "object" && cause !== null && "isRetryable" in cause && cause.isRetryable === true

/**
 * A value could not be encoded. Nothing was sent.
 *
 * Beside a value that doesn't fit their schema, the codecs of this package refuse one that would not arrive as it was
 * sent:
 *
 * | refused at a send | what to do |
 * | --- | --- |
 * | an object that fits two classes, or two Avro records, unless one of two structs only adds optional fields | give each a tag, or use `Codec.asBranch` |
 * | in JSON, a `Date`, a `Map`, `NaN`, an instance or `undefined` inside `Schema.Any` or `Schema.Unknown`. `Any` leaves out an `undefined` field instead | declare that field |
 * | a value that another member of its union would read as another kind | put each member into a struct with a tag |
 * | a number that doesn't fit an `int` or `long`; an `Int` that Avro's `float` would round | widen the definition |
 * | JSON of a Standard Schema that lacks a number or boolean which its definition requires | send the field. The schema may spell it as Java's JSON can, such as `total_cents` for `totalCents` or `active` for `isActive` |
 * | an unknown key that is one typo away from an absent field, with plain Avro or protobufjs. A leading `_`, `$` or `@` is no typo | correct it. Other unknown keys are left out, with a warning |
 *
 * @category errors
 */
export class EncodeError extends Schema.TaggedError<EncodeError>(`${id}/EncodeError`)("EncodeError", {
  message: Schema.String,
  cause: Schema.optional(Schema.Defect())
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return isRetryableCause(this.cause)
  }
}

/**
 * A message's payload could not be decoded, for example because its schema is wrong or its bytes are damaged.
 *
 * @category errors
 */
export class DecodeError extends Schema.TaggedError<DecodeError>(`${id}/DecodeError`)("DecodeError", {
  message: Schema.String,
  /**
   * Set if the message is of a type that the codec's union lacks: its tag, or the name of its Avro record without the namespace.
   * The tag must have the type of the known ones, and a number or a boolean is given as text. An empty tag counts as corrupt.
   * Undefined for a corrupt message, and for a known type with a wrong field.
   *
   * The union may be the whole value, or a field of an envelope at any depth. A union inside a known type, a list or a map doesn't
   * count, because the rest of such a message may be needed. An error takes this field over from a `cause` that is a `DecodeError`.
   *
   * In an envelope, nothing else may have a tag, or the codec can't tell which part is the event, and names no case for
   * the union. So the envelope must have no second union of structs, and any other field called `type` or `_tag` must
   * be a `Schema.String` instead of a literal.
   *
   * Protobuf needs no such case, because a new member of a `oneof` arrives as an unset one.
   */
  unknownCase: Schema.optional(Schema.String),
  cause: Schema.optional(Schema.Defect())
}) {
  constructor(
    fields: { readonly message: string; readonly unknownCase?: string | undefined; readonly cause?: unknown },
    options?: Schema.MakeOptions
  ) {
    const unknownCase = fields.unknownCase ??
      (fields.cause instanceof DecodeError ? fields.cause.unknownCase : undefined)
    super(unknownCase === undefined ? fields : { ...fields, unknownCase }, options)
  }

  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return isRetryableCause(this.cause)
  }
}

/**
 * A message could not be encrypted or decrypted.
 *
 * @category errors
 */
export class EncryptionError extends Schema.TaggedError<EncryptionError>(`${id}/EncryptionError`)("EncryptionError", {
  message: Schema.String,
  /**
   * What went wrong. `source`: the key source failed, timed out, or has no key of this name. `key`: the source returned an
   * unsuitable key. `payload`: the payload doesn't decrypt with the data key.
   */
  kind: Schema.Literals(["source", "key", "payload"]),
  /** The name of the key that caused the failure. */
  keyName: Schema.optional(Schema.String),
  cause: Schema.optional(Schema.Defect())
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return this.kind === "source"
  }
}

/**
 * A broker error that has no more specific reason in this client. `code` is the protocol's error number, which may be
 * newer than this client.
 *
 * An error code that this client doesn't know is retried, and kept in `code`.
 *
 * @category errors
 */
export class ServerError extends Schema.TaggedError<ServerError>(`${id}/ServerError`)("ServerError", {
  message: Schema.String,
  code: Schema.Number
}) {
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return true
  }
}

/**
 * The schema of all reasons that a {@link PulsarError} can have.
 *
 * @category errors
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
  MessagesMissedError,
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
 * The union of all reasons that a {@link PulsarError} can have.
 *
 * The official Node client, `pulsar-client`, names a failure in its error's text. These are the reasons for its names:
 *
 * | in that client's text | reason |
 * | --- | --- |
 * | `TimeOut`, `ConnectError` | `TimeoutError`, `ConnectionError` |
 * | `AuthenticationError`, `AuthorizationError` | the same |
 * | `AlreadyClosed`, `IncompatibleSchema`, `ProducerFenced`, `TopicNotFound`, `TopicTerminated` | the same, with `Error` at the end |
 * | `ConsumerBusy`, `ProducerBusy` | `BusyError` |
 * | `InvalidConfiguration`, `InvalidTopicName`, `InvalidUrl` | `InvalidConfigError` |
 * | `ProducerQueueIsFull`, `MessageTooBig` | `QueueFullError`, `MessageTooLargeError` |
 * | `ProducerBlockedQuotaExceededError`, `ProducerBlockedQuotaExceededException` | `QuotaExceededError` |
 * | `CryptoError`, `ServiceUnitNotReady` | `EncryptionError`, `ServiceNotReadyError` |
 *
 * @category errors
 */
export type Reason = typeof Reason.Type

/**
 * The error with which the operations of this package fail. `reason` gives the kind of failure.
 *
 * @example Handling one reason
 * ```ts
 * import { Effect } from "effect"
 * import type { Producer } from "effect-pulsar"
 *
 * const send = (producer: Producer.Producer<string>, text: string) =>
 *   producer.send(text).pipe(
 *     Effect.catchReason("PulsarError", "MessageTooLargeError", ({ limit }) => Effect.log(`over ${limit} bytes`))
 *   )
 * ```
 *
 * @category errors
 */
export class PulsarError extends Schema.TaggedError<PulsarError>(id)("PulsarError", {
  reason: Reason,
  /** The operation that failed, such as `connect`, `lookup`, `createProducer`, `subscribe`, `send` or `ack`. */
  operation: Schema.String,
  topic: Schema.optional(Schema.String)
}) {
  /** The lower-level error behind this one, such as a socket error, if there is one. It is the `cause` of `reason`. */
  override get cause(): unknown {
    return "cause" in this.reason ? this.reason.cause : undefined
  }

  /** The operation, the topic and what went wrong, in one line. */
  override get message(): string {
    const topic = this.topic === undefined ? "" : ` ${this.topic}`
    return `${this.operation}${topic}: ${this.reason.message || this.reason._tag}`
  }

  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return this.reason.isRetryable
  }
}

/**
 * Tells whether a value is a {@link PulsarError}. Like `instanceof`, it also recognises the errors of another copy of the package.
 *
 * @category guards
 */
export const isPulsarError = (u: unknown): u is PulsarError => u instanceof PulsarError

/**
 * The transaction was aborted: none of its sends and acknowledgements took effect.
 *
 * Its `kind` tells the remedy:
 *
 * | `kind` | cause | remedy |
 * | --- | --- | --- |
 * | `timeout` | The work took longer than `timeout` | Raise `timeout`, or do less in one transaction |
 * | `conflict` | A message is already acknowledged, in another transaction, becoming a dead letter, or from before a seek | Nack the messages. Only unfinished ones are redelivered |
 * | `disconnected` | The answer to a send or acknowledgement was lost | Retry. Deduplication on the output makes this rarer |
 * | `duplicate` | Deduplication dropped a new message | Check the producer's `name` and `initialSequenceId` |
 * | `nested` | The failure of an inner `withTransaction` was caught | Catch it inside the inner transaction |
 * | `broker` | The broker or an operator ended the transaction | Retry, and read the broker's log |
 *
 * @category errors
 */
export class TransactionAbortedError
  extends Schema.TaggedError<TransactionAbortedError>(`${id}/TransactionAbortedError`)("TransactionAbortedError", {
    message: Schema.String,
    /** Why the transaction was aborted. The comment of this class has the cause and the remedy for each kind. */
    kind: Schema.Literals(["timeout", "conflict", "disconnected", "duplicate", "nested", "broker"])
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return this.kind !== "conflict" && this.kind !== "nested"
  }
}

/**
 * The commit got no response before the transaction expired. Either the whole transaction took effect, or none of it.
 *
 * @category errors
 */
export class TransactionUnknownError
  extends Schema.TaggedError<TransactionUnknownError>(`${id}/TransactionUnknownError`)("TransactionUnknownError", {
    message: Schema.String,
    /**
     * Whether the transaction included acknowledgements. If so, a retry with the same messages is safe: it commits if the
     * first transaction did not, and otherwise fails with a conflict.
     */
    hasAcknowledged: Schema.Boolean
  })
{
  /** Whether retrying the same operation later can succeed. */
  get isRetryable(): boolean {
    return this.hasAcknowledged
  }
}

/**
 * The error of a transaction that did not commit, or whose outcome is unknown. It has the tag and the fields of a
 * {@link PulsarError}, so `Effect.catchReason("PulsarError", "TransactionAbortedError", ...)` catches it. It is a
 * separate type because only a transaction has the reasons `TransactionAbortedError` and `TransactionUnknownError`.
 * Code that matches every {@link Reason} needs no case for them.
 *
 * @category errors
 */
export class TransactionError extends Schema.TaggedError<TransactionError>(`${id}/TransactionError`)("PulsarError", {
  reason: Schema.Union([TransactionAbortedError, TransactionUnknownError]),
  /** The transaction id in the broker's format: `(coordinator,number)`. */
  transactionId: Schema.String
}) {
  /** Always `"transaction"`. */
  readonly operation = "transaction"
  /** Always `undefined`, because a transaction can span several topics. */
  readonly topic = undefined

  /** The transaction id and what went wrong, in one line. */
  override get message(): string {
    return `transaction ${this.transactionId}: ${this.reason.message}`
  }

  /** Whether the same work can safely run again in a new transaction. */
  get isRetryable(): boolean {
    return this.reason.isRetryable
  }
}

/**
 * Tells whether a value is a {@link TransactionError}. Like `instanceof`, it also recognises the errors of another copy of the package.
 *
 * @category guards
 */
export const isTransactionError = (u: unknown): u is TransactionError => u instanceof TransactionError

/** Effect's errors print as plain objects. The reason's message is left out here, because the stack begins with it. */
function printWithStack(this: PulsarError | TransactionError, _depth?: number, options?: InspectOptions): string {
  const { message: _, ...reason } = this.reason.toJSON() as { readonly message?: string }
  const head = this.stack?.includes(this.message) ? this.stack : `${this.message}\n${this.stack}`
  return `${head} ${inspect({ ...this, reason }, options)}`
}

for (const { prototype } of [PulsarError, TransactionError]) {
  Object.defineProperty(prototype, NodeInspectSymbol, { value: printWithStack, writable: true, configurable: true })
}

/**
 * @internal Lets `instanceof` accept the errors of another copy of this package, such as Next.js bundles for each kind of route.
 * The `name` of a class's prototype is its unique id.
 */
export const recogniseCopies = (...classes: ReadonlyArray<{ readonly prototype: Error }>): void => {
  for (const own of classes) {
    Object.defineProperty(own, Symbol.hasInstance, {
      value(this: typeof own, u: unknown) {
        // A subclass inherits this method, and must not accept the instances of its parent.
        return u instanceof Error &&
          (this.prototype.isPrototypeOf(u) || (this === own && Object.getPrototypeOf(u).name === own.prototype.name))
      }
    })
  }
}

recogniseCopies(PulsarError, ...Reason.members, TransactionError, TransactionAbortedError, TransactionUnknownError)

/** @internal */
export const make = (operation: string, reason: Reason, topic?: string): PulsarError =>
  new PulsarError({ reason, operation, ...(topic === undefined ? undefined : { topic }) })

/** @internal */
export const invalidConfig = (operation: string, message: string, topic?: string): PulsarError =>
  make(operation, new InvalidConfigError({ message }), topic)

/** @internal */
export const notAllowed = (operation: string, message: string, topic?: string): PulsarError =>
  make(operation, new NotAllowedError({ message }), topic)

/** @internal */
export const alreadyClosed = (operation: string, message: string, topic?: string): PulsarError =>
  make(operation, new AlreadyClosedError({ message }), topic)

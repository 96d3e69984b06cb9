/**
 * The telemetry events of chunked messages, as plain data with measurements and attributes.
 *
 * Types and constructors only. The field names have underscores because they appear in metrics and logs.
 */

/**
 * The topic or partition of an event.
 *
 * @category models
 */
export interface TopicSource {
  /** The full topic name, with `-partition-n` on a partitioned topic. */
  readonly topic: string
  /** The topic name without `-partition-n`. */
  readonly baseTopic: string
  /** The partition's index; absent on a topic without partitions. */
  readonly partition?: number | undefined
}

/**
 * The consumer that a telemetry event comes from. All events of a consumer session share one such object.
 *
 * @category models
 */
export interface ConsumerSource extends TopicSource {
  /** The name of the consumer's subscription. */
  readonly subscriptionName: string
  /** The consumer's id in the protocol. */
  readonly consumerId: number
}

/**
 * The producer that a telemetry event comes from. All events of a producer session share one such object.
 *
 * @category models
 */
export interface ProducerSource extends TopicSource {
  /** The producer's id in the protocol. */
  readonly producerId: number
  /** The producer's name. */
  readonly producerName: string
}

/**
 * The attributes of every chunk event.
 *
 * @category models
 */
export interface ChunkAttributes {
  /** The id that all chunks of the message share. */
  readonly uuid: string
  /** The full topic name, with `-partition-n` on a partitioned topic. */
  readonly topic: string
  /** The topic name without `-partition-n`. */
  readonly base_topic: string
  /** The partition index. Absent on a topic without partitions. */
  readonly partition?: number
}

/**
 * The attributes of a consumer's chunk events.
 *
 * @category models
 */
export interface ConsumerChunkAttributes extends ChunkAttributes {
  /** The name of the consumer's subscription. */
  readonly subscription_name: string
  /** The consumer's id in the protocol. */
  readonly consumer_id: number
}

/**
 * The attributes of a producer's chunk events.
 *
 * @category models
 */
export interface ProducerChunkAttributes extends ChunkAttributes {
  /** The producer's id in the protocol. */
  readonly producer_id: number
  /** The producer's name. */
  readonly producer_name: string
}

/**
 * Why a consumer dropped chunks:
 *
 * - `"queue_full"`, `"memory_limit"`, `"invalid"`: the message was given up, see `IncompleteReason`.
 * - `"restarted"`: the producer resent the message from its first chunk, so the earlier attempt was dropped.
 * - `"late"`: the chunk belongs to a message that was already completed or given up.
 * - `"epoch"`: the consumer reconnected or seeked, so the broker redelivers the chunks.
 * - `"stalled"`: the broker stalled in the middle of the message, so the consumer requested redelivery.
 * - `"undecodable"`: a streamed message is complete, but could not be decompressed.
 *
 * A parked message emits `"queue_full"` or `"memory_limit"`, and then `"late"` for each further chunk. It emits no
 * `ConsumerChunkExpired`.
 *
 * @category models
 */
export type DiscardReason =
  | "queue_full"
  | "memory_limit"
  | "invalid"
  | "restarted"
  | "late"
  | "epoch"
  | "stalled"
  | "undecodable"

/**
 * A consumer has added a chunk to its message.
 *
 * @category models
 */
export interface ConsumerChunkReceived {
  readonly _tag: "ConsumerChunkReceived"
  /** The numeric values of the event. */
  readonly measurements: { readonly chunk_id: number; readonly num_chunks: number }
  /** The labels that identify the message and its topic. */
  readonly attributes: ConsumerChunkAttributes
}

/**
 * A consumer has assembled and decompressed a chunked message. `total_size` is in bytes after decompression. `age_ms`
 * counts from the arrival of the first chunk.
 *
 * @category models
 */
export interface ConsumerChunkComplete {
  readonly _tag: "ConsumerChunkComplete"
  /** The numeric values of the event. */
  readonly measurements: { readonly num_chunks: number; readonly total_size: number; readonly age_ms: number }
  /** The labels that identify the message and its topic. */
  readonly attributes: ConsumerChunkAttributes
}

/**
 * A consumer has dropped `received_chunks` chunks of a message.
 *
 * @category models
 */
export interface ConsumerChunkDiscarded {
  readonly _tag: "ConsumerChunkDiscarded"
  /** The numeric values of the event. */
  readonly measurements: { readonly received_chunks: number; readonly num_chunks: number }
  /** The labels that identify the message and its topic. */
  readonly attributes: ConsumerChunkAttributes & { readonly reason: DiscardReason }
}

/**
 * A consumer has given up a message that was not complete in time. `age_ms` counts from the arrival of the first chunk.
 *
 * @category models
 */
export interface ConsumerChunkExpired {
  readonly _tag: "ConsumerChunkExpired"
  /** The numeric values of the event. */
  readonly measurements: { readonly age_ms: number; readonly received_chunks: number; readonly num_chunks: number }
  /** The labels that identify the message and its topic. */
  readonly attributes: ConsumerChunkAttributes & { readonly reason: "expired" }
}

/**
 * A producer starts to send a message in chunks. Sizes are in bytes after compression.
 *
 * @category models
 */
export interface ProducerChunkStart {
  readonly _tag: "ProducerChunkStart"
  /** The numeric values of the event. */
  readonly measurements: { readonly total_size: number; readonly num_chunks: number; readonly chunk_size: number }
  /** The labels that identify the message and its topic. */
  readonly attributes: ProducerChunkAttributes
}

/**
 * A producer has written a chunk. `chunk_size` is its payload size in bytes, after compression.
 *
 * @category models
 */
export interface ProducerChunkSent {
  readonly _tag: "ProducerChunkSent"
  /** The numeric values of the event. */
  readonly measurements: { readonly chunk_id: number; readonly chunk_size: number }
  /** The labels that identify the message and its topic. */
  readonly attributes: ProducerChunkAttributes
}

/**
 * The broker has confirmed every chunk of a message. `total_size` is in bytes after compression.
 *
 * @category models
 */
export interface ProducerChunkComplete {
  readonly _tag: "ProducerChunkComplete"
  /** The numeric values of the event. */
  readonly measurements: { readonly total_size: number; readonly num_chunks: number; readonly duration_ms: number }
  /** The labels that identify the message and its topic. */
  readonly attributes: ProducerChunkAttributes
}

/**
 * A consumer's telemetry event about a chunked message.
 *
 * @category models
 */
export type ConsumerChunkEvent =
  | ConsumerChunkReceived
  | ConsumerChunkComplete
  | ConsumerChunkDiscarded
  | ConsumerChunkExpired

/**
 * A producer's telemetry event about a chunked message.
 *
 * @category models
 */
export type ProducerChunkEvent = ProducerChunkStart | ProducerChunkSent | ProducerChunkComplete

/**
 * A consumer's or producer's telemetry event about a chunked message.
 *
 * @category models
 */
export type ChunkEvent = ConsumerChunkEvent | ProducerChunkEvent

const chunkAttributes = (source: TopicSource, uuid: string): ChunkAttributes =>
  source.partition === undefined
    ? { uuid, topic: source.topic, base_topic: source.baseTopic }
    : { uuid, topic: source.topic, base_topic: source.baseTopic, partition: source.partition }

export const topicSourceOf = ({ baseTopic, partition = -1, topic }: TopicSource): TopicSource =>
  partition >= 0 ? { topic, baseTopic, partition } : { topic, baseTopic }

export type EventOf<Tag> = Extract<ChunkEvent, { readonly _tag: Tag }>

/** Builds a consumer's event. Only a discarded or expired message has a `reason`. */
export const consumerEvent = <Tag extends ConsumerChunkEvent["_tag"]>(
  _tag: Tag,
  source: ConsumerSource,
  uuid: string,
  measurements: EventOf<Tag>["measurements"],
  ...[reason]: EventOf<Tag>["attributes"] extends { readonly reason: infer Reason } ? [Reason] : []
) => {
  const own = { subscription_name: source.subscriptionName, consumer_id: source.consumerId }
  const attributes = { ...chunkAttributes(source, uuid), ...own, ...(reason === undefined ? undefined : { reason }) }
  return { _tag, measurements, attributes } as EventOf<Tag>
}

export const producerEvent = <Tag extends ProducerChunkEvent["_tag"]>(
  _tag: Tag,
  source: ProducerSource,
  uuid: string,
  measurements: EventOf<Tag>["measurements"]
) => {
  const own = { producer_id: source.producerId, producer_name: source.producerName }
  return { _tag, measurements, attributes: { ...chunkAttributes(source, uuid), ...own } } as EventOf<Tag>
}

/**
 * The statistics that tests read from a test broker, as plain data built on demand. The names are those of Pulsar's
 * admin API, so that a test can run the same checks against a real broker.
 */
import type { EntryId } from "../../MessageId.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import type { Consumer, SubType } from "./consumer.ts"
import { SingleActiveDispatcher } from "./dispatcher.ts"
import type { Entry, Position } from "./entryLog.ts"
import type { AckRecord, Subscription } from "./subscription.ts"
import type { AccessMode, Topic } from "./topic.ts"

/** The statistics of one connected producer. */
export interface PublisherStats {
  /** The producer's name. */
  readonly producerName: string
  /** The id that the client chose for the producer. */
  readonly producerId: number
  /** The id of the producer's connection. */
  readonly connection: number
  /** The epoch that the client sent in PRODUCER, which grows with each reconnect. */
  readonly epoch: number
  /** The producer's access mode. */
  readonly accessMode: AccessMode
  /** The number of messages received from this producer. */
  readonly msgInCounter: number
  /** The properties that the producer sent when it connected. */
  readonly metadata: Readonly<Record<string, string>>
}

/** The statistics of one connected consumer. */
export interface ConsumerStats {
  /** The consumer's name. */
  readonly consumerName: string
  /** The id that the client chose for the consumer. */
  readonly consumerId: number
  /** The id of the consumer's connection. */
  readonly connection: number
  /** The flow permits that the broker has not used yet. */
  readonly availablePermits: number
  /**
   * The flow permits since SUBSCRIBE: the total granted by FLOW, the total spent on messages, the number in the first
   * FLOW, and the most that were available at once.
   */
  readonly permits: {
    readonly granted: number
    readonly spent: number
    readonly first: number
    readonly most: number
  }
  /**
   * The number of delivered but unacknowledged messages. Counted only on Shared and Key_Shared, as on a real broker.
   */
  readonly unackedMessages: number
  /** The number of messages dispatched to this consumer. */
  readonly msgOutCounter: number
  /** The number of bytes dispatched to this consumer. */
  readonly bytesOutCounter: number
  /** The properties that the consumer sent when it subscribed. */
  readonly metadata: Readonly<Record<string, string>>
}

/** The statistics of one subscription. */
export interface SubscriptionStats {
  /** The subscription type of the current consumers, or of the most recent ones. */
  readonly type: SubType | "None"
  /** Whether the subscription is durable. */
  readonly durable: boolean
  /** The number of unacknowledged entries. A batch counts once. */
  readonly msgBacklog: number
  /** The sum of the consumers' `unackedMessages`. */
  readonly unackedMessages: number
  /** The number of entries that wait for their delivery time. */
  readonly msgDelayed: number
  /** The number of entries that wait for redelivery. */
  readonly msgInReplay: number
  /** The number of acknowledged ranges that follow an unacknowledged entry. It is 0 without an ack hole. */
  readonly nonContiguousDeletedMessagesRanges: number
  /** The active consumer of an Exclusive or Failover subscription, or an empty string. */
  readonly activeConsumerName: string
  /** The connected consumers. */
  readonly consumers: ReadonlyArray<ConsumerStats>
}

/** The statistics of one topic or partition. */
export interface TopicStats {
  /** The number of messages published to the topic. */
  readonly msgInCounter: number
  /** The number of stored entries. */
  readonly numberOfEntries: number
  /** The size of the stored entries, in bytes. */
  readonly storageSize: number
  /** Whether the topic is terminated. */
  readonly isTerminated: boolean
  /** The connected producers. */
  readonly publishers: ReadonlyArray<PublisherStats>
  /** The subscriptions, by name. */
  readonly subscriptions: Readonly<Record<string, SubscriptionStats>>
}

/** An entry on a topic. */
export interface StoredEntry extends EntryId {
  /** The entry's message metadata. */
  readonly metadata: MessageMetadata
  /** The entry's payload, as the producer sent it. */
  readonly payload: Uint8Array
  /** The number of messages in the entry: more than one for a batch. */
  readonly messages: number
  /** The time at which the entry was stored, in milliseconds of the Effect clock. */
  readonly storedAt: number
}

/** The record of a subscription's acknowledgements. */
export interface AckBook {
  /** The ids in individual ACK commands, oldest first. Only the newest `logLimit` acknowledgements are kept. */
  readonly individual: ReadonlyArray<EntryId>
  /** The ids in cumulative ACK commands, oldest first. */
  readonly cumulative: ReadonlyArray<EntryId>
  /** The individual and cumulative acknowledgements together, with their details. */
  readonly records: ReadonlyArray<AckRecord>
  /** The mark-delete position: all entries up to and including this one are acknowledged. */
  readonly markDelete: EntryId
  /** Entries that are not acknowledged although a later one is: empty without an ack hole. */
  readonly holes: ReadonlyArray<EntryId>
}

export const entryId = ({ entryId, ledgerId }: Position): EntryId => ({
  ledgerId: BigInt(ledgerId),
  entryId: BigInt(entryId)
})

const consumerStats = (consumer: Consumer): ConsumerStats => ({
  consumerName: consumer.name,
  consumerId: consumer.id,
  connection: consumer.link.id,
  availablePermits: consumer.permits,
  permits: { granted: consumer.granted, spent: consumer.spent, first: consumer.firstGrant, most: consumer.mostPermits },
  unackedMessages: consumer.unackedMessages,
  msgOutCounter: consumer.messagesOut,
  bytesOutCounter: consumer.bytesOut,
  metadata: consumer.metadata
})

const subscriptionStats = (
  { log }: Topic,
  { consumers, cursor, dispatcher, durable }: Subscription
): SubscriptionStats => ({
  type: dispatcher?.type ?? "None",
  durable,
  msgBacklog: cursor.backlog(log.end),
  unackedMessages: consumers.reduce((sum, consumer) => sum + consumer.unackedMessages, dispatcher?.sentToNobody ?? 0),
  msgDelayed: dispatcher?.delayed() ?? 0,
  msgInReplay: dispatcher?.inReplay() ?? 0,
  // An acknowledged range starts after each unacknowledged entry whose successor is acknowledged.
  nonContiguousDeletedMessagesRanges: cursor.holes().filter((index) => cursor.isAcked(index + 1)).length,
  activeConsumerName: dispatcher instanceof SingleActiveDispatcher ? dispatcher.activeConsumer?.name ?? "" : "",
  consumers: consumers.map(consumerStats)
})

export const topicStats = (topic: Topic): TopicStats => ({
  msgInCounter: topic.messagesIn,
  numberOfEntries: topic.log.end - topic.log.first,
  storageSize: topic.log.bytes,
  isTerminated: topic.isTerminated,
  publishers: [...topic.producers.values()].map((producer) => ({
    producerName: producer.name,
    producerId: producer.id,
    connection: producer.link.id,
    epoch: producer.epoch,
    accessMode: producer.accessMode,
    msgInCounter: producer.messagesIn,
    metadata: producer.metadata
  })),
  subscriptions: Object.fromEntries(
    [...topic.subscriptions].map(([name, subscription]) => [name, subscriptionStats(topic, subscription)])
  )
})

export const total = <Field extends string>(records: ReadonlyArray<Record<Field, number>>, field: Field): number =>
  records.reduce((sum, record) => sum + record[field], 0)

/** The statistics of all segments of a topic together. A client appears once for each segment that it is attached to. */
export const combinedStats = (segments: ReadonlyArray<Topic>): TopicStats => {
  const parts = segments.map(topicStats)
  const byName = Map.groupBy(parts.flatMap(({ subscriptions }) => Object.entries(subscriptions)), ([name]) => name)
  const combine = (own: ReadonlyArray<SubscriptionStats>): SubscriptionStats => ({
    ...own.findLast(({ consumers }) => consumers.length > 0) ?? own[0],
    msgBacklog: total(own, "msgBacklog"),
    unackedMessages: total(own, "unackedMessages"),
    msgDelayed: total(own, "msgDelayed"),
    msgInReplay: total(own, "msgInReplay"),
    nonContiguousDeletedMessagesRanges: total(own, "nonContiguousDeletedMessagesRanges"),
    consumers: own.flatMap(({ consumers }) => consumers)
  })
  return {
    msgInCounter: total(parts, "msgInCounter"),
    numberOfEntries: total(parts, "numberOfEntries"),
    storageSize: total(parts, "storageSize"),
    isTerminated: parts.every(({ isTerminated }) => isTerminated),
    publishers: parts.flatMap(({ publishers }) => publishers),
    subscriptions: Object.fromEntries(Array.from(byName, ([name, own]) => [name, combine(own.map(([, one]) => one))]))
  }
}

export const storedEntry = (entry: Entry): StoredEntry => ({
  ...entryId(entry),
  metadata: entry.metadata,
  payload: entry.body.subarray(entry.body.length - entry.payloadSize),
  messages: entry.messages,
  storedAt: entry.storedAt
})

export const ackBook = ({ log }: Topic, { acks, cursor }: Subscription): AckBook => {
  const records = acks.all()
  return {
    individual: records.filter(({ how }) => how === "individual").map(entryId),
    cumulative: records.filter(({ how }) => how === "cumulative").map(entryId),
    records,
    markDelete: entryId(log.position(cursor.mark)),
    holes: cursor.holes().map((index) => entryId(log.position(index)))
  }
}

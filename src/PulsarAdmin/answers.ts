/**
 * The schemas of the admin API's answers, with Pulsar's own field names.
 *
 * Brokers of different versions send different fields. An unknown field is dropped. A missing field is zero, false or empty.
 */
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import * as SchemaGetter from "effect/SchemaGetter"

const or = <S extends Schema.Top>(schema: S, missing: S["Encoded"]) =>
  Schema.withDecodingDefault<S>(Effect.succeed(missing))(schema)

const rounded = Schema.BigInt.pipe(
  Schema.decodeTo(Schema.Number, { decode: SchemaGetter.transform(Number), encode: SchemaGetter.transform(BigInt) })
)
// Java writes the rate of an empty interval as the text "NaN".
const number = or(Schema.Union([Schema.Number, Schema.NumberFromString, rounded]), 0)
const flag = or(Schema.Boolean, false)
const text = or(Schema.String, "")
const texts = or(Schema.Record(Schema.String, Schema.String), {})

export const Names = Schema.Array(Schema.String)

const ConsumerStats = Schema.Struct({
  consumerName: text,
  address: text,
  clientVersion: text,
  /** When the consumer connected, in ISO 8601. */
  connectedSince: text,
  /**
   * The consumer's unused flow permits: how many messages the broker may send now. A large batch can make the number
   * negative.
   */
  availablePermits: number,
  /** The delivered but unacknowledged messages. Brokers count them on Shared and Key_Shared subscriptions only. */
  unackedMessages: number,
  blockedConsumerOnUnackedMsgs: flag,
  /** On Key_Shared from Pulsar 4.0 on, the key hashes that have moved to others, and wait for this consumer's acknowledgements. */
  drainingHashesCount: number,
  /** The average number of messages in the entries (batches) that the consumer received recently. */
  avgMessagesPerEntry: number,
  msgOutCounter: number,
  bytesOutCounter: number,
  msgRateOut: number,
  msgRateRedeliver: number,
  messageAckRate: number,
  lastAckedTimestamp: number,
  lastConsumedTimestamp: number,
  metadata: texts
})
/** One consumer on one topic or partition. Timestamps are milliseconds since 1970; 0 means never. */
export interface ConsumerStats extends Schema.Schema.Type<typeof ConsumerStats> {}

const SubscriptionStats = Schema.Struct({
  /** `Exclusive`, `Shared`, `Failover`, `Key_Shared`, or `None` before the first consumer. */
  type: or(Schema.String, "None"),
  durable: or(Schema.Boolean, true),
  replicated: flag,
  /** Unacknowledged entries: a batch counts once, a chunked message once for each chunk. */
  msgBacklog: number,
  backlogSize: number,
  /** The publish time of the oldest entry of the backlog. Needs the option `oldestInBacklog`. */
  earliestMsgPublishTimeInBacklog: number,
  msgDelayed: number,
  msgInReplay: number,
  unackedMessages: number,
  blockedSubscriptionOnUnackedMsgs: flag,
  nonContiguousDeletedMessagesRanges: number,
  msgOutCounter: number,
  bytesOutCounter: number,
  msgRateOut: number,
  msgThroughputOut: number,
  msgRateRedeliver: number,
  msgRateExpired: number,
  messageAckRate: number,
  totalMsgExpired: number,
  lastAckedTimestamp: number,
  lastConsumedTimestamp: number,
  /** When the oldest entry of the backlog was last acknowledged. */
  lastMarkDeleteAdvancedTimestamp: number,
  /** On Key_Shared, whether the consumers have `allowOutOfOrder`. */
  allowOutOfOrderDelivery: Schema.optionalKey(Schema.Boolean),
  activeConsumerName: text,
  subscriptionProperties: texts,
  consumers: or(Schema.Array(ConsumerStats), [])
})
/** One subscription. Rates are per second; a broker computes them once a minute. */
export interface SubscriptionStats extends Schema.Schema.Type<typeof SubscriptionStats> {}

const PublisherStats = Schema.Struct({
  producerName: text,
  producerId: number,
  accessMode: text,
  address: text,
  clientVersion: text,
  connectedSince: text,
  msgRateIn: number,
  msgThroughputIn: number,
  averageMsgSize: number,
  chunkedMessageRate: number,
  metadata: texts
})
/** One producer on one topic or partition. */
export interface PublisherStats extends Schema.Schema.Type<typeof PublisherStats> {}

/** Decodes the broker's answer for the statistics of a partition. */
export const PartitionStats = Schema.Struct({
  /** The messages published since a broker last loaded the topic. All counters restart at zero then. */
  msgInCounter: number,
  bytesInCounter: number,
  msgOutCounter: number,
  bytesOutCounter: number,
  msgRateIn: number,
  msgThroughputIn: number,
  msgRateOut: number,
  msgThroughputOut: number,
  storageSize: number,
  backlogSize: number,
  /** The backlog quotas that apply, in bytes and in seconds. A negative number is no limit. */
  backlogQuotaLimitSize: number,
  backlogQuotaLimitTime: number,
  ongoingTxnCount: number,
  msgChunkPublished: flag,
  deduplicationStatus: text,
  ownerBroker: text,
  publishers: or(Schema.Array(PublisherStats), []),
  subscriptions: or(Schema.Record(Schema.String, SubscriptionStats), {}),
  replication: or(Schema.Record(Schema.String, Schema.Struct({ connected: flag, replicationBacklog: number })), {})
})
/** The statistics of one partition, or of a topic without partitions. Sizes are in bytes. */
export interface PartitionStats extends Schema.Schema.Type<typeof PartitionStats> {}

/** The fields of a subscription that no sum gives, from the parts of its topic. */
export const acrossParts = (parts: ReadonlyArray<PartitionStats>, name: string) => {
  const own = parts.flatMap(({ subscriptions }) => Object.hasOwn(subscriptions, name) ? [subscriptions[name]] : [])
  const oldest = own.map((one) => one.earliestMsgPublishTimeInBacklog).filter((time) => time > 0)
  return {
    ...(oldest.length > 0 && { earliestMsgPublishTimeInBacklog: Math.min(...oldest) }),
    lastMarkDeleteAdvancedTimestamp: Math.max(0, ...own.map((one) => one.lastMarkDeleteAdvancedTimestamp)),
    type: own.find(({ type }) => type !== "None")?.type ?? "None",
    durable: own.some(({ durable }) => durable),
    blockedSubscriptionOnUnackedMsgs: own.some((one) => one.blockedSubscriptionOnUnackedMsgs),
    lastAckedTimestamp: Math.max(0, ...own.map((one) => one.lastAckedTimestamp)),
    lastConsumedTimestamp: Math.max(0, ...own.map((one) => one.lastConsumedTimestamp)),
    consumers: own.flatMap(({ consumers }) => consumers)
  }
}

export const PartitionedStats = Schema.Struct({
  ...PartitionStats.fields,
  partitions: or(Schema.Record(Schema.String, PartitionStats), {})
})

const Fields = Schema.Record(Schema.String, Schema.Unknown)
const ids = or(Schema.Array(Schema.Int), [])
const byName = <S extends Schema.Top>(schema: S) => or(Schema.Record(Schema.String, schema), {} as never)

/** The statistics of a scalable topic, or of one segment. The other fields are kept for `scalableStats.ts`, which renames them. */
export const ScalableStats = Schema.StructWithRest(
  Schema.Struct({
    layout: or(Schema.Struct({ segments: byName(Schema.Struct({ name: text, state: text })) }), {}),
    producers: or(Schema.Array(Fields), []),
    subscriptions: byName(Schema.StructWithRest(
      Schema.Struct({
        consumers: or(Schema.Array(Fields), []),
        segments: byName(Schema.Struct({ consumerCount: number }))
      }),
      [Fields]
    ))
  }),
  [Fields]
)
export type ScalableStats = typeof ScalableStats.Type

export const hasConsumers = ({ segments }: ScalableStats["subscriptions"][string]): boolean =>
  Object.values(segments).some(({ consumerCount }) => consumerCount > 0)

export const Layout = Schema.Struct({
  epoch: number,
  segments: Schema.Record(
    Schema.String,
    Schema.Struct({
      segmentId: number,
      hashRange: Schema.Struct({ start: number, end: number }),
      state: text,
      parentIds: ids,
      entryBucketSplits: ids,
      createdAtMs: number,
      legacyTopicName: text
    })
  )
})

const CursorStats = Schema.Struct({
  /** `ledger:entry`. All entries up to this one are acknowledged. */
  markDeletePosition: text,
  readPosition: text,
  /** The acknowledged ranges after `markDeletePosition`, like `[(5:1..5:4]]`. */
  individuallyDeletedMessages: or(Schema.String, "[]"),
  /** The entries from the first unacknowledged one to the read position, both included. */
  numberOfEntriesSinceFirstNotAckedMessage: number,
  messagesConsumedCounter: number,
  waitingReadOp: flag,
  state: text
})
/** The position of a subscription in the broker's storage. */
export interface CursorStats extends Schema.Schema.Type<typeof CursorStats> {}

/** Decodes the broker's answer for the internal statistics. */
export const InternalStats = Schema.Struct({
  entriesAddedCounter: number,
  numberOfEntries: number,
  totalSize: number,
  lastConfirmedEntry: text,
  state: text,
  ledgers: or(Schema.Array(Schema.Struct({ ledgerId: number, entries: number, size: number, offloaded: flag })), []),
  /** The cursors, by subscription name. */
  cursors: or(Schema.Record(Schema.String, CursorStats), {})
})
/** The internal statistics of one topic or partition: its ledgers and cursors. */
export interface InternalStats extends Schema.Schema.Type<typeof InternalStats> {}

/** Decodes the broker's answer for a lookup. */
export const Owner = Schema.Struct({ brokerUrl: text, brokerUrlTls: text, httpUrl: text, httpUrlTls: text })
/** The addresses of the broker that serves a topic or partition. */
export interface Owner extends Schema.Schema.Type<typeof Owner> {}

/** Decodes the broker's answer for a cluster. */
export const Cluster = Schema.Struct({
  serviceUrl: text,
  serviceUrlTls: text,
  brokerServiceUrl: text,
  brokerServiceUrlTls: text
})
/** The addresses of a cluster: `serviceUrl` is HTTP, `brokerServiceUrl` is the binary protocol. */
export interface Cluster extends Schema.Schema.Type<typeof Cluster> {}

/** Decodes the broker's answer for a tenant. */
export const Tenant = Schema.Struct({ adminRoles: or(Names, []), allowedClusters: or(Names, []) })
/** The roles that manage a tenant, and the clusters that its namespaces may use. */
export interface Tenant extends Schema.Schema.Type<typeof Tenant> {}

export const Partitions = Schema.Struct({ partitions: number })
const exact = Schema.Union([Schema.Int, Schema.BigInt])
export const Entry = Schema.Struct({ ledgerId: exact, entryId: exact, batchIndex: or(Schema.Int, -1) })
export const BacklogAnalysis = Schema.Struct({ messages: Schema.Int, aborted: flag })
export const Compaction = Schema.Struct({ status: text, lastError: text })
export const Compatibility = Schema.Struct({ compatibility: flag, isCompatibility: flag })
export const SchemaVersions = Schema.Struct({
  getSchemaResponses: or(
    Schema.Array(Schema.Struct({ version: number, type: text, data: text, properties: texts })),
    []
  )
})

export const Retention = Schema.Struct({ retentionTimeInMinutes: number, retentionSizeInMB: number })
const Quota = Schema.Struct({ limitSize: number, limitTime: number, policy: text })
export const Quotas = Schema.Struct({
  destination_storage: Schema.optional(Quota),
  message_age: Schema.optional(Quota)
})
export const TopicCreation = Schema.Struct({
  allowAutoTopicCreation: flag,
  topicType: text,
  defaultNumPartitions: number
})
export const SubscriptionCreation = Schema.Struct({ allowAutoSubscriptionCreation: flag })

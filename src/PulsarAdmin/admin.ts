/**
 * The types of the admin client as applications see it. `service.ts` has the implementation.
 */
import type * as ByteSize from "effect/ByteSize"
import type * as Duration from "effect/Duration"
import type * as Effect from "effect/Effect"
import type { Auth } from "../Auth.ts"
import type { Keeper, StallCure } from "../Client/adminServices.ts"
import type { SchemaInfo } from "../Codec/schemaInfo.ts"
import type { Position } from "../Consumer/position.ts"
import type { EntryId, MessageId } from "../MessageId.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { Cluster, InternalStats, Owner, PartitionStats, Tenant } from "./answers.ts"

/**
 * The Effect that every admin call returns.
 *
 * A call fails with a `ServiceNotReadyError` if the broker is overloaded, or if no broker serves the topic. If the
 * response is a gateway's web page, a plain 404 or a 301, the error says "check adminUrl".
 */
export type Call<A = void> = Effect.Effect<A, PulsarError>

/** A value for each partition, by its full name. A topic without partitions has one value, under its own name. */
export type ByPartition<A> = Readonly<Record<string, A>>

/** How to reach the admin API. */
export interface Options {
  /**
   * The admin API's address: `http://host:8080` or `https://host:8443`. Separate several hosts with commas. A path in the
   * URL is prepended to the path of each request. If a host doesn't answer a read request, the next host is asked.
   */
  readonly adminUrl: string
  /** The authentication method, as in the `auth` option of `PulsarClient`. Default `Auth.none`. */
  readonly auth?: Auth | undefined
  /** The time limit for one request, including its retries and redirects. Default 30 seconds. */
  readonly operationTimeout?: Duration.Input | undefined
  /** How often a request is repeated at most. Default: until `operationTimeout`. */
  readonly maxRetries?: number | undefined
}

/** The broker's action when a backlog quota is used up: hold sends, fail sends, or drop the oldest messages. */
export type QuotaPolicy = "producer_request_hold" | "producer_exception" | "consumer_backlog_eviction"

/**
 * The schema compatibility strategy: the rule that a new version of a topic's schema must meet.
 *
 * Where a strategy compares schemas, an enum must keep its name. A nullable enum whose symbols change must also keep
 * its namespace, so set the codec's `namespace` to the package of the Java class.
 *
 * For `PROTOBUF` a default broker compares nothing. `effect-pulsar schema --check` and TestBroker are stricter, and
 * apply the strategy to its Avro definition. `ALWAYS_COMPATIBLE` takes any schema, also of another type, and
 * `ALWAYS_INCOMPATIBLE` takes no change.
 */
export type SchemaCompatibility =
  | "ALWAYS_COMPATIBLE"
  | "ALWAYS_INCOMPATIBLE"
  | "BACKWARD"
  | "BACKWARD_TRANSITIVE"
  | "FORWARD"
  | "FORWARD_TRANSITIVE"
  | "FULL"
  | "FULL_TRANSITIVE"

type RetentionSize<Size> = [Size] extends [number] ? Extract<ByteSize.Input, `${string} MiB`> : Size

/** The policies that namespaces and topics have in common. When you read them, times are `Duration`s, and sizes other than a retention's are bytes. */
export interface Policies<Time = Duration.Duration, Size = number> {
  /**
   * How long, and up to what size, acknowledged messages are kept. Rounded up to minutes and MiB. An omitted limit means
   * no limit. The size needs a unit, and is read as a text like `"1024 MiB"`.
   */
  readonly retention?: { readonly time?: Time | undefined; readonly size?: RetentionSize<Size> | undefined }
  /** The age at which the broker acknowledges a message by itself, rounded up to seconds. Zero means never. */
  readonly ttl?: Time
  /** The limit on a subscription's backlog in bytes, and what the broker does when it is exceeded. */
  readonly backlogQuota?: { readonly size: Size; readonly policy: QuotaPolicy }
  /** The maximum age of the oldest message in a backlog, and what the broker does when that age is exceeded. */
  readonly backlogAgeQuota?: { readonly age: Time; readonly policy: QuotaPolicy }
  /** Whether the broker drops a message whose producer and sequence id it has seen. */
  readonly deduplication?: boolean
  /** The rule that a new version of a schema must meet. */
  readonly schemaCompatibility?: SchemaCompatibility
  /** The most unacknowledged messages per consumer. Zero means no limit. */
  readonly maxUnackedPerConsumer?: number
  /** The most unacknowledged messages per subscription. Zero means no limit. */
  readonly maxUnackedPerSubscription?: number
}

/** The policies of a namespace. */
export interface NamespacePolicies<Time = Duration.Duration, Size = number> extends Policies<Time, Size> {
  /** Whether the first use of a topic creates the topic, and with how many partitions. */
  readonly autoCreateTopics?: boolean | { readonly partitions: number }
  /** Whether a consumer creates its subscription when that is missing. */
  readonly autoCreateSubscriptions?: boolean
}

/**
 * The policies of a topic. They override the policies of the namespace.
 *
 * On Pulsar 2.10, they need the broker's settings `topicLevelPoliciesEnabled` and `systemTopicEnabled`.
 */
export interface TopicPolicies<Time = Duration.Duration, Size = number> extends Policies<Time, Size> {
  /**
   * The maximum size of an entry. The broker doesn't announce this limit to producers.
   *
   * The limit applies to whole entries, so the broker can refuse a batch of small messages with a `NotAllowedError`.
   * The producer doesn't retry them, because later messages may be stored already. Set the producer's
   * `batching.maxBytes` well below the limit, and for large messages also its `maxMessageSize`, with `sending: "auto"`.
   */
  readonly maxMessageSize?: Size
}

/**
 * Changes of policies. `null` removes a policy. A policy that is left out stays as it is. A time, and the size of
 * a retention, needs a unit unless it is 0 or `Infinity`.
 *
 * What `policies` returns can be set again.
 */
export type Changes<P> = { readonly [Name in keyof P]?: P[Name] | null | undefined }
/** Changes of a namespace's policies. See {@link Changes}. */
export type NamespaceChanges = Changes<NamespacePolicies<Duration.Input, ByteSize.Input>>
/** Changes of a topic's policies. See {@link Changes}. */
export type TopicChanges = Changes<TopicPolicies<Duration.Input, ByteSize.Input>>

/** The options of a deletion. */
export interface DeleteOptions {
  /** Whether to disconnect clients and delete the contents. Otherwise clients or contents cause a conflict. Default `false`. */
  readonly force?: boolean | undefined
}

/**
 * The statistics of a topic: the sums over its partitions.
 *
 * The fields have Pulsar's names. A field that the broker leaves out is zero, false or empty. An idle partition that the
 * broker has deleted is empty.
 *
 * Pulsar doesn't say which subscriptions of a scalable topic are durable, so the client judges by the name. It leaves
 * out its own temporary subscriptions, and errs in three cases:
 *
 * - A durable subscription with a name like `billing-20260101-1` looks like a reader while it has consumers.
 * - A reader with a chosen `subscription` looks durable.
 * - A reader with a chosen `subscriptionPrefix` looks durable after a seek or a table view's load.
 */
export interface TopicStats extends PartitionStats {
  /**
   * The statistics of each partition, or of each segment of a scalable topic. Empty for any other topic. Segments have rates, but
   * their counters are zero.
   */
  readonly partitions: ByPartition<PartitionStats>
  /** The partitions for which no broker answered. They are not included in the sums. */
  readonly missingPartitions: ReadonlyArray<string>
  /** Only on a scalable topic: for each subscription, the active segments that keep no messages for it. */
  readonly uncoveredSegments?: Readonly<Record<string, ReadonlyArray<number>>>
}

/** One segment of a scalable topic. */
export interface SegmentInfo {
  /** A later segment has a higher id. */
  readonly id: number
  /** The lowest key hash that it takes, from 0 to 65535. */
  readonly start: number
  /** The highest key hash that it takes. */
  readonly end: number
  /** Whether it takes no more messages. The broker deletes it later. */
  readonly isSealed: boolean
  /** The segments that it replaced, as far as the broker still has them. */
  readonly parents: ReadonlyArray<number>
  /** The most Key_Shared consumers that can share it. */
  readonly buckets: number
  /** When it was opened, in milliseconds since 1970. */
  readonly createdAt: number
  /** The classic topic or partition that it was before a migration. */
  readonly classicTopic: string | undefined
}

/** The segments of a scalable topic. */
export interface TopicLayout {
  /** Rises with each split or merge. */
  readonly epoch: number
  /** The sealed and the active segments, by id. */
  readonly segments: ReadonlyArray<SegmentInfo>
}

/**
 * A message of a backlog. The broker replaces characters outside Latin-1 in the key and properties of an unbatched message.
 *
 * On Pulsar 4.0.8, a peek fails with HTTP 500 above 8 KB of properties, and gets no answer for a compressed message's
 * chunk. A reader has none of these limits.
 */
export interface PeekedMessage {
  /** The full name of the topic or partition that the message is stored on. */
  readonly topic: string
  /** The message's id, with a batch index if it is batched. A chunk has the id of its own entry. */
  readonly messageId: MessageId
  /** The message's bytes, or `null` for a tombstone. */
  readonly payload: Uint8Array | null
  /** The partition key, in Base64 if it was sent as bytes. */
  readonly key: string | undefined
  /** The message's properties. Pulsar 2.10 returns their names in lower case if the message is not batched. */
  readonly properties: Readonly<Record<string, string>>
  /** The time at which the producer published the message, in milliseconds since 1970, by the producer's clock. */
  readonly publishTime: number
  /** The event time that the producer set, in milliseconds since 1970. Undefined if it set none. */
  readonly eventTime: number | undefined
  /** The chunk's index and the number of chunks, if the payload is only one chunk of a message. */
  readonly chunk: { readonly index: number; readonly count: number } | undefined
  /** @internal */
  readonly deliverAt?: number | undefined
  /** @internal */
  readonly chunkUuid?: string | undefined
  /** Whether the message is encrypted. If so, `payload` is the encrypted entry, which may be a whole batch. */
  readonly isEncrypted: boolean
}

/** One version of a topic's schema. */
export interface SchemaVersion {
  /** The version number that the broker assigned, starting at 0. */
  readonly version: number
  /** The schema type: `JSON`, `AVRO`, `STRING` and so on. */
  readonly type: string
  /** The definition as text; empty for primitive types. */
  readonly data: string
  /** The properties that the schema was registered with. */
  readonly properties: Readonly<Record<string, string>>
}

/** The calls on clusters. On Pulsar 4.0 anybody may call `list`, and the others need a superuser. */
export interface Clusters {
  /** The names of the clusters. */
  readonly list: Call<ReadonlyArray<string>>
  /** The addresses of a cluster. */
  readonly get: (cluster: string) => Call<Cluster>
  /** Registers another cluster with this one. */
  readonly create: (cluster: string, addresses: Partial<Cluster>) => Call
  /** Deletes a cluster's registration. No namespace may still use the cluster. */
  readonly delete: (cluster: string) => Call
}

/** The calls on tenants. On Pulsar 4.0 `get` needs a tenant admin, and the others a superuser. */
export interface Tenants {
  /** The names of the tenants. */
  readonly list: Call<ReadonlyArray<string>>
  /** The tenant's admin roles and clusters. */
  readonly get: (tenant: string) => Call<Tenant>
  /** Creates a tenant. By default it may use all clusters. */
  readonly create: (tenant: string, options?: Partial<Tenant>) => Call
  /** Deletes a tenant. Without `force` it must have no namespaces. */
  readonly delete: (tenant: string, options?: DeleteOptions) => Call
}

/**
 * The calls on namespaces. The name of a namespace is `tenant/namespace`.
 *
 * On Pulsar 4.0 `unload` needs a superuser, and the others a tenant admin.
 */
export interface Namespaces {
  /** The names of a tenant's namespaces. */
  readonly list: (tenant: string) => Call<ReadonlyArray<string>>
  /**
   * Creates the namespace, and then sets its policies. If the broker refuses a policy, the call fails and the namespace
   * remains, as the error says.
   */
  readonly create: (namespace: string, policies?: NamespaceChanges) => Call
  /** Deletes a namespace. Without `force` it must have no topics. */
  readonly delete: (namespace: string, options?: DeleteOptions) => Call
  /** Closes all topics of the namespace on their brokers. Producers and consumers connect again. */
  readonly unload: (namespace: string) => Call
  /** The policies that are set on the namespace, without the broker's defaults. */
  readonly policies: (namespace: string) => Call<NamespacePolicies>
  /**
   * Changes the namespace's policies. It validates all changes first, and then applies them one by one in the given order.
   * Retention and quotas go in the order that the broker accepts.
   */
  readonly setPolicies: (namespace: string, changes: NamespaceChanges) => Call
  /** Replaces the permissions of a role. */
  readonly grant: (
    namespace: string,
    role: string,
    actions: ReadonlyArray<"produce" | "consume" | "functions" | "sources" | "sinks" | "packages">
  ) => Call
  /** Removes a role's permissions on the namespace. */
  readonly revoke: (namespace: string, role: string) => Call
}

/**
 * The calls on topics. A call on a partitioned topic covers all its partitions. `exists`, `create`, `partitions`, `delete`, `stats` and
 * the calls on layouts take a `topic://` name. The others refuse it with an `InvalidConfigError`.
 *
 * On Pulsar 4.0 the permission `produce` or `consume` allows `list`, `exists`, `partitions`, `lookup`, `stats` and
 * `internalStats`. `lastMessageIds`, `messageIdsAt` and `peek` need `consume`. A tenant admin may call `create`,
 * `setPartitions`, `delete`, `unload`, `terminate`, `compact`, `policies`, `retention` and `setPolicies`.
 */
export interface Topics {
  /** The full names of a namespace's topics, sorted, without system topics. A partitioned topic appears once. */
  readonly list: (namespace: string) => Call<ReadonlyArray<string>>
  /** Whether the topic exists, with or without partitions. */
  readonly exists: (topic: string) => Call<boolean>
  /**
   * Creates a topic, by default without partitions. If it exists, the call fails with an error that `isAlreadyThere`
   * matches. A scalable topic begins with `segments` segments, by default one.
   */
  readonly create: (
    topic: string,
    options?: { readonly partitions?: number | undefined; readonly segments?: number | undefined }
  ) => Call
  /** The segments of a scalable topic. */
  readonly layout: (topic: string) => Call<TopicLayout>
  /** Seals an active segment, and opens one for each half of its range. The request is not repeated. */
  readonly split: (topic: string, segment: number) => Call
  /** Seals two active neighbours, and opens one segment for both ranges. The request is not repeated. */
  readonly merge: (topic: string, first: number, second: number) => Call
  /**
   * Turns a classic topic into the scalable topic of the same name, permanently. Its partitions become sealed segments. Connected clients
   * cause a conflict, or with `force` they fail with the new name.
   *
   * A producer of the old name then gets a `TopicTerminatedError`. A consumer, reader or
   * table view first gets the old messages, and then a `NotAllowedError`. A consumer of several topics goes on with the
   * others.
   *
   * On Pulsar 5, a role with a permission for only one partition can't tell a migration from a termination. So its
   * consumer fails at the end of any terminated topic, rather than miss the new messages.
   */
  readonly migrate: (topic: string, options?: { readonly force?: boolean | undefined }) => Call
  /** The number of partitions; 0 for a topic without partitions. */
  readonly partitions: (topic: string) => Call<number>
  /** Raises the number of partitions of a partitioned topic. */
  readonly setPartitions: (topic: string, partitions: number) => Call
  /** Deletes the topic with its messages and subscriptions. */
  readonly delete: (topic: string, options?: DeleteOptions) => Call
  /** Closes the topic on its broker. Producers and consumers connect again. */
  readonly unload: (topic: string) => Call
  /** Terminates the topic, which forbids further sends for ever. Returns the id of each partition's last entry. */
  readonly terminate: (topic: string) => Call<ByPartition<MessageId>>
  /** Starts a compaction and waits for its end, without a time limit. Interrupting the call does not stop the compaction. */
  readonly compact: (topic: string) => Call
  /** The broker that serves each partition. */
  readonly lookup: (topic: string) => Call<ByPartition<Owner>>
  /** The id of the last message of each partition. */
  readonly lastMessageIds: (topic: string) => Call<ByPartition<MessageId>>
  /**
   * For each partition, the id of the first entry published at or after this time, or else the position after its last
   * entry. Pass an Effect `DateTime` as `new Date(DateTime.toEpochMillis(time))`.
   */
  readonly messageIdsAt: (topic: string, time: Date) => Call<ByPartition<MessageId>>
  /** Reads the messages of one stored entry. On a partitioned topic, name the partition. */
  readonly peek: (topic: string, entry: EntryId) => Call<ReadonlyArray<PeekedMessage>>
  /**
   * The topic's statistics. `oldestInBacklog` adds the publish time of each backlog's oldest entry, which the broker must
   * read.
   */
  readonly stats: (topic: string, options?: { readonly oldestInBacklog?: boolean | undefined }) => Call<TopicStats>
  /** The ledgers and cursors of each partition, without the idle partitions that the broker has deleted. */
  readonly internalStats: (topic: string) => Call<ByPartition<InternalStats>>
  /** The policies that are set on the topic itself. */
  readonly policies: (topic: string) => Call<TopicPolicies>
  /**
   * The retention that applies: the topic's, or else the namespace's or the broker's. Zero means that acknowledged
   * messages are not kept.
   */
  readonly retention: (topic: string) => Call<NonNullable<TopicPolicies["retention"]>>
  /**
   * Changes the topic's policies. It validates all changes first, applies them one by one, and waits until the broker
   * reports each new value.
   */
  readonly setPolicies: (topic: string, changes: TopicChanges) => Call
}

/**
 * The calls on subscriptions. A message id as a position is inclusive: that message is delivered next. `countMessages`, `skip`, `expire`,
 * `peek` and message ids don't work on a scalable topic.
 *
 * On Pulsar 4.0 the permission `produce` or `consume` allows `backlog`. The others need `consume`.
 *
 * A call on a partitioned topic covers all partitions. But `skip` needs the name of a single partition, and so do the
 * calls that take a message id, except `reset`. `reset` and `create` refuse a future time, and an id that is not among
 * the stored messages. A role that may not read the topic's internal statistics has to give a time.
 */
export interface Subscriptions {
  /** The names of a topic's subscriptions, sorted. */
  readonly list: (topic: string) => Call<ReadonlyArray<string>>
  /**
   * Creates a subscription, by default at `"latest"`. For a message id on a partitioned topic, name the partition.
   * Partitions that already have the subscription keep their position.
   *
   * On a scalable topic it begins by default at the start of the active segments. The call succeeds for an existing subscription too,
   * and makes the broker keep its backlog while no consumer runs.
   */
  readonly create: (topic: string, subscription: string, options?: { readonly at?: Position | undefined }) => Call
  /** Deletes the subscription, and so its backlog. On a scalable topic its consumers must stop first, even with `force`. */
  readonly delete: (topic: string, subscription: string, options?: DeleteOptions) => Call
  /** The number of unacknowledged entries. Fails when a partition has no broker. */
  readonly backlog: (topic: string, subscription: string) => Call<number>
  /**
   * The number of messages in the backlog, or in its part from the entry `from` on. All messages of a batch count, and
   * so do each chunk, aborted messages, and on Pulsar 4.0 transaction markers. The broker reads the backlog to count them.
   * Undefined for a backlog above 10,000 entries or 64 MiB, and before Pulsar 3.3.
   *
   * On those older brokers, counting can stall the subscription, so use the count of entries from `backlog`.
   */
  readonly countMessages: (
    topic: string,
    subscription: string,
    options?: { readonly from?: EntryId | undefined }
  ) => Call<number | undefined>
  /** Acknowledges the oldest entries of one partition, or of a topic without partitions. */
  readonly skip: (topic: string, subscription: string, entries: number) => Call
  /** Acknowledges the whole backlog. */
  readonly skipAll: (topic: string, subscription: string) => Call
  /** Acknowledges the messages that are older than `olderThan`. The broker finishes this in the background. */
  readonly expire: (topic: string, subscription: string, olderThan: Duration.Input) => Call
  /**
   * Moves the subscription to a position, which makes its consumers reconnect. A message id moves only its own partition.
   * Refuses a time more than a minute ahead, an id that is not among the topic's stored entries, and an id that the role can't check.
   *
   * If a scalable topic has sealed segments, stop the subscription's consumers first.
   */
  readonly reset: (topic: string, subscription: string, to: Position) => Call
  /** The oldest messages of the backlog, one by default. Nothing is acknowledged or created. */
  readonly peek: (topic: string, subscription: string, count?: number) => Call<ReadonlyArray<PeekedMessage>>
}

/**
 * The calls on a topic's schemas. To get the schema of a codec, use its `schemaInfo`.
 *
 * On Pulsar 4.0 the permission `produce` or `consume` allows `versions`. `create` needs `produce`. `isCompatible` and
 * `delete` need a tenant admin.
 */
export interface Schemas {
  /** The versions of a topic's schema, oldest first. Empty for a topic without a schema. */
  readonly versions: (topic: string) => Call<ReadonlyArray<SchemaVersion>>
  /**
   * Registers a schema. Fails with an `IncompatibleSchemaError` when the topic's compatibility strategy forbids the
   * schema.
   */
  readonly create: (topic: string, schema: SchemaInfo) => Call
  /** Whether the topic's compatibility strategy would allow the schema. Nothing is registered. */
  readonly isCompatible: (topic: string, schema: SchemaInfo) => Call<boolean>
  /** Deletes all versions of the topic's schema. */
  readonly delete: (topic: string) => Call
}

/** The HTTP methods of `request`. */
export type Method = "GET" | "PUT" | "POST" | "DELETE"

/** The calls of the admin client, grouped by resource. */
export interface Service {
  /** The `adminUrl` option, unchanged. */
  readonly adminUrl: string
  /** Lists, creates and deletes clusters. */
  readonly clusters: Clusters
  /** Lists, creates and deletes tenants. */
  readonly tenants: Tenants
  /** Namespaces, their policies and their permissions. */
  readonly namespaces: Namespaces
  /** Topics, their statistics and their policies. */
  readonly topics: Topics
  /** Subscriptions, their backlogs and their positions. */
  readonly subscriptions: Subscriptions
  /** The versions of a topic's schema. */
  readonly schemas: Schemas
  /** @internal */
  readonly keeper?: Keeper
  /** @internal */
  readonly stallCure?: StallCure
  /** @internal */
  readonly isCompacted?: (partition: string) => Call<boolean>
  /** @internal */
  readonly isKept?: (topic: string) => Call<boolean>
  /** @internal */
  readonly messageTtl?: (topic: string) => Call<Duration.Duration | undefined>
  /** @internal */
  readonly subscriptionExpiry?: (topic: string) => Call<Duration.Duration | undefined>
  /**
   * Any other request, with the same credentials, retries and errors. `path` follows `/admin/v2/`, unless it begins with a
   * slash. `body` is sent as JSON. Gives the answer's JSON, or its text when the answer is not JSON. A whole number beyond
   * 2^53 is a `bigint`, in both directions.
   */
  readonly request: (method: Method, path: string, body?: unknown) => Call<unknown>
}

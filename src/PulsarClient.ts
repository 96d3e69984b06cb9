/**
 * The Pulsar client. It owns what producers and consumers share: connections, lookups, the memory limit and ids.
 *
 * The client checks every size and count that a broker or producer announces, before it allocates memory:
 *
 * | number | limit |
 * | --- | --- |
 * | a frame | the broker's `max_message_size` (5 MiB before the handshake) + 10 KiB; 128 MiB for a list of topics. A larger one ends the connection |
 * | decompressed bytes | the declared size, and the consumer's `maxUncompressedSize` |
 * | chunks | the consumer's `chunks.maxChunks` and `chunks.maxChunkedMessageSize` |
 * | recipients of an encrypted message | the consumer tries the keys of at most 100 |
 * | partitions of a topic | 100,000 |
 */
import * as Clock from "effect/Clock"
import type * as Config from "effect/Config"
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Scheduler from "effect/Scheduler"
import type * as Scope from "effect/Scope"
import type * as Stream from "effect/Stream"
import manifest from "../package.json" with { type: "json" }
import type * as Auth from "./Auth.ts"
import type { ActiveCluster } from "./Client/clusters/activeCluster.ts"
import type { LinkSettings } from "./Client/clusters/clusterLink.ts"
import { openClusters, switchByHand } from "./Client/clusters/clusterSource.ts"
import { clusterFields, clusterRules } from "./Client/clusters/optionRules.ts"
import type * as ConnectionPool from "./Client/connection/connectionPool.ts"
import type * as Lookup from "./Client/lookup/lookup.ts"
import { MemoryBudget } from "./Client/memoryBudget.ts"
import * as EventLoop from "./Client/observing/eventLoop.ts"
import { Activity } from "./Client/observing/inspectorViews.ts"
import { MetricScope } from "./Client/observing/metricScope.ts"
import * as Outages from "./Client/observing/outages.ts"
import { OtherPulse, type Pulse, TickedPulse } from "./Client/observing/pulse.ts"
import * as Parts from "./Client/parts.ts"
import * as Backoff from "./Client/sessions/backoff.ts"
import { CloseRequests } from "./Client/sessions/closeRequests.ts"
import { SharedRequests } from "./Client/sessions/sharedRequests.ts"
import { SharedTimers } from "./Client/sessions/sharedTimer.ts"
import { StartThrottle } from "./Client/sessions/startThrottle.ts"
import * as Supervisor from "./Client/sessions/supervisor.ts"
import type * as Clusters from "./Clusters.ts"
import * as ConnectionState from "./ConnectionState.ts"
import { metered } from "./internal/metrics/meter.ts"
import { gauge } from "./internal/metrics/metricNames.ts"
import { monotonicMillis } from "./internal/monotonicMillis.ts"
import { sleepOnEitherClock } from "./internal/sleepOnEitherClock.ts"
import { withInspection } from "./internal/withInspection.ts"
import { type Configurable, readConfigs } from "./options/configurable.ts"
import { type MessageProperties, messagePropertiesRule } from "./options/messageProperties.ts"
import * as O from "./options/rules.ts"
import type { Size } from "./options/size.ts"
import * as Compression from "./Protocol/compression.ts"
import * as PulsarError from "./PulsarError.ts"
import { emitter } from "./Telemetry.ts"
import * as TopicName from "./TopicName.ts"
import { type TlsOptions, Transport } from "./Transport.ts"
import { countClient } from "./Warnings/leftOpen.ts"
import { Traps } from "./Warnings/once.ts"

export type { Configurable, WithConfigs } from "./options/configurable.ts"
export type { Size } from "./options/size.ts"

/**
 * The options of a client: the cluster's address, credentials, timeouts and limits.
 *
 * @category models
 */
export interface Options {
  /**
   * The cluster's address: `pulsar://host:port` or `pulsar+ssl://host:port`, or `http://` or `https://` for lookups by
   * REST. Separate several hosts with commas.
   *
   * With several hosts, a request fails only when every host has failed. Host names are resolved for every connection.
   *
   * With an HTTP URL:
   *
   * - Requests use the client's `auth` and `Transport`. With `https://` they use the option `tls`, and the client
   *   connects only to the brokers' TLS addresses.
   * - A consumer with a topic pattern finds new topics only every `partitionUpdateInterval`.
   * - A gateway's 408, 429 and 5xx are retried. After its 403 the client asks the other hosts, and then fails with an
   *   `AuthorizationError`.
   *
   * After a topic's migration to another cluster, new producers and consumers and the search for partitions still start
   * at this URL. Change it before you switch off the old cluster.
   */
  readonly serviceUrl: string
  /** The authentication method. Default `Auth.none`. */
  readonly auth?: Auth.Auth | undefined
  /**
   * The TLS settings, for `pulsar+ssl://` and `https://`. Default: verify host names, and trust Node's own list of
   * authorities, not the system's. For a private one, use `tls.ca`, `NODE_EXTRA_CA_CERTS` or `node --use-system-ca`.
   *
   * An Effect runs for every connection, so renewed certificates need no restart. If it fails, the connection fails with
   * an `AuthenticationError`.
   */
  readonly tls?: TlsOptions | Effect.Effect<TlsOptions, unknown> | undefined
  /**
   * The time limit for opening a connection, including the handshake. Default 10 seconds.
   *
   * TLS and the loading of credentials count towards it.
   */
  readonly connectTimeout?: Duration.Input | undefined
  /**
   * The time limit for one request to the broker, and for the whole creation of a producer or consumer with its
   * retries. Default 30 seconds. A shorter time reports an outage sooner, and a slow network needs a longer one.
   *
   * The client never takes a late answer for "no more messages":
   *
   * - `messagesToEnd`, `hasNext` and `lastMessageIds` fail if the broker doesn't say where the topic ends, and the next
   *   call asks again. On a terminated topic, a dispatch rate limit can make them fail too.
   * - While the network pauses, no chunked message expires, and no terminated topic counts as ended.
   * - `runTransactions` waits as if an open transaction withheld messages.
   */
  readonly operationTimeout?: Duration.Input | undefined
  /**
   * How often each broker is pinged. A connection that receives nothing between two pings is closed. Default 30
   * seconds.
   *
   * So a silent connection is replaced after one or two intervals. Below 5 seconds, a long garbage collection looks
   * like a dead broker.
   */
  readonly keepAliveInterval?: Duration.Input | undefined
  /** How long an unused connection stays open. `Duration.infinity` keeps it open. Default 60 seconds. */
  readonly connectionMaxIdle?: Duration.Input | undefined
  /** The delay between retries, which doubles from `initial` to `max`, with jitter. Default 100 ms to 10 s. */
  readonly backoff?: { readonly initial: Duration.Input; readonly max: Duration.Input } | {
    readonly min: Duration.Input
    readonly max: Duration.Input
  } | undefined
  /**
   * The limit on payload bytes that await receipts, over all producers. 0 means no limit. A message larger than the
   * limit is sent when no other message is pending. Default 64 MiB.
   */
  readonly memoryLimit?: Size | undefined
  /** The maximum number of redirects that one lookup follows. Default 20. */
  readonly maxLookupRedirects?: number | undefined
  /**
   * How many lookups a broker may reject or leave unanswered within a minute before its connection is replaced. Default
   * 50.
   *
   * Background lookups don't count.
   */
  readonly maxRejectedLookups?: number | undefined
  /**
   * The limit on lookups in flight, over all brokers. Further lookups wait. When a broker is lost, all its producers
   * and consumers look up their topics at once, and brokers reject clients that send too many lookups. Default 500.
   */
  readonly maxConcurrentLookups?: number | undefined
  /**
   * Whether idle consumers keep asking the broker why nothing arrives, once a minute for each partition. Default true.
   *
   * `false` suits thousands of idle partitions, but not chunks on Shared. docs/broker-issues.md#background-requests
   * says which requests it spares. No message is lost, but these stalls then go unnoticed until a reconnect or an
   * unload:
   *
   * - A consumer, reader or view has subscribed during an unload or deletion, and is left on the closed topic.
   * - The broker has forgotten a durable consumer or its permits, or has stopped dispatching, as it can on Key_Shared.
   * - The broker has reached its limit of unacknowledged messages, or can't read an entry. An unload doesn't cure
   *   these.
   * - A Shared subscription stalls at a chunked message, and no remaining consumer has had a chunk.
   *
   * An idle durable consumer then asks only in the first minute after a subscribe, unless it has had a chunk on that
   * partition, or has `chunks.unloadOnStall`. Consumers still check their own unacknowledged messages, and Shared ones
   * search a backlog for chunks. Terminated topics still end, and readers still notice skipped messages.
   */
  readonly idleChecks?: boolean | undefined
  /**
   * Whether a trace continues from a message's sender to its handler. Default false. It suits services that export
   * traces, and costs spans and a property in each message. Producers and consumers can override it with their own
   * option. See `Tracing`, and docs/observing.md#tracing.
   *
   * - Each `send`, `sendAll` and `sendStream` makes a span `send <topic>`.
   * - `run` handles each message in a span `process <topic>`, a child of the sender's span and never of the span around
   *   `run`. A failed handler's log line has that span's IDs, but comes too late to be one of its events.
   * - `runBatches` and `runTransactions` start a new trace for each call, with a link to each sender. Each transaction
   *   has a span.
   * - A message keeps an existing `traceparent`, so dead letters and retries stay in the original trace.
   * - The attributes follow OpenTelemetry's
   *   [conventions](https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/) for messaging.
   */
  readonly tracing?: boolean | undefined
  /**
   * The attribute that separates the metric series of producers and consumers. Default `"topic"`, which adds about 20
   * series for each topic. With thousands of topics choose `"namespace"`, or `"none"` for no such series. The other
   * metrics and the inspector stay as they are. See docs/observing.md#metrics.
   *
   * - `topic` has no partition suffix, and `producer` is the producer's option `name`, if it is set. A reader's
   *   `subscription` is its option `subscription`, or else its `subscriptionPrefix`.
   * - With `"namespace"`, the attribute `namespace`, such as `shop/prod`, replaces `topic` and `producer`.
   * - Producers and consumers with equal attributes share a series.
   * - Their counters start at zero, so an alert sees the first failure. Only a rare `reason`, such as `StreamError`,
   *   and each code of `pulsar_warnings` have no series until they occur.
   */
  readonly metrics?: "topic" | "namespace" | "none" | undefined
  /**
   * Properties to add to every message that this client sends, including dead letters and retry messages. If a name
   * occurs twice, the message's own property wins, then the producer's. Default: none.
   *
   * The option is a record, or a function of the topic's full name, such as
   * `() => Effect.map(Tenant, (tenant) => ({ tenant }))`. Make a service such as `Tenant` a `Context.Reference`, which
   * has a default, because the function also runs outside your requests: for dead letters, and in an outbox's relay.
   * Those messages can't be sent as long as the function fails.
   */
  readonly messageProperties?: MessageProperties | undefined
  /**
   * The name of the advertised listener to connect to, for brokers on several networks. Default: the broker's choice.
   */
  readonly listenerName?: string | undefined
}

/**
 * The options of a client with several clusters. Each cluster brings its own `serviceUrl`, `auth` and `tls`.
 *
 * @category models
 */
export interface ClustersOptions extends Omit<Options, "serviceUrl" | "auth" | "tls"> {
  /**
   * Selects the cluster: `Clusters.failover`, `Clusters.poll`, or a Stream whose latest value is the cluster to use.
   * Creating the client waits for the Stream's first value, up to `operationTimeout`.
   *
   * If the source later fails or gives an invalid value, the client logs a warning and stays on its cluster.
   */
  readonly clusters: Clusters.Failover | Stream.Stream<Clusters.Cluster, unknown>
}

/**
 * The property that marks an object as a {@link PulsarClient}.
 *
 * @category type IDs
 */
export const TypeId = "~effect-pulsar/PulsarClient"

/**
 * A Pulsar client. Only {@link make} and the layers create one. For tests, use `TestBroker.layer`.
 *
 * @category models
 */
export interface PulsarClient {
  readonly [TypeId]: typeof TypeId
  /** The service URL of the cluster that is currently in use. */
  readonly serviceUrl: string
  /** Streams the cluster that is currently in use, and then each switch. */
  readonly cluster: Stream.Stream<Clusters.ClusterInUse>
  /**
   * Moves all producers, consumers and readers to another cluster, and waits until that cluster answers. Open
   * transactions get up to 2 seconds to finish first. An invalid service URL fails with an `InvalidConfigError`, and
   * nothing is switched. After any other failure the client stays on the new cluster, and keeps trying to connect.
   *
   * If the cluster is listed in `Clusters.failover`, settings that the call omits come from that list. Settings that
   * the call gives replace those of the list, also for the probes.
   *
   * Switching to the URL in use only renews the credentials.
   *
   * Every switch, also an automatic one, has these effects:
   *
   * | subject | after the switch |
   * | --- | --- |
   * | pending sends | go to the new cluster in order, and the old one may have stored them too. With `onSwitch: "fail"` they fail with a retryable `ConnectionError` |
   * | a half-sent chunked message | is sent again from its first chunk. A `sendStream` fails with a retryable `ConnectionError` instead |
   * | sequence ids | keep counting. If the new cluster knows a higher id for the producer, waiting sends fail with a retryable `ConnectionError`, and the producer continues from that id, unless it has `initialSequenceId` |
   * | exclusive access | is requested again. It never excludes a writer on another cluster |
   * | queued messages, unconfirmed acknowledgements, nacks | are forgotten |
   * | a message from before the switch | `ack`, `deadLetter` and `reconsumeLater` fail with a `NotAllowedError`, which `run` tolerates and your own calls must catch. `nack` does nothing, and `message.schema` may fail |
   * | a durable subscription | continues at its position on the new cluster. If that cluster lacks the subscription, it begins at the **earliest** message |
   * | readers, and consumers with `durable: false` | resume by publish time, and repeat some messages |
   * | table views | reread the topic, and may show older values meanwhile |
   * | transactions | are aborted first, and running commits get up to 2 seconds. If the abort doesn't reach the old cluster, readers on that cluster wait until the transaction expires. `runTransactions` goes on |
   *
   * A reader, or a consumer with `durable: false`, resumes 10 seconds before its oldest unfinished message. If a
   * chunked message was being sent at that time, it resumes before the first chunk, unless the upload's latest chunk
   * was over a minute old. A reader begins at the earliest message instead if it started at a message id and has read
   * nothing, or if it started at `"earliest"` with `readCompacted`.
   */
  readonly switchTo: (cluster: Clusters.Cluster) => Effect.Effect<void, PulsarError.PulsarError>
  /** The combined connection state of all producers and consumers of this client. It is `Idle` while there are none. */
  readonly connection: ConnectionState.Connection
  /** The payload bytes that currently await receipts, and so count against `memoryLimit`. */
  readonly memoryUsed: Effect.Effect<number>
  /** @internal */
  readonly internals: Internals
}

/** @internal The shared parts of a client that producers and consumers use. */
export interface Internals {
  readonly clusters: ActiveCluster
  /** The pool of the current cluster. Don't keep a reference to it across a cluster switch. */
  readonly pool: ConnectionPool.ConnectionPool
  readonly lookup: Lookup.Lookup
  readonly budget: MemoryBudget
  readonly activity: Activity
  readonly board: ConnectionState.Board
  readonly outages: Outages.Outages
  readonly backoff: Backoff.Backoff
  readonly operationTimeout: Duration.Duration
  /** The upper limit on batch and ack grouping delays. See {@link LongestGathering}. */
  readonly longestGathering: Duration.Duration
  /** Gives a broker time for work that no command confirms. */
  readonly pause: (millis: number) => Effect.Effect<void>
  /** Wraps each wait for running work at shutdown, so that tests can advance the TestClock meanwhile. See {@link Ending}. */
  readonly ending: <A>(wait: Effect.Effect<A>) => Effect.Effect<A>
  /** The default of the option `tracing` for producers and consumers. */
  readonly tracing: boolean
  readonly idleChecks: boolean
  readonly messageProperties: MessageProperties | undefined
  readonly metrics: MetricScope
  readonly traps: Traps
  readonly pulse: Pulse
  readonly throttle: StartThrottle
  readonly requests: SharedRequests
  readonly timers: SharedTimers
  readonly nextProducerId: () => number
  readonly nextConsumerId: () => number
}

/**
 * The service that producers, consumers and readers get their client from. Provide it with {@link layer}.
 *
 * @category services
 */
export const PulsarClient: Context.Service<PulsarClient, PulsarClient> = Context.Service<PulsarClient>(
  "effect-pulsar/PulsarClient"
)

/**
 * @internal The upper limit on the batching delay and the ack grouping delay. `TestBroker.layer` sets it to zero,
 * because under a TestClock those delays would never end.
 */
export const LongestGathering: Context.Reference<Duration.Duration> = Context.Reference(
  "effect-pulsar/PulsarClient/LongestGathering",
  { defaultValue: () => Duration.infinity }
)

/**
 * @internal Wraps the wait for running work at shutdown. `TestBroker.layer` overrides it to advance the TestClock
 * meanwhile.
 */
export const Ending: Context.Reference<Internals["ending"]> = Context.Reference(
  "effect-pulsar/PulsarClient/Ending",
  { defaultValue: () => (wait) => wait }
)

const memoryGauge = gauge(
  "pulsar_client_memory_bytes",
  "Payload bytes of the memory limit that all producers of the client have taken"
)

const rules = O.struct<Options | ClustersOptions>()({
  ...clusterFields,
  clusters: O.parsedElsewhere<ClustersOptions["clusters"] | undefined>(),
  connectTimeout: O.withDefault(O.positiveDuration, "10 seconds"),
  operationTimeout: O.withDefault(O.positiveDuration, "30 seconds"),
  keepAliveInterval: O.withDefault(O.positiveDuration, "30 seconds"),
  connectionMaxIdle: O.withDefault(O.positiveDuration, "60 seconds"),
  backoff: O.withDefault(
    O.struct<NonNullable<Options["backoff"]>>()({
      initial: O.positiveDuration,
      min: O.positiveDuration,
      max: O.withDefault(O.positiveDuration, Backoff.defaults.maxMillis)
    }),
    {}
  ),
  memoryLimit: O.withDefault(O.byteSize(0), "64 MiB"),
  maxLookupRedirects: O.withDefault(O.integer(0), 20),
  maxRejectedLookups: O.withDefault(O.integer(1), 50),
  maxConcurrentLookups: O.withDefault(O.integer(1), 500),
  idleChecks: O.withDefault(O.flag, true),
  tracing: O.withDefault(O.flag, false),
  metrics: O.withDefault(O.oneOf(["topic", "namespace", "none"]), "topic"),
  messageProperties: messagePropertiesRule
})

const clientVersion = `effect-pulsar-${manifest.version}`

/**
 * Creates a client. It opens no connection before the first producer or consumer, except for the probes of automatic
 * failover. Closing the scope closes every connection. Fails with an `InvalidConfigError` for invalid options.
 *
 * @example A client for one program
 * ```ts
 * import { Effect } from "effect"
 * import { NodeTransport, PulsarClient } from "effect-pulsar"
 *
 * const program = Effect.gen(function*() {
 *   const client = yield* PulsarClient.make({ serviceUrl: "pulsar://localhost:6650" })
 *   yield* Effect.log(yield* Effect.provideService(PulsarClient.partitions("orders"), PulsarClient.PulsarClient, client))
 * }).pipe(Effect.scoped, Effect.provide(NodeTransport.layer))
 * ```
 *
 * @category constructors
 */
export const make = Effect.fnUntraced(function*(
  options: Options | ClustersOptions
): Effect.fn.Return<PulsarClient, PulsarError.PulsarError, Scope.Scope | Transport> {
  // Refuse to run on a Node.js version without zstd, about which package managers only warn. Messages compressed with zstd
  // would be discarded as corrupt.
  const unfit = Compression.missing("zstd")
  if (unfit !== undefined) return yield* PulsarError.invalidConfig("runtime", unfit)
  const checked = yield* O.check(rules, options, { operation: "client" })
  const { connectionMaxIdle, connectTimeout, keepAliveInterval, operationTimeout } = checked
  const { max, min } = checked.backoff
  const initial = checked.backoff.initial ?? min ?? Duration.millis(Backoff.defaults.initialMillis)
  if (min !== undefined && !Duration.equals(initial, min)) {
    const message = "backoff.initial and backoff.min are two names for one option, and differ; leave out one of them"
    return yield* PulsarError.invalidConfig("client", message)
  }
  if (Duration.isGreaterThan(initial, max)) {
    return yield* PulsarError.invalidConfig("client", "backoff.initial is longer than backoff.max")
  }
  const connections = {
    connectTimeout,
    operationTimeout,
    keepAliveInterval,
    connectionMaxIdle,
    clientVersion,
    closeRequests: new CloseRequests()
  }
  const board = yield* ConnectionState.board({ canIdle: true })
  const clock = yield* Clock.Clock
  const activity = new Activity(clock)
  const budget = new MemoryBudget(checked.memoryLimit)
  const lookups = {
    maxRedirects: checked.maxLookupRedirects,
    maxRejectedLookups: checked.maxRejectedLookups,
    maxConcurrent: checked.maxConcurrentLookups,
    listenerName: checked.listenerName
  }
  const outages = yield* Outages.make
  const backoff = { initialMillis: Duration.toMillis(initial), maxMillis: Duration.toMillis(max) }
  const ending = yield* Ending
  const settings: LinkSettings = { connections, lookups, outages, backoff, ending }
  const clusters = yield* openClusters(checked, settings)
  const transport = yield* Transport
  const pulse = (yield* OtherPulse) ?? new TickedPulse()
  yield* EventLoop.watch(() => clusters.link.pool, keepAliveInterval, pulse, activity.recording(yield* emitter))
  yield* metered(
    { service_url: clusters.link.cluster.serviceUrl },
    (meter) => meter.gauge(memoryGauge, () => budget.used + budget.held)
  )
  yield* countClient
  let producerId = 0
  let consumerId = 0
  return withInspection<PulsarClient>({
    [TypeId]: TypeId,
    get serviceUrl() {
      return clusters.link.cluster.serviceUrl
    },
    cluster: clusters.changes,
    switchTo: (cluster) =>
      O.check(clusterRules, cluster, { operation: "client" }).pipe(
        Effect.flatMap((to) => switchByHand(clusters, to, settings)),
        Effect.provideService(Transport, transport)
      ),
    connection: board,
    memoryUsed: Effect.sync(() => budget.used),
    internals: {
      clusters,
      get pool() {
        return clusters.link.pool
      },
      lookup: clusters.lookup,
      budget,
      activity,
      board,
      outages,
      backoff,
      operationTimeout,
      longestGathering: yield* LongestGathering,
      pause: transport.pause ?? sleepOnEitherClock,
      ending,
      tracing: checked.tracing,
      idleChecks: checked.idleChecks,
      messageProperties: checked.messageProperties,
      metrics: new MetricScope(checked.metrics),
      traps: new Traps(),
      pulse,
      throttle: new StartThrottle((yield* Scheduler.Scheduler).makeDispatcher(), () => monotonicMillis(clock)),
      requests: new SharedRequests(),
      timers: new SharedTimers(Effect.runForkWith(yield* Effect.context<never>())),
      nextProducerId: () => producerId++,
      nextConsumerId: () => consumerId++
    }
  }, () => ({ _id: "PulsarClient", serviceUrl: clusters.link.cluster.serviceUrl, connection: board }))
})

/**
 * Lists the full names of a topic's partitions, in order. For a non-partitioned topic or a single partition, it returns
 * that name alone.
 *
 * Fails with a `TopicNotFoundError` for a topic that doesn't exist, and doesn't create it. Pulsar 2.10 can't report a
 * missing topic: it treats the request like a producer's, and may create the topic.
 *
 * @category accessors
 */
export const partitions = Effect.fnUntraced(function*(
  topic: string | { readonly name: string }
): Effect.fn.Return<ReadonlyArray<string>, PulsarError.PulsarError, PulsarClient> {
  const { internals } = yield* PulsarClient
  const parsed = TopicName.parse(typeof topic === "string" ? topic : topic.name)
  if (parsed._tag === "Failure") return yield* PulsarError.invalidConfig("partitions", parsed.failure)
  const deadline = yield* Supervisor.deadlineIn(internals.operationTimeout)
  const parts = yield* Parts.lookUp(Parts.partOf(TopicName.format(parsed.success)), false, deadline, internals)
  return parts.map(({ topic }) => topic)
})

/**
 * Provides a client as a layer. Keep the layer in a `const`: layers are shared by reference, so a second call creates a
 * second client.
 *
 * @example The client over TCP
 * ```ts
 * import { Layer } from "effect"
 * import { NodeTransport, PulsarClient } from "effect-pulsar"
 *
 * const client = PulsarClient.layer({ serviceUrl: "pulsar://localhost:6650" }).pipe(Layer.provide(NodeTransport.layer))
 * ```
 *
 * @category layers
 */
export const layer = (
  options: Options | ClustersOptions
): Layer.Layer<PulsarClient, PulsarError.PulsarError, Transport> => Layer.effect(PulsarClient, make(options))

/**
 * Like {@link layer}, but any option, nested option or the whole object can be a `Config`.
 *
 * @example The service URL from the environment
 * ```ts
 * import { Config } from "effect"
 * import { PulsarClient } from "effect-pulsar"
 *
 * const client = PulsarClient.layerConfig({ serviceUrl: Config.String("PULSAR_URL"), operationTimeout: "5 seconds" })
 * ```
 *
 * @category layers
 */
export const layerConfig = (
  options: Configurable<Options | ClustersOptions>
): Layer.Layer<PulsarClient, PulsarError.PulsarError | Config.ConfigError, Transport> =>
  Layer.effect(
    PulsarClient,
    Effect.flatMap(readConfigs<Options | ClustersOptions>(options), make)
  )

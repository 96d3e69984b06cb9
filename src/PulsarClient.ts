/**
 * The client: connections, lookups, the memory budget and the ids that producers and consumers share.
 *
 * @since 0.1.0
 */
import * as Clock from "effect/Clock"
import * as Config from "effect/Config"
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Metric from "effect/Metric"
import type * as Scope from "effect/Scope"
import type * as Stream from "effect/Stream"
import type * as Auth from "./Auth.ts"
import type { ActiveCluster } from "./Client/activeCluster.ts"
import * as Backoff from "./Client/backoff.ts"
import type { LinkSettings } from "./Client/clusterLink.ts"
import { openClusters, switchByHand } from "./Client/clusterSource.ts"
import type * as ConnectionPool from "./Client/connectionPool.ts"
import type * as Coordinators from "./Client/coordinators.ts"
import * as EventLoop from "./Client/eventLoop.ts"
import { Activity } from "./Client/inspectorViews.ts"
import type * as Lookup from "./Client/lookup.ts"
import { MemoryBudget } from "./Client/memoryBudget.ts"
import { clusterFields, clusterRules } from "./Client/optionRules.ts"
import * as Outages from "./Client/outages.ts"
import * as Supervisor from "./Client/supervisor.ts"
import type * as Clusters from "./Clusters.ts"
import * as ConnectionState from "./ConnectionState.ts"
import type { Lenient } from "./internal/lenient.ts"
import { type MessageProperties, messagePropertiesRule } from "./internal/messageProperties.ts"
import { metered } from "./internal/meter.ts"
import * as O from "./internal/options.ts"
import { withInspection } from "./internal/withInspection.ts"
import * as Compression from "./Protocol/compression.ts"
import * as PulsarError from "./PulsarError.ts"
import { emitter } from "./Telemetry.ts"
import * as TopicName from "./TopicName.ts"
import { type TlsOptions, Transport } from "./Transport.ts"

export type { Lenient, Size } from "./internal/lenient.ts"

/**
 * How to reach Pulsar, and how patient to be with it.
 *
 * @category models
 * @since 0.1.0
 */
export interface Options {
  /** `pulsar://host:port`, `pulsar+ssl://host:port`, several hosts with commas. */
  readonly serviceUrl: string
  /** Default `Auth.none`. */
  readonly auth?: Auth.Auth | undefined
  /**
   * For `pulsar+ssl://` only. Default: the system's certificates, host names verified. An Effect is asked at every
   * connection, so that renewed certificates need no restart; its failure is an `AuthenticationError`.
   */
  readonly tls?: TlsOptions | Effect.Effect<TlsOptions, unknown> | undefined
  /** Dialling and the handshake. Default 10 seconds. */
  readonly connectTimeout?: Duration.Input | undefined
  /**
   * One request to the broker, and the whole of making a producer or consumer, retries included. Default 30 seconds.
   */
  readonly operationTimeout?: Duration.Input | undefined
  /**
   * How often each broker is pinged. One that shows no sign of life from one ping to the next is given up. Default 30
   * seconds.
   */
  readonly keepAliveInterval?: Duration.Input | undefined
  /** A connection that nobody uses is closed after this; `Duration.infinity` keeps it. Default 60 seconds. */
  readonly connectionMaxIdle?: Duration.Input | undefined
  /** The waits between two attempts: doubling from `initial` to `max`, with jitter. Default 100 ms to 10 s. */
  readonly backoff?: { readonly initial: Duration.Input; readonly max: Duration.Input } | undefined
  /**
   * Payload bytes of all producers that may wait for receipts, in bytes; 0 is no limit. A message larger than that is
   * sent when nothing else waits. Default 64 MiB.
   */
  readonly memoryLimit?: number | undefined
  /** How often a lookup follows a redirect. Default 20. */
  readonly maxLookupRedirects?: number | undefined
  /** Lookups that a connection may turn down or leave unanswered before it is closed for another. Default 50. */
  readonly maxRejectedLookups?: number | undefined
  /**
   * Lookups under way at the same time, on all brokers; others wait. A broker that is lost sends all its producers and
   * consumers asking at once, and brokers turn down those who ask too much. Default 500.
   */
  readonly maxConcurrentLookups?: number | undefined
  /**
   * Whether producers make a span for each send and pass its context on, and `run` handles each message in a span below it;
   * see `Tracing`. Producers and consumers have the same option for themselves. Default false: no spans.
   */
  readonly tracing?: boolean | undefined
  /**
   * Properties for every message that this client sends, also for dead letters and retry letters. For the same name, the
   * message's own property wins, then the producer's. Default: none.
   */
  readonly messageProperties?: MessageProperties | undefined
  /** The broker's advertised listener to be sent to, for brokers with several networks. */
  readonly listenerName?: string | undefined
}

/**
 * The options of a client with several clusters. Each cluster brings its own `serviceUrl`, `auth` and `tls`.
 *
 * @category models
 * @since 0.1.0
 */
export interface ClustersOptions extends Omit<Options, "serviceUrl" | "auth" | "tls"> {
  /**
   * `Clusters.failover`, `Clusters.poll`, or a Stream whose latest value is the cluster to use. Making the client waits for
   * the Stream's first value, up to `operationTimeout`.
   */
  readonly clusters: Clusters.Failover | Stream.Stream<Clusters.Cluster, unknown>
}

/**
 * @category type IDs
 * @since 0.1.0
 */
export const TypeId = "~effect-pulsar/PulsarClient"

/**
 * Made by {@link make} only. For tests there is `TestBroker.layer`.
 *
 * @category models
 * @since 0.1.0
 */
export interface PulsarClient {
  readonly [TypeId]: typeof TypeId
  /** The service URL of the cluster that is in use now. */
  readonly serviceUrl: string
  /** The cluster that is in use now, and then each switch. */
  readonly cluster: Stream.Stream<Clusters.ClusterInUse>
  /**
   * Moves all producers, consumers and readers to another cluster, and waits until that cluster answers. Open transactions
   * get up to 2 seconds to end first. A service URL that can't be right is an `InvalidConfigError`, and nothing is switched.
   * After any other failure the client stays on the new cluster, and goes on trying.
   *
   * A cluster in the list of `Clusters.failover` keeps the settings that the call leaves out. Settings that the call gives
   * replace those of the list, also for the probes.
   */
  readonly switchTo: (cluster: Clusters.Cluster) => Effect.Effect<void, PulsarError.PulsarError>
  /** Whether all producers and consumers of this client are connected; `Idle` while there is none. */
  readonly connection: ConnectionState.Connection
  /** Payload bytes that wait for receipts now. */
  readonly memoryUsed: Effect.Effect<number>
  /** @internal */
  readonly internals: Internals
}

/** @internal What producers and consumers are made from. */
export interface Internals {
  readonly clusters: ActiveCluster
  /** `pool` and `coordinators` are those of the cluster in use. Don't keep them over a switch. */
  readonly pool: ConnectionPool.ConnectionPool
  readonly lookup: Lookup.Lookup
  readonly coordinators: Coordinators.Coordinators
  readonly budget: MemoryBudget
  readonly activity: Activity
  readonly board: ConnectionState.Board
  readonly outages: Outages.Outages
  readonly backoff: Backoff.Backoff
  readonly operationTimeout: Duration.Duration
  /** See {@link LongestGathering}. */
  readonly longestGathering: Duration.Duration
  /** See {@link Ending}. */
  readonly ending: <A>(wait: Effect.Effect<A>) => Effect.Effect<A>
  /** Whether producers and consumers make spans that don't say so themselves. */
  readonly tracing: boolean
  readonly messageProperties: MessageProperties | undefined
  /** The warnings about options of repeated calls that have been logged. */
  readonly warned: Set<string>
  readonly nextProducerId: () => number
  readonly nextConsumerId: () => number
}

/**
 * @category services
 * @since 0.1.0
 */
export const PulsarClient: Context.Service<PulsarClient, PulsarClient> = Context.Service<PulsarClient>(
  "effect-pulsar/PulsarClient"
)

/**
 * @internal The longest that messages wait for others to share a batch with, and acknowledgements to share a command. None
 * where nobody would end that wait: under a TestClock.
 */
export const LongestGathering: Context.Reference<Duration.Duration> = Context.Reference(
  "effect-pulsar/PulsarClient/LongestGathering",
  { defaultValue: () => Duration.infinity }
)

/** @internal How what ends waits for what is still at work. Under a TestClock somebody has to let the time pass for it. */
export const Ending: Context.Reference<Internals["ending"]> = Context.Reference(
  "effect-pulsar/PulsarClient/Ending",
  { defaultValue: () => (wait) => wait }
)

const memoryGauge = Metric.gauge("pulsar_client_memory_bytes", {
  description: "Payload bytes of the memory limit that all producers of the client have taken"
})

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
  tracing: O.withDefault(O.flag, false),
  messageProperties: messagePropertiesRule
})

const clientVersion = "effect-pulsar-0.1.0"

/**
 * Makes a client. Only the probes of automatic failover dial before the first producer or consumer; closing the scope
 * closes every connection. Fails with an `InvalidConfigError` for options that can't be right.
 *
 * @category constructors
 * @since 0.1.0
 */
export const make = Effect.fnUntraced(function*(
  options: Lenient<Options | ClustersOptions>
): Effect.fn.Return<PulsarClient, PulsarError.PulsarError, Scope.Scope | Transport> {
  // An installer only warns of an old Node.js. Messages that it can't decompress would be taken for damaged, and discarded.
  const unfit = Compression.missing("zstd")
  if (unfit !== undefined) return yield* PulsarError.invalidConfig("runtime", unfit)
  const checked = yield* O.check(rules, options, { operation: "client" })
  const { connectionMaxIdle, connectTimeout, keepAliveInterval, operationTimeout } = checked
  const { max, min } = checked.backoff
  const initial = checked.backoff.initial ?? min ?? Duration.millis(Backoff.defaults.initialMillis)
  if (Duration.isGreaterThan(initial, max)) {
    return yield* PulsarError.invalidConfig("client", "backoff.initial is longer than backoff.max")
  }
  const connections = { connectTimeout, operationTimeout, keepAliveInterval, connectionMaxIdle, clientVersion }
  const board = yield* ConnectionState.board({ canIdle: true })
  const activity = new Activity(yield* Clock.Clock)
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
  yield* EventLoop.watch(() => clusters.link.pool, keepAliveInterval, activity.recording(yield* emitter))
  yield* metered(
    { service_url: clusters.link.cluster.serviceUrl },
    (meter) => meter.gauge(memoryGauge, () => budget.used)
  )
  const warned = new Set<string>()
  let producerId = 0
  let consumerId = 0
  return withInspection<PulsarClient>({
    [TypeId]: TypeId,
    get serviceUrl() {
      return clusters.link.cluster.serviceUrl
    },
    cluster: clusters.changes,
    switchTo: (cluster) =>
      O.check(clusterRules, cluster, { operation: "client", warned }).pipe(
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
      get coordinators() {
        return clusters.link.coordinators
      },
      budget,
      activity,
      board,
      outages,
      backoff,
      operationTimeout,
      longestGathering: yield* LongestGathering,
      ending,
      tracing: checked.tracing,
      messageProperties: checked.messageProperties,
      warned,
      nextProducerId: () => producerId++,
      nextConsumerId: () => consumerId++
    }
  }, () => ({ _id: "PulsarClient", serviceUrl: clusters.link.cluster.serviceUrl, connection: board }))
})

/**
 * The whole names of a topic's partitions, in order. A topic without partitions, or a single partition, gives its own name.
 *
 * Fails with a `TopicNotFoundError` for a topic that doesn't exist, and doesn't create it. Pulsar 2.10 can't be asked in that
 * way: it answers as it would answer a producer.
 *
 * @category accessors
 * @since 0.1.0
 */
export const partitions = Effect.fnUntraced(function*(
  topic: string | { readonly name: string }
): Effect.fn.Return<ReadonlyArray<string>, PulsarError.PulsarError, PulsarClient> {
  const { internals } = yield* PulsarClient
  const parsed = TopicName.parse(typeof topic === "string" ? topic : topic.name)
  if (parsed._tag === "Failure") return yield* PulsarError.invalidConfig("partitions", parsed.failure)
  const name = TopicName.format(parsed.success)
  const deadline = yield* Supervisor.deadlineIn(internals.operationTimeout)
  const asked = Effect.suspend(() => internals.lookup.existingPartitions(name))
  const count = yield* Supervisor.retryCreate(name, asked, deadline, internals)
  return count === 0 ? [name] : Array.from({ length: count }, (_, i) => TopicName.partitionOf(name, i))
})

/**
 * The client as a layer. Keep it in a `const`: layers are shared by reference, and a second call makes a second client.
 *
 * @category layers
 * @since 0.1.0
 */
export const layer = (
  options: Lenient<Options | ClustersOptions>
): Layer.Layer<PulsarClient, PulsarError.PulsarError, Transport> => Layer.effect(PulsarClient, make(options))

/**
 * The client as a layer, from Config: any field, or all of the options, can be a Config.
 *
 * **Example** (The service URL from the environment)
 *
 * ```ts
 * import { Config } from "effect"
 * import { PulsarClient } from "effect-pulsar"
 *
 * const client = PulsarClient.layerConfig({ serviceUrl: Config.String("PULSAR_URL") })
 * ```
 *
 * @category layers
 * @since 0.1.0
 */
export const layerConfig = (
  options: Config.Wrap<Lenient<Options>> | Config.Config<Lenient<Options | ClustersOptions>>
): Layer.Layer<PulsarClient, PulsarError.PulsarError | Config.ConfigError, Transport> =>
  Layer.effect(
    PulsarClient,
    Effect.flatMap(Config.isConfig(options) ? options : Config.unwrap<Lenient<Options>>(options), make)
  )

/**
 * The lookup service: finds a topic's broker, its number of partitions, and the topics of a namespace.
 *
 * Each request goes to a host of the service URL, or of the cluster that the topic has migrated to. `anyHost.ts`
 * chooses the host. Redirects are followed with the broker's `authoritative` flag, up to a limit, so a redirect loop
 * ends in an error. `rest/rest.ts` asks the same questions of an `http://` or `https://` URL.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import * as Frame from "../../Protocol/frame.ts"
import { type BaseCommand, type CommandTopicMigrated, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"
import { isBefore } from "../brokerVersion.ts"
import type * as Connection from "../connection/connection.ts"
import type { ConnectionPool, Target } from "../connection/connectionPool.ts"
import type { TopicWatcher } from "../connection/handlers.ts"
import * as ServerError from "../connection/serverError.ts"
import { needsPulsar5 } from "../segments/scalableTopics.ts"
import { anyHost, type Cluster, type Path, redirectLoop } from "./anyHost.ts"
import { makeIsListed } from "./listedTopics.ts"
import * as ServiceHosts from "./serviceHosts.ts"
import * as ServiceUrl from "./serviceUrl.ts"

export type { Cluster }

/** Selects a namespace's persistent or non-persistent topics, by a regular expression that the broker evaluates. */
export interface TopicQuery {
  readonly namespace: string
  readonly isPersistent: boolean
  readonly expression: string
}

/** The matching topics, with each partition listed separately, and the broker's hash of that list. */
export interface TopicList {
  readonly topics: ReadonlyArray<string>
  readonly hash: string
}

export interface Lookup {
  /** The key of the cluster in use. Present only on a lookup that follows the client's cluster switches. */
  readonly clusterKey?: () => string
  /** Looks up the broker that serves a topic, on the client's own cluster or on the given one. */
  readonly broker: (topic: string, cluster?: Cluster) => Effect.Effect<Target, PulsarError.PulsarError>
  /**
   * Fetches a topic's number of partitions, which is 0 for a non-partitioned topic. With `inBackground`, a timeout or
   * rejection doesn't count towards closing the connection.
   */
  readonly partitions: (topic: string, inBackground?: boolean) => Effect.Effect<number, PulsarError.PulsarError>
  /**
   * Like `partitions`, but fails with a `TopicNotFoundError` instead of creating the topic. An old broker creates it
   * anyway.
   */
  readonly existingPartitions: (topic: string, inBackground?: boolean) => Effect.Effect<number, PulsarError.PulsarError>
  /** False if the last broker asked is too old to report a missing topic, which then shows only in the topic list. */
  readonly reportsMissingTopics: () => boolean
  /**
   * Lists the matching topics. `known` is the previous result of a periodic check, and is returned if nothing has
   * changed. A failure of such a check doesn't count towards closing the connection.
   */
  readonly topics: (query: TopicQuery, known?: TopicList) => Effect.Effect<TopicList, PulsarError.PulsarError>
  /**
   * Asks a broker to notify `watcher` of created and deleted topics, until the scope closes or the connection is lost.
   * Nothing is reported if the broker doesn't support watching these topics.
   */
  readonly watchTopics: (
    query: TopicQuery,
    watcher: TopicWatcher
  ) => Effect.Effect<void, PulsarError.PulsarError, Scope.Scope>
  /**
   * Resolves the broker URL in a broker's close command to a target. Returns undefined if there is no URL, or none that
   * matches this client's use of TLS. The caller then does a lookup.
   */
  readonly assigned: (url: string | null | undefined, tlsUrl?: string | null) => Target | undefined
  /** Like `assigned`, for a broker that no lookup can find. So it is also used with an HTTP service URL. */
  readonly named: Lookup["assigned"]
  /** The hosts of the service URL, unless they are known to be proxies or web servers. */
  readonly serviceHosts: () => ReadonlyArray<Target>
  /** Some broker, for a request that each broker of Pulsar 5 answers. It needs no permission, unless the service URL is HTTP. */
  readonly anyBroker: Effect.Effect<Target, PulsarError.PulsarError>
  /** Resolves a TOPIC_MIGRATED command to the new cluster, or to an error if it names no usable address. */
  readonly migrated: (command: CommandTopicMigrated, topic: string) => {
    readonly migrated: Cluster | undefined
    readonly error: PulsarError.PulsarError | undefined
  }
}

export interface Options {
  readonly serviceUrl: ServiceUrl.ServiceUrl
  readonly maxRedirects: number
  /** The number of rejected or unanswered lookups after which a connection is closed. */
  readonly maxRejectedLookups: number
  /** The limit on lookup requests in flight. Further requests wait. */
  readonly maxConcurrent: number
  readonly listenerName: string | undefined
}

const modes = pulsar.proto.CommandGetTopicsOfNamespace.Mode

/** A partition count above this is treated as corrupt, because each partition would open a session. */
const maxPartitions = 100_000

const protocolError = (operation: string, message: string, topic: string): PulsarError.PulsarError =>
  PulsarError.make(operation, new PulsarError.ProtocolError({ message }), topic)

export const checkPartitions = (topic: string, partitions: number): Effect.Effect<number, PulsarError.PulsarError> =>
  partitions <= maxPartitions
    ? Effect.succeed(partitions)
    : Effect.fail(protocolError("partitions", `the broker said that the topic has ${partitions} partitions`, topic))

export const make = (pool: ConnectionPool, options: Options): Lookup => {
  const { tls } = options.serviceUrl
  const turns = Semaphore.makeUnsafe(options.maxConcurrent)
  const home: Cluster = { hosts: ServiceHosts.make(options.serviceUrl.hosts) }
  /**
   * Whether the service URL points to a proxy. All brokers are then reached through the proxy, including a topic's new
   * owner that a broker announces when it closes a session.
   */
  let proxied = false
  /** Whether the last broker asked can report a missing topic. */
  let reportsMissingTopics = true

  const ask = (
    target: Target,
    request: (connection: Connection.Connection) => Effect.Effect<BaseCommand, PulsarError.PulsarError>,
    inBackground = false
  ): Effect.Effect<BaseCommand, PulsarError.PulsarError> =>
    Effect.scoped(Effect.flatMap(pool.get(target), (connection) => {
      reportsMissingTopics = connection.reportsMissingTopics
      // Count against the limit on concurrent lookups only once connected, so that a slow connect blocks no other
      // lookup.
      return turns.withPermit(request(connection)).pipe(
        Effect.tapError((error) =>
          Effect.map(Clock.Clock, (clock) => {
            const isRejected = error.reason._tag === "TimeoutError" || ServerError.isOverload(error)
            if (isRejected && !inBackground) {
              connection.lookupRejected(options.maxRejectedLookups, monotonicMillis(clock))
            }
          })
        )
      )
    }))

  /**
   * Parses the hosts of a URL, which must match this client's use of TLS. With `anyKind` any scheme is accepted: behind
   * a proxy the URL is only a name, and the proxy knows how to reach it.
   */
  const hostsOf = (url: string | null | undefined, anyKind: boolean): ServiceUrl.ServiceUrl["hosts"] | undefined => {
    const parsed = ServiceUrl.parse(url ?? "")
    if (parsed._tag === "Failure" || parsed.success.webPath !== undefined) return undefined
    return anyKind || parsed.success.tls === tls ? parsed.success.hosts : undefined
  }

  /** Picks the usable hosts from a pair of plain and TLS URLs. */
  const pickHosts = (url: string | null | undefined, tlsUrl: string | null | undefined, anyKind: boolean) =>
    (tls ? [tlsUrl, url] : [url, tlsUrl]).map((one) => hostsOf(one, anyKind)).find((hosts) => hosts !== undefined)

  const through = (proxy: ServiceUrl.HostPort, broker: ServiceUrl.HostPort): Target => {
    const name = ServiceUrl.format(broker)
    // The service URL may be the broker itself, as with a standalone broker. Then there is no proxy in between.
    return { address: proxy, proxyToBroker: name === ServiceUrl.format(proxy) ? undefined : name }
  }

  const lookup = (
    topic: string,
    target: Target,
    authoritative: boolean,
    path: Path
  ): Effect.Effect<Target, PulsarError.PulsarError> =>
    Effect.flatMap(
      ask(target, (connection) =>
        connection.request("lookup", topic, (requestId) => ({
          type: Frame.CommandType.LOOKUP,
          lookupTopic: { topic, requestId, authoritative, advertisedListenerName: options.listenerName }
        })).pipe(Effect.mapError((error) =>
          // An older broker calls the name invalid.
          TopicName.isScalable(topic) && !connection.knowsScalableTopics && error.reason._tag === "NotAllowedError"
            ? needsPulsar5("lookup", topic)
            : error
        ))),
      (answer) => {
        const response = answer.lookupTopicResponse!
        const { brokerServiceUrl, brokerServiceUrlTls, proxyThroughServiceUrl } = response
        // Through a proxy, a TLS client may be given only a broker's plain address. Accept it: the client never
        // connects to that address, and only passes it to the proxy.
        const url = tls && (brokerServiceUrlTls !== "" || !proxyThroughServiceUrl)
          ? brokerServiceUrlTls
          : brokerServiceUrl
        const address = hostsOf(url, proxyThroughServiceUrl)?.[0]
        if (address === undefined) {
          const message = `the broker named ${JSON.stringify(url)} as the topic's ${tls ? "TLS " : ""}address`
          return Effect.fail(protocolError("lookup", message, topic))
        }
        const found = proxyThroughServiceUrl
          ? through(target.address, address)
          : { address, proxyToBroker: undefined }
        if (response.response !== 0) {
          proxied = found.proxyToBroker !== undefined
          return Effect.succeed(found)
        }
        if (path.redirects++ >= options.maxRedirects) {
          return Effect.fail(redirectLoop("lookup", topic, options.maxRedirects))
        }
        return lookup(topic, found, response.authoritative, path)
      }
    )

  const partitions = (topic: string, inBackground = false, mayCreate = true) =>
    anyHost(home, (target) =>
      ask(target, (connection) =>
        connection.request("partitions", topic, (requestId) => ({
          type: Frame.CommandType.PARTITIONED_METADATA,
          partitionMetadata: { topic, requestId, ...(mayCreate ? undefined : { metadataAutoCreationEnabled: false }) }
        })), inBackground)).pipe(
        Effect.flatMap((answer) => checkPartitions(topic, answer.partitionMetadataResponse!.partitions))
      )

  const isListed = makeIsListed((namespace) =>
    Effect.map(self.topics({ namespace, isPersistent: true, expression: ".*" }), ({ topics }) => topics)
  )

  /** An old broker doesn't report a missing partition, so look for it in the list of its namespace. */
  const requirePartition = Effect.fnUntraced(function*(topic: string) {
    if (reportsMissingTopics || TopicName.partitionIn(topic) < 0 || !TopicName.isPersistent(topic)) return
    if (yield* isListed(topic)) return
    const reason = new PulsarError.TopicNotFoundError({ message: "there is no such partition" })
    return yield* PulsarError.make("partitions", reason, topic)
  })

  const self: Lookup = {
    broker: (topic, cluster = home) => anyHost(cluster, (target, path) => lookup(topic, target, false, path)),
    partitions,
    existingPartitions: (topic, inBackground) =>
      Effect.tap(partitions(topic, inBackground, false), () => requirePartition(topic)),
    reportsMissingTopics: () => reportsMissingTopics,
    topics: ({ expression, isPersistent, namespace }, known) =>
      anyHost(home, (target) =>
        ask(target, (connection) =>
          connection.request("topics", namespace, (requestId) => ({
            type: Frame.CommandType.GET_TOPICS_OF_NAMESPACE,
            getTopicsOfNamespace: {
              requestId,
              namespace,
              mode: isPersistent ? modes.PERSISTENT : modes.NON_PERSISTENT,
              topicsPattern: expression,
              topicsHash: known?.hash
            }
          })), known !== undefined)).pipe(Effect.map((answer) => {
            const { changed, topics, topicsHash } = answer.getTopicsOfNamespaceResponse!
            return changed || known === undefined ? { topics, hash: topicsHash } : known
          })),
    watchTopics: ({ expression, isPersistent, namespace }, watcher) =>
      // Brokers watch persistent topics only.
      !isPersistent ? Effect.void : anyHost(home, (target) =>
        Effect.flatMap(pool.get(target), (connection) => {
          if (!connection.watchesTopics) return Effect.void
          const watcherId = connection.takeRequestId()
          return Effect.acquireRelease(
            Effect.sync(() => connection.handlers.watchers.set(watcherId, watcher)),
            () =>
              Effect.sync(() => {
                connection.handlers.watchers.delete(watcherId)
                connection.send({
                  type: Frame.CommandType.WATCH_TOPIC_LIST_CLOSE,
                  watchTopicListClose: { requestId: connection.takeRequestId(), watcherId }
                })
              })
          ).pipe(
            Effect.andThen(connection.request("watchTopics", namespace, (requestId) => ({
              type: Frame.CommandType.WATCH_TOPIC_LIST,
              watchTopicList: { requestId, watcherId, namespace, topicsPattern: expression }
            }))),
            Effect.asVoid
          )
        })),
    assigned: (url, tlsUrl) => {
      const address = pickHosts(url, tlsUrl, proxied)?.[0]
      if (address === undefined) return undefined
      const { addresses, current } = home.hosts
      return proxied ? through(addresses[current], address) : { address, proxyToBroker: undefined }
    },
    named: (url, tlsUrl) => self.assigned(url, tlsUrl),
    serviceHosts: () => proxied ? [] : home.hosts.addresses.map((address) => ({ address, proxyToBroker: undefined })),
    anyBroker: anyHost(
      home,
      Effect.fnUntraced(function*(host: Target) {
        const { knowsScalableTopics, serverVersion } = yield* pool.get(host)
        if (knowsScalableTopics || isBefore(serverVersion, "5.0")) return host
        // A proxy shows a broker's features only on a connection to that broker.
        const paired = { ...host, proxyToBroker: "" }
        if ((yield* pool.get(paired)).knowsScalableTopics) proxied = true
        return paired
      }, Effect.scoped)
    ),
    migrated: ({ brokerServiceUrl, brokerServiceUrlTls }, topic) => {
      const hosts = pickHosts(brokerServiceUrl, brokerServiceUrlTls, false)
      if (hosts !== undefined) return { migrated: { hosts: ServiceHosts.make(hosts) }, error: undefined }
      const urls = JSON.stringify([brokerServiceUrl, brokerServiceUrlTls])
      const message = `the topic has moved to another cluster, which names no ${tls ? "TLS " : ""}address: ${urls}`
      return { migrated: undefined, error: protocolError("lookup", message, topic) }
    }
  }
  return self
}

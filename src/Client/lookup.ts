/**
 * Which broker serves a topic, how many partitions it has, and which topics there are.
 *
 * Every question goes to one of the hosts of the service URL, or of another cluster's that a topic has moved to; `Hosts`
 * says to which. Redirects are followed with the authority the broker gives, and only so many: brokers that send a client
 * in circles get an error, not a loop.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import * as Frame from "../Protocol/frame.ts"
import { type BaseCommand, type CommandTopicMigrated, pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import type * as Connection from "./connection.ts"
import type { ConnectionPool, Target } from "./connectionPool.ts"
import type { TopicWatcher } from "./handlers.ts"
import { makeIsListed } from "./listedTopics.ts"
import * as ServerError from "./serverError.ts"
import * as ServiceHosts from "./serviceHosts.ts"
import * as ServiceUrl from "./serviceUrl.ts"

/** Where a cluster is asked, and what is known of its hosts. */
export interface Cluster {
  hosts: ServiceHosts.ServiceHosts
}

/** Topics of a namespace: persistent ones or others, and which of them by a broker's regular expression. */
export interface TopicQuery {
  readonly namespace: string
  readonly isPersistent: boolean
  readonly expression: string
}

/** What matches now, a partition each, and the broker's word for it. */
export interface TopicList {
  readonly topics: ReadonlyArray<string>
  readonly hash: string
}

export interface Lookup {
  /** For a lookup that follows the client's switches: the cluster that answers now. */
  readonly clusterKey?: () => string
  /** The broker to produce to or consume from, as the client's own cluster says, or another. */
  readonly broker: (topic: string, cluster?: Cluster) => Effect.Effect<Target, PulsarError.PulsarError>
  /**
   * The number of partitions, 0 for a topic without. `inBackground`: nobody waits for it, and a connection is not given up
   * because it wasn't answered.
   */
  readonly partitions: (topic: string, inBackground?: boolean) => Effect.Effect<number, PulsarError.PulsarError>
  /** The same number, without making the topic: a `TopicNotFoundError` instead. An old broker makes it all the same. */
  readonly existingPartitions: (topic: string, inBackground?: boolean) => Effect.Effect<number, PulsarError.PulsarError>
  /** False when the broker that was asked last is so old that only its list of topics shows a missing one. */
  readonly reportsMissingTopics: () => boolean
  /** The topics that there are now. `known` itself, when there are no others; then, too, nobody waits for the answer. */
  readonly topics: (query: TopicQuery, known?: TopicList) => Effect.Effect<TopicList, PulsarError.PulsarError>
  /**
   * Has a broker tell `watcher` of topics that come and go, until the scope closes or the connection is lost. Brokers that
   * don't do that, or not for these, keep silent.
   */
  readonly watchTopics: (
    query: TopicQuery,
    watcher: TopicWatcher
  ) => Effect.Effect<void, PulsarError.PulsarError, Scope.Scope>
  /**
   * A broker named by another broker: where it is reached. Undefined when none is named, or none that can be dialled
   * with this client's kind of connection; a lookup finds out then.
   */
  readonly assigned: (url: string | null | undefined, tlsUrl?: string | null) => Target | undefined
  /** The cluster that a topic has moved to; or why it can't be asked. */
  readonly migrated: (command: CommandTopicMigrated, topic: string) => {
    readonly migrated: Cluster | undefined
    readonly error: PulsarError.PulsarError | undefined
  }
}

export interface Options {
  readonly serviceUrl: ServiceUrl.ServiceUrl
  readonly maxRedirects: number
  /** Lookups that a connection may turn down or leave unanswered before it is given up. */
  readonly maxRejectedLookups: number
  /** Questions under way at the same time; others wait for their turn. */
  readonly maxConcurrent: number
  readonly listenerName: string | undefined
}

const modes = pulsar.proto.CommandGetTopicsOfNamespace.Mode

/** No topic has so many: a number beyond it is damage, and would be that many sessions. */
const maxPartitions = 100_000

export const make = (pool: ConnectionPool, options: Options): Lookup => {
  const { tls } = options.serviceUrl
  const turns = Semaphore.makeUnsafe(options.maxConcurrent)
  const home: Cluster = { hosts: ServiceHosts.make(options.serviceUrl.hosts) }
  /** Whether the service URL is a proxy's: brokers are then reached through it, whoever names them. */
  let proxied = false
  /** Of the broker that was asked last. */
  let reportsMissingTopics = true

  const ask = (
    target: Target,
    request: (connection: Connection.Connection) => Effect.Effect<BaseCommand, PulsarError.PulsarError>,
    inBackground = false
  ): Effect.Effect<BaseCommand, PulsarError.PulsarError> =>
    Effect.scoped(Effect.gen(function*() {
      const connection = yield* pool.get(target)
      reportsMissingTopics = connection.reportsMissingTopics
      // Only while it is asked: what takes its time to be dialled holds nobody up.
      return yield* turns.withPermit(request(connection)).pipe(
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

  /** Puts a question to one host after another, until one is of use. A question fails when each host has failed once. */
  const anyHost = <A, R = never>(
    cluster: Cluster,
    question: (target: Target, path: Path) => Effect.Effect<A, PulsarError.PulsarError, R>
  ): Effect.Effect<A, PulsarError.PulsarError, R> =>
    Effect.clockWith((clock) => {
      const note = (host: number, outcome: ServiceHosts.Outcome) => {
        cluster.hosts = ServiceHosts.after(cluster.hosts, host, outcome, monotonicMillis(clock))
      }
      const put = ([host, ...others]: ReadonlyArray<number>): Effect.Effect<A, PulsarError.PulsarError, R> => {
        const path: Path = { redirects: 0 }
        return Effect.matchEffect(
          question({ address: cluster.hosts.addresses[host], proxyToBroker: undefined }, path),
          {
            onSuccess: (answer) => {
              note(host, "answered")
              return Effect.succeed(answer)
            },
            onFailure: (error) => {
              note(host, outcomeOf(error, path))
              const isOfNoUse = cluster.hosts.failedAt[host] !== undefined
              return isOfNoUse && others.length > 0 ? put(others) : Effect.fail(error)
            }
          }
        )
      }
      return put(ServiceHosts.inOrder(cluster.hosts, monotonicMillis(clock)))
    })

  /**
   * The hosts in a URL. What is dialled has to be of this client's kind, with TLS or without; behind a proxy it is only a
   * name, and the proxy knows how to reach it.
   */
  const hostsOf = (url: string | null | undefined, anyKind: boolean): ServiceUrl.ServiceUrl["hosts"] | undefined => {
    const parsed = ServiceUrl.parse(url ?? "")
    return parsed._tag === "Success" && (anyKind || parsed.success.tls === tls) ? parsed.success.hosts : undefined
  }

  /** The hosts of a broker or cluster that is named twice, with TLS and without. */
  const named = (url: string | null | undefined, tlsUrl: string | null | undefined, anyKind: boolean) =>
    (tls ? [tlsUrl, url] : [url, tlsUrl]).map((one) => hostsOf(one, anyKind)).find((hosts) => hosts !== undefined)

  const through = (proxy: ServiceUrl.HostPort, broker: ServiceUrl.HostPort): Target => {
    const name = ServiceUrl.format(broker)
    // The service URL may be the broker itself (standalone): then there is no proxy in between.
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
          lookupTopic: {
            topic,
            requestId,
            authoritative,
            ...(options.listenerName === undefined ? undefined : { advertisedListenerName: options.listenerName })
          }
        }))),
      (answer) => {
        const response = answer.lookupTopicResponse!
        const { brokerServiceUrl, brokerServiceUrlTls, proxyThroughServiceUrl } = response
        // A proxy may give its brokers' plain addresses to a client that uses TLS; they are names, then.
        const url = tls && (brokerServiceUrlTls !== "" || !proxyThroughServiceUrl)
          ? brokerServiceUrlTls
          : brokerServiceUrl
        const address = hostsOf(url, proxyThroughServiceUrl)?.[0]
        if (address === undefined) {
          return Effect.fail(PulsarError.make(
            "lookup",
            new PulsarError.ProtocolError({
              message: `the broker named ${JSON.stringify(url)} as the topic's ${tls ? "TLS " : ""}address`
            }),
            topic
          ))
        }
        const found = proxyThroughServiceUrl
          ? through(target.address, address)
          : { address, proxyToBroker: undefined }
        if (response.response !== 0) {
          proxied = found.proxyToBroker !== undefined
          return Effect.succeed(found)
        }
        if (path.redirects++ >= options.maxRedirects) {
          return Effect.fail(PulsarError.make(
            "lookup",
            new PulsarError.ServiceNotReadyError({
              message: `gave up after ${options.maxRedirects} redirects; the brokers send each other the question`
            }),
            topic
          ))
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
        })), inBackground)).pipe(Effect.flatMap((answer) => {
          const { partitions } = answer.partitionMetadataResponse!
          return partitions <= maxPartitions ? Effect.succeed(partitions) : Effect.fail(PulsarError.make(
            "partitions",
            new PulsarError.ProtocolError({ message: `the broker said that the topic has ${partitions} partitions` }),
            topic
          ))
        }))

  const isListed = makeIsListed((namespace) =>
    Effect.map(self.topics({ namespace, isPersistent: true, expression: ".*" }), ({ topics }) => topics)
  )

  const requirePartition = (topic: string): Effect.Effect<unknown, PulsarError.PulsarError> =>
    reportsMissingTopics || TopicName.partitionIn(topic) < 0 || !topic.startsWith("persistent:")
      ? Effect.void
      : Effect.filterOrFail(
        isListed(topic),
        (isThere) => isThere,
        () =>
          PulsarError.make(
            "partitions",
            new PulsarError.TopicNotFoundError({ message: "there is no such partition" }),
            topic
          )
      )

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
            Effect.sync(() => connection.handlers.addWatcher(watcherId, watcher)),
            () =>
              Effect.sync(() => {
                connection.handlers.removeWatcher(watcherId)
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
      const address = named(url, tlsUrl, proxied)?.[0]
      if (address === undefined) return undefined
      const { addresses, current } = home.hosts
      return proxied ? through(addresses[current], address) : { address, proxyToBroker: undefined }
    },
    migrated: ({ brokerServiceUrl, brokerServiceUrlTls }, topic) => {
      const hosts = named(brokerServiceUrl, brokerServiceUrlTls, false)
      if (hosts !== undefined) return { migrated: { hosts: ServiceHosts.make(hosts) }, error: undefined }
      const urls = JSON.stringify([brokerServiceUrl, brokerServiceUrlTls])
      const message = `the topic has moved to another cluster, which names no ${tls ? "TLS " : ""}address: ${urls}`
      return {
        migrated: undefined,
        error: PulsarError.make("lookup", new PulsarError.ProtocolError({ message }), topic)
      }
    }
  }
  return self
}

/** How far a question went: behind a redirect it isn't the first host's fault that another can't be reached. */
interface Path {
  redirects: number
}

const outcomeOf = (error: PulsarError.PulsarError, { redirects }: Path): ServiceHosts.Outcome => {
  if (redirects === 0 && ServerError.isOfHost(error)) return "failed"
  // What can't pass (refused credentials, no such topic) is the same everywhere.
  return error.isRetryable ? "refused" : "answered"
}

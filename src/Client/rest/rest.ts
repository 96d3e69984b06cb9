/**
 * Lookups, partitions, topic lists and schemas for an `http://` or `https://` service URL. Messages still use the binary
 * protocol, at the addresses that these lookups give.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as PulsarError from "../../PulsarError.ts"
import { classicOf, isScalable } from "../../TopicName.ts"
import type { Transport } from "../../Transport.ts"
import type { ConnectionPool, Target } from "../connection/connectionPool.ts"
import { isHostFailure, isTopicNotFound } from "../connection/serverError.ts"
import { anyHost, type Cluster } from "../lookup/anyHost.ts"
import { checkPartitions, type Lookup, type TopicQuery } from "../lookup/lookup.ts"
import * as ServiceHosts from "../lookup/serviceHosts.ts"
import * as ServiceUrl from "../lookup/serviceUrl.ts"
import { explainRefusal, needsPulsar5 } from "../segments/scalableTopics.ts"
import { assignTopic } from "../transactions/coordinatorSession.ts"
import * as Questions from "./questions.ts"
import * as Request from "./request.ts"
import { hasPlainName, readSchema, type SchemasByRest } from "./schemas.ts"

export interface Rest {
  /** `binary` serves the topics that have migrated to another cluster, which names only its ports for clients. */
  readonly lookup: (binary: Lookup, pool: ConnectionPool) => Lookup
  readonly schema: SchemasByRest
  /** Looks a topic up on one host. */
  readonly probe: (host: ServiceUrl.HostPort, topic: string) => Effect.Effect<void, PulsarError.PulsarError>
}

export const make = Effect.fnUntraced(function*(
  options: Request.Options & { readonly listenerName: string | undefined }
): Effect.fn.Return<Rest, never, Scope.Scope | Transport> {
  const { hosts, tls } = options.cluster().url
  const home: Cluster = { hosts: ServiceHosts.make(hosts) }
  const askHost = yield* Request.make(options)
  /** The time for a step that the client can do without. */
  const optionalMillis = Duration.toMillis(options.operationTimeout) / 10

  const ask = <A>(question: Request.Question<A>): Effect.Effect<A, PulsarError.PulsarError> =>
    Questions.hasPath(question.about)
      ? anyHost(home, ({ address }, path) => askHost(address, question, path))
      : Effect.fail(PulsarError.invalidConfig(
        question.operation,
        `${question.about} has no URL, because a part of its name is . or ..; use a pulsar:// service URL`
      ))

  const ownerOf = (topic: string) => Questions.owner(topic, options.cluster().listenerName ?? options.listenerName)

  const targetOf =
    (topic: string) => (owner: Readonly<Record<string, unknown>>): Effect.Effect<Target, PulsarError.PulsarError> => {
      const parsed = ServiceUrl.parse(String(owner[tls ? "brokerUrlTls" : "brokerUrl"]))
      if (parsed._tag === "Success" && parsed.success.tls === tls && parsed.success.webPath === undefined) {
        return Effect.succeed({ address: parsed.success.hosts[0], proxyToBroker: undefined })
      }
      const message = tls
        ? "the topic's broker names no TLS address, and https:// uses no other; give the brokers a brokerServicePortTls"
        : "the topic's broker names no address without TLS; write https:// with the brokers' TLS web port"
      return Effect.fail(PulsarError.make("connect", new PulsarError.ProtocolError({ message }), topic))
    }

  const brokerOf = (topic: string) => Effect.flatMap(Effect.suspend(() => ask(ownerOf(topic))), targetOf(topic))

  /**
   * A scalable topic's classic name looks missing, and an older broker fails on a `topic://` name. Only a connection to some broker can
   * tell. Such a name has no owner, so look up a classic neighbour's, which creates no topic.
   */
  const explainMissing = (pool: ConnectionPool, topic: string, error: PulsarError.PulsarError) =>
    Effect.flatMap(brokerOf(`${isScalable(topic) ? classicOf(topic) : topic}-neighbour`), (target) => pool.get(target))
      .pipe(
        Effect.flatMap((connection) =>
          isScalable(topic) && !connection.knowsScalableTopics
            ? Effect.succeed(needsPulsar5("lookup", topic))
            : explainRefusal(connection, error)
        ),
        Effect.scoped,
        Effect.timeout(optionalMillis),
        Effect.orElseSucceed(() => error),
        Effect.flip
      )

  /** A scalable topic that the role may look up. */
  let lastScalable: string | undefined

  /**
   * Any broker can give a layout. Where topics aren't created automatically, Pulsar 5.0.1 finds no `topic://` name by HTTP, but it finds
   * every non-persistent one.
   */
  const brokerOfScalable = (pool: ConnectionPool, topic: string) =>
    brokerOf(topic).pipe(
      Effect.catchIf(
        isTopicNotFound,
        (missing) =>
          Effect.mapError(brokerOf(`non-${classicOf(topic)}`), (error) => error.isRetryable ? error : missing)
      ),
      Effect.tap(() => Effect.sync(() => lastScalable = topic)),
      Effect.catchIf((error) => !isHostFailure(error), (error) => explainMissing(pool, topic, error))
    )

  const systemBroker = Effect.mapError(brokerOf(assignTopic), (error) => {
    if (error.reason._tag !== "AuthorizationError") return error
    const message =
      `${error.reason.message}; to find a broker by HTTP without that permission, first make a producer or consumer of a scalable topic`
    return PulsarError.make(error.operation, new PulsarError.AuthorizationError({ message }), error.topic)
  })

  const partitions = (pool: ConnectionPool, mayCreate: boolean) => (topic: string) =>
    ask(Questions.partitions(topic, mayCreate)).pipe(
      Effect.flatMap((count) => checkPartitions(topic, count)),
      Effect.catchIf(isTopicNotFound, (error) => explainMissing(pool, topic, error))
    )

  /** As in the binary protocol, a missing namespace has no topics yet. */
  const list = (query: TopicQuery) =>
    Effect.catchReason(ask(Questions.topics(query)), "PulsarError", "TopicNotFoundError", () => Effect.succeed([]))

  return {
    lookup: (binary, pool) => ({
      broker: (topic, migrated) =>
        migrated !== undefined
          ? binary.broker(topic, migrated)
          : topic.startsWith("topic://")
          ? brokerOfScalable(pool, topic)
          : brokerOf(topic),
      partitions: partitions(pool, true),
      existingPartitions: partitions(pool, false),
      // An old broker does report a missing topic here, but not one that it is still deleting.
      reportsMissingTopics: pool.reportsMissingTopics,
      topics: (query, known) =>
        Effect.map(list(query), (listed) => {
          const topics = listed.toSorted()
          const isSame = known?.topics.length === topics.length && topics.every((it, i) => it === known.topics[i])
          return isSame ? known : { topics, hash: "" }
        }),
      watchTopics: () => Effect.void,
      // A gateway may rewrite the addresses of lookups, so the address that a broker announces may be unreachable.
      assigned: () => undefined,
      named: binary.named,
      serviceHosts: () => [],
      anyBroker: Effect.suspend(() => lastScalable === undefined ? systemBroker : brokerOfScalable(pool, lastScalable)),
      migrated: binary.migrated
    }),
    schema: (topic, version) =>
      !hasPlainName(topic) ? Effect.succeed("unknown") : ask(Questions.schema(topic, version)).pipe(
        Effect.match({
          onSuccess: (json) => readSchema(topic, json),
          onFailure: ({ reason }) => reason.message.startsWith("Schema not found") ? undefined : "unknown" as const
        }),
        // Messages wait for this schema, so give up early enough to ask the broker's connection instead.
        Effect.timeoutOrElse({
          duration: optionalMillis,
          orElse: () => Effect.succeed("unknown" as const)
        })
      ),
    probe: (host, topic) =>
      Effect.asVoid(Effect.flatMap(askHost(host, ownerOf(topic), { redirects: 0 }), targetOf(topic)))
  }
})

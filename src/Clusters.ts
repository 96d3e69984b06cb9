/**
 * Several clusters for one client. The client uses one cluster at a time, and its producers, consumers and readers follow
 * each switch. The client's option `clusters` takes {@link failover}, {@link poll} or any Stream of clusters.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import * as Stream from "effect/Stream"
import type { Auth } from "./Auth.ts"
import * as O from "./options/rules.ts"
import type { TlsOptions } from "./Transport.ts"
import { logWarning } from "./Warnings/log.ts"

/**
 * The address of a cluster, with its credentials. The client sends the credentials to this cluster only.
 *
 * @category models
 */
export interface Cluster {
  /** As the client's option `serviceUrl`, such as `pulsar+ssl://host:port`. Separate several hosts with commas. */
  readonly serviceUrl: string
  /** The authentication for this cluster. Default `Auth.none`. */
  readonly auth?: Auth | undefined
  /** The TLS settings for this cluster, in the form of the client's option `tls`. */
  readonly tls?: TlsOptions | Effect.Effect<TlsOptions, unknown> | undefined
  /** The advertised listener to use on this cluster. Default: the client's option `listenerName`. */
  readonly listenerName?: string | undefined
}

/**
 * The cluster that a client currently uses, and the reason for the last switch.
 *
 * @category models
 */
export interface ClusterInUse {
  /** The service URL of the current cluster. */
  readonly serviceUrl: string
  /** The service URL before the last switch. */
  readonly previous: string | undefined
  /**
   * Why the client uses this cluster: it started there, failed over to it, or switched back to it. `"requested"` means
   * that `switchTo` or the Stream in the option `clusters` chose it.
   */
  readonly reason: "start" | "failover" | "switchBack" | "requested"
}

/**
 * The options of {@link failover}.
 *
 * @category models
 */
export interface FailoverOptions {
  /** How long the cluster in use must be down before the client leaves it. Default 30 seconds. */
  readonly failoverDelay?: Duration.Input | undefined
  /**
   * How long a preferred cluster must be up without a break before the client returns to it. With `Duration.infinity` the
   * client never returns. Default 60 seconds.
   */
  readonly switchBackDelay?: Duration.Input | undefined
  /** The longest pause between two rounds of probes, which check whether the clusters are up. Default 10 seconds. */
  readonly checkInterval?: Duration.Input | undefined
  /**
   * The time limit of a health probe: one host must accept a connection and answer a lookup within it. Default 3 seconds.
   *
   * Keep it well below the client's `operationTimeout`.
   */
  readonly probeTimeout?: Duration.Input | undefined
  /** The topic that health probes look up. It need not exist, and is not created. Default `effect-pulsar-probe`. */
  readonly probeTopic?: string | undefined
}

/**
 * A failover configuration for the client's option `clusters`. {@link failover} creates it.
 *
 * @category models
 */
export interface Failover extends FailoverOptions {
  readonly _tag: "Failover"
  /** The clusters, in order of preference. */
  readonly clusters: ReadonlyArray<Cluster>
}

/**
 * Configures automatic failover between clusters, given in order of preference. A cluster is up when it accepts the
 * credentials and answers a lookup.
 *
 * - The answers "topic not found" and "not authorized" count as up too.
 * - After `failoverDelay` the client switches to the first listed cluster that is up. While all clusters are down, it
 *   stays where it is.
 * - A client that starts while the first cluster is down switches after a third of `operationTimeout` and one more
 *   probe. The `make` of a producer or consumer waits for that switch, even if the first cluster has refused the
 *   credentials.
 *
 * A probe is only a lookup, so it doesn't notice failed storage.
 *
 * @example A primary and a standby
 * ```ts
 * import { Clusters, PulsarClient } from "effect-pulsar"
 *
 * const client = PulsarClient.layer({
 *   clusters: Clusters.failover([
 *     { serviceUrl: "pulsar+ssl://eu.example:6651" },
 *     { serviceUrl: "pulsar+ssl://us.example:6651" }
 *   ], { failoverDelay: "10 seconds", checkInterval: "2 seconds" })
 * })
 * ```
 *
 * @category constructors
 */
export const failover = (clusters: ReadonlyArray<Cluster>, options: FailoverOptions = {}): Failover => ({
  ...options,
  _tag: "Failover",
  clusters
})

/**
 * Runs an Effect to learn which cluster to use: at once, and then after each `interval` (default 30 seconds). If the
 * Effect fails or exceeds `timeout` (default 30 seconds), a warning is logged and the client stays on its cluster.
 *
 * @category constructors
 */
export const poll = <E, R>(
  ask: Effect.Effect<Cluster, E, R>,
  options: { readonly interval?: Duration.Input | undefined; readonly timeout?: Duration.Input | undefined } = {}
): Stream.Stream<Cluster, never, R> =>
  Stream.unwrap(Effect.map(
    Effect.orDie(O.check(pollRules, options, { operation: "Clusters.poll" })),
    ({ interval, timeout }) =>
      Stream.flattenIterable(Stream.fromEffectSchedule(
        Effect.matchCauseEffect(Effect.timeout(ask, timeout), {
          onSuccess: (cluster) => Effect.succeed([cluster]),
          onFailure: (cause) =>
            Effect.as(logWarning("cluster_source_failed", undefined, "the option clusters gave no cluster", cause), [])
        }),
        Schedule.spaced(interval)
      ))
  ))

const pollRules = O.struct<NonNullable<Parameters<typeof poll>[1]>>()({
  interval: O.withDefault(O.duration, "30 seconds"),
  timeout: O.withDefault(O.positiveDuration, "30 seconds")
})

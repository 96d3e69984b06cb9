/**
 * Several clusters for one client. The client uses one cluster at a time, and its producers, consumers and readers follow
 * each switch. The client's option `clusters` takes {@link failover}, {@link poll} or any Stream of clusters.
 *
 * @since 0.1.0
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import * as Stream from "effect/Stream"
import type { Auth } from "./Auth.ts"
import * as O from "./internal/options.ts"
import type { TlsOptions } from "./Transport.ts"

/**
 * The address of a cluster with its credentials. The client shows the credentials to this cluster only.
 *
 * @category models
 * @since 0.1.0
 */
export interface Cluster {
  /** `pulsar://host:port` or `pulsar+ssl://host:port`; several hosts with commas. */
  readonly serviceUrl: string
  /** Default `Auth.none`. */
  readonly auth?: Auth | undefined
  /** As the client's option `tls`. */
  readonly tls?: TlsOptions | Effect.Effect<TlsOptions, unknown> | undefined
  /** Default: the client's option `listenerName`. */
  readonly listenerName?: string | undefined
}

/**
 * The cluster that a client uses, and how it came there.
 *
 * @category models
 * @since 0.1.0
 */
export interface ClusterInUse {
  readonly serviceUrl: string
  /** The service URL before the last switch. */
  readonly previous: string | undefined
  /** `"requested"`: by `switchTo`, or by the Stream in the option `clusters`. */
  readonly reason: "start" | "failover" | "switchBack" | "requested"
}

/**
 * @category models
 * @since 0.1.0
 */
export interface FailoverOptions {
  /** How long the cluster in use must be down before the client leaves it. Default 30 seconds. */
  readonly failoverDelay?: Duration.Input | undefined
  /**
   * How long a preferred cluster must be up without a break before the client returns to it. `Duration.infinity`: never.
   * Default 60 seconds.
   */
  readonly switchBackDelay?: Duration.Input | undefined
  /** The longest pause between two rounds of probes. Default 10 seconds. */
  readonly checkInterval?: Duration.Input | undefined
  /** The time for one host to connect and to answer a lookup. Default 3 seconds. */
  readonly probeTimeout?: Duration.Input | undefined
  /** The topic that probes look up. It need not exist, and is not created. Default `effect-pulsar-probe`. */
  readonly probeTopic?: string | undefined
}

/**
 * Made by {@link failover}.
 *
 * @category models
 * @since 0.1.0
 */
export interface Failover extends FailoverOptions {
  readonly _tag: "Failover"
  readonly clusters: ReadonlyArray<Cluster>
}

/**
 * Automatic failover between clusters, given in the order of preference. A cluster is up when it accepts the credentials
 * and answers a lookup.
 *
 * **Example** (A primary and a standby)
 *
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
 * @since 0.1.0
 */
export const failover = (clusters: ReadonlyArray<Cluster>, options: FailoverOptions = {}): Failover => ({
  ...options,
  _tag: "Failover",
  clusters
})

/**
 * Asks an Effect for the cluster to use: at once, and then after each `interval` (default 30 seconds). A failure, or no
 * answer within `timeout` (default 30 seconds), is a warning, and the client stays on its cluster.
 *
 * @category constructors
 * @since 0.1.0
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
          onFailure: (cause) => Effect.as(Effect.logWarning("the option clusters gave no cluster", cause), [])
        }),
        Schedule.spaced(interval)
      ))
  ))

const pollRules = O.struct<NonNullable<Parameters<typeof poll>[1]>>()({
  interval: O.withDefault(O.duration, "30 seconds"),
  timeout: O.withDefault(O.positiveDuration, "30 seconds")
})

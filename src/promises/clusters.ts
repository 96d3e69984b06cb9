/**
 * Converts the options that say how to reach a cluster: `serviceUrl`, `auth`, `tls` and `clusters`.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Clusters from "../Clusters.ts"
import * as O from "../options/rules.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Auth } from "./auth.ts"
import { type TlsSource, toEffectTls } from "./tls.ts"
import { fromAsync } from "./userCode.ts"

/** The address of a cluster, with its credentials. */
export interface Cluster extends Omit<Clusters.Cluster, "auth" | "tls"> {
  /** The authentication method, such as `Auth.token(text)`. Default: none. */
  readonly auth?: Auth | undefined
  /** The TLS settings. A function is called for every connection, so renewed certificates need no restart. */
  readonly tls?: TlsSource | undefined
}

/**
 * Several clusters: `failover` lists them in order of preference. `poll` is asked for the cluster to use, at once and after
 * each `interval` (default 30 seconds), and may take `timeout` (default 30 seconds).
 */
export type ClusterSource = Clusters.FailoverOptions & { readonly failover: ReadonlyArray<Cluster> } | {
  readonly poll: () => Cluster | PromiseLike<Cluster>
  readonly interval?: Duration.Input | undefined
  readonly timeout?: Duration.Input | undefined
}

const authRule = O.shaped<Auth>(`a value of Auth from "effect-pulsar/promises"`, ({ _tag }) => _tag === "Auth")

export const toEffectCluster = Effect.fnUntraced(function*(cluster: Partial<Cluster>) {
  const auth = O.read(authRule, cluster.auth, "auth")
  if (auth._tag === "Failure") return yield* PulsarError.invalidConfig("client", auth.failure)
  return {
    ...cluster,
    auth: auth.success && (yield* auth.success.load()),
    tls: toEffectTls(cluster.tls)
  } as Clusters.Cluster
})

export const toEffectSource = Effect.fnUntraced(function*(source: ClusterSource) {
  if (Array.isArray(Object(source).failover) && "failover" in source) {
    const { failover, ...options } = source
    return Clusters.failover(yield* Effect.forEach(failover, toEffectCluster), options)
  }
  if (typeof Object(source).poll === "function" && "poll" in source) {
    const { poll, ...options } = source
    return Clusters.poll(Effect.flatMap(fromAsync(() => poll()), toEffectCluster), options)
  }
  return yield* PulsarError.invalidConfig("client", "clusters must be { failover: [...] } or { poll: () => cluster }")
})

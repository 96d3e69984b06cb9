/**
 * Everything that a client has on one cluster: connections, lookups and transaction coordinators.
 *
 * A link lives from one cluster switch to the next. Only the link's own pool connects to the addresses that its lookups
 * return, so no cluster sees another cluster's credentials.
 */
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as Auth from "../../Auth.ts"
import type { Cluster } from "../../Clusters.ts"
import { Completion } from "../../internal/completion.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Transport } from "../../Transport.ts"
import * as ConnectionPool from "../connection/connectionPool.ts"
import * as Lookup from "../lookup/lookup.ts"
import * as ServiceUrl from "../lookup/serviceUrl.ts"
import type { Rest } from "../rest/rest.ts"
import type * as Supervisor from "../sessions/supervisor.ts"
import * as Coordinators from "../transactions/coordinators.ts"

/** A cluster whose settings have been validated. */
export interface CheckedCluster extends Pick<ConnectionPool.Options, "auth" | "tls"> {
  readonly serviceUrl: string
  readonly url: ServiceUrl.ServiceUrl
  /** A normalized form of the service URL, equal for all its spellings. */
  readonly key: string
  readonly listenerName: string | undefined
}

export const checkCluster = (cluster: Cluster): Effect.Effect<CheckedCluster, PulsarError.PulsarError> => {
  // Validate the cluster despite its type: a Stream of clusters may come from a file or a web service.
  const parsed = ServiceUrl.parse(cluster?.serviceUrl)
  if (parsed._tag === "Failure") return Effect.fail(PulsarError.invalidConfig("client", parsed.failure))
  const url = parsed.success
  if (!url.tls && cluster.tls !== undefined) {
    // Refuse TLS settings with a plain URL, so that a user who asked for encryption never gets plain text.
    const [plain, secure] = url.webPath === undefined ? ["pulsar", "pulsar+ssl"] : ["http", "https"]
    return Effect.fail(PulsarError.invalidConfig("client", `tls is set, and ${plain}:// has none; write ${secure}://`))
  }
  // With a plain URL, a tunnel may show the certificate.
  if (url.tls && cluster.auth?.method === Auth.tls.method && !Effect.isEffect(cluster.tls) && !cluster.tls?.cert) {
    return Effect.fail(PulsarError.invalidConfig("client", "Auth.tls needs a certificate; set tls.cert and tls.key"))
  }
  return Effect.succeed({
    serviceUrl: cluster.serviceUrl,
    url,
    key: ServiceUrl.keyOf(cluster.serviceUrl),
    auth: cluster.auth ?? Auth.none,
    tls: url.tls ? cluster.tls ?? {} : undefined,
    listenerName: cluster.listenerName
  })
}

/** The client's settings that apply to every cluster. */
export interface LinkSettings extends Pick<Supervisor.Options, "backoff" | "outages"> {
  readonly connections: Omit<ConnectionPool.Options, "auth" | "serviceHosts" | "tls">
  readonly lookups: Omit<Lookup.Options, "serviceUrl">
  readonly ending: <A>(wait: Effect.Effect<A>) => Effect.Effect<A>
}

export interface ClusterLink extends Supervisor.Route {
  readonly cluster: CheckedCluster
  readonly coordinators: Coordinators.Coordinators
  readonly scalableCoordinators: Coordinators.Coordinators
  /**
   * Replaces the cluster's settings, such as its credentials, without changing the service URL. Later connections and
   * lookups use the new ones.
   */
  readonly update: (cluster: CheckedCluster) => void
}

/**
 * The REST client of a cluster, or undefined if its service URL is not `http://` or `https://`. Its code is loaded only
 * for such a URL. Its requests fail once `left` is done.
 */
export const openRest = (
  cluster: () => CheckedCluster,
  { connections, lookups }: Pick<LinkSettings, "connections" | "lookups">,
  left = new Completion()
): Effect.Effect<Rest | undefined, never, Scope.Scope | Transport> =>
  cluster().url.webPath === undefined ? Effect.undefined : Effect.flatMap(
    Effect.promise(() => import("../rest/rest.ts")),
    ({ make }) => make({ ...connections, ...lookups, cluster, left })
  )

export const makeLink = Effect.fnUntraced(function*(
  cluster: CheckedCluster,
  { connections, lookups, ...shared }: LinkSettings
): Effect.fn.Return<ClusterLink, never, Scope.Scope | Transport> {
  const left = new Completion()
  const rest = yield* openRest(() => cluster, { connections, lookups }, left)
  const pool = yield* ConnectionPool.make({
    ...connections,
    serviceHosts: cluster.url.hosts,
    schemasByRest: rest?.schema,
    get auth() {
      return cluster.auth
    },
    get tls() {
      return cluster.tls
    }
  })
  const binary = Lookup.make(pool, {
    ...lookups,
    serviceUrl: cluster.url,
    get listenerName() {
      return cluster.listenerName ?? lookups.listenerName
    }
  })
  const lookup = rest?.lookup(binary, pool) ?? binary
  const deps = { ...shared, lookup, pool, operationTimeout: connections.operationTimeout }
  return {
    get cluster() {
      return cluster
    },
    pool,
    lookup,
    coordinators: yield* Coordinators.make(deps),
    scalableCoordinators: yield* Coordinators.make(deps, { scalable: true }),
    left,
    update: (next) => {
      cluster = next
    }
  }
})

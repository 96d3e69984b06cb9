/**
 * The cluster that a client currently uses, and the switch to another one. `clusterSource.ts` decides when to switch.
 *
 * Open transactions get a moment to finish. The switch itself is one synchronous step: the old connections close, every
 * session drops its state of the old cluster, and then the sessions reconnect to the new cluster.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import type * as Stream from "effect/Stream"
import * as SubscriptionRef from "effect/SubscriptionRef"
import type { ClusterInUse } from "../../Clusters.ts"
import { metered } from "../../internal/metrics/meter.ts"
import { counter, gauge, updateMetric } from "../../internal/metrics/metricNames.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Transport } from "../../Transport.ts"
import { logWarning } from "../../Warnings/log.ts"
import type { Owner } from "../connection/connectionPool.ts"
import type { Lookup } from "../lookup/lookup.ts"
import { type CheckedCluster, type ClusterLink, type LinkSettings, makeLink } from "./clusterLink.ts"

export interface ClusterSwitch {
  readonly from: CheckedCluster
  readonly to: CheckedCluster
}

export interface ActiveCluster {
  readonly link: ClusterLink
  /** A lookup service that sends each request to the cluster in use at that moment. */
  readonly lookup: Lookup
  readonly changes: Stream.Stream<ClusterInUse>
  /** Whether automatic failover has another healthy cluster. It is assumed until the first probes have finished. */
  hasStandby: boolean
  /** Whether the client may switch to another cluster by itself. */
  hasSeveral?: boolean
  /** The longest time that automatic failover takes to leave a cluster that is down. Undefined without it. */
  failoverMillis?: number
  /** The latest settings of a cluster in the failover list, so that probes and sessions use the same ones. */
  readonly listed: (key: string) => CheckedCluster | undefined
  /**
   * Registers a session's callback for cluster switches, until the scope closes. `forget` is called after the old
   * cluster's connections have closed and before the session reconnects, so that it can drop its state of that cluster.
   */
  readonly onSwitch: (forget: (change: ClusterSwitch) => void) => Effect.Effect<void, never, Scope.Scope>
  /**
   * Allocates the id under which a producer or consumer gets dedicated connections, on any cluster. Those connections
   * close with the scope.
   */
  readonly newOwner: Effect.Effect<Owner, never, Scope.Scope>
  /** Switches to a cluster, and logs `why`. Switching to the current cluster only updates its credentials. */
  readonly switchTo: (
    cluster: CheckedCluster,
    reason: ClusterInUse["reason"],
    why: string
  ) => Effect.Effect<void, PulsarError.PulsarError>
}

const clusterGauge = gauge("pulsar_client_cluster", "Clients that use this cluster now")
const switchCounter = counter("pulsar_client_cluster_switches", "Switches from one cluster to another")

const followingLookup = (current: () => Lookup): Lookup => ({
  broker: (...args) => Effect.suspend(() => current().broker(...args)),
  partitions: (...args) => Effect.suspend(() => current().partitions(...args)),
  existingPartitions: (...args) => Effect.suspend(() => current().existingPartitions(...args)),
  reportsMissingTopics: () => current().reportsMissingTopics(),
  topics: (...args) => Effect.suspend(() => current().topics(...args)),
  watchTopics: (...args) => Effect.suspend(() => current().watchTopics(...args)),
  assigned: (...args) => current().assigned(...args),
  named: (...args) => current().named(...args),
  serviceHosts: () => current().serviceHosts(),
  anyBroker: Effect.suspend(() => current().anyBroker),
  migrated: (...args) => current().migrated(...args)
})

export const make = Effect.fnUntraced(function*(
  first: CheckedCluster,
  settings: LinkSettings,
  failoverList: ReadonlyArray<CheckedCluster> = []
): Effect.fn.Return<ActiveCluster, never, Scope.Scope | Transport> {
  const context = yield* Effect.context<Transport>()
  const links = yield* Scope.fork(yield* Effect.scope)
  const open = Effect.fnUntraced(function*(cluster: CheckedCluster) {
    const scope = yield* Scope.fork(links)
    const show = metered({ service_url: cluster.serviceUrl }, (meter) => meter.gauge(clusterGauge, () => 1))
    return { scope, link: yield* Scope.provide(Effect.andThen(show, makeLink(cluster, settings)), scope) }
  })
  let current = yield* open(first)
  let isClosed = false
  let owners = 0
  yield* Effect.addFinalizer(() => Effect.sync(() => isClosed = true))
  const inUse = yield* SubscriptionRef.make<ClusterInUse>({
    serviceUrl: first.serviceUrl,
    previous: undefined,
    reason: "start"
  })
  const listeners = new Set<(change: ClusterSwitch) => void>()
  const listed = new Map(failoverList.map((cluster) => [cluster.key, cluster]))
  const switching = yield* Semaphore.make(1)

  const switchTo = Effect.fnUntraced(function*(to: CheckedCluster, reason: ClusterInUse["reason"], why: string) {
    if (isClosed) {
      return yield* PulsarError.alreadyClosed("switchTo", "the client is closed")
    }
    const { link, scope } = current
    const from = link.cluster
    if (listed.has(to.key)) listed.set(to.key, to)
    if (to.key === from.key) return link.update(to)
    const direction = { from: from.serviceUrl, to: to.serviceUrl }
    yield* logWarning(
      "cluster_switched",
      undefined,
      `switching from the cluster ${direction.from} to ${direction.to}: ${why}`
    )
    const message = `the client has switched from the cluster ${direction.from} to ${direction.to}`
    const error = PulsarError.make("connection", new PulsarError.ConnectionError({ message }))

    const coordinators = [link.coordinators, link.scalableCoordinators]
    for (const kind of coordinators) yield* kind.leave(message)
    current = yield* open(to)
    // Copy the listeners before failing the connections. Code that sees that failure may open new sessions at once, and
    // those have no state of the old cluster to drop.
    const sessions = [...listeners]
    for (const kind of coordinators) kind.abandon(message)
    link.pool.abandon(error)
    for (const forget of sessions) forget({ from, to })
    link.left.resolve(Effect.void)

    yield* updateMetric(switchCounter, 1, direction)
    yield* SubscriptionRef.set(inUse, { serviceUrl: direction.to, previous: direction.from, reason })
    yield* Scope.close(scope, Exit.void)
  })

  return {
    get link() {
      return current.link
    },
    lookup: { ...followingLookup(() => current.link.lookup), clusterKey: () => current.link.cluster.key },
    changes: SubscriptionRef.changes(inUse),
    hasStandby: listed.size > 1,
    listed: (key) => listed.get(key),
    onSwitch: (forget) =>
      Effect.acquireRelease(
        Effect.sync(() => void listeners.add(forget)),
        () => Effect.sync(() => listeners.delete(forget))
      ),
    newOwner: Effect.acquireRelease(Effect.sync(() => owners++), (owner) => current.link.pool.release(owner)),
    switchTo: (...args) =>
      switchTo(...args).pipe(Effect.uninterruptible, switching.withPermit, Effect.setContext(context))
  }
})

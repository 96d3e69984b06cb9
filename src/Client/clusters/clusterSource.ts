/**
 * Selects a client's cluster: from a fixed service URL, automatic failover, a Stream, or a call of `switchTo`.
 */
import * as Cause from "effect/Cause"
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import type { Cluster, Failover } from "../../Clusters.ts"
import { unwrapUnknown } from "../../internal/unwrapUnknown.ts"
import { tooLate } from "../../internal/withTimeLimit.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Transport } from "../../Transport.ts"
import { logWarning } from "../../Warnings/log.ts"
import * as ServerError from "../connection/serverError.ts"
import { keyOf } from "../lookup/serviceUrl.ts"
import * as ActiveCluster from "./activeCluster.ts"
import { checkCluster, type LinkSettings } from "./clusterLink.ts"
import { defaultProbeTopic, makeProbe } from "./clusterProbe.ts"
import { checkFailover, runFailover } from "./failover.ts"

interface Source extends Cluster {
  /** The client's option `clusters`, which replaces `serviceUrl`. */
  readonly clusters: Failover | Stream.Stream<Cluster, unknown> | undefined
}

const invalid = (message: string) => PulsarError.invalidConfig("client", message)

const noCluster = "the option clusters gave no cluster"

/** Waits for the Stream's first cluster, and switches to each later one. */
const followStream = Effect.fnUntraced(function*(clusters: Stream.Stream<Cluster, unknown>, settings: LinkSettings) {
  const first = yield* Deferred.make<Cluster, PulsarError.PulsarError>()
  const started = yield* Deferred.make<ActiveCluster.ActiveCluster>()
  const failStart = (why: string) => Deferred.fail(first, invalid(`${noCluster}: ${why}`))
  const follow = Effect.fnUntraced(
    function*(cluster: Cluster) {
      if (yield* Deferred.succeed(first, cluster)) return
      const active = yield* Deferred.await(started)
      yield* active.switchTo(yield* checkCluster(cluster), "requested", "the option clusters names it")
    },
    Effect.catch(({ reason }) => logWarning("cluster_source_failed", undefined, `${noCluster}: ${reason.message}`))
  )
  yield* Stream.runForEach(clusters, follow).pipe(
    Effect.matchCauseEffect({
      onSuccess: () => failStart("its Stream is empty"),
      onFailure: (cause) =>
        Deferred.isDoneUnsafe(first)
          ? logWarning("cluster_source_failed", undefined, `${noCluster}, and its Stream has ended`, cause)
          : Effect.asVoid(failStart(String(unwrapUnknown(Cause.squash(cause)))))
    }),
    Effect.forkScoped({ startImmediately: true })
  )
  const cluster = yield* Effect.timeoutOrElse(Deferred.await(first), {
    duration: settings.connections.operationTimeout,
    orElse: () => Effect.andThen(failStart("its Stream was silent for the operationTimeout"), Deferred.await(first))
  })
  const active = yield* ActiveCluster.make(yield* checkCluster(cluster), settings)
  yield* Deferred.succeed(started, active)
  return active
})

/**
 * Validates the cluster options, starts with their first cluster, and follows later switches until the scope closes.
 */
export const openClusters = Effect.fnUntraced(function*(
  source: Source,
  settings: LinkSettings
): Effect.fn.Return<ActiveCluster.ActiveCluster, PulsarError.PulsarError, Scope.Scope | Transport> {
  if (source.clusters === undefined) return yield* ActiveCluster.make(yield* checkCluster(source), settings)
  const beside = (["serviceUrl", "auth", "tls"] as const).find((name) => source[name] !== undefined)
  if (beside !== undefined) {
    return yield* invalid(`both clusters and ${beside} are set; give each cluster its own ${beside}`)
  }
  const { clusters } = source
  if (Stream.isStream(clusters)) return Object.assign(yield* followStream(clusters, settings), { hasSeveral: true })
  if (clusters?._tag !== "Failover") {
    return yield* invalid("clusters must be Clusters.failover([...]), Clusters.poll(effect) or a Stream")
  }
  const failover = yield* checkFailover(clusters, settings)
  const active = yield* ActiveCluster.make(failover.clusters[0], settings, failover.clusters)
  if (failover.clusters.length === 1) return active
  active.hasSeveral = true
  active.failoverMillis = failover.failoverMillis + 2 * (failover.intervalMillis + Duration.toMillis(failover.timeout))
  yield* Effect.forkScoped(runFailover(active, failover))
  return active
})

/**
 * Implements `switchTo`: switches, and waits until the new cluster answers. Settings that `to` omits come from the
 * failover list.
 */
export const switchByHand = Effect.fnUntraced(
  function*(active: ActiveCluster.ActiveCluster, to: Cluster, settings: LinkSettings) {
    const { connectTimeout, operationTimeout } = settings.connections
    const listed = active.listed(keyOf(to.serviceUrl))
    const cluster = yield* checkCluster({
      serviceUrl: to.serviceUrl,
      auth: to.auth ?? listed?.auth,
      tls: to.tls ?? listed?.tls,
      listenerName: to.listenerName ?? listed?.listenerName
    })
    yield* active.switchTo(cluster, "requested", "switchTo was called")
    const probe = yield* makeProbe(() => cluster, { ...settings, topic: defaultProbeTopic, timeout: connectTimeout })
    let failure = tooLate("switchTo", operationTimeout)
    yield* probe.pipe(
      Effect.tapError((error) => Effect.sync(() => failure = error)),
      Effect.retry({
        while: (error) => ServerError.retryPolicyOf(error).create === "again",
        schedule: Schedule.spaced(500)
      }),
      Effect.timeoutOrElse({ duration: operationTimeout, orElse: () => Effect.fail(failure) })
    )
  },
  Effect.scoped
)

/**
 * Automatic failover: probes every cluster in rounds, and switches as `failoverPolicy.ts` decides.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Failover } from "../../Clusters.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { isPadded, paddedText } from "../../options/padding.ts"
import * as O from "../../options/rules.ts"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"
import { logWarning } from "../../Warnings/log.ts"
import type { ActiveCluster } from "./activeCluster.ts"
import { checkCluster, type CheckedCluster, type LinkSettings } from "./clusterLink.ts"
import { defaultProbeTopic, makeProbe, type ProbeSettings } from "./clusterProbe.ts"
import { afterProbe, chooseCluster, type Delays, type Health, pauseMillis } from "./failoverPolicy.ts"
import { clusterRules } from "./optionRules.ts"

interface Settings extends Delays, ProbeSettings {
  readonly clusters: ReadonlyArray<CheckedCluster>
  readonly intervalMillis: number
}

const invalid = (message: string) => PulsarError.invalidConfig("client", `Clusters.failover: ${message}`)

const rules = O.struct<Failover>()({
  _tag: O.parsedElsewhere<string>(),
  clusters: O.required(O.listOf(clusterRules)),
  failoverDelay: O.withDefault(O.duration, "30 seconds"),
  switchBackDelay: O.withDefault(O.duration, "60 seconds"),
  checkInterval: O.withDefault(O.positiveDuration, "10 seconds"),
  probeTimeout: O.withDefault(O.positiveDuration, "3 seconds"),
  probeTopic: O.withDefault(O.text, defaultProbeTopic)
})

export const checkFailover = Effect.fnUntraced(function*(
  given: Failover,
  { connections, lookups }: LinkSettings
): Effect.fn.Return<Settings, PulsarError.PulsarError> {
  const options = yield* Effect.mapError(
    O.check(rules, given, { operation: "Clusters.failover" }),
    ({ reason }) => invalid(reason.message)
  )
  const clusters = yield* Effect.forEach(
    options.clusters,
    (cluster, i) =>
      Effect.mapError(checkCluster(cluster), ({ reason }) => invalid(`cluster ${i + 1}: ${reason.message}`))
  )
  if (clusters.length === 0) return yield* invalid("the list of clusters is empty")
  const twice = clusters.find(({ key }, i) => clusters.findIndex((other) => other.key === key) < i)
  if (twice !== undefined) return yield* invalid(`${twice.serviceUrl} is in the list twice`)
  const topic = TopicName.parse(options.probeTopic)
  if (topic._tag === "Failure") return yield* invalid(`probeTopic: ${topic.failure}`)
  if (isPadded(topic.success.topic)) return yield* invalid(`probeTopic ${paddedText(options.probeTopic)}`)
  return {
    clusters,
    connections,
    lookups,
    topic: TopicName.format(topic.success),
    timeout: options.probeTimeout,
    intervalMillis: Duration.toMillis(options.checkInterval),
    failoverMillis: Duration.toMillis(options.failoverDelay),
    switchBackMillis: Duration.toMillis(options.switchBackDelay)
  }
})

/** Creates the health check of one cluster. `check` probes it, and logs when it goes down or comes back. */
const watchCluster = Effect.fnUntraced(function*(cluster: () => CheckedCluster, settings: ProbeSettings) {
  const { key, serviceUrl } = cluster()
  const clock = yield* Clock.Clock
  const probe = yield* makeProbe(cluster, settings)
  let health: Health | undefined
  const check = Effect.gen(function*() {
    const began = monotonicMillis(clock)
    // A defect in a transport or a credential supplier counts as a failed probe, and must not stop the failover loop.
    const { problem, wasBroken } = yield* Effect.matchCause(probe, {
      onSuccess: ({ wasBroken }) => ({ problem: undefined, wasBroken }),
      onFailure: (cause) => ({ problem: Cause.prettyErrors(cause)[0].message, wasBroken: false })
    })
    const isUp = problem === undefined
    if (isUp !== (health?.isUp ?? true)) {
      yield* isUp
        ? Effect.logInfo(`the cluster ${serviceUrl} is up again`)
        : logWarning("cluster_probe_failed", undefined, `the cluster ${serviceUrl} fails its probe: ${problem}`)
    }
    health = afterProbe(health, isUp, wasBroken, began)
    return { ...health, problem }
  })
  return { key, cluster, check }
})

/** Probes the clusters and switches between them, until it is interrupted. */
export const runFailover = Effect.fnUntraced(function*(active: ActiveCluster, settings: Settings) {
  const clock = yield* Clock.Clock
  const listed = yield* Effect.forEach(
    settings.clusters,
    ({ key }) => watchCluster(() => active.listed(key)!, settings)
  )

  // Fail over sooner at startup. Otherwise creating producers during an outage would time out before the switch.
  const startMillis = Math.min(settings.failoverMillis, Duration.toMillis(settings.connections.operationTimeout) / 3)
  let delays: Delays = { ...settings, failoverMillis: startMillis }

  const untilSwitch = Effect.gen(function*() {
    const { link } = active
    const usedSince = monotonicMillis(clock)
    const isInUse = ({ key }: (typeof listed)[number]) => key === link.cluster.key
    // If the application has switched by hand to a cluster outside the failover list, probe it too, as the least
    // preferred.
    const watched = listed.some(isInUse) ? listed : [...listed, yield* watchCluster(() => link.cluster, settings)]
    const current = watched.findIndex(isInUse)
    while (active.link === link) {
      const health = yield* Effect.forEach(watched, ({ check }) => check, { concurrency: "unbounded" })
      const chosen = chooseCluster(health, current, usedSince, delays, monotonicMillis(clock))
      if (health[chosen].isUp) delays = settings
      if (chosen !== current && !link.coordinators.isLeft) {
        const { problem } = health[current]
        yield* problem === undefined
          ? active.switchTo(watched[chosen].cluster(), "switchBack", "the preferred cluster is up")
          : active.switchTo(watched[chosen].cluster(), "failover", problem)
      }
      active.hasStandby = health.some(({ isUp }, index) => isUp && index !== chosen)
      yield* Effect.sleep(pauseMillis(health[chosen], delays, settings.intervalMillis, monotonicMillis(clock)))
    }
  })
  return yield* Effect.forever(Effect.scoped(untilSwitch))
}, Effect.scoped)

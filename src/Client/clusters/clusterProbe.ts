/**
 * Probes whether a cluster is up: one of its hosts must accept the credentials and answer a lookup. An open port is not
 * enough, because a load balancer in front of dead brokers has one too.
 *
 * Every probe opens a new connection and keeps it until the next probe, so an outage between two probes is detected.
 * A web server closes idle connections, so with an `http://` URL only the probes themselves count.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import * as Frame from "../../Protocol/frame.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { Transport } from "../../Transport.ts"
import * as Connection from "../connection/connection.ts"
import { unanswered } from "../connection/connectionErrors.ts"
import { isMissingListener } from "../connection/serverError.ts"
import type { HostPort } from "../lookup/serviceUrl.ts"
import { type CheckedCluster, type LinkSettings, openRest } from "./clusterLink.ts"

export const defaultProbeTopic = "persistent://public/default/effect-pulsar-probe"

/**
 * If a probe ends this long after its timeout, this process was stalled, and the failure says nothing about the host.
 */
const overdueMillis = 1000

export interface ProbeSettings extends Pick<LinkSettings, "connections" | "lookups"> {
  readonly topic: string
  /** The time limit for probing one host. */
  readonly timeout: Duration.Duration
}

/** One probe, which fails if the cluster is down. `wasBroken` means that the previous probe's connection was lost. */
export type Probe = Effect.Effect<{ readonly wasBroken: boolean }, PulsarError, Transport>

/**
 * Whether a failed lookup still proves that the cluster is usable, as "topic not found" does. A rejection of the
 * client's `listenerName` doesn't, because no lookup would work there.
 */
const provesBrokerUp = (error: PulsarError): boolean =>
  ["TopicNotFoundError", "AuthorizationError", "NotAllowedError"].includes(error.reason._tag) &&
  !isMissingListener(error)

/** Creates the probe for one service URL. `cluster` returns its current settings. */
export const makeProbe = Effect.fnUntraced(function*(
  cluster: () => CheckedCluster,
  { connections, lookups, timeout, topic }: ProbeSettings
): Effect.fn.Return<Probe, never, Scope.Scope> {
  const clock = yield* Clock.Clock
  const parent = yield* Scope.fork(yield* Effect.scope)
  let scope = yield* Scope.fork(parent)
  let kept: Connection.Connection | undefined
  /** The hosts to probe, starting with the one that answered last. */
  let hosts: ReadonlyArray<HostPort> = cluster().url.hosts

  const lookUp = Effect.fnUntraced(function*(address: HostPort) {
    const rest = yield* openRest(cluster, { connections, lookups })
    if (rest !== undefined) return yield* rest.probe(address, topic)
    const { auth, listenerName = lookups.listenerName, tls } = cluster()
    kept = yield* Connection.make({ ...connections, address, auth, tls, proxyToBroker: undefined, onLost: () => {} })
    yield* kept.request("lookup", undefined, (requestId) => ({
      type: Frame.CommandType.LOOKUP,
      lookupTopic: { topic, requestId, advertisedListenerName: listenerName }
    }))
  })

  const ask = Effect.fnUntraced(function*(address: HostPort) {
    yield* Scope.close(scope, Exit.void)
    scope = yield* Scope.fork(parent)
    yield* Effect.catchIf(Scope.provide(lookUp(address), scope), provesBrokerUp, () => Effect.void)
    hosts = [address, ...hosts.filter((host) => host !== address)]
  }, Effect.timeoutOrElse({ duration: timeout, orElse: () => Effect.fail(unanswered("probe", undefined, timeout)) }))

  const askAgainIfOverdue = (address: HostPort) =>
    Effect.suspend(() => {
      const overdueAt = monotonicMillis(clock) + Duration.toMillis(timeout) + overdueMillis
      return Effect.catchIf(ask(address), () => monotonicMillis(clock) > overdueAt, () => ask(address))
    })

  return Effect.suspend(() => {
    const wasBroken = kept?.lost !== undefined
    return Effect.as(Effect.firstSuccessOf(hosts.map(askAgainIfOverdue)), { wasBroken })
  })
})

/**
 * Finds out whether a cluster is up: one of its hosts accepts the credentials and answers a lookup. An open port is not
 * enough, because a load balancer in front of dead brokers has one too.
 *
 * Every check dials a connection of its own. That connection stays open until the next check, so a break between two checks
 * is noticed.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import * as Frame from "../Protocol/frame.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { Transport } from "../Transport.ts"
import type { CheckedCluster, LinkSettings } from "./clusterLink.ts"
import * as Connection from "./connection.ts"
import { unanswered } from "./connectionErrors.ts"
import { isOfMissingListener } from "./serverError.ts"
import type { HostPort } from "./serviceUrl.ts"

export const defaultProbeTopic = "persistent://public/default/effect-pulsar-probe"

/** An attempt that ends so long after its time limit was held up by this process, and says nothing of the host. */
const overdueMillis = 1000

export interface ProbeSettings extends Pick<LinkSettings, "connections" | "lookups"> {
  readonly topic: string
  /** For each host. */
  readonly timeout: Duration.Duration
}

/** One check. It fails when the cluster is down. `wasBroken`: the connection of the check before was lost. */
export type Probe = Effect.Effect<{ readonly wasBroken: boolean }, PulsarError, Transport>

/** A refusal that shows a working broker. A cluster without the client's listener is of no use to it. */
const isAnswer = (error: PulsarError): boolean =>
  ["TopicNotFoundError", "AuthorizationError", "NotAllowedError"].includes(error.reason._tag) &&
  !isOfMissingListener(error)

/** `cluster` gives the present settings for one service URL. */
export const makeProbe = Effect.fnUntraced(function*(
  cluster: () => CheckedCluster,
  { connections, lookups, timeout, topic }: ProbeSettings
): Effect.fn.Return<Probe, never, Scope.Scope> {
  const clock = yield* Clock.Clock
  const parent = yield* Scope.fork(yield* Effect.scope)
  let scope = yield* Scope.fork(parent)
  let kept: Connection.Connection | undefined
  /** The host that answered last stands first. */
  let hosts: ReadonlyArray<HostPort> = cluster().url.hosts

  const ask = Effect.fnUntraced(function*(address: HostPort) {
    yield* Scope.close(scope, Exit.void)
    scope = yield* Scope.fork(parent)
    const { auth, listenerName = lookups.listenerName, tls } = cluster()
    const options = { ...connections, address, auth, tls, proxyToBroker: undefined, onLost: () => {} }
    kept = yield* Scope.provide(Connection.make(options), scope)
    yield* kept.request("lookup", undefined, (requestId) => ({
      type: Frame.CommandType.LOOKUP,
      lookupTopic: { topic, requestId, advertisedListenerName: listenerName }
    })).pipe(Effect.catchIf(isAnswer, () => Effect.void))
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

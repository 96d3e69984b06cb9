/**
 * Sends a request to the hosts of a service URL, in the order that `serviceHosts.ts` chooses.
 */
import * as Effect from "effect/Effect"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Target } from "../connection/connectionPool.ts"
import * as ServerError from "../connection/serverError.ts"
import * as ServiceHosts from "./serviceHosts.ts"

/** The service hosts of a cluster, with their recent failures. */
export interface Cluster {
  hosts: ServiceHosts.ServiceHosts
}

/** The redirects that a lookup has followed. After a redirect, an unreachable broker isn't the service host's fault. */
export interface Path {
  redirects: number
}

export const redirectLoop = (operation: string, topic: string, limit: number): PulsarError.PulsarError => {
  const message = `gave up after ${limit} redirects; the brokers send each other the question`
  return PulsarError.make(operation, new PulsarError.ServiceNotReadyError({ message }), topic)
}

const outcomeOf = (error: PulsarError.PulsarError, { redirects }: Path): ServiceHosts.Outcome => {
  const isShutOut = error.operation === "connect" && error.reason._tag === "AuthorizationError"
  if (redirects === 0 && (isShutOut || ServerError.isHostFailure(error))) return "failed"
  // A permanent error (rejected credentials, a missing topic) would be the same on every host, so it is no reason to
  // try another host.
  return error.isRetryable ? "refused" : "answered"
}

/** Tries a request on one service host after another, until one responds. It fails when each host has failed once. */
export const anyHost = <A, R = never>(
  cluster: Cluster,
  attempt: (target: Target, path: Path) => Effect.Effect<A, PulsarError.PulsarError, R>
): Effect.Effect<A, PulsarError.PulsarError, R> =>
  Effect.clockWith((clock) => {
    const note = (host: number, outcome: ServiceHosts.Outcome) => {
      cluster.hosts = ServiceHosts.after(cluster.hosts, host, outcome, monotonicMillis(clock))
    }
    const tryHosts = ([host, ...others]: ReadonlyArray<number>): Effect.Effect<A, PulsarError.PulsarError, R> => {
      const path: Path = { redirects: 0 }
      return Effect.matchEffect(
        attempt({ address: cluster.hosts.addresses[host], proxyToBroker: undefined }, path),
        {
          onSuccess: (answer) => {
            note(host, "answered")
            return Effect.succeed(answer)
          },
          onFailure: (error) => {
            note(host, outcomeOf(error, path))
            const isOfNoUse = cluster.hosts.failedAt[host] !== undefined
            return isOfNoUse && others.length > 0 ? tryHosts(others) : Effect.fail(error)
          }
        }
      )
    }
    return tryHosts(ServiceHosts.inOrder(cluster.hosts, monotonicMillis(clock)))
  })

/**
 * Finds the way to a broker that no lookup names: a scalable topic's controller, or a transaction coordinator.
 *
 * Pulsar 5.0.1 names both by their inner addresses, whatever the client's listener, and the controller never by its TLS address. Every
 * other broker refuses their requests, so the client asks the brokers that it can reach until one accepts. That search can go when all
 * supported brokers name the address of the client's listener.
 */
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as PulsarError from "../../PulsarError.ts"
import type { Connection } from "../connection/connection.ts"
import type { Target } from "../connection/connectionPool.ts"
import * as ServiceUrl from "../lookup/serviceUrl.ts"
import type { Client } from "./brokerWatch.ts"

export interface Search {
  readonly operation: string
  readonly topic: string | undefined
  /** What the broker is, for an error. */
  readonly role: string
  /** The URLs by which the cluster names it. Either may be empty. */
  readonly url: string
  readonly tlsUrl: string
  /** Topics whose owners are worth asking. */
  readonly neighbours: Iterable<string>
  /** A request that only this broker accepts, and that can be repeated. */
  readonly ask: (connection: Connection) => Effect.Effect<unknown, PulsarError.PulsarError>
}

/** How long a silent address holds up the next one. Its answer still counts afterwards. */
const headStartMillis = 1000

const brokerOf = ({ address, proxyToBroker }: Target): string => proxyToBroker ?? ServiceUrl.format(address)

const port = /:\d+$/

/** The ways to try, the likeliest first. An inner address comes after those that are known to work. */
function* waysTo(
  { neighbours, tlsUrl, url }: Search,
  { lookup, pool }: Pick<Client, "lookup" | "pool">
): Generator<Effect.Effect<Target, PulsarError.PulsarError>> {
  const known = pool.scalableBrokers()
  const host = url.replace("pulsar://", "").replace(port, "")
  // The brokers of a cluster usually have the same TLS port.
  const likelyTlsUrls = tlsUrl === "" && host !== ""
    ? known.map((it) => `pulsar+ssl://${host}${port.exec(brokerOf(it))}`)
    : []
  const targets = [
    ...known.filter((it) => brokerOf(it).replace(port, "") === host),
    ...known,
    ...lookup.serviceHosts(),
    ...[...likelyTlsUrls, tlsUrl].map((it) => lookup.named(url, it))
  ]
  for (const target of targets) if (target !== undefined) yield Effect.succeed(target)
  for (const topic of neighbours) yield lookup.broker(topic)
}

export const findBroker = Effect.fnUntraced(
  function*(
    search: Search,
    client: Pick<Client, "lookup" | "pool">
  ): Effect.fn.Return<Target, PulsarError.PulsarError> {
    const { ask, operation, role, tlsUrl, topic, url } = search
    const named = client.lookup.named(url, tlsUrl)
    if (named !== undefined && client.pool.scalableBrokers().some((it) => brokerOf(it) === brokerOf(named))) {
      return named
    }

    const found = Deferred.makeUnsafe<Target, PulsarError.PulsarError>()
    const tried = new Set<string>()
    const failures = new Set<string>()
    const attempt = Effect.fnUntraced(
      function*(target: Target) {
        if (tried.has(brokerOf(target))) return
        tried.add(brokerOf(target))
        const connection = yield* client.pool.get(target)
        if (!connection.knowsScalableTopics) return
        // A refusal that is not retryable, such as a missing permission, is the same on every broker.
        yield* Effect.tapError(
          ask(connection),
          (error) => error.isRetryable ? Effect.void : Deferred.fail(found, error)
        )
        yield* Deferred.succeed(found, target)
      },
      Effect.scoped,
      Effect.catch(({ reason }) => Effect.sync(() => void failures.add(reason.message)))
    )
    const tryAll = Effect.gen(function*() {
      const attempts: Array<Fiber.Fiber<void, unknown>> = []
      for (const way of waysTo(search, client)) {
        if (Deferred.isDoneUnsafe(found)) break
        attempts.push(yield* Effect.forkChild(Effect.flatMap(way, attempt)))
        yield* Effect.timeoutOption(Fiber.await(attempts.at(-1)!), headStartMillis)
      }
      yield* Fiber.awaitAll(attempts)
      const message = `no broker that this client can reach has answered as ${role}${url && `, which is ${url}`} ` +
        `(${[...failures].slice(0, 3).join("; ")}); if that broker runs, add its address to serviceUrl`
      yield* Deferred.fail(found, PulsarError.make(operation, new PulsarError.ServiceNotReadyError({ message }), topic))
    })
    return yield* Effect.raceFirst(Deferred.await(found), Effect.andThen(tryAll, Effect.never))
  }
)

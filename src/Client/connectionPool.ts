/**
 * One connection per broker, shared by everything that talks to it, dialled when first needed. An owner has its own
 * connection to each broker instead.
 *
 * A connection that is lost leaves the pool in the same moment, so the next `get` dials anew while old borrowers see
 * theirs fail. One that nobody borrows is closed after `connectionMaxIdle`.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as RcMap from "effect/RcMap"
import * as Scope from "effect/Scope"
import type * as Auth from "../Auth.ts"
import { resolve } from "../internal/callUserCode.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Transport } from "../Transport.ts"
import * as BrokerVersion from "./brokerVersion.ts"
import * as Connection from "./connection.ts"
import * as Errors from "./connectionErrors.ts"
import * as ServiceUrl from "./serviceUrl.ts"

/** What all connections of a client have in common. */
export interface Options {
  /** The hosts of the service URL. Every other address comes from a broker. */
  readonly serviceHosts: ReadonlyArray<ServiceUrl.HostPort>
  readonly tls: Connection.ConnectionOptions["tls"]
  readonly auth: Auth.Auth
  readonly connectTimeout: Duration.Duration
  readonly operationTimeout: Duration.Duration
  readonly keepAliveInterval: Duration.Duration
  readonly connectionMaxIdle: Duration.Duration
  readonly clientVersion: string
}

/** Where a broker is: what to dial, and the broker behind it when that is a proxy. */
export interface Target {
  readonly address: ServiceUrl.HostPort
  readonly proxyToBroker: string | undefined
}

/** Stands for a producer or consumer with the option `dedicatedConnection`. */
export type Owner = number

export interface ConnectionPool {
  /** What waits until the next connection is made, to whomever; counted from this call on. */
  readonly nextConnection: () => Effect.Effect<void>
  /** Ends every connection with this error, at once. Later calls of `get` fail with it too. */
  readonly abandon: (error: PulsarError.PulsarError) => void
  /** Tests every connection soon, and ends those that don't answer. */
  readonly recheck: () => void
  /** How many there are, those that are being made among them. */
  readonly size: () => number
  /** The connection to a broker, held until the caller's scope closes. Fails at once when the pool's scope has closed. */
  readonly get: (
    target: Target,
    owner?: Owner
  ) => Effect.Effect<Connection.Connection, PulsarError.PulsarError, Scope.Scope>
  /** Adds the origin of the target's address to a failure to reach it. `get` does that to its own failures. */
  readonly explain: (target: Target, error: PulsarError.PulsarError) => PulsarError.PulsarError
  /** Closes an owner's connections, without the wait of `connectionMaxIdle`. */
  readonly release: (owner: Owner) => Effect.Effect<void>
}

const nameOf = (target: Target, owner: Owner | undefined): string =>
  `${owner ?? ""}/${target.proxyToBroker ?? ""}@${ServiceUrl.format(target.address)}`

/**
 * One connection's place, from its dialling to its end. It is the key in the map and never used again: what belongs to
 * a connection that is gone (a failure that is still cached, an end that takes its time) can't hit the one after it.
 */
interface Place {
  /** The map compares keys by what they hold; this tells one connection from the next. */
  readonly serial: number
  readonly target: Target
  readonly owner: Owner | undefined
}

export const make = Effect.fnUntraced(function*(
  options: Options
): Effect.fn.Return<ConnectionPool, never, Scope.Scope | Transport> {
  const context = yield* Effect.context<Transport>()
  const runFork = Effect.runForkWith(context)
  const places = new Map<string, Place>()
  const open = new Set<Connection.Connection>()
  let abandoned: PulsarError.PulsarError | undefined
  let serial = 0
  let made = Deferred.makeUnsafe<void>()
  let hasWarnedOfVersion = false
  const checkVersion = ({ name, serverVersion }: Connection.Connection): Effect.Effect<void> => {
    if (hasWarnedOfVersion || !BrokerVersion.isBefore(serverVersion, BrokerVersion.oldestSupported)) return Effect.void
    hasWarnedOfVersion = true
    return Effect.logWarning(
      `${name} (${serverVersion}) is older than the oldest supported Pulsar, ${BrokerVersion.oldestSupported}; ` +
        "it may ignore options without an error, so upgrade it"
    )
  }
  const written = new Set(options.serviceHosts.map((host) => ServiceUrl.format(host).toLowerCase()))
  const explain: ConnectionPool["explain"] = (target, error) => {
    const address = ServiceUrl.format(target.address)
    return written.has(address.toLowerCase()) ? error : Errors.ofAdvertised(address, error)
  }
  const leave = (place: Place): void => {
    const name = nameOf(place.target, place.owner)
    if (places.get(name) === place) places.delete(name)
  }
  const connections: RcMap.RcMap<Place, Connection.Connection, PulsarError.PulsarError> = yield* RcMap.make({
    lookup: (place: Place) =>
      Effect.gen(function*() {
        const connection = yield* Connection.make({
          ...options,
          ...place.target,
          onLost: () => {
            leave(place)
            runFork(RcMap.invalidate(connections, place))
          }
        }).pipe(Effect.mapError((error) => explain(place.target, error)))
        if (abandoned !== undefined) connection.die(abandoned)
        yield* Effect.acquireRelease(Effect.sync(() => open.add(connection)), () =>
          Effect.sync(() => open.delete(connection)))
        // Added last, so it runs first when the connection is closed for being idle: closing may take a moment, and
        // nobody should get it meanwhile.
        yield* Effect.addFinalizer(() =>
          Effect.sync(() => leave(place))
        )
        yield* checkVersion(connection)
        const before = made
        made = Deferred.makeUnsafe()
        resolve(before, Effect.void)
        return connection
      }).pipe(
        // RcMap would prefer the services of whoever happens to ask first, such as another Transport.
        Effect.provideContext(Context.omit(Scope.Scope)(context))
      ),
    idleTimeToLive: options.connectionMaxIdle
  })
  let closed = false
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      closed = true
    })
  )
  const closedError = () =>
    Effect.fail(
      abandoned ?? PulsarError.make("connect", new PulsarError.AlreadyClosedError({ message: "the client is closed" }))
    )
  return {
    nextConnection: () => Deferred.await(made),
    abandon: (error) => {
      closed = true
      abandoned = error
      for (const connection of open) connection.die(error)
    },
    recheck: () => open.forEach((connection) => connection.recheck()),
    size: () => places.size,
    explain,
    release: (owner) =>
      Effect.suspend(() =>
        Effect.forEach(
          [...places.values()].filter((place) => place.owner === owner),
          (place) => RcMap.invalidate(connections, place),
          { concurrency: "unbounded", discard: true }
        )
      ),
    get: (target, owner) =>
      Effect.suspend(() => {
        if (closed) return closedError()
        const name = nameOf(target, owner)
        let place = places.get(name)
        if (place === undefined) {
          place = { serial: serial++, target, owner }
          places.set(name, place)
        }
        return RcMap.get(connections, place)
      }).pipe(
        // Closed while it dialled: for the map that is an interruption, but nobody interrupted the caller.
        Effect.catchCauseIf((cause) => abandoned !== undefined || (closed && Cause.hasInterrupts(cause)), closedError),
        // Lost between its last sign of life and now: a later attempt finds a fresh one.
        Effect.tap((connection) => connection.lost === undefined ? Effect.void : Effect.fail(connection.lost))
      )
  }
})

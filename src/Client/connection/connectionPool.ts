/**
 * The connection pool: one shared connection per broker, opened on first use. A producer or consumer with
 * `dedicatedConnection` has its own connection to each broker instead.
 *
 * A lost connection leaves the pool immediately, so the next `get` opens a new one while the old one's users see it
 * fail. An unused connection is closed after `connectionMaxIdle`.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as RcMap from "effect/RcMap"
import * as Scope from "effect/Scope"
import { Completion } from "../../internal/completion.ts"
import { isLoopback } from "../../internal/loopback.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Transport } from "../../Transport.ts"
import { logWarning } from "../../Warnings/log.ts"
import * as BrokerVersion from "../brokerVersion.ts"
import * as ServiceUrl from "../lookup/serviceUrl.ts"
import * as Connection from "./connection.ts"
import * as Errors from "./connectionErrors.ts"

/** The settings that all connections of a client share. */
export interface Options extends Omit<Connection.ConnectionOptions, keyof Target | "onLost"> {
  /** The hosts of the service URL. Every other address comes from a broker. */
  readonly serviceHosts: ReadonlyArray<ServiceUrl.HostPort>
  readonly connectionMaxIdle: Duration.Duration
}

/** How to reach a broker: the address to connect to and, if that address is a proxy, the broker behind it. */
export interface Target {
  readonly address: ServiceUrl.HostPort
  /** With an empty text, a proxy of Pulsar 5 chooses the broker. */
  readonly proxyToBroker: string | undefined
}

/** The id of a producer or consumer that has the option `dedicatedConnection`. */
export type Owner = number

export interface ConnectionPool {
  /** Returns an effect that completes when the pool next opens a connection to any broker, counted from this call. */
  readonly nextConnection: () => Effect.Effect<void>
  /** Ends every connection with this error, at once. Later calls of `get` fail with it too. */
  readonly abandon: (error: PulsarError.PulsarError) => void
  /** Pings every connection soon, and closes those that don't answer. */
  readonly recheck: () => void
  /** The number of connections in the pool, including those still connecting. */
  readonly size: () => number
  /** False while the pool has a connection to a broker that is too old to report a missing topic. */
  readonly reportsMissingTopics: () => boolean
  /** The ways of the open connections to brokers that have scalable topics. */
  readonly scalableBrokers: () => ReadonlyArray<Target>
  /** The connection to a broker, held until the caller's scope closes. Fails at once when the pool's scope has closed. */
  readonly get: (
    target: Target,
    owner?: Owner
  ) => Effect.Effect<Connection.Connection, PulsarError.PulsarError, Scope.Scope>
  /**
   * If the target's address came from a lookup, adds that fact to a connection error. `get` does this for its own
   * errors.
   */
  readonly explain: (target: Target, error: PulsarError.PulsarError) => PulsarError.PulsarError
  /** Closes an owner's dedicated connections without waiting for `connectionMaxIdle`. */
  readonly release: (owner: Owner) => Effect.Effect<void>
}

const nameOf = (target: Target, owner: Owner | undefined): string =>
  `${owner ?? ""}/${target.proxyToBroker}@${ServiceUrl.format(target.address)}`

/**
 * The RcMap key of one connection. A key is never reused, so the remains of an old connection (a cached failure, a slow
 * close) can't affect its successor.
 */
interface ConnectionKey {
  /** RcMap compares keys structurally, so this number distinguishes successive connections to one broker. */
  readonly serial: number
  readonly target: Target
  readonly owner: Owner | undefined
}

export const make = Effect.fnUntraced(function*(
  options: Options
): Effect.fn.Return<ConnectionPool, never, Scope.Scope | Transport> {
  const context = yield* Effect.context<Transport>()
  const runFork = Effect.runForkWith(context)
  const currentKeys = new Map<string, ConnectionKey>()
  const open = new Set<Connection.Connection>()
  let abandoned: PulsarError.PulsarError | undefined
  let serial = 0
  let made = new Completion()
  let hasWarnedOfVersion = false
  const checkVersion = ({ name, serverVersion }: Connection.Connection): Effect.Effect<void> => {
    if (hasWarnedOfVersion || !BrokerVersion.isBefore(serverVersion, BrokerVersion.oldestSupported)) return Effect.void
    hasWarnedOfVersion = true
    return logWarning(
      "broker_too_old",
      undefined,
      `${name} (${serverVersion}) is older than the oldest supported Pulsar, ${BrokerVersion.oldestSupported}; ` +
        "it may ignore options without an error, so upgrade it"
    )
  }
  let hasWarnedOfPassword = false
  const checkPassword = ({ address }: Target): Effect.Effect<void> => {
    const isExposed = options.auth.method === "basic" && options.tls === undefined && !isLoopback(address.host)
    if (hasWarnedOfPassword || !isExposed) return Effect.void
    hasWarnedOfPassword = true
    return logWarning(
      "password_without_tls",
      undefined,
      `the connection to ${ServiceUrl.format(address)} has no TLS, so others can read the password; use pulsar+ssl://`
    )
  }
  const written = new Set(options.serviceHosts.map((host) => ServiceUrl.format(host).toLowerCase()))
  const explain: ConnectionPool["explain"] = (target, error) => {
    const address = ServiceUrl.format(target.address)
    return written.has(address.toLowerCase())
      ? error
      : Errors.ofAdvertised(address, error, options.schemasByRest !== undefined)
  }
  const leave = (key: ConnectionKey): void => {
    const name = nameOf(key.target, key.owner)
    if (currentKeys.get(name) === key) currentKeys.delete(name)
  }
  const connections: RcMap.RcMap<ConnectionKey, Connection.Connection, PulsarError.PulsarError> = yield* RcMap.make({
    lookup: (key: ConnectionKey) =>
      Effect.gen(function*() {
        const connection = yield* Connection.make({
          ...options,
          ...key.target,
          onLost: () => {
            leave(key)
            runFork(RcMap.invalidate(connections, key))
          }
        }).pipe(Effect.mapError((error) => explain(key.target, error)))
        if (abandoned !== undefined) connection.die(abandoned)
        yield* Effect.acquireRelease(
          Effect.sync(() => open.add(connection)),
          () => Effect.sync(() => open.delete(connection))
        )
        // Remove an idle connection from the pool before it closes (the finalizer added last runs first). Closing may
        // take a moment, and `get` must not return the connection meanwhile.
        yield* Effect.addFinalizer(() => Effect.sync(() => leave(key)))
        yield* checkVersion(connection)
        yield* checkPassword(key.target)
        const before = made
        made = new Completion()
        before.resolve(Effect.void)
        return connection
      }).pipe(
        // Pin the pool's own context. RcMap would otherwise use the first caller's services, such as another Transport.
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
      abandoned ?? PulsarError.alreadyClosed("connect", "the client is closed")
    )
  return {
    nextConnection: () => made.await,
    abandon: (error) => {
      closed = true
      abandoned = error
      for (const connection of open) connection.die(error)
    },
    recheck: () => open.forEach((connection) => connection.recheck()),
    size: () => currentKeys.size,
    reportsMissingTopics: () => [...open].every((connection) => connection.reportsMissingTopics),
    scalableBrokers: () =>
      [...open].filter(({ knowsScalableTopics, lost }) => knowsScalableTopics && lost === undefined)
        .map(({ options: { address, proxyToBroker } }) => ({ address, proxyToBroker })),
    explain,
    release: (owner) =>
      Effect.suspend(() =>
        Effect.forEach(
          [...currentKeys.values()].filter((key) => key.owner === owner),
          (key) => RcMap.invalidate(connections, key),
          { concurrency: "unbounded", discard: true }
        )
      ),
    get: (target, owner) =>
      Effect.suspend(() => {
        if (closed) return closedError()
        const name = nameOf(target, owner)
        let key = currentKeys.get(name)
        if (key === undefined) {
          key = { serial: serial++, target, owner }
          currentKeys.set(name, key)
        }
        return RcMap.get(connections, key)
      }).pipe(
        // If the pool closes while connecting, RcMap interrupts the caller. Report that as an error instead.
        Effect.catchCauseIf((cause) => abandoned !== undefined || (closed && Cause.hasInterrupts(cause)), closedError),
        // The connection may have been lost just now. Fail, so that the caller's retry gets a new one.
        Effect.tap((connection) => connection.lost === undefined ? Effect.void : Effect.fail(connection.lost))
      )
  }
})

/**
 * A readiness probe: whether the client's producers and consumers can work.
 *
 * A short outage counts as ready, because brokers move topics in normal operation. Don't use it as a liveness probe,
 * because the client reconnects by itself.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { HttpRouter } from "effect/http/HttpRouter"
import * as Layer from "effect/Layer"
import type { ConnectionState } from "./ConnectionState.ts"
import * as O from "./options/rules.ts"
import { PulsarClient } from "./PulsarClient.ts"

/**
 * The options of {@link isReady}.
 *
 * @category models
 */
export interface Options {
  /** How long a producer or consumer may be without a connection. Default 30 seconds. */
  readonly tolerance?: Duration.Input | undefined
}

/**
 * The options of {@link layer}.
 *
 * @category models
 */
export interface RouteOptions extends Options {
  /** The path of the route. Default `/ready`. */
  readonly path?: `/${string}` | undefined
}

const tolerance = O.withDefault(O.duration, "30 seconds")
const rules = O.struct<Options>()({ tolerance })
const routeRules = O.struct<RouteOptions>()({ tolerance, path: O.withDefault(O.routePath, "/ready") })

const accepts = (state: ConnectionState, tolerance: Duration.Duration): Effect.Effect<boolean> =>
  Effect.map(Clock.currentTimeMillis, (now) =>
    state._tag === "Connecting" || state._tag === "Reconnecting"
      ? now - state.since < Duration.toMillis(tolerance)
      : state._tag === "Connected" || state._tag === "Idle")

/**
 * Tells whether the client is ready. It isn't when a producer or consumer has failed permanently or has had no connection for
 * `tolerance`, or when the client is closed. A client without producers and consumers is ready. It sends no request.
 *
 * A producer that waits for exclusive access has no connection, and so makes its client unready. Give a standby's
 * producer a client of its own.
 *
 * @category getters
 */
export const isReady = Effect.fnUntraced(function*(
  options?: Options
): Effect.fn.Return<boolean, never, PulsarClient> {
  const { connection } = yield* PulsarClient
  const { tolerance } = yield* Effect.orDie(O.check(rules, options, { operation: "Readiness" }))
  return yield* accepts(yield* connection.state, tolerance)
})

/**
 * Adds the route `GET /ready` to the application's router. It answers 200 or 503 as {@link isReady} says, with the
 * client's state as `{ "pulsar": "Connected" }`.
 *
 * @example The probe beside other routes
 * ```ts
 * import { Layer } from "effect"
 * import { Readiness } from "effect-pulsar"
 * import { HttpRouter, HttpServerResponse } from "effect/http"
 *
 * const routes = Layer.mergeAll(HttpRouter.add("GET", "/", HttpServerResponse.text("shop")), Readiness.layer())
 * ```
 *
 * @category layers
 */
export const layer = (options?: RouteOptions): Layer.Layer<never, never, HttpRouter | PulsarClient> =>
  Layer.unwrap(Effect.gen(function*() {
    const { path, tolerance } = yield* Effect.orDie(O.check(routeRules, options, { operation: "Readiness" }))
    const { connection } = yield* PulsarClient
    // Import lazily, so that programs without the route don't load an HTTP server.
    const [Router, Response] = yield* Effect.promise(() =>
      Promise.all([import("effect/http/HttpRouter"), import("effect/http/HttpServerResponse")])
    )
    const answer = Effect.gen(function*() {
      const state = yield* connection.state
      const status = (yield* accepts(state, tolerance)) ? 200 : 503
      return Response.jsonUnsafe({ pulsar: state._tag }, { status, headers: { "cache-control": "no-store" } })
    })
    return Router.add("GET", path, answer)
  }))

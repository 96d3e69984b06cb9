/**
 * The store's HTTP client: the caller's, or else undici with a pool of its own.
 */
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as HttpClient from "effect/http/HttpClient"
import * as Option from "effect/Option"

export interface Connections {
  readonly client: () => HttpClient.HttpClient
  /** Whether a body may be a Stream, which shows an upload's progress. `fetch` would drop its length, which S3 demands. */
  readonly takesStreams: boolean
  /** Closes the connections after their requests, so that later ones get new connections. */
  readonly renew: () => void
}

const asGiven = (client: HttpClient.HttpClient): Connections => ({
  client: () => client,
  takesStreams: false,
  renew: () => {}
})

/** An idle connection keeps no process alive, and closes before most servers would close it under a request. */
const poolOptions = { allowH2: false, keepAliveTimeout: 4000, keepAliveMaxTimeout: 4000 }

/** A bucket has no use for the ids of spans, which nobody may export. */
const withoutTraceHeaders = HttpClient.transformResponse(
  Effect.provideService(HttpClient.TracerPropagationEnabled, false)<any, any, never>
)

const withUndici = Effect.promise(async (): Promise<Connections> => {
  const [{ Dispatcher, makeUndici, UndiciOptions }, { Agent, EnvHttpProxyAgent }] = await Promise.all([
    import("@effect/platform-node/NodeHttpClient"),
    import("@effect/platform-node/Undici")
  ])
  // Node's own `fetch` follows the proxy variables under the same condition.
  const Pool = process.env["NODE_USE_ENV_PROXY"] === "1" ? EnvHttpProxyAgent : Agent
  const open = () => {
    const pool = new Pool(poolOptions)
    const client = Effect.runSync(Effect.provideService(makeUndici, Dispatcher, pool)).pipe(
      // By default undici closes the connection after each HEAD.
      HttpClient.transformResponse(Effect.provideService(UndiciOptions, { reset: false })),
      withoutTraceHeaders
    )
    return { pool, client }
  }
  let current: ReturnType<typeof open> | undefined
  return {
    client: () => (current ??= open()).client,
    takesStreams: true,
    renew: () => {
      current?.pool.close().catch(() => {})
      current = undefined
    }
  }
})

/** Bun replaces undici with a stub. */
const withFetch = Effect.provide(
  HttpClient.HttpClient.useSync((client) => asGiven(withoutTraceHeaders(client))),
  FetchHttpClient.layer
)

export const makeConnections: Effect.Effect<Connections> = Effect.flatMap(
  Effect.serviceOption(HttpClient.HttpClient),
  (given) =>
    Option.isSome(given) ? Effect.succeed(asGiven(given.value)) : "bun" in process.versions ? withFetch : withUndici
)

/**
 * The store's HTTP client: the caller's, or else undici with a pool of its own.
 */
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as HttpClient from "effect/http/HttpClient"
import { setHeader } from "effect/http/HttpClientRequest"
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

/**
 * Unless undici 8 finds a global dispatcher of its own version, loading it replaces that of older versions. The application may have
 * given that one a proxy or certificates.
 */
const loadUndici = async () => {
  const [ofOlder, ofUndici] = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`))
  const kept = ofUndici in globalThis ? undefined : Reflect.get(globalThis, ofOlder)
  // Node loads its own undici at the first use of such a class, so that `fetch` doesn't get the dispatcher of ours.
  void new Headers()
  const undici = await import("@effect/platform-node/Undici")
  if (kept !== undefined) Reflect.set(globalThis, ofOlder, kept)
  return undici
}

/** Whether Node's own `fetch` follows the proxy variables. The last flag wins, and any flag overrides the variable. */
const usesEnvProxy = (): boolean => {
  const flags = [...(process.env["NODE_OPTIONS"] ?? "").replaceAll("\"", "").split(/\s+/), ...process.execArgv]
  const last = flags.findLast((flag) => /^--(no[-_])?use[-_]env[-_]proxy(=|$)/.test(flag))
  return last === undefined ? process.env["NODE_USE_ENV_PROXY"] === "1" : !last.startsWith("--no")
}

const withUndici = Effect.promise(async (): Promise<Connections> => {
  const { Dispatcher, makeUndici, UndiciOptions } = await import("@effect/platform-node/NodeHttpClient")
  const { Agent, EnvHttpProxyAgent } = await loadUndici()
  const Pool = usesEnvProxy() ? EnvHttpProxyAgent : Agent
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

/** Bun replaces undici with a stub. Its pool can't be closed, so requests bypass it for a while. */
const withFetch = Effect.provide(
  HttpClient.HttpClient.useSync((client): Connections => {
    const pooled = withoutTraceHeaders(client)
    const unpooled = HttpClient.mapRequest(pooled, setHeader("connection", "close"))
    let bypassUntil = 0
    return {
      client: () => performance.now() < bypassUntil ? unpooled : pooled,
      takesStreams: false,
      renew: () => void (bypassUntil = performance.now() + 10_000)
    }
  }),
  FetchHttpClient.layer
)

export const makeConnections: Effect.Effect<Connections> = Effect.flatMap(
  Effect.serviceOption(HttpClient.HttpClient),
  (given) =>
    Option.isSome(given) ? Effect.succeed(asGiven(given.value)) : "bun" in process.versions ? withFetch : withUndici
)

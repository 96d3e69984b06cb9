/**
 * The OAuth 2 issuer, loaded for the first token. Programs without OAuth 2 then don't load Effect's HTTP client.
 */
import * as Effect from "effect/Effect"
import type * as HttpClient from "effect/http/HttpClient"
import type { TlsOptions } from "../Transport.ts"
import type { IssuerOptions, makeIssuer } from "./issuer.ts"

type FetchToken = ReturnType<typeof makeIssuer>

const lazily = (load: () => Promise<() => FetchToken>): FetchToken => {
  let fetchToken: FetchToken | undefined
  const loaded = Effect.map(Effect.promise(load), (make) => fetchToken ??= make())
  return (credentials) =>
    Effect.suspend(() => fetchToken?.(credentials) ?? Effect.flatMap(loaded, (it) => it(credentials)))
}

export const makeLazyIssuer = (options: IssuerOptions): Effect.Effect<FetchToken, never, HttpClient.HttpClient> =>
  Effect.map(Effect.context<HttpClient.HttpClient>(), (services) =>
    lazily(async () => {
      const { httpClientOf, makeIssuer } = await import("./issuer.ts")
      return () => makeIssuer(httpClientOf(services), options)
    }))

/** The issuer behind an HTTP client of its own, which shows the certificate in `tls`. */
export const makeLazyTlsIssuer = (options: IssuerOptions, tls: Effect.Effect<TlsOptions, unknown>): FetchToken =>
  lazily(async () => {
    const [{ makeIssuer }, { withTls }] = await Promise.all([
      import("./issuer.ts"),
      import("../NodeTransport/httpClient.ts")
    ])
    return () => makeIssuer(withTls(tls), { ...options, hasCertificate: true })
  })

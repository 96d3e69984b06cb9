/**
 * Node's HTTP client with the TLS options of the Pulsar client.
 */
import * as NodeHttpClient from "@effect/platform-node/NodeHttpClient"
import * as Effect from "effect/Effect"
import * as HttpClient from "effect/http/HttpClient"
import * as HttpClientError from "effect/http/HttpClientError"
import * as Layer from "effect/Layer"
import { Agent } from "node:https"
import { invalidConfig } from "../PulsarError.ts"
import type { TlsOptions } from "../Transport.ts"
import { tlsOf } from "../Transport/tlsOf.ts"
import { makeSecureContext } from "./secureContext.ts"

type Tls = TlsOptions | Effect.Effect<TlsOptions, unknown>

/** An agent for one request. The agent keeps no connection, so each request sees renewed certificates. */
const agentFor = Effect.fnUntraced(function*(url: string, source: Tls) {
  if (!/^https:/i.test(url)) return yield* invalidConfig("admin", "tls is set, and http:// has none; write https://")
  const tls = (yield* tlsOf(source)) ?? {}
  const context = makeSecureContext(tls)
  if (context._tag === "Failure") return yield* invalidConfig("admin", context.failure)
  return new Agent({
    secureContext: context.success,
    rejectUnauthorized: tls.allowInsecure !== true,
    ...(tls.serverName !== undefined && { servername: tls.serverName })
  })
})

export const withTls = (tls: Tls): HttpClient.HttpClient =>
  HttpClient.makeWith<never, never, HttpClientError.HttpClientError, never>(
    Effect.flatMap((request) =>
      agentFor(request.url, tls).pipe(
        Effect.mapError((cause) =>
          new HttpClientError.HttpClientError({ reason: new HttpClientError.TransportError({ request, cause }) })
        ),
        Effect.flatMap((https) =>
          Effect.provideService(NodeHttpClient.makeNodeHttp, NodeHttpClient.HttpAgent, { http: https, https })
        ),
        Effect.flatMap((client) => client.execute(request))
      )
    ),
    Effect.succeed
  )

export const layer = (tls: Tls | undefined): Layer.Layer<HttpClient.HttpClient> =>
  tls === undefined ? NodeHttpClient.layerNodeHttp : Layer.succeed(HttpClient.HttpClient, withTls(tls))

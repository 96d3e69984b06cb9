/** OAuth 2 against unusual issuers: their authentication methods, redirects and failures. */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import * as NodeHttpClient from "@effect/platform-node/NodeHttpClient"
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, Logger, Redacted } from "effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { text } from "node:stream/consumers"
import * as Auth from "../../src/Auth.ts"
import { startGateway } from "../support/gateway.ts"

type Reply = readonly [status: number, body: object, headers?: Record<string, string>]
interface Seen {
  readonly path: string
  readonly authorization: string | undefined
  readonly form: Record<string, string>
}

const secret = "s3:c r+t"
const discovery = "/.well-known/openid-configuration"

/**
 * Starts an issuer on loopback. A path without a scripted reply returns one object that is both configuration and
 * token.
 */
const startIssuer = Effect.fnUntraced(function*(replies: Record<string, (seen: Seen) => Reply> = {}, more = {}) {
  const seen: Array<Seen> = []
  const server = createServer(async (request, response) => {
    const form = Object.fromEntries(new URLSearchParams(await text(request)))
    const one = { path: request.url!, authorization: request.headers.authorization, form }
    seen.push(one)
    const [status, body, headers] = replies[one.path]?.(one) ??
      [200, { issuer: `${url}/`, token_endpoint: `${url}/token`, access_token: "t", token_type: "bearer", ...more }]
    response.writeHead(status, headers).end(JSON.stringify(body))
  })
  yield* Effect.addFinalizer(() => Effect.sync(() => server.close().closeAllConnections()))
  yield* Effect.promise(() => once(server.listen(0, "127.0.0.1"), "listening"))
  const url: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { seen, url }
})

describe.each([["fetch", FetchHttpClient.layer], ["Node's client", NodeHttpClient.layerNodeHttp]])(
  "OAuth 2 over %s",
  (_, http) => {
    const fetchToken = (issuerUrl: string, options?: Partial<Auth.OAuth2Options>) =>
      Auth.oauth2({ issuerUrl, clientId: "me", clientSecret: Redacted.make(secret), ...options }).pipe(
        Effect.flatMap(({ data }) => Effect.andThen(data, data)),
        Effect.provide(http)
      )

    it.live("sends the client secret as Basic auth if the issuer supports only that, and redacts it in errors", () =>
      Effect.gen(function*() {
        const { seen, url } = yield* startIssuer(
          { "/token": ({ authorization }) => [401, { error: "invalid_client", error_description: authorization }] },
          { token_endpoint_auth_methods_supported: ["client_secret_basic"] }
        )
        assert.match((yield* Effect.flip(fetchToken(url))).message, /invalid_client: Basic <redacted>$/)
        assert.deepStrictEqual(seen[1], {
          path: "/token",
          authorization: `Basic ${btoa("me:s3%3Ac+r%2Bt")}`,
          form: { grant_type: "client_credentials" }
        })
      }))

    it.live("an answer that is cut off is retryable", () =>
      Effect.gen(function*() {
        const { url } = yield* startGateway(
          undefined,
          (_, response) => response.writeHead(200).write("{", () => response.socket!.end())
        )
        const error = yield* Effect.flip(fetchToken(url))
        assert.isTrue(error.isRetryable, error.message)
      }))

    it.live("sends the user and password of the endpoint's URL as Basic auth", () =>
      Effect.gen(function*() {
        const { seen, url } = yield* startIssuer()
        yield* fetchToken(url, { tokenEndpoint: `${url.replace("//", "//me:p%40ss@")}/token?a=b` })
        assert.include(seen[0], { path: "/token?a=b", authorization: `Basic ${btoa("me:p@ss")}` })
      }))

    it.live("resends the client secret on a redirect within the issuer's origin, and never to another origin", () =>
      Effect.gen(function*() {
        const near = yield* startIssuer({ "/token": () => [308, {}, { location: "/moved" }] })
        yield* fetchToken(near.url)
        assert.deepStrictEqual([near.seen[2].path, near.seen[2].form.client_secret], ["/moved", secret])
        const other = yield* startIssuer()
        const { url } = yield* startIssuer({ "/token": () => [307, {}, { location: `${other.url}/token` }] })
        assert.include((yield* Effect.flip(fetchToken(url))).message, `redirects to ${other.url}/token`)
        assert.isEmpty(other.seen)
      }))

    it.live("follows a redirect of the issuer's configuration, and fails on a redirect loop", () =>
      Effect.gen(function*() {
        const other = yield* startIssuer()
        yield* fetchToken((yield* startIssuer({ [discovery]: () => [301, {}, { location: other.url }] })).url)
        const circle = yield* startIssuer({ [discovery]: () => [302, {}, { location: discovery }] })
        assert.match((yield* Effect.flip(fetchToken(circle.url))).message, /redirects without end/)
      }))

    it.live("an issuer's 503 and 429 are retryable, and its 401 is not", () =>
      Effect.forEach(
        [[503, true], [429, true], [401, false]] as const,
        Effect.fnUntraced(function*([status, isRetryable]) {
          const { url } = yield* startIssuer({ "/token": () => [status, {}] })
          const error = yield* Effect.flip(fetchToken(url))
          assert.deepStrictEqual([error.reason._tag, error.isRetryable], ["AuthenticationError", isRetryable])
        })
      ))

    it.live("the option tokenEndpoint skips the discovery request", () =>
      Effect.gen(function*() {
        const { seen, url } = yield* startIssuer({ [discovery]: () => [404, {}] })
        yield* fetchToken(url, { tokenEndpoint: `${url}/oauth` })
        assert.deepStrictEqual(seen.map(({ path }) => path), ["/oauth", "/oauth"])
      }))

    it.live("Auth.oauth2KeyFile uses the key file's scope, unless the option scope is set", () =>
      Effect.gen(function*() {
        const { seen, url } = yield* startIssuer()
        const file = JSON.stringify({ client_id: "me", client_secret: secret, issuer_url: url, scope: "api://a" })
        for (const scope of [undefined, "own", ""]) yield* (yield* Auth.oauth2KeyFile(file, { scope })).data
        assert.deepStrictEqual(
          seen.filter(({ path }) => path === "/token").map(({ form }) => form.scope),
          ["api://a", "own", undefined]
        )
      }).pipe(Effect.provide([http, NodeFileSystem.layer])))

    it.live("accepts a configuration that names another issuer, and a token of another type", () =>
      Effect.gen(function*() {
        const warnings: Array<string> = []
        const logger = Logger.layer([Logger.make(({ message }) => warnings.push(String(message)))])
        const { url } = yield* startIssuer({}, { issuer: "https://other.example", token_type: "DPoP" })
        yield* Effect.provide(fetchToken(url), logger)
        assert.isEmpty(warnings)
      }))
  }
)

it.effect("OAuth 2 requests use the Fetch and RequestInit of the application's HttpClient layer", () =>
  Effect.gen(function*() {
    const seen: Array<unknown> = []
    const http = Layer.provide(FetchHttpClient.layer, [
      Layer.succeed(FetchHttpClient.RequestInit, { keepalive: true }),
      Layer.succeed(FetchHttpClient.Fetch, async (_, init) => {
        seen.push([init?.keepalive, init?.redirect, init?.signal?.aborted])
        return Response.json({ token_endpoint: "http://127.0.0.1:1/token", access_token: "t" })
      })
    ])
    const options = { issuerUrl: "http://127.0.0.1:1", clientId: "me", clientSecret: Redacted.make(secret) }
    yield* (yield* Effect.provide(Auth.oauth2(options), http)).data
    assert.deepStrictEqual(seen, [[true, "manual", false], [true, "manual", false]])
  }))

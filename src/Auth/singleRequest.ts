/**
 * Sends one HTTP request without following redirects. Node's client follows none, but fetch would forward a secret to
 * any address.
 */
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import type * as HttpClient from "effect/http/HttpClient"
import type * as HttpClientRequest from "effect/http/HttpClientRequest"

/**
 * Providing a `RequestInit` would replace that of the HTTP client's layer, which may set a proxy or a certificate
 * authority. Only fetch sees the layer's value, so a stub fetch captures it first. Other HTTP clients never call the
 * stub, and send the request at once.
 */
export const executeWithoutRedirects = Effect.fnUntraced(function*(
  http: HttpClient.HttpClient,
  request: HttpClientRequest.HttpClientRequest
) {
  let init: RequestInit | undefined
  const response = yield* Effect.provideService(http.execute(request), FetchHttpClient.Fetch, async (_, given) => {
    init = given
    return Response.json({})
  })
  return init === undefined
    ? response
    : yield* Effect.provideService(http.execute(request), FetchHttpClient.RequestInit, { ...init, redirect: "manual" })
})

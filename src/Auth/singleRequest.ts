/**
 * Sends one HTTP request without following redirects. Node's client follows none, but fetch would forward a secret to
 * any address.
 */
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import type * as HttpClient from "effect/http/HttpClient"
import type * as HttpClientRequest from "effect/http/HttpClientRequest"

/**
 * Sends a request with redirects turned off. For fetch that needs a `RequestInit`, but providing one would replace the
 * application's own, which may set a proxy or a certificate authority. So the request first runs against a stub fetch
 * that captures the application's `RequestInit`. Other HTTP clients ignore the stub, and send the request at once.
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

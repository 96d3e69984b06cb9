/**
 * One HTTP request that follows no redirect. Node's client follows none, but fetch would take a secret to any address.
 */
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import type * as HttpClient from "effect/http/HttpClient"
import type * as HttpClientRequest from "effect/http/HttpClientRequest"

/**
 * A `RequestInit` replaces the one of the client's layer, which may name a proxy or an authority. Only fetch gets to see that
 * one, so a stand-in for fetch reads it first. Other clients never call the stand-in, and send the request at once.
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

/** Serves TestBroker's admin API through an in-memory HttpClient, or on a TCP port. */
import * as Effect from "effect/Effect"
import * as HttpClient from "effect/http/HttpClient"
import * as HttpClientResponse from "effect/http/HttpClientResponse"
import type * as Scope from "effect/Scope"
import { once } from "node:events"
import type { AddressInfo } from "node:net"
import { text } from "node:stream/consumers"
import * as PulsarError from "../../../PulsarError.ts"
import type { Broker } from "../broker.ts"
import { answer } from "./api.ts"

export const memoryHttpClient = (broker: Broker): HttpClient.HttpClient =>
  HttpClient.make((request, url) =>
    Effect.sync(() => {
      const { body, headers: { authorization }, method } = request
      const text = body._tag === "Uint8Array" ? new TextDecoder().decode(body.body) : ""
      return HttpClientResponse.fromWeb(request, answer(broker, { method, url: url.href, authorization }, text))
    })
  )

/** Listens until the scope closes, and gives the URL. */
export const listenForAdmin = Effect.fnUntraced(function*(
  broker: Broker,
  host: string,
  port: number
): Effect.fn.Return<string, PulsarError.PulsarError, Scope.Scope> {
  const { createServer } = yield* Effect.promise(() => import("node:http"))
  const server = createServer((request, response) => {
    const { headers: { authorization }, method = "GET", url = "/" } = request
    text(request).then(async (body) => {
      const result = answer(broker, { method, url, authorization }, body)
      response.writeHead(result.status, Object.fromEntries(result.headers)).end(Buffer.from(await result.arrayBuffer()))
    }).catch(() => response.destroy())
  })
  yield* Effect.acquireRelease(
    Effect.tryPromise({
      try: () => once(server.listen(port, host), "listening"),
      catch: (cause) => {
        const message = `cannot listen on ${host}:${port}: ${(cause as Error).message}`
        return PulsarError.make("listen", new PulsarError.ConnectionError({ message, cause }))
      }
    }),
    () => Effect.sync(() => server.close().closeAllConnections())
  )
  return `http://${host}:${(server.address() as AddressInfo).port}`
})

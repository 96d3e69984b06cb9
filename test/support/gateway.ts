/**
 * A web server on loopback that records its requests, and passes them on to a broker's web port unless a test answers.
 */
import { Effect } from "effect"
import { once } from "node:events"
import * as Http from "node:http"
import * as Https from "node:https"
import type { AddressInfo } from "node:net"

/** Returns a true value if it has taken the request, with or without an answer. */
export type Intercept = (request: Http.IncomingMessage, response: Http.ServerResponse) => unknown

export const startGateway = Effect.fnUntraced(function*(
  target: string | undefined,
  intercept: Intercept = () => false,
  tls?: Https.ServerOptions
) {
  const requests: Array<Http.IncomingMessage> = []
  const handle: Http.RequestListener = (request, response) => {
    requests.push(request)
    if (intercept(request, response)) return
    Http.get(`${target}${request.url}`, { headers: request.headers, agent: false }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode!))
    }).on("error", () => response.destroy())
  }
  const server = tls === undefined ? Http.createServer(handle) : Https.createServer(tls, handle)
  yield* Effect.addFinalizer(() => Effect.sync(() => server.close().closeAllConnections()))
  yield* Effect.promise(() => once(server.listen(0, "127.0.0.1"), "listening"))
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { host, url: `${tls === undefined ? "http" : "https"}://${host}`, requests, server }
})

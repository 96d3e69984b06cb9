/**
 * An HTTP server that only this machine can use.
 */
import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
import * as Effect from "effect/Effect"
import * as HttpRouter from "effect/http/HttpRouter"
import * as HttpServerRequest from "effect/http/HttpServerRequest"
import * as HttpServerResponse from "effect/http/HttpServerResponse"
import type * as Layer from "effect/Layer"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import * as Errors from "../output/errors.ts"

/** Guards against DNS rebinding: a web site can point its own name at 127.0.0.1, but its requests then carry that name. */
const isLocal = (host = ""): boolean => /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/i.test(host)

/** Serves routes until the scope closes, and gives the URL. */
export const serveOnLoopback = Effect.fnUntraced(function*<R>(routes: Layer.Layer<never, never, R>, port: number) {
  const node = createServer()
  const server = yield* Effect.mapError(
    NodeHttpServer.make(() => node, { host: "127.0.0.1", port }),
    ({ cause }) => Errors.ofListening("--port", port, cause as Error)
  )
  const app = yield* HttpRouter.toHttpEffect(routes)
  const refusal = (status: number) => HttpServerResponse.empty({ status })
  yield* server.serve(Effect.flatMap(
    HttpServerRequest.HttpServerRequest,
    ({ headers }) =>
      isLocal(headers.host) ? Effect.orElseSucceed(app, () => refusal(404)) : Effect.succeed(refusal(403))
  ))
  // A browser's open connection would delay the shutdown.
  yield* Effect.addFinalizer(() => Effect.sync(() => node.closeAllConnections()))
  return `http://127.0.0.1:${(node.address() as AddressInfo).port}/`
})

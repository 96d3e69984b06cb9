/**
 * A read-only web page that shows what a client does: connections, producers, consumers, chunked messages and incidents.
 *
 * The page shows names and numbers, and no payloads, keys, properties or credentials. It has no login of its own.
 */
import * as Effect from "effect/Effect"
import type { HttpRouter } from "effect/http/HttpRouter"
import * as Layer from "effect/Layer"
import type { Options } from "./Inspector/routes.ts"
import type { PulsarAdmin } from "./PulsarAdmin.ts"
import type { PulsarClient } from "./PulsarClient.ts"

export type { AssemblyView, ConsumerView, Incident, ProducerView } from "./Client/observing/inspectorViews.ts"
export type { Options } from "./Inspector/routes.ts"
export { type ConnectionView, type Snapshot, snapshot } from "./Inspector/snapshot.ts"

/**
 * Adds the inspector page to the application's router, at `/pulsar` by default. The same path with `?json` gives the
 * page's data.
 *
 * The section "Warnings" has the code, topic, count and time of the whole process's last 200 kinds of warnings. A
 * consumer's "Unacked" count is an estimate that includes queued messages. It is unknown after an acknowledgement that
 * is cumulative or by id. `Inspector.snapshot` gives the data to a program.
 *
 * For a consumer that is silent, the page tells these causes apart:
 *
 * | the inspector shows | cause |
 * | --- | --- |
 * | not connected | the inspector's section "Incidents" has the reason |
 * | queued messages, all handlers busy | handlers hang or are slow |
 * | queued messages, no handler | nothing receives, `run` has ended, or held keys have filled the memory |
 * | no permits, nothing queued | the consumer is paused |
 * | an ageing chunked message | chunks are missing; its producer may have died |
 *
 * @example The page on a port of its own
 * ```ts
 * import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
 * import { Layer } from "effect"
 * import { Inspector } from "effect-pulsar"
 * import { HttpRouter } from "effect/http"
 * import { createServer } from "node:http"
 *
 * const page = HttpRouter.serve(Inspector.layer(), { disableLogger: true }).pipe(
 *   Layer.provide(NodeHttpServer.layer(createServer, { host: "127.0.0.1", port: 9464 }))
 * )
 * ```
 *
 * @category layers
 */
export function layer(
  options?: Options & { readonly topics?: undefined }
): Layer.Layer<never, never, HttpRouter | PulsarClient>
/**
 * Adds the inspector page to the application's router. With the option `topics` it also shows broker statistics, and needs
 * a `PulsarAdmin`.
 */
export function layer(options: Options): Layer.Layer<never, never, HttpRouter | PulsarClient | PulsarAdmin>
export function layer(options: Options = {}): Layer.Layer<never, never, HttpRouter | PulsarClient | PulsarAdmin> {
  // Import lazily, so that programs without the page don't load an HTTP server.
  return Layer.unwrap(
    Effect.map(Effect.promise(() => import("./Inspector/routes.ts")), ({ routes }) => routes(options))
  )
}

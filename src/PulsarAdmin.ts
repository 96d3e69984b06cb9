/**
 * A client of Pulsar's admin API: clusters, tenants, namespaces, topics, subscriptions and schemas.
 *
 * The implementation is loaded at the first use, so that programs without an admin client do not pay for it.
 */
import type * as Config from "effect/Config"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type { HttpClient } from "effect/http/HttpClient"
import * as Layer from "effect/Layer"
import { adminKey } from "./Client/adminServices.ts"
import { type Configurable, readConfigs } from "./options/configurable.ts"
import type { Options, Service } from "./PulsarAdmin/admin.ts"
import type * as Diagnosis from "./PulsarAdmin/diagnosis.ts"
import type { PulsarError } from "./PulsarError.ts"
import type { TlsOptions } from "./Transport.ts"

export type * from "./PulsarAdmin/admin.ts"
export type {
  Cluster,
  ConsumerStats,
  CursorStats,
  InternalStats,
  Owner,
  PartitionStats,
  PublisherStats,
  SubscriptionStats,
  Tenant
} from "./PulsarAdmin/answers.ts"
export type { DiagnoseOptions, Diagnosis, Finding, StallCause, Verdict } from "./PulsarAdmin/diagnosis.ts"
export { isAlreadyThere, isConflict, isNotAllowed, isNotFound } from "./PulsarAdmin/errors.ts"
export type { ChunkedMessage, SubscriptionState } from "./PulsarAdmin/verdict.ts"

/**
 * The admin client: the calls of Pulsar's REST API, grouped by resource.
 *
 * @category models
 */
export interface PulsarAdmin extends Service {}

/**
 * The service of the admin client, which `layer` provides.
 *
 * @category services
 */
export const PulsarAdmin: Context.Service<PulsarAdmin, PulsarAdmin> = Context.Service<PulsarAdmin>(adminKey)

/**
 * Makes an admin client. Sends no request. Fails with an `InvalidConfigError` for wrong options.
 *
 * @category constructors
 */
export const make = (options: Options): Effect.Effect<PulsarAdmin, PulsarError, HttpClient> =>
  Effect.flatMap(Effect.promise(() => import("./PulsarAdmin/service.ts")), ({ makeService }) => makeService(options))

/**
 * The admin client as a layer.
 *
 * **Example** (A local broker)
 *
 * ```ts
 * import { Layer } from "effect"
 * import { PulsarAdmin } from "effect-pulsar"
 *
 * const admin = PulsarAdmin.layer({ adminUrl: "http://127.0.0.1:8080" }).pipe(
 *   Layer.provide(PulsarAdmin.layerHttpClient())
 * )
 * ```
 *
 * @category layers
 */
export const layer = (options: Options): Layer.Layer<PulsarAdmin, PulsarError, HttpClient> =>
  Layer.effect(PulsarAdmin, make(options))

/**
 * Like {@link layer}, but any option, nested option or the whole object can be a `Config`.
 *
 * @category layers
 */
export const layerConfig = (
  options: Configurable<Options>
): Layer.Layer<PulsarAdmin, PulsarError | Config.ConfigError, HttpClient> =>
  Layer.effect(PulsarAdmin, Effect.flatMap(readConfigs<Options>(options), make))

/**
 * A Node.js `HttpClient` that takes the same `tls` option as `PulsarClient`. If `tls` is an Effect, it runs before each
 * request, so renewed certificates need no restart. With `tls`, a request to an `http://` address fails.
 *
 * @category layers
 */
export const layerHttpClient = (
  options?: { readonly tls?: TlsOptions | Effect.Effect<TlsOptions, unknown> | undefined }
): Layer.Layer<HttpClient> =>
  Layer.unwrap(
    Effect.map(Effect.promise(() => import("./NodeTransport/httpClient.ts")), ({ layer }) => layer(options?.tls))
  )

/**
 * Reads the statistics of a topic, and reports which subscriptions are stalled and why. It compares the broker's
 * timestamps with the local clock, so the two clocks should agree. If a subscription stands at a chunked message, it reads the
 * backlog's oldest entries, which needs the permission `consume`. If you also provide a `PulsarClient` of the same cluster, it reads
 * them through a temporary subscription. That is faster, and the only way to read compressed chunks.
 *
 * @category getters
 */
export const diagnose = (
  topic: string,
  options?: Diagnosis.DiagnoseOptions
): Effect.Effect<Diagnosis.Diagnosis, PulsarError, PulsarAdmin> =>
  Effect.flatMap(
    PulsarAdmin,
    (admin) =>
      Effect.flatMap(
        Effect.promise(() => import("./PulsarAdmin/diagnosis.ts")),
        ({ diagnose }) => diagnose(admin, topic, options)
      )
  )

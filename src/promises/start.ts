/**
 * Makes the Effect client of a `Client`, with the services that its options stand for.
 */
import * as Context from "effect/Context"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Metric from "effect/Metric"
import * as Tracer from "effect/Tracer"
import { keyOf } from "../Client/lookup/serviceUrl.ts"
import * as NodeTransport from "../NodeTransport.ts"
import * as O from "../options/rules.ts"
import * as PulsarClient from "../PulsarClient.ts"
import * as Telemetry from "../Telemetry.ts"
import * as Warnings from "../Warnings.ts"
import { adminLayer, type AdminOptions } from "./adminLayer.ts"
import { type Cluster, type ClusterSource, toEffectCluster, toEffectSource } from "./clusters.ts"
import { loggingContext, type LogOptions, logRules } from "./logging.ts"
import { type Plain, toEffectOptions } from "./options.ts"
import { type OpenTelemetry, tracerOf, tracingRule, withoutTraceHeaders } from "./tracing.ts"
import { fromAsync, UserContext } from "./userCode.ts"

/** The options that a {@link Client} has beside those of the Effect API. */
export interface OwnOptions extends LogOptions {
  /** How long `close` waits for a running handler, the body of a `for await` loop or a transaction. Default 10 seconds. */
  readonly drainTimeout?: Duration.Input | undefined
  /** Gets the telemetry events, one after the other. A slow or failing function delays no message. */
  readonly onEvent?: ((event: Telemetry.Event) => unknown) | undefined
  /** Your `import * as api from "@opentelemetry/api"`. Sends and handlers then have spans, and messages carry the trace. Default: none. */
  readonly tracing?: OpenTelemetry | undefined
  /**
   * How to reach the admin API. Consumers need it to protect a scalable subscription, and for `chunks.unloadOnStall`. Producers need it
   * to refuse chunks with a key on a compacted topic. Default: none.
   */
  readonly admin?: AdminOptions | undefined
}

/** The options of a {@link Client}. It needs `serviceUrl` or `clusters`. */
export type ClientOptions =
  & Plain<Omit<PulsarClient.Options, "serviceUrl" | "auth" | "tls">>
  & OwnOptions
  & ({ readonly clusters: ClusterSource } | Cluster)

/** The transport and the clock of each running test broker, by its service URL. */
export const testServices = new Map<string, Context.Context<never>>()

const testServicesOf = (serviceUrl = ""): Context.Context<never> =>
  [...testServices].find(([url]) => keyOf(url) === keyOf(serviceUrl))?.[1] ?? Context.empty()

const rules = O.struct<OwnOptions>()({
  ...logRules,
  tracing: tracingRule,
  admin: O.shaped<AdminOptions>(
    "the options of an admin client, such as { adminUrl }",
    (it) => typeof it === "object" && !("topics" in it)
  ),
  drainTimeout: O.withDefault(O.duration, "10 seconds"),
  onEvent: O.callback<NonNullable<OwnOptions["onEvent"]>>()
})

export const start = Effect.fnUntraced(function*(options: ClientOptions) {
  const { admin, clusters, drainTimeout, logger, logLevel, onEvent, silence, tracing, ...rest }:
    & OwnOptions
    & Partial<Cluster>
    & { readonly clusters?: ClusterSource } = options ?? {}
  const given = { admin, drainTimeout, logger, logLevel, onEvent, silence, tracing }
  const own = yield* O.check(rules, given, { operation: "client" })
  const client = Layer.unwrap(Effect.gen(function*() {
    const source = clusters && (yield* toEffectSource(clusters))
    const cluster = yield* toEffectCluster(rest)
    return PulsarClient.layer(toEffectOptions({ ...cluster, clusters: source, tracing: own.tracing !== undefined }))
  }))
  const base = loggingContext(own.logger, own.logLevel).pipe(
    Context.add(UserContext, yield* UserContext),
    Context.add(Tracer.Tracer, own.tracing === undefined ? Tracer.nativeTracer : tracerOf(own.tracing)),
    withoutTraceHeaders,
    Context.add(Metric.MetricRegistry, new Map()),
    Context.add(Telemetry.MetricConvention, "prometheus"),
    Context.merge(testServicesOf(rest.serviceUrl))
  )
  const context = yield* Layer.build(client.pipe(
    Layer.provideMerge(own.admin === undefined ? Layer.empty : adminLayer(own.admin)),
    Layer.provideMerge(onEvent == null ? Layer.empty : Telemetry.layer((event) => fromAsync(() => onEvent(event)))),
    Layer.provideMerge(Warnings.silence(...own.silence as ReadonlyArray<Warnings.Code>)),
    Layer.provideMerge(Layer.succeedContext(base)),
    Layer.provide(NodeTransport.layer)
  ))
  return { context, drainTimeout: own.drainTimeout }
})

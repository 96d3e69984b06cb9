/**
 * A whole service: it takes orders by HTTP, sends them through Pulsar, and charges them.
 * See docs/getting-started.md#a-whole-service.
 *
 *     PULSAR_URL=pulsar://127.0.0.1:6650 node main.ts
 *
 * `HTTP_HOST` and `HTTP_PORT` set the address of the routes, by default 127.0.0.1 and 3000. A container needs the host 0.0.0.0.
 * To export traces, set `OTEL_TRACES_EXPORTER` to `otlp`, and `OTEL_EXPORTER_OTLP_ENDPOINT` to the HTTP address of an
 * OpenTelemetry collector.
 */
import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import { Config, Effect, Layer } from "effect"
import { NodeTransport, PulsarClient, Telemetry } from "effect-pulsar"
import { FetchHttpClient } from "effect/http"
import { OtlpSerialization, OtlpTracer } from "effect/observability"
import { createServer } from "node:http"
import { Payments } from "./payments.ts"
import { service } from "./service.ts"
import { worker } from "./worker.ts"

const pulsar = PulsarClient.layerConfig({ serviceUrl: Config.String("PULSAR_URL"), tracing: true })
  .pipe(
    Layer.provide(NodeTransport.layer)
  )

const server = NodeHttpServer.layerConfig(createServer, {
  host: Config.withDefault(Config.String("HTTP_HOST"), "127.0.0.1"),
  port: Config.withDefault(Config.Int("HTTP_PORT"), 3000)
})

/** Exports traces when the environment has `OTEL_TRACES_EXPORTER=otlp` and `OTEL_EXPORTER_OTLP_ENDPOINT`. */
const traces = OtlpTracer.layerFromConfig({ resource: { serviceName: "shop" } }).pipe(
  Layer.provide([OtlpSerialization.layerJson, FetchHttpClient.layer])
)

const app = service.pipe(
  Layer.provide([pulsar, server]),
  Layer.provideMerge([Payments.layer, traces, Layer.succeed(Telemetry.MetricConvention, "prometheus")])
)

// The worker is the main program, so its failure ends the process. `runMain` interrupts the worker on SIGINT and SIGTERM.
NodeRuntime.runMain(Effect.provide(worker, app))

/**
 * Sets up OpenTelemetry. Spans go to the collector at OTEL_EXPORTER_OTLP_ENDPOINT, if that is set.
 */
import * as api from "@opentelemetry/api"
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks"
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from "@opentelemetry/core"
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-http"
import { BatchSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace"

const endpoint = process.env.OTEL_EXPORTER_OTLP_ENDPOINT
const exporter = new OTLPTraceExporter({ url: `${endpoint}/v1/traces` })
const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()]

export const provider = new TracerProvider({
  spanProcessors: endpoint === undefined ? [] : [new BatchSpanProcessor({ exporter, maxQueueSize: 10_000 })]
})

api.context.setGlobalContextManager(new AsyncLocalStorageContextManager())
api.propagation.setGlobalPropagator(new CompositePropagator({ propagators }))
api.trace.setGlobalTracerProvider(provider)

export const inSpan = <A>(name: string, work: () => Promise<A>, parent = api.context.active()): Promise<A> =>
  api.trace.getTracer("shop").startActiveSpan(name, {}, parent, (span) => work().finally(() => span.end()))

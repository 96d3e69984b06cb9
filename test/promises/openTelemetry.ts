/** A real OpenTelemetry SDK, until the test ends. */
import * as api from "@opentelemetry/api"
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks"
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from "@opentelemetry/core"
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace"
import { onTestFinished } from "vitest"

export const traceIdOf = (request: number) => String(request).padStart(32, "0")

export const startSdk = (options?: ConstructorParameters<typeof TracerProvider>[0]) => {
  const exporter = new InMemorySpanExporter()
  const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()]
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager())
  api.propagation.setGlobalPropagator(new CompositePropagator({ propagators }))
  api.trace.setGlobalTracerProvider(
    new TracerProvider({ ...options, spanProcessors: [new SimpleSpanProcessor({ exporter })] })
  )
  onTestFinished(() => [api.context, api.propagation, api.trace].forEach((it) => it.disable()))
  const spans = (word = "") => exporter.getFinishedSpans().filter(({ name }) => name.startsWith(word))
  const ancestry = (id: string | undefined): ReadonlyArray<string> => {
    const span = spans().find((it) => it.spanContext().spanId === id)
    return span === undefined ? [] : [...ancestry(span.parentSpanContext?.spanId), span.name.split(" ")[0]]
  }
  /** For each span of this name, the first words of the names that lead to it. */
  const pathsTo = (word: string) => spans(word).map((it) => ancestry(it.spanContext().spanId).join(" > "))
  return { pathsTo, spans }
}

export const inSpan = <A>(name: string, work: () => Promise<A>, parent = api.context.active()): Promise<A> =>
  api.trace.getTracer("test").startActiveSpan(name, {}, parent, (span) => work().finally(() => span.end()))

/** What a request's headers say, and what {@link activeHeaders} should find at the other end. */
export const headersOf = (request: number, isSampled = true) => ({
  traceparent: `00-${traceIdOf(request)}-${"1".repeat(16)}-0${Number(isSampled)}`,
  tracestate: `vendor=${request}`,
  baggage: `user=${request}`
})

export const inRequest = <A>(headers: object, work: () => Promise<A>): Promise<A> =>
  inSpan("request", work, api.propagation.extract(api.ROOT_CONTEXT, headers))

/** The active context, with the span's id of {@link headersOf}. */
export const activeHeaders = (): object => {
  const headers = { traceparent: "" }
  api.propagation.inject(api.context.active(), headers)
  return { ...headers, traceparent: headers.traceparent.replace(/-\w{16}-/, `-${"1".repeat(16)}-`) }
}

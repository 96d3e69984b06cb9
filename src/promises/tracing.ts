/**
 * Makes the client's spans with the application's own OpenTelemetry, whose sampler and propagator then decide.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import type * as Exit from "effect/Exit"
import type * as Fiber from "effect/Fiber"
import * as Tracer from "effect/Tracer"
import { FirstAttributes, ReceivedProperties, SentProperties } from "../internal/spanProperties.ts"
import * as O from "../options/rules.ts"
import { countAttribute, propertiesOf } from "../Tracing.ts"

/**
 * What the client uses of `import * as api from "@opentelemetry/api"`.
 *
 * The spans are those of the Effect API, with these additions:
 *
 * - The span of a send is a child of the active span. That includes an outbox's `send`, so the relay makes no spans.
 * - Each failed attempt of a handler is an event on its span.
 * - A group of `runBatches` or `runTransactions` has the baggage of its messages if they all have the same.
 * - Your sampler sees each span's destination, operation and subscription.
 * - The polls of a relay, a monitor and an inbox make no spans, even with an instrumented `pg`. HTTP requests carry
 *   trace headers only if your own instrumentation adds them.
 */
export interface OpenTelemetry {
  /** The context without a span. */
  readonly ROOT_CONTEXT: object
  /** Carries the active span through promises. */
  readonly context: { active(): object; with(context: object, work: () => unknown): unknown }
  /** Writes a context into a message's properties, and reads it. */
  readonly propagation: { inject(context: object, into: object): void; extract(context: object, from: object): object }
  /** Makes spans. Only `any` fits the parameters of `startSpan` without an import of OpenTelemetry's types. */
  readonly trace: {
    getTracer(name: string): { startSpan(name: string, options: any, context: any): object }
    getSpanContext?(context: object): object | undefined
    setSpan(context: object, span: object): object
  }
}

interface Span {
  setAttribute(name: string, value: unknown): void
  /** Since version 1.9 of the API. */
  addLinks?(links: ReadonlyArray<object>): void
  recordException(error: unknown): void
  setStatus(status: { readonly code: number; readonly message: string | undefined }): void
  end(): void
}

export const tracingRule = O.shaped<OpenTelemetry>(
  `the module of import * as api from "@opentelemetry/api"`,
  (api) => ["ROOT_CONTEXT", "context", "propagation", "trace"].every((name) => name in Object(api))
)

/** In the order of OpenTelemetry's numbers. */
const kinds = ["internal", "server", "client", "producer", "consumer"]
const errorStatus = 2

/** The propagator adds the `tracestate`, in the form that the SDK wants. */
const linksOf = (api: OpenTelemetry, links: ReadonlyArray<Tracer.SpanLink>) =>
  links.map(({ attributes, span, span: { sampled, spanId, traceId } }) => {
    const extracted = api.trace.getSpanContext?.(api.propagation.extract(api.ROOT_CONTEXT, propertiesOf(span) ?? {}))
    return { context: extracted ?? { traceId, spanId, traceFlags: Number(sampled), isRemote: true }, attributes }
  })

class BridgedSpan extends Tracer.NativeSpan {
  declare annotations: Context.Context<never>
  readonly #api: OpenTelemetry
  readonly #span: Span
  readonly #context: object

  constructor(api: OpenTelemetry, options: Parameters<Tracer.Tracer["span"]>[0]) {
    super(options)
    const { annotations, kind, links, name, parent } = options
    const outer = kind === "consumer"
      ? api.propagation.extract(api.ROOT_CONTEXT, Context.getOrUndefined(annotations, ReceivedProperties) ?? {})
      : parent._tag === "Some" && parent.value instanceof BridgedSpan
      ? parent.value.#context
      : api.context.active()
    const tracer = api.trace.getTracer("effect-pulsar")
    // A producer's spans share their first attributes, and a tracer may change the object that it gets.
    const attributes = { ...Context.getOrUndefined(annotations, FirstAttributes) }
    // A group begins a new trace, and takes only the baggage from its messages.
    const root = kind === "consumer" && countAttribute in attributes
    const start = { attributes, kind: kinds.indexOf(kind), links: linksOf(api, links), root }
    this.#api = api
    this.#span = tracer.startSpan(name, start, outer) as Span
    this.#context = api.trace.setSpan(outer, this.#span)
    if (kind !== "producer") return
    const properties = {}
    api.propagation.inject(this.#context, properties)
    this.annotations = Context.make(SentProperties, properties)
  }

  /** Runs the application's code with this span as the active one. */
  enter<A>(work: () => A): A {
    return this.#api.context.with(this.#context, work) as A
  }

  override attribute(name: string, value: unknown): void {
    this.#span.setAttribute(name, value)
  }

  override addLinks(links: ReadonlyArray<Tracer.SpanLink>): void {
    this.#span.addLinks?.(linksOf(this.#api, links))
  }

  override end(time: bigint, exit: Exit.Exit<unknown, unknown>): void {
    super.end(time, exit)
    if (exit._tag === "Failure" && !Cause.hasInterruptsOnly(exit.cause)) {
      const error = Cause.squash(exit.cause)
      this.#span.recordException(error)
      this.#span.setStatus({ code: errorStatus, message: error instanceof Error ? error.message : undefined })
    }
    this.#span.end()
  }
}

/** @internal The OpenTelemetry span in which a fiber works. */
export const spanOf = ({ context }: Fiber.Fiber<unknown, unknown>): BridgedSpan | undefined => {
  const span = Context.getOrUndefined(context, Tracer.ParentSpan)
  return span instanceof BridgedSpan ? span : undefined
}

/** Effect's own spans for HTTP and SQL are not exported, because the application's instrumentation covers those. */
export const tracerOf = (api: OpenTelemetry): Tracer.Tracer => ({
  span: (options) =>
    options.kind === "producer" || options.kind === "consumer" || options.name === "transaction"
      ? new BridgedSpan(api, options)
      : new Tracer.NativeSpan(options)
})

/** Effect's HTTP client would send the ids of its own spans, which nobody exports. */
export const withoutTraceHeaders = Context.add(Tracer.DisablePropagation, true)

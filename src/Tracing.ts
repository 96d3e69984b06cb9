/**
 * Traces that go on from the sender of a message to its receiver, in the properties `traceparent` and `tracestate` of the
 * W3C. Spans are named and described by the messaging conventions of OpenTelemetry.
 *
 * With `tracing: true` a producer makes a span for each call and sends its context along, and `run` of a consumer handles
 * each message in a span that is a child of it. Without that option nothing is made, and nothing costs anything.
 *
 * @since 0.1.0
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Headers from "effect/http/Headers"
import * as HttpTraceContext from "effect/http/HttpTraceContext"
import * as Option from "effect/Option"
import * as Result from "effect/Result"
import * as Tracer from "effect/Tracer"
import * as ServiceUrl from "./Client/serviceUrl.ts"
import { isPulsarError, isTransactionError } from "./PulsarError.ts"

/** @internal The property that names the span in which a message was sent. */
export const parentProperty = "traceparent"
const stateProperty = "tracestate"

/** What others have added to a trace. It is passed on as it came. */
class TraceState extends Context.Service<TraceState, string>()("effect-pulsar/Tracing/TraceState") {}

/**
 * The span in which a message was sent, if it says so: the parent for a span of yours, where messages are not handled by
 * `run`. For a span about several messages it is a link.
 *
 * **Example** (A span for each message of a stream)
 *
 * ```ts
 * import { Effect, Stream } from "effect"
 * import { type Consumer, Tracing } from "effect-pulsar"
 *
 * const logged = (consumer: Consumer.Consumer<string>) =>
 *   Stream.runForEach(consumer.messages, (message) =>
 *     Effect.log(message.value).pipe(
 *       Effect.andThen(consumer.ack(message)),
 *       Effect.withSpan("process orders", { kind: "consumer", parent: Tracing.parentOf(message) })
 *     ))
 * ```
 *
 * @category conversions
 * @since 0.1.0
 */
export const parentOf = (
  { properties }: { readonly properties: Readonly<Record<string, string>> }
): Tracer.ExternalSpan | undefined => {
  const { [parentProperty]: parent, [stateProperty]: state } = properties
  if (parent === undefined) return undefined
  const span = Option.getOrUndefined(HttpTraceContext.w3c(Headers.fromRecordUnsafe({ traceparent: parent })))
  return span === undefined || !state
    ? span
    : Tracer.externalSpan({ ...span, annotations: Context.make(TraceState, state) })
}

const stateOf = (span: Tracer.AnySpan): string | undefined => {
  for (let at: Tracer.AnySpan | undefined = span; at !== undefined;) {
    const state = Context.getOrUndefined(at.annotations, TraceState)
    if (state !== undefined) return state
    at = at._tag === "Span" ? Option.getOrUndefined(at.parent) : undefined
  }
  return undefined
}

/** @internal The properties by which a receiver finds this span; none where tracing is switched off. */
export const propertiesOf = (span: Tracer.Span): Readonly<Record<string, string>> | undefined => {
  if (Context.get(span.annotations, Tracer.DisablePropagation)) return undefined
  const { traceparent } = HttpTraceContext.toHeaders(span)
  const state = stateOf(span)
  return { [parentProperty]: traceparent, ...(state === undefined ? undefined : { [stateProperty]: state }) }
}

/** The first host of each service URL, parsed once. */
const servers = new Map<string, ServiceUrl.HostPort | undefined>()

const serverOf = (serviceUrl: string) => {
  if (!servers.has(serviceUrl)) servers.set(serviceUrl, Result.getOrUndefined(ServiceUrl.parse(serviceUrl))?.hosts[0])
  const server = servers.get(serviceUrl)
  return server && { "server.address": server.host, "server.port": server.port }
}

/** @internal The attributes that spans of messages have in common. */
export const attributesOf = (operation: "send" | "process", topic: string, serviceUrl: string) => ({
  ...serverOf(serviceUrl),
  "messaging.system": "pulsar",
  "messaging.operation.name": operation,
  "messaging.operation.type": operation,
  "messaging.destination.name": topic
})

/** A name for the kind of an error. */
const typeOf = (error: unknown): string => {
  if (isPulsarError(error) || isTransactionError(error)) return error.reason._tag
  if (typeof error === "object" && error !== null) {
    if ("_tag" in error) return String(error._tag)
    if (error instanceof Error) return error.name
  }
  return "_OTHER"
}

/** @internal Notes the kind of an error or defect in the span that it ends. */
export const withErrorType = <A, E, R>(effect: Effect.Effect<A, E, R>, span: Tracer.Span): Effect.Effect<A, E, R> =>
  Effect.tapCauseIf(
    effect,
    (cause) => !Cause.hasInterruptsOnly(cause),
    (cause) => Effect.sync(() => span.attribute("error.type", typeOf(Cause.squash(cause))))
  )

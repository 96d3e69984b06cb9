/**
 * Propagates traces from producer to consumer, in the W3C message properties `traceparent` and `tracestate`. Span names
 * and attributes follow OpenTelemetry's messaging conventions.
 *
 * With `tracing: true`, a producer creates a span for each call and sends its context with the message. A consumer's
 * `run` handles each message in a child of that span. Without the option no spans are created, and tracing costs
 * nothing.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as References from "effect/References"
import * as Result from "effect/Result"
import * as Tracer from "effect/Tracer"
import * as ServiceUrl from "./Client/lookup/serviceUrl.ts"
import { cleanCause } from "./internal/errors/loggedError.ts"
import { beginningWith, inheritedBy, ReceivedPayloads, SentProperties } from "./internal/spanProperties.ts"
import { unwrapUnknown } from "./internal/unwrapUnknown.ts"
import { isPulsarError, isTransactionError } from "./PulsarError.ts"

/** @internal The property that names the span in which a message was sent. */
export const parentProperty = "traceparent"
const stateProperty = "tracestate"

const hexDigits = Uint8Array.from({ length: 128 }, (_, code) => Number(/[0-9a-f]/.test(String.fromCharCode(code))))

/** It has no branch on a digit. On random digits, the processor would often mispredict those of a regular expression. */
const isHex = (text: string, start: number, end: number): boolean => {
  let all = 1
  // A character beyond the table gives undefined, which counts as 0.
  for (let i = start; i < end; i++) all &= hexDigits[text.charCodeAt(i)]
  return all === 1
}

const parentLayout = /^00-(?!0{32}).{32}-(?!0{16}).{16}-..$/

/** Version 00 of `traceparent`: a trace id and a span id that are not zero, and flags. */
const isParent = (text: string): boolean =>
  parentLayout.test(text) && isHex(text, 3, 35) && isHex(text, 36, 52) && isHex(text, 53, 55)

/** The `tracestate` that other systems added to a trace. It is forwarded unchanged. */
class TraceState extends Context.Service<TraceState, string>()("effect-pulsar/Tracing/TraceState") {}

/**
 * Returns the span in which a message was sent, if the message carries one. Use it as the parent of your own span when
 * you don't handle messages with `run`. For a span that covers several messages, use it as a link.
 *
 * @example A span for each message of a stream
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
 */
export const parentOf = (
  { properties }: { readonly properties: Readonly<Record<string, string>> }
): Tracer.ExternalSpan | undefined => {
  const { [parentProperty]: parent, [stateProperty]: state } = properties
  return parent === undefined || !isParent(parent) ? undefined : Tracer.externalSpan({
    traceId: parent.slice(3, 35),
    spanId: parent.slice(36, 52),
    sampled: "13579bdf".includes(parent[54]),
    annotations: state ? Context.make(TraceState, state) : undefined
  })
}

/** @internal The message properties that carry this span's context. Undefined if propagation is disabled. */
export const propertiesOf = (span: Tracer.AnySpan): Readonly<Record<string, string>> | undefined => {
  if (Context.get(span.annotations, Tracer.DisablePropagation)) return undefined
  const own = Context.getOrUndefined(span.annotations, SentProperties)
  if (own !== undefined) return own
  const traceparent = `00-${span.traceId.padStart(32, "0")}-${span.spanId}-${span.sampled ? "01" : "00"}`
  const state = inheritedBy(span, TraceState)
  return state === undefined ? { traceparent } : { traceparent, [stateProperty]: state }
}

/** Caches the first host of each service URL for the attributes of spans, so that the URL is parsed only once. */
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

/** @internal Only the span of several messages has it. */
export const countAttribute = "messaging.batch.message_count"

/** @internal The options of a send's span. */
export const sendSpanOf = (topic: string, serviceUrl: string, count: number | undefined) => ({
  kind: "producer" as const,
  ...beginningWith({
    ...attributesOf("send", topic, serviceUrl),
    ...(count !== undefined && { [countAttribute]: count })
  })
})

/** The value of a span's `error.type` attribute for an error. */
const typeOf = (error: unknown): string => {
  if (isPulsarError(error) || isTransactionError(error)) return error.reason._tag
  if (typeof error === "object" && error !== null) {
    if ("_tag" in error) return String(error._tag)
    if (error instanceof Error) return error.name
  }
  return "_OTHER"
}

/** @internal The cause as a span may show it: the log's cleaned copy. */
export const shownIn = (span: Tracer.Span, cause: Cause.Cause<unknown>): Cause.Cause<unknown> =>
  cleanCause(cause, inheritedBy(span, ReceivedPayloads)?.() ?? [])

/**
 * @internal Every span of the package is made here. After a failure it ends with `error.type` and a cleaned copy of the error, and the
 * caller gets the original. `onFailure` is called for an interruption too.
 */
export const inSpan = <A, E, R>(
  name: string,
  options: Tracer.SpanOptionsNoTrace,
  work: (span: Tracer.Span) => Effect.Effect<A, E, R>,
  onFailure?: (span: Tracer.Span) => void
): Effect.Effect<A, E, R> =>
  Effect.useSpan(name, options, (span) =>
    Effect.onError(work(span), (cause) =>
      Effect.withFiber((fiber) => {
        onFailure?.(span)
        if (Cause.hasInterruptsOnly(cause)) return Effect.void
        span.attribute("error.type", typeOf(unwrapUnknown(Cause.squash(cause))))
        const isTimed = fiber.getRef(References.TracerTimingEnabled)
        span.end(
          isTimed ? fiber.getRef(Clock.Clock).currentTimeNanosUnsafe() : 0n,
          Exit.failCause(shownIn(span, cause))
        )
        return Effect.void
      })))

/**
 * Annotations of spans. Most serve a tracer that reads and writes the trace context of messages by itself.
 */
import * as Context from "effect/Context"
import * as Option from "effect/Option"
import type * as Tracer from "effect/Tracer"
import type { Payloads } from "./errors/errorText.ts"

type Properties = Readonly<Record<string, string>>

/** On a handler's span: the properties of its message, or those that all messages of its group have in common. */
export const ReceivedProperties = Context.Service<Properties>("effect-pulsar/Tracing/ReceivedProperties")

/** On a send's span: the properties that its messages get in place of `traceparent` and `tracestate`. */
export const SentProperties = Context.Service<Properties>("effect-pulsar/Tracing/SentProperties")

/** On every span: its first attributes. Effect sets them only after the span's creation, which is too late for a sampler. */
export const FirstAttributes = Context.Service<Record<string, unknown>>("effect-pulsar/Tracing/FirstAttributes")

/** On a handler's span: the payloads of its messages, which no error in a span may quote. */
export const ReceivedPayloads = Context.Service<() => Payloads>("effect-pulsar/Tracing/ReceivedPayloads")

/** The nearest value of an annotation, on the span or above it. */
export const inheritedBy = <I, A>(span: Tracer.AnySpan, key: Context.Key<I, A>): A | undefined => {
  for (let at: Tracer.AnySpan | undefined = span; at !== undefined;) {
    const value = Context.getOrUndefined(at.annotations, key)
    if (value !== undefined) return value
    at = at._tag === "Span" ? Option.getOrUndefined(at.parent) : undefined
  }
  return undefined
}

/** The options of a span that begins with these attributes. */
export const beginningWith = (attributes: Record<string, unknown>) => ({
  attributes,
  annotations: Context.make(FirstAttributes, attributes)
})

/**
 * Annotations of spans, for a tracer that reads and writes the trace context of messages by itself.
 */
import * as Context from "effect/Context"

type Properties = Readonly<Record<string, string>>

/** On a handler's span: the properties of its message, or those that all messages of its group have in common. */
export const ReceivedProperties = Context.Service<Properties>("effect-pulsar/Tracing/ReceivedProperties")

/** On a send's span: the properties that its messages get in place of `traceparent` and `tracestate`. */
export const SentProperties = Context.Service<Properties>("effect-pulsar/Tracing/SentProperties")

/** On every span: its first attributes. Effect sets them only after the span's creation, which is too late for a sampler. */
export const FirstAttributes = Context.Service<Record<string, unknown>>("effect-pulsar/Tracing/FirstAttributes")

/** The options of a span that begins with these attributes. */
export const beginningWith = (attributes: Record<string, unknown>) => ({
  attributes,
  annotations: Context.make(FirstAttributes, attributes)
})

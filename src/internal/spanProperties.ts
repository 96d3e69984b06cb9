/**
 * Annotations of spans, for a tracer that reads and writes the trace context of messages by itself.
 */
import * as Context from "effect/Context"

type Properties = Readonly<Record<string, string>>

/** On a handler's span: the properties of its message. */
export const ReceivedProperties = Context.Service<Properties>("effect-pulsar/Tracing/ReceivedProperties")

/** On a send's span: the properties that its messages get in place of `traceparent` and `tracestate`. */
export const SentProperties = Context.Service<Properties>("effect-pulsar/Tracing/SentProperties")

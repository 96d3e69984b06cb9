/**
 * The tracing spans around handler calls. The span in which `run` is called is never their parent, because it lasts as
 * long as the consumer.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Record from "effect/Record"
import * as Tracer from "effect/Tracer"
import { BoundedMap } from "../internal/boundedMap.ts"
import { FirstAttributes, ReceivedPayloads, ReceivedProperties } from "../internal/spanProperties.ts"
import type { Envelope } from "../Message.ts"
import * as TopicName from "../TopicName.ts"
import { attributesOf, countAttribute, inSpan, parentOf } from "../Tracing.ts"
import { payloadsOf } from "./messages/payloadHead.ts"

/** The consumer's attributes for its spans. */
export interface TraceContext {
  readonly subscription: string
  /** The service URL of the current cluster. */
  readonly serviceUrl: () => string
}

/** What the spans of one partition have in common. */
interface Common {
  readonly serviceUrl: string
  readonly name: string
  readonly ofGroup: Readonly<Record<string, unknown>>
  /** These attributes have an empty ID, because V8 replaces a key of a copy much faster than it adds one. */
  readonly ofMessage: Readonly<Record<string, unknown>>
}

const idAttribute = "messaging.message.id"

/** A consumer of a pattern can see any number of topics in its life. */
const maxRememberedTopics = 5000
const remembered = new WeakMap<TraceContext, BoundedMap<string, Common>>()

const commonOf = ({ messageId, topic: partition }: Envelope, context: TraceContext): Common => {
  const serviceUrl = context.serviceUrl()
  const known = remembered.get(context)?.get(partition)
  if (known?.serviceUrl === serviceUrl) return known
  const topic = TopicName.baseOf(partition)
  const ofGroup = {
    ...attributesOf("process", topic, serviceUrl),
    "messaging.destination.subscription.name": context.subscription
  }
  const ofMessage = {
    ...ofGroup,
    [idAttribute]: "",
    ...(messageId.partition >= 0 && { "messaging.destination.partition.id": String(messageId.partition) })
  }
  const common = { serviceUrl, name: `process ${topic}`, ofGroup, ofMessage }
  remembered.set(context, (remembered.get(context) ?? new BoundedMap(maxRememberedTopics)).set(partition, common))
  return common
}

/** For each message, the span of its latest failed call. */
const failedSpans = new WeakMap<Envelope, Tracer.Span>()

/** Runs an effect in the span in which a message's handler has failed, if there is one. That span has ended, and stays as it is. */
export const inFailedSpan = <A>(message: Envelope, effect: Effect.Effect<A>): Effect.Effect<A> => {
  const span = failedSpans.get(message)
  return span === undefined ? effect : Effect.provideService(effect, Tracer.ParentSpan, span)
}

const inHandlerSpan = <A, E, R>(
  messages: ReadonlyArray<Envelope>,
  name: string,
  options: Tracer.SpanOptionsNoTrace,
  work: Effect.Effect<A, E, R>
): Effect.Effect<A, E, R> =>
  inSpan(name, options, (span) => Effect.provideService(work, Tracer.ParentSpan, span), (span) => {
    for (const message of messages) failedSpans.set(message, span)
  })

const annotationsOf = (
  messages: ReadonlyArray<Envelope>,
  attributes: Record<string, unknown>,
  properties: Envelope["properties"]
) =>
  Context.add(
    Context.add(Context.make(ReceivedProperties, properties), FirstAttributes, attributes),
    ReceivedPayloads,
    () => messages.flatMap(payloadsOf)
  )

/** Runs a message's handler in a child of the producer's span. */
export const traceHandler = <A, E, R>(
  message: Envelope,
  context: TraceContext,
  handler: Effect.Effect<A, E, R>
): Effect.Effect<A, E, R> => {
  const { messageId, properties } = message
  const { name, ofMessage } = commonOf(message, context)
  const attributes = { ...ofMessage }
  attributes[idAttribute] = messageId.toString()
  const parent = parentOf({ properties })
  const messages = [message]
  const annotations = annotationsOf(messages, attributes, properties)
  return inHandlerSpan(
    messages,
    name,
    { annotations, attributes, kind: "consumer", parent, root: parent === undefined },
    handler
  )
}

/** Handles a group in a span that has a link to the span of each message. */
export const traceGroup = <A, E, R>(
  messages: ReadonlyArray<Envelope>,
  context: TraceContext,
  work: Effect.Effect<A, E, R>
): Effect.Effect<A, E, R> => {
  const links = messages.flatMap((message) => {
    const span = parentOf(message)
    return span === undefined ? [] : [{ span, attributes: { [idAttribute]: message.messageId.toString() } }]
  })
  const { name, ofGroup } = commonOf(messages[0], context)
  const attributes = { ...ofGroup, [countAttribute]: messages.length }
  // One sender's baggage must not pass for that of the whole group.
  const common = Record.filter(
    messages[0].properties,
    (value, name) => messages.every((it) => it.properties[name] === value)
  )
  const annotations = annotationsOf(messages, attributes, common)
  return inHandlerSpan(messages, name, { annotations, attributes, kind: "consumer", links, root: true }, work)
}

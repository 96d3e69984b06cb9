/**
 * A producer's spans: one per call, whose context is sent with the messages.
 */
import * as Effect from "effect/Effect"
import type * as Tracer from "effect/Tracer"
import { recordOf } from "../internal/properties.ts"
import { isMessageId } from "../MessageId.ts"
import { inSpan, parentOf, parentProperty, propertiesOf, sendSpanOf } from "../Tracing.ts"
import type { SendOptions } from "./options.ts"
import type { Producer } from "./producer.ts"

/**
 * Adds the span's context to messages. A message that already has one, such as a forwarded message, keeps it, and the
 * span links to it.
 */
const carrierOf = (span: Tracer.Span): Carry => {
  const context = propertiesOf(span)
  let linked: Set<string> | undefined
  return <O extends SendOptions>(options: O | undefined): O => {
    if (context === undefined) return options as O
    const properties = recordOf(options?.properties)
    if (properties[parentProperty] === undefined) {
      return Object.assign({}, options, { properties: { ...properties, ...context } })
    }
    const parent = parentOf({ properties })
    if (parent !== undefined && !(linked ??= new Set()).has(properties[parentProperty])) {
      linked.add(properties[parentProperty])
      span.addLinks([{ span: parent, attributes: {} }])
    }
    return options as O
  }
}

/** Adds a span's context to a message's send options. */
type Carry = <O extends SendOptions>(options: O | undefined) => O
type Calls<A> = Pick<Producer<A>, "send" | "sendAll" | "sendStream">

/** Wraps `send`, `sendAll` and `sendStream` so that each call runs in a span. */
export const traceSends = <A>(
  topic: string,
  serviceUrl: () => string,
  { send, sendAll, sendStream }: Calls<A>
): Calls<A> => {
  const name = `send ${topic}`
  let single: { readonly url: string; readonly options: Tracer.SpanOptionsNoTrace } | undefined
  const optionsOf = (count: number | undefined) => {
    const url = serviceUrl()
    if (count !== undefined) return sendSpanOf(topic, url, count)
    if (single?.url !== url) single = { url, options: sendSpanOf(topic, url, undefined) }
    return single.options
  }
  const traced = <B, E, R>(call: (carry: Carry) => Effect.Effect<B, E, R>, count?: number) =>
    inSpan(name, optionsOf(count), (span) =>
      Effect.map(call(carrierOf(span)), (receipt) => {
        if (isMessageId(receipt)) span.attribute("messaging.message.id", receipt.toString())
        return receipt
      }))
  return {
    send: (value, options) => traced((carry) => send(value, carry(options))),
    // One span covers all values: they are one call, and usually one SEND command.
    sendAll: (values, options) =>
      traced(
        (carry) =>
          sendAll(values, typeof options === "function" ? (value, i) => carry(options(value, i)) : carry(options)),
        values.length
      ),
    sendStream: (stream, options) => traced((carry) => sendStream(stream, carry(options)))
  }
}

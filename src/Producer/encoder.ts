/**
 * The first half of a send, without a broker: options are checked, and the value is encoded.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as References from "effect/References"
import * as Tracer from "effect/Tracer"
import type { Encoded, Unsent } from "../Codec.ts"
import * as CodecRun from "../Codec/codecRun.ts"
import { onTopic } from "../Codec/doubts.ts"
import { pooledFormOf } from "../Codec/memory/pooledEncoding.ts"
import { recordOf } from "../internal/properties.ts"
import { evaluate, type MessageProperties, messagePropertiesRule } from "../options/messageProperties.ts"
import * as O from "../options/rules.ts"
import { paddingIn } from "../options/topicNames.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Topic } from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import { parentProperty, propertiesOf } from "../Tracing.ts"
import { meantOptions } from "./forwarding/receivedMessage.ts"
import { fieldsOf, keyGivenTwice, type SendOptions } from "./options.ts"
import { encodedAtOnce } from "./partitionFanOut.ts"
import { optionsFor } from "./passedOnIds.ts"
import { keptCall } from "./payloadGuard.ts"
import { incompleteRefusal } from "./pipeline/refusals.ts"

/**
 * A message that is encoded and not sent yet. A producer with `Codec.encodedAs("message")` sends it as
 * `send(message, message.options)`.
 *
 * @category models
 */
export interface EncodedMessage extends Encoded {
  /**
   * The validated send options, including any key that the codec derives from the value. `deliverAfter` is converted to
   * `deliverAt`, and times are in milliseconds.
   */
  readonly options: Omit<SendOptions, "properties"> & {
    readonly properties?: Readonly<Record<string, string>> | undefined
  }
}

/**
 * Encodes messages for one topic.
 *
 * @category models
 */
export interface Encoder<A> {
  /** The topic's full name. */
  readonly topic: string
  /** Encodes several messages, up to 16 at once. It takes the arguments of `sendAll`, and fails like it for an invalid value or option. */
  readonly encodeAll: (
    values: ReadonlyArray<A>,
    options?: SendOptions | ((value: A, index: number) => SendOptions)
  ) => Effect.Effect<ReadonlyArray<EncodedMessage>, PulsarError.PulsarError>
  /**
   * @internal Like `encodeAll`. It appends the codec's payloads to `kept`, and the caller reports them after a failure. It begins at once,
   * so call it in the fiber that sends. The result is an `Exit` if nothing had to wait.
   */
  readonly encodeKeeping: (
    kept: Array<Uint8Array | null> | undefined,
    ...args: Parameters<Encoder<A>["encodeAll"]>
  ) => ReturnType<Encoder<A>["encodeAll"]>
  /** @internal */
  readonly reportUnsent: (kept: ReadonlyArray<Uint8Array | null>, unsent: Unsent) => Effect.Effect<void>
}

/**
 * The options of {@link makeEncoder}.
 *
 * @category models
 */
export interface EncoderOptions<A, Read = A> {
  /** The topic, whose codec encodes the values. */
  readonly topic: Topic<Read, A>
  /** Properties for every message. The message's own property of the same name wins. Default: none. */
  readonly messageProperties?: MessageProperties | undefined
}

const rules = O.struct<EncoderOptions<unknown>>()({ topic: O.topic, messageProperties: messagePropertiesRule })

/**
 * Encodes several values at once. After a failure no other encoding begins, and those under way run to their end. An interruption
 * could leave a claim check's object unreported, or cancel a codec's statement and with it the caller's SQL transaction.
 */
const sideBySide = Effect.fnUntraced(function*<A, B, E>(
  values: ReadonlyArray<A>,
  encode: (value: A, index: number) => Effect.Effect<B, E>
) {
  const exits: Array<Exit.Exit<B, E>> = []
  let [next, hasFailed] = [0, false]
  const work = Effect.gen(function*() {
    while (next < values.length && !hasFailed) {
      const index = next++
      exits[index] = yield* Effect.exit(Effect.suspend(() => encode(values[index], index)))
      hasFailed ||= Exit.isFailure(exits[index])
    }
  })
  const concurrency = Math.min(values.length, encodedAtOnce)
  yield* Effect.replicateEffect(work, concurrency, { concurrency, discard: true })
  return yield* Effect.all(exits)
})

/**
 * Makes an encoder, for messages that are stored now and sent later, as in an outbox. It needs no broker. Each message carries the
 * caller's trace context, unless it has one already.
 *
 * @category constructors
 */
export const makeEncoder = Effect.fnUntraced(function*<A, Read = A>(
  given: EncoderOptions<A, Read>
): Effect.fn.Return<Encoder<A>, PulsarError.PulsarError> {
  const { messageProperties = {} } = yield* O.check(rules, given, { operation: "encode", topic: given?.topic?.name })
  const name = TopicName.parse(given.topic.name ?? "")
  if (name._tag === "Failure") return yield* PulsarError.invalidConfig("encode", name.failure)
  const topic = TopicName.format(name.success)
  const padding = paddingIn(topic)
  if (padding !== undefined) return yield* PulsarError.invalidConfig("encode", padding)
  const fail = (reason: PulsarError.Reason) => PulsarError.make("send", reason, topic)
  const invalid = (message: string) => PulsarError.invalidConfig("send", message, topic)
  const { codec } = given.topic
  const { autoProduce, loaded = Effect.void } = codec
  if (autoProduce?.from === "topic") {
    return yield* invalid(`Codec.encodedAs("topic") needs a broker for its schema; use Codec.encodedAs("message")`)
  }
  yield* Effect.mapError(loaded, fail)
  const context = yield* Effect.context<never>()
  const clock = yield* Clock.Clock
  const encode = CodecRun.encoder(codec, onTopic(context, topic), fail)
  const encodeKey = CodecRun.keyEncoder(codec, context)

  // Only the built-in codecs have a pooled form, and they never refill the bytes that they have given out.
  const mayRefill = pooledFormOf(codec.encode) === undefined
  const copyOf = (value: A, kept: Array<Uint8Array | null> | undefined) =>
    Effect.mapEager(encode(value, codec.onUnsent && kept), (bytes) => bytes && new Uint8Array(bytes))

  /** Another encoding could refill a synchronous codec's buffer if this fiber yielded before the copy. */
  const payloadOf: typeof copyOf = (value, kept) =>
    mayRefill
      ? Effect.provideService(Effect.suspend(() => copyOf(value, kept)), References.PreventSchedulerYield, true)
      : copyOf(value, kept)

  const encodeOne = (
    kept: Array<Uint8Array | null> | undefined,
    value: A,
    options: SendOptions | undefined,
    common: Readonly<Record<string, string>>,
    trace: Readonly<Record<string, string>> | undefined
  ): Effect.Effect<EncodedMessage, PulsarError.PulsarError> => {
    const fields = fieldsOf(options ?? {}, clock)!
    if (typeof fields === "string") return invalid(fields)
    const incomplete = incompleteRefusal(fields, topic)
    if (incomplete !== undefined) return invalid(incomplete)
    const codecKey = encodeKey?.(value)
    if (codecKey instanceof PulsarError.EncodeError) return fail(codecKey)
    if (codecKey !== undefined && fields.partitionKey !== undefined) return invalid(keyGivenTwice)
    const givenKey = codecKey ?? options?.key ?? undefined
    // Copy the key and the payload, because the codec and the caller may reuse their buffers.
    const key = givenKey instanceof Uint8Array ? new Uint8Array(givenKey) : givenKey
    const own = recordOf(options?.properties)
    return Effect.mapEager(payloadOf(value, kept), (payload) => ({
      payload,
      schema: autoProduce === undefined ? codec.schemaInfo : autoProduce.schemaOf(value),
      options: {
        key,
        nullKey: codecKey === undefined ? fields.nullPartitionKey : codecKey === null || undefined,
        orderingKey: fields.orderingKey,
        properties: { ...common, ...(own[parentProperty] === undefined ? trace : undefined), ...own },
        eventTime: fields.eventTime,
        deliverAt: fields.deliverAtTime,
        sequenceId: fields.sequenceId,
        replicateTo: fields.replicateTo
      }
    }))
  }

  const encodeKeeping: Encoder<A>["encodeKeeping"] = (kept, givenValues, givenOptions) => {
    const [values, options] = keptCall([givenValues, givenOptions])
    if (values.length === 0) return Effect.succeed([])
    // `Effect.currentSpan` would build an error for each call without a span.
    const span = Context.getOrUndefined(Fiber.getCurrent()!.context, Tracer.ParentSpan)
    const trace = span?._tag === "Span" ? propertiesOf(span) : undefined
    return Effect.flatMapEager(Effect.mapErrorEager(evaluate(messageProperties, topic), fail), (common) => {
      const encodeAt = (value: A, index: number) => {
        const given = meantOptions(typeof options === "function" ? options(value, index) : options)
        const used = optionsFor(topic, given)
        const encoded = encodeOne(kept, value, used, common, trace)
        return used === given ? encoded : Effect.mapEager(encoded, (message) => (ownCopies.add(message), message))
      }
      return values.length === 1
        ? Effect.mapEager(encodeAt(values[0], 0), (message) => [message])
        : sideBySide(values, encodeAt)
    })
  }

  const watched = CodecRun.watcher(codec, context)
  return {
    topic,
    encodeAll: (values, options) =>
      Effect.suspend(() => watched((kept) => Effect.suspend(() => encodeKeeping(kept, values, options)))),
    encodeKeeping,
    reportUnsent: CodecRun.unsentReporter(codec, context)
  }
})

const ownCopies = new WeakSet<EncodedMessage>()

/** @internal Whether the message has options from `sentWith`, and is for its original's own topic. */
export const isOwnCopy = (message: EncodedMessage): boolean => ownCopies.has(message)

/**
 * Chooses how a payload becomes a value: by the codec of its topic, or as a byte stream.
 *
 * The payload is already assembled, decrypted and decompressed. `delivery.ts` decides what a decoding failure leads to.
 */
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Stream from "effect/Stream"
import type { DecodeContext, SchemaInfo } from "../../Codec.ts"
import * as CodecRun from "../../Codec/codecRun.ts"
import { type CountsFetched, onFetched } from "../../internal/fetchedBytes.ts"
import type { Message } from "../../Message.ts"
import * as PulsarError from "../../PulsarError.ts"
import type * as Topic from "../../Topic.ts"
import * as TopicName from "../../TopicName.ts"
import * as DeadLetter from "../deadLetter/policy.ts"
import * as Topics from "../topics.ts"
import type { Decode } from "./prepareDelivery.ts"

/** Wraps a complete payload in a Stream. */
export const asByteStream = ({ payload }: Message<never>): Exit.Exit<any> =>
  Exit.succeed(payload === null ? Stream.empty : Stream.succeed(payload))

const fetched = new WeakMap<Message<unknown>, number>()

/** The bytes that the codec has fetched for a message in addition to its payload, as for a claim check. */
export const fetchedBytesOf = (message: Message<unknown>): number => fetched.get(message) ?? 0

/**
 * The information about a message that a codec gets with the payload. The key and the schema version are read only on
 * demand.
 */
class MessageContext implements DecodeContext, CountsFetched {
  readonly schema: SchemaInfo | undefined
  readonly #message: Message<never>

  constructor(message: Message<never>, schema: SchemaInfo | undefined) {
    this.#message = message
    this.schema = schema
  }

  get schemaVersion() {
    return this.#message.schemaVersion
  }

  [onFetched](bytes: number): void {
    fetched.set(this.#message, fetchedBytesOf(this.#message) + bytes)
  }

  get key() {
    return this.#message.hasNullKey ? null : this.#message.sentKey
  }

  get fetchSchema() {
    return Effect.catch(this.#message.schema, () => Effect.undefined)
  }
}

const decoderWith = <A>(codec: Topic.Readable<A>["codec"], services: Context.Context<never>): Decode<A> => {
  const run = CodecRun.decoder(codec, services)
  const decode = (message: Message<never>, schema?: SchemaInfo) =>
    run(message.payload, new MessageContext(message, schema))
  if (codec.needsSchema !== true) return decode
  return (message) => {
    const { received } = message
    const { schemas } = received.session
    // The schema lookup has finished, because a message enters the receiver queue only after that.
    const { error, schema } = schemas.sourceOf(received).answer!
    // A message with a null payload (a tombstone) is decoded even without its schema, so that it still deletes its key.
    if (error !== undefined) {
      return message.payload === null
        ? Effect.mapErrorEager(decode(message), () => error)
        : Exit.fail(error)
    }
    if (schema === undefined) return decode(message)
    return Effect.catchEager(
      decode(message, schema),
      (failure) =>
        Effect.flatMapEager(
          schemas.recheck(received, schema),
          (changed) => changed === undefined ? Exit.fail(failure) : decode(message, changed)
        )
    )
  }
}

/** Decodes each message with the codec of its topic. A retry message uses the codec of its original topic. */
export const decoderOf = <A>(codecs: Topics.Selection<A>["codecs"], context: Context.Context<never>) => {
  const decoders = new Map(Array.from(codecs, ([topic, codec]) => [topic, decoderWith(codec, context)]))
  const [first] = decoders.values()
  if (decoders.size === 1) return first
  return (message: Message<never>) => {
    const own = decoders.get(TopicName.baseOf(message.topic))
    if (own !== undefined) return own(message)
    const before = message.properties[DeadLetter.property.realTopic] ?? "no topic"
    return decoders.get(TopicName.baseOf(before))?.(message) ?? Exit.fail(
      new PulsarError.DecodeError({ message: `there is no codec for it; it says that it was on ${before} before` })
    )
  }
}

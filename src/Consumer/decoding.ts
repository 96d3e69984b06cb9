/**
 * From a message's bytes to its value: by which codec, or as a stream.
 *
 * The bytes are whole, decrypted and decompressed here. A failure is returned; the receive queue decides what follows.
 */
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Stream from "effect/Stream"
import type { DecodeContext, SchemaInfo } from "../Codec.ts"
import * as CodecRun from "../Codec/codecRun.ts"
import { type CountsFetched, onFetched } from "../internal/fetchedBytes.ts"
import type { Message } from "../Message.ts"
import * as PulsarError from "../PulsarError.ts"
import type * as Topic from "../Topic.ts"
import * as TopicName from "../TopicName.ts"
import * as DeadLetter from "./deadLetter/policy.ts"
import type { Decode } from "./prepareDelivery.ts"
import * as Topics from "./topics.ts"

/** A payload that is here in one piece, as a stream. */
export const asByteStream = ({ payload }: Message<never>): Exit.Exit<any> =>
  Exit.succeed(payload === null ? Stream.empty : Stream.succeed(payload))

const fetched = new WeakMap<Message<unknown>, number>()

/** The bytes that the codec has fetched for a message, beside its payload. */
export const fetchedBytesOf = (message: Message<unknown>): number => fetched.get(message) ?? 0

/** The key and the version are looked up only for a codec that reads them. */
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
    // The session's buffer has kept the message until the answer was there.
    const { error, schema } = schemas.sourceOf(received).answer!
    // A tombstone must delete its key, whatever became of its schema.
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

/** Each topic's messages are read by its own codec; on the retry topic by that of the topic where they were before. */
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

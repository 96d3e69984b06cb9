/**
 * Chooses how a payload becomes a value: by the codec of its topic, or as a byte stream.
 *
 * The payload is already assembled, decrypted and decompressed. `delivery.ts` decides what a decoding failure leads to.
 */
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Stream from "effect/Stream"
import * as Content from "../../ClaimCheck/content.ts"
import * as Framing from "../../ClaimCheck/framing.ts"
import type { Codec, DecodeContext, SchemaInfo } from "../../Codec.ts"
import { type Claim, claimFinderOf } from "../../Codec/claimFinder.ts"
import * as CodecRun from "../../Codec/codecRun.ts"
import { onTopic } from "../../Codec/doubts.ts"
import { rulesOf } from "../../Codec/registry/topicRules.ts"
import { unfetchedClaim } from "../../Codec/unfetchedClaim.ts"
import { isOfClaimCheck } from "../../internal/errors/loggedError.ts"
import { type KeepsUnframed, unframed } from "../../internal/unframedBytes.ts"
import type { Envelope, Message } from "../../Message.ts"
import { crc32c } from "../../Protocol/checksum.ts"
import * as PulsarError from "../../PulsarError.ts"
import type * as Topic from "../../Topic.ts"
import * as TopicName from "../../TopicName.ts"
import * as DeadLetter from "../deadLetter/policy.ts"
import * as Topics from "../topics.ts"
import { type Decode, peekPayload, type Settings } from "./prepareDelivery.ts"

export interface Decoder<A> {
  readonly decode: Decode<A>
  /** The claim that the codec will fetch for a message. Absent if no codec is known to be a claim check. */
  readonly claimOf: ((message: Envelope) => Claim | undefined) | undefined
  /** Like `claimOf`, but it also finds a claim that a codec of the application may pass to a claim check. */
  readonly possibleClaimOf: (message: Envelope) => Pick<Claim, "length"> | undefined
}

/** Wraps a complete payload in a Stream, if its codec of bytes takes it. */
export const asByteStream = ({ decode }: Decoder<any>): Decoder<any> => ({
  decode: (message) =>
    message.payload === null ? Exit.succeed(Stream.empty) : Effect.mapEager(decode(message), Stream.succeed),
  claimOf: undefined,
  possibleClaimOf: () => undefined
})

const notStreamed = `the message has no stream; subscribe with assembly: "stream", or read message.payload`

/** A streamed message's value. Plain JavaScript can pass any message. */
export const byteStreamOf = <E>(
  message: Message<Stream.Stream<Uint8Array, E>>
): Stream.Stream<Uint8Array, E | PulsarError.PulsarError> =>
  Stream.isStream(message?.value)
    ? message.value
    : Stream.fail(PulsarError.invalidConfig("bytesOf", notStreamed, message?.topic))

/** The bytes that the codec has fetched for a message in addition to its payload, as for a claim check. */
export const fetchedBytesOf = (message: Message<unknown>): number =>
  message.unframed?.reduce(
    (sum, bytes) => bytes.buffer === message.payload?.buffer ? sum : sum + bytes.length,
    0
  ) ?? 0

/**
 * The information about a message that a codec gets with the payload. The key and the schema version are read only on
 * demand.
 */
class MessageContext implements DecodeContext, KeepsUnframed {
  readonly schema: SchemaInfo | undefined
  readonly #message: Message<never>

  constructor(message: Message<never>, schema: SchemaInfo | undefined) {
    this.#message = message
    this.schema = schema
  }

  get schemaVersion() {
    return this.#message.schemaVersion
  }

  get [unframed]() {
    return this.#message.unframed ??= []
  }

  get key() {
    return this.#message.hasNullKey ? null : this.#message.sentKey
  }

  get fetchSchema() {
    // Wait through an outage, as a codec with `needsSchema` does. Only a deleted or withheld schema counts as none.
    return this.#message.schema.pipe(
      Effect.retry({ while: ({ operation, reason }) => operation === "getSchema" && reason._tag === "TimeoutError" }),
      Effect.catchReason("PulsarError", "DecodeError", () => Effect.undefined),
      Effect.mapError((cause) => new PulsarError.DecodeError({ message: cause.message, cause }))
    )
  }
}

/** Names the likely cause if a codec has failed on a claim check's frame, and no claim check has looked at that frame. */
const explainFrame = (message: Message<never>, error: PulsarError.DecodeError): PulsarError.DecodeError => {
  const isWrapped = (message.unframed?.length ?? 0) > 0 || isOfClaimCheck(error) || error === unfetchedClaim
  return isWrapped || Framing.parse(message.payload!)._tag === "Foreign" ? error : new PulsarError.DecodeError({
    message: `the message begins like a claim check, so its codec may lack ClaimCheck.wrap: ${error.message}`,
    cause: error.cause
  })
}

/** The formats whose values share no bytes with their payload. */
const copiedFormats = /^(text\/|application\/(json|avro))/

const decoderWith = <A>(codec: Topic.Readable<A>["codec"], services: Context.Context<never>): Decode<A> => {
  const run = CodecRun.decoder(codec, services)
  const mayShareBytes = !copiedFormats.test((codec as Partial<Codec<A>>).contentType ?? "")
  const decode = (message: Message<never>, schema?: SchemaInfo) => {
    const { payload } = message
    // A loop's next attempt decodes this payload again, so it must notice if the codec or the handler changes it.
    if (mayShareBytes && payload !== null && message.received.session.holds.hasLoop) {
      message.checksum = message.entrySum ?? crc32c(payload)
    }
    // An earlier attempt may have fetched the value.
    message.unframed?.splice(0)
    const decoded = run(payload, new MessageContext(message, schema))
    return payload !== null && Framing.isMarked(payload)
      ? Effect.mapErrorEager(decoded, (error) => explainFrame(message, error))
      : decoded
  }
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

const realTopicOf = (message: Envelope): string => message.properties[DeadLetter.property.realTopic] ?? "no topic"

/** Decodes each message with the codec of its topic. A retry message uses the codec of its original topic. */
export const decoderOf = <A>(
  codecs: Topics.Selection<A>["codecs"],
  context: Context.Context<never>,
  settings: Settings
): Decoder<A> => {
  for (const [topic, codec] of codecs) {
    const doubt = rulesOf(codec as Codec<A>)?.onTopic?.(topic)
    if (doubt !== undefined) Effect.runForkWith(context)(doubt)
  }
  const all = new Map(Array.from(codecs, ([topic, codec]) => [
    topic,
    { decode: decoderWith(codec, onTopic(context, topic)), findClaim: claimFinderOf(codec) }
  ]))
  const [only] = all.size === 1 ? all.values() : []
  const codecOf = (message: Envelope) =>
    only ?? all.get(TopicName.baseOf(message.topic)) ?? all.get(TopicName.baseOf(realTopicOf(message)))
  const decode: Decode<A> = (message) =>
    codecOf(message)?.decode(message) ?? Exit.fail(
      new PulsarError.DecodeError({
        message: `there is no codec for it; it says that it was on ${realTopicOf(message)} before`
      })
    )
  const claimOf = (message: Envelope) => {
    const findClaim = codecOf(message)?.findClaim
    const payload = findClaim && peekPayload(message, settings)
    return payload ? findClaim(payload) : undefined
  }
  return {
    decode: only?.decode ?? decode,
    claimOf: [...all.values()].some(({ findClaim }) => findClaim !== undefined) ? claimOf : undefined,
    possibleClaimOf: (message) => {
      const key = Framing.claimedKey(peekPayload(message, settings))
      return key === undefined ? claimOf(message) : { length: Content.parse(key)?.length }
    }
  }
}

/**
 * Prepares a message from the queue for the application: decompresses it and runs the codec.
 *
 * Cumulative acknowledgements skip a message that is still being decoded, or is undecodable, until it is delivered.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { immediateExit } from "../../internal/effectInternals.ts"
import type { Delivery, Envelope, Message } from "../../Message.ts"
import * as Compression from "../../Protocol/compression.ts"
import { DecodeError } from "../../PulsarError.ts"
import type { Undecoded } from "../messages/messageQueue.ts"
import type { Checked } from "../settings.ts"
import { leavePacked } from "./packedPayload.ts"

/**
 * The result of decompressing and decoding a message: the message, an effect if that work is asynchronous, or undefined if
 * the message was discarded or nacked.
 */
export type Prepared<A> = Delivery<A> | undefined | Effect.Effect<Delivery<A> | undefined>

export type Decode<A> = (message: Message<never>) => Effect.Effect<A, DecodeError>

type Settings = Pick<Checked, "maxUncompressedSize" | "streaming">

/** Payloads from this size on are decompressed on another thread. */
const asyncDecompressionBytes = 1024 * 1024

export const prepare = <A>(message: Undecoded, decode: Decode<A>, settings: Settings): Prepared<A> => {
  if (message._tag === "Incomplete") return message
  const { heldPayload: payload, received } = message
  const metadata = received.metadata[0]
  const isPlain = received.batchSize > 0 || metadata.compression === 0 || metadata.encryptionKeys.length > 0
  if (payload === null || message.isReady || (isPlain && received.chunk === undefined)) return valueOf(message, decode)
  return isPlain ? onWhole(message, payload, decode) : decompress(message, payload, decode, settings)
}

const onWhole = <A>(message: Message<never>, payload: Uint8Array, decode: Decode<A>): Prepared<A> => {
  const { received } = message
  message.payload = payload
  message.isReady = true
  if (received.chunk !== undefined) received.session.chunks.onWhole(received, payload.length)
  return valueOf(message, decode)
}

const decompress = <A>(
  message: Message<never>,
  payload: Uint8Array,
  decode: Decode<A>,
  { maxUncompressedSize: limit, streaming }: Settings
): Prepared<A> => {
  const { received } = message
  const { compression, uncompressedSize } = received.metadata[0]
  if (Compression.isAboveLimit(received.metadata[0], limit)) {
    const why = `the message has ${uncompressedSize} bytes when it is decompressed, and maxUncompressedSize is ${limit}`
    return spared(message).undecodable(new DecodeError({ message: why }))
  }
  const bytes = streaming ? leavePacked(message, payload) : undefined
  if (bytes !== undefined) return withValue(message, bytes as A)
  // The application can still recover an unsupported form from the payload.
  const onFailure = (error: Compression.CompressionError) =>
    error.isUnsupported
      ? spared(message).undecodable(new DecodeError({ message: error.message }))
      : void received.session.onUnread(received, error)
  if (payload.length < asyncDecompressionBytes && uncompressedSize < asyncDecompressionBytes) {
    const plain = Compression.decompress(compression, payload, uncompressedSize, limit)
    return plain._tag === "Success" ? onWhole(message, plain.success, decode) : onFailure(plain.failure)
  }
  spared(message)
  return Effect.matchEffect(Compression.decompressAsync(compression, payload, uncompressedSize, limit), {
    onSuccess: (plain) => {
      const prepared = onWhole(message, plain, decode)
      return Effect.isEffect(prepared) ? prepared : Effect.succeed(prepared)
    },
    onFailure: (error) => Effect.sync(() => onFailure(error))
  })
}

const valueOf = <A>(message: Message<never>, decode: Decode<A>): Prepared<A> => {
  const { streamed, metadata } = message.received
  // Only a streaming consumer has streamed messages, and its `A` is `ByteStream`.
  if (streamed !== undefined) return withValue(message, streamed.stream as A)
  if (metadata[0].encryptionKeys.length > 0) return spared(message).undecodable(encryptedError(message))
  const decoded = decode(message)
  const exit = immediateExit(decoded)
  if (exit?._tag === "Success") return withValue(message, exit.value)
  spared(message)
  const error = exit && Exit.findErrorOption(exit)
  return error?._tag === "Some" ? message.undecodable(error.value) : Effect.match(decoded, {
    onSuccess: (value) => withValue(message, value),
    onFailure: (error) => message.undecodable(error)
  })
}

const spared = (message: Message<never>): Message<never> => {
  message.received.ackGuard?.spare(message.received, message.batchIndex)
  return message
}

const withValue = <A>(message: Message<never>, value: A): Message<A> => {
  message.received.ackGuard?.unspare(message.received, message.batchIndex)
  ;(message as { value: A }).value = value
  return message
}

const encryptedError = (message: Envelope): DecodeError => {
  const cause = message.encryption?.error
  return new DecodeError(
    cause === undefined
      ? { message: "the message is encrypted; to decrypt it the consumer needs the option encryption" }
      : { message: `the message is encrypted: ${cause.message}`, cause }
  )
}

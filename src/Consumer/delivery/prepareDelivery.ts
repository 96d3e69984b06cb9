/**
 * Prepares a message from the queue for the application: decompresses it and runs the codec.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { immediateExit, isEffect } from "../../internal/effectInternals.ts"
import type { Delivery, Envelope, Message } from "../../Message.ts"
import * as Compression from "../../Protocol/compression.ts"
import { DecodeError } from "../../PulsarError.ts"
import { giveBack } from "../messages/deliveredEntry.ts"
import { keepingHead } from "../messages/payloadHead.ts"
import { isShed, lostPayload } from "../messages/shedPayload.ts"
import type { ConsumerSession } from "../session/interfaces.ts"
import type { Checked } from "../settings.ts"
import { leavePacked } from "./packedPayload.ts"

/**
 * The result of decompressing and decoding a message: the message, an effect if that work is asynchronous, or undefined if
 * the message was discarded or nacked.
 */
export type Prepared<A> = Delivery<A> | undefined | Effect.Effect<Delivery<A> | undefined>

export type Decode<A> = (message: Message<never>) => Effect.Effect<A, DecodeError>

export type Settings = Pick<Checked, "maxUncompressedSize" | "streaming">

/** Payloads from this size on are decompressed on another thread. */
const asyncDecompressionBytes = 1024 * 1024

/** Up to this size, a queued message is decompressed to see whether it is a claim. */
const maxPeekedBytes = 1024

export const asEffect = <A>(prepared: Prepared<A>): Effect.Effect<Delivery<A> | undefined> =>
  isEffect(prepared) ? prepared : Effect.succeed(prepared)

/** Whether a message's payload has yet to be decompressed. */
export const isPacked = ({ payload, isReady, received: { batchSize, metadata } }: Envelope): boolean =>
  batchSize === 0 && metadata[0].compression !== 0 && metadata[0].encryptionKeys.length === 0 && !isReady &&
  payload !== null

/**
 * The payload size of a message after decompression. Batches are decompressed on arrival, and a streamed message has no
 * payload yet.
 */
export const sizeOnceTaken = (
  { payload, received: { batchSize, streamed, metadata } }: Envelope
): number => Math.max(payload?.length ?? 0, batchSize > 0 || streamed !== undefined ? 0 : metadata[0].uncompressedSize)

export const prepare = <A>(message: Message<never>, decode: Decode<A>, settings: Settings): Prepared<A> => {
  const { payload, received } = message
  if (isShed(message)) return readShed(message, decode, settings)
  if (received.damage !== undefined) return damaged(message, received.damage)
  if (isPacked(message)) return decompress(message, payload!, decode, settings)
  if (received.chunk !== undefined && payload !== null && !message.isReady) setWhole(message, payload)
  return valueOf(message, decode)
}

const readShed = <A>(message: Message<never>, decode: Decode<A>, settings: Settings): Prepared<A> =>
  Effect.flatMap((message.received.session as ConsumerSession).renew(message)!, (whole) => {
    if (whole === undefined || message.isReady) message.payload = whole?.payload ?? lostPayload
    else setWhole(message, whole.payload!)
    return asEffect(prepareAgain(message, decode, settings))
  })

const damaged = (message: Envelope, damage: string) => {
  message.received.damage = damage
  return message.undecodable(new DecodeError({ message: `the entry is damaged: ${damage}` }))
}

/** Prepares a message whose codec has run before. If that has transferred or changed the payload, it must be got again. */
export const prepareAgain = <A>(message: Message<never>, decode: Decode<A>, settings: Settings): Prepared<A> =>
  message.hasLostPayload && !isShed(message) ? void giveBack([message], "spent") : prepare(message, decode, settings)

const setWhole = <M extends Envelope>(message: M, payload: Uint8Array): M => {
  const { received } = message
  message.payload = payload
  message.isReady = true
  if (received.chunk !== undefined) received.session.chunks.onWhole(received, payload.length)
  return message
}

/** Whether a queued message would reach its codec. */
export const canDecodeAhead = (message: Envelope, { maxUncompressedSize }: Settings): boolean => {
  const metadata = message.received.metadata[0]
  return message._tag === "Message" && message.received.damage === undefined && metadata.encryptionKeys.length === 0 &&
    !message.hasLostPayload &&
    !Compression.isAboveLimit(metadata, maxUncompressedSize)
}

/** The payload of a queued message as its codec will get it. Null if that is unknown, or costly to find out. */
export const peekPayload = (message: Envelope, settings: Settings, maxBytes = maxPeekedBytes): Uint8Array | null => {
  if (!canDecodeAhead(message, settings)) return null
  if (!isPacked(message)) return message.payload
  if (sizeOnceTaken(message) >= maxBytes) return null
  const { compression, uncompressedSize } = message.received.metadata[0]
  const plain = Compression.decompress(compression, message.payload!, uncompressedSize, settings.maxUncompressedSize)
  return plain._tag === "Success" ? setWhole(message, plain.success).payload : null
}

/**
 * Runs the codec for a queued message, and gives a `Decode` that has its result. It reports no failure to the session. The result is
 * an `Exit` if nothing had to wait.
 */
export const decodeAhead = <A>(
  message: Message<never>,
  decode: Decode<A>,
  settings: Settings
): Effect.Effect<Decode<A>, unknown> => {
  peekPayload(message, settings, asyncDecompressionBytes)
  if (isPacked(message)) {
    const { compression, uncompressedSize } = message.received.metadata[0]
    return Effect.flatMap(
      Compression.decompressAsync(compression, message.payload!, uncompressedSize, settings.maxUncompressedSize),
      (plain) => decodeAhead(setWhole(message, plain), decode, settings)
    )
  }
  return Effect.mapEager(decode(message), (value) => () => Exit.succeed(value))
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
    return message.undecodable(new DecodeError({ message: why }))
  }
  if (streaming && leavePacked(message, payload)) return valueOf(message, decode)
  // The application can still recover an unsupported form from the payload.
  const onFailure = (error: Compression.CompressionError) =>
    error.isUnsupported
      ? message.undecodable(new DecodeError({ message: error.message }))
      : error.reason === "NoMemory"
      ? void received.session.onUnread(received, error)
      : damaged(message, error.message)
  if (payload.length < asyncDecompressionBytes && uncompressedSize < asyncDecompressionBytes) {
    const plain = Compression.decompress(compression, payload, uncompressedSize, limit)
    return plain._tag === "Success" ? valueOf(setWhole(message, plain.success), decode) : onFailure(plain.failure)
  }
  return Effect.matchEffect(Compression.decompressAsync(compression, payload, uncompressedSize, limit), {
    onSuccess: (plain) => asEffect(valueOf(setWhole(message, plain), decode)),
    onFailure: (error) => Effect.sync(() => onFailure(error))
  })
}

const valueOf = <A>(message: Message<never>, decode: Decode<A>): Prepared<A> => {
  const { received, received: { metadata, packed, storedPayload, streamed } } = message
  // Only a streaming consumer has streamed messages, and its `A` is `ByteStream`.
  if (streamed !== undefined) return withValue(message, streamed.stream as A)
  if (packed !== undefined) return withValue(message, keepingHead(storedPayload!.bytes, received) as A)
  if (metadata[0].encryptionKeys.length > 0) return message.undecodable(encryptedError(message))
  const decoded = decode(message)
  const exit = immediateExit(decoded)
  if (exit?._tag === "Success") return withValue(message, exit.value)
  const error = exit && Exit.findErrorOption(exit)
  return error?._tag === "Some" ? message.undecodable(error.value) : Effect.match(decoded, {
    onSuccess: (value) => withValue(message, value),
    onFailure: (error) => message.undecodable(error)
  })
}

const withValue = <A>(message: Message<never>, value: A): Message<A> => {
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

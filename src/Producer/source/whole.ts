/**
 * Decides whether the source of a `sendStream` has given all its bytes, for both APIs. The end of a stream doesn't prove that: parsers
 * cut files, clients cancel, and a body can be read only once.
 */
import * as Effect from "effect/Effect"
import { hasProperty } from "effect/Predicate"
import * as Stream from "effect/Stream"
import { serverRequestTypeId } from "../../internal/effectInternals.ts"
import * as PulsarError from "../../PulsarError.ts"
import { currentRequest, isInStreamedForm, RequestListener } from "./currentRequest.ts"
import { Reading } from "./earlierReadings.ts"
import { contentLengthOf, hasLostBytes, isBegun, isCancelled, isOneTime, type Origin } from "./origin.ts"
import type { Source } from "./parameters.ts"

type Bytes<E, R> = Stream.Stream<Uint8Array, E | PulsarError.PulsarError, R>

interface Facts {
  /** The option `length`. */
  readonly length: number | undefined
  /** The header of a request that was passed directly. */
  readonly contentLength: number | undefined
  readonly received: number
  readonly wasBegun: boolean
  readonly hadLostBytes: boolean
  readonly isTruncated: boolean
  readonly isCancelled: boolean
}

const readBefore =
  "the stream or request was read before, as by an earlier send, a body parser or a listener, and can be read only once; " +
  "pass one that is unread, and don't retry its send"

const formNeedsLength =
  "a file of multipartStream ends without an error when it is cut off, so a stream needs its length here; " +
  "give the option length, or read the form with request.multipart and send its files"

/** Why a stream that has ended without an error is not whole. */
const whyShort = (facts: Facts): string | undefined => {
  const { contentLength, received, wasBegun } = facts
  if (facts.isCancelled) return `the request was aborted after ${received} bytes`
  // `length` says which part the application wants. It also overrules busboy, which marks a whole file of exactly its limit.
  if (received === (facts.length ?? contentLength)) return undefined
  if (facts.isTruncated) {
    return `the form's parser has cut the file off after ${received} bytes; raise its size limit, or refuse the upload`
  }
  if (facts.hadLostBytes || (wasBegun && received === 0)) return readBefore
  // `byteStream.ts` holds a stream to its `length`.
  if (facts.length !== undefined || contentLength === undefined) return undefined
  // Only an adapter makes a longer body, when it decodes or rewrites one and keeps the old header.
  if (received > contentLength) return undefined
  return `the request gave ${received} bytes, and its Content-Length is ${contentLength}; ` +
    "pass it before anything reads it, or give the length of the part that you want to send"
}

/** The object from which a Stream reads, and what it told before the send paused it. */
interface Traced {
  readonly origin: Origin
  readonly hadLostBytes: boolean
}

const origins = new WeakMap<object, Traced>()
/** The sources of which a send has taken bytes that may not come again. */
const begunBySend = new WeakSet<object>()
/** The sources that can be read only once, during their send. */
const inUse = new WeakSet<object>()

export const isInUse = (origin: Origin): boolean => inUse.has(origin)

/** Notes a Stream's origin. A Stream that is derived from this one has none. */
export const withOrigin = <S extends object>(stream: S, origin: Origin): S => {
  origins.set(stream, { origin, hadLostBytes: hasLostBytes(origin) })
  return stream
}

const streamError = (topic: string, fields: ConstructorParameters<typeof PulsarError.StreamError>[0]) =>
  PulsarError.make("send", new PulsarError.StreamError(fields), topic)

/** The part of Effect's `HttpServerRequest` that a send uses. */
interface ServerRequest {
  readonly source: Origin
  readonly stream: Stream.Stream<Uint8Array, unknown>
}

const isServerRequest = (given: unknown): given is ServerRequest => hasProperty(given, serverRequestTypeId)

const bodyOf = (request: ServerRequest, fail: (message: string, cause: unknown) => PulsarError.PulsarError) =>
  Stream.suspend(() => {
    const { source } = request
    if (source.bodyUsed === true || (source.bodyUsed === false && source.body === null)) return Stream.empty
    return Stream.mapError(request.stream, (cause) => fail("the request was aborted, or its body is broken", cause))
  })

const isBytes = (piece: Uint8Array): boolean => ArrayBuffer.isView(piece) && piece.BYTES_PER_ELEMENT === 1

/** Gives `send` a stream that fails instead of ending, if its source is known to be short. `given` may also be a request. */
export const withWhole = <A, E, R, E2, R2>(
  given: Source<E, R>,
  length: number | undefined,
  topic: string,
  send: (stream: Bytes<E, R>) => Effect.Effect<A, E2, R2>
): Effect.Effect<A, E2 | PulsarError.PulsarError, R2> =>
  Effect.withFiber<A, E2 | PulsarError.PulsarError, R2>(({ context }) => {
    const invalid = (text: string) => PulsarError.invalidConfig("send", text, topic)
    if (!Stream.isStream(given) && !isServerRequest(given)) {
      return invalid("the stream of sendStream must be a Stream of bytes, or an HttpServerRequest")
    }
    const traced = isServerRequest(given)
      ? { origin: given.source, hadLostBytes: isBegun(given.source) }
      : origins.get(given)
    const origin = traced?.origin
    if (origin === undefined && length === undefined && isInStreamedForm(context)) return invalid(formNeedsLength)
    const source = origin ?? given
    const isOnce = origin !== undefined && isOneTime(origin)
    const contentLength = origin && contentLengthOf(origin)
    const reading = isOnce ? undefined : new Reading(source)
    let received = 0
    let hasEnded = false
    const fail = (message: string, cause?: unknown) =>
      streamError(topic, {
        message,
        length: length ?? contentLength ?? reading?.earlier.size ?? 0,
        received,
        ...(cause !== undefined && { cause })
      })
    if (inUse.has(source) || origin?.locked === true || (origin?.destroyed === true && begunBySend.has(source))) {
      return fail(readBefore)
    }
    const count = (piece: Uint8Array) => {
      if (!isBytes(piece)) {
        return invalid(
          `the stream must give bytes, and gave a ${typeof piece}; leave out its encoding, or encode its values`
        )
      }
      received += piece.length
      reading?.add(piece)
      return Effect.void
    }

    const request = origin === undefined ? currentRequest(context) : undefined
    const listener = new RequestListener(request)
    const candidate = origin ?? request ?? {}
    const wasBegun = isBegun(candidate)
    const hadLostBytes = (traced?.hadLostBytes ?? hasLostBytes(candidate)) ||
      (isOneTime(candidate) && begunBySend.has(candidate))
    const verdict = Effect.suspend(() => {
      hasEnded = true
      // The fiber's request counts only if the Stream has read from it.
      const isKnown = origin !== undefined || listener.hasReader
      const why = whyShort({
        length,
        contentLength,
        received,
        wasBegun: (isKnown && wasBegun) || begunBySend.has(source),
        hadLostBytes: (isKnown && hadLostBytes) || listener.hasTwoReaders || reading?.repeatsEarlier === false,
        isTruncated: origin?.truncated === true,
        isCancelled: isKnown && isCancelled(candidate)
      })
      return why === undefined ? Effect.void : fail(why)
    })

    if (isOnce) inUse.add(source)
    const stream: Bytes<E, R> = isServerRequest(given) ? bodyOf(given, fail) : given
    const sent = Effect.suspend(() => send(Stream.onEnd(Stream.tap(stream, count), verdict)))
    return Effect.onExit(sent, ({ _tag }) =>
      Effect.sync(() => {
        listener.stop()
        inUse.delete(source)
        // A source that has ended has no rest. If its `length` was stale or its bytes have changed, it may well give other bytes next time.
        reading?.end(_tag === "Failure" && !(hasEnded && (length !== undefined || !reading.repeatsEarlier)))
        if (_tag === "Success" && !isOnce && !hasProperty(source, "next")) begunBySend.delete(source)
        else if (received > 0) begunBySend.add(listener.hasReader ? candidate : source)
      }))
  })

/**
 * Decides whether the source of a `sendStream` has given all its bytes, for both APIs. The end of a stream doesn't prove that: parsers
 * cut files, clients cancel, and a body can be read only once.
 */
import * as Effect from "effect/Effect"
import { hasProperty } from "effect/Predicate"
import * as Stream from "effect/Stream"
import * as PulsarError from "../../PulsarError.ts"
import { currentRequest, RequestListener } from "./currentRequest.ts"
import { Reading } from "./earlierReadings.ts"
import { contentLengthOf, hasLostBytes, isBegun, isCancelled, type Origin } from "./origin.ts"

type Bytes<E, R> = Stream.Stream<Uint8Array, E | PulsarError.PulsarError, R>

interface Facts {
  /** The option `length`. */
  readonly length: number | undefined
  /** The header of a request that was passed directly. */
  readonly contentLength: number | undefined
  readonly received: number
  readonly wasBegun: boolean
  readonly hadLostBytes: boolean
  readonly repeatsEarlier: boolean
  readonly isTruncated: boolean
  readonly isCancelled: boolean
}

const readBefore =
  "the stream or request was read before, as by an earlier send, a body parser or a listener, and can be read only once; " +
  "pass one that is unread, and don't retry its send"

/** Why a stream that has ended without an error is not whole. */
const whyShort = (facts: Facts): string | undefined => {
  const { contentLength, received, wasBegun } = facts
  if (facts.isTruncated) {
    return `the form's parser has cut the file off after ${received} bytes; raise its size limit, or refuse the upload`
  }
  if (facts.isCancelled) return `the request was aborted after ${received} bytes`
  // With `length` the application says which part it wants, and `byteStream.ts` holds the stream to that.
  if (received === (facts.length ?? contentLength)) return undefined
  if (facts.hadLostBytes || !facts.repeatsEarlier || (wasBegun && received === 0)) return readBefore
  if (facts.length !== undefined || contentLength === undefined) return undefined
  return `the request gave ${received} bytes, and its Content-Length is ${contentLength}; ` +
    "pass it before anything reads it, or give the length of the part that you want to send"
}

const origins = new WeakMap<object, Origin>()

/** Notes the object from which a Stream reads. A Stream that is derived from this one has no origin. */
export const withOrigin = <S extends object>(stream: S, origin: Origin): S => {
  origins.set(stream, origin)
  return stream
}

const streamError = (topic: string, fields: ConstructorParameters<typeof PulsarError.StreamError>[0]) =>
  PulsarError.make("send", new PulsarError.StreamError(fields), topic)

/** The part of Effect's `HttpServerRequest` that a send uses. */
interface ServerRequest {
  readonly source: Origin
  readonly stream: Stream.Stream<Uint8Array, unknown>
}

const isServerRequest = (given: unknown): given is ServerRequest => hasProperty(given, "~effect/http/HttpServerRequest")

const bodyOf = (request: ServerRequest, fail: (message: string, cause: unknown) => PulsarError.PulsarError) =>
  Stream.suspend(() => {
    const { source } = request
    if (source.bodyUsed === true || (source.bodyUsed === false && source.body === null)) return Stream.empty
    return Stream.mapError(request.stream, (cause) => fail("the request was aborted, or its body is broken", cause))
  })

const isBytes = (piece: Uint8Array): boolean => ArrayBuffer.isView(piece) && piece.BYTES_PER_ELEMENT === 1

/** Gives `send` a stream that fails instead of ending, if its source is known to be short. `given` may also be a request. */
export const withWhole = <A, E, R, E2, R2>(
  given: Stream.Stream<Uint8Array, E, R>,
  length: number | undefined,
  topic: string,
  send: (stream: Bytes<E, R>) => Effect.Effect<A, E2, R2>
): Effect.Effect<A, E2 | PulsarError.PulsarError, R2> =>
  Effect.withFiber<A, E2 | PulsarError.PulsarError, R2>(({ context }) => {
    const invalid = (text: string) => PulsarError.invalidConfig("send", text, topic)
    if (!Stream.isStream(given) && !isServerRequest(given)) {
      return invalid("the stream of sendStream must be a Stream of bytes, or an HttpServerRequest")
    }
    const origin = isServerRequest(given) ? given.source : origins.get(given)
    const request = origin === undefined ? currentRequest(context) : undefined
    const contentLength = origin && contentLengthOf(origin)
    const reading = new Reading(origin ?? given, request)
    const listener = new RequestListener(request)
    const fail = (message: string, cause?: unknown) =>
      streamError(topic, {
        message,
        length: length ?? contentLength ?? reading.earlierSize,
        received: reading.size,
        ...(cause !== undefined && { cause })
      })
    const count = (piece: Uint8Array) =>
      isBytes(piece)
        ? Effect.sync(() => reading.add(piece))
        : invalid(
          `the stream must give bytes, and gave a ${typeof piece}; leave out its encoding, or encode its values`
        )

    let wasBegun = false
    const checked = Stream.suspend((): Bytes<E, R> => {
      const isGone = origin?.locked === true || (origin?.destroyed === true && reading.earlierSize > 0)
      if (isGone) return Stream.fail(fail(readBefore))
      wasBegun = isBegun(origin ?? request ?? {})
      const hadLostBytes = origin !== undefined && hasLostBytes(origin)
      const verdict = Effect.suspend(() => {
        const known = origin ?? (listener.hasReader ? request : undefined)
        const why = whyShort({
          length,
          contentLength,
          received: reading.size,
          wasBegun: known !== undefined && wasBegun,
          hadLostBytes,
          repeatsEarlier: reading.repeatsEarlier,
          isTruncated: origin?.truncated === true || (listener.hasFormFailed && length === undefined),
          isCancelled: known !== undefined && isCancelled(known)
        })
        return why === undefined ? Effect.void : fail(why)
      })
      const stream: Bytes<E, R> = isServerRequest(given) ? bodyOf(given, fail) : given
      return Stream.onEnd(Stream.tap(stream, count), verdict)
    })

    return Effect.onExit(send(checked), ({ _tag }) =>
      Effect.sync(() => {
        listener.stop()
        // A Stream may give other bytes next time, as that of a file does. An iterator never begins again.
        if (_tag === "Success" && !hasProperty(origin, "next")) return reading.forget(origin ?? given)
        reading.remember(origin ?? given)
        // Only the send that began to read the body stands for it. The files of a form are streams of their own.
        if (request !== undefined && !wasBegun && isBegun(request)) reading.remember(request)
      }))
  })

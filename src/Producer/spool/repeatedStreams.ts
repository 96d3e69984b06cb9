/**
 * Guards the retry of a send whose stream has no declared length. A request's body can be read only once, so a second reading gives
 * its rest or nothing, and that would be sent as the whole message.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import { crc32 } from "node:zlib"
import * as PulsarError from "../../PulsarError.ts"

/** What the failed sends have read of a stream, or of a request's body. */
const readBefore = new WeakMap<object, { readonly size: number; readonly checksum: number }>()
/** The requests whose body was sent, and was not empty. */
const sentRequests = new WeakSet<object>()

/** A request of `node:http` or of the Fetch standard. */
interface Request {
  readonly readableDidRead?: boolean
  readonly bodyUsed?: boolean
}

/** In Effect's server each `request.stream` is a new Stream, so only the request shows a retry. An import would load all of HTTP. */
const CurrentRequest = Context.Service<{ readonly source: Request }>("effect/http/HttpServerRequest")

const isBegun = (request: Request): boolean => (request.readableDidRead ?? request.bodyUsed) === true

const message =
  "an earlier send has read from this stream or request, and it doesn't begin with the same bytes again; " +
  "don't retry a stream that can be read only once, such as a request's body"

/** Gives `send` a stream that fails at its end, unless it has repeated the bytes that a failed send has read. */
export const fromItsStart = <A, E, R, E2, R2>(
  stream: Stream.Stream<Uint8Array, E, R>,
  topic: string,
  send: (stream: Stream.Stream<Uint8Array, E | PulsarError.PulsarError, R>) => Effect.Effect<A, E2, R2>
): Effect.Effect<A, E2, R2> =>
  Effect.withFiber(({ context }) => {
    const request = Context.getOrUndefined(context, CurrentRequest)?.source ?? {}
    const wasBegun = isBegun(request)
    const before = readBefore.get(stream) ?? readBefore.get(request) ?? { size: 0, checksum: 0 }
    const read = { size: 0, checksum: 0 }
    let isSame = before.size === 0
    const note = (bytes: Uint8Array) => {
      if (bytes.length === 0) return bytes
      const missing = before.size - read.size
      if (missing > 0 && missing <= bytes.length) {
        isSame = crc32(bytes.subarray(0, missing), read.checksum) === before.checksum
      }
      read.size += bytes.length
      read.checksum = crc32(bytes, read.checksum)
      return bytes
    }
    const verdict = Stream.suspend(() =>
      isSame && (read.size > 0 || !sentRequests.has(request)) ? Stream.empty : Stream.fail(
        PulsarError.make(
          "send",
          new PulsarError.StreamError({ message, length: before.size, received: read.size }),
          topic
        )
      )
    )
    return Effect.onExit(send(Stream.concat(Stream.map(stream, note), verdict)), (exit) =>
      Effect.sync(() => {
        if (exit._tag === "Success") readBefore.delete(stream)
        else if (isSame) readBefore.set(stream, read)
        // Only the send that began to read the body stands for it. The parts of a form are streams of their own.
        if (wasBegun || !isBegun(request) || read.size === 0) return
        if (exit._tag === "Success") sentRequests.add(request)
        else readBefore.set(request, read)
      }))
  })

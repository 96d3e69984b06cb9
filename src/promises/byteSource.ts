/**
 * Turns the argument of `sendStream` into a Stream, and releases it when the send has ended.
 */
import * as NodeStream from "@effect/platform-node/NodeStream"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import * as Stream from "effect/Stream"
import { Readable } from "node:stream"
import * as PulsarError from "../PulsarError.ts"

type Bytes = Stream.Stream<Uint8Array, unknown>

interface Source {
  readonly stream: Bytes
  readonly release: Effect.Effect<unknown>
}

type ServerRequest = Readable & { readonly aborted?: boolean }

/** A server's request of `node:http` or `node:http2`. A client's response is of the same class, and has no method. */
const isRequest = (bytes: Readable): boolean =>
  "httpVersion" in bytes && typeof Reflect.get(bytes, "method") === "string"

const usedUp = "the request's body was read before, by an earlier send or a body parser; pass a request that is unread"

/** Destroying a request would close its socket before the answer. The rest is discarded, because many clients read only after writing. */
const ofRequest = (request: ServerRequest): Source => ({
  stream: Stream.suspend(() =>
    request.readableDidRead && request.readableEnded
      ? Stream.fail(PulsarError.make("send", new PulsarError.StreamError({ message: usedUp, length: 0, received: 0 })))
      : Stream.concat(
        NodeStream.fromReadable({ evaluate: () => request, onError: identity, closeOnDone: false }),
        // A cancelled request of HTTP/2 ends like a complete one.
        Stream.suspend(() => request.aborted === true ? Stream.fail(new Error("aborted")) : Stream.empty)
      )
  ),
  release: Effect.sync(() => request.readableDidRead && request.on("data", () => {}).resume())
})

const sourceOf = (bytes: AsyncIterable<Uint8Array>): Source => {
  // A Node stream that fails before the send reads it would end the process. Reading it throws the same error.
  const readable = bytes instanceof Readable ? bytes.on("error", () => {}) : undefined
  if (readable !== undefined && isRequest(readable)) return ofRequest(readable)
  const release = Effect.sync(() => readable?.destroy())
  // Destroy it as soon as the send stops reading, because leaving its iterator would wait for its next piece.
  const stream = Stream.transformPull(
    Stream.fromAsyncIterable(bytes, identity),
    (pull) => Effect.succeed(Effect.onInterrupt(pull, () => release))
  )
  return { stream, release }
}

/** The same argument gives the same Stream, so that the producer recognises a retry. */
const sources = new WeakMap<object, Source>()

export const withStream = <A>(
  bytes: AsyncIterable<Uint8Array>,
  send: (stream: Bytes) => Effect.Effect<A, unknown>
): Effect.Effect<A, unknown> =>
  Effect.suspend(() => {
    const source = sources.get(bytes) ?? sourceOf(bytes)
    sources.set(Object(bytes), source)
    return Effect.ensuring(Effect.suspend(() => send(source.stream)), source.release)
  })

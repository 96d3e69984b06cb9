/**
 * Reads the sources of plain JavaScript as Streams, and says how to release each when its send has ended.
 */
import * as NodeStream from "@effect/platform-node/NodeStream"
import { constVoid, identity } from "effect/Function"
import { hasProperty } from "effect/Predicate"
import * as Stream from "effect/Stream"
import { Readable } from "node:stream"
import { isUint8Array } from "node:util/types"
import { ownIfSmall } from "../../Codec/memory/callerBytes.ts"
import { isBegun, isRequest, isUpload } from "./origin.ts"

export type Bytes = Stream.Stream<Uint8Array, unknown>

interface Source {
  readonly stream: Bytes
  /** Keeps the bytes from flowing to a progress listener, while the send waits for its turn. */
  readonly hold?: () => unknown
  readonly release?: () => unknown
}

/** Destroying an upload would stop its parser or close its socket. The rest is discarded, because many clients read only after writing. */
const ofUpload = (upload: Readable): Source => {
  const { readableFlowing } = upload
  return {
    stream: NodeStream.fromReadable({ evaluate: () => upload, onError: identity, closeOnDone: false }),
    release: () => {
      // The server discards an unread request itself, and until then the application may still use it.
      const isUnread = isRequest(upload) && !upload.readableDidRead && !readableFlowing &&
        upload.listenerCount("data") === 0
      return isUnread ? Reflect.set(upload, "readableFlowing", readableFlowing) : upload.on("data", constVoid).resume()
    }
  }
}

const ofReadable = (readable: Readable): Source => {
  // A Node stream that fails before the send reads it would end the process. Reading it throws the same error.
  readable.on("error", constVoid)
  const source = isUpload(readable)
    ? ofUpload(readable)
    : { ...ofIterable(readable), release: () => readable.destroy() }
  const hold = () => {
    // `pause` also stops the inner stream of an HTTP/2 request, which only `resume` starts again.
    if (Reflect.get(readable, "httpVersionMajor") === 2 && readable.isPaused()) readable.resume()
    Reflect.set(readable, "readableFlowing", false)
  }
  return { ...source, hold }
}

const ofWebStream = (web: ReadableStream<Uint8Array>): Source => ({
  stream: Stream.fromReadableStream({ evaluate: () => web, onError: identity, releaseLockOnEnd: true }),
  release: () => isBegun(web) && web.cancel().catch(constVoid)
})

const ofWebRequest = (request: Request): Source => {
  const body = request.bodyUsed ? null : request.body
  if (body === null) return { stream: Stream.suspend(() => Stream.empty) }
  return { ...ofWebStream(body), release: () => isBegun(body) && body.pipeTo(new WritableStream()).catch(constVoid) }
}

/** An iterator's `return` waits for its pending `next`, which may never come. The send must not wait with it. */
const ofIterable = (iterable: AsyncIterable<Uint8Array>): Source => ({
  stream: Stream.fromAsyncIterable({
    [Symbol.asyncIterator]: (): AsyncIterator<Uint8Array> => {
      const iterator = iterable[Symbol.asyncIterator]()
      let isPending = false
      return {
        next: () => {
          isPending = true
          return Promise.resolve(iterator.next()).finally(() => isPending = false)
        },
        return: async () => {
          const returned = Promise.resolve(iterator.return?.()).catch(constVoid)
          if (!isPending) await returned
          return { done: true, value: undefined }
        }
      }
    }
  }, identity)
})

export const sourceOf = (bytes: unknown): Source | undefined => {
  if (bytes instanceof Readable) return ofReadable(bytes)
  if (bytes instanceof ReadableStream) return ofWebStream(bytes)
  if (hasProperty(bytes, Symbol.asyncIterator)) return ofIterable(bytes as AsyncIterable<Uint8Array>)
  if (isUint8Array(bytes)) return { stream: Stream.succeed(ownIfSmall(bytes)) }
  if (bytes instanceof Blob) return ofWebStream(bytes.stream())
  // Servers bring their own classes of `Request`.
  return hasProperty(bytes, "bodyUsed") && isRequest(bytes as Request) ? ofWebRequest(bytes as Request) : undefined
}

/**
 * Guards the retry of a send whose stream has no declared length. A request's body can be read only once, so a second reading gives
 * its rest or nothing, and that would be sent as the whole message.
 */
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import { crc32 } from "node:zlib"
import * as PulsarError from "../../PulsarError.ts"

/** What the failed sends of a stream have read of it. */
const readBefore = new WeakMap<object, { readonly size: number; readonly checksum: number }>()

const message = "a failed send has read from this stream, and it doesn't begin with the same bytes again; " +
  "don't retry a stream that can be read only once, such as a request's body"

/** Gives `send` a stream that fails at its end, unless it has repeated the bytes that a failed send has read. */
export const fromItsStart = <A, E, R, E2, R2>(
  stream: Stream.Stream<Uint8Array, E, R>,
  topic: string,
  send: (stream: Stream.Stream<Uint8Array, E | PulsarError.PulsarError, R>) => Effect.Effect<A, E2, R2>
): Effect.Effect<A, E2, R2> =>
  Effect.suspend(() => {
    const before = readBefore.get(stream) ?? { size: 0, checksum: 0 }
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
      isSame ? Stream.empty : Stream.fail(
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
      }))
  })

/** Wrappers of `sendStream` from programs of earlier releases, and wrong calls. Only the compiler reads this file. */
import { Effect, Stream } from "effect"
import type { Producer } from "../../src/index.ts"
import type * as Promises from "../../src/promises.ts"

declare const producer: Producer.Producer<Uint8Array>
declare const plain: Promises.Producer<Uint8Array>
declare const count: (bytes: number) => void

export const wrappers: ReadonlyArray<typeof producer.sendStream> = [
  (stream, options) => (count(options.length), producer.sendStream(stream, options)),
  (stream, options) => producer.sendStream(Stream.tap(stream, (piece) => Effect.log(piece.length)), options),
  <E, R>(stream: Stream.Stream<Uint8Array, E, R>, options: Producer.SendStreamOptions | Producer.SpooledSendOptions) =>
    producer.sendStream<E, R>(stream, options)
]

export const plainWrappers: ReadonlyArray<typeof plain.sendStream> = [
  (bytes: AsyncIterable<Uint8Array>, options) => (count(options.length), plain.sendStream(bytes, options)),
  async (...given: Parameters<typeof plain.sendStream>) => {
    for await (const piece of given[0]) count(piece.length)
    return plain.sendStream(...given)
  }
]

export const mistakes = [
  // @ts-expect-error The length is a number.
  producer.sendStream(Stream.empty, { spool: true, length: "1" }),
  // @ts-expect-error A stream needs a length or the spool.
  producer.sendStream(Stream.empty, {}),
  // @ts-expect-error A stream has bytes.
  producer.sendStream(Stream.make("a"), { spool: true }),
  // @ts-expect-error A string is no source.
  plain.sendStream("a", { spool: true })
]

/**
 * The steps of `sendStream` with `spool`: read, encode, compress, and only then take a turn in the pipeline.
 */
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Stream from "effect/Stream"
import { maxTotalSize } from "../../Chunking/chunkSplitter.ts"
import type { ByteSource } from "../../Codec/model.ts"
import { canStream } from "../../Protocol/streamCompression.ts"
import * as PulsarError from "../../PulsarError.ts"
import { CurrentTransaction } from "../../Transaction/openTransaction.ts"
import { ByteStreamSource, exactly } from "../byteStream.ts"
import type { Checked } from "../options.ts"
import { interruptedSend } from "../partitionFanOut.ts"
import type { SendReceipt } from "../pipeline/pendingSend.ts"
import { fromItsStart } from "./repeatedStreams.ts"
import type { Spooled } from "./spool.ts"

type Step<A> = Effect.Effect<A, PulsarError.PulsarError>
type Bytes = ByteSource<PulsarError.PulsarError, never>

interface Steps {
  readonly encode: ((value: Bytes) => Step<Bytes>) | undefined
  readonly send: (bytes: Spooled["bytes"], source: ByteStreamSource) => Step<SendReceipt>
  /** Fails when the producer begins to close. */
  readonly untilClosed: Step<never>
}

const prepare = Effect.fnUntraced(function*<E, R>(
  stream: Stream.Stream<Uint8Array, E, R>,
  { compression, spool, topic }: Checked,
  encode: Steps["encode"]
) {
  const given = yield* spool.read(stream, topic)
  let plain = given
  if (encode !== undefined) {
    // A codec may keep the arrays, so it gets copies.
    const encoded = yield* encode({ bytes: Stream.map(given.bytes, (it) => new Uint8Array(it)), length: given.length })
    plain = yield* spool.keep(exactly(encoded.bytes, encoded.length, topic), topic)
    yield* given.free
  }
  const isCompressible = canStream(compression) && plain.length > 0 && plain.length <= maxTotalSize
  const wire = isCompressible ? yield* spool.compress(plain, compression, topic) : plain
  const uncompressedSize = wire === plain ? undefined : plain.length
  return { bytes: wire.bytes, source: new ByteStreamSource(wire.length, { isSpooled: true, uncompressedSize }) }
})

export const sendSpooled = <E, R>(
  stream: Stream.Stream<Uint8Array, E, R>,
  length: number | undefined,
  settings: Checked,
  { encode, send, untilClosed }: Steps
): Effect.Effect<SendReceipt, E | PulsarError.PulsarError, R> => {
  const { spool, topic } = settings
  const sendChecked = (checked: Stream.Stream<Uint8Array, E | PulsarError.PulsarError, R>) =>
    Effect.uninterruptibleMask(Effect.fnUntraced(function*(restore) {
      const transaction = yield* CurrentTransaction
      let source: ByteStreamSource | undefined
      // The send has a fiber of its own, which outlives an interrupted caller once a chunk may be on the topic.
      const fiber = yield* Effect.raceFirst(untilClosed, prepare(checked, settings, encode)).pipe(
        Effect.flatMap((prepared) => send(prepared.bytes, source = prepared.source)),
        Effect.scoped,
        Effect.forkDetach({ startImmediately: true })
      )
      return yield* Effect.onInterrupt(restore(Fiber.join(fiber)), () => {
        if (source?.hasBegun === true) return Effect.void
        transaction?.doomBy(PulsarError.notAllowed("send", interruptedSend, topic))
        return Fiber.interrupt(fiber)
      })
    }))
  if (length === undefined) return fromItsStart(stream, topic, sendChecked)
  return spool.checkSize(length, topic) ?? sendChecked(exactly(stream, length, topic))
}

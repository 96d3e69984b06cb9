/**
 * The steps of `sendStream` with `spool`: read, encode, compress, and only then take a turn in the pipeline.
 */
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import { maxTotalSize } from "../../Chunking/chunkSplitter.ts"
import type { ByteSource } from "../../Codec/model.ts"
import { canStream } from "../../Protocol/streamCompression.ts"
import type * as PulsarError from "../../PulsarError.ts"
import { ByteStreamSource, exactly } from "../byteStream.ts"
import type { Checked } from "../options.ts"
import type { SendReceipt } from "../pipeline/pendingSend.ts"
import type { Source } from "../source/parameters.ts"
import { withWhole } from "../source/whole.ts"
import type { Spooled } from "./spool.ts"

type Step<A> = Effect.Effect<A, PulsarError.PulsarError>
type Bytes = ByteSource<PulsarError.PulsarError, never>

interface Steps {
  readonly encode: ((value: Bytes) => Step<Bytes>) | undefined
  readonly send: (bytes: Spooled["bytes"], source: ByteStreamSource) => Step<SendReceipt>
  /** Fails when the producer begins to close. */
  readonly untilClosed: Step<never>
}

type Place = Pick<Checked, "spool" | "topic">
type Reading<E, R> = Effect.Effect<Spooled, E | PulsarError.PulsarError, R | Scope.Scope>

/** For the streams of `readFirst`: the step by which a send takes over the file. */
const takeOvers = new WeakMap<object, Reading<never, never>>()

/** Gives `send` the step that spools the stream, and checks that it is whole. */
const withReading = <E, R>(
  stream: Source<E, R>,
  length: number | undefined,
  { spool, topic }: Place,
  send: (reading: Reading<E, R>) => Effect.Effect<SendReceipt, E | PulsarError.PulsarError, R>
): Effect.Effect<SendReceipt, E | PulsarError.PulsarError, R> => {
  const takeOver = takeOvers.get(stream)
  if (takeOver !== undefined) return send(takeOver)
  return withWhole(stream, length, topic, (whole) =>
    length === undefined
      ? send(spool.read(whole, topic))
      : spool.checkSize(length, topic) ?? send(spool.read(exactly(whole, length, topic), topic)))
}

/** Spools a stream before its topic has a producer. `send` gets a stream that `sendSpooled` doesn't copy again. */
export const readFirst = <E, R>(
  stream: Source<E, R>,
  length: number | undefined,
  place: Place,
  untilClosed: Steps["untilClosed"],
  send: (bytes: Spooled["bytes"]) => Step<SendReceipt>
): Effect.Effect<SendReceipt, E | PulsarError.PulsarError, R> =>
  withReading(stream, length, place, (reading) =>
    Effect.suspend(() => {
      const scope = Scope.makeUnsafe()
      let isTaken = false
      const take = Effect.acquireRelease(Effect.sync(() => isTaken = true), (_, exit) => Scope.close(scope, exit))
      return Effect.raceFirst(untilClosed, Scope.provide(reading, scope)).pipe(
        Effect.flatMap((given) => {
          takeOvers.set(given.bytes, Effect.as(take, given))
          return send(given.bytes)
        }),
        Effect.onExit((exit) => isTaken ? Effect.void : Scope.close(scope, exit))
      )
    }))

const prepare = Effect.fnUntraced(function*<E, R>(
  reading: Reading<E, R>,
  { compression, spool, topic }: Checked,
  encode: Steps["encode"]
) {
  const given = yield* reading
  let plain = given
  if (encode !== undefined) {
    const encoded = yield* encode({ bytes: given.bytes, length: given.length })
    plain = yield* spool.keep(exactly(encoded.bytes, encoded.length, topic), topic)
    yield* given.free
  }
  const isCompressible = canStream(compression) && plain.length > 0 && plain.length <= maxTotalSize
  const wire = isCompressible ? yield* spool.compress(plain, compression, topic) : plain
  const uncompressedSize = wire === plain ? undefined : plain.length
  return { bytes: wire.bytes, source: new ByteStreamSource(wire.length, { isSpooled: true, uncompressedSize }) }
})

export const sendSpooled = <E, R>(
  stream: Source<E, R>,
  length: number | undefined,
  settings: Checked,
  { encode, send, untilClosed }: Steps
): Effect.Effect<SendReceipt, E | PulsarError.PulsarError, R> =>
  withReading(stream, length, settings, (reading) =>
    Effect.uninterruptibleMask(Effect.fnUntraced(function*(restore) {
      let source: ByteStreamSource | undefined
      // The send has a fiber of its own, which outlives an interrupted caller once a chunk may be on the topic.
      const fiber = yield* Effect.raceFirst(untilClosed, prepare(reading, settings, encode)).pipe(
        Effect.flatMap((prepared) => send(prepared.bytes, source = prepared.source)),
        Effect.scoped,
        Effect.forkDetach({ startImmediately: true })
      )
      return yield* Effect.onInterrupt(
        restore(Fiber.join(fiber)),
        () => source?.isUnstoppable === true ? Effect.void : Fiber.interrupt(fiber)
      )
    })))

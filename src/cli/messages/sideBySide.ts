/**
 * Reads many partitions side by side, with a reader for each. Small messages cost round trips, so they are read on many partitions
 * at once. Large ones cost memory, because each reader holds whole messages. Their size shows only when they arrive.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import { defaultMaxMessageSize } from "../../Protocol/frame.ts"
import { Telemetry } from "../../Telemetry.ts"

const manyPartitions = 64
export const fewPartitions = 8
/** The most bytes that are read on many partitions at once. Beyond that, the unfinished ones begin again, few at a time. */
const maxBytes = 64 * 1024 * 1024
/** Many readers together ask for no more than few do with the default of 64 MiB. */
const maxReceiveBytes = 8 * 1024 * 1024
/**
 * The readers share a connection, so each one's requests wait behind the messages of all. Together they may ask for as much as
 * arrives well within a request's timeout, or for so little that any link passes it.
 */
const safe = { millis: 5000, bytes: 256 * 1024 }

/** How many partitions can be read at once, if a few have taken this long and had so many bytes. */
const widthAfter = (time: Duration.Duration, bytes: number): number => {
  const factor = Math.max(1, safe.millis / Duration.toMillis(time), safe.bytes / bytes)
  return Math.min(manyPartitions, Math.floor(fewPartitions * factor))
}

/** What the readers of one partition must heed. */
export interface Share {
  readonly maxReceiveBytes?: number
  /** Is called with the size of each message that is read. */
  readonly onBytes?: (bytes: number) => void
}

/**
 * Runs `read` to its end once for each partition. It may be interrupted and begun again before that. The first few partitions show
 * the width, which is how many can be read at once. It is returned, so that a second pass can begin with it.
 */
export const sideBySide = Effect.fnUntraced(function*<A, E, R>(
  partitions: ReadonlyArray<A>,
  read: (partition: A, share: Share) => Effect.Effect<void, E, R>,
  width?: number
) {
  const left = new Set(partitions)
  const readLeft = (concurrency: number, share: Share, count?: number) =>
    Effect.forEach([...left].slice(0, count), (one) => Effect.map(read(one, share), () => left.delete(one)), {
      concurrency
    })
  if (left.size > fewPartitions) {
    const isTooMuch = yield* Latch.make()
    let total = 0
    const onBytes = (bytes: number): void => {
      if ((total += bytes) > maxBytes) isTooMuch.openUnsafe()
    }
    const share = { maxReceiveBytes, onBytes }
    const measure = Effect.map(
      Effect.timed(readLeft(fewPartitions, share, fewPartitions)),
      ([time]) => width = widthAfter(time, total)
    )
    yield* (width === undefined ? measure : Effect.succeed(width)).pipe(
      Effect.flatMap((concurrency) => readLeft(concurrency, share)),
      // The event doesn't say the chunk's size.
      Effect.provideService(
        Telemetry,
        ({ _tag }) => onBytes(_tag === "ConsumerChunkReceived" ? defaultMaxMessageSize : 0)
      ),
      Effect.raceFirst(isTooMuch.await)
    )
  }
  yield* readLeft(fewPartitions, {})
  return width
})

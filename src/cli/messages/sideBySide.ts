/**
 * Reads many partitions side by side, with a reader for each. Small messages cost round trips, so they are read on many partitions
 * at once. Large ones cost memory, because each reader holds whole messages. Their size shows only when they arrive.
 */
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

/** What the readers of one partition must heed. */
export interface Share {
  readonly maxReceiveBytes?: number
  /** Is called with the size of each message that is read. */
  readonly onBytes?: (bytes: number) => void
}

/** Runs `read` to its end once for each partition. It may be interrupted and begun again before that. */
export const sideBySide = Effect.fnUntraced(function*<A, E, R>(
  partitions: ReadonlyArray<A>,
  read: (partition: A, share: Share) => Effect.Effect<void, E, R>
) {
  const left = new Set(partitions)
  const readLeft = (concurrency: number, share: Share) =>
    Effect.forEach([...left], (one) => Effect.map(read(one, share), () => left.delete(one)), { concurrency })
  if (left.size > fewPartitions) {
    const isTooMuch = yield* Latch.make()
    let total = 0
    const onBytes = (bytes: number): void => {
      if ((total += bytes) > maxBytes) isTooMuch.openUnsafe()
    }
    yield* readLeft(manyPartitions, { maxReceiveBytes, onBytes }).pipe(
      // The event doesn't say the chunk's size.
      Effect.provideService(
        Telemetry,
        ({ _tag }) => onBytes(_tag === "ConsumerChunkReceived" ? defaultMaxMessageSize : 0)
      ),
      Effect.raceFirst(isTooMuch.await)
    )
  }
  yield* readLeft(fewPartitions, {})
})

/**
 * The producer's Sink. It sends its input in order, with several arrays in flight. A stream of effects emits values one
 * by one, and each would otherwise wait for a full round trip.
 */
import * as Arr from "effect/Array"
import * as Effect from "effect/Effect"
import * as FiberSet from "effect/FiberSet"
import * as Semaphore from "effect/Semaphore"
import * as Sink from "effect/Sink"
import * as Stream from "effect/Stream"
import type { PulsarError } from "../PulsarError.ts"

/** Creates a Sink with at most `atOnce` messages in flight. It fails with the first failed send. */
export const make = <A>(
  sendAll: (values: ReadonlyArray<A>) => Effect.Effect<unknown, PulsarError>,
  atOnce: number
): Sink.Sink<void, A, never, PulsarError> =>
  Sink.make<A>()((values: Stream.Stream<A>) =>
    Effect.scoped(Effect.gen(function*() {
      const room = yield* Semaphore.make(atOnce)
      const sending = yield* FiberSet.make<unknown, PulsarError>()
      const send = (some: ReadonlyArray<A>) =>
        Effect.andThen(
          room.take(some.length),
          // Only a successful send releases its semaphore permits. After a failure, the final wait for all permits then
          // can't finish first and make the Sink succeed.
          FiberSet.run(sending, Effect.tap(sendAll(some), room.release(some.length)))
        )
      // Send at most half the limit at once, so that one half is in flight while the other gets its receipts.
      const half = Math.ceil(atOnce / 2)
      const all = Stream.runForEachArray(
        values,
        (array) => Effect.forEach(Arr.chunksOf(array, half), send, { discard: true })
      )
      yield* Effect.raceFirst(Effect.andThen(all, room.take(atOnce)), FiberSet.join(sending))
    }))
  )

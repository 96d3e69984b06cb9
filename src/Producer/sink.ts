/**
 * The producer's Sink. It sends its input in order, with several arrays in flight. A stream of effects emits values one
 * by one, and each would otherwise wait for a full round trip.
 *
 * A sink that stops must leave no hole. So it begins no send after a failure, and withdraws its newest send first.
 */
import * as Arr from "effect/Array"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as FiberSet from "effect/FiberSet"
import * as Semaphore from "effect/Semaphore"
import * as Sink from "effect/Sink"
import * as Stream from "effect/Stream"
import type { PulsarError } from "../PulsarError.ts"

const StopSink = Context.Reference<Effect.Effect<void>>("effect-pulsar/Producer/StopSink", {
  defaultValue: () => Effect.void
})

/** Stops the calling sink as soon as `send` fails. The error itself arrives only after the codec's `onUnsent`, which may wait. */
export const stoppingSink = <A, E>(send: Effect.Effect<A, E>): Effect.Effect<A, E> =>
  Effect.onError(send, () => Effect.flatten(StopSink))

/** Creates a Sink with at most `atOnce` messages in flight. It fails with the first failed send. */
export const make = <A>(
  sendAll: (values: ReadonlyArray<A>) => Effect.Effect<unknown, PulsarError>,
  atOnce: number
): Sink.Sink<void, A, never, PulsarError> =>
  Sink.make<A>()((values: Stream.Stream<A>) =>
    Effect.scoped(Effect.gen(function*() {
      const room = yield* Semaphore.make(atOnce)
      const sending = yield* FiberSet.make<unknown, PulsarError>()
      // Withdrawing a send that waits for capacity would let a later, smaller one through.
      yield* Effect.addFinalizer(() => Fiber.interruptAll([...sending].reverse()))
      let hasFailed = false
      const stop = Effect.sync(() => void (hasFailed = true))
      const begin = (some: ReadonlyArray<A>) =>
        // Only a successful send releases its semaphore permits. After a failure, the final wait for all permits then
        // can't finish first and make the Sink succeed.
        Effect.suspend(() =>
          hasFailed
            ? Effect.void
            : Effect.onExit(sendAll(some), (exit) =>
              exit._tag === "Success" ? Effect.asVoid(room.release(some.length)) : stop)
        )
      const send = (some: ReadonlyArray<A>) =>
        Effect.andThen(room.take(some.length), FiberSet.run(sending, begin(some)))
      // Send at most half the limit at once, so that one half is in flight while the other gets its receipts.
      const half = Math.ceil(atOnce / 2)
      const all = Stream.runForEachArray(
        values,
        (array) => Effect.forEach(Arr.chunksOf(array, half), send, { discard: true })
      ).pipe(Effect.provideService(StopSink, stop))
      yield* Effect.raceFirst(Effect.andThen(all, room.take(atOnce)), FiberSet.join(sending))
    }))
  )

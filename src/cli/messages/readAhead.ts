/** Reads standard input while earlier lines wait for their receipts. */
import type * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Queue from "effect/Queue"
import * as Semaphore from "effect/Semaphore"
import * as Stream from "effect/Stream"

const maxBytes = 4 * 1024 * 1024

const roomFor = ({ length }: Uint8Array): number => Math.min(length, maxBytes)

/** Each pull gets all pieces that have been read since the last one, up to 4 MiB. It waits only if there is none. */
export const readAhead = <E, R>(input: Stream.Stream<Uint8Array, E, R>): Stream.Stream<Uint8Array, E, R> =>
  Stream.unwrap(Effect.gen(function*() {
    const room = yield* Semaphore.make(maxBytes)
    const pieces = yield* Queue.unbounded<Uint8Array, E | Cause.Done>()
    yield* Stream.runForEach(input, (piece) => Effect.andThen(room.take(roomFor(piece)), Queue.offer(pieces, piece)))
      .pipe(Queue.into(pieces), Effect.forkScoped)
    return Stream.mapArrayEffect(
      Stream.fromQueue(pieces),
      (taken) => Effect.as(room.release(taken.reduce((sum, piece) => sum + roomFor(piece), 0)), taken)
    )
  }))

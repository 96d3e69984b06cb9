/** Reads standard input while earlier lines wait for their receipts. */
import * as Arr from "effect/Array"
import type * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Queue from "effect/Queue"
import * as Semaphore from "effect/Semaphore"
import * as Stream from "effect/Stream"

const minBytes = 64 * 1024
const maxBytes = 4 * 1024 * 1024
/** A partition's lines wait behind those of the others, so a whole group must pass the link well within the send timeout. */
const groupMillis = 5000
/** A small group may have been fast only because a rate limit allows a burst. */
const maxGrowth = 4

const roomFor = ({ length }: Uint8Array): number => Math.min(length, maxBytes)

/**
 * Each pull gets a group of the pieces that have been read, and waits only if there is none. The pace of one group sets the size of
 * the next, from 64 KiB to 4 MiB.
 */
export const pacedInput = <E, R>(input: Stream.Stream<Uint8Array, E, R>): Stream.Stream<Uint8Array, E, R> =>
  Stream.unwrap(Effect.gen(function*() {
    const room = yield* Semaphore.make(maxBytes)
    const pieces = yield* Queue.unbounded<Uint8Array, E | Cause.Done>()
    yield* Stream.runForEach(input, (piece) => Effect.andThen(room.take(roomFor(piece)), Queue.offer(pieces, piece)))
      .pipe(Queue.into(pieces), Effect.forkScoped)
    let last = { bytes: 0, takenAt: 0 }
    const takeGroup = Effect.gen(function*() {
      const millis = Math.max(1, (yield* Clock.currentTimeMillis) - last.takenAt)
      const limit = Math.max(minBytes, last.bytes * Math.min(maxGrowth, groupMillis / millis))
      const group = Arr.of(yield* Queue.take(pieces))
      let bytes = roomFor(group[0])
      while (bytes < limit && Queue.sizeUnsafe(pieces) > 0) {
        const piece = yield* Queue.take(pieces)
        group.push(piece)
        bytes += roomFor(piece)
      }
      last = { bytes, takenAt: yield* Clock.currentTimeMillis }
      yield* room.release(bytes)
      return group
    })
    return Stream.fromPull(Effect.succeed(takeGroup))
  }))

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
import * as Latch from "effect/Latch"
import * as Sink from "effect/Sink"
import * as Stream from "effect/Stream"
import type { MemoryBudget } from "../Client/memoryBudget.ts"
import { immediateExit } from "../internal/effectInternals.ts"
import type { PulsarError } from "../PulsarError.ts"

/** Until a sink knows a value's size, so many may be encoded at once. */
const unknownValues = 16

/** What one sink has in flight. */
class Flight {
  messages = 0
  bytes = 0
  /** The values whose size is still unknown. */
  encoding = 0
  /** The size of the larger ones among the latest values. */
  usualSize: number | undefined
  hasFailed = false
  readonly changed = Latch.makeUnsafe()

  /** Whether the sink should take no more input. It always may have one send, so that other producers can't starve it. */
  isFull({ isFull, limit }: MemoryBudget): boolean {
    const expected = this.bytes + this.encoding * (this.usualSize ?? limit / unknownValues)
    return this.messages > 0 && limit > 0 && (isFull || expected >= limit)
  }

  until(isReady: () => boolean): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (isReady()) return Effect.void
      this.changed.closeUnsafe()
      return Effect.andThen(this.changed.await, this.until(isReady))
    })
  }
}

/** One `sendAll` of a sink. */
export class SinkCall {
  bytes = 0
  private readonly flight: Flight

  constructor(flight: Flight) {
    this.flight = flight
  }

  onSize(bytes: number): void {
    this.flight.usualSize = Math.max(bytes, (this.flight.usualSize ?? 0) * 0.9)
  }

  /** Counts the bytes of a value's encoding. */
  counting<E>(encoded: Effect.Effect<Uint8Array | null, E>): Effect.Effect<Uint8Array | null, E> {
    const exit = immediateExit(encoded)
    if (exit?._tag === "Success") this.count(exit.value)
    if (exit !== undefined) return encoded
    this.flight.encoding++
    return Effect.map(encoded, (payload) => {
      this.flight.encoding--
      this.count(payload)
      this.flight.changed.openUnsafe()
      return payload
    })
  }

  private count(payload: Uint8Array | null): void {
    const bytes = payload?.length ?? 0
    this.bytes += bytes
    this.flight.bytes += bytes
    this.onSize(bytes)
  }

  /** Stops the sink as soon as `send` fails. The error itself arrives only after the codec's `onUnsent`, which may wait. */
  stopping<A, E>(send: Effect.Effect<A, E>): Effect.Effect<A, E> {
    return Effect.onError(send, () => Effect.sync(() => this.flight.hasFailed = true))
  }
}

export const CurrentSinkCall = Context.Reference<SinkCall | undefined>("effect-pulsar/Producer/CurrentSinkCall", {
  defaultValue: () => undefined
})

/** Creates a Sink with at most `atOnce` messages in flight, which stops pulling at the memory limit. It fails with the first failed send. */
export const make = <A>(
  sendAll: (values: ReadonlyArray<A>) => Effect.Effect<unknown, PulsarError>,
  atOnce: number,
  budget: MemoryBudget
): Sink.Sink<void, A, never, PulsarError> =>
  Sink.make<A>()((values: Stream.Stream<A>) =>
    Effect.scoped(Effect.gen(function*() {
      const flight = new Flight()
      const sending = yield* FiberSet.make<unknown, PulsarError>()
      // Withdrawing a send that waits for capacity would let a later, smaller one through.
      yield* Effect.addFinalizer(() => Fiber.interruptAll([...sending].reverse()))
      const begin = (some: ReadonlyArray<A>) =>
        Effect.suspend(() => {
          // Only a successful send leaves the flight. After a failure, the final wait then can't end first and make the Sink succeed.
          flight.messages += some.length
          if (flight.hasFailed) return Effect.void
          const call = new SinkCall(flight)
          return Effect.flatMap(call.stopping(Effect.provideService(sendAll(some), CurrentSinkCall, call)), () => {
            flight.messages -= some.length
            flight.bytes -= call.bytes
            // `openUnsafe` would pull more input amid the receipts of one read, which causes more full garbage collections.
            return flight.changed.open
          })
        })
      const send = (some: ReadonlyArray<A>) =>
        flight.until(() => flight.messages + some.length <= atOnce).pipe(
          Effect.andThen(FiberSet.run(sending, begin(some))),
          Effect.andThen(flight.until(() => !flight.isFull(budget)))
        )
      // Send at most half the limit at once, so that one half is in flight while the other gets its receipts.
      const half = Math.ceil(atOnce / 2)
      const all = Stream.runForEachArray(
        values,
        (array) => Effect.forEach(Arr.chunksOf(array, half), send, { discard: true })
      )
      yield* Effect.raceFirst(Effect.andThen(all, flight.until(() => flight.messages === 0)), FiberSet.join(sending))
    }))
  )

/**
 * Keeps an unsubscribe apart from all that extends a running consumer's subscription: to a new partition, topic or segment. An
 * unsubscribe would miss such an addition, whose subscription would then collect a backlog that nobody reads.
 */
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"

const all = Number.MAX_SAFE_INTEGER

export class Additions {
  /** An unsubscribe holds this while it waits for the running additions, so that no further one begins. */
  private readonly entrance = Semaphore.makeUnsafe(1)
  private readonly running = Semaphore.makeUnsafe(all)
  private readonly isClosed: () => boolean

  constructor(isClosed: () => boolean) {
    this.isClosed = isClosed
  }

  /** Runs an addition when no unsubscribe is in flight. On a closed consumer it waits until its scope interrupts it. Don't nest it. */
  run<A, E, R>(addition: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> {
    const unlessClosed = Effect.suspend(() => this.isClosed() ? Effect.succeedNone : Effect.asSome(addition))
    return this.entrance.withPermit(Effect.void).pipe(
      Effect.andThen(this.running.withPermit(unlessClosed)),
      Effect.flatMap((added) => added._tag === "Some" ? Effect.succeed(added.value) : Effect.never)
    )
  }

  /** Runs an unsubscribe alone, after the running additions and any earlier unsubscribe. */
  suspendDuring<A, E>(unsubscribe: Effect.Effect<A, E>): Effect.Effect<A, E> {
    return this.entrance.withPermit(this.running.withPermits(all)(unsubscribe))
  }
}

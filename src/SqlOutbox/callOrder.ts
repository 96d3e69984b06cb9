/**
 * Keeps the rows of overlapping sends in the order of their calls, however long each takes to encode.
 */
import * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"

/** A call of `send`. A fiber that its codec starts may outlive it. */
export interface Call {
  isOver: boolean
}

/** The call whose encoding runs the current code. It is one for all outboxes, because their codecs may send to each other. */
export const OuterCall = Context.Reference<Call | undefined>("effect-pulsar/SqlOutbox/OuterCall", {
  defaultValue: () => undefined
})

/** The application's object for a transaction of another library. Effect's own object is a new one for each call there. */
export const ForeignLevel = Context.Reference<object | undefined>("effect-pulsar/SqlOutbox/ForeignLevel", {
  defaultValue: () => undefined
})

export const makeCallOrder = () => {
  /** For each transaction level, an effect that waits for all its calls so far. */
  const lines = new WeakMap<object, Effect.Effect<void>>()

  /** Starts `work` at once. Its argument `turn` waits for the end of the level's earlier calls. */
  return <A, E, R>(ownLevel: object, work: (turn: Effect.Effect<void>) => Effect.Effect<A, E, R>) =>
    Effect.uninterruptibleMask((restore) =>
      Effect.withFiber<A, E, R>((fiber) => {
        const level = fiber.getRef(ForeignLevel) ?? ownLevel
        let earlier = lines.get(level) ?? Effect.void
        const [call, ended] = [{ isOver: false }, Deferred.makeUnsafe<void>()]
        // The outer call may await this one, and so would all calls behind it.
        const isInner = fiber.getRef(OuterCall)?.isOver === false
        const turn = isInner ? Effect.void : Effect.map(earlier, () => void (earlier = Effect.void))
        lines.set(level, Deferred.await(ended))
        const leave = Effect.sync(() => {
          call.isOver = true
          // If the call ends before its turn, those behind it wait for those before it.
          Deferred.doneUnsafe(ended, earlier)
        })
        return Effect.ensuring(restore(Effect.provideService(work(turn), OuterCall, call)), leave)
      })
    )
}

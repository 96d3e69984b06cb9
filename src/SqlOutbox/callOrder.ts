/**
 * Keeps the rows of overlapping sends in the order of their calls, however long each takes to encode.
 */
import * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import { ForeignTransaction } from "../Sql/foreignTransaction.ts"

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

/** A call in the list of its level's running calls. */
interface Place {
  before: Place | undefined
  behind?: Place | undefined
  /** One object of the application can serve several transactions, as a pool's client does. */
  readonly transactionId: Effect.Effect<string | undefined>
  readonly ended: Deferred.Deferred<void>
}

const awaitEarlier = Effect.fnUntraced(function*(place: Place) {
  for (let other = place.before; other !== undefined; other = other.before) {
    if ((yield* place.transactionId) === (yield* other.transactionId)) yield* Deferred.await(other.ended)
  }
})

export const makeCallOrder = () => {
  /** The last running call of each transaction level. */
  const lasts = new WeakMap<object, Place | undefined>()

  /** Starts `work` at once. Its argument `turn` waits for the end of the level's earlier calls, and is undefined if it needn't. */
  return <A, E, R>(ownLevel: object, work: (turn: Effect.Effect<void> | undefined) => Effect.Effect<A, E, R>) =>
    Effect.uninterruptibleMask((restore) =>
      Effect.withFiber<A, E, R>((fiber) => {
        const level = fiber.getRef(ForeignLevel) ?? ownLevel
        const transactionId = fiber.getRef(ForeignTransaction)?.id ?? Effect.undefined
        const place: Place = { before: lasts.get(level), transactionId, ended: Deferred.makeUnsafe() }
        if (place.before !== undefined) place.before.behind = place
        lasts.set(level, place)
        const call = { isOver: false }
        // The outer call may await this one, and so would all calls behind it.
        const isInner = fiber.getRef(OuterCall)?.isOver === false
        const turn = isInner || place.before === undefined ? undefined : awaitEarlier(place)
        const leave = Effect.sync(() => {
          call.isOver = true
          const { before, behind } = place
          if (before !== undefined) before.behind = behind
          if (behind !== undefined) behind.before = before
          else lasts.set(level, before)
          Deferred.doneUnsafe(place.ended, Effect.void)
        })
        return Effect.ensuring(restore(Effect.provideService(work(turn), OuterCall, call)), leave)
      })
    )
}

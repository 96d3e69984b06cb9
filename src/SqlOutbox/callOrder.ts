/**
 * Keeps the rows of overlapping sends in the order of their calls, however long each takes to encode.
 */
import * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type { ForeignTransaction } from "../Sql/foreignTransaction.ts"

/** A call of `send`. A fiber that its codec starts may outlive it. */
export interface Call {
  isOver: boolean
}

/** The call whose encoding runs the current code. It is one for all outboxes, because their codecs may send to each other. */
export const OuterCall = Context.Reference<Call | undefined>("effect-pulsar/SqlOutbox/OuterCall", {
  defaultValue: () => undefined
})

/** A call in the list of its level's running calls. */
interface Place extends Call {
  before: Place | undefined
  behind: Place | undefined
  /** One object of the application can serve several transactions, as a pool's client does. */
  readonly foreign: ForeignTransaction | undefined
  /** It is made by the first call that waits for this one. */
  ended: Deferred.Deferred<void> | undefined
}

/** Undefined if the database hasn't told it. */
const transactionIdOf = ({ foreign }: Place) =>
  foreign === undefined
    ? Effect.undefined
    : Effect.match(foreign.start, { onSuccess: (it) => it.transactionId, onFailure: () => undefined })

const awaitEarlier = Effect.fnUntraced(function*(place: Place) {
  for (let other = place.before; other !== undefined; other = other.before) {
    const isSame = (yield* transactionIdOf(place)) === (yield* transactionIdOf(other))
    if (isSame && !other.isOver) yield* Deferred.await(other.ended ??= Deferred.makeUnsafe())
  }
})

export const makeCallOrder = () => {
  /** The last running call of each transaction level. */
  const lasts = new WeakMap<object, Place | undefined>()

  /**
   * Puts a call behind the running ones of its level. The caller must `leave` however it ends, and provide `call` as the `OuterCall` of its
   * encoding. `turn` waits for the end of the earlier calls, and is undefined if it needn't.
   */
  return (ownLevel: object, foreign: ForeignTransaction | undefined, outer: Call | undefined) => {
    const level = foreign?.level ?? ownLevel
    const place: Place = { isOver: false, before: lasts.get(level), behind: undefined, foreign, ended: undefined }
    if (place.before !== undefined) place.before.behind = place
    lasts.set(level, place)
    // The outer call may await this one, and so would all calls behind it.
    const turn = outer?.isOver === false || place.before === undefined ? undefined : awaitEarlier(place)
    const leave = () => {
      place.isOver = true
      const { before, behind, ended } = place
      if (before !== undefined) before.behind = behind
      if (behind !== undefined) behind.before = before
      else lasts.set(level, before)
      if (ended !== undefined) Deferred.doneUnsafe(ended, Effect.void)
    }
    return { call: place as Call, turn, leave }
  }
}

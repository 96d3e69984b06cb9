/** Takes a reader's messages from the receiver queue. From the call of a seek on, no read hands over one of the old position, unless the seek fails. */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import type * as Scope from "effect/Scope"
import { terminatedError } from "../Consumer/errors.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import type { Supply } from "../Consumer/supply.ts"
import { withDirectForm } from "../internal/directForms.ts"
import { undoOnFailure } from "../internal/undoOnFailure.ts"
import type { Delivery, Message } from "../Message.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Admitted } from "./admission.ts"
import type { Reports } from "./omissions.ts"
import type { Reading } from "./reading.ts"

export interface Deps<A> {
  readonly sessions: ReadonlyArray<ConsumerSession>
  readonly supply: Supply<A>
  readonly reports: Reports
  readonly reading: Reading
  /** Makes the sessions queue incomplete messages, until the scope closes. */
  readonly showIncomplete: Effect.Effect<void, never, Scope.Scope>
}

export type Taking<A> = ReturnType<typeof makeTaking<A>>

export const makeTaking = <A>({ supply, reading, reports, sessions, showIncomplete }: Deps<A>) => {
  let seeks = 0
  const afterSeeks = Latch.makeUnsafe(true)
  const seek: Reading["seek"] = (to, options) =>
    Effect.acquireUseRelease(
      Effect.sync(() => seeks++ === 0 && afterSeeks.closeUnsafe()),
      () => reading.seek(to, options),
      () => Effect.sync(() => --seeks === 0 && afterSeeks.openUnsafe())
    )

  let hasShownIncomplete = false
  const beforeWholeMessages = (): void => {
    if (hasShownIncomplete) sessions.forEach(({ chunks }) => chunks.recoverGivenUp())
    hasShownIncomplete = false
  }

  /** Like `MessageDelivery.take`, but gives no messages as soon as a report is due. */
  const takeUpTo = (
    most: number,
    keep: (deliveries: Array<Delivery<A>>) => unknown,
    onDecoding?: (is: boolean) => void
  ) =>
    Effect.catchIf(
      supply.take(most, keep, { isOver: reports.hasDue, onDecoding }),
      (error) => Cause.isDone(error) && (!supply.hasEnded() || reports.hasDue()),
      () => Effect.void
    )

  const beforeIncompleteMessages = Effect.map(showIncomplete, () => void (hasShownIncomplete = true))

  type Admit = (delivery: Delivery<A>) => Admitted<Message<A>>

  /** Takes messages until `admit` hands one over. `first` is one that the caller has taken. */
  const next = (admit: Admit, first?: Delivery<A>) =>
    Effect.suspend(() => {
      beforeWholeMessages()
      let taken: Message<A> | undefined
      let deliveries: ReadonlyArray<Delivery<A>> = first === undefined ? [] : [first]
      const take: Effect.Effect<Message<A>, PulsarError.PulsarError | Cause.Done> = Effect.suspend(() => {
        if (seeks > 0) return Effect.andThen(afterSeeks.await, take)
        const error = reports.isEmpty ? undefined : reports.makeDue(deliveries)
        if (error !== undefined) return Effect.fail(error)
        const [delivery] = deliveries
        if (delivery === undefined) return Effect.flatMap(takeUpTo(1, (it) => deliveries = it), () => take)
        deliveries = []
        if (delivery.received.standing === "void") return take
        const admitted = admit(delivery)
        if (admitted === undefined) return take
        return PulsarError.isPulsarError(admitted) ? Effect.fail(admitted) : Effect.succeed(taken = admitted)
      })
      return undoOnFailure(take, () => {
        if (taken === undefined) supply.giveBack(deliveries, "unused")
        else supply.giveBack([taken], "unseen")
      })
    })

  /** The reader's `readNext`. Its direct form leaves seeks and reports to `next`. */
  const readNext = (admit: Admit, topic: string): Effect.Effect<Message<A>, PulsarError.PulsarError> => {
    const read = (first?: Delivery<A>) =>
      Effect.catchIf(next(admit, first), Cause.isDone, () => Effect.fail(terminatedError("read", topic)))
    const isClear = () => seeks === 0 && reports.isEmpty && !hasShownIncomplete
    return withDirectForm(read(), () => {
      const delivery = isClear() ? supply.takeNow() : undefined
      if (delivery === undefined || !isClear() || delivery.received.standing === "void") return read(delivery)
      const admitted = admit(delivery)
      if (admitted === undefined) return read()
      return PulsarError.isPulsarError(admitted) ? Effect.fail(admitted) : Effect.succeed(admitted)
    })
  }

  return {
    afterSeeks,
    beforeIncompleteMessages,
    beforeWholeMessages,
    isSeeking: () => seeks > 0,
    readNext,
    seek,
    takeUpTo
  }
}

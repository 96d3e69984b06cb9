/** Ends a send's waits for its codec at a close. With Effect the caller interrupts the send, but a promise has no such way. */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { briefAfter } from "../internal/runDetached.ts"
import * as PulsarError from "../PulsarError.ts"

export const OutboxClosed = Context.Reference<Effect.Effect<void> | undefined>("effect-pulsar/SqlOutbox/Closed", {
  defaultValue: () => undefined
})

export const untilClosed = <A, E>(encoding: Effect.Effect<A, E>, topic: string) =>
  OutboxClosed.use((closed): Effect.Effect<A, E | PulsarError.PulsarError> =>
    closed === undefined ? encoding : Effect.raceFirst(
      encoding,
      Effect.flatMap(closed, () => PulsarError.alreadyClosed("send", "the outbox is closed", topic))
    )
  )

export const briefAfterClose = (cleanup: Effect.Effect<void>): Effect.Effect<void> =>
  OutboxClosed.use((closed) => closed === undefined ? cleanup : briefAfter(closed)(cleanup))

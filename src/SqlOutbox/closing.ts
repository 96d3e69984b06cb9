/** Ends a send's waits for its codec at a close. With Effect the caller interrupts the send, but a promise has no such way. */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { immediateExit } from "../internal/effectInternals.ts"
import { briefAfter } from "../internal/runDetached.ts"
import * as PulsarError from "../PulsarError.ts"

/** Waits for the close. An outbox reads it when it is made. */
export const OutboxClosed = Context.Reference<Closed>("effect-pulsar/SqlOutbox/Closed", {
  defaultValue: () => undefined
})

type Closed = Effect.Effect<void> | undefined

export const untilClosed = <A, E>(
  encoding: Effect.Effect<A, E>,
  closed: Closed,
  topic: string
): Effect.Effect<A, E | PulsarError.PulsarError> =>
  closed === undefined ? encoding : immediateExit(encoding) ?? Effect.raceFirst(
    encoding,
    Effect.flatMap(closed, () => PulsarError.alreadyClosed("send", "the outbox is closed", topic))
  )

export const briefAfterClose = (cleanup: Effect.Effect<void>, closed: Closed): Effect.Effect<void> =>
  closed === undefined ? cleanup : briefAfter(closed)(cleanup)

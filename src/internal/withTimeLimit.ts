/** A timeout for operations that wait for a broker or another service. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as PulsarError from "../PulsarError.ts"

/** The error of an operation that takes too long. */
export const tooLate = (
  operation: string,
  after: Duration.Duration,
  topic?: string,
  problem = "not done"
): PulsarError.PulsarError => {
  const afterMillis = Duration.toMillis(after)
  const reason = new PulsarError.TimeoutError({ message: `${problem} within ${afterMillis} ms`, afterMillis })
  return PulsarError.make(operation, reason, topic)
}

/** Interrupts an effect that exceeds the time limit, and fails with a `TimeoutError`. */
export const withTimeLimit = <A, E, R>(
  effect: Effect.Effect<A, E, R>,
  after: Duration.Duration,
  operation: string,
  topic?: string,
  problem?: string
): Effect.Effect<A, E | PulsarError.PulsarError, R> =>
  Effect.timeoutOrElse(effect, {
    duration: after,
    orElse: () => Effect.fail(tooLate(operation, after, topic, problem))
  })

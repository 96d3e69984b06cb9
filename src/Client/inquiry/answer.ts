/**
 * The result of a request about a topic or a subscription. This folder owns those requests: GET_LAST_MESSAGE_ID, CONSUMER_STATS and
 * temporary subscriptions.
 *
 * A time-out or a failed request says nothing about the topic. `Unknown` is no `PulsarError`, so a caller doesn't compile until it has
 * decided to ask again, to deliver twice, or to fail.
 */
import * as Effect from "effect/Effect"
import type { PulsarError } from "../../PulsarError.ts"
import { isHostFailure } from "../connection/serverError.ts"

export class Unknown {
  readonly error: PulsarError

  constructor(error: PulsarError) {
    this.error = error
  }

  /** Whether the broker itself has answered with the error, so that a slow network is not the cause. */
  get isRefused(): boolean {
    return !isHostFailure(this.error) && this.error.reason._tag !== "AlreadyClosedError"
  }

  /** Whether the broker will refuse the same request again. */
  get isFinal(): boolean {
    return this.isRefused && !this.error.isRetryable
  }
}

export type Answer<A, R = never> = Effect.Effect<A, Unknown, R>

export const orUnknown = <A, R>(request: Effect.Effect<A, PulsarError, R>): Answer<A, R> =>
  Effect.mapError(request, (error) => new Unknown(error))

/** For a caller that passes the error on to the application. */
export const orFail = <A, R>(answer: Answer<A, R>): Effect.Effect<A, PulsarError, R> =>
  Effect.mapError(answer, ({ error }) => error)

/** Repeats a request that the broker has refused, at once. It is for a caller that holds up messages meanwhile. */
export const askTwice = <A>(question: Answer<A>): Answer<A> =>
  Effect.retry(question, { times: 1, while: ({ isFinal, isRefused }) => isRefused && !isFinal })

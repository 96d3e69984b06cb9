/**
 * Finds out whether a topic is terminated, and whether that is a regular end. A migration to a scalable topic
 * terminates the old topic too, while new messages go on elsewhere.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { Connection } from "../../../Client/connection.ts"
import { findMigration, mayBeScalable } from "../../../Client/scalableTopics.ts"
import { withTimeLimit } from "../../../internal/withTimeLimit.ts"
import { make, NotAllowedError, type PulsarError } from "../../../PulsarError.ts"
import type { Settings } from "../../settings.ts"
import { probe } from "./probe.ts"
import type { Subscription } from "./subscription.ts"

/**
 * Whether the topic is terminated. The protocol has no request for this, so a probe subscribes at the end and waits for
 * REACHED_END_OF_TOPIC.
 */
export const isTerminated = (
  connection: Connection,
  consumerId: number,
  settings: Settings
): Effect.Effect<boolean, PulsarError> =>
  Effect.map(
    probe(connection, settings, { consumerId, purpose: "end", listenFor: "1 second" }),
    (heard) => heard === "endOfTopic"
  )

const askAgain = { times: 5, schedule: Schedule.spaced("1 second") }

const inDoubt = (refusal: PulsarError, topic: string): PulsarError => {
  const cure = refusal.reason._tag === "AuthorizationError"
    ? "; grant the role the whole topic, not only a partition"
    : ""
  const message = "the topic is terminated, and the broker did not say whether it was migrated to a scalable topic: " +
    refusal.reason.message + cure
  return make("receive", new NotAllowedError({ message }), topic)
}

/**
 * Asks whether a terminated topic was migrated to a scalable topic, and if so returns the error for the application. It
 * also returns an error if the broker refuses to say, because a normal end could hide newer messages. The effect fails
 * only when the connection is lost.
 */
export const errorAtEnd = (
  connection: Connection,
  topic: string
): Effect.Effect<PulsarError | undefined, PulsarError> =>
  !mayBeScalable(connection, topic) ? Effect.undefined : findMigration(connection, topic, true).pipe(
    Effect.retry({ ...askAgain, while: (error) => error.isRetryable && connection.lost === undefined }),
    Effect.catchIf(() => connection.lost === undefined, (refusal) => Effect.succeed(inDoubt(refusal, topic)))
  )

/** Fails if the topic was migrated to a scalable topic, where newer messages may exist. */
export const requireNotMigrated = (
  session: { readonly settings: Settings; readonly subscription: Subscription },
  client: { readonly nextConsumerId: () => number; readonly operationTimeout: Duration.Duration }
): Effect.Effect<void, PulsarError> => {
  const { settings, settings: { topic }, subscription: { lastConnection, sessionState } } = session
  if (lastConnection === undefined || !mayBeScalable(lastConnection, topic)) return Effect.void
  const askOn = (connection: Connection) =>
    !mayBeScalable(connection, topic) ? Effect.undefined : Effect.catchIf(
      findMigration(connection, topic, false),
      (refusal) => !refusal.isRetryable,
      // The broker refuses to say whether the topic was migrated. That is an error only for a terminated topic, because a
      // migration always terminates it.
      (refusal) =>
        Effect.map(
          isTerminated(connection, client.nextConsumerId(), settings),
          (isSo) => isSo ? inDoubt(refusal, topic) : undefined
        )
    )
  const asked = Effect.retry(Effect.flatMap(sessionState.ready, askOn), {
    ...askAgain,
    while: (error) => error.isRetryable
  })
  return Effect.flatMap(withTimeLimit(asked, client.operationTimeout, "read", topic), (error) => error ?? Effect.void)
}

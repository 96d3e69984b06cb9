/**
 * Finds out whether a topic is terminated, and whether that is a regular end. A migration to a scalable topic
 * terminates the old topic too, while new messages go on elsewhere.
 */
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { Connection } from "../../../Client/connection.ts"
import { findMigration, mayBeScalable } from "../../../Client/scalableTopics.ts"
import { notAllowed, type PulsarError } from "../../../PulsarError.ts"
import type { Settings } from "../../settings.ts"
import { Component } from "../component.ts"
import type { SessionPosition } from "../position/sessionPosition.ts"
import type { Timers } from "../timers.ts"
import { probe } from "./probe.ts"
import type { Subscription } from "./subscription.ts"

/**
 * Whether the topic is terminated. The protocol has no request for this, so a probe subscribes at the end and waits for
 * REACHED_END_OF_TOPIC.
 */
export const isTerminated = (connection: Connection, consumerId: number, settings: Settings) => {
  const heard = probe(connection, settings, { consumerId, purpose: "end", listenFor: "1 second" })
  return Effect.map(heard, (it) => it === "endOfTopic")
}

export const migrationRetries = { times: 5, schedule: Schedule.spaced("1 second") }

export const inDoubt = (refusal: PulsarError, topic: string): PulsarError => {
  const cure = refusal.reason._tag === "AuthorizationError"
    ? "; grant the role the whole topic, not only a partition"
    : ""
  const message = "the topic is terminated, and the broker did not say whether it was migrated to a scalable topic: " +
    refusal.reason.message + cure
  return notAllowed("receive", message, topic)
}

/**
 * Asks whether a terminated topic was migrated to a scalable topic, and if so returns the error for the application. It
 * also returns an error if the broker refuses to say, because a normal end could hide newer messages. The effect fails
 * only when the connection is lost.
 */
const errorAtEnd = (
  connection: Connection,
  { segment, topic }: Settings
): Effect.Effect<PulsarError | undefined, PulsarError> =>
  segment >= 0 || !mayBeScalable(connection, topic) ? Effect.undefined : findMigration(connection, topic, true).pipe(
    Effect.retry({ ...migrationRetries, while: (error) => error.isRetryable && connection.lost === undefined }),
    Effect.catchIf(() => connection.lost === undefined, (refusal) => Effect.succeed(inDoubt(refusal, topic)))
  )

interface Deps {
  readonly subscription: Subscription
  readonly position: SessionPosition
  readonly timers: Timers
  readonly redelivery: { readonly hasNacks: boolean }
  readonly buffer: { onReadEnd(): void }
  readonly session: { readonly isDrained: boolean }
  readonly nextConsumerId: () => number
  /** Called when the session has reached the end of its terminated topic. */
  readonly onEnded: () => void
}

/** The end of a session's topic. */
export class Termination extends Component<Deps> {
  /** The error with which the terminated topic has ended, for example after a migration. */
  error: PulsarError | undefined
  /** The position's `movedAt` when the end was reached. A later seek or cluster switch leaves the end. */
  private reachedAt: number | undefined

  /** Whether the broker has reported that the topic is terminated, and that all its messages are acknowledged. */
  get isReached(): boolean {
    return this.reachedAt === this.deps.position.movedAt
  }

  onAnnounced(): void {
    if (this.isReached) return
    const { buffer, onEnded, position, subscription, timers } = this.deps
    const { movedAt } = position
    const end = Effect.map(errorAtEnd(subscription.lastConnection!, this.settings), (error) => {
      if (movedAt !== position.movedAt) return
      this.reachedAt = movedAt
      this.error = error
      buffer.onReadEnd()
      onEnded()
    })
    // Ignore a lost connection here, because the broker announces the end of the topic again after the reconnect.
    timers.runUntilStopped(Effect.ignore(end))
  }

  /** Whether the topic is terminated, and the application already holds every entry of the remaining backlog. */
  isReadToEnd(heldEntries: number | "uncounted"): Effect.Effect<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { position, position: { epoch }, redelivery, session, subscription, subscription: { connection } } =
        this.deps
      if (connection === undefined || !this.settings.isPersistent) return false
      const hasAll = Effect.flatMap(subscription.last(connection), ({ last }) =>
        heldEntries === "uncounted"
          ? Effect.succeed(position.cursor.isPast(last, session.isDrained))
          : Effect.map(subscription.view(connection), ({ backlog }) => backlog <= heldEntries))
      // Check the backlog twice: a last message may have been published just before the topic was terminated.
      if (!(yield* hasAll) || !(yield* isTerminated(connection, this.deps.nextConsumerId(), this.settings))) {
        return false
      }
      this.error = yield* errorAtEnd(connection, this.settings)
      return (yield* hasAll) && epoch === position.epoch && !redelivery.hasNacks
    }).pipe(Effect.orElseSucceed(() => false))
  }
}

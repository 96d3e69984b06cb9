/**
 * Finds out whether a topic is terminated, and whether that is a regular end. A migration to a scalable topic
 * terminates the old topic too, while new messages go on elsewhere.
 */
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { Connection } from "../../../Client/connection.ts"
import { findMigration, mayBeScalable } from "../../../Client/scalableTopics.ts"
import { type EntryId, isEntry, latest } from "../../../MessageId.ts"
import { notAllowed, type PulsarError } from "../../../PulsarError.ts"
import type { Settings } from "../../settings.ts"
import { Component } from "../component.ts"
import { isBefore, type Last } from "../position/continuity.ts"
import type { SessionPosition } from "../position/sessionPosition.ts"
import type { Timers } from "../timers.ts"
import { lastStored, probe } from "./probe.ts"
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

/** Nothing tells when a broker has finished terminating a topic. Under TestClock a pause would only hold up the test. */
const afterTermination = Effect.clockWith((clock) => "adjust" in clock ? Effect.void : Effect.sleep("250 millis"))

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
  /** Whether the broker names no last message although the topic has some. See `last`. */
  hidesLast = false
  /** The position's `movedAt` when the end was reached. A later seek or cluster switch leaves the end. */
  private reachedAt: number | undefined
  private isAnnounced = false
  private isSealed = false

  /** Whether the broker has reported that the topic is terminated, and that all its messages are acknowledged. */
  get isReached(): boolean {
    return this.reachedAt === this.deps.position.movedAt
  }

  /**
   * A broker that is still terminating the topic announces the end without counting the writes that it is completing (seen on 5.0.1). So
   * the session asks again afterwards: when the layout shows a segment's seal, and on other topics after a pause.
   */
  onAnnounced(): void {
    this.isAnnounced = true
    if (this.settings.segment < 0) this.deps.timers.runUntilStopped(Effect.andThen(afterTermination, this.confirm))
    else if (this.isSealed) this.deps.timers.runUntilStopped(this.confirm)
  }

  onSealed(): void {
    this.isSealed = true
    if (this.isAnnounced) this.onAnnounced()
  }

  /** Reaches the end if the backlog is empty. After a lost connection or with a backlog, the broker announces the end again. */
  readonly confirm: Effect.Effect<void> = Effect.ignore(Effect.gen({ self: this }, function*() {
    const { buffer, onEnded, position, position: { movedAt }, subscription } = this.deps
    if (this.isReached) return
    const connection = yield* subscription.positioned
    const hasBacklog = yield* Effect.catchIf(
      this.hasBacklog(connection),
      // A segment is asked again, and the end of another topic would never come.
      () => this.settings.segment < 0 && subscription.connection === connection,
      () => Effect.succeed(false)
    )
    if (hasBacklog) return
    const error = yield* errorAtEnd(connection, this.settings)
    if (movedAt !== position.movedAt || this.isReached) return
    this.reachedAt = movedAt
    this.error = error
    buffer.onReadEnd()
    onEnded()
  }))

  private hasBacklog(connection: Connection): Effect.Effect<boolean, PulsarError> {
    const { subscription } = this.deps
    return Effect.flatMap(subscription.last(connection), ({ last, mark }) =>
      isEntry(last) && mark !== undefined
        ? Effect.succeed(isBefore(mark, last))
        : Effect.map(subscription.view(connection), ({ backlog }) => backlog > 0))
  }

  /**
   * Where a read to the end stops. A broker names no last message for a topic that was terminated with nothing in its newest ledger, such
   * as one that was idle since an unload. While that topic has a backlog, the answer is `MessageId.latest`.
   */
  last(connection: Connection): Effect.Effect<Last, PulsarError> {
    return Effect.gen({ self: this }, function*() {
      const { subscription } = this.deps
      const answer = yield* subscription.last(connection)
      if (isEntry(answer.last) || answer.mark === undefined) return answer
      if ((yield* subscription.view(connection)).backlog === 0) return answer
      this.hidesLast ||= yield* this.isBacklogHidden(connection, answer.mark)
      return this.hidesLast ? { ...answer, last: latest } : answer
    })
  }

  /** A backlog may also consist of markers, open transactions or deleted keys, which no read would ever pass. */
  private isBacklogHidden(connection: Connection, mark: EntryId): Effect.Effect<boolean, PulsarError> {
    return Effect.gen({ self: this }, function*() {
      const { deps: { nextConsumerId, position: { readsCompacted } }, settings } = this
      if (isEntry(yield* lastStored(connection, settings, nextConsumerId()))) return false
      if (!readsCompacted) return true
      const options = { purpose: "end", after: mark, readCompacted: true, listenFor: "5 seconds" } as const
      return (yield* probe(connection, settings, { ...options, consumerId: nextConsumerId() })) !== "nothing"
    })
  }

  /** Whether the topic is terminated, and the application already holds every entry of the remaining backlog. */
  isReadToEnd(heldEntries: number | "uncounted"): Effect.Effect<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { position, position: { epoch }, redelivery, session, subscription, subscription: { connection } } =
        this.deps
      if (connection === undefined || !this.settings.isPersistent) return false
      const hasAll = Effect.flatMap(
        subscription.last(connection),
        ({ last }) =>
          heldEntries === "uncounted"
            ? Effect.succeed(position.cursor.isPast(last, session.isDrained))
            : Effect.map(
              subscription.view(connection),
              ({ backlog }) => backlog <= heldEntries
            )
      )
      // Check the backlog twice: a last message may have been published just before the topic was terminated.
      if (!(yield* hasAll) || !(yield* isTerminated(connection, this.deps.nextConsumerId(), this.settings))) {
        return false
      }
      this.error = yield* errorAtEnd(connection, this.settings)
      return (yield* hasAll) && epoch === position.epoch && !redelivery.hasNacks
    }).pipe(Effect.orElseSucceed(() => false))
  }
}

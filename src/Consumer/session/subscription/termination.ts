/**
 * Finds out whether a topic is terminated, and whether that is a regular end. A migration to a scalable topic
 * terminates the old topic too, while new messages go on elsewhere.
 */
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { Connection } from "../../../Client/connection.ts"
import { findMigration, mayBeScalable } from "../../../Client/scalableTopics.ts"
import { type EntryId, isEntry } from "../../../MessageId.ts"
import { notAllowed, type PulsarError } from "../../../PulsarError.ts"
import type { Settings } from "../../settings.ts"
import { Component } from "../component.ts"
import { isBefore, type Last } from "../position/continuity.ts"
import type { SessionPosition } from "../position/sessionPosition.ts"
import type { Timers } from "../timers.ts"
import { probe } from "./probe.ts"
import { findHiddenLast, type HiddenLast } from "./storedEntries.ts"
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

/** The least number of entries after a mark-delete position, up to the last one. */
const leastBetween = (mark: EntryId, last: EntryId): number =>
  !isEntry(last) || !isBefore(mark, last)
    ? 0
    : Number(last.entryId - (mark.ledgerId === last.ledgerId && isEntry(mark) ? mark.entryId : -1n))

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
  private isAnnounced = false
  private isSealed = false
  /** A broker loses the last id only when it loads the topic, so the result of a search holds until the next subscribe. */
  private hidden: { readonly epoch: number; readonly found: HiddenLast | undefined } | undefined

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
    const isSegment = this.settings.segment >= 0
    if (!isSegment || this.isSealed) {
      this.deps.timers.runUntilStopped(this.confirm(isSegment ? Effect.void : afterTermination))
    }
  }

  /** Takes the end back until the broker announces it again. A segment stays finished, because its children may have begun. */
  leave(): void {
    if (this.settings.segment < 0) this.reachedAt = undefined
  }

  onSealed(): void {
    this.isSealed = true
    if (this.isAnnounced) this.onAnnounced()
  }

  /** Reaches the end if the backlog is empty. The broker announces it again after a later acknowledgement, or when `SilenceWatch` asks. */
  confirm(pause: Effect.Effect<void> = Effect.void): Effect.Effect<void> {
    const { buffer, onEnded, position, position: { movedAt }, subscription, subscription: { lastConnection } } =
      this.deps
    return Effect.ignore(Effect.gen({ self: this }, function*() {
      const connection = yield* Effect.andThen(pause, subscription.positioned)
      // Another connection may lead to another cluster, where the topic goes on.
      if (this.isReached || connection !== lastConnection) return
      const hasBacklog = yield* Effect.catchIf(
        this.hasBacklog(connection),
        // A segment is asked again, and the end of another topic would never come.
        () => this.settings.segment < 0 && subscription.connection === connection,
        () => Effect.succeed(false)
      )
      if (hasBacklog) return
      const error = yield* errorAtEnd(connection, this.settings)
      if (movedAt !== position.movedAt || this.isReached) return
      // The backlog of a non-durable subscription lacks the nacked messages from before its last subscribe.
      if (position.cursor.isLocal && position.reader === undefined && this.deps.redelivery.hasNacks) return
      this.reachedAt = movedAt
      this.error = error
      buffer.onReadEnd()
      onEnded()
    }))
  }

  private hasBacklog(connection: Connection): Effect.Effect<boolean, PulsarError> {
    const { subscription } = this.deps
    return Effect.flatMap(subscription.last(connection), ({ last, mark }) =>
      isEntry(last) && mark !== undefined
        ? Effect.succeed(isBefore(mark, last))
        : Effect.map(subscription.view(connection), ({ backlog }) => backlog > 0))
  }

  /** Whether the topic's last message was hidden, and is an entry that never arrives. */
  get endsInMarker(): boolean {
    return this.hidden?.found?.isMarker === true
  }

  /**
   * As `Subscription.last`, and also right for a terminated topic that has lost its last id. A read to the end needs that id only if it is
   * `"unread"`, which the backlog rules out without a temporary subscription.
   */
  last(connection: Connection, wanted: "any" | "unread"): Effect.Effect<Last, PulsarError> {
    return Effect.gen({ self: this }, function*() {
      const { position: { epoch, readsCompacted }, subscription } = this.deps
      const answer = yield* subscription.last(connection)
      const { last, mark } = answer
      if (this.settings.segment >= 0 || mark === undefined || (isEntry(last) && !readsCompacted)) return answer
      if (this.hidden?.epoch !== epoch) {
        if (wanted === "unread" && (yield* subscription.view(connection)).backlog <= leastBetween(mark, last)) {
          return answer
        }
        const found = yield* Effect.catchIf(
          findHiddenLast(subscription.askerOn(connection), last, readsCompacted),
          // The broker may allow no other subscription.
          (error) => !error.isRetryable,
          () => Effect.undefined
        )
        this.hidden = { epoch, found }
      }
      return { last: this.hidden.found?.last ?? last, mark }
    })
  }

  /** Whether the topic is terminated, and the application already holds every entry of the remaining backlog. */
  isReadToEnd(heldEntries: number | "uncounted"): Effect.Effect<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { position, position: { epoch }, redelivery, session, subscription, subscription: { connection } } =
        this.deps
      if (connection === undefined || !this.settings.isPersistent) return false
      const hasAll = heldEntries === "uncounted"
        ? Effect.map(this.last(connection, "unread"), ({ last }) => position.cursor.isPast(last, session.isDrained))
        : Effect.map(
          Effect.andThen(subscription.last(connection), subscription.view(connection)),
          ({ backlog }) => backlog <= heldEntries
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

/**
 * Finds out whether a topic is terminated, and whether that is a regular end. A migration to a scalable topic
 * terminates the old topic too, while new messages go on elsewhere.
 */
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { Connection } from "../../../Client/connection/connection.ts"
import { isOfUnknownConsumer } from "../../../Client/connection/serverError.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import { probe } from "../../../Client/inquiry/probe.ts"
import type { Asker } from "../../../Client/inquiry/temporarySubscription.ts"
import { findMigration, mayBeScalable } from "../../../Client/segments/scalableTopics.ts"
import { type EntryId, isEntry } from "../../../MessageId.ts"
import { notAllowed, type PulsarError } from "../../../PulsarError.ts"
import type { Settings } from "../../settings.ts"
import { Component } from "../component.ts"
import { isBefore } from "../position/continuity.ts"
import type { SessionPosition } from "../position/sessionPosition.ts"
import type { Timers } from "../timers.ts"
import type { LastMessage } from "./lastMessage.ts"
import type { Subscription } from "./subscription.ts"

/**
 * Whether the topic is terminated. The protocol has no request for this, so a probe subscribes at the end and waits for
 * REACHED_END_OF_TOPIC, for which the broker needs no storage.
 */
export const isTerminated = (asker: Asker): Answer<boolean> =>
  Effect.map(probe(asker, { purpose: "end" }, 1000), (it) => it === "endOfTopic")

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

/**
 * Nothing tells when a broker has finished terminating a topic, so the backlog must be empty before and after a pause. The longer
 * one is for a topic that has grown since the subscribe, and so may have writes in flight.
 */
const pauseMillis = { idle: 250, written: 2000 }
/** Under TestClock a pause would only hold up the test. */
const pause = (millis: number) => Effect.clockWith((clock) => "adjust" in clock ? Effect.void : Effect.sleep(millis))
/** How often a broker may refuse to give the backlog, a second apart, before its announcement is believed. */
const maxRefusals = 10

interface Deps {
  readonly subscription: Subscription
  readonly position: SessionPosition
  readonly timers: Timers
  readonly redelivery: { readonly hasNacks: boolean }
  readonly buffer: { onReadEnd(): void }
  readonly session: { readonly isDrained: boolean }
  readonly lastMessage: LastMessage
  readonly queue: { readonly ending: unknown }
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
  /** The last message that the broker named when it was asked for the backlog. */
  private lastNamed: EntryId | undefined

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
    if (this.settings.segment < 0 || this.isSealed) this.deps.timers.runUntilStopped(this.confirm())
  }

  /** Called for each entry. One that comes after the end shows that the broker had announced that too early. */
  onEntry(): void {
    if (!this.isReached) return
    if (this.deps.queue.ending === undefined) return this.leave()
    this.warnOfDoubt(
      "the end that it had announced",
      "it has sent another message, which the next consumer gets; stop the producers before you terminate a topic"
    )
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
  confirm(): Effect.Effect<void> {
    const { buffer, onEnded, position, position: { movedAt }, subscription, subscription: { lastConnection } } =
      this.deps
    // Only a lost connection fails this, and the broker announces the end again on the next one.
    return Effect.ignore(Effect.gen({ self: this }, function*() {
      const connection = yield* subscription.positioned
      // Another connection may lead to another cluster, where the topic goes on.
      if (this.isReached || connection !== lastConnection) return
      if (yield* this.hasBacklog(connection)) return
      if (this.settings.segment < 0) {
        yield* pause(this.wasWritten ? pauseMillis.written : pauseMillis.idle)
        if (this.isReached || (yield* this.hasBacklog(connection))) return
      }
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

  private get wasWritten(): boolean {
    const { deps: { subscription: { lastAtStart } }, lastNamed } = this
    return lastAtStart === undefined || lastNamed === undefined || isBefore(lastAtStart, lastNamed)
  }

  /** Asks until the broker answers, or the connection is lost. A segment is asked once, because `tendSealed` repeats that. */
  private hasBacklog(connection: Connection): Answer<boolean> {
    const { subscription } = this.deps
    const byStatistics = Effect.map(subscription.view(connection), ({ backlog }) => backlog > 0)
    const ask = Effect.matchEffect(subscription.last(connection), {
      onSuccess: ({ last, mark }) => {
        this.lastNamed = last
        return isEntry(last) && mark !== undefined ? Effect.succeed(isBefore(mark, last)) : byStatistics
      },
      // The statistics need no storage, so they also come when the last entry can't be read.
      onFailure: (unknown) =>
        unknown.isRefused && !isOfUnknownConsumer(unknown.error) && this.settings.segment < 0
          ? byStatistics
          : Effect.fail(unknown)
    })
    const attempt = (refusals: number): Answer<boolean> =>
      Effect.catch(ask, (unknown) => {
        const isGone = subscription.connection !== connection || isOfUnknownConsumer(unknown.error)
        if (isGone || this.settings.segment >= 0) return Effect.fail(unknown)
        if (!unknown.isRefused) return Effect.delay(attempt(refusals), "1 second")
        if (!unknown.isFinal && refusals < maxRefusals) return Effect.andThen(pause(1000), attempt(refusals + 1))
        this.warnOfDoubt(
          "that the terminated topic is read to its end",
          `it refuses to give the backlog (${unknown.error.reason.message}), so the consumer ends; check the subscription's backlog`
        )
        return Effect.succeed(false)
      })
    return attempt(0)
  }

  /** Whether the topic is terminated, and the application already holds every entry of the remaining backlog. Without an answer it is false, and the caller asks again. */
  isReadToEnd(heldEntries: number | "uncounted"): Effect.Effect<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { position, position: { epoch }, redelivery, session, subscription, subscription: { connection } } =
        this.deps
      if (connection === undefined || !this.settings.isPersistent) return false
      const hasAll = heldEntries === "uncounted"
        ? Effect.map(
          this.deps.lastMessage.ask(connection, "unread"),
          ({ last }) => position.cursor.isPast(last, session.isDrained)
        )
        : Effect.map(
          Effect.andThen(subscription.last(connection), subscription.view(connection)),
          ({ backlog }) => backlog <= heldEntries
        )
      // Check the backlog twice: a last message may have been published just before the topic was terminated.
      if (!(yield* hasAll) || !(yield* isTerminated(subscription.askerOn(connection)))) {
        return false
      }
      this.error = yield* errorAtEnd(connection, this.settings)
      return (yield* hasAll) && epoch === position.epoch && !redelivery.hasNacks
    }).pipe(Effect.orElseSucceed(() => false))
  }
}

/**
 * Finds out whether a topic is terminated, and whether that is a regular end. A migration to a scalable topic
 * terminates the old topic too, while new messages go on elsewhere.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import { isOfUnknownConsumer } from "../../../Client/connection/serverError.ts"
import { type Answer, orFail } from "../../../Client/inquiry/answer.ts"
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import { probe } from "../../../Client/inquiry/probe.ts"
import type { Asker } from "../../../Client/inquiry/temporarySubscription.ts"
import { findMigration, mayBeScalable } from "../../../Client/segments/scalableTopics.ts"
import { withTimeLimit } from "../../../internal/withTimeLimit.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import { notAllowed, type PulsarError } from "../../../PulsarError.ts"
import type { Wanted } from "../interfaces.ts"
import type { EntryReader } from "../receiving/entryReader.ts"
import { EndWatch } from "./endWatch.ts"
import { LastMessage } from "./lastMessage.ts"

/**
 * Whether the topic is terminated. The protocol has no request for this, so a probe subscribes at the end and waits for
 * REACHED_END_OF_TOPIC, for which the broker needs no storage.
 */
const isTerminated = (asker: Asker): Answer<boolean> =>
  Effect.map(probe(asker, { purpose: "end" }, 1000), (it) => it === "endOfTopic")

const migrationRetries = { times: 5, schedule: Schedule.spaced("1 second") }

const inDoubt = (refusal: PulsarError, topic: string): PulsarError => {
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
const errorAtEnd = (connection: Connection, topic: string): Effect.Effect<PulsarError | undefined, PulsarError> =>
  !mayBeScalable(connection, topic) ? Effect.undefined : findMigration(connection, topic, true).pipe(
    Effect.retry({ ...migrationRetries, while: (error) => error.isRetryable && connection.lost === undefined }),
    Effect.catchIf(() => connection.lost === undefined, (refusal) => Effect.succeed(inDoubt(refusal, topic)))
  )

/**
 * Nothing tells when a broker has finished terminating a topic, so the backlog must be empty before and after a pause. The longer
 * one is for a topic that has grown since the subscribe, and so may have writes in flight.
 */
const pauseMillis = { idle: 250, written: 2000 }
/** How often a broker may refuse to give the backlog, a second apart, before its announcement is believed. */
const maxRefusals = 10

interface Deps {
  readonly entryReader: EntryReader
}

export class Termination extends EndWatch<Deps> {
  private readonly last = new LastMessage(this.deps, {})
  /** The last message that the broker named when it was asked for the backlog. */
  private lastNamed: EntryId | undefined

  get mayBeMarker(): boolean {
    return this.last.mayBeMarker || !BrokerVersion.hidesMarkers(this.deps.subscription.connection?.serverVersion ?? "")
  }

  lastMessage(connection: Connection, wanted: Wanted): Answer<Last> {
    return this.last.ask(connection, wanted)
  }

  onAnnounced(): void {
    this.deps.timers.runUntilStopped(this.confirm())
  }

  /** An entry that comes after the end shows that the broker had announced that too early. */
  override onEntry(): void {
    if (!this.isReached) return
    if (this.deps.consumer.queue.ending === undefined) return this.reachedAt = undefined
    this.warnOfDoubt(
      "the end that it had announced",
      "it has sent another message, which the next consumer gets; stop the producers before you terminate a topic"
    )
  }

  /** A non-durable subscription resumes after the messages that the application holds, so its end can come before their redelivery. */
  override onRedelivery(): void {
    const { consumer: { queue }, position } = this.deps
    if (!position.cursor.isLocal || !this.isReached) return
    if (queue.ending === undefined) return this.reachedAt = undefined
    this.warn(
      "redelivery_failed",
      "could not request redelivery of a message, because the topic is terminated and read to its end; " +
        "use a durable subscription"
    )
  }

  protected examine(connection: Connection) {
    return Effect.gen({ self: this }, function*() {
      if (yield* this.hasBacklog(connection)) return "goesOn" as const
      yield* this.deps.consumer.pause(this.wasWritten ? pauseMillis.written : pauseMillis.idle)
      if (this.isReached || (yield* this.hasBacklog(connection))) return "goesOn" as const
      return (yield* errorAtEnd(connection, this.settings.topic)) ?? "ended" as const
    })
  }

  private get wasWritten(): boolean {
    const { deps: { subscription: { lastAtStart } }, lastNamed } = this
    return lastAtStart === undefined || lastNamed === undefined || isBefore(lastAtStart, lastNamed)
  }

  /** Asks until the broker answers, or the connection is lost. */
  private hasBacklog(connection: Connection): Answer<boolean> {
    const { consumer: { pause }, subscription } = this.deps
    const ask = Effect.matchEffect(subscription.last(connection), {
      onSuccess: (answer) => {
        this.lastNamed = answer.last
        return this.showsBacklog(connection, answer)
      },
      // The statistics need no storage, so they also come when the last entry can't be read.
      onFailure: (unknown) =>
        unknown.isRefused && !isOfUnknownConsumer(unknown.error) ? this.showsBacklog(connection) : Effect.fail(unknown)
    })
    const attempt = (refusals: number): Answer<boolean> =>
      Effect.catch(ask, (unknown) => {
        if (subscription.connection !== connection || isOfUnknownConsumer(unknown.error)) return Effect.fail(unknown)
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

  requireNotMigrated(limit: Duration.Duration): Effect.Effect<void, PulsarError> {
    const { deps: { subscription, subscription: { lastConnection, sessionState } }, settings: { topic } } = this
    if (lastConnection === undefined || !mayBeScalable(lastConnection, topic)) return Effect.void
    const askOn = (connection: Connection) =>
      !mayBeScalable(connection, topic) ? Effect.undefined : Effect.catchIf(
        findMigration(connection, topic, false),
        (refusal) => !refusal.isRetryable,
        // The broker refuses to say whether the topic was migrated. That is an error only for a terminated topic, because a
        // migration always terminates it.
        (refusal) =>
          Effect.map(
            orFail(isTerminated(subscription.askerOn(connection))),
            (isSo) => isSo ? inDoubt(refusal, topic) : undefined
          )
      )
    const asked = Effect.retry(Effect.flatMap(sessionState.ready, askOn), {
      ...migrationRetries,
      while: (error) => error.isRetryable
    })
    return Effect.flatMap(withTimeLimit(asked, limit, "read", topic), (error) => error ?? Effect.void)
  }

  isReadToEnd(heldEntries: number | "uncounted"): Effect.Effect<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { buffer, entryReader, epochs, position, position: { epoch }, redelivery, subscription } = this.deps
      const { connection } = subscription
      if (connection === undefined || !this.settings.isPersistent) return false
      const hasAll = heldEntries === "uncounted"
        ? Effect.map(
          this.last.ask(connection, "unread"),
          ({ last }) => position.cursor.isPast(last, buffer.isEmpty && entryReader.isIdle)
        )
        : Effect.map(
          Effect.andThen(subscription.last(connection), subscription.view(connection)),
          ({ backlog }) => backlog <= heldEntries
        )
      // Check the backlog twice: a last message may have been published just before the topic was terminated.
      if (!(yield* hasAll) || !(yield* isTerminated(subscription.askerOn(connection)))) {
        return false
      }
      this.error = yield* errorAtEnd(connection, this.settings.topic)
      return (yield* hasAll) && epochs.isLasting(epoch) && !redelivery.hasNacks
    }).pipe(Effect.orElseSucceed(() => false))
  }
}

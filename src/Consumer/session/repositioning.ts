/** Takes a session to another position: by a seek, for a reader, and on another cluster or topic. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type { ClusterSwitch } from "../../Client/clusters/activeCluster.ts"
import type { Connection } from "../../Client/connection/connection.ts"
import { orFail } from "../../Client/inquiry/answer.ts"
import type { Last } from "../../Client/inquiry/consumerQuestions.ts"
import { findSkippingUpload } from "../../Client/inquiry/skippingUpload.ts"
import { StartDeadline } from "../../Client/sessions/supervisor.ts"
import * as MessageId from "../../MessageId.ts"
import { isEnd } from "../../MessageId/entryOrder.ts"
import * as PulsarError from "../../PulsarError.ts"
import { ofAnotherCluster } from "../errors.ts"
import type { DeliveryList } from "../messages/deliveryLog.ts"
import * as TopicPosition from "../position.ts"
import type { AckSender } from "./acknowledging/ackSender.ts"
import type { SharedChunks } from "./chunks/sharedChunks.ts"
import type { Epochs } from "./epochs.ts"
import type { SessionBuffer } from "./flow/sessionBuffer.ts"
import type { Seeking } from "./interfaces.ts"
import { SessionComponent } from "./sessionComponent.ts"

interface Deps {
  readonly buffer: SessionBuffer
  readonly ackSender: AckSender
  readonly delivered: DeliveryList
  readonly shared: SharedChunks | undefined
  readonly epochs: Epochs
}

type Destination = TopicPosition.TopicPosition | TopicPosition.PublishTime

/**
 * Whether a confirmed seek may have had no effect: the subscription is still at its old position, which isn't known to be
 * the target. Broker 4.0.8 sometimes loses a reader's seek in this way. This check can go when no supported broker does.
 */
const mayHaveLostSeek = (to: Destination, { last, mark }: Last, now: MessageId.EntryId | undefined): boolean => {
  if (mark === undefined || now === undefined) return false
  const isAt = (entry: MessageId.EntryId) => MessageId.comparePositions(now, entry) === 0
  // Two positions at or past the last message count as the same. A topic unload starts a new ledger, and moves a subscription
  // without a backlog to that ledger's start.
  const isAtEnd = MessageId.comparePositions(now, last) >= 0
  if (!isAt(mark) && !(isAtEnd && MessageId.comparePositions(mark, last) >= 0)) return false
  if (to._tag === "Time") return true
  if (!isEnd(to.after)) return !isAt(MessageId.before(to.from))
  return MessageId.compareEntries(to.after, MessageId.latest) === 0
    ? !isAtEnd
    : isAtEnd || MessageId.isEntry(now)
}

/**
 * Whether a non-durable subscription may have lost the result of a seek to a time. A disconnect or an unload can delete it before the
 * broker has reported that result. The next subscribe then begins before the first entry. A correct result can look the same,
 * so only Exclusive repeats the seek for this: elsewhere it could meet a read for another consumer.
 */
const mayHaveLostTime = (to: Destination, now: MessageId.EntryId | undefined): boolean =>
  to._tag === "Time" && now !== undefined && !MessageId.isEntry(now)

export class Repositioning extends SessionComponent<Deps> implements Seeking {
  /** A SEEK whose connection is lost may or may not have taken effect, so it is resent. */
  seek(to: Destination, limit: Duration.Duration): Effect.Effect<void, PulsarError.PulsarError> {
    const moved = Effect.gen({ self: this }, function*() {
      const { ackSender, buffer, position: { cursor, history, lostCursor, staleRead }, shared, subscription } =
        this.deps
      const { switches } = history
      const send = (connection: Connection) =>
        history.switches !== switches && to._tag === "Place" && !isEnd(to.after)
          ? Effect.fail(PulsarError.notAllowed("seek", ofAnotherCluster))
          : this.send(connection, to)
      const move = Effect.andThen(subscription.ask(send), subscription.sessionState.ready)
      ackSender.flush()
      const before = yield* Effect.option(subscription.ask((connection) => orFail(subscription.last(connection))))
      if (shared?.isInMessage === true) yield* shared.betweenMessages
      // With permits, the broker would begin a read that can outlast a repeated seek. `staleRead.ts` says what that does.
      if (cursor.isLocal) buffer.holdFirstPermits()
      yield* move
      // The id has turned out to be another topic's, and the session has chosen its position.
      if (history.switches !== switches && TopicPosition.ifAtId(to) !== undefined) return
      const { markAtStart: now } = subscription
      // If the old position is unknown, so is whether the broker has left it.
      const mayBeLost = before._tag === "None" || mayHaveLostSeek(to, before.value, now) ||
        (cursor.isLocal && lostCursor.ownsCursor && mayHaveLostTime(to, now))
      // Another consumer may have kept the old cursor, or created the new one at its own position.
      const mayBeMoved = staleRead.wasSuspected && (!lostCursor.ownsCursor || now === undefined)
      if (!mayBeLost && !mayBeMoved) return
      buffer.setAside()
      yield* move
    }).pipe(Effect.ensuring(Effect.sync(() => this.deps.buffer.releaseFirstPermits())))
    const sought = this.asOperation("seek", limit, moved)
    if (to._tag !== "Time" || !this.settings.isPersistent) return sought
    return Effect.flatMap(Effect.andThen(sought, StartDeadline), (deadline) => {
      const left = deadline - this.deps.timers.now
      return this.checkTime(to.millis, Math.min(Duration.toMillis(limit), left) / 6)
    })
  }

  /** Warns if the broker's search for a time may have gone too far. */
  private checkTime(millis: number, limitMillis: number): Effect.Effect<void> {
    const { subscription } = this.deps
    const { connection, markAtStart: mark } = subscription
    if (mark !== undefined && !MessageId.isEntry(mark)) return Effect.void
    const search = `the search for ${new Date(millis).toJSON()}`
    const warn = (began: number) =>
      this.warn(
        "time_inside_upload",
        `${search} has ended behind a chunk of an earlier upload, and may have skipped messages that were sent during it; ` +
          `begin at ${new Date(began).toJSON()} or earlier, or at a message id`
      )
    const doubt = () =>
      this.warnOfDoubt(
        "which entry lies before a time",
        `if a chunked message was being sent then, ${search} may have skipped messages; begin before that upload`
      )
    if (connection === undefined || mark === undefined) return Effect.sync(doubt)
    return findSkippingUpload(subscription.askerOn(connection), mark, millis).pipe(
      Effect.timeout(limitMillis),
      Effect.match({ onSuccess: (began) => began === undefined ? undefined : warn(began), onFailure: doubt })
    )
  }

  /** Sends SEEK. After a success, acknowledging or nacking a message that was received earlier does nothing. */
  private send(connection: Connection, to: Destination): Effect.Effect<void, PulsarError.PulsarError> {
    const { ackSender, buffer, consumer: { clock }, epochs, position, subscription } = this.deps
    return Effect.suspend(() => {
      ackSender.flush()
      if (position.cursor.isLocal) position.staleRead.onSeeking(position.cursor.furthest ?? subscription.markAtStart)
      // The ack set for an entry that doesn't exist yet would hide the first messages of the batch that gets its id.
      const place = TopicPosition.ifAtId(to)
      const sent = place === undefined || position.continuity.hasReached(place.from)
        ? to
        : TopicPosition.afterEntry(MessageId.before(place.from))
      return subscription.seek(connection, sent, () => {
        // This comes first, because the next two steps forget the evidence.
        position.seeks.onSeek(position.epoch + 1, ackSender.duplicates.repeatedOrDone())
        ackSender.void()
        position.onSeek(to, clock.currentTimeMillisUnsafe())
        this.deps.delivered.onSeek()
        if (position.lostCursor.resubscribesAfterSeek) {
          buffer.move()
          subscription.resubscribeAfterSeek(connection)
        } else {
          epochs.begin()
          buffer.restoreSetAside()
        }
      })
    }).pipe(Effect.onExit((exit) =>
      Effect.sync(() => {
        ackSender.flush()
        epochs.onSeekEnded(Exit.isFailure(exit))
      })
    ))
  }

  voidMessages(): void {
    this.deps.position.onSeek(TopicPosition.everything, 0)
  }

  undoSkip(mark: MessageId.EntryId | undefined): void {
    this.deps.position.lostCursor.onSkipped(mark)
    this.deps.epochs.resubscribe()
  }

  resubscribeAs(suffix: string): void {
    this.deps.position.lostCursor.rename(suffix)
    this.deps.epochs.resubscribe()
  }

  onTopicReplaced(): void {
    const { switches } = this.deps.position.history
    this.forgetIds(`before change ${switches}`, `after change ${switches}`, true)
    this.warn(
      "topic_replaced",
      "the broker lacks messages that this topic had, so the address may lead to another cluster now; " +
        "going on as after a switch of clusters"
    )
  }

  onSwitch({ from, to }: ClusterSwitch): void {
    const { start } = this.settings
    // A session that has never subscribed keeps its start position, unless that is a message id of the old cluster.
    if (this.deps.subscription.subscribedOn !== undefined || (start !== undefined && !isEnd(start.after))) {
      this.forgetIds(from.key, to.key, false)
    }
  }

  /** Forgets everything that names an entry of the old cluster, or of an earlier topic of the same name. */
  private forgetIds(from: string, to: string, isOtherTopic: boolean): void {
    const { ackSender, epochs, position, subscription } = this.deps
    position.onSwitch(from, to, isOtherTopic)
    subscription.isSchemaless = false
    epochs.begin(true)
    ackSender.void(Exit.fail(PulsarError.notAllowed("ack", ofAnotherCluster, this.settings.topic)))
  }

  /** Seeks to the session's position on the new cluster. After a failure the supervisor resubscribes. */
  resume(connection: Connection, at: Destination): void {
    const { subscription, timers } = this.deps
    timers.runUntilStopped(Effect.catch(this.send(connection, at), (error) =>
      Effect.sync(() => {
        if (subscription.connection !== connection) return
        subscription.sessionState.leave()
        subscription.sessionState.lose({ error })
      })))
  }
}

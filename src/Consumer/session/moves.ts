/**
 * Takes a session to its position: at each subscribe, at a seek, and on another cluster or topic. `position/` knows where
 * that is, and this class makes the other parts follow.
 */
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type { ClusterSwitch } from "../../Client/clusters/activeCluster.ts"
import type { Connection } from "../../Client/connection/connection.ts"
import * as MessageId from "../../MessageId.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicPosition from "../position.ts"
import type { Acknowledgements } from "./acknowledging/acknowledgements.ts"
import { Component } from "./component.ts"
import type { Deps as EpochDeps, Epochs } from "./epochs.ts"
import type { SilenceWatch } from "./flow/silence.ts"
import { ofAnotherCluster } from "./position/clusterHistory.ts"
import { isBefore } from "./position/continuity.ts"
import type { Located } from "./position/readerHooks.ts"
import type { WriterSchemas } from "./receiving/writerSchemas.ts"
import type { Listener } from "./subscription/subscription.ts"

interface Deps extends EpochDeps {
  readonly clock: Clock.Clock
  readonly epochs: Epochs
  readonly onReset: (() => void) | undefined
  readonly acks: Acknowledgements
  readonly silence: Pick<SilenceWatch, "onSubscribed">
  readonly schemas: Pick<WriterSchemas, "forgetVersions">
}

type Destination = TopicPosition.TopicPosition | TopicPosition.PublishTime

/** How often a consumer subscribes again to get a new cursor. The pauses between add up to 2.5 seconds. */
const maxOldCursors = 5

export class Moves extends Component<Deps> implements Listener {
  private wasSubscribed = false
  private oldCursors = 0

  // ---- subscribing ---------------------------------------------------------------------------------------------

  begin(): MessageId.EntryId | undefined {
    const from = this.deps.epochs.startOver()
    this.deps.acks.beforeSubscribe()
    this.deps.buffer.close()
    this.deps.entryReader.chunks.shared?.onSubscribing()
    return from
  }

  onLocated(located: Located): boolean {
    const { acks, position } = this.deps
    const { verdict } = located
    const isReset = verdict === "reset"
    if (isReset || verdict === "maybeReset") {
      acks.onReset(isReset, position.onReset(isReset))
      this.deps.onReset?.()
    }
    if (verdict !== "otherTopic") return position.reader?.onLocated(located) ?? !this.hasOldCursor(located)
    const { switches } = position.history
    this.forgetIds(`before change ${switches}`, `after change ${switches}`, true)
    this.warn(
      "topic_replaced",
      "the broker lacks messages that this topic had, so the address may lead to another cluster now; " +
        "going on as after a switch of clusters"
    )
    // A non-durable subscribe has begun at an id of the old topic.
    return !position.cursor.isLocal
  }

  /**
   * Whether a non-durable consumer has got the cursor of its last subscribe, which is past a message that it needs. Only on Exclusive
   * is it certain that no other consumer keeps that cursor.
   */
  private hasOldCursor({ from }: Located): boolean {
    const { markAtStart: mark } = this.deps.subscription
    const isOld = this.wasSubscribed &&
      this.settings.subscribe.subType === pulsar.proto.CommandSubscribe.SubType.Exclusive &&
      from !== undefined && mark !== undefined && !TopicPosition.isEnd(from) && MessageId.isEntry(mark) &&
      !isBefore(mark, from)
    this.oldCursors = isOld && this.oldCursors < maxOldCursors ? this.oldCursors + 1 : 0
    return this.oldCursors > 0
  }

  onSubscribed(connection: Connection): void {
    const { ackSender, buffer, position, schemas, silence } = this.deps
    if (!this.wasSubscribed) connection.options.closeRequests.onOpened()
    this.wasSubscribed = true
    position.seeks.onSubscribed(this.deps.subscription.markAtStart)
    ackSender.duplicates.halfDoneAtClose.clear()
    if (position.resumeAt !== undefined) return this.resume(connection, position.resumeAt)
    position.reader?.beforePermits()
    ackSender.flush()
    schemas.forgetVersions()
    buffer.open(connection)
    silence.onSubscribed()
    this.deps.entryReader.chunks.shared?.onSubscribed(connection)
    position.reader?.onSubscribed()
  }

  onClosed(broker: string): void {
    this.deps.position.continuity.onClosed(broker)
    this.deps.ackSender.duplicates.onClosed()
  }

  /**
   * Drops the undelivered messages, because the active consumer gets them too. Handling them here later would overwrite its
   * newer results. A non-persistent topic gives each message to one consumer only.
   */
  onPassive(): void {
    if (this.settings.isPersistent) this.deps.epochs.startOver()
  }

  // ---- seeking -------------------------------------------------------------------------------------------------

  /** Sends SEEK. After a success, acknowledging or nacking a message that was received earlier does nothing. */
  seek(connection: Connection, to: Destination): Effect.Effect<void, PulsarError.PulsarError> {
    const { ackSender, buffer, clock, epochs, position, subscription } = this.deps
    return Effect.suspend(() => {
      ackSender.flush()
      return subscription.seek(connection, to, () => {
        // This comes first, because the next two steps forget the evidence.
        position.seeks.onSeek(position.epoch + 1, ackSender.duplicates.repeatedOrDone())
        ackSender.void()
        position.onSeek(to, clock.currentTimeMillisUnsafe())
        buffer.move()
        this.deps.delivered.onSeek()
      })
    }).pipe(Effect.onExit((exit) =>
      Effect.sync(() => {
        ackSender.flush()
        epochs.onSeekEnded(Exit.isFailure(exit))
      })
    ))
  }

  // ---- another cluster -----------------------------------------------------------------------------------------

  /** Called when the client has switched clusters. The session is disconnected at this point. */
  onSwitch({ from, to }: ClusterSwitch): void {
    const { start } = this.settings
    // A session that has never subscribed keeps its start position, unless that is a message id of the old cluster.
    if (this.wasSubscribed || (start !== undefined && !TopicPosition.isEnd(start.after))) {
      this.forgetIds(from.key, to.key, false)
    }
  }

  /** Forgets everything that names an entry of the old cluster, or of an earlier topic of the same name. */
  private forgetIds(from: string, to: string, isOtherTopic: boolean): void {
    const { ackSender, epochs, position, redelivery, subscription } = this.deps
    position.onSwitch(from, to, isOtherTopic)
    subscription.onSwitch()
    epochs.begin()
    redelivery.forgetEpoch(true)
    ackSender.void(Exit.fail(PulsarError.notAllowed("ack", ofAnotherCluster, this.settings.topic)))
  }

  /** Seeks to the session's position on the new cluster. After a failure the supervisor resubscribes. */
  private resume(connection: Connection, at: Destination): void {
    const { subscription, timers } = this.deps
    timers.runUntilStopped(Effect.catch(this.seek(connection, at), (error) =>
      Effect.sync(() => {
        if (subscription.connection !== connection) return
        subscription.sessionState.leave()
        subscription.sessionState.lose({ error })
      })))
  }
}

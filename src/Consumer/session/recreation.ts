/**
 * Decides where a running consumer's durable subscription begins if a resubscribe has to create it again. A broker doesn't say whether
 * it has done that, so each resubscribe names a position just in case.
 *
 * The position is the earliest message. The topic may be new or on another cluster, or the subscription may have expired, and at the
 * latest message it would skip what was sent meanwhile. The exception is an operator's forced unsubscribe, which must not replay the
 * whole retention. Its signs are that the broker closes the consumer, takes it back at once, and still has a ledger that it knows.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Connection } from "../../Client/connection/connection.ts"
import type { Last } from "../../Client/inquiry/consumerQuestions.ts"
import { subscribeTemporarily } from "../../Client/inquiry/temporarySubscription.ts"
import { earliest, type EntryId, further, isEntry } from "../../MessageId.ts"
import { isBefore, isEnd } from "../../MessageId/entryOrder.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import { SessionComponent } from "./sessionComponent.ts"

const { InitialPosition, SubType } = pulsar.proto.CommandSubscribe

/** The shortest `subscriptionExpirationTime` that a namespace can have. */
const shortestExpiryMillis = 60_000
/** The longest time for which the question for the topic's first ledger holds up a resubscribe. */
const patienceMillis = 5000

/** What the session knew when the broker closed it unasked. */
interface Closed {
  readonly connection: Connection
  readonly at: number
  /** The furthest entry that the subscription had passed at its subscribe, or has delivered since. */
  readonly furthest: EntryId
  readonly hadUnsettled: boolean
}

export class Recreation extends SessionComponent {
  /** Whether the current subscribe asks for the earliest message against the options. */
  overridesLatest = false
  private closed: Closed | undefined

  private get beginsAtLatest(): boolean {
    const { positionKind, subscribe } = this.settings
    return positionKind === "durable" && subscribe.initialPosition !== InitialPosition.Earliest
  }

  /** Called when the broker closes the consumer unasked, before the session forgets its messages. */
  onClosed(connection: Connection): void {
    const { position: { continuity, cursor }, stats, subscription: { markAtStart: mark }, timers } = this.deps
    continuity.onReached(cursor.furthest)
    const furthest = mark === undefined ? cursor.furthest : further(cursor.furthest, mark)
    this.closed = furthest && { connection, at: timers.now, furthest, hadUnsettled: stats.unsettled > 0 }
  }

  /** Sets `overridesLatest` for a subscribe on this connection. */
  choose(connection: Connection, limit: Duration.Duration): Effect.Effect<void> {
    const { closed, deps: { position: { continuity }, subscription, timers } } = this
    this.overridesLatest = this.beginsAtLatest && subscription.subscribedOn !== undefined
    if (!this.overridesLatest || closed?.connection !== connection || timers.now - closed.at >= shortestExpiryMillis) {
      return Effect.void
    }
    return Effect.map(this.startOfTopic(connection, Math.min(patienceMillis, Duration.toMillis(limit))), (start) => {
      this.overridesLatest = start === undefined || isEnd(start) || !continuity.hasReached(start)
    })
  }

  /** The position before the topic's first stored entry. Undefined if the topic is missing, or the broker doesn't say. */
  private startOfTopic(connection: Connection, millis: number): Effect.Effect<EntryId | undefined> {
    const opened = subscribeTemporarily(this.deps.subscription.askerOn(connection), {
      from: earliest,
      purpose: "start"
    })
    // Wait for the close, because the consumer may need that place within a limit on consumers.
    return Effect.flatMap(opened, ({ close, last }) => Effect.tap(last, close)).pipe(
      Effect.scoped,
      Effect.map(({ mark }) => mark),
      Effect.raceFirst(Effect.as(connection.waitOnBroker(millis), undefined)),
      Effect.orElseSucceed(() => undefined)
    )
  }

  /** Warns if the subscription seems to be new. `isBackAtStart` is the verdict of `Continuity`. */
  onLocated(answer: Last | undefined, isBackAtStart: boolean): void {
    const { closed, settings: { subscribe: { subscription } } } = this
    this.closed = undefined
    if (this.overridesLatest && isBackAtStart) {
      this.warn(
        "subscription_replayed",
        `subscription ${subscription} has moved back while the consumer was disconnected, so ` +
          "old messages arrive; if it was deleted, the consumer has created it again at the earliest message, to lose " +
          "none; to skip them, seek to a time, and close its consumers before you delete a subscription"
      )
    } else if (this.beginsAtLatest && !this.overridesLatest && closed && answer && this.hasSkipped(closed, answer)) {
      this.warn(
        "subscription_skipped",
        `subscription ${subscription} has moved to the topic's end, past messages that this consumer has not acknowledged; ` +
          "if it was deleted, the consumer has created it again at the latest message; to get those messages, seek to a " +
          "time, and close its consumers before you delete a subscription"
      )
    }
  }

  /** A subscription that had no backlog looks the same after its deletion and after an unload. So does one whose backlog a peer may have. */
  private hasSkipped({ furthest, hadUnsettled }: Closed, { last, mark }: Last): boolean {
    if (mark === undefined || !isEntry(last) || isBefore(mark, last)) return false
    return hadUnsettled || (this.settings.subscribe.subType === SubType.Exclusive && isBefore(furthest, last))
  }
}

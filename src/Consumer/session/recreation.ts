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
import { hidesMarkers } from "../../Client/brokerVersion.ts"
import type { Connection } from "../../Client/connection/connection.ts"
import type { Last } from "../../Client/inquiry/consumerQuestions.ts"
import { subscribeTemporarily } from "../../Client/inquiry/temporarySubscription.ts"
import { earliest, type EntryId, isEntry } from "../../MessageId.ts"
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
  /** Whether the consumer had messages that were still in the backlog, as far as it can tell. */
  readonly hadUnsettled: boolean
  /** Whether other consumers may use the subscription. On Exclusive, only a refused subscribe shows one. */
  hasPeers: boolean
}

/** Whether the mark-delete position is back where the last subscribe found it, and had not left that ledger. An unload can cause that. */
const mayHaveLostAcks = (first: EntryId | undefined, known: EntryId | undefined, now: EntryId | undefined): boolean =>
  first !== undefined && now !== undefined && !isBefore(now, first) && known?.ledgerId === now.ledgerId

export class Recreation extends SessionComponent {
  /** Whether the current subscribe asks for the earliest message against the options. */
  overridesLatest = false
  /** Whether a transaction has acknowledged a message of this session. */
  hasTransactions = false
  private closed: Closed | undefined
  /** The mark-delete position at the last subscribe, and the last one that was known before the current subscribe. */
  private firstMark: EntryId | undefined
  private knownMark: EntryId | undefined

  private get beginsAtLatest(): boolean {
    const { positionKind, subscribe } = this.settings
    return positionKind === "durable" && subscribe.initialPosition !== InitialPosition.Earliest
  }

  /** Called when the broker closes the consumer unasked, before the session forgets its messages. */
  onClosed(connection: Connection): void {
    const { position: { continuity, cursor }, stats, subscription: { markAtStart: mark }, timers } = this.deps
    continuity.onReached(cursor.furthest)
    const furthest = mark === undefined || (cursor.furthest && isBefore(mark, cursor.furthest)) ? cursor.furthest : mark
    const { readCompacted, subType } = this.settings.subscribe
    // A compacted message may lie before the mark-delete position, and a commit moves that before the consumer hears of it.
    const hadUnsettled = stats.unsettled > 0 && readCompacted !== true && !this.hasTransactions
    const hasPeers = subType !== SubType.Exclusive
    this.closed = furthest && { connection, at: timers.now, furthest, hadUnsettled, hasPeers }
  }

  /** Sets `overridesLatest` for a subscribe on this connection. */
  choose(connection: Connection, limit: Duration.Duration): Effect.Effect<void> {
    const { closed, deps: { position: { continuity }, subscription, timers } } = this
    this.knownMark = continuity.knownMark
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

  /** Called when a subscribe is refused, because another consumer has the subscription. */
  onTaken(): void {
    if (this.closed !== undefined) this.closed.hasPeers = true
  }

  /**
   * Tells if the subscription seems to be new. That is a warning only if neither a peer nor an unload can explain it. `isBackAtStart` is
   * the verdict of `Continuity`.
   */
  onLocated(answer: Last | undefined, isBackAtStart: boolean): void {
    const { closed, firstMark, knownMark, settings: { subscribe: { subscription } } } = this
    this.closed = undefined
    this.firstMark = answer?.mark
    if (this.overridesLatest && isBackAtStart) {
      const moved =
        `subscription ${subscription} has moved back while the consumer was disconnected, so old messages arrive`
      const deleted = "it was deleted, and the consumer has created it again at the earliest message, to lose none"
      if (closed?.hasPeers === true) this.inform(`${moved}; another consumer has probably sought, or else ${deleted}`)
      else if (mayHaveLostAcks(firstMark, knownMark, answer?.mark)) {
        this.inform(`${moved}; the broker has probably lost its latest acknowledgements, or else ${deleted}`)
      } else {
        this.warn(
          "subscription_replayed",
          `${moved}; either it was reset, or ${deleted}; to skip them, seek to a time, and close its consumers before you ` +
            "delete a subscription"
        )
      }
    } else if (this.beginsAtLatest && !this.overridesLatest && closed && answer && this.hasSkipped(closed, answer)) {
      const moved =
        `subscription ${subscription} has moved to the topic's end, past messages that this consumer has not acknowledged`
      const deleted = "it was deleted, and the consumer has created it again at the latest message"
      if (closed.hasPeers) this.inform(`${moved}; another consumer has probably handled them, or else ${deleted}`)
      else {
        this.warn(
          "subscription_skipped",
          `${moved}; either they have expired or were skipped, or ${deleted}; to get those messages, seek to a time, and close ` +
            "its consumers before you delete a subscription"
        )
      }
    }
  }

  /** A subscription that had no backlog looks the same after its deletion and after an unload. So does one whose backlog a peer may have. */
  private hasSkipped({ connection, furthest, hadUnsettled, hasPeers }: Closed, { last, mark }: Last): boolean {
    if (mark === undefined || !isEntry(last) || isBefore(mark, last)) return false
    // The broker passes a marker by itself, and an old one may name it as the last message.
    return hadUnsettled || (!hasPeers && hidesMarkers(connection.serverVersion) && isBefore(furthest, last))
  }
}

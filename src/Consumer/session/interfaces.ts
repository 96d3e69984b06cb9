/** What code outside a session may do with it, by the caller's job. A received message has its own view, `Session`. */
import type * as Duration from "effect/Duration"
import type * as Effect from "effect/Effect"
import type { Held } from "../../Chunking/progress.ts"
import type { ClusterSwitch } from "../../Client/clusters/activeCluster.ts"
import type { Connection } from "../../Client/connection/connection.ts"
import type { Answer } from "../../Client/inquiry/answer.ts"
import type { Last } from "../../Client/inquiry/consumerQuestions.ts"
import type { Asker } from "../../Client/inquiry/temporarySubscription.ts"
import type { ConsumerView } from "../../Client/observing/inspectorViews.ts"
import type { SessionState } from "../../Client/sessions/sessionState.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { EntryId, MessageId } from "../../MessageId.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../PulsarError.ts"
import type { OpenTransaction } from "../../Transaction/openTransaction.ts"
import type { Budget } from "../budget.ts"
import type { PermitAccount } from "../consumer.ts"
import type { Acked } from "../messages/ackedBatch.ts"
import type { DeliveredEntry, Holding, Receipt, Session } from "../messages/deliveredEntry.ts"
import type { Outstanding } from "../messages/outstanding.ts"
import type { PublishTime, TopicPosition } from "../position.ts"
import type { Undecoded } from "../queue/queued.ts"
import type { Settings } from "../settings.ts"
import type { ReaderHooks } from "./position/readerHooks.ts"
import type { Role } from "./position/role.ts"

export interface ConsumerSession extends Omit<Session, "chunks">, Lifetime, Observing {
  readonly settings: Settings
  readonly outstanding: Outstanding<Envelope>
  readonly settling: Settling
  readonly flow: Flow
  readonly seeking: Seeking
  readonly inquiry: Inquiry
  readonly end: TopicEnd
  /** A reader's own part of the position. A consumer has none, and neither has a non-persistent topic. */
  readonly reader: ReaderHooks | undefined
  /**
   * Gets from the broker what another attempt at a message lacks: a transferred payload, or a schema or data key that was unavailable.
   * Undefined if nothing is lacking. The effect gives undefined if the payload can't be read.
   */
  renew(message: Message<never>): Effect.Effect<Message<never> | undefined> | undefined
  readonly sheddingTrial: { ask(received: DeliveredEntry, onEnded: () => void): "passed" | "failed" | "running" }
  /** `Decryption` describes it. */
  unseal(message: Envelope): boolean
}

/** For the code that opens, supervises and closes a session. */
export interface Lifetime {
  readonly state: SessionState
  /** Subscribes on a connection. See `SessionState.open`. */
  attach(connection: Connection, time: Duration.Duration): Effect.Effect<boolean, PulsarError>
  /** Fails the session for good, and passes the error to the consumer's Streams and `receive` calls. */
  fail(error: PulsarError): void
  /** Sends the pending acknowledgements, and closes the consumer on the broker. Unacknowledged messages stay unacknowledged. */
  readonly close: Effect.Effect<void>
  /** Deletes the subscription on the broker, and stops the session. Uninterruptible, so that the outcome is always known. */
  unsubscribe(force: boolean): Effect.Effect<void, PulsarError>
}

/** For metrics, warnings and other code that changes nothing. */
export interface Observing {
  /** `Subscription` describes each member. */
  readonly subscription: {
    readonly markAtStart: EntryId | undefined
    readonly beganAtEnd: boolean
    readonly closedTopics: number
    readonly role: Pick<Role, "current">
  }
  readonly permits: PermitAccount
  readonly assemblies: ConsumerView["assemblies"]
  readonly chunks: Session["chunks"] & {
    /** Whether no message waits for chunks, apart from expired ones. */
    readonly isIdle: boolean
    /** Whether the consumer reads the bytes of a parked message from the spool or the topic. */
    readonly isReadingAgain: boolean
    readonly held: ReadonlyArray<Held<MessageMetadata>>
    /** The entries that a streamed message still lacks, if all of them were read ahead of the subscription. */
    restOf(received: DeliveredEntry): ReadonlyArray<EntryId> | undefined
    /** Reads the messages again that a reader's `deliveries` has given up at the pending limits, and has left in the queue. */
    recoverGivenUp(): void
  }
  /** Whether all whole messages that have arrived are in the receiver queue, or have left it. */
  readonly isDrained: boolean
}

/** Settles by id, in a transaction, or everything at once. An `unfit` method gives the error text for an id that is refused. */
export interface Settling {
  unfitForAck(id: MessageId): string | undefined
  unfitForNack(id: MessageId): string | undefined
  acknowledgeId(id: MessageId): AckWait | undefined
  acknowledgeUpToId(id: MessageId): AckWait | undefined
  /** Nacks for the application. */
  declineId(id: MessageId): void
  acknowledgeIn(transaction: OpenTransaction, message: Envelope | MessageId): AckWait | void
  flushAcks(): void
  /** `AckedDuplicates` describes it. */
  halfDone(): ReadonlyArray<{ readonly entry: EntryId; readonly acked: Acked }>
  /** The application's own call raises the redelivery count of the messages that it has, and interrupts its ordered handlers. */
  redeliverAll(isByApplication?: boolean): void
  redeliverAfter(millis: number): void
  /** `Drain` describes it. */
  giveBackQueued(): void
}

/** What the caller of an acknowledgement waits for: the check of its id, its ack receipt, or both. */
export type AckWait = Pick<Receipt, "await">

/** Whether a peer has a session's messages, as a passive notice says, or only may have them. */
export type Loss = "certain" | "possible"

/** What a session tells and asks its consumer's ordered loops. `Holds` describes each member. */
export interface OrderedLoops extends Holding {
  readonly budget: Budget
  readonly holdsKeys: boolean
  readonly hasOrderedLoop: boolean
  place(): void
  onNewEpoch(session: Session): void
  onQueueSetAside(session: Session): void
  withdraw(session: Session, loss: Loss): void
  onAckTimeout(received: DeliveredEntry, batchIndex: number): void
  forget(message: Envelope): void
}

/** A session's share of the receiver queue's capacity. */
export type Share = Pick<Settings, "receiverQueueSize" | "maxReceiveBytes">

/** Controls how many messages the broker sends, and whether they enter the receiver queue. `SessionBuffer` describes each member. */
export interface Flow {
  readonly isSeeking: boolean
  readonly permits: {
    raise(
      event:
        | { readonly _tag: "Paused" | "Resumed" }
        | { readonly _tag: "Draining"; readonly isOn: boolean }
        | { readonly _tag: "Receivers"; readonly change: 1 | -1 }
    ): void
    resize(share: Share): void
    readonly account: Effect.Effect<PermitAccount>
    readonly isExhausted: boolean
  }
  readonly isEmpty: boolean
  readonly countWithheld: number
  setAside(): void
  setAsideAgain(messages: ReadonlyArray<Undecoded>): void
  dropQueue(): void
  withhold(): void
  restoreSetAside(): void
}

export interface Seeking {
  /** Moves the subscription, and succeeds when the broker delivers from there. */
  seek(to: TopicPosition | PublishTime, limit: Duration.Duration): Effect.Effect<void, PulsarError>
  /** Fails if the position is an id that certainly lies beyond the topic's end. A seek there would drop the backlog. */
  requireReached(to: TopicPosition | PublishTime, limit: Duration.Duration): Effect.Effect<void, PulsarError>
  /** Called when the client has switched clusters. The session is disconnected at this point. */
  onSwitch(change: ClusterSwitch): void
  /** Voids all received messages, before another session takes this one's place. */
  voidMessages(): void
  /** Subscribes again at the reader's own position, because the broker has moved its cursor to `mark`. */
  undoSkip(mark: EntryId | undefined): void
  /** Subscribes again at the same position. A generated name gets the suffix. */
  resubscribeAs(suffix: string): void
}

/** A read to the end needs the last entry only if it is `"unread"`, and learns the size of its batch when it arrives. */
export type Wanted = "any" | "unread"

/** Asks for positions on the topic. */
export interface Inquiry {
  /** The first entry that has arrived in this epoch. */
  readonly firstArrived: EntryId | undefined
  /** The furthest entry that has arrived. */
  readonly furthest: EntryId | undefined
  last(limit: Duration.Duration, wanted?: Wanted): Effect.Effect<Last, PulsarError>
  /** The subscription's unacknowledged entries. Ask just after `last`, for the reason that `viewOf` gives. */
  backlog(limit: Duration.Duration): Effect.Effect<number, PulsarError>
  /** Sends a request of `Client/inquiry` to the session's broker, and again after a reconnect. */
  ask<A>(question: (asker: Asker) => Answer<A>): Effect.Effect<A, PulsarError>
  /**
   * Asks for the mark-delete position after the current socket read, and for `trimMarkOf` if `onAsked` returns the entry before a gap.
   * Afterwards it queues the messages that `decide` has released. It asks nothing if `onAsked` returns false.
   */
  checkMark(
    onAsked: () => EntryId | undefined | false,
    decide: (mark: EntryId | undefined, trimMark: EntryId | undefined) => void
  ): void
  /**
   * The mark-delete position, if the broker has left out the entry after it and begun with `first`. The entry left out is
   * unacknowledged, or the position would have moved past it. Undefined if nothing is left out, or the broker reports no position.
   */
  markBeforeWithheld(first: EntryId): Answer<EntryId | undefined>
}

/** The end of a session's topic. Only one of its two kinds, `Termination` or `Seal`, has each optional member. */
export interface TopicEnd {
  /** Whether the topic takes no more messages, and all that it has are acknowledged. */
  readonly isReached: boolean
  /** The error with which the topic has ended, for example after a migration. */
  readonly error: PulsarError | undefined
  /** Whether the last message id may name an entry that no consumer gets. */
  readonly mayBeMarker: boolean
  /** Whether the topic is terminated, and the application holds its whole backlog. False without an answer, so ask again. */
  isReadToEnd?(heldEntries: number | "uncounted"): Effect.Effect<boolean>
  /** Fails if the topic was migrated to a scalable topic, where newer messages may exist. */
  requireNotMigrated?(limit: Duration.Duration): Effect.Effect<void, PulsarError>
  /** Called when the layout shows the seal. `holdsBack` is whether other parts wait for this one. */
  onSealed?(holdsBack: boolean): void
  /** Whether the session has closed while its consumer goes on with later parts. */
  readonly isRetired?: boolean
}

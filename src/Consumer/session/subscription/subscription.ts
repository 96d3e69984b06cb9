/**
 * A consumer's registration on its broker, across reconnects. This file sends the commands to subscribe, grant permits,
 * redeliver, seek and close. `ackSender.ts` sends the acknowledgements.
 *
 * `moves.ts` prepares each subscribe, and gives its start position.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Schedule from "effect/Schedule"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Target } from "../../../Client/connection/connectionPool.ts"
import type { ConsumerHandler } from "../../../Client/connection/handlers.ts"
import * as ServerError from "../../../Client/connection/serverError.ts"
import { type Answer, askTwice, orFail } from "../../../Client/inquiry/answer.ts"
import { type BrokerView, type Last, lastOf, viewOf } from "../../../Client/inquiry/consumerQuestions.ts"
import type { Asker } from "../../../Client/inquiry/temporarySubscription.ts"
import type { Lookup } from "../../../Client/lookup/lookup.ts"
import * as ServiceUrl from "../../../Client/lookup/serviceUrl.ts"
import { autoConsume, withStoredEquivalent } from "../../../Client/schemas/schemas.ts"
import { type Lost, SessionState } from "../../../Client/sessions/sessionState.ts"
import { consumerJudge } from "../../../Codec/registry/compatibility.ts"
import { Completion } from "../../../internal/completion.ts"
import { withTimeLimit } from "../../../internal/withTimeLimit.ts"
import * as MessageId from "../../../MessageId.ts"
import * as Frame from "../../../Protocol/frame.ts"
import {
  type CommandActiveConsumerChange,
  type CommandCloseConsumer,
  type CommandMessage,
  type CommandTopicMigrated,
  type MessageIdDataInput,
  pulsar,
  type Schema
} from "../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../Protocol/uint64.ts"
import * as PulsarError from "../../../PulsarError.ts"
import * as TopicPosition from "../../position.ts"
import { Component } from "../component.ts"
import { isBefore } from "../position/continuity.ts"
import type { Located } from "../position/readerHooks.ts"
import type { SessionPosition } from "../position/sessionPosition.ts"
import type { Timers } from "../timers.ts"
import { lastStored } from "./storedEntries.ts"

/**
 * Upper bounds in bytes, for fitting a command into a frame: of a message id, a 64-bit word of its ack set, and the rest
 * of the command.
 */
const idBytes = 32
const wordBytes = 11
const commandBytes = 128

/** Splits message ids into groups that each fit into one frame. */
export const slices = (
  { maxMessageSize }: Connection,
  ids: ReadonlyArray<MessageIdDataInput>
): ReadonlyArray<ReadonlyArray<MessageIdDataInput>> => {
  if (ids.length === 0) return []
  const most = maxMessageSize + Frame.frameOverhead - commandBytes
  const all: Array<Array<MessageIdDataInput>> = [[]]
  let bytes = 0
  for (const id of ids) {
    const size = idBytes + wordBytes * (id.ackSet?.length ?? 0)
    if (bytes + size > most && bytes > 0) {
      all.push([])
      bytes = 0
    }
    bytes += size
    all[all.length - 1].push(id)
  }
  return all
}

/** What a session does when it subscribes, and when the broker takes it off its position. */
export interface Listener {
  /** Called before each subscribe. Returns the start entry, or undefined to leave it to the broker and the options. */
  begin(): MessageId.EntryId | undefined
  /**
   * Called after a subscribe, with the verdict on whether the remembered message ids are still valid. Returns false if the
   * consumer must resubscribe.
   */
  onLocated(located: Located): boolean
  /** Called when the broker at this address has closed the consumer without naming another broker to go to. */
  onClosed(broker: string): void
  /** Called when another consumer of the Failover subscription is active, or may have become active. */
  onPassive(): void
  /** Called when the consumer is subscribed. No message arrives until the session grants permits. */
  onSubscribed(connection: Connection): void
}

interface Deps {
  readonly lookup: Lookup
  readonly nextConsumerId: () => number
  readonly position: SessionPosition
  readonly timers: Timers
  readonly session: {
    readonly entryReader: ConsumerHandler["reader"]
    readonly buffer: ConsumerHandler["buffer"]
    readonly end: { onAnnounced(): void }
    readonly moves: Listener
  }
  /** Called when the consumer becomes active or inactive on this partition. */
  readonly onActive: ((isActive: boolean) => void) | undefined
}

/** The server error code for UnsupportedVersionError. */
const unsupported = 10
const isUnsupported = ({ reason }: PulsarError.PulsarError): boolean =>
  reason._tag === "NotAllowedError" || (reason._tag === "ServerError" && reason.code === unsupported)
/**
 * The time limit for GET_LAST_MESSAGE_ID after a subscribe. The broker reads the last entry to answer; with slow
 * storage the session continues, and judges the answer when it comes.
 */
const locateMillis = 5000
/** The pauses between the later attempts, after the broker has failed to answer. */
const locateAgain = Schedule.min([Schedule.exponential("1 second"), Schedule.spaced("1 minute")])
/**
 * How long a broker gets to delete a closed non-durable subscription: at first, and at most. It deletes the cursor by name,
 * after it has confirmed the close. So a subscribe that follows at once can get the old cursor, or lose its new one.
 */
const firstPauseMillis = 100
export const longestPauseMillis = 1000
const earliestPosition = pulsar.proto.CommandSubscribe.InitialPosition.Earliest
const latestPosition = pulsar.proto.CommandSubscribe.InitialPosition.Latest

export class Subscription extends Component<Deps> implements ConsumerHandler {
  /** The session's connection state. */
  readonly sessionState: SessionState = new SessionState({
    add: (connection) => connection.handlers.addConsumer(this.settings.consumerId, this),
    remove: (connection) => {
      connection.handlers.removeConsumer(this.settings.consumerId, this)
      this.isChosen = false
      this.reportActive()
    },
    close: (requestId) => ({
      type: Frame.CommandType.CLOSE_CONSUMER,
      closeConsumer: { consumerId: this.settings.consumerId, requestId }
    })
  })
  /** Whether this is the consumer that gets the messages of a Failover subscription. */
  isActive = true
  /** Whether the broker has declared this consumer active since the last subscribe. */
  private isChosen = false
  /** The mark-delete position that the broker reported right after the last subscribe. */
  markAtStart: MessageId.EntryId | undefined
  /** The topic's last message at that time. */
  lastAtStart: MessageId.EntryId | undefined
  /**
   * The connection of the latest subscribe, even while that is unanswered. A broker may announce the topic's end before it
   * answers the subscribe.
   */
  lastConnection: Connection | undefined
  /** How long the next subscribe waits. It doubles until a subscribe finds the right position. */
  private pauseMillis = 0
  /** Whether a SEEK has succeeded, and the broker has not yet reported the new position. */
  private isMoved = false
  /** Whether the broker or the network has ended the last subscribe, and not the session itself. */
  private wasCutOff = false
  /** Whether the topic is in use without a schema, so that the broker refuses a subscribe with one. */
  private isSchemaless = false
  /** The connection of the last subscribe that succeeded. */
  private subscribedOn: Connection | undefined
  /**
   * The protocol's consumer epoch. The broker repeats it on every message, which identifies messages sent before a
   * resubscribe.
   */
  private epoch = 0
  /** Set while a SEEK is in flight, and completed by its answer. */
  private seekAnswered: Completion | undefined

  get connection(): Connection | undefined {
    return this.sessionState.connection
  }

  /** Whether the topic had messages at the last subscribe, and the subscription stood after them. */
  get beganAtEnd(): boolean {
    const { lastAtStart: last, markAtStart: mark } = this
    return mark !== undefined && last !== undefined && MessageId.isEntry(last) && !isBefore(mark, last)
  }

  /** Whether a SEEK is in flight. Commands sent meanwhile would apply to the new position. */
  get isSeeking(): boolean {
    return this.seekAnswered !== undefined
  }

  /**
   * Waits until the consumer is subscribed and no SEEK is in flight. A broker confirms two SEEKs at once, and carries out
   * only one.
   */
  readonly positioned: Effect.Effect<Connection, PulsarError.PulsarError> = Effect.suspend(() =>
    Effect.flatMap(this.sessionState.ready, (connection) =>
      this.seekAnswered === undefined
        ? Effect.succeed(connection)
        : Effect.andThen(this.seekAnswered.await, this.positioned))
  )

  // ---- commands from the broker
  // --------------------------------------------------------------------------------

  get reader(): ConsumerHandler["reader"] {
    return this.deps.session.entryReader
  }

  get buffer(): ConsumerHandler["buffer"] {
    return this.deps.session.buffer
  }

  /**
   * Whether the broker sent an entry before the last resubscribe or seek. Such an entry is dropped, because the broker
   * sends it again if it is still due.
   */
  isOutdated(command: CommandMessage): boolean {
    // While a subscribe is in flight no permit has been granted for it, so the entry must be from an earlier subscribe.
    if (this.connection === undefined && this.epoch > 0) return true
    return Object.hasOwn(command, "consumerEpoch") && Uint64.toNumber(command.consumerEpoch) < this.epoch
  }

  /** Returns a frame's buffer to the connection for reuse. The payload must not be read afterwards. */
  recycle(payload: Uint8Array): void {
    this.connection?.recycle(payload)
  }

  onEndOfTopic(): void {
    this.deps.session.end.onAnnounced()
  }

  onActiveChange(command: CommandActiveConsumerChange): void {
    if (!command.isActive) this.stepDown()
    this.isActive = this.isChosen = command.isActive
    this.reportActive()
  }

  private get isFailover(): boolean {
    return this.settings.subscribe.subType === pulsar.proto.CommandSubscribe.SubType.Failover
  }

  private reportActive(): void {
    this.deps.onActive?.(this.connection !== undefined && (this.isChosen || !this.isFailover))
  }

  /** Call it before the application can learn that the consumer is passive. */
  private stepDown(): void {
    if (this.isFailover && this.connection !== undefined) this.deps.session.moves.onPassive()
  }

  private lose(how: Lost): void {
    if (how.onPurpose !== true) {
      this.wasCutOff = true
      this.stepDown()
    }
    this.sessionState.lose(how)
  }

  onClosed({ assignedBrokerServiceUrl, assignedBrokerServiceUrlTls }: CommandCloseConsumer): void {
    const assigned = this.deps.lookup.assigned(assignedBrokerServiceUrl, assignedBrokerServiceUrlTls)
    if (assigned === undefined && this.connection !== undefined) {
      this.deps.session.moves.onClosed(brokerOf(this.connection))
    }
    // A broker closes the consumer during every seek. The topic has not moved, so resubscribe on the same connection.
    const onPurpose = this.isSeeking
    const here = onPurpose && this.connection !== undefined ? targetOf(this.connection) : undefined
    this.lose({ error: undefined, assigned: assigned ?? here, onPurpose })
  }

  onMigrated(command: CommandTopicMigrated): void {
    this.lose(this.deps.lookup.migrated(command, this.settings.topic))
  }

  onConnectionLost(error: PulsarError.PulsarError): void {
    this.lose({ error })
  }

  // ---- subscribing and closing
  // ---------------------------------------------------------------------------------

  /** Subscribes on a connection. See `SessionState.open`. */
  attach(connection: Connection, time: Duration.Duration): Effect.Effect<boolean, PulsarError.PulsarError> {
    const { schema: own, topic } = this.settings
    this.lastConnection = connection
    const attempt = (schema: Schema | undefined, mustExist: boolean) =>
      Effect.suspend(() => this.subscribe(connection, schema, mustExist)).pipe(
        Effect.retry({ while: ServerError.isOfEarlierAttempt, times: 3 })
      )
    const { reader } = this.deps.position
    const subscribeWith = (schema: Schema | undefined) =>
      reader?.onDeleted === undefined || this.subscribedOn === undefined ? attempt(schema, false) : Effect.catchIf(
        attempt(schema, true),
        ({ reason }) => reason._tag === "TopicNotFoundError",
        () => {
          reader.onDeleted!()
          return attempt(schema, false)
        }
      )
    const subscribed = withStoredEquivalent(
      connection,
      topic,
      this.isSchemaless ? autoConsume : own,
      consumerJudge,
      (schema) =>
        Effect.catchIf(subscribeWith(schema), ServerError.isTopicWithoutSchema, () => {
          // The topic is in use without a schema, so the broker refuses a subscribe with one. Subscribe without it: the codec
          // still rejects a payload that doesn't fit.
          this.isSchemaless = true
          return subscribeWith(autoConsume)
        })
    )
    // Wait for a SEEK in flight, which may change the start position.
    const moved = Effect.suspend(() => this.seekAnswered === undefined ? Effect.void : this.seekAnswered.await)
    const paused = this.pauseMillis === 0 ? moved : Effect.delay(moved, this.pauseMillis)
    return Effect.andThen(paused, withTimeLimit(subscribed, time, "subscribe", this.settings.topic))
  }

  private subscribe(
    connection: Connection,
    schema: Schema | undefined,
    mustExist: boolean
  ): Effect.Effect<boolean, PulsarError.PulsarError> {
    const { position, session: { moves } } = this.deps
    const { consumerId, subscribe, topic } = this.settings
    const isNewConnection = this.subscribedOn !== undefined && this.subscribedOn !== connection
    const from = moves.begin()
    const startMessageId = from && TopicPosition.toStart(from)
    const subscribed = connection.request("subscribe", topic, (requestId) => ({
      type: Frame.CommandType.SUBSCRIBE,
      subscribe: {
        ...subscribe,
        subscription: position.reader?.subscriptionName ?? subscribe.subscription,
        schema: schema === autoConsume && !connection.knowsAutoConsume ? undefined : schema,
        topic,
        consumerId,
        requestId,
        consumerEpoch: this.epoch,
        ...(mustExist ? { forceTopicCreation: false } : undefined),
        ...(subscribe.readCompacted === true ? { readCompacted: position.readsCompacted } : undefined),
        // A new connection may lead to another cluster, where the subscription doesn't exist yet. Create it at the earliest
        // message, or it would skip what producers have already sent there.
        ...(isNewConnection && subscribe.durable === true ? { initialPosition: earliestPosition } : undefined),
        // With a start id, always send Latest as the initial position. The broker falls back to it if the id is past the
        // topic's end, and Earliest would replay the topic.
        ...(startMessageId === undefined ? undefined : { startMessageId, initialPosition: latestPosition })
      }
    }))
    const located = Effect.andThen(subscribed, () => this.locate(connection, from))
    return this.sessionState.open(connection, located, () => {
      this.subscribedOn = connection
      moves.onSubscribed(connection)
      this.reportActive()
      if (position.continuity.isInDoubt) this.locateLater(connection)
    })
  }

  /** Asks where the broker has put the subscription, before anything is acknowledged or delivered. */
  private locate(
    connection: Connection,
    from: MessageId.EntryId | undefined
  ): Effect.Effect<void, PulsarError.PulsarError> {
    if (!this.settings.isPersistent) return Effect.void
    const { position: { continuity, cursor, needsPin, readsCompacted }, session: { moves } } = this.deps
    const needsAnswer = needsPin || this.isMoved
    const asked = orFail(continuity.remembersIds ? askTwice(this.askForLast(connection)) : this.askForLast(connection))
    return (needsAnswer ? asked : Effect.raceFirst(asked, Effect.as(connection.waitOnBroker(locateMillis), undefined)))
      .pipe(
        Effect.catchIf(
          (error) => isUnsupported(error) || (error.reason._tag === "ServerError" && !needsAnswer),
          () => Effect.undefined
        ),
        Effect.map((answer) => {
          this.isMoved = false
          this.markAtStart = answer?.mark
          this.lastAtStart = answer?.last
          // If the broker reports no mark-delete position, the first delivered message sets the session's position instead.
          if (needsPin && answer?.mark !== undefined) cursor.pin(answer.mark)
          // Old brokers such as 2.10.5 report the last compacted message as the topic's last, even to a consumer without
          // `readCompacted`.
          const isLastCompacted = readsCompacted || BrokerVersion.isBefore(connection.serverVersion, "3.2")
          const verdict = continuity.onSubscribed({ answer, from, isLastCompacted, broker: brokerOf(connection) })
          const { wasCutOff } = this
          this.wasCutOff = false
          const isPlaced = moves.onLocated({ verdict, from, wasCutOff, serverVersion: connection.serverVersion })
          // A wrong position at a ledger's start may be a trim, for which waiting is no cure.
          const isOldCursor = !isPlaced && verdict !== "otherTopic" &&
            MessageId.isEntry(answer?.mark ?? MessageId.earliest)
          this.pauseMillis = isOldCursor ? Math.min(longestPauseMillis, 2 * this.pauseMillis || firstPauseMillis) : 0
          if (isPlaced) return
          this.leave()
          this.subscribeAfterLeave(connection)
        }),
        // Close the consumer on the broker, or the next subscribe would fail as busy.
        Effect.onError(() => Effect.sync(() => this.sessionState.leave()))
      )
  }

  /** Asks until the broker answers, for a session that has gone on without knowing whether its ids are still valid. */
  private locateLater(connection: Connection): void {
    const { position: { continuity }, timers } = this.deps
    const answered = Effect.retry(this.last(connection), {
      schedule: locateAgain,
      while: ({ error }) => continuity.isInDoubt && !isUnsupported(error)
    })
    timers.runUntilStopped(Effect.ignore(Effect.raceFirst(answered, this.sessionState.untilLost())))
  }

  onSwitch(): void {
    this.isSchemaless = false
  }

  /** Closes the consumer on the broker, and raises the consumer epoch so that messages still in flight are ignored. */
  leave(): void {
    this.sessionState.leave()
    this.epoch++
  }

  /** Resubscribes on the same connection without backoff, after `leave` has closed the consumer. */
  subscribeAfterLeave(connection: Connection): void {
    this.sessionState.lose({ error: undefined, assigned: targetOf(connection), onPurpose: true })
  }

  /** Resubscribes, unless the connection has changed. */
  resubscribe(connection: Connection): void {
    if (this.connection !== connection) return
    this.sessionState.leave()
    this.subscribeAfterLeave(connection)
  }

  /** Resubscribes a non-durable subscription after a pause, in which the broker deletes the old cursor. */
  replaceCursor(connection: Connection): void {
    this.pauseMillis = longestPauseMillis
    this.resubscribe(connection)
  }

  /** Deletes the subscription on the broker. Run it uninterruptibly, so that the outcome is known. */
  unsubscribe(force: boolean): Effect.Effect<void, PulsarError.PulsarError> {
    const { consumerId, topic } = this.settings
    const { connection } = this
    if (connection === undefined) {
      return Effect.fail(PulsarError.make(
        "unsubscribe",
        new PulsarError.ConnectionError({ message: "not connected at the moment; try again" }),
        topic
      ))
    }
    return connection.request("unsubscribe", topic, (requestId) => ({
      type: Frame.CommandType.UNSUBSCRIBE,
      unsubscribe: { consumerId, requestId, force: force || undefined }
    })).pipe(
      // After a timeout the broker may have unsubscribed anyway and would send nothing more, so resubscribe.
      Effect.tapError(({ reason }) =>
        Effect.sync(() => reason._tag === "TimeoutError" && this.resubscribe(connection))
      ),
      Effect.mapError((error) => force ? error : withForceHint(error)),
      Effect.asVoid
    )
  }

  // ---- commands to the broker
  // ----------------------------------------------------------------------------------

  /** Sends FLOW, which grants the broker this many permits. */
  grant(messagePermits: number): void {
    this.connection?.send({
      type: Frame.CommandType.FLOW,
      flow: { consumerId: this.settings.consumerId, messagePermits }
    })
  }

  /**
   * Moves the mark-delete position to this entry by a cumulative ACK. It awaits no receipt, and changes no local state.
   */
  moveMark(entry: MessageId.EntryId): void {
    const { consumerId, partition } = this.settings
    const messageId = [MessageId.entryToProto(entry, partition)]
    this.connection?.send({
      type: Frame.CommandType.ACK,
      ack: { consumerId, ackType: pulsar.proto.CommandAck.AckType.Cumulative, messageId }
    })
  }

  /** Acknowledges nothing. After any acknowledgement a broker checks for the end of a terminated topic, and announces it. */
  askForEnd(): void {
    const ack = { consumerId: this.settings.consumerId, ackType: pulsar.proto.CommandAck.AckType.Individual }
    this.connection?.send({ type: Frame.CommandType.ACK, ack })
  }

  /** Requests redelivery of these entries. An empty list sends nothing, because the broker would take it as all. */
  redeliver(connection: Connection, entries: ReadonlyArray<MessageId.EntryId>): void {
    const { consumerId, partition } = this.settings
    for (const messageIds of slices(connection, entries.map((entry) => MessageId.entryToProto(entry, partition)))) {
      connection.send({
        type: Frame.CommandType.REDELIVER_UNACKNOWLEDGED_MESSAGES,
        redeliverUnacknowledgedMessages: { consumerId, messageIds }
      })
    }
  }

  /** Requests redelivery of all unacknowledged messages. */
  redeliverAll(connection: Connection): void {
    const { consumerId } = this.settings
    connection.send({
      type: Frame.CommandType.REDELIVER_UNACKNOWLEDGED_MESSAGES,
      redeliverUnacknowledgedMessages: { consumerId }
    })
  }

  /** Sends SEEK. After a success it calls `onMoved` before any other command is sent. */
  seek(
    connection: Connection,
    to: TopicPosition.TopicPosition | TopicPosition.PublishTime,
    onMoved: () => void
  ): Effect.Effect<void, PulsarError.PulsarError> {
    const { consumerId, topic } = this.settings
    return Effect.suspend(() => {
      const answered = new Completion()
      this.seekAnswered = answered
      return connection.request("seek", topic, (requestId) => ({
        type: Frame.CommandType.SEEK,
        seek: {
          consumerId,
          requestId,
          ...(to._tag === "Time" ? { messagePublishTime: to.millis } : { messageId: TopicPosition.toSeek(to) })
        }
      })).pipe(Effect.onExit((exit) =>
        Effect.sync(() => {
          this.seekAnswered = undefined
          if (Exit.isSuccess(exit)) {
            this.isMoved = true
            this.epoch++
            this.markAtStart = undefined
            onMoved()
            // Most brokers have closed the consumer by now. If this one has not, resubscribe anyway.
            this.resubscribe(connection)
          }
          answered.resolve(Exit.void)
        })
      ))
    }).pipe(Effect.asVoid)
  }

  // ---- requests to the broker
  // ----------------------------------------------------------------------------------

  /** Requests the broker's statistics of the consumer. Call `last` just before, to check that the broker still knows it. */
  view(connection: Connection): Answer<BrokerView> {
    return viewOf(connection, this.settings)
  }

  /** Requests the topic's last message id and the subscription's mark-delete position. */
  last(connection: Connection): Answer<Last> {
    const { deps: { position }, settings: { partition, segment } } = this
    const asked = segment < 0 ? this.askForLast(connection) : Effect.zipWith(
      lastStored(this.askerOn(connection)),
      this.askForLast(connection),
      ({ entryId, ledgerId }, { mark }) => ({
        last: new MessageId.MessageId(ledgerId, entryId, partition, -1, 0, undefined, undefined, segment),
        mark
      })
    )
    return Effect.map(asked, (answer) => {
      if (this.connection !== connection || this.isSeeking) return answer
      if (position.continuity.overrules(answer)) this.resubscribe(connection)
      else position.onAnswer(answer)
      return answer
    })
  }

  /** For questions that need a temporary subscription. */
  askerOn(connection: Connection): Asker {
    const { subscribe: { subscription }, topic } = this.settings
    return { connection, topic, subscription, nextConsumerId: this.deps.nextConsumerId }
  }

  private askForLast(connection: Connection): Answer<Last> {
    // Answer locally for a non-persistent topic, which stores no message. Brokers refuse the request, and 2.10 closes the
    // connection.
    return this.settings.isPersistent
      ? lastOf(connection, this.settings)
      : Effect.succeed({ last: MessageId.earliest, mark: undefined })
  }
}

/** Adds advice to the broker's unclear error for unsubscribing while other consumers are connected. */
const withForceHint = (error: PulsarError.PulsarError): PulsarError.PulsarError => {
  const { operation, reason, topic } = error
  if (reason._tag !== "ServerError" || !reason.message.includes("shared consumer attempting to unsubscribe")) {
    return error
  }
  const message = `${reason.message}; close the other consumers first, or call unsubscribeWith({ force: true })`
  return PulsarError.make(operation, new PulsarError.ServerError({ code: reason.code, message }), topic)
}

const brokerOf = ({ options }: Connection): string => options.proxyToBroker ?? ServiceUrl.format(options.address)

const targetOf = ({ options }: Connection): Target => ({
  address: options.address,
  proxyToBroker: options.proxyToBroker
})

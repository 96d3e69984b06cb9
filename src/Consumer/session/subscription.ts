/**
 * A consumer as its broker has it: subscribed on one connection after the other, and told there what may come, what is
 * wanted again, where to go on, and that it leaves. All its commands are written here, but for acknowledgements.
 *
 * It looks at no message. What was received before a fresh start, and where to begin, is the session's to know.
 */
import * as Deferred from "effect/Deferred"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as BrokerVersion from "../../Client/brokerVersion.ts"
import type { Connection } from "../../Client/connection.ts"
import type { Target } from "../../Client/connectionPool.ts"
import type { ConsumerHandler } from "../../Client/handlers.ts"
import type { Lookup } from "../../Client/lookup.ts"
import { autoConsume, withStoredEquivalent } from "../../Client/schemas.ts"
import * as ServerError from "../../Client/serverError.ts"
import * as ServiceUrl from "../../Client/serviceUrl.ts"
import { SessionState } from "../../Client/sessionState.ts"
import { consumerJudge } from "../../Codec/compatibility.ts"
import { resolve } from "../../internal/callUserCode.ts"
import { withTimeLimit } from "../../internal/withTimeLimit.ts"
import * as MessageId from "../../MessageId.ts"
import * as Frame from "../../Protocol/frame.ts"
import {
  type CommandActiveConsumerChange,
  type CommandCloseConsumer,
  type CommandMessage,
  type CommandTopicMigrated,
  type MessageIdDataInput,
  pulsar,
  type Schema
} from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicPosition from "../position.ts"
import type { Settings } from "../settings.ts"
import type { Continuity, Last, Verdict } from "./continuity.ts"
import type { Cursor } from "./cursor.ts"

/** The most bytes that an id takes in a command, that a word of its ack set takes, and that all else takes. */
const idBytes = 32
const wordBytes = 11
const commandBytes = 128

/** Ids for one command; for several where a broker takes small frames only and there are thousands of ids. */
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

/** A consumer in the eyes of its broker. */
export interface BrokerView {
  readonly permits: number
  /** The subscription's unacknowledged entries, delivered or not. */
  readonly backlog: number
  readonly unacknowledged: number
  /** The consumer has too many unacknowledged messages to get more. */
  readonly isBlocked: boolean
}

/** The session that gets what the broker sends. */
export interface Receiver extends Pick<ConsumerHandler, "reader" | "buffer" | "onEndOfTopic"> {
  /** The consumer subscribes anew. Returns the entry to begin with; undefined: what the broker or the options say. */
  begin(): MessageId.EntryId | undefined
  /** The broker has said where the new subscription stands. False: the consumer has to subscribe again. */
  onLocated(verdict: Verdict, from: MessageId.EntryId | undefined): boolean
  /** The broker at this address has closed the consumer, and has named no other broker. */
  onClosed(broker: string): void
  /** The broker has said where the running subscription stands. */
  onAnswer(answer: Last): void
  /** It is subscribed. Nothing comes before it is asked for. */
  onSubscribed(connection: Connection): void
}

interface Deps {
  readonly lookup: Lookup
  /** Where a subscription stands that the broker keeps no cursor of. */
  readonly cursor: Cursor
  readonly continuity: Continuity
  readonly receiver: Receiver
  readonly onActive: ((isActive: boolean) => void) | undefined
}

/** The number of the error with which a broker says that it is too old. */
const unsupported = 10
/** A broker reads the last entry to answer. If its storage is slow, the session goes on in doubt. */
const locateLimit = "5 seconds"
const earliestPosition = pulsar.proto.CommandSubscribe.InitialPosition.Earliest
const latestPosition = pulsar.proto.CommandSubscribe.InitialPosition.Latest

export class Subscription implements ConsumerHandler {
  /** Where it is subscribed, if it is. */
  readonly life: SessionState
  /** Whether this is the consumer that gets the messages of a Failover subscription. */
  isActive = true
  /** The same, but only once the broker has said so to the present subscription. */
  private isChosen = false
  /** The entry after which the present subscription began. */
  markAtStart: MessageId.EntryId | undefined
  /** Whether the next subscribe reads the compacted topic. */
  readsCompacted: boolean
  /** The connection of the latest subscribe. A broker may announce the topic's end before its answer. */
  lastConnection: Connection | undefined
  /** A SEEK has succeeded, and the broker has not said yet where the subscription stands. */
  private isMoved = false
  private readonly settings: Settings
  private readonly deps: Deps
  /** The topic is in use without a schema: a subscription that brings one is refused. */
  private isSchemaless = false
  private hasSwitched = false
  /** The broker repeats it on every message, so that what was under way before a fresh start can be told apart. */
  private epoch = 0
  /** While a SEEK has no answer. */
  private seekAnswered: Deferred.Deferred<void> | undefined

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
    this.readsCompacted = settings.subscribe.readCompacted === true
    const { consumerId } = settings
    this.life = new SessionState({
      add: (connection) => connection.handlers.addConsumer(consumerId, this),
      remove: (connection) => {
        connection.handlers.removeConsumer(consumerId, this)
        this.isChosen = false
        this.reportActive()
      },
      close: (requestId) => ({ type: Frame.CommandType.CLOSE_CONSUMER, closeConsumer: { consumerId, requestId } })
    })
  }

  get connection(): Connection | undefined {
    return this.life.connection
  }

  /** Whether a SEEK has no answer yet: what is sent behind it would be applied to the new place. */
  get isSeeking(): boolean {
    return this.seekAnswered !== undefined
  }

  // ---- what the broker says ------------------------------------------------------------------------------------

  get reader(): Receiver["reader"] {
    return this.deps.receiver.reader
  }

  get buffer(): Receiver["buffer"] {
    return this.deps.receiver.buffer
  }

  /** Whether an entry was sent before the broker heard of the last fresh start: it comes again. */
  isOutdated(command: CommandMessage): boolean {
    // A subscription that is still being made has granted no permit, so the entry is for an earlier one, if there was one.
    if (this.connection === undefined && this.epoch > 0) return true
    return Object.hasOwn(command, "consumerEpoch") && Uint64.toNumber(command.consumerEpoch) < this.epoch
  }

  /** Gives the connection a frame's buffer back: nobody looks at the payload any more. */
  recycle(payload: Uint8Array): void {
    this.connection?.recycle(payload)
  }

  onEndOfTopic(): void {
    this.deps.receiver.onEndOfTopic()
  }

  onActiveChange(command: CommandActiveConsumerChange): void {
    this.isActive = this.isChosen = command.isActive
    this.reportActive()
  }

  private reportActive(): void {
    const needsNotice = this.settings.subscribe.subType === pulsar.proto.CommandSubscribe.SubType.Failover
    this.deps.onActive?.(this.connection !== undefined && (this.isChosen || !needsNotice))
  }

  onClosed({ assignedBrokerServiceUrl, assignedBrokerServiceUrlTls }: CommandCloseConsumer): void {
    const assigned = this.deps.lookup.assigned(assignedBrokerServiceUrl, assignedBrokerServiceUrlTls)
    if (assigned === undefined && this.connection !== undefined) {
      this.deps.receiver.onClosed(brokerOf(this.connection))
    }
    // A seek closes the consumer, and the topic stays where it is.
    const onPurpose = this.isSeeking
    const here = onPurpose && this.connection !== undefined ? targetOf(this.connection) : undefined
    this.life.lose({ error: undefined, assigned: assigned ?? here, onPurpose })
  }

  onMigrated(command: CommandTopicMigrated): void {
    this.life.lose(this.deps.lookup.migrated(command, this.settings.topic))
  }

  onConnectionLost(error: PulsarError.PulsarError): void {
    this.life.lose({ error })
  }

  // ---- coming and going ----------------------------------------------------------------------------------------

  /** Subscribes on a connection. See `SessionState.open`. */
  attach(connection: Connection, time: Duration.Duration): Effect.Effect<boolean, PulsarError.PulsarError> {
    const { schema: own, topic } = this.settings
    this.lastConnection = connection
    const subscribeWith = (schema: Schema | undefined) =>
      Effect.suspend(() => this.subscribe(connection, schema)).pipe(
        Effect.retry({ while: ServerError.isOfEarlierAttempt, times: 3 })
      )
    const subscribed = withStoredEquivalent(
      connection,
      topic,
      this.isSchemaless ? autoConsume : own,
      consumerJudge,
      (schema) =>
        Effect.catchIf(subscribeWith(schema), ServerError.isTopicWithoutSchema, () => {
          // Nothing to compare with: what the codec makes of each message decides.
          this.isSchemaless = true
          return subscribeWith(autoConsume)
        })
    )
    // A SEEK that isn't answered may move the place to begin with.
    const moved = Effect.suspend(() =>
      this.seekAnswered === undefined ? Effect.void : Deferred.await(this.seekAnswered)
    )
    return Effect.andThen(moved, withTimeLimit(subscribed, time, "subscribe", this.settings.topic))
  }

  private subscribe(
    connection: Connection,
    schema: Schema | undefined
  ): Effect.Effect<boolean, PulsarError.PulsarError> {
    const { receiver } = this.deps
    const { consumerId, subscribe, topic } = this.settings
    const from = receiver.begin()
    const startMessageId = from && TopicPosition.toStart(from)
    const subscribed = connection.request("subscribe", topic, (requestId) => ({
      type: Frame.CommandType.SUBSCRIBE,
      subscribe: {
        ...subscribe,
        schema: schema === autoConsume && !connection.knowsAutoConsume ? undefined : schema,
        topic,
        consumerId,
        requestId,
        consumerEpoch: this.epoch,
        ...(subscribe.readCompacted === true ? { readCompacted: this.readsCompacted } : undefined),
        // Producers may have reached the new cluster first. A subscription that is made there must not skip their messages.
        ...(this.hasSwitched ? { initialPosition: earliestPosition } : undefined),
        // The position behind the end of the topic is its end, not what the option says about a subscription without one.
        ...(startMessageId === undefined ? undefined : { startMessageId, initialPosition: latestPosition })
      }
    }))
    const located = Effect.andThen(subscribed, () => this.locate(connection, from))
    return this.life.open(connection, located, () => {
      receiver.onSubscribed(connection)
      this.reportActive()
    })
  }

  /** Asks where the broker has put the subscription, before anything is acknowledged or delivered. */
  private locate(
    connection: Connection,
    from: MessageId.EntryId | undefined
  ): Effect.Effect<void, PulsarError.PulsarError> {
    const { continuity, cursor, receiver } = this.deps
    const { durable, isPersistent } = this.settings
    if (!isPersistent) return Effect.void
    const { readsCompacted } = this
    // Compacted messages may be older than the first stored ledger, which is where the broker puts the mark.
    const needsPin = !durable && !cursor.isPinned && !(readsCompacted && cursor.isFromEarliest)
    const needsAnswer = needsPin || this.isMoved
    const asked = this.askForLast(connection)
    return (needsAnswer
      ? asked
      : Effect.timeoutOrElse(asked, { duration: locateLimit, orElse: () => Effect.undefined })).pipe(
        Effect.catchIf(
          ({ reason }) =>
            reason._tag === "NotAllowedError" ||
            (reason._tag === "ServerError" && (reason.code === unsupported || !needsAnswer)),
          () => Effect.undefined
        ),
        Effect.map((answer) => {
          this.isMoved = false
          this.markAtStart = answer?.mark
          // Without an answer the position is known with the first message that is handed over.
          if (needsPin && answer?.mark !== undefined) cursor.pin(answer.mark)
          // Pulsar 2.10.5 names the last compacted message to every consumer.
          const isLastCompacted = readsCompacted || BrokerVersion.isBefore(connection.serverVersion, "3.2")
          const verdict = continuity.onSubscribed({ answer, from, isLastCompacted, broker: brokerOf(connection) })
          if (receiver.onLocated(verdict, from)) return
          this.leave()
          this.comeBack(connection)
        }),
        // It has subscribed, and the next attempt would find the place taken.
        Effect.onError(() => Effect.sync(() => this.life.leave()))
      )
  }

  onSwitch(): void {
    this.hasSwitched = true
    this.isSchemaless = false
  }

  /** Leaves the broker. What is still under way from there is outdated for the one that comes back. */
  leave(): void {
    this.life.leave()
    this.epoch++
  }

  /** After `leave`: subscribes on the same connection, as soon as it can. */
  comeBack(connection: Connection): void {
    this.life.lose({ error: undefined, assigned: targetOf(connection), onPurpose: true })
  }

  /** Leaves the broker for a new session there, if it is still the one that it is on. */
  beginAnew(connection: Connection): void {
    if (this.connection !== connection) return
    this.life.leave()
    this.comeBack(connection)
  }

  /** Removes the subscription from the broker. Not to be interrupted before it is known whether it has. */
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
      // The broker may have done it without a word, and would send nothing more.
      Effect.tapError(({ reason }) => Effect.sync(() => reason._tag === "TimeoutError" && this.beginAnew(connection))),
      Effect.mapError((error) => force ? error : withForceHint(error)),
      Effect.asVoid
    )
  }

  // ---- what the broker is told ---------------------------------------------------------------------------------

  /** It may send so many more messages. */
  grant(messagePermits: number): void {
    this.connection?.send({
      type: Frame.CommandType.FLOW,
      flow: { consumerId: this.settings.consumerId, messagePermits }
    })
  }

  /** The subscription's mark goes to this entry. No answer is awaited, and nothing here counts as acknowledged. */
  moveMark(entry: MessageId.EntryId): void {
    const { consumerId, partition } = this.settings
    const messageId = [MessageId.entryToProto(entry, partition)]
    this.connection?.send({
      type: Frame.CommandType.ACK,
      ack: { consumerId, ackType: pulsar.proto.CommandAck.AckType.Cumulative, messageId }
    })
  }

  /** These entries are wanted again. An empty list would mean all. */
  redeliver(connection: Connection, entries: ReadonlyArray<MessageId.EntryId>): void {
    const { consumerId, partition } = this.settings
    for (const messageIds of slices(connection, entries.map((entry) => MessageId.entryToProto(entry, partition)))) {
      connection.send({
        type: Frame.CommandType.REDELIVER_UNACKNOWLEDGED_MESSAGES,
        redeliverUnacknowledgedMessages: { consumerId, messageIds }
      })
    }
  }

  /** Everything is wanted again that isn't acknowledged. */
  redeliverAll(connection: Connection): void {
    const { consumerId } = this.settings
    connection.send({
      type: Frame.CommandType.REDELIVER_UNACKNOWLEDGED_MESSAGES,
      redeliverUnacknowledgedMessages: { consumerId }
    })
  }

  /** The subscription goes on at another place. `onMoved` is called before anything else is sent. */
  seek(
    connection: Connection,
    to: TopicPosition.TopicPosition | TopicPosition.PublishTime,
    onMoved: () => void
  ): Effect.Effect<void, PulsarError.PulsarError> {
    const { consumerId, topic } = this.settings
    return Effect.suspend(() => {
      const answered = Deferred.makeUnsafe<void>()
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
            // Most brokers have closed the consumer by now. One that wasn't in their way isn't told.
            this.beginAnew(connection)
          }
          resolve(answered, Exit.void)
        })
      ))
    }).pipe(Effect.asVoid)
  }

  // ---- what the broker is asked --------------------------------------------------------------------------------

  /**
   * The broker's view of the consumer. Ask for `last` just before: a broker that doesn't know the consumer refuses that,
   * but closes the shared connection for this (seen on 4.0.8).
   */
  view(connection: Connection): Effect.Effect<BrokerView, PulsarError.PulsarError> {
    const { consumerId, topic } = this.settings
    return connection.request("consumerStats", topic, (requestId) => ({
      type: Frame.CommandType.CONSUMER_STATS,
      consumerStats: { consumerId, requestId }
    })).pipe(
      Effect.map(({ consumerStatsResponse: stats }) => ({
        // Below zero after a batch that was larger than the permits.
        permits: stats!.availablePermits.low | 0,
        backlog: Uint64.toNumber(stats!.msgBacklog),
        unacknowledged: Uint64.toNumber(stats!.unackedMessages),
        isBlocked: stats!.blockedConsumerOnUnackedMsgs
      }))
    )
  }

  /** The topic's last message, and up to where everything is acknowledged. */
  last(connection: Connection): Effect.Effect<Last, PulsarError.PulsarError> {
    return Effect.map(this.askForLast(connection), (answer) => {
      if (this.connection === connection && !this.isSeeking) this.deps.receiver.onAnswer(answer)
      return answer
    })
  }

  private askForLast(connection: Connection): Effect.Effect<Last, PulsarError.PulsarError> {
    const { consumerId, partition, topic } = this.settings
    // A non-persistent topic is always empty. Brokers refuse the question, and 2.10 closes the connection.
    if (!this.settings.isPersistent) return Effect.succeed({ last: MessageId.earliest, mark: undefined })
    return Effect.map(
      connection.request("lastMessageIds", topic, (requestId) => ({
        type: Frame.CommandType.GET_LAST_MESSAGE_ID,
        getLastMessageId: { consumerId, requestId }
      })),
      ({ getLastMessageIdResponse }) => {
        const { consumerMarkDeletePosition, lastMessageId } = getLastMessageIdResponse!
        return {
          last: MessageId.fromProto(lastMessageId, partition),
          mark: consumerMarkDeletePosition == null ? undefined : MessageId.entryFromProto(consumerMarkDeletePosition)
        }
      }
    )
  }
}

/** A broker refuses to remove a subscription that others use, in words that don't say so. */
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

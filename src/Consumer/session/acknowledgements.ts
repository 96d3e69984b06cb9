/**
 * Tells the broker what is acknowledged: gathers it, sends it in groups, and keeps it until the broker has confirmed it.
 * What a lost connection, or a topic that is unloaded, leaves unconfirmed goes again, so an acknowledgement is not lost
 * on its way, whether or not the application waits for receipts.
 *
 * It doesn't decide whether a message may still be acknowledged, and it asks for no message again: the session does.
 */
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Option from "effect/Option"
import type { Connection } from "../../Client/connection.ts"
import type { Request } from "../../Client/requests.ts"
import { resolve } from "../../internal/callUserCode.ts"
import * as MessageId from "../../MessageId.ts"
import type { EntryId } from "../../MessageId.ts"
import * as Frame from "../../Protocol/frame.ts"
import { type MessageIdDataInput, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import type { Settings } from "../settings.ts"
import { AckedDuplicates, mark } from "./ackedDuplicates.ts"
import type { Continuity } from "./continuity.ts"
import { CumulativeAckGuard } from "./cumulativeAck.ts"
import type { Cursor } from "./cursor.ts"
import { ackSetOf, entriesOf, type Receipt } from "./deliveredEntry.ts"
import type { Redelivery } from "./redelivery.ts"
import { slices, type Subscription } from "./subscription.ts"
import type { RunFork, Timers } from "./timers.ts"
import { type Acks, type Part, UnconfirmedAcks } from "./unconfirmedAcks.ts"

interface Deps {
  readonly timers: Timers
  readonly runFork: RunFork
  /** Behind a SEEK acknowledgements would be applied to the new place: whoever seeks calls `flush` afterwards. */
  readonly subscription: Subscription
  readonly redelivery: Redelivery
  readonly cursor: Cursor
  readonly continuity: Continuity
}

const ackType = pulsar.proto.CommandAck.AckType

export class Acknowledgements {
  private readonly settings: Settings
  private readonly deps: Deps
  private readonly unconfirmed: UnconfirmedAcks<Receipt>
  private isStopped = false
  /** The acknowledgements that are being added are those of a committed transaction. */
  private isCommitted = false
  /** The log has told of missing confirmations, and none has come since. */
  private hasWarned = false
  /** Unanswered flushes, each with the function that makes the connection forget it. */
  private readonly asked = new Map<Acks<Receipt>, () => void>()

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
    this.unconfirmed = new UnconfirmedAcks(settings.ackGroupSize, () => Deferred.makeUnsafe(), settings.isPersistent)
  }

  /** The entries that a cumulative acknowledgement must spare, since the last fresh start. */
  get ackGuard(): CumulativeAckGuard {
    return this.unconfirmed.ackGuard
  }

  /** Acknowledged entries that may come all the same. */
  get duplicates(): AckedDuplicates {
    return this.unconfirmed.duplicates
  }

  /** The receipts that the application waits for, of what was told and is not answered. */
  get awaited(): ReadonlyArray<Receipt> {
    return this.settings.awaitReceipts ? this.unconfirmed.unconfirmed : []
  }

  /** The broker delivers anew what it wasn't told, of all that had come up to `furthest`. */
  forgetEpoch(furthest: MessageId.EntryId | undefined): void {
    this.unconfirmed.forgetEpoch(furthest)
  }

  /** There is a new subscription to tell: what was told and not answered goes again. */
  requeue(): void {
    this.unconfirmed.requeue()
    this.forgetAnswers()
  }

  /** See `UnconfirmedAcks.onReset`. */
  onReset(isCertain: boolean): void {
    this.unconfirmed.onReset(isCertain)
  }

  /** The subscription was moved: what waits to be told says nothing any more, and nobody waits for it. */
  void(outcome: Exit.Exit<void, PulsarError.PulsarError> = Exit.void): void {
    for (const receipt of this.unconfirmed.void()) resolve(receipt, outcome)
    this.forgetAnswers()
  }

  /** The consumer is closed: nothing is sent by itself any more, and those who wait for receipts learn why. */
  stop(): void {
    this.isStopped = true
    const error = PulsarError.make(
      "ack",
      new PulsarError.AlreadyClosedError({ message: "the consumer was closed before the broker confirmed" }),
      this.settings.topic
    )
    for (const receipt of this.unconfirmed.giveUp(Infinity)) resolve(receipt, Effect.fail(error))
    this.void()
  }

  /**
   * Why an id alone doesn't say what to acknowledge. Half of a message acknowledged would be a message lost, and an
   * acknowledgement that does nothing a message that comes again for ever.
   */
  unfitForAck(id: MessageId.MessageId): string | undefined {
    const { batchIndex, batchSize } = id
    if (isHalfKnown(id)) return `${id} came from bytes: ${halfKnown}; acknowledge with the message itself`
    if (batchIndex < 0 || batchSize === 1 || (this.settings.batchIndexAck && batchSize > 0)) return undefined
    return `${id} is one message of a batch, and without batchIndexAck the broker acknowledges whole batches only; ` +
      "acknowledge with the message itself"
  }

  /** Acknowledges the message with an id, or its place in its batch. */
  acknowledgeId(id: MessageId.MessageId): Receipt | undefined {
    const { batchIndex, batchSize, chunks } = id
    if (batchIndex >= 0 && batchSize > 1) return this.acknowledgeInBatch(id, batchIndex)
    const entries = entriesOf(id)
    this.stopWanting(chunks ?? entries)
    return this.addEntries(entries)
  }

  /** Acknowledges everything up to an id. Of a chunked message the last chunk's, which every id of it has. */
  acknowledgeUpToId(id: MessageId.MessageId): Receipt | undefined {
    const { batchIndex, batchSize } = id
    const isWhole = batchIndex < 0 || batchIndex + 1 >= batchSize
    const receipt = this.addUpTo(isWhole ? id : MessageId.before(id), isWhole ? entriesOf(id) : [])
    return isWhole ? receipt : this.acknowledgeInBatch(id, 0) ?? receipt
  }

  /** Acknowledges the messages of a batch from an index up to that of an id. */
  private acknowledgeInBatch(id: MessageId.MessageId, from: number): Receipt | undefined {
    const { batchIndex, batchSize } = id
    const acked = this.duplicates.batchOf(id, batchSize)
    for (let i = from; i <= batchIndex; i++) mark(acked, i)
    if (acked.left > 0) {
      return this.settings.batchIndexAck
        ? this.addPart({ entries: [id], isDone: false, ackSet: ackSetOf(batchSize, (i) => acked.done[i] === 0) })
        : undefined
    }
    this.duplicates.onBatchDone(id)
    this.stopWanting([id])
    return this.addEntries([id])
  }

  /** A message is acknowledged, however that was said: nothing asks for it again. */
  stopWanting(entries: ReadonlyArray<EntryId>): void {
    this.deps.redelivery.onAcknowledged(entries)
    this.deps.cursor.done(entries)
  }

  /** Runs acknowledgements that the broker has already: they count here only. */
  withoutTelling(acknowledge: () => void): void {
    this.isCommitted = true
    acknowledge()
    this.isCommitted = false
  }

  /** Acknowledges a message, all its entries together. `hasSkipped`: see `Acked.skipped`. */
  addEntries(entries: ReadonlyArray<MessageId.EntryId>, hasSkipped = false): Receipt | undefined {
    if (this.isCommitted) {
      this.ackGuard.settled(entries)
      if (!hasSkipped) this.duplicates.onDone(entries)
      return undefined
    }
    this.unconfirmed.add(entries)
    return this.schedule()
  }

  /** Acknowledges some messages of a batch. */
  addPart(part: Part): Receipt | undefined {
    if (this.isCommitted) return undefined
    this.unconfirmed.addPart(part)
    return this.schedule()
  }

  /** Acknowledges everything up to an entry, but for what is held back; see `UnconfirmedAcks.addUpTo`. */
  addUpTo(
    entry: MessageId.EntryId,
    own: ReadonlyArray<MessageId.EntryId>,
    ackGuard?: CumulativeAckGuard | undefined
  ): Receipt | undefined {
    const { entries, upTo } = this.unconfirmed.addUpTo(entry, own, ackGuard)
    this.deps.redelivery.onAcknowledgedUpTo(upTo)
    this.deps.cursor.doneUpTo(upTo)
    for (const one of entries) this.stopWanting([one])
    return this.schedule()
  }

  /** Tells the broker at once that these can't be read, and why. */
  refuseEntries(entries: ReadonlyArray<MessageId.EntryId>, validationError: number): void {
    const { connection } = this.deps.subscription
    if (connection === undefined) return
    const ids = entries.map((entry) => MessageId.entryToProto(entry, this.settings.partition))
    for (const slice of slices(connection, ids)) {
      connection.send(this.ackCommand(ackType.Individual, slice, { validationError }))
    }
  }

  private schedule(): Receipt | undefined {
    if (this.isStopped) return undefined
    const { ackGroupMillis, awaitReceipts } = this.settings
    const receipt = this.unconfirmed.receipt(this.beginGroup)
    if (this.unconfirmed.isFull || ackGroupMillis === 0) this.flush()
    else this.deps.timers.startIn("ackGroup", ackGroupMillis)
    return awaitReceipts ? receipt : undefined
  }

  private readonly beginGroup = (): number => {
    const { now } = this.deps.timers
    this.deps.timers.setAt("ackReceipt", now + this.settings.ackGroupMillis + this.settings.receiptMillis)
    return now
  }

  /** Sends what is acknowledged. Without a connection it waits for the next one, and goes before the first FLOW. */
  flush(): void {
    const { connection, isSeeking } = this.deps.subscription
    if (connection === undefined || isSeeking) return
    // The receipt's time is also the time after which they are sent again.
    if (this.unconfirmed.lacksReceipt) this.unconfirmed.receipt(this.beginGroup)
    const acks = this.unconfirmed.take()
    if (acks === undefined) return
    const commands = this.ackCommands(connection, acks)
    if (!connection.confirmsAcks || commands.length === 0) {
      for (const command of commands) connection.send(command())
      this.onAnswered(acks, Exit.void)
      return
    }
    let unanswered = commands.length
    let exit: Exit.Exit<void, PulsarError.PulsarError> = Exit.void
    const onAnswer = (answer: Exit.Exit<unknown, PulsarError.PulsarError>) => {
      if (Exit.isFailure(answer)) exit = answer
      // What a lost connection leaves goes again with the next one.
      if (--unanswered > 0 || connection.lost !== undefined) return
      if (Exit.isSuccess(exit)) this.deps.continuity.onConfirmed(acks.upTo, acks.entries)
      this.onAnswered(acks, exit)
    }
    const ids = commands.map((command) => connection.ask("ack", this.settings.topic, command, onAnswer))
    this.asked.set(acks, () => ids.forEach((id) => connection.forget(id)))
  }

  /** Requests that nobody waits for any more don't stay in the connection's table. */
  private forgetAnswers(): void {
    for (const [acks, forget] of this.asked) {
      if (this.unconfirmed.isUnanswered(acks)) continue
      this.asked.delete(acks)
      forget()
    }
  }

  private onAnswered(acks: Acks<Receipt>, exit: Exit.Exit<void, PulsarError.PulsarError>): void {
    this.asked.delete(acks)
    if (!this.unconfirmed.isUnanswered(acks)) return
    const error = Option.getOrUndefined(Exit.findErrorOption(exit))
    // A refusal may pass, as while a topic is unloaded. Then they go again when their time is over, or after a reconnect.
    if (error === undefined || error.reason._tag === "NotAllowedError") this.unconfirmed.answered(acks)
    if (error === undefined) this.hasWarned = false
    else this.warnUnconfirmed(error)
    for (const { receipt } of acks.receipts) resolve(receipt, exit)
  }

  private warnUnconfirmed({ reason }: PulsarError.PulsarError): void {
    if (this.hasWarned) return
    this.hasWarned = true
    this.deps.runFork(
      Effect.logWarning(`${this.settings.topic}: acknowledgements were not confirmed: ${reason.message}`)
    )
  }

  /** Ends the wait for receipts that are late. Their acknowledgements are sent again. */
  giveUpReceipts(now: number): void {
    const { ackGroupMillis, receiptMillis, topic } = this.settings
    const limit = ackGroupMillis + receiptMillis
    const late = this.unconfirmed.giveUp(now - limit)
    this.forgetAnswers()
    if (late.length > 0) {
      const message = this.deps.subscription.connection === undefined
        ? "not connected; the acknowledgements are sent after the reconnect"
        : "the broker did not confirm the acknowledgements; they are sent again until it does"
      const error = PulsarError.make("ack", new PulsarError.TimeoutError({ message, afterMillis: limit }), topic)
      this.warnUnconfirmed(error)
      this.flush()
      for (const receipt of late) resolve(receipt, Effect.fail(error))
    }
    const since = this.unconfirmed.waitingSince
    if (since !== undefined) this.deps.timers.setAt("ackReceipt", since + limit)
  }

  /** The commands of one flush; they are made when their request ids are known, if they need any. */
  private ackCommands(
    connection: Connection,
    { entries, parts, upTo }: Acks<Receipt>
  ): ReadonlyArray<(requestId?: number) => Request> {
    const { partition } = this.settings
    const command = (ackType: number, messageId: ReadonlyArray<MessageIdDataInput>) => (requestId?: number) =>
      this.ackCommand(ackType, messageId, requestId === undefined ? undefined : { requestId })
    const ids = entries.map((entry) => MessageId.entryToProto(entry, partition))
    for (const { ackSet, entries } of parts) ids.push({ ...MessageId.entryToProto(entries[0], partition), ackSet })
    const commands = slices(connection, ids).map((slice) => command(ackType.Individual, slice))
    if (upTo === undefined) return commands
    return [command(ackType.Cumulative, [MessageId.entryToProto(upTo, partition)]), ...commands]
  }

  private ackCommand(
    ackType: number,
    messageId: ReadonlyArray<MessageIdDataInput>,
    more: { readonly requestId?: number; readonly validationError?: number } | undefined
  ): Request {
    const { consumerId } = this.settings
    return { type: Frame.CommandType.ACK, ack: { consumerId, ackType, messageId, ...more } }
  }
}

export const halfKnown = "it knows the first and the last chunk of its message only"
export const isHalfKnown = ({ chunks, firstChunk }: MessageId.MessageId): boolean =>
  firstChunk !== undefined && chunks === undefined

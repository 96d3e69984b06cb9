/**
 * One consumer on one topic or partition, over all its connections. This file builds the session's parts, gives them their
 * timers, and closes them. Each part has a folder, and docs/architecture.md draws how they depend on each other.
 */
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as ChunkAssembler from "../../Chunking/chunkAssembler.ts"
import type { StallCure } from "../../Client/adminServices.ts"
import type { Lookup } from "../../Client/lookup/lookup.ts"
import type { SilenceCause } from "../../ConnectionState.ts"
import type { RunFork } from "../../internal/runFork.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import type { Emit } from "../../Telemetry.ts"
import type { LetterWriter } from "../deadLetter/writer.ts"
import { closedError } from "../errors.ts"
import { allOf, type EntryMessage, type Session } from "../messages/deliveredEntry.ts"
import { DeliveryList, type DeliveryLog } from "../messages/deliveryLog.ts"
import type { MessageQueue } from "../messages/messageQueue.ts"
import type { Settings } from "../settings.ts"
import type { ReceiveTraps } from "../watch/traps.ts"
import { Acknowledgements } from "./acknowledging/acknowledgements.ts"
import { AckSender } from "./acknowledging/ackSender.ts"
import { Epochs } from "./epochs.ts"
import { SessionBuffer } from "./flow/sessionBuffer.ts"
import { SilenceWatch } from "./flow/silence.ts"
import { Moves } from "./moves.ts"
import type { ReaderHooks } from "./position/readerHooks.ts"
import { SessionPosition } from "./position/sessionPosition.ts"
import { EntryReader } from "./receiving/entryReader.ts"
import { type SchemaSettings, WriterSchemas } from "./receiving/writerSchemas.ts"
import { Redelivery } from "./redelivering/redelivery.ts"
import { ReceiveStats } from "./stats.ts"
import { LastMessage } from "./subscription/lastMessage.ts"
import { Subscription } from "./subscription/subscription.ts"
import { Termination } from "./subscription/termination.ts"
import { type Timer, Timers } from "./timers.ts"

interface Deps {
  readonly clock: Clock.Clock
  readonly lookup: Lookup
  readonly assembler: ChunkAssembler.ChunkAssembler<MessageMetadata>
  readonly runFork: RunFork
  readonly queue: MessageQueue
  readonly log: DeliveryLog
  readonly traps: ReceiveTraps
  readonly schemas: SchemaSettings
  readonly stallCure: StallCure | undefined
  readonly letters: LetterWriter | undefined
  readonly emit: Emit | undefined
  readonly nextConsumerId: () => number
  readonly onSilence: (cause: SilenceCause) => void
  readonly onActive: ((isActive: boolean) => void) | undefined
  readonly onEnded: () => void
  /** Called when someone else may have reset the subscription. */
  readonly onReset: (() => void) | undefined
  readonly onRead: (() => void) | undefined
  /** Makes a reader's part of the position. A consumer has none. */
  readonly readerOf: (session: ConsumerSession) => ReaderHooks | undefined
}

export class ConsumerSession implements Session {
  readonly settings: Settings
  readonly stats = new ReceiveStats()
  readonly timers: Timers
  readonly position: SessionPosition
  readonly subscription: Subscription
  readonly schemas: WriterSchemas
  readonly buffer: SessionBuffer
  readonly ackSender: AckSender
  readonly delivered: DeliveryList
  readonly redelivery: Redelivery
  readonly entryReader: EntryReader
  readonly acks: Acknowledgements
  readonly epochs: Epochs
  readonly moves: Moves
  readonly lastMessage: LastMessage
  readonly end: Termination
  private readonly silence: SilenceWatch
  private readonly queue: MessageQueue

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.queue = deps.queue
    const { assembler, clock, runFork } = deps
    // Each part gets parts that were built before it. It reaches a later one only through a narrow view of `session`.
    const timers = this.timers = new Timers(clock, runFork, this)
    const position = this.position = new SessionPosition(
      settings,
      clock.currentTimeMillisUnsafe(),
      deps.readerOf(this)
    )
    const subscription = this.subscription = new Subscription(settings, { ...deps, position, session: this, timers })
    const base = { ...deps, session: this, stats: this.stats, position, subscription, timers }
    const schemas = this.schemas = new WriterSchemas(
      settings.baseTopic,
      deps.schemas,
      subscription.sessionState,
      runFork
    )
    const buffer = this.buffer = new SessionBuffer(settings, base)
    const onIdleBacklog = () => this.entryReader.chunks.shared?.watchSubscription()
    const silence = this.silence = new SilenceWatch(settings, { ...base, buffer, onIdleBacklog })
    const ackSender = this.ackSender = new AckSender(settings, base)
    const delivered = this.delivered = new DeliveryList({
      log: deps.log,
      part: settings,
      needsSettling: settings.isPersistent && position.reader === undefined,
      isCovered: (entry) => ackSender.duplicates.isDone(entry)
    })
    const holdMillis = assembler.options.config.expireIncompleteAfter
    const redelivery = this.redelivery = new Redelivery(settings, { ...base, ackSender, delivered, holdMillis })
    const parts = { ...base, ackSender, buffer, delivered, redelivery, silence }
    const entryReader = this.entryReader = new EntryReader(settings, parts)
    const acks = this.acks = new Acknowledgements(settings, { ...parts, chunks: entryReader.chunks })
    const epochs = this.epochs = new Epochs(settings, { ...parts, entryReader })
    this.moves = new Moves(settings, { ...parts, acks, entryReader, epochs, schemas })
    const lastMessage = this.lastMessage = new LastMessage(settings, base)
    this.end = new Termination(settings, { ...parts, lastMessage })
  }

  get epoch(): number {
    return this.position.epoch
  }

  get revision(): number {
    return this.position.epoch + this.position.movedAt + this.ackSender.duplicates.revision
  }

  /** Whether all that has arrived is in the receiver queue, or has left it. */
  get isDrained(): boolean {
    return this.buffer.isEmpty && this.entryReader.isIdle
  }

  onTimer(timer: Timer, now: number): void {
    switch (timer) {
      case "ackGroup":
        return this.ackSender.flush()
      case "ackReceipt":
        return this.ackSender.giveUpReceipts(now)
      case "nack":
        return this.redelivery.redeliverNacked(now)
      case "ackTimeout":
        return this.redelivery.redeliverLate(now)
      case "stall":
        return this.entryReader.chunks.shared?.checkForStall()
      case "stranded":
        return this.entryReader.chunks.shared?.checkSuspects()
      case "delay":
        return this.buffer.releaseDue(now)
      case "silence":
        return this.silence.check()
      case "firstPermits":
        return this.buffer.open()
    }
  }

  onTaken(message: EntryMessage): void {
    const { heldBytes, permits, received } = message
    // Zero the message's permits and bytes only if they are set. A message that was put back has none, and the application may
    // have frozen it.
    if (permits > 0) message.permits = 0
    if (heldBytes > 0) message.heldBytes = 0
    this.position.onTaken(message)
    this.delivered.onTaken()
    // A message from before a resubscribe or redeliver-all request frees no permits, because they were all freed then.
    if (received.epoch !== this.epoch) return
    received.ackGuard?.onDelivered(allOf(received))
    this.buffer.permits.giveBack(permits, heldBytes)
  }

  /** Sends the pending acknowledgements, and closes the consumer on the broker. Unacknowledged messages stay unacknowledged. */
  readonly close: Effect.Effect<void> = Effect.suspend(() => this.ackSender.drain()).pipe(
    Effect.andThen(() => this.acks.acknowledgeHalfDoneBatches()),
    Effect.andThen(() => {
      this.ackSender.flush()
      const { entryReader: { chunks: { shared } }, subscription: { connection }, timers: { now } } = this
      if (shared?.mustWait !== true || connection!.options.closeRequests.isInHurry(now)) return this.stop()
      shared.beginLeaving()
      // Forget all messages, so that no timer nacks or acknowledges one during the wait.
      this.epochs.begin()
      return Effect.flatMap(shared.betweenMessages, () => this.stop(this.timers.now - now))
    })
  )

  /** Fails the session for good, and passes the error to the consumer's Streams and `receive` calls. */
  fail(error: PulsarError.PulsarError): void {
    this.ackSender.flush()
    this.subscription.sessionState.fail(error)
    this.queue.fail(error)
  }

  /** Stops all timers and requests at once. The returned effect closes the consumer on the broker. */
  private stop(spentMillis?: number): Effect.Effect<void> {
    this.timers.stop()
    this.delivered.clear()
    this.schemas.stopWaiting()
    this.ackSender.stop()
    this.entryReader.stop()
    return this.subscription.sessionState.close(closedError("session", this.settings.topic), spentMillis)
  }

  /**
   * Deletes the subscription on the broker, and stops the session. Uninterruptible, so that the outcome is always
   * known.
   */
  readonly unsubscribe = (force: boolean): Effect.Effect<void, PulsarError.PulsarError> =>
    Effect.uninterruptible(Effect.suspend(() => {
      this.ackSender.flush()
      return Effect.map(this.subscription.unsubscribe(force), () => void this.stop())
    }))
}

/**
 * One producer on one topic or partition: its life on a connection. It creates the producer, hands receipts to the send
 * path, writes again what is pending on a new connection, and closes.
 *
 * Sends are taken whether it is on one or not. All that happens to a message is the send path's business.
 */
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import type * as Scope from "effect/Scope"
import * as BrokerVersion from "../Client/brokerVersion.ts"
import type { Connection } from "../Client/connection.ts"
import type { ProducerHandler } from "../Client/handlers.ts"
import type { Lookup } from "../Client/lookup.ts"
import type { MemoryBudget } from "../Client/memoryBudget.ts"
import { explainRefusal, mayBeScalable } from "../Client/scalableTopics.ts"
import * as ServerError from "../Client/serverError.ts"
import { SessionState } from "../Client/sessionState.ts"
import type { Change } from "../ConnectionState.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import * as Frame from "../Protocol/frame.ts"
import {
  type BaseCommand,
  type CommandCloseProducer,
  type CommandSendError,
  type CommandSendReceipt,
  type CommandTopicMigrated,
  type Long,
  pulsar,
  type Schema
} from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import * as PulsarError from "../PulsarError.ts"
import type { TelemetryEvent } from "../Telemetry.ts"
import { ChunkEvents } from "./chunkEvents.ts"
import type { PayloadEncryption } from "./encryption.ts"
import { EntryWriter } from "./entryWriter.ts"
import { isQuotaException, type Outage, whyNoReceipt } from "./failures.ts"
import type { Settings } from "./options.ts"
import { SendPath } from "./pipeline/pipeline.ts"
import { ProducerSchemas } from "./schemas.ts"

/** How long `close` waits for receipts where the sends themselves may wait for ever. */
const longestClose = Duration.seconds(30)
/**
 * After so long in the queue for exclusive access it goes there anew. A topic that is unloaded forgets its queue, and says
 * nothing (seen on 4.0.8): once the one that has the place ended, nobody would ever get it.
 */
const queueAnewAfter = Duration.minutes(5)
/** At a full quota, the least time between two attempts that waiting sends cause. */
const quotaPause = Duration.millis(250)

const unknownAccessMode = ({ serverVersion }: Connection, topic: string): PulsarError.PulsarError => {
  const message =
    `the broker (${serverVersion}) doesn't know this accessMode, and would let other producers write too; ` +
    `"exclusiveWithFencing" needs Pulsar 2.11, so upgrade the broker or choose "exclusive"`
  return PulsarError.make("createProducer", new PulsarError.NotAllowedError({ message }), topic)
}

export class ProducerSession implements ProducerHandler {
  readonly settings: Settings
  /** Messages on the wire: sizes, cuts, frames. */
  readonly entries: EntryWriter
  /** The messages and who waits for them. */
  readonly path: SendPath
  private readonly clock: Clock.Clock
  private readonly lookup: Lookup
  /** Where it is open, if it is. Sends are taken also when it isn't. */
  readonly life: SessionState
  readonly schemas: ProducerSchemas
  private epoch = 0
  private topicEpoch: Long | undefined
  private opened = false
  /** From a switch of clusters until the producer is open on the new one. */
  private isSwitching = false
  private timer: Fiber.Fiber<void> | undefined
  private readonly runFork: (effect: Effect.Effect<void>) => Fiber.Fiber<void>
  private outage: Outage | undefined
  /** A refusal has ended the producer, and the broker is being asked for its cause. */
  private isEnding = false

  constructor(
    settings: Settings,
    deps: {
      readonly budget: MemoryBudget
      readonly clock: Clock.Clock
      readonly lookup: Lookup
      readonly runFork: (effect: Effect.Effect<void>) => Fiber.Fiber<void>
      readonly emit: ((event: TelemetryEvent) => void) | undefined
      readonly encryption?: PayloadEncryption | undefined
    }
  ) {
    this.settings = settings
    this.clock = deps.clock
    this.lookup = deps.lookup
    this.runFork = deps.runFork
    this.entries = new EntryWriter(settings, () => this.clock.currentTimeMillisUnsafe(), deps.encryption)
    const onWritable = () => this.path.resending.writable()
    this.path = new SendPath({
      settings,
      budget: deps.budget,
      entries: this.entries,
      encryption: deps.encryption,
      events: new ChunkEvents(settings, () => this.name, deps.emit),
      now: () => monotonicMillis(this.clock),
      write: (frame) => this.life.connection?.outbox.writeEntry(frame, onWritable) ?? false,
      whyNoReceipt: (since) => whyNoReceipt(this.life, this.outage, since, settings),
      afterBatchDelay: (f) => {
        this.timer = deps.runFork(Effect.andThen(Effect.sleep(settings.batching!.maxDelay), Effect.sync(f)))
      }
    })
    const { producerId } = settings
    this.life = new SessionState({
      add: (connection) => connection.handlers.addProducer(producerId, this),
      remove: (connection) => connection.handlers.removeProducer(producerId, this),
      close: (requestId) => ({ type: Frame.CommandType.CLOSE_PRODUCER, closeProducer: { producerId, requestId } })
    })
    this.schemas = new ProducerSchemas(settings, this.life)
  }

  /** The name the broker knows this producer by; empty until the first connection. */
  get name(): string {
    return this.entries.producerName
  }

  private error(reason: PulsarError.Reason): PulsarError.PulsarError {
    return PulsarError.make("send", reason, this.settings.topic)
  }

  // ---- receipts ------------------------------------------------------------------------------------------------

  onReceipt(receipt: CommandSendReceipt): void {
    const { messageId } = receipt
    const isDuplicate = messageId == null || Uint64.isMax(messageId.ledgerId)
    if (this.path.receipts.onReceipt(Uint64.toNumber(receipt.sequenceId), isDuplicate ? undefined : messageId)) return
    this.life.connection?.die(this.error(
      new PulsarError.ProtocolError({
        message: "a receipt skipped a message that was sent before; reconnecting to send it again"
      })
    ))
  }

  onSendError(command: CommandSendError): void {
    const error = this.error(ServerError.toMessageReason(command.error, command.message))
    if (ServerError.ofMessage(error) === "ends") return this.endWith(error)
    if (this.path.receipts.onRefusal(Uint64.toNumber(command.sequenceId), command.error, error)) return
    this.life.lose({ error })
  }

  private endWith(refusal: PulsarError.PulsarError): void {
    const { connection } = this.life
    if (connection === undefined || !mayBeScalable(connection, this.settings.topic)) return this.fail(refusal)
    if (this.isEnding) return
    this.isEnding = true
    this.runFork(Effect.map(explainRefusal(connection, refusal), (error) => this.fail(error)))
  }

  /** The end: nothing can be sent any more, and every caller hears why. */
  fail(error: PulsarError.PulsarError): void {
    if (this.life.isClosed) return
    this.life.fail(error)
    this.giveUp(error)
  }

  private giveUp(error: PulsarError.PulsarError): void {
    this.path.fail(error)
    this.timer?.interruptUnsafe()
    this.path.run()
  }

  // ---- connection ----------------------------------------------------------------------------------------------

  onClosed({ assignedBrokerServiceUrl, assignedBrokerServiceUrlTls }: CommandCloseProducer): void {
    const assigned = this.lookup.assigned(assignedBrokerServiceUrl, assignedBrokerServiceUrlTls)
    this.life.lose({ error: undefined, assigned })
  }

  onMigrated(command: CommandTopicMigrated): void {
    this.life.lose(this.lookup.migrated(command, this.settings.topic))
  }

  onConnectionLost(error: PulsarError.PulsarError): void {
    this.life.lose({ error })
  }

  /** Keeps the cause of the latest outage, for the sends that time out. */
  onState(change: Change): void {
    if (change._tag === "Reconnecting") this.outage = { error: change.error, until: Infinity }
    else if (this.outage?.until === Infinity) this.outage = { ...this.outage, until: monotonicMillis(this.clock) }
  }

  /** Only the broker knows when a full quota has room again. So a send doesn't wait for the backoff to ask. */
  untilWanted(failure: PulsarError.PulsarError): Effect.Effect<void> {
    if (!isQuotaException(failure)) return Effect.never
    return Effect.asVoid(Effect.repeat(Effect.sleep(quotaPause), { until: () => this.path.hasSends }))
  }

  /** Forgets what holds on the old cluster only. The session has no connection now. */
  onSwitch(): void {
    this.topicEpoch = undefined
    this.isSwitching = this.opened
    if (this.settings.onSwitch === "fail") this.path.failAll(this.switched("the old cluster may have the message"))
    else {this.path.resending.leaveCluster(
        this.switched("the beginning of the stream is on the old cluster, so send it again")
      )}
    this.path.run()
  }

  private switched(consequence: string): PulsarError.PulsarError {
    const message = `the client switched to another cluster before the receipt; ${consequence}`
    return this.error(new PulsarError.ConnectionError({ message }))
  }

  /** An earlier run under this name may have counted further on the new cluster, which would drop our next messages. */
  private skipUsedIds(last: number): void {
    if (last <= this.path.sequenceIds.last || this.settings.initialSequenceId !== undefined) return
    this.path.failAll(this.switched("that cluster's deduplication knows the sequence id, so send the message again"))
    this.path.sequenceIds.startAt(last, last)
  }

  /** Creates the producer on a connection, and sends again what is pending. See `SessionState.open`. */
  attach(connection: Connection, within: Duration.Duration): Effect.Effect<boolean, PulsarError.PulsarError> {
    const { accessMode, encrypted, initialSubscription, name, producerId, properties, topic } = this.settings
    const { ExclusiveWithFencing, Shared, WaitForExclusive } = pulsar.proto.ProducerAccessMode
    if (accessMode === ExclusiveWithFencing && !BrokerVersion.fencesProducers(connection.serverVersion)) {
      return Effect.fail(unknownAccessMode(connection, topic))
    }
    const create = (schema: Schema | undefined) =>
      connection.request("createProducer", topic, (requestId) => ({
        type: Frame.CommandType.PRODUCER,
        producer: {
          topic,
          producerId,
          requestId,
          epoch: this.epoch++,
          producerAccessMode: accessMode,
          // Any producer may be used in a transaction later.
          txnEnabled: true,
          metadata: properties,
          schema,
          ...(encrypted ? { encrypted } : undefined),
          ...(this.name === ""
            ? (name === undefined ? undefined : { producerName: name })
            : { producerName: this.name }),
          userProvidedProducerName: name !== undefined,
          ...(initialSubscription === undefined ? undefined : { initialSubscriptionName: initialSubscription }),
          ...(this.topicEpoch === undefined ? undefined : { topicEpoch: this.topicEpoch })
        }
      }), within)
    const created = this.schemas.create(connection, () => this.path.hasSends, create).pipe(
      Effect.mapError((error) => {
        if (!this.opened || !ServerError.isFencedByName(error, this.name)) return error
        const { message } = error.reason
        return PulsarError.make(error.operation, new PulsarError.BusyError({ message, holder: "producer" }), topic)
      }),
      Effect.tap(({ producerSuccess }) => {
        // Without an epoch the broker has made a shared producer, and others can write beside it.
        if (accessMode === Shared || Object.hasOwn(producerSuccess!, "topicEpoch")) return Effect.void
        this.life.leave()
        return Effect.fail(unknownAccessMode(connection, topic))
      }),
      Effect.map((answer) => this.onCreated(connection, answer))
    )
    const queueAnew = Effect.flatMap(Effect.sleep(queueAnewAfter), () => {
      this.life.lose({ error: undefined, onPurpose: true })
      return Effect.never
    })
    const isQueued = accessMode === WaitForExclusive
    return this.life.open(connection, isQueued ? Effect.raceFirst(created, queueAnew) : created, () => {
      // First what is pending, then what may be sent meanwhile.
      this.path.resending.writeAll()
      this.path.run()
    }).pipe(
      Effect.tapError((error) =>
        Effect.sync(() => {
          if (!isQuotaException(error)) return
          // Waiting sends fail with it; later sends, too, until there is room.
          this.path.failAll(this.error(error.reason))
          this.path.run()
        })
      )
    )
  }

  private onCreated(connection: Connection, answer: BaseCommand): void {
    const success = answer.producerSuccess!
    this.entries.producerName = success.producerName
    this.entries.schemaVersion = success.schemaVersion.length > 0 ? success.schemaVersion : undefined
    if (success.topicEpoch != null && Object.hasOwn(success, "topicEpoch")) this.topicEpoch = success.topicEpoch
    if (!this.opened) {
      this.opened = true
      const last = Uint64.toNumber(success.lastSequenceId)
      this.path.sequenceIds.startAt(this.settings.initialSequenceId ?? last, last)
    }
    if (this.isSwitching) this.skipUsedIds(Uint64.toNumber(success.lastSequenceId))
    this.isSwitching = false
    this.path.receipts.deduplicatesChunks = BrokerVersion.deduplicatesChunks(connection.serverVersion)
    this.path.resending.limitTo(connection.maxMessageSize)
  }

  // ---- close ---------------------------------------------------------------------------------------------------

  /**
   * No new sends; what is in hand gets its receipt, or the send timeout's time to get it, on this connection or another;
   * then the broker is told, and whoever still waits hears that the producer is closed. With nothing in hand it waits
   * for nothing.
   */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    if (this.life.isClosed) return Effect.void
    const closed = this.error(new PulsarError.AlreadyClosedError({ message: "the producer is closed" }))
    this.path.refuse(closed)
    const { sendTimeout } = this.settings
    return Effect.andThen(
      Effect.raceFirst(
        Effect.ignore(this.path.flush),
        Effect.sleep(Duration.isZero(sendTimeout) ? longestClose : sendTimeout)
      ),
      Effect.suspend(() => {
        if (this.life.isClosed) return Effect.void
        const told = this.life.close(closed)
        this.giveUp(closed)
        return told
      })
    )
  })

  /** Looks for sends that are too old, as long as the scope is open. */
  readonly sweeper: Effect.Effect<void, never, Scope.Scope> = Effect.suspend(() => {
    const timeout = Duration.toMillis(this.settings.sendTimeout)
    if (timeout === 0) return Effect.void
    const interval = Math.min(1000, Math.max(10, timeout / 8))
    return Effect.asVoid(Effect.forkScoped(
      Effect.forever(Effect.andThen(Effect.sleep(interval), Effect.sync(() => this.path.sweep())))
    ))
  })
}

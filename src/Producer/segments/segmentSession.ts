/** A producer's session on a segment. At the seal it finds out which of its messages are stored, and hands the others to its successors. */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Connection } from "../../Client/connection/connection.ts"
import * as ServerError from "../../Client/connection/serverError.ts"
import type { Lost } from "../../Client/sessions/sessionState.ts"
import type { AutoProduce } from "../../Codec/model.ts"
import { Completion } from "../../internal/completion.ts"
import * as Frame from "../../Protocol/frame.ts"
import { type CommandSendError, type CommandSendReceipt, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import type { Successor } from "../pipeline/leaving.ts"
import type { Fields } from "../pipeline/pendingSend.ts"
import type { Registered } from "../schemas.ts"
import { ProducerSession } from "../session.ts"

const awaitsLayout = "the segment is sealed or missing, and no layout names its successor yet"

export class SegmentSession extends ProducerSession {
  /** Called when the broker's answer shows that the known layout is out of date. */
  onStale: (() => void) | undefined
  /** Set while the session writes nothing more, and waits for the last answers of its broker. */
  private draining: object | undefined
  /** Set once the layout shows the segment as sealed. It completes at the hand-over, or fails with the producer. */
  private succeeded: Completion<ProducerSession, PulsarError.PulsarError> | undefined

  /** A sealed segment's session has left its broker, and holds its sends until the hand-over. */
  protected override get isOver(): boolean {
    return this.succeeded?.isDone ?? super.isOver
  }

  /** Pulsar 5.0.1 stores a transaction's entry only after a write to its metadata store, and any later entry can overtake it meanwhile. */
  protected override get mayWrite(): boolean {
    return this.draining === undefined && !this.pipeline.hasTransactionalInFlight
  }

  protected override whyNoReceipt(since: number): string {
    const why = super.whyNoReceipt(since)
    return this.pipeline.hasTransactionalInFlight && this.sessionState.connection !== undefined
      ? `${why}. A segment also takes a transaction's entries one at a time, so if there are many, batch them or raise sendTimeout`
      : why
  }

  private writeHeldEntries(): void {
    this.pipeline.guard(() => this.pipeline.resending.writable())
  }

  override onReceipt(receipt: CommandSendReceipt): void {
    const wasHeld = !this.mayWrite
    super.onReceipt(receipt)
    if (wasHeld) this.writeHeldEntries()
  }

  override get pendingMessages(): number {
    return super.pendingMessages + this.pipeline.movedMessages
  }

  /** A sealed segment leaves the question to its successor. */
  override schemaFor(value: unknown, autoProduce: AutoProduce): Effect.Effect<Registered, PulsarError.PulsarError> {
    return Effect.catchEager(super.schemaFor(value, autoProduce), (error) =>
      this.succeeded === undefined
        ? Effect.fail(error)
        : Effect.flatMap(this.succeeded.await, (successor) => successor.schemaFor(value, autoProduce)))
  }

  override attach(connection: Connection, within: Duration.Duration): Effect.Effect<boolean, PulsarError.PulsarError> {
    return super.attach(connection, within).pipe(
      Effect.mapError((error) => this.explained(error)),
      // The layout ends this session. Until it is overdue, the refusal is no outage to warn of.
      Effect.tapError(({ reason }) => reason.message === awaitsLayout ? Effect.sleep("3 seconds") : Effect.void)
    )
  }

  protected override onOpened(): void {
    // The segment was not sealed when the session was lost, so it may have stored the pending entries.
    this.pipeline.receipts.doubt()
    super.onOpened()
  }

  override onSendError(command: CommandSendError): void {
    const reason = ServerError.toMessageReason(command.error, command.message)
    const isSeal = reason._tag === "TopicTerminatedError" || command.error === pulsar.proto.ServerError.PersistenceError
    if (!isSeal) super.onSendError(command)
    // Such refusals go on after the broker has closed the producer, and must not end its next opening.
    else if (this.sessionState.connection !== undefined) this.drain(this.error(reason))
    this.writeHeldEntries()
  }

  protected override giveUp(error: PulsarError.PulsarError): void {
    // End the pipeline first, because the callers that wait for a successor may send again at once.
    this.pipeline.fail(error)
    this.succeeded?.resolve(Effect.fail(error))
    super.giveUp(error)
  }

  /**
   * Stops writing, and closes the producer while it still listens. The broker answers that after the last receipt, so the entries
   * that have none by then are not stored.
   */
  private drain(error: PulsarError.PulsarError | undefined): void {
    if (this.draining !== undefined) return
    const { connection } = this.sessionState
    if (connection === undefined) return this.lose({ error }, false)
    const draining = this.draining = {}
    const { producerId, topic } = this.settings
    const closing = connection.request("close", topic, (requestId) => ({
      type: Frame.CommandType.CLOSE_PRODUCER,
      closeProducer: { producerId, requestId }
    }))
    this.deps.runFork(Effect.map(Effect.isFailure(closing), (isUnanswered) => {
      if (this.draining === draining) this.lose({ error: error && this.explained(error) }, isUnanswered)
    }))
  }

  /** To a segment, these refusals mean only that a new layout is on its way. */
  private explained(error: PulsarError.PulsarError): PulsarError.PulsarError {
    const { _tag } = error.reason
    if (_tag !== "TopicTerminatedError" && _tag !== "TopicNotFoundError") return error
    if (this.succeeded === undefined) this.onStale?.()
    return PulsarError.make(
      error.operation,
      new PulsarError.ServiceNotReadyError({ message: awaitsLayout }),
      this.settings.topic
    )
  }

  /** Holds all sends back, and leaves the broker for good. Completes when no receipt can come any more. */
  seal(): Effect.Effect<void> {
    if (this.sessionState.isClosed) return Effect.void
    this.succeeded = new Completion()
    this.pipeline.isHeld = true
    this.onFirstSend = undefined
    this.drain(undefined)
    return Effect.asVoid(this.sessionState.ended.await)
  }

  /** Queues a sealed segment's messages with their successors. The returned function lets them go on. */
  handOver(successorOf: (fields: Fields | undefined) => ProducerSession): () => void {
    if (this.isOver) return () => {}
    const start = this.pipeline.handOver((fields): Successor => successorOf(fields).pipeline)
    return () => {
      this.succeeded!.resolve(Effect.succeed(successorOf(undefined)))
      this.stopTimers()
      start()
    }
  }

  protected override lose(how: Lost, isInDoubt: boolean): void {
    this.draining = undefined
    if (isInDoubt) this.pipeline.receipts.doubt()
    if (this.succeeded === undefined) return this.sessionState.lose(how)
    const reason = new PulsarError.AlreadyClosedError({ message: "the segment is sealed" })
    // The supervisor must not see a loss. An open session has sent its close already, and a second one does no harm.
    this.deps.runFork(this.sessionState.close(() => this.error(reason)))
  }
}

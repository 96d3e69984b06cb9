/**
 * One transaction's acknowledgements on one session. They are collected during the transaction, sent just before the
 * commit, and applied in the consumer after the commit.
 *
 * They are never grouped with plain acknowledgements. `transactionAckSender.ts` gets their commands to the broker.
 */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Envelope } from "../../../Message.ts"
import * as MessageId from "../../../MessageId.ts"
import * as EntrySet from "../../../MessageId/entrySet.ts"
import type { MessageIdDataInput } from "../../../Protocol/PulsarApiGenerated.js"
import { notAllowed, type PulsarError } from "../../../PulsarError.ts"
import type { Outcome } from "../../../Transaction/commands.ts"
import type { AckParticipant, OpenTransaction } from "../../../Transaction/openTransaction.ts"
import { isWithdrawn, ofAnotherCluster } from "../../errors.ts"
import { noteRefusal } from "../../messages/attemptNotes.ts"
import {
  ackSetOf,
  allOf,
  type DeliveredEntry,
  entriesOf,
  giveBack,
  raise,
  stateOf
} from "../../messages/deliveredEntry.ts"
import { Event, State } from "../../messages/messageState.ts"
import { handsOverInOrder } from "../../settings.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import type { ChunkReceiver } from "../chunks/chunkReceiver.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import type { AckWait } from "../interfaces.ts"
import type { Redelivery } from "../redelivering/redelivery.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { slices } from "../subscription.ts"
import type { Acknowledgements } from "./acknowledgements.ts"
import { type AckCommand, TransactionAckSender } from "./transactionAckSender.ts"

/** The messages of one entry, or one chunked message, that the transaction acknowledges. */
interface Note {
  /** The id of the entry's first message that the transaction acknowledged. */
  readonly id: MessageId.MessageId
  readonly messages: Map<number, Envelope | MessageId.MessageId>
  /** The received entry. Undefined if the transaction has acknowledged its messages only by id. */
  received: DeliveredEntry | undefined
  /** The chunks of a streamed message that were read ahead of the subscription. */
  readAhead?: ReadonlyArray<MessageId.EntryId> | undefined
  /** Empty until they are sent. Only a message with very many chunks needs several. */
  commands: ReadonlyArray<AckCommand>
}

/** The broker may deliver such a message again, so committing its work now would commit it twice. */
const movedBySeek = "a seek has moved the subscription since the message was received"

const entriesOfNote = ({ id, readAhead, received }: Note) => {
  const known = received === undefined ? entriesOf(id) : allOf(received)
  return readAhead === undefined ? known : EntrySet.toArray(EntrySet.fromEntries([...known, ...readAhead]))
}

interface Deps {
  readonly transaction: OpenTransaction
  readonly ackSender: AckSender
  readonly acks: Acknowledgements
  readonly buffer: SessionBuffer
  readonly chunks: ChunkReceiver
  readonly redelivery: Redelivery
}

export class TransactionAcks extends SessionComponent<Deps> implements AckParticipant {
  readonly topic = this.settings.topic
  readonly subscription = this.settings.subscribe.subscription
  private readonly transaction = this.deps.transaction
  private readonly notes = new Map<string, Note>()
  /** The messages that this transaction has added to their entry's `committing`. */
  private readonly taken: Array<Envelope> = []
  /** The checks of ids against the topic's end. The commit waits for them, even if the application has not. */
  private readonly idChecks: Array<AckWait> = []
  private lastNote: Note | undefined
  /** Undefined until the acknowledgements are sent. */
  private sender: TransactionAckSender | undefined

  noteMessage(message: Envelope): void {
    const { batchIndex, received } = message
    if (received.isOfEarlierCluster) return this.doomForConflict(ofAnotherCluster)
    const note = this.lastNote?.received === received ? this.lastNote : this.noteOf(message.messageId)
    const known = note.messages.get(batchIndex)
    if (known !== undefined && !MessageId.isMessageId(known) && known.received !== received) {
      // The transaction acknowledges two deliveries of one message, so abort it. The broker would see only one
      // acknowledgement, and commit the work done for both.
      return this.doomForConflict(`message ${message.messageId} was received twice, and both copies are acknowledged`)
    }
    // One note can't stand for a delivery of its batch from before a seek and one from after it.
    if (note.received !== undefined && (note.received.standing === "void") !== (received.standing === "void")) {
      return this.doomForConflict(movedBySeek)
    }
    if (raise(message, Event.ackInTransaction) === "conflict") {
      const why = stateOf(message) === State.withdrawn
        ? isWithdrawn
        : "is being written to a dead letter or retry topic"
      return this.doomForConflict(`message ${message.messageId} ${why}`)
    }
    note.messages.set(batchIndex, message)
    note.received ??= received
    note.readAhead ??= this.deps.chunks.restOf(received)
  }

  noteId(id: MessageId.MessageId): AckWait | void {
    if (this.deps.position.history.isForeignId(id)) return this.doomForConflict(ofAnotherCluster)
    const check = this.deps.ackSender.idChecks.unlessBeyondEnd("transactional", id, () => {
      const { messages } = this.noteOf(id)
      if (!messages.has(id.batchIndex)) messages.set(id.batchIndex, id)
    })
    if (check !== undefined) this.idChecks.push(check)
    return check
  }

  private noteOf(id: MessageId.MessageId): Note {
    const key = MessageId.keyOf(id)
    const note = this.notes.get(key) ?? { id, messages: new Map(), received: undefined, commands: [] }
    this.notes.set(key, note)
    return this.lastNote = note
  }

  /** The acknowledgements that no seek has invalidated. */
  private get valid(): ReadonlyArray<Note> {
    return [...this.notes.values()].filter(({ received }) => received?.standing !== "void")
  }

  readonly check: Effect.Effect<void, PulsarError> = Effect.suspend(() => {
    const idCheck = this.idChecks.pop()
    if (idCheck !== undefined) return Effect.andThen(idCheck.await, this.check)
    for (const { id, messages, received } of this.valid) {
      if (received === undefined) continue
      if (received.isDone || [...messages.keys()].some((index) => received.isAcked(index))) {
        return Effect.sync(() => this.doomForConflict(`a message of entry ${id} is acknowledged already`))
      }
      if (this.settings.batchIndexAck) continue
      for (let index = 0; index < received.batchSize; index++) {
        if (messages.has(index) || received.isAcked(index)) continue
        const message = `the transaction acknowledges ${messages.size} of the ${received.batchSize} messages in the ` +
          `batch of ${id}; use runTransactions, which acknowledges whole batches, or set batchIndexAck here and ` +
          "acknowledgmentAtBatchIndexLevelEnabled on the brokers"
        return Effect.fail(noteRefusal(messages.values(), notAllowed("ack", message, this.topic)))
      }
    }
    return Effect.void
  })

  readonly write: Effect.Effect<void, PulsarError> = Effect.suspend(() => {
    const { connection, isSeeking, sessionState } = this.deps.subscription
    if (connection === undefined) return Effect.andThen(sessionState.ready, this.write)
    if (isSeeking) {
      return Effect.sync(() => this.transaction.doom("disconnected", `${this.topic} has a seek in progress`))
    }
    const conflict = this.take()
    if (conflict !== undefined) return Effect.sync(() => this.doomForConflict(conflict))
    if (!this.transaction.mayWrite) return Effect.sync(() => this.transaction.doom("timeout", "its time is over"))
    // Send the pending non-transactional acknowledgements first, or the broker can't detect a conflict with them.
    this.deps.ackSender.flush()
    return this.send(connection)
  })

  /** Marks the messages as committing, or returns why one from before a seek conflicts. The broker judges the others. */
  private take(): string | undefined {
    const { position } = this.deps
    for (const { id, messages, received } of this.notes.values()) {
      const isVoid = received?.standing === "void"
      for (const [index, named] of messages) {
        if (MessageId.isMessageId(named)) {
          // An id doesn't tell when its message was received.
          if (isVoid) return movedBySeek
          position.seeks.doubtUpTo(named)
          continue
        }
        const conflict = isVoid ? this.conflictAfterSeek(id, named) : undefined
        if (conflict !== undefined) return conflict
        const committing = named.received.committing ??= new Set()
        if (!committing.has(index)) this.taken.push(named)
        committing.add(index)
      }
    }
    return undefined
  }

  /** A seek that has passed a message has acknowledged it. So the transaction sends nothing for it, and the broker can't object. */
  private conflictAfterSeek(id: MessageId.MessageId, { batchIndex, received }: Envelope): string | undefined {
    const { position: { seeks }, subscription } = this.deps
    if (received.isOfEarlierCluster) return ofAnotherCluster
    if (!seeks.havePassed(id, received.epoch, subscription.markAtStart)) return movedBySeek
    if (received.isDone || received.isAcked(batchIndex) || received.committing?.has(batchIndex) === true) {
      return `a message of entry ${id} is acknowledged already, or held by another transaction`
    }
    return received.mayHaveCopy || !seeks.foundUntouched(id, received.epoch)
      ? `a message of entry ${id} may have been redelivered or acknowledged before a seek`
      : undefined
  }

  readonly quiet: Effect.Effect<void> = Effect.suspend(() => this.sender?.quiet ?? Effect.void)

  /**
   * Sends one command for each entry or chunked message, because the broker ties the entries of a command together:
   *
   * - When it loads a topic, it replays the transactions' commands, and skips a whole command if one of its entries is
   *   acknowledged. The committed part of a batch in that command would be delivered and committed again.
   * - On Shared and Key_Shared it removes all entries of a command from the consumer before it checks for a conflict. After
   *   one conflict, the other entries would not be delivered until the topic is unloaded.
   */
  private send(connection: Connection): Effect.Effect<void> {
    const { deps: { buffer }, settings: { singleActive, subscribe }, transaction } = this
    const commands = this.valid.flatMap((note) =>
      note.commands = slices(connection, this.idsOf(note)).map((ids) => ({
        messageId: ids,
        answer: undefined,
        copies: 0
      }))
    )
    // The broker withholds these messages until the transaction ends, so after a resubscribe later ones would overtake them.
    if (singleActive || handsOverInOrder(subscribe)) {
      buffer.holdFirstPermits(this)
      transaction.released.listen(() => buffer.releaseFirstPermits(this))
    }
    this.sender = new TransactionAckSender(this.deps, { commands, transaction })
    this.sender.start(connection)
    return this.sender.answered.await
  }

  /**
   * Whether an entry is acknowledged with an ack set. With `batchIndexAck` even a fully acknowledged batch needs one, or
   * the broker would miss a conflict with messages of the batch that are already committed. So does a batch that the broker has
   * delivered in part: on Shared it takes an acknowledgement of the whole for a conflict.
   */
  private hasAckSet({ id, received }: Note): boolean {
    return (this.settings.batchIndexAck || received?.isPartial === true) && id.batchSize > 1
  }

  private idsOf(note: Note): ReadonlyArray<MessageIdDataInput> {
    const { id: { batchSize }, messages } = note
    const ids = entriesOfNote(note).map((entry) => MessageId.entryToProto(entry, this.settings.partition))
    if (batchSize <= 1) return ids
    const ackSet = this.hasAckSet(note) ? ackSetOf(batchSize, (index) => !messages.has(index)) : undefined
    return [{ ...ids[0], batchSize, ackSet }]
  }

  private doomForConflict(why: string): void {
    this.transaction.doom("conflict", `on ${this.topic} ${why}`)
  }

  end(outcome: Outcome): void {
    if (outcome === "committed") return this.deps.ackSender.applyCommitted(() => this.acknowledge())
    if (outcome === "presumed") return this.endDeliveries()
    if (outcome === "aborted") this.taken.forEach(({ batchIndex, received }) => received.committing!.delete(batchIndex))
    if (this.sender !== undefined && !this.transaction.abandoned.isDone) this.expectRedelivery()
    const ofEndedStreams: Array<Envelope> = []
    for (const { messages } of this.notes.values()) {
      for (const named of messages.values()) {
        if (MessageId.isMessageId(named)) continue
        const action = raise(named, Event.abort)
        if (action === "nack") giveBack([named], "failed")
        else if (action === "putBack") ofEndedStreams.push(named)
      }
    }
    giveBack(ofEndedStreams, "unused")
  }

  private acknowledge(): void {
    for (const { messages } of this.notes.values()) {
      for (const named of messages.values()) {
        if (MessageId.isMessageId(named)) this.deps.acks.acknowledgeCheckedId(named)
        else named.received.ack(named.batchIndex)
      }
    }
  }

  /** Ends these deliveries without recording an acknowledgement, so that a copy from the broker is handled like any other message. */
  private endDeliveries(): void {
    for (const note of this.notes.values()) {
      if (note.received === undefined) this.deps.redelivery.cancel(entriesOfNote(note))
      for (const named of note.messages.values()) {
        if (MessageId.isMessageId(named)) continue
        raise(named, Event.covered)
        this.deps.stats.acknowledged++
      }
    }
  }

  /**
   * Prepares for redelivery after an abort. The broker redelivers the entries itself when this transaction, or the
   * conflicting one, aborts.
   */
  private expectRedelivery(): void {
    const answered = this.valid.filter(({ commands }) =>
      commands.some(({ answer }) => answer !== undefined && answer !== "failed")
    )
    for (const note of answered) {
      // After a conflict, nack the entry: the conflict may concern only a part of a batch, and the rest must be redelivered.
      // The broker ignores the nack if the entry is acknowledged or in an open transaction.
      if (note.commands.some(({ answer }) => answer === "conflict")) {
        // An attempt from memory would meet the same conflict.
        for (const named of note.messages.values()) {
          if (!MessageId.isMessageId(named)) this.deps.consumer.holds.forget(named)
        }
        this.deps.redelivery.nackId(note.id)
      }
      // A message that still lacks chunks takes the redelivered ones for its own, so it needs a nack after its last chunk.
      if (note.readAhead === undefined || this.settings.singleActive) note.received?.onRedelivered()
      else note.received!.onPayloadUnavailable()
    }
    this.deps.redelivery.onAborted(answered.map(entriesOfNote))
  }
}

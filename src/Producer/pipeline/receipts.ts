/**
 * Turns the broker's answers to entries into the outcomes of their messages.
 */
import * as ServerError from "../../Client/serverError.ts"
import * as MessageId from "../../MessageId.ts"
import * as Frame from "../../Protocol/frame.ts"
import { type MessageIdData, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import { recycleBatchBuffer } from "../../Protocol/singleMessage.ts"
import type * as PulsarError from "../../PulsarError.ts"
import { giveReceipts } from "../batch.ts"
import type { Entry } from "../entryWriter.ts"
import { isOverTopicLimit, overTopicLimit } from "../failures.ts"
import type { OwnEntryMessage } from "../unbatchedMessage.ts"
import type { Deps, SendState } from "./state.ts"

export class Receipts {
  /** False on a broker whose deduplication never lets a whole chunked message through. */
  deduplicatesChunks = true
  private readonly deps: Deps
  private readonly state: SendState
  private readonly run: () => void

  constructor(deps: Deps, state: SendState, run: () => void) {
    this.deps = deps
    this.state = state
    this.run = run
  }

  /** A receipt. False when it skips a message that was sent before: something was lost on the way. */
  onReceipt(sequenceId: number, id: MessageIdData | undefined): boolean {
    // On a topic that isn't persistent a broker with too much to do drops messages, and says so whenever it gets to it.
    const isOutOfTurn = id === undefined || this.deps.settings.topic.startsWith("non-persistent:")
    this.state.transactional.onAnswer(sequenceId, isOutOfTurn)
    const outcome = this.state.pending.receipt(sequenceId, isOutOfTurn)
    if (outcome._tag === "LostOrder") return false
    if (outcome._tag === "Completed") {
      this.complete(outcome.entry, id)
      this.run()
    }
    return true
  }

  /** The broker refused a message. False when that can pass: everything is sent again on a new connection. */
  onRefusal(sequenceId: number, code: number, error: PulsarError.PulsarError): boolean {
    this.state.transactional.onAnswer(sequenceId, true)
    const named = this.state.pending.named(sequenceId)
    // For a message that was given up before, or never sent.
    if (named.length === 0) return true
    // A frame whose bytes changed here, in memory, would be refused again.
    const refused = ServerError.ofMessage(error) === "fails"
      ? named[0]
      : code === pulsar.proto.ServerError.ChecksumError
      ? named.find((entry) => !Frame.verifyEntryFrame(entry.frame))
      : undefined
    if (refused === undefined) {
      if (code === pulsar.proto.ServerError.ChecksumError) {
        named[0].damaged = true
        if (named[0].outgoing !== undefined) named[0].outgoing.damaged = true
      }
      return false
    }
    this.state.transactional.onRefused(refused)
    this.state.failEntries(
      this.state.pending.remove((entry) => entry === refused),
      isOverTopicLimit(error) ? this.state.error(overTopicLimit(refused, this.deps.settings)) : error
    )
    this.run()
    return true
  }

  /** An entry has its receipt; without an id the broker had the message already. */
  private complete(entry: Entry, id: MessageIdData | undefined): void {
    this.state.transactional.onReceipt(entry, id !== undefined)
    this.state.limits.release(entry)
    const now = this.deps.now()
    const { outgoing } = entry
    if (outgoing !== undefined) {
      // The broker has it: it is not sent again.
      if (entry.sealed === undefined) outgoing.feed?.recycle(entry.frame.payload)
      outgoing.group.movedAt = now
      outgoing.settledChunks++
      if (id === undefined) outgoing.isDuplicate = true
      else outgoing.entries.push(MessageId.entryFromProto(id))
      if (outgoing.settledChunks === outgoing.numChunks) this.completeOutgoing(outgoing, now)
      return
    }
    this.state.sequenceIds.confirm(entry.highestSequenceId)
    // A frame that was sent again may still wait in a socket when the receipt of its first copy comes.
    if (entry.sequenceId >= this.state.sequenceIds.neverResentFrom) recycleBatchBuffer(entry.batchBody!)
    this.state.limits.leave(entry.count)
    if (id === undefined && entry.damaged === true) {
      for (const range of entry.ranges) this.state.failMessages(range, this.deps.entries.damaged())
      return
    }
    this.state.stats.settled(entry.count, id === undefined, now - entry.ranges[0].group.since)
    giveReceipts(entry.ranges, id, this.deps.settings.partition)
    for (const range of entry.ranges) {
      range.group.movedAt = now
      this.state.settle(range)
    }
  }

  /** Every chunk of a message has its receipt. */
  private completeOutgoing(outgoing: OwnEntryMessage, now: number): void {
    const { group, index, isDuplicate, sequenceId } = outgoing
    const message = { group, start: index, count: 1 }
    this.state.sequenceIds.confirm(sequenceId)
    this.state.limits.leave(1)
    if (outgoing.damaged && isDuplicate) return this.state.failMessages(message, this.deps.entries.damaged())
    if (isDuplicate && outgoing.isChunked && (outgoing.isFirstTry || !this.deduplicatesChunks)) {
      return this.state.failMessages(message, this.deps.entries.chunksDropped())
    }
    this.deps.events.completed(outgoing, now)
    this.state.stats.settled(1, isDuplicate, now - group.since)
    group.receipts[index] = outgoing.receipt(this.deps.settings.partition)
    this.state.settle(message)
  }
}

/**
 * Moves the unfinished messages of a sealed segment's pipeline to the pipelines that have taken over its keys.
 *
 * A send group stays where it began, without messages, and ends when the groups that stand in for it have ended. So its caller, a
 * `flush` and a transaction go on waiting where they did. The stand-ins have the timeout, the queue slots and the memory.
 */
import * as Exit from "effect/Exit"
import * as Option from "effect/Option"
import * as PulsarError from "../../PulsarError.ts"
import type { OpenTransaction } from "../../Transaction/openTransaction.ts"
import { type Entry, plainOf } from "../entryWriter.ts"
import { inCallOrder, type Unconfirmed } from "../segments/handover.ts"
import type { OpenBatch } from "./openBatch.ts"
import {
  CallGroup,
  type Fields,
  type Heir,
  type Item,
  type SendGroup,
  type SendReceipt,
  SingleSends
} from "./pendingSend.ts"
import type { Deps, SendState } from "./state.ts"

/** The part of a pipeline that takes moved messages. */
export interface Successor {
  readonly topic: string
  adopt(group: SendGroup, transaction: OpenTransaction | undefined): void
  ready(group: SendGroup, items: Array<Item>): void
  moved(group: SendGroup): void
  giveUp(group: SendGroup, error: PulsarError.PulsarError): void
  abandon(group: SendGroup): void
  hurry(): void
}

type Outcome = Exit.Exit<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>

const streamCut =
  "the topic's segment was sealed in the middle of the stream, whose first bytes are gone; send it again"

/** The messages of one send group that go to one successor. */
class StandIn implements Heir {
  readonly successor: Successor
  private readonly origin: SendGroup
  private readonly indexes: ReadonlyArray<number>
  private readonly group: SendGroup
  private readonly state: SendState
  private readonly run: () => void
  private mayLeave = false
  private isOver = false

  constructor(
    origin: SendGroup,
    indexes: ReadonlyArray<number>,
    successor: Successor,
    state: SendState,
    run: () => void
  ) {
    this.origin = origin
    this.indexes = indexes
    this.successor = successor
    this.state = state
    this.run = run
    this.group = new CallGroup(indexes.length, origin.since, (outcome) => this.end(outcome as Outcome))
    this.group.progressedAt = origin.progressedAt
    this.group.fields = indexes.map((index) => origin.fieldsAt(index))
    this.group.movedAs = indexes[0] < origin.next ? "pending" : origin.movedAs ?? "waiting"
    successor.adopt(this.group, origin.transaction)
  }

  /** A transaction must know the segment before the first SEND. Meanwhile the messages keep their place in its queue. */
  start(isFirstTry = true): void {
    const { transaction } = this.origin
    const onTurn = (error?: PulsarError.PulsarError) => {
      // The beginning of a commit turns all waiting sends away, but it waits for this one.
      if (error !== undefined) return isFirstTry && transaction!.mayWrite ? this.start(false) : this.giveUp(error)
      this.mayLeave = true
      this.ready()
    }
    if (transaction === undefined || this.group.settled) onTurn()
    else transaction.gate.pass([this.successor.topic], onTurn)
  }

  ready(): void {
    const { items } = this.origin
    if (this.mayLeave && items !== undefined) this.successor.ready(this.group, this.indexes.map((i) => items[i]))
  }

  moved(): void {
    this.successor.moved(this.group)
  }

  giveUp(error: PulsarError.PulsarError): void {
    this.successor.giveUp(this.group, error)
  }

  abandon(): void {
    if (this.isOver) return
    this.isOver = true
    this.doom()
    this.state.done(this.origin, this.indexes.length)
    this.successor.abandon(this.group)
    this.run()
  }

  private end(outcome: Outcome): void {
    if (this.isOver) return
    this.isOver = true
    const { indexes, origin } = this
    const error = Option.getOrUndefined(Exit.findErrorOption(outcome))
    if (Exit.isSuccess(outcome)) indexes.forEach((index, at) => origin.receipts[index] = outcome.value[at])
    else {
      this.doom()
      this.state.sends.fail(origin, error!)
    }
    this.state.settle({ group: origin, start: indexes[0], count: indexes.length }, error)
    // As in any failed call, the messages that still wait are not sent.
    if (error !== undefined) origin.heirs?.forEach((heir) => heir.abandon())
    this.run()
  }

  /** A commit that has begun waits only for the origin, and would not learn what became of the messages here. */
  private doom(): void {
    this.origin.transaction?.doom("disconnected", `a message that moved to ${this.successor.topic} got no receipt`)
  }
}

export class Leaving {
  private readonly deps: Deps
  private readonly state: SendState
  private readonly batch: OpenBatch
  private readonly run: () => void
  private readonly successorOf: (fields: Fields | undefined) => Successor
  private standIns: Array<StandIn> = []

  constructor(deps: Deps, state: SendState, batch: OpenBatch, run: () => void, successorOf: Leaving["successorOf"]) {
    this.deps = deps
    this.state = state
    this.batch = batch
    this.run = run
    this.successorOf = successorOf
  }

  /** Queues all messages with their successors. It resumes no caller, because a new send must not get between them. */
  moveAll(): void {
    const { state } = this
    this.batch.flush()
    const { current } = state
    const entries = state.pending.clear()
    state.transactional.onSessionEnded()
    const messages: Array<Unconfirmed<SendGroup>> = []
    const unbatched = new Map(current === undefined ? [] : [[current, new Array<Entry>()]])
    for (const entry of entries) {
      state.limits.release(entry)
      state.transactional.onMoved(entry)
      if (entry.unbatched !== undefined) {
        unbatched.set(entry.unbatched, [...unbatched.get(entry.unbatched) ?? [], entry])
        continue
      }
      state.limits.leave(entry.count)
      this.deps.entries.restoreBytes(entry, (group, index, sequenceId) => messages.push({ group, index, sequenceId }))
    }
    for (const [message, chunks] of unbatched) {
      if (message.source !== undefined && message.settledChunks > 0) {
        state.failUnbatched(message, state.error(new PulsarError.ServiceNotReadyError({ message: streamCut })))
        continue
      }
      message.source?.putBack(chunks.map(plainOf))
      state.drop(message)
      messages.push(message)
    }
    for (const { group, indexes } of inCallOrder(messages)) {
      // Separate calls that shared a batch must not share a failure.
      const calls = group instanceof SingleSends ? indexes.map((index) => [index]) : [indexes]
      const standIns = calls.flatMap((own) => this.move(group, own))
      if (group.item(indexes[0]).source !== undefined) group.heirs = standIns
    }
    this.moveWaiting()
  }

  /** Also for a call that chose this pipeline before the hand-over, and reaches it afterwards. */
  moveWaiting(): void {
    for (const group of this.state.queue.clear()) {
      group.heirs = this.move(group, Array.from({ length: group.waiting }, (_, i) => group.next + i))
      group.next = group.size
    }
  }

  /** Lets the moved messages go on. */
  start(): void {
    const { standIns } = this
    this.standIns = []
    for (const standIn of standIns) standIn.start()
    for (const successor of new Set(standIns.map(({ successor }) => successor))) successor.hurry()
    this.run()
  }

  private move(group: SendGroup, indexes: ReadonlyArray<number>): ReadonlyArray<StandIn> {
    const shares = Map.groupBy(indexes, (index) => this.successorOf(group.fieldsAt(index)))
    const standIns = Array.from(shares, ([successor, own]) => new StandIn(group, own, successor, this.state, this.run))
    this.standIns.push(...standIns)
    return standIns
  }
}

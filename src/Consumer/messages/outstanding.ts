/**
 * Knows which of a session's messages have left the receiver queue and are still in the client's memory. Mutable, without an Effect
 * runtime.
 *
 * A message is listed for as long as `OutstandingMessage` has a reason for it. One that `receive` has handed over usually has none, so
 * an application that never settles doesn't fill the memory. `deliveryLog.ts` follows those by their ids.
 *
 * The list is linked, and is indexed only at a search. A Set that gets and loses every message would keep handled ones in memory.
 */
import { Fifo } from "../../internal/fifo.ts"
import { type EntryId, keyOf, type MessageId } from "../../MessageId.ts"
import { isUnsettled, State } from "./messageState.ts"

/** The fields of a `DeliveredEntry` that the list uses. */
interface ListedEntry {
  readonly entries: ReadonlyArray<EntryId>
  /**
   * The entry's listed messages. The Map, by batch index, is made only if several are listed at once. An array of the batch's size would
   * stay in memory with its last waiting message.
   */
  listed: OutstandingMessage<any> | undefined
  moreListed: Map<number, OutstandingMessage<any>> | undefined
  readonly isOrdered: boolean
  stateOf(batchIndex: number): State
}

/** The fields of a message that the list uses. */
interface Listed {
  readonly batchIndex: number
  readonly received: ListedEntry
}

/** An ordered loop's ticket, as its message sees it. */
export interface Keeper {
  /** Whether the message waits in its lane, or has failed. An operator may then settle it by the id of its `HeldKey`. */
  readonly isWaitingOrFailed: boolean
  /** Called when the state of the message has changed. */
  onChanged(): void
}

const none: ReadonlyArray<never> = []

/** One delivery of a message, with the reasons for which it is listed. Only `Outstanding` writes the fields. */
export class OutstandingMessage<M extends Listed> {
  /** The latest object that stands for the message. */
  message: M
  /** Its ticket, while an ordered loop has it. */
  keeper: Keeper | undefined
  /** The objects with which handlers run. After an ack timeout there can be several. */
  running: ReadonlyArray<M> = none
  /** Whether a running Stream has emitted it, and may have to give it back. */
  isInStream = false
  /** Whether it was given back, and is in the receiver queue again. */
  isReturned = false
  /** Whether the application has it at `maxRedeliverCount`. An ack timeout or a nack by id then needs its payload for the dead letter. */
  isLast = false

  /** Whether a new epoch interrupts its handler, which uses no attempt. */
  get startsOver(): boolean {
    return this.keeper !== undefined && this.message.received.isOrdered
  }
  /** Its key in the index, from the first search after it was listed. */
  key: string | undefined
  previous: OutstandingMessage<M> | undefined
  next: OutstandingMessage<M> | undefined

  constructor(message: M) {
    this.message = message
  }

  get hasReason(): boolean {
    return this.keeper !== undefined || this.running.length > 0 || this.isInStream || this.isReturned || this.isLast
  }
}

/** The number of last deliveries after which the list is first cleared of the settled and outdated ones. */
const firstRefreshAfter = 64

/** All deliveries of a message share this key. A chunked message uses its first chunk, which is known before the others arrive. */
const keyOfMessage = (firstEntry: EntryId, batchIndex: number): string =>
  `${keyOf(firstEntry)}:${Math.max(0, batchIndex)}`

export const outstandingAt = <M extends Listed>(
  { listed, moreListed }: ListedEntry,
  batchIndex: number
): OutstandingMessage<M> | undefined => listed?.message.batchIndex === batchIndex ? listed : moreListed?.get(batchIndex)

export const outstandingOf = <M extends Listed>({ batchIndex, received }: M): OutstandingMessage<M> | undefined =>
  outstandingAt(received, batchIndex)

export class Outstanding<M extends Listed> {
  private newest: OutstandingMessage<M> | undefined
  private size = 0
  /**
   * The message whose handler has started last, if that is its only reason. It is listed only when the list is read or grows, so a loop
   * with one worker lists nothing.
   */
  private unlisted: M | undefined
  /** In the same way, the messages that Streams have emitted last. They are older than `unlisted`. */
  private readonly unlistedEmitted = new Fifo<M>()
  private readonly index = new Map<string, ReadonlyArray<OutstandingMessage<M>>>()
  private lastDeliveriesUntilRefresh = firstRefreshAfter
  private readonly placeAll: () => void

  /** `placeAll` makes the ordered loops give a ticket to each message that they have taken without one. */
  constructor(placeAll: () => void = () => {}) {
    this.placeAll = placeAll
  }

  // ---- reading -------------------------------------------------------------------------------------------------

  /** The oldest first. */
  get all(): ReadonlyArray<OutstandingMessage<M>> {
    this.placeAll()
    this.listDeferred()
    const all: Array<OutstandingMessage<M>> = []
    for (let one = this.newest; one !== undefined; one = one.previous) all.push(one)
    return all.reverse()
  }

  /** The listed messages of one delivery of an entry. */
  ofEntry(entry: ListedEntry): ReadonlyArray<OutstandingMessage<M>> {
    this.listDeferred()
    return [entry.listed, ...entry.moreListed?.values() ?? []].filter((one) => one !== undefined)
      .sort((a, b) => a.message.batchIndex - b.message.batchIndex)
  }

  /** The deliveries of the message with this id, the oldest first. It leaves out those from before a seek. */
  find(id: MessageId): ReadonlyArray<OutstandingMessage<M>> {
    return this.findByKey(keyOfMessage(id.firstChunk ?? id, id.batchIndex))
  }

  /** Like `find`, for the other deliveries of a message. */
  copiesOf({ batchIndex, received }: M): ReadonlyArray<OutstandingMessage<M>> {
    return this.findByKey(keyOfMessage(received.entries[0], batchIndex))
      .filter(({ message }) => message.received !== received)
  }

  private findByKey(key: string): ReadonlyArray<OutstandingMessage<M>> {
    this.listDeferred()
    this.indexNewOnes()
    return this.index.get(key)?.filter(({ message }) => stateOf(message) !== State.void) ?? []
  }

  private indexNewOnes(): void {
    const newOnes: Array<OutstandingMessage<M>> = []
    for (let one = this.newest; one !== undefined && one.key === undefined; one = one.previous) newOnes.push(one)
    for (const one of newOnes.reverse()) {
      one.key = keyOfMessage(one.message.received.entries[0], one.message.batchIndex)
      this.index.set(one.key, [...this.index.get(one.key) ?? [], one])
    }
  }

  // ---- the reasons ---------------------------------------------------------------------------------------------

  /** Called when a ticket begins to keep this object, and without a keeper when the ticket ends. */
  setKeeper(message: M, keeper: Keeper | undefined): void {
    const one = keeper === undefined ? outstandingOf(message)! : this.add(message)
    one.keeper = keeper
    this.removeUnlessNeeded(one)
  }

  onHandlerStarted(message: M): void {
    this.listDeferred()
    const one = outstandingOf(message)
    if (one === undefined) return void (this.unlisted = message)
    one.message = message
    one.running = one.running.length === 0 ? [message] : [...one.running, message]
  }

  /** It does nothing if no handler has started with this object. */
  onHandlerEnded(message: M): void {
    if (this.unlisted === message) return void (this.unlisted = undefined)
    const one = outstandingOf(message)
    if (one === undefined || !one.running.includes(message)) return
    one.running = one.running.length === 1 ? none : one.running.filter((other) => other !== message)
    this.removeUnlessNeeded(one)
  }

  onEmitted(message: M): void {
    if (this.unlisted === undefined && outstandingOf(message) === undefined) this.unlistedEmitted.push(message)
    else this.add(message).isInStream = true
  }

  /** Called when a Stream has replaced a message by a smaller copy. A dead letter needs the object that the application got. */
  onShrunk(copy: M): void {
    this.listDeferred()
    const one = outstandingOf(copy)!
    if (!one.isLast) one.message = copy
  }

  /** Called when a Stream no longer tracks a message that it has emitted. */
  onUntracked(message: M): void {
    if (this.unlistedEmitted.peek() === message) return void this.unlistedEmitted.shift()
    this.listDeferred()
    const one = outstandingOf(message)!
    one.isInStream = false
    this.removeUnlessNeeded(one)
  }

  onReturned(message: M): void {
    if (stateOf(message) === State.queued) this.add(message).isReturned = true
  }

  onLastDelivery(message: M): void {
    this.add(message).isLast = true
    if (--this.lastDeliveriesUntilRefresh > 0) return
    // The application may never settle the last deliveries of earlier epochs.
    for (const one of this.all) {
      if (!one.isLast || stateOf(one.message) !== State.outdated) continue
      one.isLast = false
      this.removeUnlessNeeded(one)
    }
    this.lastDeliveriesUntilRefresh = Math.max(firstRefreshAfter, this.size)
  }

  /** Called by the message's entry. */
  onState(one: OutstandingMessage<M>, state: State): void {
    if (state !== State.queued) one.isReturned = false
    if (state === State.queued || state === State.taken || !(isUnsettled(state) || state === State.outdated)) {
      one.isLast = false
    }
    if (state !== State.taken) one.keeper?.onChanged()
    this.removeUnlessNeeded(one)
  }

  /** `dropped` are the messages that the session has removed from the receiver queue. */
  onNewEpoch(dropped: ReadonlyArray<M>): void {
    for (const message of dropped) {
      const one = outstandingOf(message)
      if (one === undefined) continue
      one.isReturned = false
      this.removeUnlessNeeded(one)
    }
    // An entry learns of a new epoch only when its state is read, which nobody else may do.
    for (const { isLast, isReturned, message } of this.all) if (isLast || isReturned) stateOf(message)
  }

  // ---- the list ------------------------------------------------------------------------------------------------

  private listDeferred(): void {
    const { unlisted, unlistedEmitted } = this
    while (unlistedEmitted.length > 0) this.link(unlistedEmitted.shift()!).isInStream = true
    if (unlisted === undefined) return
    this.unlisted = undefined
    this.link(unlisted).running = [unlisted]
  }

  private add(message: M): OutstandingMessage<M> {
    this.listDeferred()
    return this.link(message)
  }

  private link(message: M): OutstandingMessage<M> {
    const known = outstandingOf(message)
    if (known !== undefined) {
      known.message = message
      return known
    }
    const { batchIndex, received } = message
    const one = new OutstandingMessage(message)
    if (received.listed === undefined) received.listed = one
    else (received.moreListed ??= new Map()).set(batchIndex, one)
    one.previous = this.newest
    if (this.newest !== undefined) this.newest.next = one
    this.newest = one
    this.size++
    return one
  }

  private removeUnlessNeeded(one: OutstandingMessage<M>): void {
    if (one.hasReason) return
    const { key, message: { batchIndex, received }, next, previous } = one
    if (received.listed === one) received.listed = undefined
    else received.moreListed!.delete(batchIndex)
    one.previous = one.next = undefined
    if (previous !== undefined) previous.next = next
    if (next === undefined) this.newest = previous
    else next.previous = previous
    this.size--
    if (key === undefined) return
    const others = this.index.get(key)!.filter((other) => other !== one)
    if (others.length === 0) this.index.delete(key)
    else this.index.set(key, others)
  }
}

const stateOf = ({ batchIndex, received }: Listed): State => received.stateOf(batchIndex)

/**
 * The dispatcher of Shared and Key_Shared subscriptions. Each entry goes to one consumer, and is tracked until it is
 * acknowledged.
 *
 * Shared dispatches round-robin by permits, several entries at a time, and keeps the chunks of a message together.
 * Key_Shared gives every key an owner. When the owner changes, the key waits until the previous owner has acknowledged
 * all of its messages. Entries that can't be dispatched yet go on a replay list, which is read before new entries.
 */
import * as Uint64 from "../../Protocol/uint64.ts"
import type { Consumer } from "./consumer.ts"
import { deliver, type Dispatcher, type DispatcherContext, passOver, tellEnd } from "./dispatcher.ts"
import type { Entry } from "./entryLog.ts"
import { HashRing, keySlot, murmur3Text } from "./hash.ts"

/** Key_Shared's policy, which all its consumers share. */
export interface KeyPolicy {
  readonly sticky: boolean
  readonly allowOutOfOrder: boolean
  /** The buckets of a segment, if the broker is to deal them. Each bucket then counts as one hash slot. */
  readonly buckets?: Consumer["ranges"] | undefined
}

/** How many entries one consumer gets before it is the next one's turn. */
const turn = 20

/** How many entries Key_Shared reads ahead past keys that can't be dispatched. */
const lookAhead = 2000

const encoder = new TextEncoder()

const keyOf = ({ metadata }: Entry): Uint8Array => {
  if (metadata.orderingKey.length > 0) return metadata.orderingKey
  if (Object.hasOwn(metadata, "partitionKey")) {
    return metadata.partitionKeyB64Encoded
      ? Buffer.from(metadata.partitionKey, "base64")
      : encoder.encode(metadata.partitionKey)
  }
  return encoder.encode(`${metadata.producerName}-${Uint64.toBigInt(metadata.sequenceId)}`)
}

const slotIn = ({ buckets }: KeyPolicy, entry: Entry): number => {
  if (buckets === undefined) return keySlot(keyOf(entry))
  const hash = Object.hasOwn(entry.metadata, "entryHashMin")
    ? entry.metadata.entryHashMin & 0xffff
    : keySlot(keyOf(entry))
  return buckets.findIndex(({ end }) => hash <= end)
}

/** A set of indexes that is read in order and mostly grows at its end. */
class SortedIndexes {
  private sorted: Array<number> = []
  private readonly members = new Set<number>()
  private isSorted = true

  get size(): number {
    return this.members.size
  }

  add(index: number): void {
    if (this.members.has(index)) return
    this.members.add(index)
    if (this.sorted.length > 0 && index < this.sorted[this.sorted.length - 1]) this.isSorted = false
    this.sorted.push(index)
  }

  delete(index: number): boolean {
    return this.members.delete(index)
  }

  clear(): void {
    this.sorted = []
    this.members.clear()
    this.isSorted = true
  }

  /** The indexes in order. Later additions and deletions don't affect a caller that is iterating the result. */
  inOrder(): ReadonlyArray<number> {
    if (!this.isSorted) this.sorted.sort((a, b) => a - b)
    this.isSorted = true
    // Remove deleted indexes and duplicates: an index that was deleted and added again appears twice in the array.
    return this.sorted = this.sorted.filter((index, i, all) => this.members.has(index) && index !== all[i - 1])
  }
}

/** An entry that was dispatched to a consumer and is not yet acknowledged. */
interface Held {
  readonly consumer: Consumer
  readonly messages: number
  /** The hash slot of the entry's key, on Key_Shared. */
  readonly slot: number | undefined
}

export class SharedDispatcher implements Dispatcher {
  readonly type: "Shared" | "Key_Shared"
  readonly policy: KeyPolicy
  readonly consumers: Array<Consumer> = []
  private readonly context: DispatcherContext
  sentToNobody = 0
  private readAt: number
  private readonly replay = new SortedIndexes()
  private readonly held = new Map<number, Held>()
  private readonly redeliveries = new Map<number, number>()
  private readonly waiting = new Map<number, number>()
  private timer: { readonly at: number; readonly cancel: () => void } | undefined
  private nextConsumer = 0
  /** On Shared, the consumer that got each message's first chunk, and so gets the rest. */
  private readonly chunkOwners: Map<string, Consumer>
  /**
   * The consumers that got a chunk during another consumer's turn in the current read. A real broker counts such a chunk
   * against the other consumer's permits.
   */
  private readonly served = new Set<Consumer>()
  /** On Key_Shared, the consumer that holds unacknowledged entries of each slot, and their number. */
  private readonly slotHolders = new Map<number, { readonly consumer: Consumer; count: number }>()
  private ring: HashRing | undefined
  /**
   * Whether the dispatcher has read to the end of the topic and waits there. On Shared, the next published entry is then
   * dispatched ahead of the entries that wait for redelivery, once.
   */
  private tailRead = false
  private dispatching = false

  /** `earlier` served the subscription until its last consumer left. */
  constructor(
    type: "Shared" | "Key_Shared",
    policy: KeyPolicy,
    context: DispatcherContext,
    earlier: Dispatcher | undefined
  ) {
    this.chunkOwners = new Map(earlier instanceof SharedDispatcher && earlier.type === type ? earlier.chunkOwners : [])
    this.type = type
    this.policy = policy
    this.context = context
    this.readAt = context.cursor.mark + 1
  }

  add(consumer: Consumer): void {
    this.consumers.push(consumer)
    this.consumers.sort((a, b) => a.priority - b.priority)
    this.ring = undefined
  }

  remove(consumer: Consumer): void {
    const at = this.consumers.indexOf(consumer)
    if (at < 0) return
    this.consumers.splice(at, 1)
    this.ring = undefined
    if (this.context.quirks.strandsChunks !== true) {
      for (const [uuid, owner] of this.chunkOwners) if (owner === consumer) this.chunkOwners.delete(uuid)
    }
    // A leaving consumer's unacknowledged entries are redelivered, without raising their redelivery count.
    for (const index of consumer.pending) {
      this.release(index)
      this.replay.add(index)
    }
    if (this.consumers.length === 0) this.reset()
    else this.dispatch()
  }

  close(): void {
    this.reset()
    this.chunkOwners.clear()
    this.consumers.length = 0
  }

  published(): void {
    if (this.tailRead && this.type === "Shared" && this.replay.size > 0 && !this.dispatching) {
      this.tailRead = false
      this.readNew(turn)
    }
    this.dispatch()
  }

  dispatch(): void {
    if (this.dispatching) return
    this.dispatching = true
    while (this.consumers.some((consumer) => consumer.permits > 0)) {
      const replayed = this.replay.size > 0 && this.readReplay()
      if (this.type === "Shared" && this.replay.size > 0) {
        // On Shared, an entry that can't be replayed blocks all later ones, as on a real broker.
        if (!replayed) break
        continue
      }
      this.tailRead = false
      if (this.readNew(this.replay.size > lookAhead ? 0 : turn)) continue
      this.tailRead = true
      if (!replayed) break
    }
    this.dispatching = false
    tellEnd(this.context, this.consumers)
  }

  takeFromConsumer(index: number): void {
    if (this.release(index) !== undefined && this.replay.size > 0) this.dispatch()
  }

  aborted(indexes: ReadonlyArray<number>): void {
    for (const index of indexes) {
      this.release(index)
      this.redeliveries.set(index, this.redeliveryCount(index) + 1)
      if (index < this.readAt) this.replay.add(index)
    }
    this.dispatch()
  }

  acked(index: number): void {
    const freedSlot = this.release(index)
    this.redeliveries.delete(index)
    this.waiting.delete(index)
    const wasInReplay = this.replay.delete(index)
    // Dispatch again, because the acknowledged entry may have blocked others. On Shared it may be a chunk that no consumer
    // could take. On Key_Shared it may be the last entry that a key's previous consumer held.
    if (wasInReplay || (freedSlot !== undefined && this.replay.size > 0)) this.dispatch()
    else tellEnd(this.context, this.consumers)
  }

  redeliver(consumer: Consumer, indexes: ReadonlyArray<number> | undefined): void {
    for (const index of indexes ?? [...consumer.pending]) {
      // A consumer can request redelivery only of entries that it holds.
      if (!consumer.pending.has(index)) continue
      this.release(index)
      this.redeliveries.set(index, this.redeliveryCount(index) + 1)
      this.replay.add(index)
    }
    this.dispatch()
  }

  private redeliveryCount(index: number): number {
    return this.redeliveries.get(index) ?? 0
  }

  delayed(): number {
    return this.waiting.size
  }

  inReplay(): number {
    return this.replay.size
  }

  disturbedBySeek(): ReadonlyArray<Consumer> {
    return this.consumers
  }

  forgetChunkOwners(): void {
    this.chunkOwners.clear()
  }

  reset(): void {
    this.readAt = this.context.cursor.mark + 1
    for (const index of this.held.keys()) this.release(index)
    this.replay.clear()
    this.redeliveries.clear()
    this.waiting.clear()
    this.timer?.cancel()
    this.timer = undefined
    this.tailRead = false
  }

  /** Goes through the replay list once. Returns whether any entry was dispatched. */
  private readReplay(): boolean {
    this.served.clear()
    let progress = false
    let current: { readonly consumer: Consumer; left: number } | undefined
    const blocked = new Set<number>()
    for (const index of this.replay.inOrder()) {
      if (index < this.context.log.first || this.passOver(index)) {
        this.replay.delete(index)
        continue
      }
      if (current === undefined || current.left === 0 || current.consumer.permits <= 0) {
        const consumer = this.nextWithPermits()
        if (consumer === undefined) break
        current = { consumer, left: turn }
      }
      const entry = this.context.log.at(index)
      const taker = this.takerOf(entry, current.consumer, blocked)
      if (taker === undefined) continue
      if (taker === current.consumer) current.left--
      this.replay.delete(index)
      this.dispatchTo(taker, entry)
      progress = true
    }
    return progress
  }

  /** Reads up to `limit` new entries for one consumer's turn. Returns whether it read any. */
  private readNew(limit: number): boolean {
    this.served.clear()
    const { log, transactions } = this.context
    const end = transactions.readableEnd(log.end)
    if (this.readAt >= end || limit === 0) return false
    const consumer = this.nextWithPermits()
    if (consumer === undefined) return false
    const blocked = new Set<number>()
    if (this.type === "Key_Shared") {
      for (const index of this.replay.inOrder()) if (index >= log.first) blocked.add(this.slotOf(log.at(index)))
    }
    let progress = false
    for (let n = 0; n < limit && consumer.permits > 0; n++) {
      while (this.readAt < end && (this.readAt < log.first || this.passOver(this.readAt))) this.readAt++
      if (this.readAt >= end) break
      const index = this.readAt++
      progress = true
      const entry = log.at(index)
      if (this.holdBack(entry)) continue
      const taker = this.takerOf(entry, consumer, blocked)
      if (taker === undefined) this.replay.add(index)
      else this.dispatchTo(taker, entry)
    }
    return progress
  }

  /** A real broker gives a chunk a consumer before it sees that the chunk is aborted. */
  private passOver(index: number): boolean {
    const { cursor, log, quirks, transactions } = this.context
    const needsOwner = quirks.strandsChunks === true && this.type === "Shared" && transactions.isAborted(index) &&
      isChunk(log.at(index))
    return needsOwner ? cursor.isAcked(index) : passOver(this.context, index)
  }

  private dispatchTo(consumer: Consumer, entry: Entry): void {
    const { index } = entry
    if (passOver(this.context, index)) return void (isLastChunk(entry) && this.chunkOwners.delete(entry.metadata.uuid))
    if (this.context.quirks.strandsChunks === true && !this.consumers.includes(consumer)) {
      // The entry goes to nobody, and comes again only when the cursor rewinds.
      if (isLastChunk(entry)) this.chunkOwners.delete(entry.metadata.uuid)
      this.sentToNobody++
      return consumer.spend(1)
    }
    const messages = deliver(this.context, consumer, entry, this.redeliveryCount(index), undefined)
    const slot = this.type === "Key_Shared" ? this.slotOf(entry) : undefined
    this.held.set(index, { consumer, messages, slot })
    consumer.pending.add(index)
    consumer.unackedMessages += messages
    if (slot !== undefined) {
      const holder = this.slotHolders.get(slot)
      if (holder === undefined) this.slotHolders.set(slot, { consumer, count: 1 })
      else holder.count++
    } else if (isLastChunk(entry)) {
      this.chunkOwners.delete(entry.metadata.uuid)
    }
  }

  /** Removes an entry from its consumer. Returns its hash slot if that now has no unacknowledged entries. */
  private release(index: number): number | undefined {
    const held = this.held.get(index)
    if (held === undefined) return undefined
    this.held.delete(index)
    held.consumer.pending.delete(index)
    held.consumer.unackedMessages -= held.messages
    if (held.slot === undefined) return undefined
    const holder = this.slotHolders.get(held.slot)
    if (holder === undefined || --holder.count > 0) return undefined
    this.slotHolders.delete(held.slot)
    return held.slot
  }

  /**
   * The consumer that may get this entry now. `blocked` collects the key hash slots of undeliverable entries, so that
   * later entries of those keys wait too.
   */
  private takerOf(entry: Entry, proposed: Consumer, blocked: Set<number>): Consumer | undefined {
    if (this.type === "Shared") return this.chunkTaker(entry, proposed)
    const slot = this.slotOf(entry)
    const owner = this.slotOwner(slot)
    const holder = this.slotHolders.get(slot)
    const isFree = this.policy.allowOutOfOrder || (!blocked.has(slot) && (holder?.consumer ?? owner) === owner)
    if (owner !== undefined && isFree && owner.permits > 0) return owner
    blocked.add(slot)
    return undefined
  }

  /**
   * The consumer that may get this chunk. Later chunks go to the consumer that got the first. If no consumer got the first
   * they wait, because one consumer must get the whole message.
   */
  private chunkTaker(entry: Entry, proposed: Consumer): Consumer | undefined {
    const { metadata } = entry
    if (!isChunk(entry)) return proposed
    let owner = this.chunkOwners.get(metadata.uuid)
    if (owner === undefined) {
      if (metadata.chunkId !== 0) return undefined
      owner = proposed
      this.chunkOwners.set(metadata.uuid, owner)
    }
    if (owner.permits > 0) {
      if (owner !== proposed) this.served.add(owner)
      return owner
    }
    const isStranded = this.context.quirks.strandsChunks === true && this.served.has(owner) && isLastChunk(entry)
    if (isStranded) this.chunkOwners.delete(metadata.uuid)
    return undefined
  }

  private nextWithPermits(): Consumer | undefined {
    // Of the consumers with permits, only those of the best priority level take turns.
    const level = this.consumers.find((consumer) => consumer.permits > 0)?.priority
    for (let i = 0; i < this.consumers.length; i++) {
      const consumer = this.consumers[(this.nextConsumer + i) % this.consumers.length]
      if (consumer.priority === level && consumer.permits > 0) {
        this.nextConsumer = (this.nextConsumer + i + 1) % this.consumers.length
        return consumer
      }
    }
    return undefined
  }

  private readonly slots = new WeakMap<Entry, number>()

  private slotOf(entry: Entry): number {
    let slot = this.slots.get(entry)
    if (slot === undefined) this.slots.set(entry, slot = slotIn(this.policy, entry))
    return slot
  }

  private slotOwner(slot: number): Consumer | undefined {
    const { buckets, sticky } = this.policy
    if (buckets !== undefined) {
      const byName = this.consumers.toSorted((a, b) => a.name < b.name ? -1 : a.name > b.name ? 1 : a.id - b.id)
      return byName[Math.ceil((slot + 1) * byName.length / buckets.length) - 1]
    }
    if (sticky) {
      return this.consumers.find((consumer) => consumer.ranges.some(({ end, start }) => slot >= start && slot <= end))
    }
    if (this.consumers.length === 0) return undefined
    this.ring ??= new HashRing(
      this.consumers.map((consumer) => `${consumer.name}-${consumer.link.id}-${consumer.id}`),
      (name, replica) => murmur3Text(name + replica) % 65536
    )
    return this.consumers[this.ring.ownerOf(slot)]
  }

  /** Holds back a delayed entry that is not due yet. */
  private holdBack(entry: Entry): boolean {
    const at = Uint64.toNumber(entry.metadata.deliverAtTime)
    // Like a real broker, dispatch a delayed entry at once if it is due within one second, the tick of the broker's timer.
    if (!this.context.isPersistent || at <= 0 || at <= this.context.now() + 1000) return false
    this.waiting.set(entry.index, at)
    this.arm(at)
    return true
  }

  private arm(at: number): void {
    if (this.timer !== undefined && this.timer.at <= at) return
    this.timer?.cancel()
    this.timer = { at, cancel: this.context.schedule(at - this.context.now(), () => this.releaseDue()) }
  }

  private releaseDue(): void {
    this.timer = undefined
    const now = this.context.now()
    let next = Infinity
    for (const [index, at] of this.waiting) {
      if (at > now) {
        next = Math.min(next, at)
        continue
      }
      this.waiting.delete(index)
      this.replay.add(index)
    }
    if (next < Infinity) this.arm(next)
    this.dispatch()
  }
}

const isChunk = ({ metadata }: Entry): boolean =>
  metadata.uuid !== "" && Object.hasOwn(metadata, "chunkId") && metadata.numChunksFromMsg > 0

const isLastChunk = (entry: Entry): boolean =>
  isChunk(entry) && entry.metadata.chunkId === entry.metadata.numChunksFromMsg - 1

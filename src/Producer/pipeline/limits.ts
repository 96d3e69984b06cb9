/**
 * The room that one producer's messages take until they have their receipts: places in its queue, bytes of the client's
 * memory, and a window of chunks on their way. Mutable, one a producer.
 *
 * It makes nobody wait, and knows no message. Memory is shared: what is free goes back at the beginning of a turn of the send
 * path, and other producers, who may do anything then, are woken at its end.
 */
import type { MemoryBudget, Waiter } from "../../Client/memoryBudget.ts"
import { QueueFullError } from "../../PulsarError.ts"
import type { Entry } from "../entryWriter.ts"
import type { Settings } from "../options.ts"
import type { OwnEntryMessage } from "../unbatchedMessage.ts"
import type { Item } from "./pendingSend.ts"

export class SendLimits {
  private taken = 0
  private inWindow = 0
  private toGiveBack = 0
  private readonly settings: Pick<Settings, "maxPendingMessages" | "chunkWindow" | "streamWindow">
  private readonly budget: MemoryBudget
  private readonly waiter: Waiter
  /** Whether there was no memory in this turn, or the last one. */
  isShort = false

  /** `onMemory` is called when there may be memory after there was none. */
  constructor(settings: SendLimits["settings"], budget: MemoryBudget, onMemory: () => void) {
    this.settings = settings
    this.budget = budget
    this.waiter = { wake: onMemory }
  }

  /** Messages that have a place. */
  get places(): number {
    return this.taken
  }

  /** Bytes of chunks on their way. */
  get windowed(): number {
    return this.inWindow
  }

  /** Bytes that go back to the budget with the next turn. */
  get freed(): number {
    return this.toGiveBack
  }

  // ---- a turn of the send path ---------------------------------------------------------------------------------

  beginTurn(): void {
    const bytes = this.toGiveBack
    this.toGiveBack = 0
    if (bytes > 0) this.budget.release(bytes)
    this.isShort = false
  }

  /** A producer that wants no memory any more doesn't stand in the way of others. */
  endTurn(): void {
    if (!this.isShort) this.budget.cancel(this.waiter)
    this.budget.wake()
  }

  // ---- taken and given back ------------------------------------------------------------------------------------

  get hasPlace(): boolean {
    const { maxPendingMessages } = this.settings
    return maxPendingMessages === 0 || this.taken < maxPendingMessages
  }

  takePlace(): void {
    this.taken++
  }

  /** So many messages are settled, or dropped. */
  leave(count: number): void {
    this.taken -= count
  }

  /** Takes memory. Without any it stands in line for it, until a turn ends in which none was wanted. */
  takeMemory(bytes: number): boolean {
    const taken = this.budget.take(this.waiter, bytes)
    if (!taken) this.isShort = true
    return taken
  }

  free(bytes: number): void {
    this.toGiveBack += bytes
  }

  /** Whether so many bytes of a message may be on their way, too. One that goes whole needs no window. */
  hasWindow({ feed, isChunked }: OwnEntryMessage, bytes: number): boolean {
    const { chunkWindow, streamWindow } = this.settings
    return !isChunked || this.inWindow === 0 ||
      this.inWindow + bytes <= (feed === undefined ? chunkWindow : streamWindow)
  }

  /** An entry is on its way. Its memory was taken before. */
  hold({ windowed }: Entry): void {
    this.inWindow += windowed
  }

  /** It isn't any more. The places are its messages', who `leave` by themselves. */
  release({ bytes, windowed }: Entry): void {
    this.inWindow -= windowed
    this.toGiveBack += bytes
  }

  // ---- refused -------------------------------------------------------------------------------------------------
  // With `onQueueFull: "fail"` what is sent together is taken whole or not at all; but what is larger than a limit is taken
  // when nothing is in front of it, and goes bit by bit.

  /** Why so many messages have no room behind those that wait. `isStuck`: the first of these has some of its places. */
  whyNotBehind(waiting: number, size: number, isStuck: boolean): QueueFullError | undefined {
    const before = this.taken + waiting
    if (!isStuck) return this.noPlaces(before, size)
    return this.isShort ? noMemory(this.budget) : noPlace(before, this.settings.maxPendingMessages)
  }

  /** Why messages that are sent together have no room now, with nobody in front of them. */
  whyNotNow(items: ReadonlyArray<Item>, largestEntry: number): QueueFullError | undefined {
    return this.noPlaces(this.taken, items.length) ?? this.noMemoryFor(items, largestEntry)
  }

  private noPlaces(before: number, size: number): QueueFullError | undefined {
    const { maxPendingMessages } = this.settings
    return maxPendingMessages === 0 || before === 0 || before + size <= maxPendingMessages
      ? undefined
      : noPlace(before, maxPendingMessages)
  }

  /** A large message takes its bytes bit by bit, no more than `largestEntry` at once. */
  private noMemoryFor(items: ReadonlyArray<Item>, largestEntry: number): QueueFullError | undefined {
    const { limit, used, waiting } = this.budget
    if (limit === 0 || (used === 0 && waiting === 0)) return undefined
    const sizes = items.map(({ feed, payload }) => Math.min(feed?.length ?? payload?.length ?? 0, largestEntry))
    const bytes = sizes.reduce((sum, size) => sum + size, 0)
    // Others wait, and were first.
    return waiting === 0 && used + (bytes > limit ? sizes[0] : bytes) <= limit ? undefined : noMemory(this.budget)
  }
}

/** `before` messages have a place, or wait for one. */
const noPlace = (before: number, limit: number): QueueFullError =>
  new QueueFullError({
    message: `${before} messages wait for receipts, maxPendingMessages is ${limit}`,
    bound: "maxPendingMessages"
  })

const noMemory = ({ limit, used }: MemoryBudget): QueueFullError =>
  new QueueFullError({
    message: `${used} bytes wait for receipts, memoryLimit is ${limit}`,
    bound: "memoryLimit"
  })

/**
 * Accounts for the capacity that a producer's messages hold until their receipts: queue slots (`maxPendingMessages`),
 * bytes of the client's `memoryLimit`, and bytes of the limit on chunks in flight.
 *
 * It only counts, and never blocks. Other producers share the memory limit, and freeing memory can run their code. So
 * that happens only at the start and end of a *turn*, one pass of the loop in `SendPipeline.run`, when it is safe.
 */
import type { MemoryBudget, Waiter } from "../../Client/memoryBudget.ts"
import { QueueFullError } from "../../PulsarError.ts"
import type { Entry } from "../entryWriter.ts"
import type { Settings } from "../options.ts"
import type { UnbatchedMessage } from "../unbatchedMessage.ts"
import type { Item } from "./pendingSend.ts"

export class SendLimits {
  private taken = 0
  private inWindow = 0
  /** The bytes that this producer has reserved of the client's memory budget, including `toGiveBack`. */
  private reserved = 0
  private toGiveBack = 0
  private readonly settings: Pick<Settings, "maxPendingMessages" | "chunkWindow" | "streamWindow">
  private readonly budget: MemoryBudget
  private readonly waiter: Waiter
  /** Whether a memory reservation failed in the current or the latest pass of `SendPipeline.run`. */
  lacksMemory = false

  /** `onMemory` is called when memory may be available after a failed reservation. */
  constructor(settings: SendLimits["settings"], budget: MemoryBudget, onMemory: () => void) {
    this.settings = settings
    this.budget = budget
    this.waiter = { wake: onMemory }
  }

  /** The number of messages that count against `maxPendingMessages`. */
  get places(): number {
    return this.taken
  }

  /** The bytes of the chunks in flight. */
  get windowed(): number {
    return this.inWindow
  }

  /** The bytes that were freed, and go back to the client's memory budget in the next pass of `SendPipeline.run`. */
  get freed(): number {
    return this.toGiveBack
  }

  // ---- a turn of the pipeline ----------------------------------------------------------------------------------

  beginTurn(): void {
    const bytes = this.toGiveBack
    this.toGiveBack = 0
    this.reserved -= bytes
    if (bytes > 0) this.budget.release(bytes)
    this.lacksMemory = false
  }

  /**
   * Leaves the memory budget's queue if this producer needs no more memory, so that it doesn't block other producers.
   */
  endTurn(): void {
    if (!this.lacksMemory) this.budget.cancel(this.waiter)
    this.budget.wake()
  }

  // ---- reserving and releasing capacity ------------------------------------------------------------------------

  get hasSlot(): boolean {
    const { maxPendingMessages } = this.settings
    return maxPendingMessages === 0 || this.taken < maxPendingMessages
  }

  takeSlot(): void {
    this.taken++
  }

  /** Frees the queue slots of `count` messages that were confirmed, failed or dropped. */
  leave(count: number): void {
    this.taken -= count
  }

  /**
   * Reserves bytes of the client's memory budget. If they aren't free, returns false and queues this producer for them.
   * `endTurn` takes it off that queue once it no longer lacks memory.
   */
  takeMemory(bytes: number): boolean {
    const taken = this.budget.take(this.waiter, bytes)
    if (taken) this.reserved += bytes
    else this.lacksMemory = true
    return taken
  }

  /** Reserves bytes only if they are free now. */
  tryTakeMemory(bytes: number): boolean {
    const taken = this.budget.tryTake(bytes)
    if (taken) this.reserved += bytes
    return taken
  }

  /** Reserves bytes regardless of the limit, for data that is already in memory. */
  forceMemory(bytes: number): void {
    this.budget.force(bytes)
    this.reserved += bytes
  }

  /** Frees all queue slots and memory, whichever messages hold them. */
  freeAll(): void {
    this.taken = this.inWindow = 0
    this.toGiveBack = this.reserved
  }

  free(bytes: number): void {
    this.toGiveBack += bytes
  }

  /** Whether `bytes` more of this message fit the limit on chunk bytes in flight. An unchunked message always fits. */
  hasWindow({ source, isChunked }: UnbatchedMessage, bytes: number): boolean {
    const { chunkWindow, streamWindow } = this.settings
    return !isChunked || this.inWindow === 0 ||
      this.inWindow + bytes <= (source === undefined ? chunkWindow : streamWindow)
  }

  /** Counts an entry against the limit on chunk bytes in flight. Its memory was reserved earlier. */
  hold({ windowed }: Entry): void {
    this.inWindow += windowed
  }

  /**
   * Frees an entry's share of the memory budget and of the limit on chunk bytes in flight. Its messages' queue slots
   * are freed separately, by `leave`.
   */
  release({ bytes, windowed }: Entry): void {
    this.inWindow -= windowed
    this.toGiveBack += bytes
  }

  // ---- rejecting sends -----------------------------------------------------------------------------------------
  // With `onQueueFull: "fail"`, the messages of one call are accepted all or none. A call that is larger than a limit is
  // accepted when nothing is ahead of it, and is then sent in parts.

  /**
   * Returns a `QueueFullError` if a new call of `size` messages doesn't fit behind the `waiting` messages of the wait
   * queue. `isStuck` means that the first waiting call is already blocked by a limit, so nothing more fits.
   */
  checkAfterWaiting(waiting: number, size: number, isStuck: boolean): QueueFullError | undefined {
    const before = this.taken + waiting
    if (!isStuck) return this.checkSlots(before, size)
    return this.lacksMemory ? noMemoryError(this.budget) : noSlotError(before, this.settings.maxPendingMessages)
  }

  /**
   * Returns a `QueueFullError` if the first call in the wait queue exceeds `maxPendingMessages` or `memoryLimit` now.
   */
  checkAtHead(items: ReadonlyArray<Item>, largestEntry: number): QueueFullError | undefined {
    return this.checkSlots(this.taken, items.length) ?? this.checkMemory(items, largestEntry)
  }

  private checkSlots(before: number, size: number): QueueFullError | undefined {
    const { maxPendingMessages } = this.settings
    return maxPendingMessages === 0 || before === 0 || before + size <= maxPendingMessages
      ? undefined
      : noSlotError(before, maxPendingMessages)
  }

  /**
   * Returns a `QueueFullError` if a call's messages don't fit the client's `memoryLimit`. A chunked message reserves
   * memory one chunk at a time, so it counts as at most `largestEntry` bytes.
   */
  private checkMemory(items: ReadonlyArray<Item>, largestEntry: number): QueueFullError | undefined {
    const { limit, used, waiting } = this.budget
    if (limit === 0 || (used === 0 && waiting === 0)) return undefined
    const sizes = items.map(({ source, payload }) => Math.min(source?.length ?? payload?.length ?? 0, largestEntry))
    const bytes = sizes.reduce((sum, size) => sum + size, 0)
    // If other producers already wait for memory, they come first.
    return waiting === 0 && used + (bytes > limit ? sizes[0] : bytes) <= limit ? undefined : noMemoryError(this.budget)
  }
}

/**
 * The error for a send that exceeds `maxPendingMessages`. `before` is the number of pending and waiting messages ahead
 * of it.
 */
export const noSlotError = (before: number, limit: number): QueueFullError =>
  new QueueFullError({
    message: `${before} earlier messages are pending or waiting, and maxPendingMessages is ${limit}`,
    bound: "maxPendingMessages"
  })

const noMemoryError = ({ limit, used }: MemoryBudget): QueueFullError =>
  new QueueFullError({
    message: `${used} bytes wait for receipts, memoryLimit is ${limit}`,
    bound: "memoryLimit"
  })

/**
 * Accounts for the capacity that a producer's messages hold until their receipts: queue slots, bytes of the client's
 * memory budget, and the window of chunks in flight.
 *
 * It only counts, and never blocks. The memory budget is shared with other producers. Freed bytes are returned at the
 * start of a pipeline turn. Waiting producers are woken at its end, when it is safe to run their code.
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
  private toGiveBack = 0
  private readonly settings: Pick<Settings, "maxPendingMessages" | "chunkWindow" | "streamWindow">
  private readonly budget: MemoryBudget
  private readonly waiter: Waiter
  /** Whether a memory reservation failed in the current or the latest pipeline turn. */
  lacksMemory = false

  /** `onMemory` is called when memory may be available after a failed reservation. */
  constructor(settings: SendLimits["settings"], budget: MemoryBudget, onMemory: () => void) {
    this.settings = settings
    this.budget = budget
    this.waiter = { wake: onMemory }
  }

  /** The number of messages that hold a queue slot. */
  get places(): number {
    return this.taken
  }

  /** The bytes of the chunks in flight. */
  get windowed(): number {
    return this.inWindow
  }

  /** The freed bytes that return to the memory budget in the next pipeline turn. */
  get freed(): number {
    return this.toGiveBack
  }

  // ---- a turn of the pipeline ----------------------------------------------------------------------------------

  beginTurn(): void {
    const bytes = this.toGiveBack
    this.toGiveBack = 0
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
   * Reserves memory. On failure the producer waits in the budget's queue, until a turn ends without a failed
   * reservation.
   */
  takeMemory(bytes: number): boolean {
    const taken = this.budget.take(this.waiter, bytes)
    if (!taken) this.lacksMemory = true
    return taken
  }

  free(bytes: number): void {
    this.toGiveBack += bytes
  }

  /** Whether the chunk window has capacity for `bytes` more of this message. An unchunked message needs no window. */
  hasWindow({ source, isChunked }: UnbatchedMessage, bytes: number): boolean {
    const { chunkWindow, streamWindow } = this.settings
    return !isChunked || this.inWindow === 0 ||
      this.inWindow + bytes <= (source === undefined ? chunkWindow : streamWindow)
  }

  /** Counts an entry against the chunk window. Its memory was reserved earlier. */
  hold({ windowed }: Entry): void {
    this.inWindow += windowed
  }

  /** Frees an entry's window and memory. Its messages' queue slots are freed separately, by `leave`. */
  release({ bytes, windowed }: Entry): void {
    this.inWindow -= windowed
    this.toGiveBack += bytes
  }

  // ---- rejecting sends -----------------------------------------------------------------------------------------
  // With `onQueueFull: "fail"`, the messages of one call are accepted all or none. A call that is larger than a limit is
  // accepted when nothing is ahead of it, and is then sent in parts.

  /**
   * The error for `size` messages that would queue after `waiting` others, if they don't fit. `isStuck` means that the
   * first waiting call has only some of its slots.
   */
  checkAfterWaiting(waiting: number, size: number, isStuck: boolean): QueueFullError | undefined {
    const before = this.taken + waiting
    if (!isStuck) return this.checkSlots(before, size)
    return this.lacksMemory ? noMemoryError(this.budget) : noSlotError(before, this.settings.maxPendingMessages)
  }

  /** The error for the messages of a call at the head of the wait queue, if they don't fit now. */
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
   * Checks the memory for a call. A chunked message reserves memory per chunk, so it counts as at most `largestEntry`.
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

/** The error for `maxPendingMessages`. `before` is the number of messages that hold or await a queue slot. */
const noSlotError = (before: number, limit: number): QueueFullError =>
  new QueueFullError({
    message: `${before} messages wait for receipts, maxPendingMessages is ${limit}`,
    bound: "maxPendingMessages"
  })

const noMemoryError = ({ limit, used }: MemoryBudget): QueueFullError =>
  new QueueFullError({
    message: `${used} bytes wait for receipts, memoryLimit is ${limit}`,
    bound: "memoryLimit"
  })

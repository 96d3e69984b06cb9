/**
 * The timers of a consumer or of one of its sessions. Each is one fiber that sleeps until the earliest time it was set to, however many messages wait
 * for it. Chunks expire by the sweep of the assembler, which a consumer's sessions share.
 */
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import type { RunFork } from "../internal/runFork.ts"

/** A timer is known by the function that it calls, so pass the same one each time. */
type Timer = (now: number) => void

export class Timers {
  private readonly clock: Clock.Clock
  private readonly runFork: RunFork
  private readonly running = new Map<Timer, { readonly due: number; readonly fiber: Fiber.Fiber<void> }>()
  private readonly work = new Set<Fiber.Fiber<void>>()
  private isStopped = false

  constructor(clock: Clock.Clock, runFork: RunFork) {
    this.clock = clock
    this.runFork = runFork
  }

  /** The monotonic time in milliseconds. */
  get now(): number {
    return monotonicMillis(this.clock)
  }

  /** Sets a timer to this time, unless it is already set to an earlier one. It never fires inside this call. */
  setAt(timer: Timer, due: number | undefined): void {
    const before = this.running.get(timer)
    if (due === undefined || due >= (before?.due ?? Infinity) || this.isStopped) return
    before?.fiber.interruptUnsafe()
    const wait = due - this.now
    const fire = Effect.sync(() => {
      this.running.delete(timer)
      timer(this.now)
    })
    const fiber = this.runFork(Effect.andThen(wait > 0 ? Effect.sleep(wait) : Effect.yieldNow, fire))
    this.running.set(timer, { due, fiber })
  }

  /** Sets a timer to fire after `millis`. A running timer is left alone, without reading the clock. */
  startIn(timer: Timer, millis: number | undefined): void {
    if (millis !== undefined && !this.running.has(timer)) this.setAt(timer, this.now + millis)
  }

  /** Runs a background request, which `stop` interrupts. */
  runUntilStopped(effect: Effect.Effect<void>): Fiber.Fiber<void> {
    const fiber = this.runFork(this.isStopped ? Effect.void : effect)
    this.work.add(fiber)
    fiber.addObserver(() => this.work.delete(fiber))
    return fiber
  }

  stop(): void {
    this.isStopped = true
    for (const { fiber } of this.running.values()) fiber.interruptUnsafe()
    this.running.clear()
    for (const fiber of this.work) fiber.interruptUnsafe()
  }
}

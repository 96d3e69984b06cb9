/**
 * Spreads the opening and closing of a client's sessions over turns of the event loop. Thousands in one turn would block it for
 * seconds, and the application shares it.
 */
import * as Effect from "effect/Effect"
import type * as Scheduler from "effect/Scheduler"
import { Completion } from "../internal/completion.ts"
import { Fifo } from "../internal/fifo.ts"

const stepsPerTurn = 32
/** While starts wait, the heap grows fast, and a turn must leave time for the collector. */
const stepsPerCrowdedTurn = 8
/** A start gives way to other steps, but for no more turns than this. */
const turnsPerStart = 8

export class Pace {
  private steps = 0
  private turns = 0
  private readonly waiting = new Fifo<Completion>()
  private readonly starting = new Fifo<Completion>()
  private readonly dispatcher: Scheduler.SchedulerDispatcher

  constructor(dispatcher: Scheduler.SchedulerDispatcher) {
    this.dispatcher = dispatcher
  }

  /** Goes on at once, unless this turn has had its steps. Callers go on in the order of their calls. */
  readonly step: Effect.Effect<void> = this.through(this.waiting)

  /**
   * The first step of a producer or consumer. Of those that wait, at most one goes on in a turn, so that few are half open at a time. Their
   * state would outlive collections of the young heap, whose pauses grow with it.
   */
  readonly start: Effect.Effect<void> = this.through(this.starting)

  private through(queue: Fifo<Completion>): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (queue.length === 0 && this.take()) return Effect.void
      const turn = new Completion()
      queue.push(turn)
      return turn.await
    })
  }

  private take(): boolean {
    if (this.steps === 0) this.dispatcher.scheduleTask(this.nextTurn, 0)
    return this.steps++ < (this.starting.length > 0 ? stepsPerCrowdedTurn : stepsPerTurn)
  }

  private readonly nextTurn = (): void => {
    this.steps = 0
    const mayStart = ++this.turns % turnsPerStart === 0 || this.waiting.length === 0
    if (mayStart && this.starting.length > 0 && this.take()) this.starting.shift()!.resolve(Effect.void)
    while (this.waiting.length > 0 && this.take()) this.waiting.shift()!.resolve(Effect.void)
  }
}

/**
 * Spreads the opening and closing of a client's sessions over turns of the event loop. Thousands in one turn would block it for
 * seconds, and the application shares it.
 */
import * as Effect from "effect/Effect"
import type * as Scheduler from "effect/Scheduler"
import { Completion } from "../internal/completion.ts"
import { Fifo } from "../internal/fifo.ts"

const stepsPerTurn = 32

export class Pace {
  private steps = 0
  private readonly waiting = new Fifo<Completion>()
  private readonly dispatcher: Scheduler.SchedulerDispatcher

  constructor(dispatcher: Scheduler.SchedulerDispatcher) {
    this.dispatcher = dispatcher
  }

  /** Goes on at once, unless this turn has had its steps. Callers go on in the order of their calls. */
  readonly step: Effect.Effect<void> = Effect.suspend(() => {
    if (this.waiting.length === 0 && this.take()) return Effect.void
    const turn = new Completion()
    this.waiting.push(turn)
    return turn.await
  })

  private take(): boolean {
    if (this.steps === 0) this.dispatcher.scheduleTask(this.nextTurn, 0)
    return this.steps++ < stepsPerTurn
  }

  private readonly nextTurn = (): void => {
    this.steps = 0
    while (this.waiting.length > 0 && this.take()) this.waiting.shift()!.resolve(Effect.void)
  }
}

/**
 * Spreads the opening and closing of a client's sessions over turns of the event loop. Thousands in one turn would block it for
 * seconds, and the application shares it.
 */
import * as Effect from "effect/Effect"
import type * as Scheduler from "effect/Scheduler"
import { Completion } from "../../internal/completion.ts"
import { Fifo } from "../../internal/fifo.ts"

const stepsPerTurn = 32
/** While starts wait, the heap grows fast, and a turn must leave time for the collector. */
const stepsPerCrowdedTurn = 8
/** A start gives way to other steps, but for no more turns than this. */
const turnsPerStart = 8
/**
 * A longer turn counts as several: one of 20 ms as four. On a busy event loop, sessions would otherwise wait for their steps
 * until they time out.
 */
const usualTurnMillis = 5

export class StartThrottle {
  private steps = 0
  private turns = 0
  private readonly waiting = new Fifo<Completion>()
  private readonly starting = new Fifo<Completion>()
  /** How many turns the current one counts for. */
  private weight = 1
  private turnBegan = 0
  /**
   * From this time on, the current turn counts as crowded for a start. Slow starts would make it long, and also the turn of their answers.
   * It goes by the Clock, because a TestClock's `adjust` waits only for a few turns, and a test's first 30 or so forked workers must have opened by then.
   */
  private crowdedAt = 0
  /** How long the last turns took. One long turn is no sign of a busy loop: it may be a pause of the collector. */
  private turnMillis = [0, 0, 0]
  private readonly dispatcher: Scheduler.SchedulerDispatcher
  private readonly clockMillis: () => number
  private readonly now: () => number

  /** `clockMillis` reads the client's Clock. `now` is the real time in milliseconds, also under a test's clock. */
  constructor(
    dispatcher: Scheduler.SchedulerDispatcher,
    clockMillis: () => number,
    now: () => number = () => performance.now()
  ) {
    this.dispatcher = dispatcher
    this.clockMillis = clockMillis
    this.now = now
  }

  /** Goes on at once, unless this turn has had its steps. Callers go on in the order of their calls. */
  readonly step: Effect.Effect<void> = this.through(this.waiting)

  /**
   * The first step of a producer or consumer. A usual turn lets only one waiting caller go on, so that few are half open at a time.
   * The state of half-open ones survives collections of the young heap, and makes their pauses longer.
   */
  readonly start: Effect.Effect<void> = this.through(this.starting)

  private through(queue: Fifo<Completion>): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (queue.length === 0 && this.take(queue)) return Effect.void
      const turn = new Completion()
      queue.push(turn)
      return Effect.onInterrupt(turn.await, () => Effect.sync(() => turn.resolve(Effect.void)))
    })
  }

  private take(queue: Fifo<Completion>): boolean {
    if (this.steps === 0) {
      this.turnBegan = this.now()
      this.crowdedAt = this.clockMillis() + usualTurnMillis
      this.dispatcher.scheduleTask(this.nextTurn, 0)
    }
    const isCrowded = this.starting.length > 0 || (queue === this.starting && this.clockMillis() >= this.crowdedAt)
    const most = isCrowded ? Math.min(stepsPerTurn, this.weight * stepsPerCrowdedTurn) : stepsPerTurn
    return this.steps++ < most
  }

  private readonly nextTurn = (): void => {
    this.steps = 0
    this.turnMillis = [...this.turnMillis.slice(1), this.now() - this.turnBegan]
    this.weight = Math.max(1, Math.floor(Math.min(...this.turnMillis) / usualTurnMillis))
    this.turns += this.weight
    const isDue = this.turns >= turnsPerStart
    if (isDue) this.turns = 0
    this.release(this.starting, this.waiting.length === 0 ? this.weight : isDue ? 1 : 0)
    this.release(this.waiting, Infinity)
  }

  /** Lets at most `most` callers go on. Those that were interrupted meanwhile cost no step. */
  private release(queue: Fifo<Completion>, most: number): void {
    while (queue.length > 0) {
      if (!queue.peek()!.isDone && !(most-- > 0 && this.take(queue))) return
      queue.shift()!.resolve(Effect.void)
    }
  }
}

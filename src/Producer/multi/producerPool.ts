/**
 * Decides which topics of a multi-topic producer have an open producer, and which calls may use it. Mutable, without an Effect
 * runtime: time, opening and closing are injected.
 *
 * A topic has at most one producer, its calls begin in their order, and a producer closes only while no call uses it. So closing
 * loses no send and changes no order.
 */
import * as Result from "effect/Result"
import { callUserCodeWith } from "../../internal/callUserCode.ts"
import * as PulsarError from "../../PulsarError.ts"
import { repeatIsOvertaken } from "../pipeline/timeout.ts"

type Answer<A> = (result: Result.Result<A, PulsarError.PulsarError>) => void

export interface Deps<P> {
  readonly maxOpen: number
  readonly idleMillis: number
  /** How long a call may wait for its producer. */
  readonly timeoutMillis: number
  /** How long `open` tries. If it gives up after that with a retryable error, it is called again for the calls that still wait. */
  readonly openMillis: number
  readonly now: () => number
  /** Runs a step in a later task, outside any caller's stack. */
  readonly later: (step: () => void) => void
  /** Returns a function that gives the opening up. `done` is called then too. */
  readonly open: (topic: string, done: Answer<P>) => () => void
  readonly close: (producer: P, done: () => void) => void
  readonly hasFailed: (producer: P) => boolean
}

interface Call<P> {
  readonly since: number
  readonly answer: Answer<Slot<P>>
}

/** A topic that has a producer, or calls that wait for one. */
export class Slot<P> {
  readonly topic: string
  /** A `"new"` producer is open, and has not served the calls for which it was opened. */
  state: "unopened" | "opening" | "new" | "open" | "closing" = "unopened"
  producer: P | undefined
  /** The calls that use the producer. */
  users = 0
  readonly waiting = new Set<Call<P>>()
  /** When a sweep first found the producer unused. Reading the clock for each call would cost more. */
  idleSince: number | undefined
  /** Gives up the opening that is under way. */
  giveUp: (() => void) | undefined
  /** Why the last opening has failed. */
  failure: PulsarError.PulsarError | undefined

  constructor(topic: string) {
    this.topic = topic
  }
}

export class ProducerPool<P> {
  readonly slots = new Map<string, Slot<P>>()
  /** The producers that are opening, open or closing. */
  size = 0
  private closing = 0
  /** The topics that wait for room, in the order of their first calls. */
  private readonly unopened = new Set<Slot<P>>()
  /** The open producers without users, least recently used first. */
  private readonly idle = new Set<Slot<P>>()
  /** The open producers for which calls wait. */
  private readonly wanted = new Set<Slot<P>>()
  /** The producers that are opening for calls that no longer wait. They go on, unless their room is needed. */
  private readonly abandoned = new Set<Slot<P>>()
  private isStepDue = false
  private readonly deps: Deps<P>

  constructor(deps: Deps<P>) {
    this.deps = deps
  }

  /**
   * While a topic waits for room that no closing producer will make, open producers get no new calls. Otherwise busy ones would
   * keep it waiting for ever. The first to finish its calls closes, so one that is stuck delays nobody.
   */
  private get lacksRoom(): boolean {
    return this.size - this.closing + this.unopened.size > this.deps.maxOpen
  }

  /** Gives the topic's slot if a call may use its producer at once. The call must `release` it. */
  take(topic: string): Slot<P> | undefined {
    const slot = this.slots.get(topic)
    if (slot?.state !== "open" || slot.waiting.size > 0 || this.lacksRoom || this.deps.hasFailed(slot.producer!)) return
    this.use(slot)
    return slot
  }

  /** Answers later with the topic's slot, which the call must `release`. Returns the function that withdraws the call. */
  wait(topic: string, answer: Answer<Slot<P>>): () => void {
    const slot = this.slots.get(topic) ?? new Slot<P>(topic)
    const call = { since: this.deps.now(), answer }
    this.slots.set(topic, slot)
    slot.waiting.add(call)
    this.abandoned.delete(slot)
    if (slot.state === "unopened") this.unopened.add(slot)
    if (slot.state === "open") this.wanted.add(slot)
    this.scheduleStep()
    return () => void this.withdraw(slot, call)
  }

  release(slot: Slot<P>): void {
    if (--slot.users > 0) return
    this.idle.add(slot)
    if (this.unopened.size > 0 || slot.waiting.size > 0) this.scheduleStep()
  }

  /**
   * Closes the producers that are idle for too long or have failed, and fails the calls that have waited too long.
   */
  sweep(): void {
    const { hasFailed, idleMillis, now, timeoutMillis } = this.deps
    const time = now()
    for (const slot of this.idle) {
      slot.idleSince ??= time
      if (time - slot.idleSince >= idleMillis || hasFailed(slot.producer!)) this.close(slot)
    }
    this.fail((slot, { since }) => time - since >= timeoutMillis ? this.lateError(slot) : undefined)
  }

  /** Fails the waiting calls for which `errorOf` gives an error. */
  fail(errorOf: (slot: Slot<P>, call: Call<P>) => PulsarError.PulsarError | undefined): void {
    const calls = [...this.slots.values()].flatMap((slot) => Array.from(slot.waiting, (call) => ({ slot, call })))
    for (const { call, slot } of calls) {
      const error = errorOf(slot, call)
      if (error !== undefined && this.withdraw(slot, call)) callUserCodeWith(call.answer, Result.fail(error))
    }
  }

  private lateError({ failure, state, topic }: Slot<P>): PulsarError.PulsarError {
    const { maxOpen, timeoutMillis: afterMillis } = this.deps
    const why = failure !== undefined
      ? failure.reason.message
      : state === "opening"
      ? "the broker has not opened it; the client's log says why"
      : state === "closing" || this.closing >= this.unopened.size
      ? "a broker has not confirmed the close of the producer before it"
      : `all ${maxOpen} producers were in use for other topics; raise maxOpen`
    const message = `the topic had no open producer within ${afterMillis} ms: ${why}. ${repeatIsOvertaken}`
    return PulsarError.make("send", new PulsarError.TimeoutError({ message, afterMillis }), topic)
  }

  private use(slot: Slot<P>): void {
    if (slot.users++ === 0) this.idle.delete(slot)
    slot.idleSince = undefined
  }

  private withdraw(slot: Slot<P>, call: Call<P>): boolean {
    if (!slot.waiting.delete(call)) return false
    if (slot.waiting.size > 0) return true
    if (this.unopened.delete(slot)) this.slots.delete(slot.topic)
    if (slot.state === "opening") this.abandoned.add(slot)
    this.scheduleStep()
    return true
  }

  private scheduleStep(): void {
    if (!this.isStepDue) this.deps.later(() => this.step())
    this.isStepDue = true
  }

  private step(): void {
    this.isStepDue = false
    for (const slot of [...this.unopened].slice(0, this.deps.maxOpen - this.size)) this.open(slot)
    for (const slots of [this.abandoned, this.idle]) {
      for (const slot of slots) {
        if (!this.lacksRoom) break
        this.close(slot)
      }
    }
    for (const slot of [...this.wanted]) {
      if (slot.state === "open" && this.deps.hasFailed(slot.producer!)) {
        if (slot.users === 0) this.close(slot)
      } else if (slot.state === "new" || !this.lacksRoom) this.serve(slot)
    }
  }

  /** Lets the calls that wait now begin. Those that they make meanwhile wait for the next step. */
  private serve(slot: Slot<P>): void {
    slot.state = "open"
    this.wanted.delete(slot)
    this.use(slot)
    for (const call of [...slot.waiting]) {
      if (!slot.waiting.delete(call)) continue
      this.use(slot)
      callUserCodeWith(call.answer, Result.succeed(slot))
    }
    this.release(slot)
  }

  private open(slot: Slot<P>): void {
    if (!this.unopened.delete(slot)) return
    const { now, open, openMillis } = this.deps
    const since = now()
    slot.state = "opening"
    this.size++
    slot.giveUp = open(slot.topic, (result) => {
      this.abandoned.delete(slot)
      slot.producer = Result.getOrUndefined(result)
      if (slot.state === "closing") return this.endClosing(slot)
      if (Result.isSuccess(result)) {
        slot.state = "new"
        slot.failure = undefined
        this.wanted.add(slot)
        return this.scheduleStep()
      }
      const failure = slot.failure = result.failure
      const failed = failure.isRetryable && now() - since >= openMillis ? [] : [...slot.waiting]
      if (failed.length > 0) slot.waiting.clear()
      this.free(slot)
      for (const { answer } of failed) callUserCodeWith(answer, Result.fail(failure))
    })
  }

  private close(slot: Slot<P>): void {
    const isOpening = slot.state === "opening"
    slot.state = "closing"
    for (const slots of [this.abandoned, this.idle, this.wanted]) slots.delete(slot)
    this.closing++
    if (isOpening) slot.giveUp!()
    else this.endClosing(slot)
  }

  private endClosing(slot: Slot<P>): void {
    const done = () => {
      this.closing--
      this.free(slot)
    }
    if (slot.producer === undefined) done()
    else this.deps.close(slot.producer, done)
  }

  private free(slot: Slot<P>): void {
    this.size--
    slot.state = "unopened"
    slot.producer = undefined
    if (slot.waiting.size > 0) this.unopened.add(slot)
    else this.slots.delete(slot.topic)
    this.scheduleStep()
  }
}

/**
 * The gate in front of a transaction's sends: the coordinator must know a partition before its first message is written.
 *
 * Sends pass in the order of their calls. They wait here and not in the producer's queue, where they would hold up the
 * sends of everybody else.
 */
import * as Effect from "effect/Effect"
import { callUserCode, callUserCodeWith } from "../internal/callUserCode.ts"
import { Fifo } from "../internal/fifo.ts"
import type { PulsarError } from "../PulsarError.ts"

/** Called once: without an error when the caller may pass. */
type OnTurn = (error?: PulsarError) => void

interface Waiter {
  readonly partitions: ReadonlyArray<string>
  readonly onTurn: OnTurn
}

/** Tells the coordinator of partitions, and calls back with the failure or with nothing. */
type Register = (partitions: ReadonlyArray<string>, done: (error?: PulsarError) => void) => void

export class PartitionGate {
  private readonly register: Register
  private readonly known = new Set<string>()
  private readonly asked = new Set<string>()
  private readonly waiters = new Fifo<Waiter>()

  constructor(register: Register) {
    this.register = register
  }

  /** Calls back when the coordinator knows these partitions, and all earlier callers have passed. */
  pass(partitions: ReadonlyArray<string>, onTurn: OnTurn): void {
    if (this.waiters.length === 0 && this.knows(partitions)) return onTurn()
    this.waiters.push({ partitions, onTurn })
    const fresh = partitions.filter((partition) => !this.asked.has(partition))
    for (const partition of fresh) this.asked.add(partition)
    if (fresh.length > 0) this.register(fresh, (error) => this.onAnswer(fresh, error))
  }

  /** Waits until all sends that are at the gate now have reached their producers. */
  readonly passed: Effect.Effect<void, PulsarError> = Effect.callback((resume) =>
    this.pass([], (error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
  )

  /** Fails all callers that wait. */
  turnAway(errorOf: () => PulsarError): void {
    if (this.waiters.length === 0) return
    const error = errorOf()
    for (const { onTurn } of this.waiters.clear()) callUserCodeWith(onTurn, error)
  }

  private knows(partitions: ReadonlyArray<string>): boolean {
    return partitions.every((partition) => this.known.has(partition))
  }

  private onAnswer(partitions: ReadonlyArray<string>, error: PulsarError | undefined): void {
    if (error !== undefined) {
      for (const partition of partitions) this.asked.delete(partition)
      return this.turnAway(() => error)
    }
    for (const partition of partitions) this.known.add(partition)
    while (this.waiters.length > 0 && this.knows(this.waiters.peek()!.partitions)) {
      callUserCode(this.waiters.shift()!.onTurn)
    }
  }
}

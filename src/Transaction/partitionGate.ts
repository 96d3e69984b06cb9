/**
 * Holds a transaction's sends until their partitions are registered with the coordinator.
 *
 * Sends pass in call order. They wait here because in the producer's queue they would block all other sends.
 */
import * as Effect from "effect/Effect"
import { callUserCode, callUserCodeWith } from "../internal/callUserCode.ts"
import type { Completion } from "../internal/completion.ts"
import { Fifo } from "../internal/fifo.ts"
import type { PulsarError } from "../PulsarError.ts"

/** Called once per send: without an error when the send may proceed. */
type OnTurn = (error?: PulsarError) => void

interface Waiter {
  readonly partitions: ReadonlyArray<string>
  readonly onTurn: OnTurn
}

/** Registers partitions with the coordinator, then calls `done`, with the error if it failed. */
type Register = (partitions: ReadonlyArray<string>, done: (error?: PulsarError) => void) => void

export class PartitionGate {
  private readonly register: Register
  private readonly known = new Set<string>()
  private readonly asked = new Set<string>()
  private readonly waiters = new Fifo<Waiter>()
  private readonly expected: Array<Completion> = []

  constructor(register: Register) {
    this.register = register
  }

  /** Calls back once these partitions are registered with the coordinator, and all earlier sends have passed. */
  pass(partitions: ReadonlyArray<string>, onTurn: OnTurn): void {
    if (this.waiters.length === 0 && this.knows(partitions)) return onTurn()
    this.waiters.push({ partitions, onTurn })
    const fresh = partitions.filter((partition) => !this.asked.has(partition))
    for (const partition of fresh) this.asked.add(partition)
    if (fresh.length > 0) this.register(fresh, (error) => this.onAnswer(fresh, error))
  }

  /** Announces a send that waits for its producer to open. `begun` completes when it has come here, or never will. */
  expect(begun: Completion): void {
    this.expected.push(begun)
  }

  /** Waits until all sends that are held back now have reached their producers. */
  readonly passed: Effect.Effect<void, PulsarError> = Effect.andThen(
    Effect.suspend(() => Effect.forEach([...this.expected], (begun) => begun.await, { discard: true })),
    Effect.callback<void, PulsarError>((resume) =>
      this.pass([], (error) => resume(error === undefined ? Effect.void : Effect.fail(error)))
    )
  )

  /** Fails all waiting sends. */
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

/**
 * A result that fibers wait for, and that the client's synchronous code supplies. Unlike Effect's `Deferred` it resumes each
 * waiter through `callUserCode`, so one that throws doesn't keep the others waiting, and a chain can't overflow the stack.
 */
import * as Effect from "effect/Effect"
import { callUserCodeWith } from "./callUserCode.ts"

export class Completion<A = void, E = never> {
  private result: Effect.Effect<A, E> | undefined
  private waiters: Array<(result: Effect.Effect<A, E>) => void> | undefined

  get isDone(): boolean {
    return this.result !== undefined
  }

  get await(): Effect.Effect<A, E> {
    return Effect.callback((resume) => {
      if (this.result !== undefined) return resume(this.result)
      return Effect.sync(this.listen(resume))
    })
  }

  /** Calls back with a result that is still to come. Returns the function that cancels this. */
  listen(waiter: (result: Effect.Effect<A, E>) => void): () => void {
    this.waiters ??= []
    this.waiters.push(waiter)
    return () => {
      const at = this.waiters?.indexOf(waiter) ?? -1
      if (at >= 0) this.waiters!.splice(at, 1)
    }
  }

  /** Sets the result, unless there is one, and resumes the waiters at once. */
  resolve(result: Effect.Effect<A, E>): void {
    if (this.result !== undefined) return
    this.result = result
    const { waiters } = this
    this.waiters = undefined
    for (const resume of waiters ?? []) callUserCodeWith(resume, result)
  }
}

/** Counts and limits the compressions and decompressions on Node's thread pool. A test's clock must not skip past them. */
import * as Effect from "effect/Effect"

let jobs = 0

export const hasThreadPoolJobs = (): boolean => jobs > 0

export const asThreadPoolJob = <A, E>(wait: Effect.Effect<A, E>): Effect.Effect<A, E> =>
  Effect.acquireUseRelease(Effect.sync(() => jobs++), () => wait, () => Effect.sync(() => jobs--))

/** Node's thread pool has four threads. A further job would only wait there, with the megabyte or so that its codec has allocated. */
export const maxJobsAtOnce = 4

/** Runs jobs in the order of their calls, a few at a time. */
export class Turns {
  private running = 0
  private readonly waiting = new Set<() => void>()

  /** An interruption withdraws a job that waits. One that has begun keeps its turn, because nothing stops its work. */
  run(job: () => Promise<Uint8Array>): Effect.Effect<Uint8Array, unknown> {
    return asThreadPoolJob(Effect.callback((resume) => {
      const end = (result: Effect.Effect<Uint8Array, unknown>) => {
        this.running--
        this.waiting.values().next().value?.()
        resume(result)
      }
      const begin = () => {
        this.waiting.delete(begin)
        this.running++
        Promise.try(job).then((bytes) => end(Effect.succeed(bytes)), (error: unknown) => end(Effect.fail(error)))
      }
      if (this.running < maxJobsAtOnce) return begin()
      this.waiting.add(begin)
      return Effect.sync(() => this.waiting.delete(begin))
    }))
  }
}

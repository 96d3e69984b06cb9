/** The number of compressions and decompressions that wait for Node's thread pool. A test's clock must not skip past them. */
import * as Effect from "effect/Effect"

let jobs = 0

export const hasThreadPoolJobs = (): boolean => jobs > 0

export const asThreadPoolJob = <A, E>(wait: Effect.Effect<A, E>): Effect.Effect<A, E> =>
  Effect.acquireUseRelease(Effect.sync(() => jobs++), () => wait, () => Effect.sync(() => jobs--))

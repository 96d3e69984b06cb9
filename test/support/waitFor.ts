import { type Duration, Effect } from "effect"

/** Names a step that waits without a limit of its own, because the test's time-out doesn't say where the test stood. */
export const waitFor = <A, E, R>(what: string, step: Effect.Effect<A, E, R>, duration: Duration.Input = "30 seconds") =>
  Effect.timeoutOrElse(step, { duration, orElse: () => Effect.die(new Error(`${what} did not end`)) })

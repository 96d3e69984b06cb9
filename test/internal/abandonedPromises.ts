/** Interrupts each kind of wait, and says for which `watchingPromises` has reported a promise. A test also runs it as a minified bundle. */
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Tracer from "effect/Tracer"
import { watchingPromises } from "../../src/internal/effectInternals.ts"

const waits: Record<string, (pending: Promise<void>) => Effect.Effect<void, unknown>> = {
  promise: (pending) => Effect.promise(() => pending),
  tryPromise: (pending) => Effect.tryPromise(() => pending),
  withSignal: (pending) =>
    Effect.tryPromise({ try: (signal) => pending.then(() => signal.throwIfAborted()), catch: String }),
  callback: () => Effect.callback((_resume, signal) => signal.throwIfAborted()),
  never: () => Effect.never
}

export const abandonedBy = async (): Promise<Record<string, boolean>> => {
  const results: Record<string, boolean> = {}
  for (const [name, wait] of Object.entries(waits)) {
    const { promise, resolve } = Promise.withResolvers<void>()
    let running: Promise<void> | undefined
    const tracer = watchingPromises(Tracer.nativeTracer, (abandoned) => running = abandoned)
    await Effect.runPromise(Fiber.interrupt(Effect.runFork(Effect.withTracer(wait(promise), tracer))))
    resolve()
    await running
    results[name] = running !== undefined
  }
  return results
}

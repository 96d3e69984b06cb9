/** Compaction as a step of a test on a real broker. */
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type * as PulsarAdmin from "../../src/PulsarAdmin.ts"

/** A compaction of Pulsar 4.0.8 can stay "running" for ever. The test then says so, and starts another after an unload. */
export const compactTopic = (topics: PulsarAdmin.PulsarAdmin["topics"], name: string) =>
  Effect.timeoutOrElse(topics.compact(name), {
    duration: "30 seconds",
    orElse: Effect.fnUntraced(function*() {
      // Tests silence or check Effect's log.
      // Vitest hides the console of a test that passes.
      process.stderr.write(`The compaction of ${name} did not end, so it starts again after an unload.\n`)
      yield* topics.unload(name)
      // If the first one was only slow, its reader reconnects and holds the subscription until it ends.
      yield* Effect.retry(topics.compact(name), { schedule: Schedule.spaced("1 second"), times: 30 })
    })
  })

/** Compaction as a step of a test on a real broker. */
import * as Effect from "effect/Effect"
import type * as PulsarAdmin from "../../src/PulsarAdmin.ts"

/** A compaction of Pulsar 4.0.8 can stay "running" for ever. An unload ends it, and the test's output then says so. */
export const compactTopic = (topics: PulsarAdmin.PulsarAdmin["topics"], name: string) =>
  Effect.timeoutOrElse(topics.compact(name), {
    duration: "30 seconds",
    orElse: Effect.fnUntraced(function*() {
      // Tests silence or check Effect's log.
      console.warn(`The compaction of ${name} did not end, so it starts again after an unload.`)
      yield* topics.unload(name)
      yield* topics.compact(name)
    })
  })

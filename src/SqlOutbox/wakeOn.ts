/**
 * Runs the relay's option `wakeOn`, and again after each failure.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Latch from "effect/Latch"
import * as Stream from "effect/Stream"
import { maxPauseMillis, pauseAfter } from "../Sql/backgroundQuery.ts"
import { reasonOf } from "../Sql/table.ts"
import { logWarning } from "../Warnings/log.ts"

export const wakeOn = Effect.fnUntraced(
  function*(topic: string, stream: Stream.Stream<unknown, unknown>, wake: Latch.Latch) {
    for (let failures = 0;; failures++) {
      const [lasted, exit] = yield* Effect.timed(Effect.exit(Stream.runForEachArray(stream, () => wake.open)))
      if (Exit.isSuccess(exit)) return
      yield* logWarning(
        "outbox_wake_failed",
        topic,
        `${topic}: the Stream of wakeOn has failed, and will run again: ${reasonOf(exit.cause)}`
      )
      if (Duration.toMillis(lasted) > maxPauseMillis) failures = 0
      yield* Effect.sleep(pauseAfter(failures))
    }
  }
)

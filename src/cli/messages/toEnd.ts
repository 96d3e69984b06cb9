/** `consume --to-end`: writes a backlog with one of the consumer's loops that end by themselves. */
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Consumer from "../../Consumer.ts"
import type { PulsarError } from "../../PulsarError.ts"
import * as Errors from "../output/errors.ts"

/** One worker keeps the order of arrival. An ordering would interrupt a write at a lost connection, and leave half a line. */
const options = { ordering: "none", drainTimeout: 0 } as const

const reasons: Record<Consumer.LeftBacklog["why"], string> = {
  unread: "it was not read",
  failing: "a message can't be read",
  withheld: "the rest is delayed, incomplete or with another consumer",
  passive: "another consumer is active",
  openTransaction: "an open transaction hides the rest",
  unreachable: "the broker doesn't answer"
}

const unfinished = ([{ topic, why }, ...others]: Consumer.RunReport["left"]) =>
  Errors.unfinished(
    `the backlog of ${topic} is not done, because ${reasons[why]}` +
      `${
        others.length === 0 ? "" : `; that of ${others.length} more partitions is left too`
      }; run the command again later`
  )

/** `write` gives false if its message must come again. Its failure ends the command, whereas the loop would try again. */
export const toEnd = Effect.fnUntraced(function*<I, E, R>(
  write: (input: I) => Effect.Effect<boolean | void, E, R>,
  loop: (
    handler: (input: I) => Effect.Effect<unknown, string, R>,
    given: typeof options
  ) => Effect.Effect<Consumer.RunReport, PulsarError, R>
) {
  const failure = yield* Deferred.make<never, E>()
  const handler = (input: I) =>
    Effect.matchCauseEffect(write(input), {
      onSuccess: (isWritten) => isWritten === false ? Effect.fail("the message was not written") : Effect.void,
      onFailure: (cause) => Effect.andThen(Deferred.failCause(failure, cause), Effect.never)
    })
  const { left } = yield* Effect.raceFirst(loop(handler, options), Deferred.await(failure))
  if (left.length > 0) return yield* unfinished(left)
})

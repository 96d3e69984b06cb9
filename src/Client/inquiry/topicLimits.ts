/**
 * Temporary subscriptions count towards a topic's limits of consumers and of subscriptions, and must keep no application's consumer out.
 * So one that lasts ends when it finds the topic full, and a refused consumer waits for that. Only a refusal shows a limit.
 */
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { PulsarError } from "../../PulsarError.ts"
import { isTopicFull } from "../connection/serverError.ts"
import type { Answer } from "./answer.ts"
import { type Asker, subscribeTemporarily } from "./temporarySubscription.ts"

/** How often a lasting subscription checks whether the topic is full. */
export const checkMillis = 15_000
/** The time within which all of them have noticed a full topic, and ended. */
export const makeWayMillis = checkMillis + 5000
const retryMillis = 1000

/** Whether the topic's limits allow so many more temporary subscriptions. */
export const hasRoomFor = (places: number, asker: Asker): Answer<boolean> =>
  Effect.replicateEffect(subscribeTemporarily(asker, { purpose: "room" }), places).pipe(
    Effect.flatMap(Effect.forEach(({ close }) => close, { concurrency: "unbounded" })),
    Effect.scoped,
    Effect.as(true),
    Effect.catchIf(({ error }) => isTopicFull(error), () => Effect.succeed(false))
  )

/** Waits until the topic is full twice in a row, since short readings can fill it for a moment. */
export const untilFull = Effect.fnUntraced(function*(asker: Asker) {
  const hasRoomIn = (millis: number) => Effect.delay(Effect.orElseSucceed(hasRoomFor(1, asker), () => true), millis)
  while (true) if (!(yield* hasRoomIn(checkMillis)) && !(yield* hasRoomIn(retryMillis))) return
})

/** Repeats a subscribe that a full topic refuses. A short `operationTimeout` doesn't end this wait, which the client itself may cause. */
export const retryWhileFull = <A, R>(subscribe: Effect.Effect<A, PulsarError, R>): Effect.Effect<A, PulsarError, R> =>
  Effect.retry(subscribe, {
    schedule: Schedule.spaced(retryMillis),
    times: makeWayMillis / retryMillis,
    while: isTopicFull
  })

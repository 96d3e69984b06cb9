/**
 * On Pulsar 2, a full topic keeps each temporary subscription that it refuses, until a consumer has joined and left it. Repeated attempts
 * under new names would use up the topic's limit of subscriptions. This file can go with the support for Pulsar 2.
 */
import * as Effect from "effect/Effect"
import type { Connection } from "../connection/connection.ts"
import { isTopicFull } from "../connection/serverError.ts"
import type { Answer } from "./answer.ts"

/** The names that may have been refused, each with its topic. */
const leftovers = new WeakMap<Connection, Map<string, string>>()

/** Removes the topic's leftovers, and then subscribes. While the topic stays full, the removal fails, so the attempt adds none. */
export const subscribeAfterLeftovers = Effect.fnUntraced(function*<A, R>(
  { connection, topic }: { readonly connection: Connection; readonly topic: string },
  name: string,
  subscribe: Answer<A, R>,
  remove: (leftover: string) => Answer<void>
) {
  const refused = leftovers.get(connection) ?? new Map<string, string>()
  leftovers.set(connection, refused)
  const attempt = <B, S>(name: string, answer: Answer<B, S>) => {
    const note = Effect.sync(() => refused.set(name, topic))
    return answer.pipe(
      Effect.tapError(({ error }) => isTopicFull(error) ? note : Effect.void),
      // One refusal interrupts the readings beside it, before they see theirs.
      Effect.onInterrupt(() => note)
    )
  }
  for (const [leftover, itsTopic] of refused) {
    if (itsTopic !== topic) continue
    // A second removal at the same time could create the subscription again.
    refused.delete(leftover)
    yield* Effect.catchIf(
      attempt(leftover, remove(leftover)),
      ({ error, isRefused }) => isRefused && !isTopicFull(error),
      () => Effect.void
    )
  }
  return yield* attempt(name, subscribe)
})

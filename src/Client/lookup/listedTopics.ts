/**
 * Checks whether a persistent topic exists by listing its namespace. An old broker offers no other way: for a missing
 * topic it reports 0 partitions.
 *
 * All sessions of a broker reconnect at once, so concurrent callers share one list request.
 */
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"
import type { PulsarError } from "../../PulsarError.ts"
import { isHostFailure } from "../connection/serverError.ts"

export const makeIsListed = (
  list: (namespace: string) => Effect.Effect<ReadonlyArray<string>, PulsarError>
): (topic: string) => Effect.Effect<boolean, PulsarError> => {
  const turn = Semaphore.makeUnsafe(1)
  /** The latest list per namespace, with the number of its request. `topics` is undefined if the broker refused it. */
  const lists = new Map<string, { readonly serial: number; readonly topics: ReadonlySet<string> | undefined }>()
  let requests = 0
  return (topic) =>
    Effect.suspend(() => {
      const namespace = topic.split("/").slice(2, 4).join("/")
      const before = requests
      return turn.withPermit(Effect.gen(function*() {
        if ((lists.get(namespace)?.serial ?? 0) <= before) {
          const serial = ++requests
          const topics = yield* list(namespace).pipe(
            Effect.retry({ times: 1, while: ({ isRetryable }) => isRetryable }),
            Effect.catchIf(
              (error) => !isHostFailure(error) && error.reason._tag !== "ServiceNotReadyError",
              () => Effect.undefined
            )
          )
          lists.set(namespace, { serial, topics: topics && new Set(topics) })
        }
        // If the broker refuses the list, assume that the topic exists: a role may use a topic without permission to list its
        // namespace.
        return lists.get(namespace)!.topics?.has(topic) ?? true
      }))
    })
}

/**
 * Detects created and deleted topics for a pattern consumer. It always polls; a broker's notifications only trigger a
 * poll sooner.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Queue from "effect/Queue"
import type * as Scope from "effect/Scope"
import type { PulsarError } from "../../PulsarError.ts"
import type { Outages } from "../observing/outages.ts"
import type { Lookup, TopicList, TopicQuery } from "./lookup.ts"

export interface Options {
  /** The name of the topic pattern in errors and logs. */
  readonly name: string
  readonly query: TopicQuery & { readonly matches: (topic: string) => boolean }
  /** The topic list at the start of the watch. */
  readonly list: TopicList
  readonly interval: Duration.Duration
  readonly lookup: Lookup
  readonly outages: Outages
  /** Called with the current topics whenever the list may have changed. */
  readonly onList: (topics: ReadonlyArray<string>) => Effect.Effect<void, PulsarError>
}

/** The delay between losing the topic watcher's connection and registering a new watcher. */
const pause = Duration.seconds(1)

/** Watches the topic list until the scope closes. */
export const watch = (options: Options): Effect.Effect<void, never, Scope.Scope> => {
  const { interval, lookup, name, onList, outages, query } = options
  if (!Duration.isFinite(interval)) return Effect.void
  let { list } = options
  const log = outages.looking(name, "could not look for topics")
  const look = Effect.gen(function*() {
    const now = yield* lookup.topics(query, list)
    if (now !== list) yield* onList(now.topics)
    list = now
    yield* log.worked
  })
  const round = Effect.scoped(Effect.gen(function*() {
    // One pending notification is enough, because each poll fetches the whole list.
    const notifications = yield* Queue.sliding<void>(1)
    let isWatching = true
    yield* Effect.catch(
      lookup.watchTopics(query, {
        onChange: (topics) => topics.some(query.matches) && Queue.offerUnsafe(notifications, undefined),
        onConnectionLost: () => {
          isWatching = false
          Queue.offerUnsafe(notifications, undefined)
        }
      }),
      // If the watcher can't be registered, polling may still work.
      (error) => {
        isWatching = false
        return Effect.logDebug(`${name}: could not watch for new topics, polling instead`, error)
      }
    )
    do {
      // Poll after registering the watcher, so that no change between the two is missed.
      yield* look
      yield* Effect.raceFirst(Effect.sleep(interval), Queue.take(notifications))
    } while (isWatching)
  }))
  return Effect.asVoid(Effect.forkScoped(Effect.forever(Effect.matchCauseEffect(round, {
    onSuccess: () => Effect.sleep(pause),
    // Only log a failure: the topics that are already subscribed keep working.
    onFailure: (cause) => Effect.andThen(log.failed(cause), Effect.sleep(interval))
  }))))
}

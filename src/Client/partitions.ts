/**
 * Detects changes in a topic's number of partitions, and opens new partitions. Fewer partitions mean that the topic was
 * deleted. The sessions must not reconnect then: that would recreate each partition as a standalone topic, which no
 * other client finds.
 *
 * A non-partitioned topic is not polled. It can gain partitions only by being deleted and recreated, which its session
 * detects when it reconnects.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as O from "../internal/options.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Lookup } from "./lookup.ts"
import type { Outages } from "./outages.ts"

/** The validation rule for the option `partitionUpdateInterval`. An infinite interval turns updates off. */
export const updateIntervalRule = O.withDefault(O.positiveDuration, "1 minute")

/**
 * Fetches a topic's partition count, and compares it with the earlier count `known`. Fails with a `TopicNotFoundError`
 * if the topic must have been deleted: it has fewer partitions now, or was non-partitioned before.
 */
const countUnlessDeleted = (
  lookup: Pick<Lookup, "existingPartitions">,
  topic: string,
  known: number,
  inBackground = false
): Effect.Effect<number, PulsarError.PulsarError> =>
  lookup.existingPartitions(topic, inBackground).pipe(
    Effect.catchIf(isGone, () => Effect.succeed(0)),
    Effect.filterOrFail((count) => known === 0 ? count === 0 : count >= known, (count) => {
      const message =
        `the topic was deleted: it had ${known} partitions and has ${count} now; recreate its producers and consumers`
      return PulsarError.make("partitions", new PulsarError.TopicNotFoundError({ message }), topic)
    })
  )

/** How long a partition must stay missing, while its topic still exists, before the session may recreate it. */
const deletionMillis = 10_000
const lookMillis = 500

/**
 * The check before a session reconnects, so that it doesn't recreate a deleted topic. `known` is the earlier partition
 * count.
 */
export const guardOf = (
  lookup: Pick<Lookup, "existingPartitions" | "reportsMissingTopics">,
  { baseTopic, topic }: { readonly baseTopic: string; readonly topic: string },
  known: number
) =>
  Effect.gen(function*() {
    // If the partition is missing, poll to learn why. The whole topic may be being deleted, which removes its
    // partitions first. Or the broker has deleted just this idle partition, which may be recreated.
    for (let waited = 0; waited < deletionMillis; waited += lookMillis) {
      yield* countUnlessDeleted(lookup, baseTopic, known)
      if (known === 0 || topic.startsWith("non-persistent:")) return
      const isThere = yield* lookup.existingPartitions(topic).pipe(
        Effect.as(true),
        Effect.catchIf(isGone, () => Effect.succeed(false))
      )
      // An old broker reports a partition as existing while it is being deleted, and reconnecting would recreate it. So
      // ask such a broker a second time, after a pause.
      if (isThere && (waited > 0 || lookup.reportsMissingTopics())) return
      yield* Effect.sleep(lookMillis)
    }
  })

const isGone = ({ reason }: PulsarError.PulsarError): boolean => reason._tag === "TopicNotFoundError"

export interface Options {
  readonly topic: string
  /** The number of partitions that are already open. */
  readonly known: number
  readonly interval: Duration.Duration
  readonly lookup: Lookup
  readonly outages: Outages
  /** Opens one new partition. A failure must leave nothing open, and is retried at the next check. */
  readonly add: (partition: number) => Effect.Effect<void, PulsarError.PulsarError>
  /**
   * Called when the topic was deleted. A session that reconnected during the deletion may have recreated its partition
   * as a standalone topic.
   */
  readonly onDeleted: (error: PulsarError.PulsarError) => void
}

/** Checks for new partitions at each interval, until the scope closes. */
export const watch = (options: Options): Effect.Effect<void, never, Scope.Scope> => {
  if (options.known === 0 || !Duration.isFinite(options.interval)) return Effect.void
  let { known } = options
  // The cluster on which the topic was last seen. After a switch, a missing topic may just not be created yet.
  let seenOn = options.lookup.clusterKey?.()
  const log = options.outages.looking(`${options.topic}: could not look for new partitions, or open one`)
  const look = Effect.gen(function*() {
    const count = yield* Effect.catchIf(
      countUnlessDeleted(options.lookup, options.topic, known, true),
      (error) => isGone(error) && seenOn === options.lookup.clusterKey?.(),
      (error) => Effect.as(Effect.sync(() => options.onDeleted(error)), 0)
    )
    seenOn = options.lookup.clusterKey?.()
    while (known < count) {
      yield* options.add(known)
      yield* Effect.logInfo(`${options.topic}: partition ${known} is new, and open`)
      known++
    }
    yield* log.worked
  }).pipe(
    // Only log a failure: the partitions that are already open keep working.
    Effect.catchCause(log.failed)
  )
  return Effect.asVoid(Effect.forkScoped(Effect.forever(Effect.andThen(Effect.sleep(options.interval), look))))
}

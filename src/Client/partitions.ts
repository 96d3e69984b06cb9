/**
 * Notices that a topic's partitions have changed. New ones are opened. Fewer mean that the topic was deleted: a broker
 * would make each partition again as a topic of its own, which no other client finds.
 *
 * A topic without partitions is not watched. It can get some only by being deleted, and then its session reconnects.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as O from "../internal/options.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Lookup } from "./lookup.ts"
import type { Outages } from "./outages.ts"

/** The option `partitionUpdateInterval`. An infinite one means never. */
export const updateIntervalRule = O.withDefault(O.positiveDuration, "1 minute")

/** The number of a topic's partitions, if it is still the topic that had `known`. Otherwise a `TopicNotFoundError`. */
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
        `the topic was deleted: it had ${known} partitions and has ${count} now; make its producers and consumers anew`
      return PulsarError.make("partitions", new PulsarError.TopicNotFoundError({ message }), topic)
    })
  )

/** The time that a partition must be missing from a topic that stays, until it is made again. */
const deletionMillis = 10_000
const lookMillis = 500

/** The supervisor's check before a session is opened again. `known` are the partitions that its topic had. */
export const guardOf = (
  lookup: Pick<Lookup, "existingPartitions" | "reportsMissingTopics">,
  { baseTopic, topic }: { readonly baseTopic: string; readonly topic: string },
  known: number
) =>
  Effect.gen(function*() {
    // A broker deletes the partitions first and the topic last. It also deletes single idle partitions.
    for (let waited = 0; waited < deletionMillis; waited += lookMillis) {
      yield* countUnlessDeleted(lookup, baseTopic, known)
      if (known === 0 || topic.startsWith("non-persistent:")) return
      const isThere = yield* lookup.existingPartitions(topic).pipe(
        Effect.as(true),
        Effect.catchIf(isGone, () => Effect.succeed(false))
      )
      // An old broker still lists a partition while deleting it, and would make it again. So it is asked twice.
      if (isThere && (waited > 0 || lookup.reportsMissingTopics())) return
      yield* Effect.sleep(lookMillis)
    }
  })

const isGone = ({ reason }: PulsarError.PulsarError): boolean => reason._tag === "TopicNotFoundError"

export interface Options {
  readonly topic: string
  /** How many partitions are open. */
  readonly known: number
  readonly interval: Duration.Duration
  readonly lookup: Lookup
  readonly outages: Outages
  /** Opens one more. A failure leaves nothing behind, and is tried again the next time. */
  readonly add: (partition: number) => Effect.Effect<void, PulsarError.PulsarError>
  /** The topic was deleted. Sessions that reconnected in the middle of that stand on partitions that belong to nothing. */
  readonly onDeleted: (error: PulsarError.PulsarError) => void
}

/** Looks again and again until the scope closes. */
export const watch = (options: Options): Effect.Effect<void, never, Scope.Scope> => {
  if (options.known === 0 || !Duration.isFinite(options.interval)) return Effect.void
  let { known } = options
  // After a switch of clusters a missing topic is not deleted: it may not be made yet.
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
    // Those that are open go on, whatever becomes of a new one.
    Effect.catchCause(log.failed)
  )
  return Effect.asVoid(Effect.forkScoped(Effect.forever(Effect.andThen(Effect.sleep(options.interval), look))))
}

/**
 * Shares the schema versions that one start of a producer has read, so that its partitions don't each read them again.
 *
 * The sharing ends with the start, and with a switch of the cluster, because a version's number may then name another schema.
 */
import * as Context from "effect/Context"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"
import type * as PulsarError from "../../PulsarError.ts"
import { logWarning } from "../../Warnings/log.ts"
import { getSchema, isWithheld, type Stored } from "./schemas.ts"

/** Silent for a refusal, because a producer needs no permission to read schemas. */
export const warnOfNoComparison = (topic: string, error: PulsarError.PulsarError) =>
  isWithheld(error) ? Effect.void : logWarning(
    "schema_unavailable",
    topic,
    `${topic}: reading the topic's schema failed, so the producer can't compare its codec with it: ${error.reason.message}`
  )

interface StartReads {
  readonly get: typeof getSchema
  /** Takes a list that begins with the latest version. */
  readonly remember: (versions: ReadonlyArray<Stored>) => void
  /** Whether the codec must not write after a failed read. */
  isDemanding: boolean
  /** How long any other codec waits for a read. Undefined outside a start. */
  readonly patience?: Duration.Duration
}

export const StartReads = Context.Reference<StartReads>("effect-pulsar/Producer/StartReads", {
  defaultValue: () => ({ get: getSchema, remember: () => {}, isDemanding: false })
})

export const withStartReads = <A, E, R>(
  start: Effect.Effect<A, E, R>,
  clusters: { readonly link: object },
  patience: Duration.Duration
): Effect.Effect<A, E, R> =>
  Effect.suspend(() => {
    const known = new Map<bigint | undefined, ReturnType<typeof getSchema>>()
    const turn = Semaphore.makeUnsafe(1)
    let link: object | undefined = clusters.link
    const get: typeof getSchema = (connection, topic, version) =>
      link !== clusters.link ?
        getSchema(connection, topic, version) :
        turn.withPermit(Effect.suspend(() =>
          known.get(version) ?? getSchema(connection, topic, version).pipe(
            Effect.tap((stored) => Effect.sync(() => known.set(version, Effect.succeed(stored)))),
            Effect.tapError((error) => Effect.sync(() => isWithheld(error) && known.set(version, Effect.fail(error))))
          )
        ))
    const remember = (versions: ReadonlyArray<Stored>) => {
      for (const stored of versions) known.set(stored.version, Effect.succeed(stored))
      if (versions.length > 0) known.set(undefined, Effect.succeed(versions[0]))
    }
    const end = Effect.sync(() => {
      link = undefined
      known.clear()
    })
    return Effect.ensuring(
      Effect.provideService(start, StartReads, { get, remember, isDemanding: false, patience }),
      end
    )
  })

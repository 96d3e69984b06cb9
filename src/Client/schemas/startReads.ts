/**
 * Shares the schema versions that one start of a producer has read, so that its partitions don't each read them again.
 *
 * The sharing ends with the start, and with a switch of the cluster, because a version's number may then name another schema.
 */
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"
import { withTimeLimit } from "../../internal/withTimeLimit.ts"
import { getSchema, isWithheld } from "./schemas.ts"

export const StartReads = Context.Reference<typeof getSchema>("effect-pulsar/Producer/StartReads", {
  defaultValue: () => getSchema
})

export const withStartReads = <A, E, R>(
  start: Effect.Effect<A, E, R>,
  { clusters, operationTimeout }: {
    readonly clusters: { readonly link: object }
    readonly operationTimeout: Duration.Duration
  }
): Effect.Effect<A, E, R> =>
  Effect.suspend(() => {
    const known = new Map<bigint | undefined, ReturnType<typeof getSchema>>()
    const turn = Semaphore.makeUnsafe(1)
    let link: object | undefined = clusters.link
    // One unanswered request must not use up the time of the start.
    const patience = Duration.millis(Math.min(5000, Duration.toMillis(operationTimeout) / 2))
    const read: typeof getSchema = (connection, topic, version) =>
      withTimeLimit(getSchema(connection, topic, version), patience, "getSchema", topic).pipe(
        Effect.catchIf(({ reason }) => reason._tag === "TimeoutError", () => getSchema(connection, topic, version)),
        Effect.tap((stored) =>
          Effect.sync(() =>
            stored && known.set(version, Effect.succeed(stored)).set(stored.version, Effect.succeed(stored))
          )
        ),
        Effect.tapError((error) => Effect.sync(() => isWithheld(error) && known.set(version, Effect.fail(error))))
      )
    const get: typeof getSchema = (connection, topic, version) =>
      link !== clusters.link
        ? getSchema(connection, topic, version)
        : turn.withPermit(Effect.suspend(() => known.get(version) ?? read(connection, topic, version)))
    const end = Effect.sync(() => {
      link = undefined
      known.clear()
    })
    return Effect.ensuring(Effect.provideService(start, StartReads, get), end)
  })
